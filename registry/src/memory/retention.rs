//! The one rule for which samples of a data writer are kept. The data writer applies it at each send, an evictor before
//! it frees a sample of another process, and a reaper before it frees a data writer that has ended.
//!
//! Each kept sample has a [`Rank`]. When memory is short, the lowest ranks are dropped first, and their readers count
//! them as lost. A sample has no rank if no reader would ever get it. Start at [`retention`].

use crate::graph::entity::Kind;
use crate::matching::hot_qos::{HotQos, Interest};
use crate::matching::qos::{Durability, History, KEEP_ALL_DEPTH, Qos, Reliability, SERVICE_DEPTH, is_lossless, kept};

/// How firmly a sample is kept. When memory is short, the samples of the lowest rank go first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Rank {
    /// Kept only while memory is left over, as for a KEEP_LAST reader with a huge depth.
    Expendable,
    /// An older sample of a KEEP_LAST history. No reader waits for it yet.
    History,
    /// An unread sample within the depth of its reader.
    #[default]
    Queued,
    /// It was `Promised` until its publisher ended. It may be dropped now, because a publisher that keeps restarting
    /// would pile up such samples.
    Left,
    /// Never dropped in a shortage, because QoS guarantees it: for example, both sides are reliable and KEEP_ALL.
    Promised,
}

impl Rank {
    const ALL: [Rank; 5] = [Rank::Expendable, Rank::History, Rank::Queued, Rank::Left, Rank::Promised];
}

/// What the samples of a data writer are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SampleKind {
    /// The messages of a topic.
    Messages,
    /// The messages of a topic that readers also find in a journal on disk.
    Journaled,
    /// The items of a work queue. The value is how many of the newest items might be unacknowledged.
    Items(u64),
    /// Requests or responses.
    Calls,
}

/// What the rule needs to know of a data writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WriterFacts {
    /// What its samples are.
    pub kind: SampleKind,
    /// How many samples it keeps for late joiners.
    pub history: u32,
    /// How many samples it keeps for readers that the registry does not show.
    pub backlog: u64,
    /// The data writer is KEEP_ALL.
    pub keeps_all: bool,
    /// It is reliable and KEEP_ALL.
    pub is_lossless: bool,
    /// It was destroyed, or its process has ended.
    pub has_ended: bool,
    /// A part of the backlog is for subscriptions on other computers.
    pub awaits_bridge: bool,
    /// A part of the backlog is for a follower that has yet to subscribe.
    pub awaits_follower: bool,
}

impl WriterFacts {
    /// The facts of a new endpoint.
    pub fn of(kind: Kind, qos: &Qos) -> Self {
        let is_latched = kind == Kind::Publisher && qos.durability == Durability::TransientLocal;
        Self {
            kind: if kind == Kind::Publisher { SampleKind::Messages } else { SampleKind::Calls },
            history: if is_latched { kept(qos.history, qos.depth) } else { 0 },
            backlog: 0,
            keeps_all: qos.history == History::KeepAll,
            is_lossless: is_lossless(qos),
            has_ended: false,
            awaits_bridge: false,
            awaits_follower: false,
        }
    }

    /// Whether its ring keeps samples for late joiners.
    #[inline]
    pub fn has_history(&self) -> bool {
        self.history > 0 && self.kind == SampleKind::Messages
    }

    /// The word in which other processes find these facts:
    /// `{history:32 | unused:26 | awaits_follower:1 | awaits_bridge:1 | is_lossless:1 | keeps_all:1 | kind:2}`. It
    /// lacks the backlog and the number of items, which change with each sample.
    #[inline]
    pub(crate) fn pack(&self) -> u64 {
        let kind = match self.kind {
            SampleKind::Calls => 0,
            SampleKind::Messages => 1,
            SampleKind::Journaled => 2,
            SampleKind::Items(_) => 3,
        };
        // Late joiners find the history of a journal on disk.
        let history = if self.has_history() { self.history } else { 0 };
        kind | u64::from(self.keeps_all) << 2
            | u64::from(self.is_lossless) << 3
            | u64::from(self.awaits_bridge) << 4
            | u64::from(self.awaits_follower) << 5
            | u64::from(history) << 32
    }

    pub(crate) fn unpack(word: u64, has_ended: bool) -> Self {
        let bit = |number: u32| word >> number & 1 != 0;
        let kinds = [SampleKind::Calls, SampleKind::Messages, SampleKind::Journaled, SampleKind::Items(0)];
        Self {
            kind: kinds[(word & 3) as usize],
            history: (word >> 32) as u32,
            backlog: 0,
            keeps_all: bit(2),
            is_lossless: bit(3),
            has_ended,
            awaits_bridge: bit(4),
            awaits_follower: bit(5),
        }
    }
}

