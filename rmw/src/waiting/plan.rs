//! The plan of an executor's wait. Executors list dozens of entries, nearly all idle, and mostly the same as in their
//! last wait. So a thread remembers for each position how it *skips* the entry's entity:
//!
//! - Only a mark can make a reader ready. The wait loads the reader's cell, and for a mark also its watermarks.
//! - Only its trigger can make a user's guard condition ready.
//! - Only a change of the graph can cause an event of an incompatible peer.
//!
//! All other entries are *active*: the wait keeps their entities alive, and asks them in each check.
//!
//! # When a plan holds
//! 1. The caller names each entry by a *key*, such as the address of its handle. A position with another key than
//!    before is planned again. No key changes its meaning without [`outdate_plans`](crate::outdate_plans).
//! 2. A plan has the context's [revision](Context::note_revision). Each check compares it after reading the cells, and
//!    before consuming a trigger. If it has changed, all entries become active, and the next wait makes a new plan.
//! 3. An entry is skipped only if it belongs to the waiting context, and its senders ring this thread's doorbell.
//!
//! A plan belongs to a thread and not to a wait set: rclpy creates a wait set for each wait, and the threads of a
//! multi-threaded executor share one.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use shoal_registry::KnownCell;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::timeline;
use shoal_shm::wait::{IdleNote, Outcome};

use super::active::{ActiveItem, ActiveItems, Entity, Wanted};
use super::anchor::{ended_handles, Anchor};
use super::busy_loop::Progress;
use super::entries::{Entries, Event, Guard, WaitCounts};
use super::interrupt_mode::InterruptMode;
use super::items::Items;
use super::orphaned::wait_without_context;
use super::others::OtherContexts;
use super::wait::{record_return, wait_for};
use super::waitable::{Item, Waitable};
use crate::domain::context::Context;
use crate::entities::events::status::EventKind;
use crate::entities::guard_condition::GuardCondition;
use crate::values::error;

/// How many other lists of entries a plan keeps. A multi-threaded executor leaves out the callback groups that are busy,
/// and a thread may spin several executors in turn.
const EARLIER_LISTS: usize = 3;

/// What a thread remembers of its last waits. It keeps no endpoint and no context alive. A wait allocates only if it has
/// more entries than any earlier wait with this plan.
pub struct WaitPlan {
    doorbell: DoorbellId,
    /// `None`: no entry is skipped.
    revision: Option<u64>,
    ended_handles: u64,
    entries: Entries,
    /// Lists with other counts, the most recently used first.
    earlier: [Entries; EARLIER_LISTS],
    active: ActiveItems,
    /// The positions of the ready entries.
    ready: Vec<usize>,
    not_send: PhantomData<*const ()>,
}

impl Default for WaitPlan {
    fn default() -> Self {
        Self {
            doorbell: DoorbellId::of_thread(),
            revision: None,
            ended_handles: 0,
            entries: Entries::default(),
            earlier: Default::default(),
            active: ActiveItems::default(),
            ready: Vec::new(),
            not_send: PhantomData,
        }
    }
}

impl WaitPlan {
    /// Begins a wait. `context` is `None` if every context of the caller was finalized. Observers recognize the
    /// threads of one executor by the address of its `wait_set`.
    #[inline(always)]
    pub fn begin<'a, T>(
        &'a mut self,
        wait_set: &T,
        mode: InterruptMode,
        context: Option<&'a Arc<Context>>,
        counts: WaitCounts,
    ) -> PlannedWait<'a> {
        // The other mode watches the streams of all subscriptions. After a shutdown no reader is ready.
        // A shutdown raises the revision, so that is read first.
        let revision = context.and_then(|context| {
            let revision = context.note_revision();
            (mode == InterruptMode::Once && context.is_usable()).then_some(revision)
        });
        if revision != self.revision || ended_handles() != self.ended_handles {
            self.forget(revision);
            self.entries.clear();
            // The first wait of each thread comes here.
            if let Some(context) = context {
                context.registry().timeline().check_thread();
            }
        }
        if counts != self.entries.counts() {
            self.change_list(counts);
        }
        self.ready.clear();
        PlannedWait { plan: self, mode, context, next_reader: 0, wait_set: timeline::Event::subject_of(wait_set) }
    }

    /// Call this after reading the cells: a reader raises the revision for a reason to poll before it clears its
    /// marks, as [`shoal_shm::unread::is_idle`] explains.
    #[inline(always)]
    fn is_outdated(&self, context: &Context) -> bool {
        self.revision.is_some_and(|revision| revision != context.note_revision())
    }

    /// Moves on to another revision. The caller sees to it that none of the current entries stays skipped.
    #[cold]
    fn forget(&mut self, revision: Option<u64>) {
        self.revision = revision;
        self.ended_handles = ended_handles();
        self.earlier.iter_mut().for_each(Entries::clear);
    }

    /// Continues with the earlier list that has these counts, or else with an empty one or the oldest.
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
/// keys. It calls that function only for the positions that it has to plan, and returns that function's first error.
pub struct PlannedWait<'a> {
    plan: &'a mut WaitPlan,
    mode: InterruptMode,
    context: Option<&'a Arc<Context>>,
    next_reader: usize,
    wait_set: u16,
}

