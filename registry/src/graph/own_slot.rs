//! What an endpoint of this context stores for its peers: how its stream has ended, and its requests to be woken for
//! changes, to keep more or fewer samples, or to report progress.
//!
//! The owner stores each request in its [`HotCell`]. Peers find the request there at once, or when they next search the
//! topic.

use crate::graph::entity::{Kind, SlotId};
use crate::layout::{Dropped, HotCell, Position, Word};
use crate::matching::hot_qos::{
    ARRAYS, ASKS_PROGRESS, ArrayUse, BOUNDED, COPY, DAYS, FILTER, INTEREST, Interest, JOURNALED, KEYED, WAITS,
};
use crate::registry::Registry;
use crate::wakeup::announce::Announcer;
use crate::wakeup::handshake::set_request;
use shoal_shm::credit;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::ending;
use shoal_shm::sync::AtomicU64;
use shoal_shm::sync::Ordering;

/// A node or endpoint of this context. Its methods change nothing for a slot of another context.
#[derive(Clone, Copy)]
pub struct OwnSlot<'a> {
    registry: &'a Registry,
    slot: SlotId,
}

impl<'a> OwnSlot<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry, slot: SlotId) -> Self {
        Self { registry, slot }
    }

    #[inline]
    fn hot(self) -> Option<&'a HotCell> {
        self.registry.map.hot(self.slot.index)
    }

    /// The slot's directory word and hot cell, if this endpoint still holds the slot. `None` in a forked child.
    fn owned_cells(self) -> Option<(Word, &'a HotCell)> {
        if self.registry.is_forked() || !self.is_still_owned() {
            return None;
        }
        Some((self.registry.map.word(self.slot.index)?, self.hot()?))
    }

    fn is_still_owned(self) -> bool {
        self.registry.graph().slot_state(self.slot).is_some() && self.registry.owns(self.slot.index)
    }

    /// From now on, the changes that `interest` names wake this context (ring its doorbell). The caller must read the
    /// topic's generation after this call.
    pub fn want(self, interest: Interest) {
        // ORDERING(registry.interest): pairs with `announce`: either the change sees the wake-up request, or we see the
        // generation.
        self.if_owned(|hot| set_request(hot.flags(), interest.0 << INTEREST));
    }

    /// From now on, peers that send to this endpoint ring the given doorbell. The caller must then park at that
    /// doorbell and check for work.
    #[inline]
    pub fn listen(self, doorbell: DoorbellId) {
        if self.hot().is_some_and(|hot| hot.doorbells() & doorbell.name() == 0) {
            self.listen_slow(doorbell);
        }
    }

    #[cold]
    fn listen_slow(self, doorbell: DoorbellId) {
        self.if_owned(|hot| hot.add_doorbell(doorbell));
    }

    /// Undoes [`listen`](Self::listen).
    pub fn stop_listening(self, doorbell: DoorbellId) {
        self.if_owned(|hot| hot.remove_doorbell(doorbell));
    }

    /// Reports to observers what an endpoint of this context does with long arrays. No change costs one load.
    pub fn set_array_use(self, used: ArrayUse) {
        if self.hot().is_some_and(|hot| hot.qos().array_use() != used) {
            let with_use = |word: u64| Some(word & !(3 << ARRAYS) | (used as u64) << ARRAYS);
            self.if_owned(|hot| _ = hot.flags().try_update(Ordering::Relaxed, Ordering::Relaxed, with_use));
        }
    }

    fn if_owned(self, change: impl FnOnce(&HotCell)) {
        if self.registry.is_forked() {
            return;
        }
        let Some(hot) = self.hot() else { return };
        if self.registry.owns(self.slot.index) {
            change(hot);
        }
    }

    /// Makes the topic's data writers keep this many unread samples for a data reader of this context. `samples` may
    /// exceed the depth in the reader's QoS profile, which the graph continues to show.
    pub fn set_kept_depth(self, samples: u32) {
        let Some((word, hot)) = self.owned_cells() else { return };
        hot.set_depth(samples);
        Announcer::of(self.registry.graph()).increment_topic_generation(Kind::Subscription, word.topic(), None);
    }

    /// Sets whether this subscription has a content filter. If it has, publishers keep the samples that it has not
    /// acknowledged, even beyond its depth.
    pub fn set_has_filter(self, has_filter: bool) {
        if let Some(current) = self.hot().map(HotCell::qos).filter(|current| current.has_filter() != has_filter) {
            self.set_flag(FILTER, has_filter);
            // The depth is unchanged, but this increments the generation, so that publishers see the flag.
            self.set_kept_depth(current.depth());
        }
    }

    fn set_flag(self, bit: u64, is_set: bool) {
        self.if_owned(|hot| {
            if is_set {
                hot.flags().fetch_or(bit, Ordering::Relaxed);
            } else {
                hot.flags().fetch_and(!bit, Ordering::Relaxed);
            }
        });
    }

    /// Like [`set_kept_depth`](Self::set_kept_depth), but `samples` is also an upper limit, even for a subscription
    /// with KEEP_ALL. With `waited_for`, data writers wait a while for the subscription before they exceed the limit.
    pub fn set_bound(self, samples: u32, waited_for: bool) {
        if let Some((_, hot)) = self.owned_cells() {
            if waited_for {
                hot.flags().fetch_or(BOUNDED | WAITS, Ordering::Relaxed);
            } else {
                hot.flags().fetch_and(!WAITS, Ordering::Relaxed);
            }
            hot.flags().fetch_or(BOUNDED, Ordering::Relaxed);
        }
        self.set_kept_depth(samples);
    }

    /// Asks the readers of a publisher of this context to report how far they have read. This call increments the
    /// topic's generation, so the readers search the topic again and find the request.
    pub fn request_progress(self) {
        self.announce_flag(ASKS_PROGRESS);
    }

    /// Informs the readers of a publisher of this context that its messages are in a journal on disk, too. They find
    /// out in the same way as with [`request_progress`](Self::request_progress).
    pub fn announce_journal(self) {
        self.announce_flag(JOURNALED);
    }

    /// Informs the readers of a publisher of this context that it has a key table, in the same way.
    pub fn announce_keys(self) {
        self.announce_flag(KEYED);
    }

    fn announce_flag(self, bit: u64) {
        let Some((word, hot)) = self.owned_cells() else { return };
        hot.flags().fetch_or(bit, Ordering::Relaxed);
        Announcer::of(self.registry.graph()).increment_topic_generation(Kind::Publisher, word.topic(), None);
    }

    /// Asks the readers of a publisher of this context to copy its samples instead of borrowing them, or withdraws that
    /// request.
    pub fn ask_for_copies(self, asked: bool) {
        self.set_flag(COPY, asked);
    }

    /// Finishes a local publisher's stream after its last committed sample. The caller then notifies the readers, as
    /// after a commit.
    pub fn finish(self) {
        self.if_owned(HotCell::finish);
    }

    /// Like [`finish`](Self::finish), but readers find the stream broken.
    pub fn mark_broken(self) {
        if let Some(writer) = self.registry.map.writer(self.slot.index) {
            self.if_owned(|_| writer.mark_broken());
        }
    }

    /// Ends `day` of a publisher of this context after its sample `last`. Days count from 1. The caller then notifies
    /// the readers, as after a commit. Only one thread at a time may do this for a publisher.
    pub fn end_day(self, day: u64, last: u64) {
        if let (Some(writer), Some((_, hot))) = (self.registry.map.writer(self.slot.index), self.owned_cells()) {
            // Set the bit before the count changes: readers read the count only if they find the bit.
            hot.flags().fetch_or(DAYS, Ordering::Relaxed);
            ending::end_day(&writer.days, day, last);
        }
    }

    /// This reader's record of *dropped* data writers: ended ones that were freed before it had read all their samples.
    pub fn dropped(self) -> Option<&'a Dropped> {
        Some(&self.registry.map.reader(self.slot.index)?.dropped)
    }

    /// Records that a client has read the responses of `service` up to `sequence`, so that their memory may be reused.
    /// If the client dies before this store, the service waits for it until its slot is freed.
    pub fn acknowledge_response(self, service: SlotId, sequence: u64) {
        if let Some(client) = self.registry.map.reader(self.slot.index) {
            // A service that waits for room polls, so it never asks for a wake-up.
            let _ = credit::acknowledge(&client.last_response, Position::new(service, sequence).0, &AtomicU64::new(0));
        }
    }

    /// How many samples a reader of this context has lost with dropped data writers since the last call. Each
    /// [`Position`] names a data writer that the reader may have partly read, and `unread` returns how many of its
    /// samples are lost.
    pub fn take_dropped(self, mut unread: impl FnMut(Position) -> u64) -> u64 {
        // ORDERING(registry.ended): the reader has loaded the state of the slot that is gone; pairs with `report`.
        let is_gone = |notice: Position| {
            let (index, word) = (notice.index(), self.registry.graph().word(notice.index()));
            !word.is_some_and(|word| {
                word.is_readable() && notice.is_of(SlotId { index, incarnation: word.incarnation() })
            })
        };
        self.dropped().map_or(0, |words| words.take(|notice| is_gone(notice).then(|| unread(notice))))
    }
}
