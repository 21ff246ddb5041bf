//! The one rule for which samples of a data writer are kept. The data writer applies it at each send, an evictor before
//! it frees a sample of another process, and a reaper before it frees a data writer that has ended.
//!
//! A *promised* sample stays even when memory is short. A *wanted* sample stays while memory allows, and its readers
//! count it as lost if it goes. No reader would get any other sample.

use crate::matching::hot_qos::HotQos;
use crate::matching::qos::{History, Reliability, KEEP_ALL_DEPTH, SERVICE_DEPTH};
use crate::wakeup::interest::Interest;

/// What the samples of a data writer are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Carries {
    /// The messages of a topic.
    Messages,
    /// The messages of a topic that readers also find in a journal on disk.
    Journaled,
    /// The items of a work queue, of which so many of the newest may be unacknowledged.
    Items(u64),
    /// Requests or responses.
    Calls,
}

/// What the rule needs to know of a data writer.
#[derive(Clone, Copy, Debug)]
pub struct WriterFacts {
    /// What its samples are.
    pub carries: Carries,
    /// How many samples it keeps for late joiners.
    pub history: u32,
    /// How many samples it keeps for readers that the registry does not show: on other computers, or yet to join.
    pub backlog: u64,
    /// It is reliable and KEEP_ALL.
    pub is_lossless: bool,
    /// It was destroyed, or its process has ended.
    pub has_ended: bool,
}

/// What the rule needs to know of a matched reader.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReaderFacts {
    /// How many of the newest samples it has not read. `u64::MAX`: some, but only the reader knows how many.
    pub unread: u64,
    /// How many unread samples it keeps.
    pub depth: u32,
    /// It is reliable and KEEP_ALL.
    pub is_lossless: bool,
    /// It is told when a stream ends, and then relies on having all samples.
    pub reads_streams: bool,
}

impl ReaderFacts {
    /// The facts of a reader with this QoS word.
    pub fn of(requested: HotQos, unread: u64) -> Self {
        let keeps_all = requested.history() == History::KeepAll;
        Self {
            unread,
            // A filter may reject all newer samples, so no depth applies to the samples that it has yet to see.
            depth: if keeps_all || requested.has_filter() { KEEP_ALL_DEPTH } else { requested.depth().max(1) },
            is_lossless: keeps_all && requested.reliability() == Reliability::Reliable,
            reads_streams: requested.interest().meets(Interest::ENDINGS),
        }
    }
}

/// How many of a data writer's newest samples are kept, and how firmly. Each count includes the ones before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// The samples that no shortage of memory takes.
    pub promised: u64,
    /// Also the samples that were promised until their publisher ended. A publisher that restarts leaves such samples
    /// each time, so a shortage takes them, but last.
    pub left: u64,
    /// Also the samples that a shortage takes.
    pub wanted: u64,
}

impl Retention {
    /// What is kept for two readers together.
    #[must_use]
    pub fn and(self, other: Retention) -> Retention {
        Retention {
            promised: self.promised.max(other.promised),
            left: self.left.max(other.left),
            wanted: self.wanted.max(other.wanted),
        }
    }
}

/// What a data writer keeps, with this reader. Without a reader, pass the default facts.
#[inline(always)]
pub fn retention(writer: &WriterFacts, reader: &ReaderFacts) -> Retention {
    let history = if writer.has_ended { 0 } else { writer.history.into() };
    let depth = if writer.carries == Carries::Calls { reader.depth.max(SERVICE_DEPTH) } else { reader.depth };
    let queued = reader.unread.min(depth.into());
    let owed = if writer.is_lossless && reader.is_lossless { reader.unread } else { 0 };
    let (promised, left) = match writer.carries {
        Carries::Messages if writer.has_ended && !reader.reads_streams => (0, owed),
        Carries::Messages => (owed.max(history), 0),
        Carries::Items(unacknowledged) => (unacknowledged, 0),
        Carries::Journaled | Carries::Calls => (0, 0),
    };
    let left = left.max(promised);
    Retention { promised, left, wanted: left.max(history).max(queued).max(writer.backlog) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matching::hot_qos::FILTER;
    use crate::matching::qos::Qos;

    const PLAIN: WriterFacts =
        WriterFacts { carries: Carries::Messages, history: 0, backlog: 0, is_lossless: false, has_ended: false };
    const LATCHED: WriterFacts = WriterFacts { history: 3, ..PLAIN };
    const LOSSLESS: WriterFacts = WriterFacts { is_lossless: true, ..PLAIN };
    const SOME: u64 = u64::MAX;

    #[test]
    fn the_rule_for_each_pair() {
        let none = ReaderFacts::default();
        let last = |depth, unread| ReaderFacts { unread, depth, ..none };
        let all = |unread| ReaderFacts { is_lossless: true, ..last(KEEP_ALL_DEPTH, unread) };
        let stream = |unread| ReaderFacts { reads_streams: true, ..all(unread) };
        let ended = |writer| WriterFacts { has_ended: true, ..writer };
        let with = |carries, writer| WriterFacts { carries, ..writer };
        let table = [
            ("no reader", PLAIN, none, [0, 0, 0]),
            ("all is read", PLAIN, last(10, 0), [0, 0, 0]),
            ("within the depth", PLAIN, last(10, 4), [0, 0, 4]),
            ("beyond the depth", PLAIN, last(10, SOME), [0, 0, 10]),
            ("only the reader is lossless", PLAIN, all(70_000), [0, 0, 65_536]),
            ("only the publisher is lossless", LOSSLESS, last(10, 50), [0, 0, 10]),
            ("both are lossless", LOSSLESS, all(50), [50, 50, 50]),
            ("history", LATCHED, none, [3, 3, 3]),
            ("history and a queue", LATCHED, last(10, SOME), [3, 3, 10]),
            ("history ends with its publisher", ended(LATCHED), none, [0, 0, 0]),
            ("a queue outlives its publisher", ended(LATCHED), last(10, SOME), [0, 0, 10]),
            ("a promise does not", ended(LOSSLESS), all(50), [0, 50, 50]),
            ("but for a stream", ended(LOSSLESS), stream(50), [50, 50, 50]),
            ("a backlog", WriterFacts { backlog: 20, ..LATCHED }, last(10, SOME), [3, 3, 20]),
            ("the disk has the history", with(Carries::Journaled, LATCHED), none, [0, 0, 3]),
            ("and what is unread", with(Carries::Journaled, LOSSLESS), all(50), [0, 0, 50]),
            ("items wait for any consumer", with(Carries::Items(7), LOSSLESS), none, [7, 7, 7]),
            ("also after the end", ended(with(Carries::Items(7), LOSSLESS)), all(50), [7, 7, 50]),
            ("a burst of calls", with(Carries::Calls, PLAIN), last(10, SOME), [0, 0, 4_096]),
            ("calls that were read", with(Carries::Calls, LOSSLESS), all(0), [0, 0, 0]),
        ];
        for (case, writer, reader, [promised, left, wanted]) in table {
            assert_eq!(retention(&writer, &reader), Retention { promised, left, wanted }, "{case}");
        }
    }

    #[test]
    fn a_depth_does_not_limit_the_samples_that_a_filter_has_yet_to_see() {
        let plain = HotQos::pack(&Qos::default());
        let wanted = |requested| retention(&PLAIN, &ReaderFacts::of(requested, 500)).wanted;
        assert_eq!([wanted(plain), wanted(HotQos(plain.0 | FILTER))], [10, 500]);
    }
}
