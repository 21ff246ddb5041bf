//! How findings name a process.

use crate::diagnosis::observe::Process;

/// The PID and name of a process: `4711 (python3)`.
pub fn described(process: &Process) -> String {
    format!("{} ({})", process.pid, process.name)
}

pub fn how_to_continue(process: &Process) -> String {
    format!("let it continue: kill -CONT {} (or `fg` in the terminal where Ctrl-Z stopped it)", process.pid)
}
