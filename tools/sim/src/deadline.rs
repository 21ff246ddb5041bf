//! How much virtual time and CPU time a `shoal sim` run may take before it counts as a hang. Real time never counts.
//! Virtual time begins at `START`. The limits are derived from an earlier run of the same command where possible.

use crate::options::Options;
use crate::outcome::{Outcome, Reason};
use crate::protocol::{NEVER, SECOND, START};
use std::time::{Duration, Instant};

/// How often the CPU time is read.
const PERIOD: Duration = Duration::from_millis(200);

/// The limits of one run, in nanoseconds. `--timeout` and `--cpu-timeout` override them.
#[derive(Clone, Copy, Default)]
pub struct Deadline {
    /// The limit of virtual time. Time during which an injected delay holds a thread does not count.
    time: Option<u64>,
    cpu_time: Option<u64>,
}

impl Deadline {
    /// For a search through seeds, while the usual length of the command is not known. No limits with `--duration`.
    pub fn of_options(options: &Options) -> Self {
        let generous = Self { time: Some(24 * 3600 * SECOND), cpu_time: Some(600 * SECOND) };
        options.duration.map_or(generous, |_| Self::default())
    }

    /// For repetitions of `run` with other delays and thread switches. The margins are wide: a repetition may wait for
    /// a test's timeout, and switches cost CPU time.
    pub fn like(run: &Outcome) -> Self {
        let cpu_seconds = (20.0 * (run.command_cpu_seconds + run.supervisor_cpu_seconds)).ceil() as u64 + 20;
        Self { time: Some(5 * (run.end - START) + 120 * SECOND), cpu_time: Some(cpu_seconds * SECOND) }
    }

    /// The deadline of the seeds, from the run without a seed. If that has failed, it does not show the usual length.
    pub fn after_undisturbed(run: &Outcome, options: &Options) -> Self {
        match run.status {
            0 => Self::like(run),
            _ => Self::of_options(options),
        }
    }
}

/// Applies a deadline to one run.
pub struct Watchdog {
    /// A fixed limit of virtual time, such as `--timeout`. It replaces that of `deadline`, and delays do not extend it.
    pub timeout: Option<u64>,
    deadline: Deadline,
    last_reading: Instant,
}

impl Watchdog {
    pub fn new(options: &Options, deadline: Deadline, timeout: Option<u64>) -> Self {
        let deadline = Deadline { cpu_time: options.cpu_timeout.or(deadline.cpu_time), ..deadline };
        Self { timeout: timeout.or(options.timeout), deadline, last_reading: Instant::now() }
    }

    /// The virtual time at which the run ends, if delays have held threads for `held` so far.
    pub fn end(&self, held: u64) -> u64 {
        let extended = self.deadline.time.and_then(|time| time.saturating_add(held).checked_next_multiple_of(SECOND));
        self.timeout.or(extended).map_or(NEVER, |length| START + length)
    }

    /// Returns the limit that the run has reached.
    pub fn check(&mut self, now: u64, held: u64, cpu_time: impl FnOnce() -> Duration) -> Option<Reason> {
        if now >= self.end(held) {
            return Some(Reason::Timeout(self.end(held) - START));
        }
        let limit = self.deadline.cpu_time?;
        if self.last_reading.elapsed() < PERIOD {
            return None;
        }
        self.last_reading = Instant::now();
        (cpu_time().as_nanos() >= limit.into()).then_some(Reason::CpuTimeout(limit))
    }
}
