//! What a reader knows of one source. The fields that say how far the reader has read are visible only within
//! `sources`, which keeps their invariants.

use std::cell::Cell;

use shoal_registry::{Gid, Kind, KnownSlot, SlotId, gid};

use crate::reading::data_reader::remote_losses::RemoteLosses;

/// Identifies a source among the sources of one reader.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum SourceId {
    /// A data writer, by its slot in the registry.
    Writer(SlotId),
    /// A journal whose publishers have all gone, by its identity. Such a source has no ring.
    Journal(u64),
}

impl SourceId {
    pub(crate) fn slot(self) -> Option<SlotId> {
        match self {
            Self::Writer(slot) => Some(slot),
            Self::Journal(_) => None,
        }
    }

    /// The number of the source's bit in the unread mask. Journals have no slot, and use the last bit.
    pub(super) fn class(self) -> u32 {
        self.slot().map_or(63, |slot| slot.index % 64)
    }

    /// The sort key. Journals come after all data writers.
    pub(super) fn order(self) -> (u32, u64) {
        match self {
            Self::Writer(slot) => (self.class(), u64::from(slot.index) << 32 | u64::from(slot.incarnation)),
            Self::Journal(journal) => (64, journal),
        }
    }
}

/// Whether the reader reads a source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceStatus {
    Reading,
    /// The reader never reads this source, for example because its QoS profile is incompatible.
    Ignored,
    /// The reader fell behind by more than its bounds allow, and reads nothing until it joins the source again.
    Shed,
    /// The reader is a relay, and its user wants nothing more of this source.
    Forgotten,
}

/// What the reader knows of the journal of a source. A publisher describes its journal in a notice file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum JournalLink {
    /// The reader has not found a journal.
    Absent,
    /// The reader numbers the samples as the journal does: sample n of the ring is message `base` + n of the journal.
    Found { id: u64, base: u64 },
    /// This process lacked descriptors or memory to read the notice (the number is `errno`). The reader tries again.
    Postponed(i32),
    /// The notice was removed with its publisher. The reader gets the messages from the journal's next publisher.
    PublisherGone,
    /// The notice of a living publisher was removed or changed. The reader gets only the samples in the ring.
    Damaged,
}

/// When a sample was sent. Samples without a time sort first, so that the next read finds out what is wrong.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SendTime {
    /// The sample no longer exists.
    Gone,
    /// This process cannot map the sample now.
    Unmappable,
    /// In ns of CLOCK_MONOTONIC.
    At(u64),
}

/// The state at the last check whether newer samples of its key have replaced a source's next sample. The result is
/// valid until this state changes, because a data writer sets its mark after it has updated its key table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct KeyCheck {
    /// The count of `Sources::activations`.
    pub(crate) activations: u64,
    pub(crate) window: u64,
    pub(crate) watermark: u64,
}

/// One data writer, or one journal, as the reader knows it.
#[derive(Clone)]
pub(crate) struct Source {
    pub(crate) id: SourceId,
    /// `None` for a journal.
    pub(crate) slot: Option<KnownSlot>,
    pub(crate) context: u16,
    pub(crate) context_id: u64,
    pub(crate) endpoint: u32,
    /// The data writer passes on messages from another computer.
    pub(crate) is_remote: bool,
    /// The messages that such a data writer has lost on the way.
    pub(crate) remote_losses: RemoteLosses,
    /// The age in ns at which a sample expires.
    pub(crate) lifespan: Option<u64>,
    /// How many samples the data writer keeps for late joiners, if it is TRANSIENT_LOCAL.
    pub(crate) latched: Option<u32>,
    /// The data writer has a table with the newest samples of each key.
    pub(crate) is_keyed: bool,
    /// The depth applies to each key for the history too, and not only for live samples.
    pub(crate) has_key_history: bool,
    pub(crate) key_check: Cell<Option<KeyCheck>>,
    pub(crate) status: SourceStatus,
    /// The reader has exceeded its bounds, but keeps reading because its user might not be able to rejoin.
    pub(crate) has_deferred_shedding: bool,
    pub(crate) journal: JournalLink,
    /// The watermark with which the reader began.
    pub(crate) start: u64,
    /// The source's last sample when the reader joined. Samples up to this one are history.
    pub(crate) join_bound: u64,
    /// The reader expects the history, too: it is a tap for which the data writer has kept its first samples.
    pub(crate) expects_history: bool,
    /// How many days (see `shoal_publisher_end_of_day` in `shoal.h`) the source had ended when the reader joined.
    pub(crate) days_before: u64,
    /// The last sample whose send time the reader has looked up, and that time.
    pub(crate) cached_time: Cell<Option<(u64, SendTime)>>,
    /// The last sample that the reader has taken, passed to its filter, or skipped.
    pub(super) watermark: u64,
    /// The last sample that was counted as arrived, for the user's callback.
    pub(super) counted: u64,
    /// The oldest sample that is waiting in the filter's queue: it has passed, and was not taken yet.
    pub(super) waiting: Option<u64>,
    /// How many [duplicates](crate::reading::data_reader::duplicates) were skipped since `waiting` was set.
    pub(crate) skipped_copies: u64,
    /// The oldest waiting sample that the data writer has to keep, because the reader has no copy.
    pub(super) unsaved: Option<u64>,
    /// The samples just before the next one were gone before the filter saw them.
    pub(super) has_gap: bool,
    /// The data writer was dropped with samples that the reader had not read.
    pub(crate) is_cut_short: bool,
    /// The oldest sample that was taken and whose credit the user still holds.
    pub(super) held: Option<u64>,
    /// Only for a relay, which represents a subscription on another computer: the last sample of the ring that has
    /// arrived on that computer. `watermark` is the last sample that the subscription there has taken.
    pub(super) arrived: u64,
    /// Only for a relay: the newest head that was reported to its user, who counts any losses up to that sample.
    pub(crate) reported: Cell<u64>,
    /// The current scan has found the source in the registry.
    pub(super) is_found: bool,
}

