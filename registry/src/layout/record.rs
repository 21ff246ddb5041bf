//! The record of a slot: when its node or endpoint has entered the graph, and how it has left. All times are of
//! CLOCK_MONOTONIC.

use super::end::End;
use super::words::words;
use crate::graph::entity::Kind;
use shoal_shm::sync::{AtomicU64, Ordering};

words! {
    /// Only the slot's owner or its reaper writes these words. An observer must check afterwards that the slot was not
    /// reused.
    pub(crate) struct Record {
        /// When the slot was filled, in ns.
        since: AtomicU64,
        /// How the entity left the graph: `{ms:48 | end:8 | kind:8}`, or 0 until then. The
        /// word stays after the slot was freed, until another entity fills the slot.
        gone: AtomicU64,
    }
}

const END_SHIFT: u32 = 8;
const TIME_SHIFT: u32 = 16;

/// How an entity left the graph.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Gone {
    /// When the entity left, in ms of CLOCK_MONOTONIC. If its process ended without a shutdown, this is when another
    /// process noticed that.
    pub at_ms: u64,
    /// How its context has ended. An entity that was deleted counts as shut down.
    pub end: End,
    /// The kind of the entity. `None` while its slot is not free yet.
    pub(crate) kind: Option<Kind>,
}

impl Record {
    /// Resets the record for an entity that has just claimed the slot.
    pub(crate) fn begin(&self, now_ns: u64) {
        self.since.store(now_ns, Ordering::Relaxed);
        self.gone.store(0, Ordering::Relaxed);
    }

    /// Records that the entity's process ended without a shutdown. The reaper calls this.
    pub(crate) fn died(&self, now_ns: u64, end: End) {
        if self.gone.load(Ordering::Relaxed) == 0 {
            self.gone.store(pack(now_ns, end), Ordering::Relaxed);
        }
    }

    /// Records that the slot is about to become free. If the caller dies right after this call, its reaper repeats the
    /// call.
    pub(crate) fn end(&self, kind: Option<Kind>, now_ns: u64) {
        let earlier = match self.gone.load(Ordering::Relaxed) {
            0 => pack(now_ns, End::ShutDown),
            earlier => earlier & !0xff,
        };
        self.gone.store(earlier | kind.map_or(0, |kind| kind as u64), Ordering::Relaxed);
    }

    /// When the entity claimed the slot, in ns.
    pub(crate) fn since(&self) -> u64 {
        self.since.load(Ordering::Relaxed)
    }

    /// How the entity left the graph. `None` while the entity is in the graph.
    pub(crate) fn gone(&self) -> Option<Gone> {
        let word = self.gone.load(Ordering::Relaxed);
        (word != 0).then(|| Gone {
            at_ms: word >> TIME_SHIFT,
            end: End::of_word(word >> END_SHIFT & 0xff),
            kind: Kind::from_bits(word & 0xff),
        })
    }
}

/// The word `gone` without a kind.
fn pack(ns: u64, end: End) -> u64 {
    (ns / 1_000_000) << TIME_SHIFT | (end as u64) << END_SHIFT
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use crate::layout::words::Words;

    #[test]
    fn a_record_shows_how_an_entity_has_left() {
        let words = [u64::MAX; Record::LEN].map(AtomicU64::new);
        let record = Record::of(&words).expect("a whole record");
        record.begin(5);
        assert_eq!((record.since(), record.gone()), (5, None));
        record.died(3_000_000, End::Exited);
        record.end(Some(Kind::Publisher), 8_000_000);
        assert_eq!(record.gone(), Some(Gone { at_ms: 3, end: End::Exited, kind: Some(Kind::Publisher) }));
        record.begin(1);
        record.end(Some(Kind::Node), 8_000_000);
        assert_eq!(record.gone(), Some(Gone { at_ms: 8, end: End::ShutDown, kind: Some(Kind::Node) }));
    }
}
