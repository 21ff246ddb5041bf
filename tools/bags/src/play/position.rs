//! The current position of the playback, and when its next message is due. A *round* is one pass through the bag.

use super::control::PlayRequests;
use super::schedule::Schedule;
use crate::file::sender::Sender;
use std::time::{Duration, Instant};

/// In a loop, a very short bag is repeated at most once in this time.
const MIN_LOOP_PERIOD: Duration = Duration::from_millis(100);

/// A message that was read, and is not sent yet.
pub(super) struct Message {
    /// `None`: there is nothing to send, and only the clock runs up to this time.
    pub(super) topic: Option<usize>,
    pub(super) sender: Option<Sender>,
    pub(super) time: u64,
    pub(super) data: Vec<u8>,
}

pub(super) struct Position {
    /// Maps the log times of the bag to real time. `None`: the first message has not been read yet.
    pub(super) schedule: Option<Schedule>,
    /// Set while a new round waits for its first message. The inner value is the round's first log time, if known.
    pub(super) begin: Option<Option<u64>>,
    /// The real time at which the last round has started, or will start.
    begun: Instant,
    pub(super) next: Option<Message>,
    /// The requests that the player currently follows.
    pub(super) requests: PlayRequests,
}

impl Position {
    pub(super) fn new(rate: f64, paused: bool) -> Position {
        let requests = PlayRequests { rate, paused, ..PlayRequests::default() };
        Position { schedule: None, begin: None, begun: Instant::now(), next: None, requests }
    }

    /// Applies the user's requests. Returns true if a pause has begun or ended.
    pub(super) fn apply(&mut self, requests: PlayRequests, now: Instant) -> bool {
        let before = std::mem::replace(&mut self.requests, requests);
        if requests.has_seeked {
            self.next = None;
        }
        if (requests.rate, requests.paused) != (before.rate, before.paused)
            && let Some(schedule) = &mut self.schedule
        {
            schedule.change(now, requests.rate, requests.paused);
        }
        requests.paused != before.paused
    }

    /// Continues at another time of the bag.
    pub(super) fn jump(&mut self, time: u64, now: Instant) {
        self.begin = None;
        self.schedule = Some(Schedule::new(time, now, self.requests.rate, self.requests.paused));
    }

    /// Holds `message` until it is due. The first message of a round starts the schedule, after `delay`.
    pub(super) fn take(&mut self, message: Message, now: Instant, delay: Duration) {
        if let Some(begin) = self.begin.take() {
            let soonest = if self.schedule.is_some() { self.begun + MIN_LOOP_PERIOD } else { now };
            self.begun = now.max(soonest) + delay;
            self.jump(begin.unwrap_or(message.time), self.begun);
        }
        self.next = Some(message);
    }

    /// When the next message is due. `None`: there is no message, or playback is paused.
    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        let message = self.next.as_ref()?;
        let schedule = self.schedule?;
        if self.requests.steps > 0 { Some(now) } else { schedule.moment_of(message.time) }
    }
}
