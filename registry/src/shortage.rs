//! What contexts tell each other when shared memory is short, and how they take the memory of dead contexts.
//!
//! The signals are only hints, and need no memory ordering. A context that sees one late keeps some memory for
//! one more message.

use crate::hot_qos::{BACKLOG, COPY, FIRST_SAMPLES};
use crate::ident::{Kind, SlotId};
use crate::qos::{History, Reliability};
use crate::registry::Registry;
use shoal_shm::sync::Ordering;
use std::os::unix::fs::MetadataExt;

/// A dead context whose files have at most this many bytes keeps its samples, which are its last few short messages.
const SMALL_FILES: u64 = 64 << 10;

/// What happens to the unread samples of a publisher that has closed or died.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub enum Unread {
    /// The samples stay until every matched reader has read them or is gone.
    Keep,
    /// Memory is short: the samples are dropped if they take much memory and the publisher's QoS allows losing samples.
    /// The publisher's slot stays, so that its readers learn from its head how many samples they have lost.
    Evict,
}

impl Registry {
    /// Makes the publishers of the domain check whether they keep more memory for slow readers than their share allows.
    pub fn report_shortage(&self) {
        self.map.header().shortages().fetch_add(1, Ordering::Relaxed);
    }

    /// How often a shortage was reported.
    #[inline]
    pub fn shortages(&self) -> u64 {
        self.map.header().shortages().load(Ordering::Relaxed)
    }

    /// Asks the readers of a publisher of this context to copy its samples instead of holding them, or ends that
    /// request.
    pub fn ask_for_copies(&self, s: SlotId, asked: bool) {
        self.with_own(s, |hot| {
            if asked {
                hot.flags().fetch_or(COPY, Ordering::Relaxed);
            } else {
                hot.flags().fetch_and(!COPY, Ordering::Relaxed);
            }
        });
    }

    /// Tells evictors whether a publisher of this context keeps samples for other computers, and whether it keeps its
    /// first samples for a recorder. Call this before the samples are offered.
    pub fn show_kept(&self, s: SlotId, has_backlog: bool, has_first_samples: bool) {
        self.with_own(s, |hot| {
            for (bit, is_set) in [(BACKLOG, has_backlog), (FIRST_SAMPLES, has_first_samples)] {
                if is_set {
                    hot.flags().fetch_or(bit, Ordering::Relaxed);
                } else {
                    hot.flags().fetch_and(!bit, Ordering::Relaxed);
                }
            }
        });
    }

    /// Whether this is a client, or a publisher whose QoS lets samples be lost: one that is not both reliable and
    /// KEEP_ALL.
    pub fn may_lose_samples(&self, index: u32) -> bool {
        let Some(qos) = self.map.hot(index).map(|hot| hot.qos()) else { return false };
        match self.word(index).and_then(|word| word.kind()) {
            Some(Kind::Publisher) => qos.history() == History::KeepLast || qos.reliability() == Reliability::BestEffort,
            Some(Kind::Client) => true,
            _ => false,
        }
    }

    /// Drops the samples of a dead context, whose remaining slots are `closed`, and frees its pages. If the caller dies
    /// in between, the next eviction repeats these steps.
    pub(crate) fn evict_samples_of(&self, ctx: u16, id: u64, closed: &[u32]) {
        // The publishers of a context share its files, so evicting only some of them would free nothing.
        if !closed.iter().all(|&index| self.may_lose_samples(index)) || !self.has_large_files(id) {
            return;
        }
        for &index in closed {
            self.remove_key_table(index);
        }
        for hot in closed.iter().filter_map(|&index| self.map.hot(index)) {
            hot.ring().store(0, Ordering::Relaxed);
        }
        // An offer that stayed would make other evictors count on pages that are free already.
        self.evict_offers_of(ctx, id);
        self.empty_segments_of(ctx, id, 0);
    }

    /// Hides the key table of an ended publisher, before its samples are evicted. A reader would take the samples that
    /// are missing in a table for replaced ones. Without a table, it counts them as lost.
    pub fn remove_key_table(&self, index: u32) {
        let is_keyed = self.map.hot(index).is_some_and(|hot| hot.qos().is_keyed());
        if let Some(table) = self.map.key_table(index).filter(|_| is_keyed) {
            table.store(0, Ordering::Relaxed);
        }
    }

    /// Whether the files of a context take much memory.
    fn has_large_files(&self, id: u64) -> bool {
        let prefix = format!("{id:016x}.");
        let names = self.dir.names().unwrap_or_default().into_iter().filter(|name| name.starts_with(&prefix));
        let files = names.filter_map(|name| self.dir.open_to_read(&name).ok()?.metadata().ok());
        files.map(|file| file.blocks() * 512).sum::<u64>() > SMALL_FILES
    }
}