impl PlannedWait<'_> {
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
        let readers = &self.plan.entries.readers[first..][..keys.len()];
        if readers.iter().zip(keys).all(|(reader, key)| reader.key == *key && reader.skipped.is_some()) {
            return Ok(());
        }
        self.plan_readers(first, wanted, keys, look_up)
    }

    #[inline(never)]
    fn plan_readers<'h, E>(
        &mut self,
        first: usize,
        wanted: Wanted,
        keys: &[usize],
        look_up: impl Fn(usize) -> Result<&'h Anchor, E>,
    ) -> Result<(), E> {
        let WaitPlan { entries, active, revision, doorbell, .. } = &mut *self.plan;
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
            match anchor.notes.reader.read(revision).map(KnownCell::new) {
                Some(cell) if words.cell(cell).doorbells() & doorbell != 0 => {
                    reader.skipped = Some((cell, anchor.to_ref(), wanted));
                }
                _ => {
                    reader.skipped = None;
                    let item = active.add_endpoint(first + index, anchor.to_ref(), wanted);
                    write_note(&anchor.notes.reader, item, revision, context);
                }
            }
        }
        Ok(())
    }

    /// Sets all guard conditions. `look_up` returns `None` for one that has ended with its context.
    #[inline(never)]
    pub fn set_guards<E>(
        &mut self,
        keys: &[usize],
        look_up: impl Fn(usize) -> Result<Option<Arc<GuardCondition>>, E>,
    ) -> Result<(), E> {
        let WaitPlan { entries, active, revision, doorbell, .. } = &mut *self.plan;
        for (index, (&key, guard)) in keys.iter().zip(&mut entries.guards).enumerate() {
            if guard.key == key && guard.skipped.is_some() {
                continue;
            }
            *guard = Guard { key, skipped: None };
            let Some(condition) = look_up(index)? else { continue };
            if revision.is_some() && self.context.is_some_and(|context| condition.is_users_in(context)) {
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
        keys: impl Iterator<Item = (usize, u32)>,
        look_up: impl Fn(usize) -> Result<(&'h Anchor, Wanted), E>,
    ) -> Result<(), E> {
        let WaitPlan { entries, active, revision, .. } = &mut *self.plan;
        let first = entries.readers.len() + entries.guards.len();
        let revision = *revision;
        for (index, (key, event)) in keys.zip(&mut entries.events).enumerate() {
            if event.key == key && event.skipped.is_some() {
                continue;
            }
            let (anchor, wanted) = look_up(index)?;
            let note = note_of_event(anchor, wanted).zip(revision);
            if note.is_some_and(|(note, revision)| note.read(revision).is_some()) {
                *event = Event { key, skipped: Some((anchor.to_ref(), wanted)) };
                continue;
            }
            event.skipped = None;
            let item = active.add_endpoint(first + index, anchor.to_ref(), wanted);
            if let (Some((note, revision)), Some(context)) = (note, self.context) {
                write_note(note, item, revision, context);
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
            None => wait_without_context(self.mode, &self.plan.active.items, &mut self.plan.active.ready, timeout),
        };
        let WaitPlan { entries, active, ready, .. } = &mut *self.plan;
        if !active.items.is_empty() {
            active.report(ready);
        }
        let is_reader = |position: &usize| *position < entries.readers.len();
        if !ready.last().is_some_and(is_reader) {
            if let Some(context) = self.context {
                record_return(context, timeout, ready.first().is_some_and(is_reader));
            }
        }
        Ok(outcome)
    }

    /// The positions of the ready entries, in ascending order.
    #[inline]
    pub fn ready(&self) -> &[usize] {
        &self.plan.ready
    }

    /// How many entities the wait has asked.
    pub fn active_count(&self) -> usize {
        self.plan.active.items.len()
    }

    /// Sleeps until the calls that have triggered the ready guard conditions have returned.
    pub fn outlast_triggers(&self) {
        let WaitPlan { entries, active, ready, .. } = &*self.plan;
        let guards =
            ready.iter().filter_map(|position| entries.guards.get(position.checked_sub(entries.readers.len())?));
        for condition in guards.filter_map(|guard| guard.skipped.as_ref()) {
            condition.shared_trigger().outlast_pulls();
        }
        for item in active.items.iter().filter(|item| ready.binary_search(&item.position).is_ok()) {
            if let Waitable::Guard(condition) = item.waitable() {
                condition.shared_trigger().outlast_pulls();
            }
        }
    }
}

impl Drop for PlannedWait<'_> {
    #[inline]
    fn drop(&mut self) {
        if !self.plan.active.items.is_empty() {
            self.plan.active.clear();
        }
    }
}

impl Items for PlannedWait<'_> {
    type Item = ActiveItem;

    #[inline]
    fn doorbell(&self) -> DoorbellId {
        self.plan.doorbell
    }

    #[inline]
    fn wait_set(&self) -> u16 {
        self.wait_set
    }

    #[inline]
    fn active(&self) -> &[ActiveItem] {
        &self.plan.active.items
    }

    #[inline]
    fn with_results(&mut self) -> (&[ActiveItem], &mut [bool]) {
        (&self.plan.active.items, &mut self.plan.active.ready)
    }

    #[inline]
    fn others(&self) -> &OtherContexts {
        &self.plan.active.others
    }

    #[inline]
    fn with_others(&mut self) -> (&[ActiveItem], &mut OtherContexts) {
        (&self.plan.active.items, &mut self.plan.active.others)
    }

    #[inline]
    fn skips_guard(&self) -> bool {
        self.plan.entries.guards.iter().any(|guard| guard.skipped.is_some())
    }

    #[inline(always)]
    fn is_skipped_item_due(&self, context: &Context) -> bool {
        let words = context.registry().slot_words();
        let mut conditions = self.plan.entries.guards.iter().filter_map(|guard| guard.skipped.as_ref());
        self.plan.entries.readers.iter().any(|reader| reader.marks(words) != 0)
            || conditions.any(|condition| condition.shared_trigger().is_set())
            || self.plan.is_outdated(context)
    }

    #[inline(always)]
    fn collect_skipped(&mut self, context: &Context) -> bool {
        let words = context.registry().slot_words();
        let plan = &mut *self.plan;
        for (position, reader) in plan.entries.readers.iter_mut().enumerate() {
            let marks = reader.marks(words);
            if marks == 0 {
                continue;
            }
            if reader.samples.as_ref().is_some_and(|samples| samples.surely_exist(context.registry(), marks)) {
                plan.ready.push(position);
            } else {
                reader.activate(position, &mut plan.active);
            }
        }
        if plan.is_outdated(context) {
            self.activate_all();
            return false;
        }
        for (index, guard) in plan.entries.guards.iter().enumerate() {
            if guard.skipped.as_ref().is_some_and(|condition| condition.shared_trigger().take()) {
                plan.ready.push(plan.entries.readers.len() + index);
            }
        }
        !plan.ready.is_empty()
    }

    fn progress_of_skipped(&self, context: &Context) -> Progress {
        let mut progress = Progress::default();
        for reader in self.plan.ready.iter().filter_map(|position| self.plan.entries.readers.get(*position)) {
            if let Some((cell, _, Wanted::Message)) = reader.skipped {
                progress.add(context.registry().slot_words().cell(cell));
            }
        }
        progress
    }

    #[cold]
    fn activate_all(&mut self) {
        if self.plan.revision.is_some() {
            self.plan.forget(None);
            self.plan.ready.clear();
            self.plan.entries.activate_all(&mut self.plan.active);
        }
    }
}

/// `None` for the events that time, messages or the death of a peer cause.
#[inline(always)]
fn note_of_event(anchor: &Anchor, wanted: Wanted) -> Option<&IdleNote> {
    let (Wanted::PublisherEvent(kind) | Wanted::SubscriptionEvent(kind)) = wanted else { return None };
    match kind {
        EventKind::IncompatibleQos => Some(&anchor.notes.incompatible_qos),
        EventKind::IncompatibleType => Some(&anchor.notes.incompatible_type),
        _ => None,
    }
}

/// Writes an item's note if later waits with this revision and context may skip the item.
#[cold]
fn write_note(note: &IdleNote, item: Option<Waitable<'_>>, revision: u64, context: &Context) {
    let Some(item) = item else { return };
    if !item.context_registry().is_some_and(|own| Arc::ptr_eq(own, context.registry())) {
        return;
    }
    let index = match item {
        Waitable::Subscription(subscription) => subscription.data_reader().slot_if_marks_suffice(),
        Waitable::Service(service) => service.data_reader().slot_if_marks_suffice(),
        Waitable::Client(client) => Some(client.slot().index),
        Waitable::Event(event) if !event.is_ready() => Some(0),
        _ => None,
    };
    if let Some(index) = index {
        note.write(revision, index);
    }
}
