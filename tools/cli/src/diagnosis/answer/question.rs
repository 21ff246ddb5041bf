//! The arguments of `why`, resolved to a domain and to the full names of a topic and a node.

use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::observe::{Domain, Host, full_name};
use shoal_registry::Kind;
use shoal_rmw::action_names::{self, SEND_GOAL};

/// What a name may stand for.
#[derive(Clone, Copy, PartialEq)]
pub enum Subject {
    Any,
    /// A topic, a service or an action.
    Topic,
    Node,
}

impl Subject {
    /// Whether the name may be that of an entry of this kind.
    pub fn includes(self, kind: Kind) -> bool {
        match self {
            Subject::Any => true,
            Subject::Topic => kind != Kind::Node,
            Subject::Node => kind == Kind::Node,
        }
    }
}

pub struct Question<'a> {
    pub host: &'a Host,
    /// The ID of the domain that this shell uses.
    pub domain_id: &'a str,
    /// The domain with that ID, if it exists.
    pub domain: Option<&'a Domain>,
    /// The name with its leading slash.
    pub name: String,
    pub subject: Subject,
    /// The full name of the node that the user means, or the argument itself if there is no such node.
    pub node: Option<String>,
}

impl<'a> Question<'a> {
    pub fn new(host: &'a Host, domain_id: &'a str, name: &str, node: Option<&str>) -> Question<'a> {
        let domain =
            host.own(domain_id).filter(|domain| domain.is_in_use()).or_else(|| foreign_domain(host, domain_id, name));
        let domain = domain.or_else(|| host.own(domain_id));
        let node =
            node.map(|node| domain.and_then(|domain| node_named(domain, node)).unwrap_or_else(|| absolute(node)));
        let name = domain.map_or_else(|| absolute(name), |domain| used_name(domain, name));
        let subject = if node.is_some() { Subject::Topic } else { Subject::Any };
        Question { host, domain_id, domain, name, subject, node }
    }

    /// The topic or service in question, narrowed to the node if the user has named one.
    pub fn topic(&self) -> Option<Topic<'_>> {
        let topic = self.whole_topic()?;
        match &self.node {
            Some(node) => topic.narrowed_to(node),
            None => Some(topic),
        }
    }

    /// The full name of the node that has the name in question, if no topic or service has that name.
    pub fn named_node(&self) -> Option<String> {
        if self.node.is_some() || self.whole_topic().is_some() {
            return None;
        }
        node_named(self.domain?, &self.name)
    }

    /// The topic or service in question, with all its endpoints.
    pub fn whole_topic(&self) -> Option<Topic<'_>> {
        if self.subject == Subject::Node {
            return None;
        }
        let of = |kind| Topic::new(self.host, self.domain?, &self.name, kind).filled();
        of(TopicKind::Topic).or_else(|| of(TopicKind::Service))
    }

    pub fn is_node_there(&self, node: &str) -> bool {
        self.domain.is_some_and(|domain| domain.snapshot.nodes().any(|known| full_name(known) == node))
    }
}

/// A domain with this ID that belongs to another user. The user root usually asks about the nodes of the robot's user.
fn foreign_domain<'a>(host: &'a Host, domain_id: &str, name: &str) -> Option<&'a Domain> {
    let is_candidate = |domain: &&Domain| domain.name == domain_id && domain.is_in_use();
    let candidates: Vec<&Domain> = host.domains.iter().filter(is_candidate).collect();
    candidates.iter().find(|domain| is_used(domain, &used_name(domain, name))).or(candidates.first()).copied()
}

fn absolute(name: &str) -> String {
    format!("/{}", name.trim_start_matches('/'))
}

/// Resolves the user's spelling to the name that endpoints use. Users may omit the leading slash, name an action
/// instead of its goal service, or ask for `tf` where only `tf_static` exists.
fn used_name(domain: &Domain, name: &str) -> String {
    let name = absolute(name);
    let is_tf = name.ends_with("/tf");
    let other = if is_tf { format!("{name}_static") } else { action_names::join(&name, SEND_GOAL) };
    if !is_used(domain, &name) && is_used(domain, &other) { other } else { name }
}

fn is_used(domain: &Domain, name: &str) -> bool {
    domain.snapshot.live.iter().any(|d| d.kind != Kind::Node && d.name == name)
}

/// The full name of the node that the user means. The namespace may be left out if only one node has the name.
fn node_named(domain: &Domain, name: &str) -> Option<String> {
    let name = absolute(name);
    let nodes: Vec<String> = domain.snapshot.nodes().map(full_name).collect();
    let mut by_suffix = nodes.iter().filter(|node| node.ends_with(&name));
    match (nodes.contains(&name), by_suffix.next(), by_suffix.next()) {
        (true, ..) => Some(name),
        (false, Some(only), None) => Some(only.clone()),
        _ => None,
    }
}
