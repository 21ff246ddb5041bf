//! The processes other than the command that have crashed. The command's status may not show them.

use crate::protocol::FAULTS;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use std::collections::{HashMap, HashSet};

#[derive(Default)]
pub struct Crashes {
    /// The last name of each process. The parent learns of a crash only after the process has left the run.
    pub names: HashMap<Pid, String>,
    /// The processes that have got SIGINT or SIGTERM. Many correct nodes then exit with an error.
    pub stopping: HashSet<Pid>,
    faults: Vec<String>,
    errors: Vec<String>,
}

impl Crashes {
    /// Records that a signal has ended a process.
    pub fn add_signal(&mut self, pid: Pid, signal: i32) {
        if let Some(signal) = Signal::try_from(signal).ok().filter(|_| FAULTS.contains(&signal)) {
            let name = self.names.get(&pid).map_or("a process", String::as_str);
            self.faults.push(format!("crash: {name} has died of {signal}"));
        }
    }

    /// Records the exit of a node. An uncaught exception of Python ends in this way.
    pub fn add_exit(&mut self, pid: Pid, name: &str, status: u8) {
        if status != 0 && !self.stopping.contains(&pid) {
            self.errors.push(format!("crash: {name} has exited with status {status}"));
        }
    }

    /// A line for each different crash. If the command has failed, a node's error status may be that of a failed test.
    pub fn reports(mut self, has_command_failed: bool) -> Vec<String> {
        if !has_command_failed {
            self.faults.append(&mut self.errors);
        }
        let mut known = HashSet::new();
        self.faults.retain(|report| known.insert(report.clone()));
        self.faults
    }
}
