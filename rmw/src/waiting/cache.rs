//! The cache of an executor's wait. Executors list dozens of entries, nearly all idle, and mostly the same as in their
//! last wait. So a thread remembers, for each position in the list, a cheap test with which it *skips* the entity
//! itself:
//!
//! - Only an unread mark can make a reader ready. The wait loads its hot cell, and if that is marked, its watermarks.
//! - Only its trigger can make a user's guard condition ready.
//! - Only a change of its topic can cause an event of an incompatible peer. After each change of the graph, the wait
//!   compares the generations of these topics.
//!
//! All other entries are *active*: the wait keeps their entities alive, and checks each of them directly.
//!
//! # When a cache is valid
//! 1. The caller names each entry by a key, such as the address of its handle. A position with another key than
//!    before is looked up again. No key changes its meaning without [`outdate_caches`](crate::outdate_caches).
//! 2. A cache stores the context's [revision](Context::cache_revision). Each check compares it after reading the cells,
//!    and before consuming a trigger. If it has changed, all entries become active, and the next wait fills the cache
//!    again.
//! 3. An entry is skipped only if it belongs to the waiting context, and its senders ring this thread's doorbell.
//!
//! A cache belongs to a thread and not to a wait set: rclpy creates a wait set for each wait, and the threads of a
//! multi-threaded executor share one.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use shoal_registry::KnownCell;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::timeline;
use shoal_shm::wait::{IdleStamp, Outcome};

use super::active::{ActiveItem, ActiveItems, Entity, Wanted};
use super::anchor::{Anchor, destroyed_handles};
use super::busy_loop::Progress;
use super::entries::{Entries, Event, Guard, WaitCounts};
use super::interrupt_mode::InterruptMode;
use super::items::{Items, OtherContexts};
use super::wait::{record_return, wait_for, wait_without_context};
use super::waitable::{Item, Waitable};
use crate::domain::context::Context;
use crate::entities::events::PeersSeen;
use crate::entities::guard_condition::GuardCondition;
use crate::values::error;

/// How many other lists of entries a cache keeps. A multi-threaded executor leaves out the callback groups that are
/// busy, and a thread may spin several executors in turn.
const EARLIER_LISTS: usize = 3;

/// What a thread remembers of its last waits. It keeps no endpoint and no context alive. A wait allocates only if it
/// has more entries than any earlier wait with this cache.
pub struct WaitCache {
    doorbell: DoorbellId,
    /// The context's revision for which the entries are valid. `None`: no entry is skipped.
    revision: Option<u64>,
    /// The process's count of destroyed handles at the last `forget`. If it has changed, a key may have been reused.
    destroyed_handles: u64,
    entries: Entries,
    /// Earlier lists, which are identified by their [`WaitCounts`]. The most recently used comes first.
    earlier: [Entries; EARLIER_LISTS],
    active: ActiveItems,
    /// The positions of the ready entries.
    ready: Vec<usize>,
    not_send: PhantomData<*const ()>,
}

impl Default for WaitCache {
    fn default() -> Self {
        Self {
            doorbell: DoorbellId::of_thread(),
            revision: None,
            destroyed_handles: 0,
            entries: Entries::default(),
            earlier: Default::default(),
            active: ActiveItems::default(),
            ready: Vec::new(),
            not_send: PhantomData,
        }
    }
}

