//! Which of a source's unread samples a reader wants, and what becomes of the others.

use std::ops::Range;

use shoal_registry::{History, KEEP_ALL_DEPTH, Kind};

use super::source::Source;
use crate::domain::matching::is_lossless;
use crate::reading::data_reader::fate::{Fate, LossCause};
use crate::reading::data_reader::setup::ReaderSetup;

/// What happens to a source's unread samples that are older than the reader's window.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overflow {
    Skip,
    /// The reader reads them from the source's journal, or skips them if there is no journal.
    ReadJournal,
    /// The reader skips nothing silently. Its bounds disconnect it from the source instead, and the user gets an event.
    Shed,
    /// The configuration file requests [`Shed`](Self::Shed), but the program might never rejoin the source. The reader
    /// therefore defers the shedding: it counts what it skips as lost, and keeps reading.
    Lose,
}

/// The limits that QoS, bounds and a filter set for the unread samples.
pub(crate) struct Window {
    /// How many of each source's newest samples the reader reads.
    pub(crate) size: u64,
    /// How many unread samples the reader keeps, of all sources together.
    pub(crate) depth: u64,
    pub(crate) overflow: Overflow,
    /// The reader has a filter, and filters every sample that its data writers still have, regardless of `size`.
    pub(crate) filters_all: bool,
    /// The user has limited how far the reader may lag.
    pub(crate) is_bounded: bool,
    is_lossless: bool,
    keeps_all: bool,
    reads_requests: bool,
}

impl Window {
    pub(super) fn new(setup: &ReaderSetup) -> Self {
        Self {
            size: setup.depth_per_writer.max(1).into(),
            depth: setup.depth.max(1).into(),
            overflow: if is_lossless(&setup.qos) { Overflow::ReadJournal } else { Overflow::Skip },
            filters_all: false,
            is_bounded: false,
            is_lossless: is_lossless(&setup.qos),
            // A user who expects every sample cannot ask for a longer queue than that of KEEP_ALL.
            keeps_all: setup.qos.history == History::KeepAll || (setup.expects_all && setup.depth >= KEEP_ALL_DEPTH),
            reads_requests: setup.writer_kind == Kind::Client,
        }
    }

    /// How many of a source's newest samples the reader reads or filters.
    #[inline]
    pub(crate) fn max_unread(&self) -> u64 {
        if self.filters_all {
            return KEEP_ALL_DEPTH.into();
        }
        self.size
    }

    /// Whether the reader skips the oldest samples when all sources together have more than its depth.
    pub(crate) fn skips_beyond_depth(&self) -> bool {
        !self.is_lossless && !matches!(self.overflow, Overflow::Shed | Overflow::Lose)
    }

    /// Whether a gap in this source sheds the reader, at once or deferred.
    pub(crate) fn would_shed(&self, source: &Source) -> bool {
        self.overflow == Overflow::Shed || (self.overflow == Overflow::Lose && !source.has_deferred_shedding)
    }

    /// Whether the reader reads all samples of the source, however old they are.
    pub(crate) fn reads_whole_journal(&self, source: &Source) -> bool {
        self.overflow == Overflow::ReadJournal && source.journal_id().is_some()
    }

    /// The range of watermarks in which the reader chooses a keyed source's next sample by key. A reader that wants
    /// every sample, or has bounds, does so only for the old history that the data writer's ring no longer has.
    pub(crate) fn key_range(&self, source: &Source) -> Range<u64> {
        let start = if source.has_key_history { 0 } else { source.join_bound };
        if self.is_bounded || self.size >= KEEP_ALL_DEPTH.into() {
            return start..source.join_bound.saturating_sub(source.latched.unwrap_or(0).into());
        }
        start..u64::MAX
    }

    /// The fate of a sample for which there is no room. With KEEP_ALL it is lost, unless the user has set bounds that
    /// skip. A request is always lost, because its client waits for the response.
    pub(crate) fn fate_of_surplus(&self) -> Fate {
        if self.overflow == Overflow::Lose {
            return Fate::Lost(LossCause::Bounds);
        }
        let has_keep_last_bounds = self.is_bounded && self.overflow == Overflow::Skip;
        if (self.keeps_all && !has_keep_last_bounds) || self.reads_requests {
            return Fate::Lost(LossCause::Overflow);
        }
        Fate::Replaced
    }

    /// The fate of a sample that could not be read. The sample is lost if it is still within the window.
    pub(crate) fn fate_of_unreadable(
        &self,
        source: &Source,
        head: Option<u64>,
        sequence: u64,
        cause: LossCause,
    ) -> Fate {
        let is_surplus = head.is_some_and(|head| head.saturating_sub(self.size) >= sequence);
        // A service that asks for earlier requests does not expect those that their client no longer has.
        if self.reads_requests && sequence <= source.join_bound {
            Fate::NotExpected
        } else if self.filters_all {
            Fate::Unfiltered
        } else if is_surplus && !self.reads_whole_journal(source) {
            self.fate_of_surplus()
        } else {
            Fate::Lost(cause)
        }
    }
}
