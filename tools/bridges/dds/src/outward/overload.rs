//! Detects that a publisher sends more than its links can carry. An overload begins when a message is lost to
//! congestion, and ends when a message is written without waiting. Meanwhile, only the newest large message is sent.

use crate::send_queue::{MAX_BURST_TIME, SHORT_DATAGRAM};
use crate::writer::Congestion;
use shoal_bridge_core::time::Time;

#[derive(Default)]
pub(super) struct Overload {
    /// Why the next message has had to wait. `None`: no wait since the last write.
    wait: Option<Congestion>,
    /// When the current backlog began.
    waiting_since: Option<Time>,
    /// The congestion that caused the overload. `None`: there is no overload.
    cause: Option<Congestion>,
    /// How many large messages were written since the last small one. `None`: none was small.
    large_since_small: Option<u64>,
}

impl Overload {
    pub(super) fn record_wait(&mut self, now: Time, congestion: Congestion) {
        self.wait = Some(congestion);
        self.waiting_since.get_or_insert(now);
        // The bridge throttles a writer for a DDS reader that has lost messages already, so the overload begins now.
        if congestion == Congestion::Throttle {
            self.cause = self.wait;
        }
    }

    /// Call this when messages were skipped. That begins an overload if the next message has had to wait.
    pub(super) fn record_skip(&mut self) {
        self.cause = self.cause.or(self.wait);
    }

    pub(super) fn record_write(&mut self, length: usize) {
        if length <= SHORT_DATAGRAM {
            self.large_since_small = Some(0);
        } else if let Some(count) = &mut self.large_since_small {
            *count += 1;
        }
        if self.wait.take().is_none() {
            self.waiting_since = None;
            self.cause = None;
        }
    }

    /// Call this when no message is left to send.
    pub(super) fn record_empty(&mut self) {
        self.waiting_since = None;
    }

    /// Whether the backlog is still young enough to be a [burst](MAX_BURST_TIME), which is sent even beyond the depth.
    pub(super) fn allows_burst(&self, now: Time) -> bool {
        self.waiting_since.is_none_or(|since| now - since <= MAX_BURST_TIME)
    }

    /// True in an overload, unless one of the last `depth` messages was small: the queued ones might then be small too.
    pub(super) fn wants_only_newest(&self, depth: u64) -> bool {
        self.cause.is_some() && self.large_since_small.is_none_or(|count| count >= depth)
    }

    pub(super) fn reason(&self) -> &'static str {
        match self.cause {
            None | Some(Congestion::Sending) => {
                "they were replaced or had expired before the bridge could write them to DDS"
            }
            Some(Congestion::Backlog) => "newer ones have replaced them while earlier ones waited for the network",
            Some(Congestion::Throttle) => {
                "a reliable DDS reader has asked in vain for several in a row, so the bridge sends one at a time"
            }
        }
    }
}
