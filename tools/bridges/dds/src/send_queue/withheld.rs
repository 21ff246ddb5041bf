//! Keeps a history that a writer gets late from the volatile readers that the writer has already matched.
//!
//! DDS would send it to them as new messages. So the first transmission is dropped, and the volatile readers get a GAP,
//! by which a writer declares messages irrelevant. The reliable latched readers ask for the history after a heartbeat.
//!
//! The history of a publisher that has ended is withheld in the same way, from the readers that have come since.

use super::rtps::{self, is_addressed};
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
    pub(super) is_for_excluded_reader: bool,
}

/// By the writers.
#[derive(Default)]
pub(crate) struct Withheld {
    histories: HashMap<Guid, History>,
    /// The only readers that still get the messages of a closed writer.
    last_readers: HashMap<Guid, Vec<Guid>>,
}

impl Withheld {
    /// Call this before the writer sends its message with this number.
    pub(crate) fn add(&mut self, writer: Guid, sequence: u64, volatile_readers: Vec<Guid>) {
        let earlier =
            self.histories.get(&writer).map(|history| &history.messages).filter(|it| it.end() + 1 == sequence);
        let first = earlier.map_or(sequence, |messages| *messages.start());
        self.histories.insert(writer, History { messages: first..=sequence, volatile_readers });
    }

    /// Keeps all messages of the writer from all readers but these.
    pub(crate) fn close(&mut self, writer: Guid, readers: Vec<Guid>) {
        self.last_readers.insert(writer, readers);
    }

    pub(crate) fn remove(&mut self, writer: &Guid) {
        self.last_readers.remove(writer);
        self.histories.remove(writer);
    }

    /// `None`: the datagram carries no such history.
    pub(super) fn judge(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        self.judge_closed(writer, datagram).or_else(|| self.judge_history(writer, datagram))
    }

    fn judge_closed(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        let readers = self.last_readers.get(writer)?;
        let mut carried = rtps::messages(datagram);
        carried.retain(|(_, address)| !readers.iter().any(|reader| is_addressed(address, reader)));
        let (sequence, newcomer) = carried.pop()?;
        Some(Verdict { gaps: rtps::gaps(datagram, writer, &[newcomer], &(1..=sequence)), is_for_excluded_reader: true })
    }

    fn judge_history(&self, writer: &Guid, datagram: &[u8]) -> Option<Verdict> {
        let History { messages, volatile_readers } = self.histories.get(writer)?;
        let mut carried = rtps::messages(datagram);
        carried.retain(|(sequence, _)| messages.contains(sequence));
        if carried.is_empty() {
            return None;
        }
        Some(Verdict {
            gaps: rtps::gaps(datagram, writer, volatile_readers, messages),
            is_for_excluded_reader: carried.iter().any(|(_, reader)| volatile_readers.contains(reader)),
        })
    }
}