/// What the rule needs to know of a matched reader.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReaderFacts {
    /// How many of the newest samples it has not read. `u64::MAX`: some, but only the reader knows how many.
    pub unread: u64,
    /// How many unread samples it keeps.
    pub depth: u32,
    /// The rank of those samples.
    pub rank: Rank,
    /// It is reliable and KEEP_ALL.
    pub is_lossless: bool,
    /// It tolerates losses.
    pub is_best_effort: bool,
    /// It is notified when a stream ends, and then relies on having all samples.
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
            rank: if !keeps_all && requested.depth() >= KEEP_ALL_DEPTH { Rank::Expendable } else { Rank::Queued },
            is_lossless: requested.is_lossless(),
            is_best_effort: requested.reliability() != Reliability::Reliable,
            reads_streams: requested.interest().meets(Interest::ENDINGS),
        }
    }

    /// Adjusts the facts for an evictor that chooses between the samples of several data writers. `depth` is the
    /// reader's. Its unread samples are expendable if it is best effort, or if the file system could not hold `depth`
    /// of them.
    #[must_use]
    pub fn in_shortage(self, depth: u32, sample_bytes: u64, file_system_bytes: u64) -> Self {
        let is_expendable = self.is_best_effort || u64::from(depth).saturating_mul(sample_bytes) > file_system_bytes;
        let rank = if is_expendable { Rank::Expendable } else { self.rank };
        Self { depth: self.depth.min(depth.max(1)), rank, ..self }
    }
}

/// How many of a data writer's newest samples are kept at each rank or a higher one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention([u64; Rank::ALL.len()]);

impl Retention {
    /// Also keeps the newest `samples` at this rank.
    #[must_use]
    #[inline]
    pub fn with(mut self, rank: Rank, samples: u64) -> Retention {
        for count in &mut self.0[..=rank as usize] {
            *count = samples.max(*count);
        }
        self
    }

    /// What is kept for two readers together.
    #[must_use]
    pub fn and(self, other: Retention) -> Retention {
        Retention(Rank::ALL.map(|rank| self.at_least(rank).max(other.at_least(rank))))
    }

    /// How many samples have this rank or a higher one.
    #[inline]
    pub fn at_least(self, rank: Rank) -> u64 {
        self.0[rank as usize]
    }

    /// How many samples are kept while memory allows.
    #[inline]
    pub fn wanted(self) -> u64 {
        self.at_least(Rank::Expendable)
    }

    /// The rank of a sample, given the number of `newer` samples.
    pub fn rank_of(self, newer: u64) -> Option<Rank> {
        Rank::ALL.into_iter().rfind(|rank| newer < self.at_least(*rank))
    }
}

