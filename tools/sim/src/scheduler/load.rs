//! Advances virtual time for a thread that never sleeps.
//!
//! Such a thread may be polling until a deadline, and then virtual time should pass quickly. Or it may be computing and
//! checking a deadline, and then time should hardly pass. A loop that checks for messages, descriptors or futexes
//! counts as polling, so the pause after each round grows quickly. A loop that only reads a clock could be either, so
//! its pauses grow slowly.

use crate::protocol::SECOND;

/// A thread that has read a clock this often without sleeping is busy. Creating a node takes 4,000 readings.
pub(super) const BUSY_WORK: u64 = 20_000;
/// A supervised call counts as this many readings.
const CALL_WORK: u64 = 10;
/// A busy thread yields after this many readings.
const BUSY_FUEL: u64 = 20;
/// The longest time that a round of a busy loop takes.
pub(super) const MAX_PAUSE: u64 = SECOND / 1000;
/// Without polling, a reading takes a nanosecond longer per this many readings. The first 200,000 take 0.4 s in total,
/// and the first million 10 s.
const WORK_PER_NANOSECOND: u64 = 50;

/// What a thread has done since it has last slept.
#[derive(Clone, Copy, Default)]
pub struct Load {
    /// The number of clock readings, with `CALL_WORK` for each supervised call.
    pub work: u64,
    /// The virtual time that has passed for rounds that only read a clock.
    pub charged: u64,
    work_before_round: u64,
    has_polled: bool,
    /// How long the last round that polled took.
    polling_pause: u64,
}

impl Load {
    pub fn count_readings(&mut self, count: u32, has_polled: bool) {
        self.work += u64::from(count);
        self.has_polled |= has_polled;
    }

    pub fn count_call(&mut self) {
        self.work += CALL_WORK;
        self.has_polled = true;
    }

    pub(super) fn is_busy(&self) -> bool {
        self.work >= BUSY_WORK
    }

    pub(super) fn fuel(&self) -> u32 {
        BUSY_WORK.saturating_sub(self.work).max(BUSY_FUEL) as u32
    }

    /// Ends a round of the loop, and returns the virtual time that the thread has to pause.
    pub(super) fn next_pause(&mut self) -> u64 {
        let readings = (self.work - self.work_before_round).min(BUSY_FUEL);
        self.work_before_round = self.work;
        if std::mem::take(&mut self.has_polled) {
            self.polling_pause = (self.polling_pause * 2).clamp(MAX_PAUSE / 64, MAX_PAUSE);
            return self.polling_pause;
        }
        let pause = (readings * self.work / WORK_PER_NANOSECOND).min(MAX_PAUSE);
        self.charged += pause;
        pause
    }
}