impl WaitCache {
    /// Begins a wait. `context` is `None` if every context of the caller was finalized. Observers recognize the
    /// threads of one executor by the address of its `wait_set`.
    #[inline(always)]
    pub fn begin<'a, T>(
        &'a mut self,
        wait_set: &T,
        mode: InterruptMode,
        context: Option<&'a Arc<Context>>,
        counts: WaitCounts,
    ) -> CachedWait<'a> {
        // Skipping needs `InterruptMode::Once`, because the other mode must check the streams of all subscriptions. It
        // also needs a usable context, because no reader is ready after a shutdown. Read the revision first, so that a
        // shutdown after the check still invalidates the cache.
        let revision = context.and_then(|context| {
            let revision = context.cache_revision();
            (mode == InterruptMode::Once && context.is_usable()).then_some(revision)
        });
        if revision != self.revision || destroyed_handles() != self.destroyed_handles {
            self.forget(revision);
            self.entries.clear();
            // Each thread's first wait takes this branch, so this is where the timeline learns of a new thread.
            if let Some(context) = context {
                context.registry().timeline().check_thread();
            }
        }
        if counts != self.entries.counts() {
            self.change_list(counts);
        }
        self.ready.clear();
        CachedWait { cache: self, mode, context, next_reader: 0, wait_set: timeline::Event::subject_of(wait_set) }
    }

    /// Call this after reading the hot cells. A reader that starts to need polling increments the revision before it
    /// clears its marks, so the wait sees one or the other. See [`shoal_shm::unread::is_idle`].
    #[inline]
    fn is_outdated(&self, context: &Context) -> bool {
        self.revision.is_some_and(|revision| revision != context.cache_revision())
    }

    /// Adopts a new revision, and drops the earlier lists. The caller ensures that none of the current entries stays
    /// skipped.
    #[cold]
    fn forget(&mut self, revision: Option<u64>) {
        self.revision = revision;
        self.destroyed_handles = destroyed_handles();
        self.earlier.iter_mut().for_each(Entries::clear);
    }

    /// Switches to the earlier list that has these counts, or else reuses an empty list or the oldest one.
    #[inline(never)]
    fn change_list(&mut self, counts: WaitCounts) {
        let total = counts.readers + counts.guards + counts.events;
        if self.active.ready.len() < total {
            self.active.ready.resize(total, false);
            self.active.items.reserve(total);
            self.ready.reserve(total);
            for entries in self.earlier.iter_mut().chain([&mut self.entries]) {
                entries.reserve(total);
            }
        }
        // Each swap moves one list a step back in `earlier`, and makes the list that it displaces the current one.
        if self.entries.counts() != WaitCounts::default() {
            for earlier in &mut self.earlier {
                std::mem::swap(&mut self.entries, earlier);
                if [counts, WaitCounts::default()].contains(&self.entries.counts()) {
                    break;
                }
            }
        }
        self.entries.resize(counts);
    }
}

/// One wait. Set all entries, and then call [`wait`](Self::wait).
///
/// Each method that sets entries gets their keys, and a function that looks up the entry with an index among these
/// keys. It calls that function only for the positions that the cache does not have, and returns that function's first
/// error. The lookup of an endpoint returns its `Anchor`: a weak reference that is stored in the endpoint's handle.
pub struct CachedWait<'a> {
    cache: &'a mut WaitCache,
    mode: InterruptMode,
    context: Option<&'a Arc<Context>>,
    next_reader: usize,
    wait_set: u16,
}