/// What a data writer keeps, with this reader. Without a reader, pass the default facts.
#[inline]
pub fn retention(writer: &WriterFacts, reader: &ReaderFacts) -> Retention {
    let history = if writer.has_ended { 0 } else { u64::from(writer.history) };
    let lossless_unread = if writer.is_lossless && reader.is_lossless { reader.unread } else { 0 };
    let kept = Retention::default()
        .with(Rank::Expendable, history.max(writer.backlog))
        .with(reader.rank, reader.unread.min(reader.depth.into()));
    match writer.kind {
        SampleKind::Messages if writer.has_ended && !reader.reads_streams => kept.with(Rank::Left, lossless_unread),
        SampleKind::Messages => {
            // With KEEP_LAST, late joiners are guaranteed only the newest sample.
            let promised_history = if writer.keeps_all { history } else { history.min(1) };
            kept.with(Rank::History, history).with(Rank::Promised, lossless_unread.max(promised_history))
        }
        SampleKind::Items(unacknowledged) => kept.with(Rank::Promised, unacknowledged),
        // A client waits for each response, so calls are kept beyond a small depth.
        SampleKind::Calls => kept
            .with(Rank::Queued, reader.unread.min(reader.depth.max(SERVICE_DEPTH).into()))
            .with(if writer.has_ended { Rank::Left } else { Rank::Promised }, lossless_unread),
        SampleKind::Journaled => kept,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matching::hot_qos::FILTER;

    const PLAIN: WriterFacts = WriterFacts {
        kind: SampleKind::Messages,
        history: 0,
        backlog: 0,
        keeps_all: false,
        is_lossless: false,
        has_ended: false,
        awaits_bridge: false,
        awaits_follower: false,
    };
    const LATCHED: WriterFacts = WriterFacts { history: 3, ..PLAIN };
    const LOSSLESS: WriterFacts = WriterFacts { keeps_all: true, is_lossless: true, ..PLAIN };
    const SOME: u64 = u64::MAX;

    #[test]
    fn the_rule_for_each_pair() {
        let none = ReaderFacts::default();
        let last = |depth, unread| ReaderFacts { unread, depth, ..none };
        let all = |unread| ReaderFacts { is_lossless: true, ..last(KEEP_ALL_DEPTH, unread) };
        let stream = |unread| ReaderFacts { reads_streams: true, ..all(unread) };
        let ended = |writer| WriterFacts { has_ended: true, ..writer };
        let with = |kind, writer| WriterFacts { kind, ..writer };
        let endless = ReaderFacts { rank: Rank::Expendable, ..last(KEEP_ALL_DEPTH, 50) };
        // The counts are in the order of `Rank::ALL`.
        let table = [
            ("no reader", PLAIN, none, [0, 0, 0, 0, 0]),
            ("all is read", PLAIN, last(10, 0), [0, 0, 0, 0, 0]),
            ("within the depth", PLAIN, last(10, 4), [4, 4, 4, 0, 0]),
            ("beyond the depth", PLAIN, last(10, SOME), [10, 10, 10, 0, 0]),
            ("an endless queue", LATCHED, endless, [50, 3, 1, 1, 1]),
            ("only the reader is lossless", PLAIN, all(70_000), [65_536, 65_536, 65_536, 0, 0]),
            ("only the publisher is lossless", LOSSLESS, last(10, 50), [10, 10, 10, 0, 0]),
            ("both are lossless", LOSSLESS, all(50), [50, 50, 50, 50, 50]),
            ("history", LATCHED, none, [3, 3, 1, 1, 1]),
            ("a KEEP_ALL history", WriterFacts { keeps_all: true, ..LATCHED }, none, [3, 3, 3, 3, 3]),
            ("history that is partly unread", LATCHED, last(10, 2), [3, 3, 2, 1, 1]),
            ("history ends with its publisher", ended(LATCHED), none, [0, 0, 0, 0, 0]),
            ("a queue outlives its publisher", ended(LATCHED), last(10, SOME), [10, 10, 10, 0, 0]),
            ("a promise does not", ended(LOSSLESS), all(50), [50, 50, 50, 50, 0]),
            ("but for a stream", ended(LOSSLESS), stream(50), [50, 50, 50, 50, 50]),
            ("a backlog", WriterFacts { backlog: 20, ..LATCHED }, last(10, SOME), [20, 10, 10, 1, 1]),
            ("the disk has the history", with(SampleKind::Journaled, LATCHED), none, [3, 0, 0, 0, 0]),
            ("and what is unread", with(SampleKind::Journaled, LOSSLESS), all(50), [50, 50, 50, 0, 0]),
            ("items wait for any consumer", with(SampleKind::Items(7), LOSSLESS), none, [7, 7, 7, 7, 7]),
            ("also after the end", ended(with(SampleKind::Items(7), LOSSLESS)), all(50), [50, 50, 50, 7, 7]),
            ("a burst of calls", with(SampleKind::Calls, PLAIN), last(10, SOME), [4_096, 4_096, 4_096, 0, 0]),
            ("lossless calls", with(SampleKind::Calls, LOSSLESS), all(50), [50, 50, 50, 50, 50]),
            ("of a client that has ended", ended(with(SampleKind::Calls, LOSSLESS)), all(50), [50, 50, 50, 50, 0]),
            ("calls that were read", with(SampleKind::Calls, LOSSLESS), all(0), [0, 0, 0, 0, 0]),
        ];
        for (case, writer, reader, counts) in table {
            assert_eq!(retention(&writer, &reader), Retention(counts), "{case}");
        }
    }

    #[test]
    fn other_processes_read_the_facts_that_a_data_writer_has_stored() {
        let kinds = [SampleKind::Calls, SampleKind::Journaled, SampleKind::Items(0)];
        let flags = [
            WriterFacts { history: u32::MAX, ..PLAIN },
            WriterFacts { keeps_all: true, ..PLAIN },
            WriterFacts { is_lossless: true, ..PLAIN },
            WriterFacts { awaits_bridge: true, ..PLAIN },
            WriterFacts { awaits_follower: true, ..PLAIN },
        ];
        for facts in kinds.map(|kind| WriterFacts { kind, ..LOSSLESS }).into_iter().chain(flags) {
            assert_eq!(WriterFacts::unpack(facts.pack(), false), facts);
        }
    }

    #[test]
    fn a_depth_does_not_limit_the_samples_that_a_filter_has_yet_to_see() {
        let plain = HotQos::pack(&Qos::default());
        let wanted = |requested| retention(&PLAIN, &ReaderFacts::of(requested, 500)).wanted();
        assert_eq!([wanted(plain), wanted(HotQos(plain.0 | FILTER))], [10, 500]);
    }
}
