//! How much later than a short message a long one may arrive after it was replaced, as the comment of
//! `BASE_DELAY` in `window.rs` states it.
//!
//! A receiver cannot tell a short outage from a slow link. So a frame (a protocol message) may take a second more for
//! each 50 kB in flight. Each frame that the receiver has rejected as late doubles that, and each receipt that comes
//! quickly halves it again. This file derives all that from the frames alone, and not from the sender's own accounts.

use crate::frame::{FrameBody, Item};
use crate::interface::Transmit;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::time::Duration;

const BYTES_PER_SECOND: f64 = 50_000.0;

/// A receipt that comes within this time shows that the link works.
const QUICK: Duration = Duration::from_millis(250);

/// A frame that the sender has not seen confirmed.
struct InFlight {
    /// The number of the last entry.
    number: u64,
    bytes: usize,
    sent: Time,
}

#[derive(Default)]
pub(super) struct Allowance {
    round: u32,
    in_flight: Vec<InFlight>,
    doublings: i32,
    /// The extra time of each message, by its sequence number.
    extra: HashMap<u64, Duration>,
}

impl Allowance {
    /// Records a frame that the sender sends.
    pub(super) fn record_sent(&mut self, now: Time, frame: &Transmit) {
        if self.round != frame.round {
            self.round = frame.round;
            self.in_flight.clear();
        }
        let FrameBody::Entries(entries, _) = &frame.body else { return };
        let bytes = frame.payload.len();
        self.in_flight.extend(entries.last().map(|last| InFlight { number: last.position.number, bytes, sent: now }));
        let bytes: usize = self.in_flight.iter().map(|frame| frame.bytes).sum();
        let extra = Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND * 2f64.powi(self.doublings));
        for entry in entries.iter().filter(|entry| matches!(entry.item, Item::Message { .. })) {
            let known = self.extra.entry(entry.position.sequence).or_default();
            *known = extra.max(*known);
        }
    }

    /// Records a frame that the sender gets, when the publisher's last message is `head`.
    pub(super) fn record_received(&mut self, now: Time, head: u64, frame: &Transmit) {
        match &frame.body {
            FrameBody::Accept(_, feedback) if feedback.was_late && frame.round == self.round => {
                self.doublings = 10.min(self.doublings + 1)
            }
            FrameBody::Receipt(..) if frame.round != self.round => {}
            FrameBody::Receipt(receipt, _) if receipt.position.sequence <= head => {
                let count = self.in_flight.partition_point(|frame| frame.number <= receipt.position.number);
                let confirmed: Vec<_> = self.in_flight.drain(..count).collect();
                if confirmed.last().is_some_and(|last| last.bytes > 0 && now - last.sent < QUICK) {
                    self.doublings = 0.max(self.doublings - 1);
                }
            }
            // The sender begins a new round.
            FrameBody::Ask | FrameBody::Receipt(..) => self.in_flight.clear(),
            _ => {}
        }
    }

    /// Records that the sender has restarted, and so has forgotten all rejections.
    pub(super) fn record_restart(&mut self) {
        self.doublings = 0;
    }

    pub(super) fn of(&self, sequence: u64) -> Duration {
        self.extra[&sequence]
    }
}
