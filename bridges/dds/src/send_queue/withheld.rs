//! Keeps a history that a writer gets late from the volatile readers that the writer has already matched.
//!
//! DDS would send it to them as new messages. So the first transmission is dropped, and the volatile readers get a GAP,
//! by which a writer declares messages irrelevant. The reliable latched readers ask for the history after a heartbeat.

use super::rtps;
use crate::entity::Guid;
use std::collections::HashMap;
use std::ops::RangeInclusive;

struct History {
    messages: RangeInclusive<u64>,
    volatile_readers: Vec<Guid>,
}

/// What to do with a datagram that carries such a history.
pub(super) struct Verdict {
    /// A datagram that has to be sent first.
    pub(super) gaps: Vec<u8>,
    pub(super) is_for_volatile_reader: bool,
}

/// By the writers.
#[derive(Default)]
pub(crate) struct Withheld(HashMap<Guid, History>);

impl Withheld {
    /// Call this before the writer sends its message with this number.
    pub(crate) fn add(&mut self, writer: Guid, sequence: u64, volatile_readers: Vec<Guid>) {
        let earlier = self.0.get(&writer).map(|history| &history.messages).filter(|it| it.end() + 1 == sequence);
        let first = earlier.map_or(sequence, |messages| *messages.start());
        self.0.insert(writer, History { messages: first..=sequence, volatile_readers });
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.0.remove(writer);
    }

    /// `None`: the datagram carries no such history.
    pub(super) fn judge(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        let History { messages, volatile_readers } = self.0.get(writer)?;
        let mut carried = rtps::messages(datagram);
        carried.retain(|(sequence, _)| messages.contains(sequence));
        if carried.is_empty() {
            return None;
        }
        Some(Verdict {
            gaps: rtps::gaps(datagram, writer, volatile_readers, messages),
            is_for_volatile_reader: carried.iter().any(|(_, reader)| volatile_readers.contains(reader)),
        })
    }
}