impl CachedWait<'_> {
    /// Sets the next subscriptions, services or clients.
    #[inline(always)]
    pub fn set_readers<'h, E>(
        &mut self,
        wanted: Wanted,
        keys: &[usize],
        look_up: impl Fn(usize) -> Result<&'h Anchor, E>,
    ) -> Result<(), E> {
        if keys.is_empty() {
            return Ok(());
        }
        let first = self.next_reader;
        self.next_reader += keys.len();
        let readers = &self.cache.entries.readers[first..][..keys.len()];
        if readers.iter().zip(keys).all(|(reader, key)| reader.key == *key && reader.skipped.is_some()) {
            return Ok(());
        }
        self.look_up_readers(first, wanted, keys, look_up)
    }

    #[inline(never)]
    fn look_up_readers<'h, E>(
        &mut self,
        first: usize,
        wanted: Wanted,
        keys: &[usize],
        look_up: impl Fn(usize) -> Result<&'h Anchor, E>,
    ) -> Result<(), E> {
        let WaitCache { entries, active, revision, doorbell, .. } = &mut *self.cache;
        let Some((revision, context)) = revision.zip(self.context) else {
            for index in 0..keys.len() {
                active.add_endpoint(first + index, look_up(index)?.to_ref(), wanted);
            }
            return Ok(());
        };
        let words = context.registry().slot_words();
        let doorbell = doorbell.name();
        for (index, (reader, &key)) in entries.readers[first..].iter_mut().zip(keys).enumerate() {
            if reader.key == key && reader.skipped.is_some() {
                continue;
            }
            let anchor = look_up(index)?;
            if reader.key != key {
                reader.key = key;
                reader.samples = None;
            }
            // Skip the reader if a mark is all that can make it ready, and its senders already wake this thread. An
            // earlier wait has recorded the first fact in the *idle stamp*: the reader's slot index, with the revision.
            match anchor.idle_stamp.read(revision).map(KnownCell::new) {
                Some(cell) if words.cell(cell).doorbells() & doorbell != 0 => {
                    reader.skipped = Some((cell, anchor.to_ref(), wanted));
                }
                _ => {
                    reader.skipped = None;
                    let item = active.add_endpoint(first + index, anchor.to_ref(), wanted);
                    write_idle_stamp(&anchor.idle_stamp, item, revision, context);
                }
            }
        }
        Ok(())
    }

    /// Sets all guard conditions. `look_up` returns `None` for one that was destroyed with its context.
    #[inline(never)]
    pub fn set_guards<E>(
        &mut self,
        keys: &[usize],
        look_up: impl Fn(usize) -> Result<Option<Arc<GuardCondition>>, E>,
    ) -> Result<(), E> {
        let WaitCache { entries, active, revision, doorbell, .. } = &mut *self.cache;
        for (index, (&key, guard)) in keys.iter().zip(&mut entries.guards).enumerate() {
            if guard.key == key && guard.skipped.is_some() {
                continue;
            }
            *guard = Guard { key, skipped: None };
            let Some(condition) = look_up(index)? else { continue };
            if revision.is_some() && self.context.is_some_and(|context| condition.is_user_condition_of(context)) {
                condition.shared_trigger().listen(*doorbell);
                guard.skipped = Some(condition);
            } else {
                active.add(entries.readers.len() + index, Entity::Guard(condition));
            }
        }
        Ok(())
    }

    /// Sets all events. The key of an event names its endpoint and its kind.
    #[inline(never)]
    pub fn set_events<'h, E>(
        &mut self,
        keys: impl Iterator<Item = (usize, u32)> + Clone,
        look_up: impl Fn(usize) -> Result<(&'h Anchor, Wanted), E>,
    ) -> Result<(), E> {
        let mut events = keys.clone().zip(&self.cache.entries.events);
        if events.all(|(key, event)| event.key == key && event.skipped.is_some()) {
            return Ok(());
        }
        self.look_up_events(keys, look_up)
    }

    #[inline(never)]
    fn look_up_events<'h, E>(
        &mut self,
        keys: impl Iterator<Item = (usize, u32)>,
        look_up: impl Fn(usize) -> Result<(&'h Anchor, Wanted), E>,
    ) -> Result<(), E> {
        let WaitCache { entries, active, revision, .. } = &mut *self.cache;
        let first = entries.readers.len() + entries.guards.len();
        let context = self.context.filter(|_| revision.is_some());
        for (index, (key, event)) in keys.zip(&mut entries.events).enumerate() {
            if event.key == key && event.skipped.is_some() {
                continue;
            }
            let (anchor, wanted) = look_up(index)?;
            *event = Event { key, skipped: None };
            let Some(entity) = Entity::of(anchor.to_ref(), wanted) else { continue };
            match context.and_then(|context| topic_state_if_idle(entity.waitable(), context)) {
                Some(peers) => event.skipped = Some((peers, anchor.to_ref(), wanted)),
                None => _ = active.add(first + index, entity),
            }
        }
        Ok(())
    }

    /// Waits as [`wait_in`](crate::wait_in) does.
    ///
    /// # Errors
    /// The same as for [`wait`](crate::wait).
    pub fn wait(&mut self, timeout: Option<Duration>) -> error::Result<Outcome> {
        let outcome = match self.context {
            Some(context) => wait_for(self.mode, context, self, timeout)?,
            None => wait_without_context(self.mode, &self.cache.active.items, &mut self.cache.active.ready, timeout),
        };
        let WaitCache { entries, active, ready, .. } = &mut *self.cache;
        if !active.items.is_empty() {
            active.report(ready);
        }
        let is_reader = |position: &usize| *position < entries.readers.len();
        // If only readers are ready, the takes that follow show in the timeline that the wait has returned.
        if !ready.last().is_some_and(is_reader)
            && let Some(context) = self.context
        {
            record_return(context, timeout, ready.first().is_some_and(is_reader));
        }
        Ok(outcome)
    }

    /// The positions of the ready entries, in ascending order.
    #[inline]
    pub fn ready(&self) -> &[usize] {
        &self.cache.ready
    }

    /// How many entities the wait has checked directly.
    pub fn active_count(&self) -> usize {
        self.cache.active.items.len()
    }

    /// Sleeps until the calls that have triggered the ready guard conditions have returned.
    pub fn outlast_triggers(&self) {
        let WaitCache { entries, active, ready, .. } = &*self.cache;
        let guards =
            ready.iter().filter_map(|position| entries.guards.get(position.checked_sub(entries.readers.len())?));
        for condition in guards.filter_map(|guard| guard.skipped.as_ref()) {
            condition.shared_trigger().wait_for_fire_calls();
        }
        for item in active.items.iter().filter(|item| ready.binary_search(&item.position).is_ok()) {
            if let Waitable::Guard(condition) = item.waitable() {
                condition.shared_trigger().wait_for_fire_calls();
            }
        }
    }
}

