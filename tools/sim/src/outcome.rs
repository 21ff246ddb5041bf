//! How a run has ended.

use crate::protocol::{SECOND, START};
use std::fmt;

/// The exit status if a node or all threads have waited for ever, or if the run has timed out.
pub const HUNG: u8 = 124;
/// The exit status if `shoal sim` could not do what it was asked to.
pub const FAILED: u8 = 125;

/// A virtual time, shown as the seconds since the start of the run.
pub struct Elapsed(pub u64);

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{:.*} s", f.precision().unwrap_or(3), self.0.saturating_sub(START) as f64 / SECOND as f64)
    }
}

#[derive(Clone, Copy, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Reason {
    CommandEnded,
    Duration,
    Interrupt,
    Deadlock,
    /// An option has named something that does not exist.
    Mistake,
    /// The run has used up this many nanoseconds of virtual time.
    Timeout(u64),
    CpuTimeout(u64),
}

#[derive(serde::Serialize, serde::Deserialize)]
pub struct Outcome {
    pub seed: u64,
    pub status: u8,
    pub reason: Reason,
    /// The virtual time at the end.
    pub end: u64,
    /// A hash of every call and operation, with its thread and its virtual time.
    pub schedule: u64,
    /// What the supervisor could not control. If there is anything, the run is not repeatable.
    pub uncontrolled: Vec<String>,
    /// The reports of proven and likely deadlocks.
    pub deadlocks: Vec<String>,
    /// The reports of crashed processes.
    pub crashes: Vec<String>,
    /// Whether at some point every thread was waiting without a timeout.
    pub has_stood_still: bool,
    pub has_own_network: bool,
    /// The longest time for which the seed has held a thread.
    pub longest_delay: u64,
    /// The IDs of all threads, in the order of their creation.
    pub thread_ids: Vec<i32>,
    pub real_seconds: f64,
    pub command_cpu_seconds: f64,
    pub supervisor_cpu_seconds: f64,
}

impl Outcome {
    pub fn is_overdue(&self) -> bool {
        matches!(self.reason, Reason::Timeout(_) | Reason::CpuTimeout(_))
    }

    /// The status, and what has ended the run.
    pub fn ending(&self) -> String {
        let reason = match self.reason {
            Reason::CommandEnded | Reason::Mistake => "",
            Reason::Duration => " (ended by --duration)",
            Reason::Interrupt => " (interrupted)",
            Reason::Timeout(_) => " (--timeout)",
            Reason::CpuTimeout(_) => " (--cpu-timeout)",
            Reason::Deadlock => " (deadlock)",
        };
        format!("status {}{reason} after {}", self.status, Elapsed(self.end))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Self { seed, schedule, real_seconds, command_cpu_seconds, supervisor_cpu_seconds, .. } = self;
        write!(f, "seed {seed}: {}, schedule {schedule:016x}", self.ending())?;
        if !self.uncontrolled.is_empty() {
            write!(f, ", NOT REPEATABLE")?;
        }
        write!(f, "; real time {real_seconds:.2} s, CPU {command_cpu_seconds:.2} s + {supervisor_cpu_seconds:.2} s")
    }
}
