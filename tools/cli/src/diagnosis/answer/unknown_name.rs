//! Findings for a name that no endpoint has, or that the given node does not use.

use super::question::{Question, Subject};
use crate::diagnosis::cause::absent::{HOW_TO_SHARE_DOMAIN, MissingPeer};
use crate::diagnosis::cause::ended::Ended;
use crate::diagnosis::cause::isolation::{advice_on_other_network, has_nodes, hidden_users};
use crate::diagnosis::cause::similar_names::{closest, similarity};
use crate::diagnosis::cause::topic::{Topic, TopicKind};
use crate::diagnosis::cause::version::unreadable;
use crate::diagnosis::finding::{Cause, Finding, Verdict, wrong};
use crate::diagnosis::observe::{Domain, Endpoint, full_name};
use crate::format::owner_name;
use shoal_client::quoted;
use shoal_registry::{Detail, Kind};

/// Returns the first explanation that applies. Facts are tried before guesses about what the user meant.
pub fn finding(question: &Question<'_>) -> Finding {
    let mut found = unreadable_domain(question);
    if question.subject != Subject::Node {
        found = found.or_else(|| wrong_node(question)).or_else(|| ended(question)).or_else(|| elsewhere(question));
    }
    if question.subject != Subject::Topic {
        let name = &question.name;
        found = found.or_else(|| ended_node(question, name)).or_else(|| node_elsewhere(question, name));
    }
    let found = found.or_else(|| misspelt(question)).or_else(|| hidden(question));
    found.unwrap_or_else(|| nobody(question)).topic(&question.name).verdict(Verdict::No)
}

fn unreadable_domain(question: &Question<'_>) -> Option<Finding> {
    let (name, e) = question.host.unreadable.iter().find(|(name, _)| name == question.domain_id)?;
    Some(unreadable(name, e, &question.host.processes))
}

/// A finding if some nodes use the name, but not the node in question.
fn wrong_node(question: &Question<'_>) -> Option<Finding> {
    let (domain, node) = (question.domain?, question.node.as_ref()?);
    let (topic, name) = (question.whole_topic()?, &question.name);
    if !question.is_node_there(node) {
        if let Some(finding) = ended_node(question, node).or_else(|| node_elsewhere(question, node)) {
            return Some(finding);
        }
        let advice = match similar_node(domain, node) {
            Some(other) => format!("do you mean {other}? shoal why {} {}", quoted(name), quoted(&other)),
            None => "start it; `shoal ls` lists the nodes".to_owned(),
        };
        return Some(wrong(format!("there is no node {node} in domain {}", domain.name), advice).cause(Cause::NoNode));
    }
    let used_names = domain.snapshot.live.iter().filter(|d| topic.kind.kinds().contains(&d.kind));
    let used_names = used_names.filter(|d| Endpoint { domain, detail: d }.node() == *node).map(|d| d.name.as_str());
    let what = format!("{node} does not use {name}");
    let advice = format!("see what it uses: shoal why {}", quoted(node));
    Some(match closest(name, used_names) {
        Some((other, _)) => wrong(format!("{what}, but {other}"), advice).cause(Cause::Name),
        None => wrong(what, advice).cause(Cause::NotUsed),
    })
}

/// A node whose name resembles `node`, with or without its namespace.
fn similar_node(domain: &Domain, node: &str) -> Option<String> {
    let nodes: Vec<String> = domain.snapshot.nodes().map(full_name).collect();
    let last = |name: &str| name.rfind('/').map_or(String::new(), |at| name[at..].to_owned());
    let is_like = |other: &&String| similarity(node, other).or_else(|| similarity(&last(node), &last(other))).is_some();
    nodes.iter().find(is_like).cloned()
}

/// A finding if a node that has used the name has ended.
fn ended(question: &Question<'_>) -> Option<Finding> {
    let (host, domain, name) = (question.host, question.domain?, question.name.as_str());
    let kinds = [Kind::Publisher, Kind::Service, Kind::Subscription, Kind::Client].into_iter();
    let found = kinds.flat_map(|missing| {
        let peer = MissingPeer { host, domain, name, ends: Vec::new(), missing };
        [true, false].into_iter().filter_map(move |died| peer.ended(died))
    });
    found.into_iter().next()
}

