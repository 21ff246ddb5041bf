//! The options with which `ls` and `graph` show only a part of the robot.

use crate::diagnosis::answer::Question;
use crate::diagnosis::cause::isolation;
use crate::diagnosis::cause::similar_names::closest;
use crate::diagnosis::finding::Cause;
use crate::diagnosis::observe::{Host, Snapshot, full_name};
use crate::problem::Problem;
use crate::{mistakes, waiting};
use shoal_bags::full_topic;
use shoal_registry::{Detail, Kind, SlotId};
use shoal_rmw::tools::DomainLocation;
use std::collections::HashSet;
use std::time::Duration;

#[derive(clap::Args)]
#[group(id = "selection")]
pub struct Options {
    /// Show only these topics, services, actions or nodes, and the names below them
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Show only this node, its topics and services, and the nodes at their other ends. May be repeated
    #[arg(long, value_name = "NODE")]
    node: Vec<String>,
    /// Show only the nodes in this namespace, with their topics and services. May be repeated
    #[arg(long, value_name = "NAMESPACE")]
    namespace: Vec<String>,
}

/// The nodes and endpoints to show. The default is all of them.
#[derive(Default)]
pub struct Selected(Option<HashSet<SlotId>>);

impl Selected {
    pub fn has(&self, detail: &Detail) -> bool {
        self.0.as_ref().is_none_or(|slots| slots.contains(&detail.slot))
    }

    pub fn is_all(&self) -> bool {
        self.0.is_none()
    }
}

impl Options {
    /// Whether the user has asked for something by its name, and not only for a namespace.
    pub fn has_names(&self) -> bool {
        !self.names.is_empty() || !self.node.is_empty()
    }

    /// Selects everything that one of the arguments matches. Fails if an argument matches nothing.
    pub fn select(&self, snapshot: &Snapshot, location: &DomainLocation) -> Result<Selected, Problem> {
        let nodes = |is_wanted: &dyn Fn(&str) -> bool| {
            let slots: HashSet<_> =
                snapshot.nodes().filter(|node| is_wanted(&full_name(node))).map(|it| it.slot).collect();
            let is_theirs =
                |it: &&Detail| slots.contains(&it.slot) || it.node.is_some_and(|node| slots.contains(&node));
            snapshot.live.iter().filter(is_theirs).collect::<Vec<_>>()
        };
        let mut found = Vec::new();
        for name in self.names.iter().map(|name| absolute(name)) {
            let mut details = nodes(&|node| node == name || is_below(node, &name));
            let is_named = |it: &&Detail| it.kind != Kind::Node && (it.name == name || is_below(&it.name, &name));
            details.extend(snapshot.live.iter().filter(is_named));
            found.push(("topic, service, action or node", name, details));
        }
        for name in self.node.iter().map(|name| absolute(name)) {
            // The namespace of the node may be left out.
            let is_exact = snapshot.nodes().any(|node| full_name(node) == name);
            let own = nodes(&|node| node == name || (!is_exact && !name.is_empty() && node.ends_with(&name)));
            found.push(("node", name, with_peers(snapshot, own)));
        }
        for name in self.namespace.iter().map(|name| absolute(name)) {
            let details = nodes(&|node| is_below(node, &name));
            found.push(("node in the namespace", name, details));
        }
        if let Some((what, name, _)) = found.iter().find(|(_, _, details)| details.is_empty()) {
            return Err(not_found(snapshot, location, what, name));
        }
        let slots = found.iter().flat_map(|(_, _, details)| details).flat_map(|it| [Some(it.slot), it.node]);
        Ok(Selected((!found.is_empty()).then(|| slots.flatten().collect())))
    }
}

/// The name with a leading slash and without a trailing one. The root namespace becomes the empty string.
fn absolute(name: &str) -> String {
    full_topic(name).trim_end_matches('/').to_owned()
}

fn is_below(name: &str, namespace: &str) -> bool {
    name.strip_prefix(namespace).is_some_and(|rest| rest.starts_with('/'))
}

/// Adds the endpoints at the other ends, except on the topics and services that every node has.
fn with_peers<'a>(snapshot: &'a Snapshot, mut own: Vec<&'a Detail>) -> Vec<&'a Detail> {
    let opposite = |kind| match kind {
        Kind::Publisher => Some(Kind::Subscription),
        Kind::Subscription => Some(Kind::Publisher),
        Kind::Service => Some(Kind::Client),
        Kind::Client => Some(Kind::Service),
        Kind::Node => None,
    };
    let custom = own.iter().filter(|it| !crate::diagnosis::names::is_builtin(&it.name));
    let wanted: Vec<_> = custom.filter_map(|it| Some((opposite(it.kind)?, it.name.clone()))).collect();
    own.extend(
        snapshot.live.iter().filter(|it| wanted.iter().any(|(kind, name)| it.kind == *kind && it.name == *name)),
    );
    own
}

fn not_found(snapshot: &Snapshot, location: &DomainLocation, what: &str, name: &str) -> Problem {
    let name_of = |it: &Detail| if it.kind == Kind::Node { full_name(it) } else { it.name.clone() };
    let known: Vec<String> = snapshot.live.iter().map(name_of).collect();
    let advice = match closest(name, known.iter().map(String::as_str)) {
        Some((similar, _)) => format!("did you mean {similar}?"),
        None if [".svg", ".dot", ".json"].iter().any(|end| name.ends_with(end)) => mistakes::GRAPH.to_owned(),
        None => {
            let host = Host::measure(location, Duration::ZERO);
            let mut reasons = waiting::reasons(&Question::new(&host, &snapshot.domain, name, None), location);
            reasons.retain(|reason| reason.cause != Cause::Nobody);
            [vec!["`shoal ls` lists all names".to_owned()], isolation::sentences(&reasons)].concat().join("\n")
        }
    };
    Problem::Usage(format!("there is no {what} {name} in domain {}; {advice}", snapshot.domain))
}
