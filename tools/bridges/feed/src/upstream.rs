//! Passes on the losses before a forwarding bridge. Those messages have no place in the forwarded stream, so each frame
//! carries their running count until the receiver has confirmed such a frame.

use shoal_bridge_core::local::stream::Stream;
use std::ops::Range;

#[derive(Default)]
pub(crate) struct Upstream {
    confirmed: u64,
    /// The highest count that was sent in this round, and the first entry that went with it.
    sent: Option<(u64, u64)>,
}

impl Upstream {
    fn unconfirmed(&self, stream: &impl Stream) -> Range<u64> {
        let lost = stream.lost_upstream();
        lost.start.max(self.confirmed)..lost.end
    }

    pub(crate) fn has_unsent(&self, stream: &impl Stream) -> bool {
        let lost = self.unconfirmed(stream);
        !lost.is_empty() && self.sent.is_none_or(|(count, _)| count < lost.end)
    }

    /// The counts for the frame that ends with entry `number`.
    pub(crate) fn send(&mut self, number: u64, stream: &impl Stream) -> Range<u64> {
        let lost = self.unconfirmed(stream);
        if self.has_unsent(stream) {
            self.sent = Some((lost.end, number));
        }
        lost
    }

    /// Records that the entries up to `number` have arrived.
    pub(crate) fn confirm(&mut self, number: u64) {
        if let Some((count, _)) = self.sent.take_if(|(_, entry)| *entry <= number) {
            self.confirmed = count;
        }
    }

    pub(crate) fn begin_round(&mut self) {
        self.sent = None;
    }
}