/// A finding if a node with this name has ended. The namespace may be left out.
fn ended_node(question: &Question<'_>, name: &str) -> Option<Finding> {
    let is_named = |detail: &Detail| detail.kind == Kind::Node && full_name(detail).ends_with(name);
    Some(Ended::all(question.host, question.domain?, is_named).first()?.finding("the node "))
}

/// A finding if a node with this name runs in another domain of this user.
fn node_elsewhere(question: &Question<'_>, name: &str) -> Option<Finding> {
    let mut others = question.host.domains.iter().filter(|domain| domain.is_ours && domain.name != question.domain_id);
    let found_in =
        others.find(|domain| !domain.is_private() && domain.snapshot.nodes().any(|it| full_name(it) == name))?;
    let what =
        format!("the node {name} runs in domain {}, and this shell uses domain {}", found_in.name, question.domain_id);
    let advice = format!("give both the same ROS_DOMAIN_ID, or ask there: shoal -d {} why {name}", found_in.name);
    Some(wrong(what, advice).cause(Cause::Domain))
}

/// A finding if the name is used in another domain only.
fn elsewhere(question: &Question<'_>) -> Option<Finding> {
    let name = &question.name;
    let is_used = |domain: &&Domain| {
        [TopicKind::Topic, TopicKind::Service]
            .iter()
            .any(|kind| Topic::new(question.host, domain, name, *kind).filled().is_some())
    };
    let found_in = question.host.domains.iter().find(is_used)?;
    let (here, other) = (question.domain_id, found_in.number());
    let what = if found_in.is_ours {
        format!("nobody uses {name} in domain {here}, which this shell uses, but in domain {}", found_in.name)
    } else {
        format!("nobody of this user uses {name}, but {} does, in domain {other}", owner_name(found_in.owner))
    };
    if let Some(advice) = advice_on_other_network(here, found_in).filter(|_| found_in.is_ours) {
        return Some(wrong(what + ", in another network namespace", advice).cause(Cause::NetworkNamespace));
    }
    let advice = if found_in.is_ours {
        format!(
            "export ROS_DOMAIN_ID={other} for the nodes that you start, or ask there: shoal -d {} why {}",
            found_in.name,
            quoted(name)
        )
    } else {
        HOW_TO_SHARE_DOMAIN.to_owned()
    };
    Some(wrong(what, advice).cause(if found_in.is_ours { Cause::Domain } else { Cause::User }))
}

fn misspelt(question: &Question<'_>) -> Option<Finding> {
    let domain = question.domain?;
    let candidates = || domain.snapshot.live.iter().filter(|d| question.subject.includes(d.kind));
    let names = candidates().filter(|d| d.kind != Kind::Node).map(|d| d.name.as_str());
    let nodes: Vec<String> = candidates().filter(|d| d.kind == Kind::Node).map(full_name).collect();
    let (other, _) =
        closest(&question.name, names).or_else(|| closest(&question.name, nodes.iter().map(String::as_str)))?;
    let what = if question.subject == Subject::Node {
        format!("there is no node {}, but there is {other}", question.name)
    } else {
        format!("nobody uses {}, but there is {other}", question.name)
    };
    Some(wrong(what, format!("do you mean that? shoal why {other}")).cause(Cause::Name))
}

/// A finding if another user has nodes with this domain ID, whose topics this process cannot read.
fn hidden(question: &Question<'_>) -> Option<Finding> {
    let found = hidden_users(question.host, question.domain_id).into_iter().next()?;
    let what = format!("no node that this user can read uses {}, but {}", question.name, found.what);
    Some(wrong(what, found.advice).cause(Cause::User))
}

fn nobody(question: &Question<'_>) -> Finding {
    let (name, domain_id) = (&question.name, question.domain_id);
    if question.is_node_there(name) {
        return wrong(format!("{name} is a node, and no topic"), format!("see its topics: shoal why {name}"))
            .cause(Cause::Name);
    }
    let what = if !question.domain.is_some_and(has_nodes) {
        format!("no node runs in domain {domain_id}")
    } else if question.subject == Subject::Node {
        format!("there is no node {name} in domain {domain_id}")
    } else {
        format!("no node publishes, subscribes to or offers {name} in domain {domain_id}")
    };
    wrong(what, "").cause(Cause::Nobody)
}
