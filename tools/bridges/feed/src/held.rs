//! The long messages that a receiver has got and could not publish, because they were late or found no room.
//!
//! The receiver names them when it accepts the next round. If the sender still wants such a message delivered, it sends
//! the entry without the bytes. So a long message crosses a link only once, however slow the link is.

use crate::ends::{Sink, SHORT};
use crate::frame::{Entry, Item};
use std::collections::BTreeMap;
use std::ops::Range;

/// No more messages are held while there are so many, or while they have so many bytes.
const MAX_MESSAGES: usize = 32;
const MAX_BYTES: usize = 32 << 20;

/// Each message is a part of a frame's payload. The key is the publisher's sequence number.
pub(crate) struct Held<S: Sink>(BTreeMap<u64, (S::Payload, Range<usize>)>);

impl<S: Sink> Held<S> {
    pub(crate) fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Keeps the long messages of a frame.
    pub(crate) fn keep(&mut self, entries: &[Entry], payload: &S::Payload) {
        let mut end = 0usize;
        for entry in entries {
            let Item::Message { length, .. } = entry.item else { continue };
            let start = end;
            end = start.saturating_add(length);
            if length > SHORT && end <= S::length(payload) && self.has_room() {
                self.0.insert(entry.position.sequence, (payload.clone(), start..end));
            }
        }
    }

    fn has_room(&self) -> bool {
        self.0.len() < MAX_MESSAGES && self.0.values().map(|(payload, _)| S::length(payload)).sum::<usize>() < MAX_BYTES
    }

    /// The payload that has a message, and the position of the message in it.
    pub(crate) fn get(&self, sequence: u64) -> Option<(S::Payload, Range<usize>)> {
        self.0.get(&sequence).cloned()
    }

    pub(crate) fn sequences(&self) -> Vec<u64> {
        self.0.keys().copied().collect()
    }

    /// Drops the messages up to this one, which were published or left out.
    pub(crate) fn drop_to(&mut self, sequence: u64) {
        self.0.retain(|held, _| *held > sequence);
    }
}
