//! How findings name a process, and the findings that a process is stopped, shut down or cut off.

use super::Cause;
use crate::diagnosis::finding::{wrong, Finding};
use crate::diagnosis::observe::{Endpoint, Process};
use crate::diagnosis::stages::{halt, Halt};

/// The advice if a remote node, its link or a bridge may be the cause.
pub const REMOTE_ADVICE: &str = "see `shoal bridge --status` for the link, and check the node on its computer";

/// The PID and name of a process: `4711 (python3)`.
pub fn described(process: &Process) -> String {
    format!("{} ({})", process.pid, process.name)
}

pub fn how_to_continue(process: &Process) -> String {
    format!("let it continue: kill -CONT {} (or `fg` in the terminal where Ctrl-Z stopped it)", process.pid)
}

/// A sentence, with a blank before it, on how to find out where the process of an endpoint hangs. Empty if that
/// process is not known.
pub fn how_to_inspect(end: Endpoint<'_>) -> String {
    end.process()
        .map(|it| format!(" See what it does: py-spy dump --pid {0}, or gdb -p {0}", it.pid))
        .unwrap_or_default()
}

/// The finding for a node that can do nothing.
pub fn halted_node(node: Endpoint<'_>, name: &str) -> Option<Finding> {
    Some(halted(node, halt(node)?, &format!("{name} does nothing"))?.of([name.to_owned()]))
}

/// The finding for a node or endpoint that can do nothing. `what` says what it does not do.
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
