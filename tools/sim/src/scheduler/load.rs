//! Advances virtual time for a thread that never sleeps.
//!
//! Such a thread may be polling until a deadline, and then virtual time should pass quickly. Or it may be computing and
//! checking a deadline, and then time should hardly pass. A loop that checks for messages, descriptors or futexes
//! counts as polling, so the pause after each round grows quickly. A loop that only reads a clock could be either, so
//! its pauses grow slowly.
//!
//! A thread's activity is counted in clock readings. After `BUSY_READINGS` without a sleep, the thread is busy. It then
//! runs in *rounds*: it makes a few readings, and pauses while virtual time passes.

use crate::protocol::SECOND;

/// A thread that has read a clock this many times without sleeping is busy. Creating a node takes 4,000 readings.
pub(super) const BUSY_READINGS: u64 = 20_000;
/// A system call or request that the supervisor handles counts as this many readings.
const READINGS_PER_CALL: u64 = 10;
/// A busy thread yields after this many readings.
const READINGS_PER_ROUND: u64 = 20;
/// The longest pause after a round, in ns.
pub(super) const MAX_PAUSE: u64 = SECOND / 1000;
/// In a round without polling, each reading costs `readings so far / SLOWDOWN_DIVISOR` ns. So the first 200,000
/// readings take 0.4 s in total, and the first million 10 s.
const SLOWDOWN_DIVISOR: u64 = 50;

/// What a thread has done since it has last slept.
#[derive(Clone, Copy, Default)]
pub struct Load {
    /// The number of clock readings, including those that calls count as.
    pub readings: u64,
    /// The sum of the pauses after rounds that only read a clock, in ns.
    pub total_clock_pause: u64,
    readings_before_round: u64,
    has_polled: bool,
    /// The pause after the last round that polled.
    polling_pause: u64,
}

impl Load {
    pub fn count_readings(&mut self, count: u32, has_polled: bool) {
        self.readings += u64::from(count);
        self.has_polled |= has_polled;
    }

    pub fn count_call(&mut self) {
        self.readings += READINGS_PER_CALL;
        self.has_polled = true;
    }

    pub(super) fn is_busy(&self) -> bool {
        self.readings >= BUSY_READINGS
    }

    /// How many more readings the thread may make before the supervisor checks whether it has to pause.
    pub(super) fn readings_until_check(&self) -> u32 {
        BUSY_READINGS.saturating_sub(self.readings).max(READINGS_PER_ROUND) as u32
    }

    /// Ends a round of the loop, and returns the virtual time that the thread has to pause.
    pub(super) fn next_pause(&mut self) -> u64 {
        let in_round = (self.readings - self.readings_before_round).min(READINGS_PER_ROUND);
        self.readings_before_round = self.readings;
        if std::mem::take(&mut self.has_polled) {
            self.polling_pause = (self.polling_pause * 2).clamp(MAX_PAUSE / 64, MAX_PAUSE);
            return self.polling_pause;
        }
        let pause = (in_round * self.readings / SLOWDOWN_DIVISOR).min(MAX_PAUSE);
        self.total_clock_pause += pause;
        pause
    }
}
