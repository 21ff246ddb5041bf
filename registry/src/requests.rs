//! What an endpoint of this context requests from its peers: to be woken for changes, to keep more or fewer samples, or
//! to report progress.
//!
//! The owner stores each request in its [`HotCell`]. Peers find the request there at once, or when they next search the
//! topic.

use crate::ask::ask;
use crate::hot_qos::{ArrayUse, ARRAYS, ASKS, BOUNDED, FILTER, INTEREST, JOURNALED, KEYED, WAITS};
use crate::ident::SlotId;
use crate::interest::Interest;
use crate::layout::HotCell;
use crate::registry::Registry;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::{AtomicU64, Ordering};

impl Registry {
    /// From now on, the changes that `interest` names wake this context (ring its doorbell). `s` must be a slot of this
    /// context. The caller must read the topic's *generation* (its counter of changes) after this call.
    pub fn want(&self, s: SlotId, interest: Interest) {
        // ORDERING(registry.interest): pairs with `announce`: either the change sees the wake-up request, or we see the
        // generation.
        self.with_own(s, |hot| ask(hot.flags(), interest.0 << INTEREST));
    }

    /// From now on, peers that send to the slot `s` of this context ring the given doorbell. The caller must then park
    /// at that doorbell and check for work.
    #[inline]
    pub fn listen(&self, s: SlotId, doorbell: DoorbellId) {
        if self.hot(s.index).is_some_and(|hot| hot.doorbells() & doorbell.name() == 0) {
            self.listen_slow(s, doorbell);
        }
    }

    #[cold]
    fn listen_slow(&self, s: SlotId, doorbell: DoorbellId) {
        self.with_own(s, |hot| hot.add_doorbell(doorbell));
    }

    /// Ends what [`listen`](Self::listen) began.
    pub fn stop_listening(&self, s: SlotId, doorbell: DoorbellId) {
        self.with_own(s, |hot| hot.remove_doorbell(doorbell));
    }

    /// Reports to observers what an endpoint of this context does with long arrays. Without a change this only reads
    /// one word.
    pub fn tell_arrays(&self, s: SlotId, used: ArrayUse) {
        if self.hot(s.index).is_some_and(|hot| hot.qos().array_use() != used) {
            let with_use = |word: u64| Some(word & !(3 << ARRAYS) | (used as u64) << ARRAYS);
            self.with_own(s, |hot| _ = hot.flags().fetch_update(Ordering::Relaxed, Ordering::Relaxed, with_use));
        }
    }

    pub(crate) fn with_own(&self, s: SlotId, change: impl FnOnce(&HotCell)) {
        if self.is_forked() {
            return;
        }
        // Hold the lock throughout: the slot belongs to this context only until the context leaves.
        let left = self.left.read();
        if let Some(hot) = self.map.hot(s.index).filter(|_| !*left && self.owns(s.index)) {
            change(hot);
        }
    }

    /// Makes the topic's data writers keep this many unread samples for a data reader of this context. `samples` may
    /// exceed the depth in the reader's QoS profile, which the graph continues to show. Does nothing for a slot of
    /// another context.
    pub fn set_kept_depth(&self, s: SlotId, samples: u32) {
        let held = self.slot_state(s).is_some() && self.owns(s.index);
        let (Some(word), Some(hot)) = (self.word(s.index), self.hot(s.index)) else { return };
        if self.is_forked() || !held {
            return;
        }
        hot.set_depth(samples);
        // ORDERING(registry.generation): Release; as in `announce`. The graph is the same, so nobody is woken.
        self.map.readers_gen(word.topic()).fetch_add(1, Ordering::AcqRel);
    }

    /// Makes the topic's publishers keep the samples that a subscription of this context has not acknowledged, beyond
    /// its depth, or ends that.
    pub fn set_has_filter(&self, s: SlotId, has_filter: bool) {
        if let Some(shown) = self.hot(s.index).map(HotCell::qos).filter(|shown| shown.has_filter() != has_filter) {
            self.set_flag(s, FILTER, has_filter);
            self.set_kept_depth(s, shown.depth());
        }
    }

    /// Sets or clears a bit in the QoS word of a slot of this context.
    pub(crate) fn set_flag(&self, s: SlotId, bit: u64, is_set: bool) {
        self.with_own(s, |hot| {
            if is_set {
                hot.flags().fetch_or(bit, Ordering::Relaxed);
            } else {
                hot.flags().fetch_and(!bit, Ordering::Relaxed);
            }
        });
    }

    /// Like [`set_kept_depth`](Self::set_kept_depth), and the data writers keep at most that many, also for a
    /// subscription with KEEP_ALL. With `waited_for`, they wait a while before they exceed the bound.
    pub fn set_bound(&self, s: SlotId, samples: u32, waited_for: bool) {
        let held = self.slot_state(s).is_some() && self.owns(s.index);
        if let Some(hot) = self.hot(s.index).filter(|_| held && !self.is_forked()) {
            if waited_for {
                hot.flags().fetch_or(BOUNDED | WAITS, Ordering::Relaxed);
            } else {
                hot.flags().fetch_and(!WAITS, Ordering::Relaxed);
            }
            hot.flags().fetch_or(BOUNDED, Ordering::Relaxed);
        }
        self.set_kept_depth(s, samples);
    }

    /// Asks the readers of a publisher of this context to report how far they have read. This call increments the
    /// topic's generation, so the readers search the topic again and find the request. Does nothing for a slot of
    /// another context.
    pub fn ask_progress(&self, s: SlotId) {
        self.tell_readers(s, ASKS);
    }

    /// Tells the readers of a publisher of this context that its messages are in a journal on disk, too. They find out
    /// in the same way as with [`ask_progress`](Self::ask_progress).
    pub fn tell_journal(&self, s: SlotId) {
        self.tell_readers(s, JOURNALED);
    }

    /// Tells the readers of a publisher of this context that it has got a key table, in the same way.
    pub fn tell_keys(&self, s: SlotId) {
        self.tell_readers(s, KEYED);
    }

    /// The word that locates a publisher's table with a ring for each key. Only the publisher writes it. It is valid
    /// only if the publisher [has keys](crate::HotQos::is_keyed), and for a reader that has seen one of its samples.
    pub fn key_table(&self, s: SlotId) -> Option<&AtomicU64> {
        self.map.key_table(s.index)
    }

    fn tell_readers(&self, s: SlotId, bit: u64) {
        let held = self.slot_state(s).is_some() && self.owns(s.index);
        let (Some(word), Some(hot)) = (self.word(s.index), self.hot(s.index)) else { return };
        if self.is_forked() || !held {
            return;
        }
        hot.flags().fetch_or(bit, Ordering::Relaxed);
        // ORDERING(registry.generation): Release; as in `announce`. The graph is the same, so nobody is woken.
        self.map.writers_gen(word.topic()).fetch_add(1, Ordering::AcqRel);
    }
}
