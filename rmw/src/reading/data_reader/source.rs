//! One data writer as a reader knows it, and how far the reader has read it.

use std::ops::Range;

use shoal_registry::SlotId;
use shoal_shm::ring::SlotMeta;

use crate::values::relayed::Relayed;

/// The slots of journals that no data writer carries any more. The registry has none with these indices. The last class
/// is theirs, so they come after all others.
const LEFT: u32 = (1 << 23) + 63;

/// Why a reader does not know the journal of a publisher that has one: it could not read the publisher's notice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NoNotice {
    /// This process had no file or no memory left; the number is the system's error. The reader tries again.
    Shortage(i32),
    /// The notice has gone with its publisher. The reader gets the messages from the journal's next publisher.
    Gone,
    /// Somebody has removed or changed the notice of a living publisher. The reader gets what is in the ring.
    Damaged,
}

/// One data writer as this reader knows it.
#[derive(Clone, Copy)]
pub(super) struct Source {
    pub(super) slot: SlotId,
    pub(super) context: u16,
    pub(super) endpoint: u32,
    pub(super) context_id: u64,
    /// The identity of its journal; 0: it has none.
    pub(super) journal: u64,
    /// Why `journal` is 0 although the data writer has one.
    pub(super) no_notice: Option<NoNotice>,
    /// The journal's last message before the data writer's first sample; 0 without a journal. All sequence numbers
    /// below are larger by this than in the data writer's ring.
    pub(super) base: u64,
    /// The watermark with which the reader began.
    pub(super) start: u64,
    /// The data writer's last sequence when this reader joined: later samples are live ones. 0 for a data writer that
    /// came later.
    pub(super) bound: u64,
    /// The last sequence that was counted as arrived.
    pub(super) counted: u64,
    /// The last sequence that was read, looked at or given up.
    pub(super) watermark: u64,
    /// Of a relay: the last sample that has arrived on the other computer, as the data writer's ring counts.
    pub(super) arrived: u64,
    /// The oldest sample that has passed the reader's filter and was not taken yet.
    pub(super) waiting: Option<u64>,
    /// The oldest sample that the user has taken, but not yet reported as consumed. Only for users that report this.
    pub(super) held: Option<u64>,
    /// Sequence of the next sample and the time when it was sent, once that was looked up.
    pub(super) next: Option<(u64, u64)>,
    /// How many of the data writer's days (see `shoal_publisher_end_of_day` in `shoal.h`) ended before this reader
    /// joined, or had their end recorded since.
    pub(super) days: u64,
    /// The reader fell too far behind this data writer. It reads nothing more from it until it joins it again.
    pub(super) shed: bool,
    /// The head at which the bytes of its unread samples were last added up.
    pub(super) weighed: u64,
    /// Number of the last scan that found it.
    pub(super) seen: u32,
    /// Its end has been recorded.
    pub(super) ended: bool,
    /// The reader knows this data writer, but reads nothing from it. The data writer is incompatible, or it had closed
    /// or died before this reader joined. Or it belongs to this context, and the user ignores local publications. Or
    /// both stand for endpoints on other computers. Or its work queue is damaged, and the user got an error.
    pub(super) muted: bool,
    /// Its samples may be [relayed](crate::Relayed).
    pub(super) relays: bool,
    /// Age in nanoseconds from which on a sample is no longer delivered; `u64::MAX`: never.
    pub(super) lifespan: u64,
}

impl Source {
    /// A journal that no data writer carries any more, by its last message. `number` is from 1.
    pub(super) fn left(number: u32, journal: u64, last: u64) -> Source {
        Source {
            slot: SlotId { index: LEFT + 64 * number, incarnation: 0 },
            context: 0,
            endpoint: 0,
            context_id: journal,
            journal,
            no_notice: None,
            base: 0,
            start: last,
            bound: last,
            counted: last,
            watermark: last,
            arrived: 0,
            waiting: None,
            held: None,
            next: None,
            days: 0,
            shed: false,
            weighed: 0,
            seen: 0,
            ended: false,
            muted: false,
            relays: false,
            lifespan: u64::MAX,
        }
    }

    /// Whether it has no data writer, but only a journal.
    pub(super) fn is_left(&self) -> bool {
        self.slot.index >= LEFT
    }

    /// Whether a sample from the ring has this number in its journal, too, if it has one. If not, the publisher has begun
    /// its journal since the reader last looked for one.
    #[inline]
    pub(super) fn is_numbered(&self, meta: &SlotMeta, sequence: u64) -> bool {
        meta.related == 0
            || self.journal != 0 && meta.related == sequence
            || Relayed::of(meta).is_some()
            || self.is_without_journal()
    }

    /// Whether the reader reads the ring of a publisher whose journal it cannot find. It then counts as the ring does.
    #[inline]
    pub(super) fn is_without_journal(&self) -> bool {
        self.no_notice == Some(NoNotice::Damaged)
    }

    /// The sample's number in the ring; 0: it was sent before the data writer came.
    #[inline]
    pub(super) fn in_ring(&self, sequence: u64) -> u64 {
        sequence.saturating_sub(self.base)
    }

    /// The last sequence that was taken or given up.
    pub(super) fn taken(&self) -> u64 {
        self.waiting.map_or(self.watermark, |waiting| waiting - 1)
    }

    /// Notes that every sample up to this sequence is counted.
    pub(super) fn count_to(&mut self, sequence: u64) {
        self.counted = self.counted.max(sequence);
    }

    /// The last sequence that this reader no longer needs, as the data writer's ring counts.
    pub(super) fn done(&self) -> u64 {
        if self.shed {
            // No publisher waits for a reader that was shed.
            return u64::MAX;
        }
        let oldest = self.waiting.into_iter().chain(self.held).min();
        self.in_ring(oldest.map_or(self.watermark, |oldest| oldest - 1))
    }
}

/// Where a source stands among the others: they are sorted by class (the slot's index modulo 64), then by slot.
pub(super) fn class_order(slot: SlotId) -> (u32, u32) {
    (slot.index % 64, slot.index)
}

/// The classes in a mask, one at a time.
pub(super) fn bits(mut word: u64) -> impl Iterator<Item = u64> {
    std::iter::from_fn(move || {
        let bit = word & word.wrapping_neg();
        word &= !bit;
        (bit != 0).then_some(bit)
    })
}

/// Indices of the sources of one class.
pub(super) fn class_of(sources: &[Source], bit: u64) -> Range<usize> {
    let class = bit.trailing_zeros();
    let from = sources.partition_point(|source| source.slot.index % 64 < class);
    let to = sources.partition_point(|source| source.slot.index % 64 <= class);
    from..to
}

/// The index of a source.
pub(super) fn find(sources: &[Source], slot: SlotId) -> Option<usize> {
    let found = sources.binary_search_by_key(&class_order(slot), |source| class_order(source.slot)).ok()?;
    (sources[found].slot == slot).then_some(found)
}
