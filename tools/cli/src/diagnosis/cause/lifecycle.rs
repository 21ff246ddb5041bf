//! Findings for lifecycle nodes, which publish nothing until they are active.

use super::Cause;
use crate::diagnosis::finding::{note, Finding};
use crate::diagnosis::observe::{full_name, Domain};
use crate::format::list;
use shoal_registry::Kind;
use shoal_rmw::tools::remote_identity;

/// A node publishes an event at the start and at the end of each transition. Its first transition configures it.
const EVENTS_UNTIL_CONFIGURED: u64 = 2;

/// How many transition events a lifecycle node of this computer has published. `None` for all other nodes.
fn events(domain: &Domain, node: &str) -> Option<u64> {
    let publisher = domain.endpoints(Kind::Publisher, &format!("{node}/transition_event")).next()?;
    remote_identity(publisher.detail).is_none().then(|| publisher.sent().total)
}

/// What to do about a node that publishes nothing, if it is a lifecycle node.
pub fn advice(domain: &Domain, node: &str) -> Option<String> {
    Some(match events(domain, node)? {
        0..=EVENTS_UNTIL_CONFIGURED => {
            format!("{node} is a lifecycle node that was never activated: ros2 lifecycle set {node} activate")
        }
        _ => format!(
            "if {node} publishes only on demand, all is well. Otherwise check that it is active (ros2 lifecycle \
             get {node}), that its on_activate activates its publishers, its log and its inputs"
        ),
    })
}

/// A note on the lifecycle nodes that `is_wanted` accepts and that were never activated. Their publishers and
/// subscriptions may not exist yet.
pub fn inactive(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Option<Finding> {
    let is_inactive = |node: &String| events(domain, node).is_some_and(|events| events <= EVENTS_UNTIL_CONFIGURED);
    let nodes: Vec<String> =
        domain.snapshot.nodes().map(full_name).filter(|node| is_wanted(node)).filter(is_inactive).collect();
    let first = nodes.first()?;
    let (noun, was) = if nodes.len() == 1 { ("node", "was") } else { ("nodes", "were") };
    let what = format!("the lifecycle {noun} {} {was} never activated", list(&nodes));
    let configure = if events(domain, first) == Some(0) { "configure, and then " } else { "" };
    let advice = format!("see the log of the lifecycle manager, or: ros2 lifecycle set {first} {configure}activate");
    Some(note(what, advice).cause(Cause::Inactive).of(nodes))
}
