//! Counts a reader's samples by their [`Fate`]: delivered, replaced, lost, and so on. This file also finds
//! the samples that never reached the reader, because their ended data writer was freed or a bridge has lost them.
//! A [`Source`] is the reader's record of one data writer or journal.

use shoal_shm::bits::bits;

use std::cell::Cell;
use std::sync::Arc;

use super::list::SourceList;
use super::source::Source;
use super::window::Window;
use crate::reading::data_reader::fate::{Fate, Fates, LossCause};
use crate::reading::data_reader::remote_losses::MessageGap;
use crate::reading::data_reader::setup::ReaderSetup;

pub(crate) struct SampleCounts {
    setup: Arc<ReaderSetup>,
    fates: Fates,
    /// A data writer's memory was freed with unread samples, and no stream event has reported that yet.
    pub(crate) has_cut_stream: Cell<bool>,
    /// How many samples were lost because their data writers had been destroyed, and their memory was freed.
    pub(crate) lost_of_ended: u64,
}

impl SampleCounts {
    pub(super) fn new(setup: Arc<ReaderSetup>) -> Self {
        Self { setup, fates: Fates::default(), has_cut_stream: Cell::new(false), lost_of_ended: 0 }
    }

    pub(crate) fn fates(&self) -> &Fates {
        &self.fates
    }

    /// Moving a watermark already calls this. Call it directly only for other samples, such as work items.
    #[inline(always)]
    pub(crate) fn add(&mut self, count: u64, fate: Fate) {
        self.fates.add(count, fate, &self.setup);
    }

    /// Gives a sample its final fate when it leaves the queue of samples that have passed the content filter.
    pub(super) fn dequeue(&mut self, fate: Fate) {
        self.fates.queued -= 1;
        self.add(1, fate);
    }

    /// Gives a final fate to all samples that were gone before the content filter saw them ([`Fate::Unfiltered`]).
    pub(crate) fn resolve_unfiltered(&mut self, fate: Fate) {
        let count = std::mem::take(&mut self.fates.unfiltered);
        self.add(count, fate);
    }

    /// Warns if the `depth` has just left a late joiner with nothing of the history of the source at `index`.
    pub(crate) fn warn_if_history_skipped(&self, list: &SourceList, index: usize, depth: u64) {
        let source = &list[index];
        // The reader began after sample `start`. The history ends at `join_bound`, and has at most `latched` samples.
        if self.fates.delivered > 0 || source.start >= source.join_bound || list.has_unread(source) {
            return;
        }
        let history = |source: &Source| source.join_bound.min(source.latched.unwrap_or(0).into());
        let needed = list.iter().filter(|source| source.is_reading()).map(history).sum();
        if needed > depth {
            self.setup.losses.log_total(needed, LossCause::LeftOut);
        }
    }

    /// Counts the unread samples of destroyed data writers whose memory was freed since the last call. With KEEP_LAST,
    /// at most `depth` of them are lost and the rest are replaced. Returns whether there were any; if so, this has also
    /// updated the sources' `is_keyed` flags.
    #[cold]
    pub(super) fn count_dropped(&mut self, list: &mut SourceList, window: &Window) -> bool {
        // Each notice names a freed data writer and its last sample. The closure returns how many samples were unread.
        let count = self.setup.context.registry().own(self.setup.slot).take_dropped(|notice| {
            let source = list.iter_mut().find(|source| source.id.slot().is_some_and(|slot| notice.is_of(slot)));
            let Some(source) = source else { return notice.samples_after(0) };
            let known = source.in_ring(source.watermark.max(source.reported.get()));
            let unread = if source.is_reading() { notice.samples_after(known) } else { 0 };
            source.is_cut_short = unread > 0;
            unread
        });
        if count == 0 {
            return false;
        }
        list.find_keyed();
        // With keys or a filter, the reader may want samples that are older than the newest `depth`.
        let has_depth = window.fate_of_surplus() == Fate::Replaced && !list.has_keys && !window.filters_all;
        let lost = if has_depth { count.min(window.depth) } else { count };
        self.has_cut_stream.set(true);
        self.lost_of_ended = self.lost_of_ended.saturating_add(lost);
        self.add(count - lost, Fate::Replaced);
        self.add(lost, Fate::Lost(LossCause::Ended));
        true
    }

    /// Counts the remote messages that the proxies in these classes have reported as lost since the last call.
    #[cold]
    #[inline(never)]
    pub(super) fn count_lost_on_the_way(&mut self, list: &mut SourceList, classes: u64) {
        for bit in bits(classes) {
            for index in list.class(bit) {
                self.count_losses_of_proxy(&mut list[index]);
            }
        }
    }

    fn count_losses_of_proxy(&mut self, source: &mut Source) {
        let Some(slot) = source.id.slot() else { return };
        if !source.is_remote || !source.is_reading() {
            return;
        }
        let Some(proxy) = self.setup.context.registry().graph().writer(slot.index) else { return };
        let new = source.remote_losses.take_new(proxy.proxy_losses(), &self.setup);
        self.add(new, Fate::Lost(LossCause::OnTheWay));
    }

    /// Counts the gap before a remote message that a best-effort reader got out of order, unless the proxy has.
    pub(super) fn count_gap(&mut self, source: &mut Source, between: MessageGap) {
        self.count_losses_of_proxy(source);
        self.add(source.remote_losses.on_message(between), Fate::Lost(LossCause::OnTheWay));
    }
}
