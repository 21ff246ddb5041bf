//! Clocks, CPU time and page faults.

use std::time::Duration;

pub use crate::headline::harness::{cpu, now};

/// How many page faults this process has had.
pub fn faults() -> u64 {
    // SAFETY: `rusage` holds only integers, for which zeros are valid.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: the result lives through the call.
    unsafe { libc::getrusage(libc::RUSAGE_SELF, &mut usage) };
    (usage.ru_minflt + usage.ru_majflt) as u64
}

/// Converts seconds to a duration.
pub fn seconds(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}

/// The CPU time of a subscriber from its first message to the first time-out after its last message. This excludes the
/// mapping of new memory, and the time that the subscriber then waits for the signal to stop.
#[derive(Default)]
pub struct Steady {
    messages: u64,
    start: u64,
    end: Option<u64>,
}

impl Steady {
    /// Records that the subscriber has handled a message.
    pub fn message(&mut self) {
        if self.messages == 0 {
            self.start = cpu();
        }
        self.messages += 1;
        self.end = None;
    }

    /// Records that a wait has timed out.
    pub fn silence(&mut self) {
        self.end.get_or_insert_with(cpu);
    }

    /// The CPU time per message after the first, in µs.
    pub fn per_message(&self) -> f64 {
        (self.end.unwrap_or_else(cpu) - self.start) as f64 / 1000.0 / (self.messages.max(2) - 1) as f64
    }
}