impl Drop for CachedWait<'_> {
    #[inline]
    fn drop(&mut self) {
        if !self.cache.active.items.is_empty() {
            self.cache.active.clear();
        }
    }
}

impl Items for CachedWait<'_> {
    type Item = ActiveItem;

    #[inline]
    fn doorbell(&self) -> DoorbellId {
        self.cache.doorbell
    }

    #[inline]
    fn wait_set(&self) -> u16 {
        self.wait_set
    }

    #[inline]
    fn active(&self) -> &[ActiveItem] {
        &self.cache.active.items
    }

    #[inline]
    fn with_results(&mut self) -> (&[ActiveItem], &mut [bool]) {
        (&self.cache.active.items, &mut self.cache.active.ready)
    }

    #[inline]
    fn others(&self) -> &OtherContexts {
        &self.cache.active.others
    }

    #[inline]
    fn with_others(&mut self) -> (&[ActiveItem], &mut OtherContexts) {
        (&self.cache.active.items, &mut self.cache.active.others)
    }

    #[inline]
    fn skips_guard(&self) -> bool {
        self.cache.entries.guards.iter().any(|guard| guard.skipped.is_some())
    }

    #[inline(always)]
    fn is_skipped_item_due(&self, context: &Context) -> bool {
        let words = context.registry().slot_words();
        let mut conditions = self.cache.entries.guards.iter().filter_map(|guard| guard.skipped.as_ref());
        self.cache.entries.readers.iter().any(|reader| reader.marks(words) != 0)
            || conditions.any(|condition| condition.shared_trigger().is_set())
            || self.cache.is_outdated(context)
            || self.cache.entries.may_have_events(context.registry())
    }

    #[inline(always)]
    fn collect_skipped(&mut self, context: &Context) -> bool {
        let words = context.registry().slot_words();
        let cache = &mut *self.cache;
        for (position, reader) in cache.entries.readers.iter_mut().enumerate() {
            let marks = reader.marks(words);
            if marks == 0 {
                continue;
            }
            // A mark does not prove that a take finds a sample. In doubt, the wait checks the reader under its lock.
            if reader.samples.as_ref().is_some_and(|samples| samples.surely_exist(context.registry(), marks)) {
                cache.ready.push(position);
            } else {
                reader.activate(position, &mut cache.active);
            }
        }
        if cache.is_outdated(context) {
            self.activate_all();
            return false;
        }
        if cache.entries.may_have_events(context.registry()) {
            cache.entries.activate_events(context.registry(), &mut cache.active);
        }
        for (index, guard) in cache.entries.guards.iter().enumerate() {
            if guard.skipped.as_ref().is_some_and(|condition| condition.shared_trigger().take()) {
                cache.ready.push(cache.entries.readers.len() + index);
            }
        }
        !cache.ready.is_empty()
    }

    fn progress_of_skipped(&self, context: &Context) -> Progress {
        let mut progress = Progress::default();
        for reader in self.cache.ready.iter().filter_map(|position| self.cache.entries.readers.get(*position)) {
            if let Some((cell, _, Wanted::Message)) = reader.skipped
                && let Some(state) = context.registry().graph().reader(cell.index())
            {
                progress.add(state);
            }
        }
        progress
    }

    #[cold]
    fn activate_all(&mut self) {
        if self.cache.revision.is_some() {
            self.cache.forget(None);
            self.cache.ready.clear();
            self.cache.entries.activate_all(&mut self.cache.active);
        }
    }
}

/// If the item is an event of this context that only a change of its topic can make ready, the topic's current state.
fn topic_state_if_idle(item: Waitable<'_>, context: &Context) -> Option<PeersSeen> {
    let Waitable::Event(event) = item else { return None };
    event.idle_until().filter(|_| Arc::ptr_eq(event.registry(), context.registry()))
}

/// Writes an item's idle stamp if later waits with this revision and context may skip the item.
#[cold]
fn write_idle_stamp(idle_stamp: &IdleStamp, item: Option<Waitable<'_>>, revision: u64, context: &Context) {
    let Some(item) = item else { return };
    if !item.context_registry().is_some_and(|own| Arc::ptr_eq(own, context.registry())) {
        return;
    }
    let index = match item {
        Waitable::Subscription(subscription) => subscription.data_reader().slot_if_marks_suffice(),
        Waitable::Service(service) => service.data_reader().slot_if_marks_suffice(),
        Waitable::Client(client) => Some(client.slot().index),
        _ => None,
    };
    if let Some(index) = index {
        idle_stamp.write(revision, index);
    }
}
