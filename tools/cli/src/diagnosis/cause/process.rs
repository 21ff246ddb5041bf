//! How findings name a process, and the findings that a process is stopped or cut off.

use super::Cause;
use crate::diagnosis::finding::{wrong, Finding};
use crate::diagnosis::observe::{Endpoint, Process};
use crate::diagnosis::stages::Halt;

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
    let process = end.process().filter(|_| !end.is_remote());
    process.map(|it| format!(" See what it does: py-spy dump --pid {0}, or gdb -p {0}", it.pid)).unwrap_or_default()
}

/// The finding for a node or endpoint that can do nothing. `what` says what it does not do.
pub fn halted(end: Endpoint<'_>, halt: Halt, what: &str) -> Option<Finding> {
    Some(match halt {
        Halt::Stopped => {
            let process = end.process()?;
            let what = format!("{what}: its process {} is stopped", described(process));
            wrong(what, how_to_continue(process)).cause(Cause::Stopped)
        }
        Halt::CutOff => {
            let what = format!("{what}: it is on another computer, and the bridge has lost its link");
            wrong(what, "check the network, and the bridge of that computer").cause(Cause::Link)
        }
    })
}
