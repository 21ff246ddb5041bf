//! Findings for lifecycle nodes, which publish nothing until they are active.

use super::Cause;
use crate::diagnosis::finding::{remark, Finding};
use crate::diagnosis::observe::{full_name, Domain};
use crate::format::list;
use shoal_registry::Kind;

/// A node publishes an event at the start and at the end of each transition. Its first transition configures it.
const EVENTS_UNTIL_CONFIGURED: u64 = 2;

const MAX_EVENT_BYTES: usize = 1024;

/// Whether this is a lifecycle node of this computer that is not active, also if it is in a transition.
pub fn is_inactive(domain: &Domain, node: &str) -> bool {
    let mut publishers = domain.endpoints(Kind::Publisher, &format!("{node}/transition_event"));
    publishers.any(|publisher| {
        let is_idle = || publisher.newest_body(MAX_EVENT_BYTES).is_some_and(|event| !leads_to_active(&event));
        !publisher.is_remote() && (publisher.sent().total <= EVENTS_UNTIL_CONFIGURED || is_idle())
    })
}

/// The label of the goal state is the last field of `lifecycle_msgs/msg/TransitionEvent`.
fn leads_to_active(event: &[u8]) -> bool {
    let text = String::from_utf8_lossy(event);
    text.trim_end_matches('\0').ends_with("\0active")
}

/// A remark on the lifecycle nodes that `is_wanted` accepts and that are not active. Their publishers and subscriptions
/// may not exist yet.
pub fn inactive(domain: &Domain, is_wanted: impl Fn(&str) -> bool) -> Option<Finding> {
    let mut nodes = Vec::from_iter(domain.snapshot.nodes().map(full_name));
    nodes.retain(|node| is_wanted(node) && is_inactive(domain, node));
    let (noun, is) = match nodes.len() {
        0 => return None,
        1 => ("node", "is"),
        _ => ("nodes", "are"),
    };
    Some(remark(format!("the lifecycle {noun} {} {is} not active", list(&nodes))).cause(Cause::Inactive).of(nodes))
}
