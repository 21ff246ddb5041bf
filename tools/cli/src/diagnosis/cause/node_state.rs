//! Findings for a node that can do nothing: it is stopped, shut down or cut off, or it is a lifecycle node that is not
//! active. Their advice names the node's process.

use super::Cause;
use crate::diagnosis::finding::{Finding, remark, wrong};
use crate::diagnosis::observe::{Domain, Endpoint, Process, full_name};
use crate::diagnosis::stages::{Halt, halt};
use crate::format::list;
use shoal_registry::Kind;

/// The advice if a remote node, its link or a bridge may be the cause.
pub const REMOTE_ADVICE: &str = "see `shoal bridge --status` for the link, and check the node on its computer";

/// The PID and name of a process: `4711 (python3)`.
pub fn described(process: &Process) -> String {
    format!("{} ({})", process.pid, process.name)
}

pub fn how_to_continue(process: &Process) -> String {
    format!("let it continue: kill -CONT {} (or `fg` in the terminal where Ctrl-Z stopped it)", process.pid)
}

/// A sentence, with a leading space, on how to find out where the process of an endpoint hangs. Empty if that process
/// is not known.
pub fn how_to_inspect(end: Endpoint<'_>) -> String {
    end.process()
        .map(|it| format!(" See what it does: py-spy dump --pid {0}, or gdb -p {0}", it.pid))
        .unwrap_or_default()
}

/// The finding for a node that can do nothing.
pub fn halted_node(node: Endpoint<'_>, name: &str) -> Option<Finding> {
    Some(halted(node, halt(node)?, &format!("{name} does nothing"))?.nodes([name.to_owned()]))
}

/// The finding for a node or endpoint that can do nothing. `what` describes what it does not do.
pub fn halted(end: Endpoint<'_>, halt: Halt, what: &str) -> Option<Finding> {
    Some(match halt {
        Halt::Stopped => {
            let process = end.domain.process_of(end.detail.ctx_id)?;
            let whose = if end.is_remote() { "it is remote, and the bridge's" } else { "its" };
            let what = format!("{what}: {whose} process {} is stopped", described(process));
            wrong(what, how_to_continue(process)).cause(Cause::Stopped)
        }
        Halt::ShutDown => {
            let what = format!("{what}: it has shut down, but its process still runs");
            wrong(what, format!("end the process, and start it again.{}", how_to_inspect(end))).cause(Cause::Stopped)
        }
        Halt::CutOff => {
            let what = format!("{what}: it is remote, and the bridge has lost its link");
            let advice = "check the network, and the bridge of that computer. If that computer has rebooted, this is \
                          the node of its earlier run";
            wrong(what, advice).cause(Cause::Link)
        }
    })
}

/// A lifecycle node publishes two events per transition, and its first transition is `configure`. With at most this
/// many events, it cannot be active yet.
const EVENTS_UNTIL_CONFIGURED: u64 = 2;

const MAX_EVENT_BYTES: usize = 1024;

/// Whether `node` is a local lifecycle node that is not active. A node in a transition counts as not active.
pub fn is_inactive(domain: &Domain, node: &str) -> bool {
    let mut publishers = domain.endpoints(Kind::Publisher, &format!("{node}/transition_event"));
    publishers.any(|publisher| {
        let is_idle = || publisher.newest_body(MAX_EVENT_BYTES).is_some_and(|event| !leads_to_active(&event));
        !publisher.is_remote() && (publisher.sent().total <= EVENTS_UNTIL_CONFIGURED || is_idle())
    })
}

/// Whether a serialized `TransitionEvent` ends with the goal state's label "active", which is its last field.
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
    Some(remark(format!("the lifecycle {noun} {} {is} not active", list(&nodes))).cause(Cause::Inactive).nodes(nodes))
}