impl Source {
    /// A source that the reader reads after sample `start`, and whose history ends with sample `join_bound`.
    pub(crate) fn new(id: SourceId, context_id: u64, start: u64, join_bound: u64) -> Self {
        Self {
            id,
            slot: id.slot().map(KnownSlot::new),
            context: 0,
            context_id,
            endpoint: 0,
            is_remote: false,
            remote_losses: RemoteLosses::default(),
            lifespan: None,
            latched: None,
            is_keyed: false,
            has_key_history: false,
            key_check: Cell::new(None),
            status: SourceStatus::Reading,
            has_deferred_shedding: false,
            journal: JournalLink::Absent,
            start,
            join_bound,
            expects_history: false,
            days_before: 0,
            cached_time: Cell::new(None),
            watermark: start,
            counted: start,
            waiting: None,
            skipped_copies: 0,
            unsaved: None,
            has_gap: false,
            is_cut_short: false,
            held: None,
            arrived: 0,
            reported: Cell::new(0),
            is_found: true,
        }
    }

    pub(crate) fn gid(&self) -> Gid {
        gid(self.context_id, Kind::Publisher, self.endpoint)
    }

    pub(crate) fn is_reading(&self) -> bool {
        self.status == SourceStatus::Reading
    }

    /// Whether the reader has still to read samples up to `head`.
    pub(super) fn is_behind(&self, head: u64) -> bool {
        head > self.watermark && self.is_reading()
    }

    pub(crate) fn is_ignored(&self) -> bool {
        self.status == SourceStatus::Ignored
    }

    pub(crate) fn journal_id(&self) -> Option<u64> {
        let JournalLink::Found { id, .. } = self.journal else { return None };
        Some(id)
    }

    /// The difference between the reader's number for a sample and the sample's number in the ring.
    pub(crate) fn base(&self) -> u64 {
        let JournalLink::Found { base, .. } = self.journal else { return 0 };
        base
    }

    /// A sample's number in the ring. Messages of the journal's earlier publishers get 0, which no ring has.
    pub(crate) fn in_ring(&self, sequence: u64) -> u64 {
        sequence.saturating_sub(self.base())
    }

    pub(crate) fn watermark(&self) -> u64 {
        self.watermark
    }

    pub(crate) fn counted(&self) -> u64 {
        self.counted
    }

    /// The last sample that was taken or skipped. With a filter it may be lower than the watermark.
    pub(crate) fn taken(&self) -> u64 {
        self.waiting.map_or(self.watermark, |waiting| waiting - 1)
    }

    pub(crate) fn has_unsaved(&self) -> bool {
        self.unsaved.is_some()
    }

    /// The last sample of the ring that the user has consumed.
    pub(super) fn acknowledged(&self) -> u64 {
        self.released_before(self.waiting)
    }

    /// The last sample of the ring that the data writer need not keep for a reader with a filter.
    pub(super) fn filtered(&self) -> u64 {
        self.released_before(self.unsaved)
    }

    /// The last sample of the ring that the reader can release: at most the watermark, and before `needed` and `held`.
    fn released_before(&self, needed: Option<u64>) -> u64 {
        if matches!(self.status, SourceStatus::Shed | SourceStatus::Forgotten) {
            return u64::MAX;
        }
        self.in_ring(needed.into_iter().chain(self.held).fold(self.watermark, |last, needed| last.min(needed - 1)))
    }
}
