//! How much later than a short message a long one may arrive after it was replaced, as `docs/bridge.md` states it.
//!
//! A receiver cannot tell a short outage from a slow link. So a frame (a protocol message) may take a second more for
//! each 50 kB in flight, and each frame that the receiver has rejected as late doubles that. This file derives both from
//! the frames alone, and not from the sender's own accounts.

use crate::feed::ends::Transmit;
use crate::format::frame::{Extension, FrameBody, Item};
use std::collections::HashMap;
use std::time::Duration;

const BYTES_PER_SECOND: f64 = 50_000.0;

#[derive(Default)]
pub(super) struct Allowance {
    /// The frames that the sender has not seen confirmed: the round, the number of the last entry, and the bytes.
    in_flight: Vec<(u32, u64, usize)>,
    rejections: i32,
    /// The extra time of each message, by its sequence number.
    extra: HashMap<u64, Duration>,
}

impl Allowance {
    /// Records a frame that the sender sends.
    pub(super) fn note_sent(&mut self, frame: &Transmit) {
        let FrameBody::Entries(entries) = &frame.says else { return };
        self.in_flight.retain(|(round, ..)| *round == frame.round);
        self.in_flight.extend(entries.last().map(|last| (frame.round, last.position.number, frame.payload.len())));
        let bytes: usize = self.in_flight.iter().map(|(.., bytes)| bytes).sum();
        let extra = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND * 2f64.powi(self.rejections.min(10)));
        for entry in entries.iter().filter(|entry| matches!(entry.item, Item::Message { .. })) {
            let known = self.extra.entry(entry.position.sequence).or_default();
            *known = extra.max(*known);
        }
    }

    /// Records a frame that the sender gets. Only the frames with wrong numbers have no extension.
    pub(super) fn note_heard(&mut self, frame: &Transmit) {
        let Some(Extension::Receiver(terms)) = frame.extension else { return };
        match &frame.says {
            FrameBody::Accept(_) => self.rejections += i32::from(terms.was_late),
            FrameBody::Receipt(receipt) => {
                self.in_flight.retain(|(round, number, _)| *round != frame.round || *number > receipt.position.number);
            }
            _ => {}
        }
    }

    pub(super) fn of(&self, sequence: u64) -> Duration {
        self.extra[&sequence]
    }
}
