//! Cleaning up after contexts whose process died, or that left while readers still wanted their samples.
//!
//! A context is dead when its entry is not FREE and nobody holds its life byte (see `liveness`). The process that
//! notices this, the reaper, locks the byte, so a dead context has exactly one reaper at a time. The reaper takes the
//! steps below. Each step may be repeated: if the reaper dies, the kernel releases the byte, the entry stays DEAD, and
//! the next reaper starts from the first step.
//!
//! 1. Mark the entries of all dead contexts as DEAD, before reading any slot. Otherwise a data writer's samples might
//!    be kept for a reader that is dead too.
//! 2. Clear the context's watch bit (its request to be woken for graph changes) and its hazards.
//! 3. Go through its slots. CLAIMED slots become free. Data writers with samples that a live reader wants are closed,
//!    and stay. All other slots become DYING (which increments the change counters and wakes watchers) and then free.
//!    If the context was not shut down, each slot gets its [`End`], and its publishers are marked as killed. Then clear
//!    the context's bit in `has_orphan_hazards`.
//! 4. If no slot is left, empty and unlink the segment files, and free the entry, with the next incarnation. Otherwise
//!    free the large blocks that the slots which stay do not need. The reaper may also [evict](Unread::Evict) the
//!    samples of the slots that stay.
//!
//! While a reaper holds a life byte, other processes take that context for alive and skip it, although its memory is
//! about to be free. To let them notice that, the reaper holds a shared lock on [`REAPERS_BYTE`] during all its work.
//! If a process finds no such lock after its own sweep, no context that it skipped is still being reaped. The kernel
//! orders these locks, and releases them if the reaper dies.
//!
//! A context whose entry stays for its closed data writers is marked as *reaped*. Later sweeps check all reaped
//! contexts in one search, without a lock, and repeat the steps only for those with a slot that is no longer wanted, or
//! that exceeds the budget (see `memory::closed_budget`).

use crate::cleanup::context_files::ContextFiles;
use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::Graph;
use crate::graph::slots::Slots;
use crate::layout::bitmap;
use crate::layout::{ContextEntry, ContextState, End, SlotState, Word};
use crate::liveness::{LivenessLock, LivenessProbe, REAPERS_BYTE};
use crate::memory::closed_budget::{Budget, Ended, Excess};
use crate::memory::closed_writers::Lingering;
use crate::memory::shortage::{SMALL_FILES, Unread};
use crate::registry::Registry;
use crate::wakeup::announce::Announcer;
use parking_lot::MutexGuard;
use shoal_shm::crash_point;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::Ordering;
use std::cell::Cell;
use std::collections::{HashMap, HashSet};

/// Those of the contexts that were reaped, each with the bytes of its files.
pub(crate) fn reaped(registry: &Registry, among: Probed) -> Vec<(usize, u64)> {
    let contexts = among.contexts(registry).into_iter();
    contexts.filter_map(|index| Some((index, registry.map.context(index)?.reaped_bytes()?))).collect()
}

/// The contexts about which a sweep asks the kernel.
#[derive(Clone, Copy)]
pub(crate) enum Probed {
    All,
    /// Only those whose life words do not show that they are alive.
    NotKnownAlive,
}

impl Probed {
    fn contexts(self, registry: &Registry) -> Vec<usize> {
        match self {
            Probed::All => bitmap::members(&registry.map.header().taken).map(usize::from).collect(),
            Probed::NotKnownAlive => registry.map.not_known_alive().collect(),
        }
    }
}

/// The one thread of a context that cleans up after dead contexts.
pub(crate) struct Reaper<'a> {
    registry: &'a Registry,
    graph: Graph<'a>,
    holds_reapers_byte: Cell<bool>,
    _only_thread: MutexGuard<'a, ()>,
}

impl<'a> Reaper<'a> {
    /// Waits until no other thread of the context reaps.
    pub(crate) fn lock(registry: &'a Registry) -> Self {
        let _only_thread = registry.reaping.lock();
        Self { registry, graph: registry.graph(), holds_reapers_byte: Cell::new(false), _only_thread }
    }

    /// Locks the life byte of a dead context. `None` if another process has it.
    fn try_take(&self, index: usize) -> Option<LivenessLock> {
        if !self.holds_reapers_byte.get() {
            // Without this lock the reaper still works, but no process waits for it.
            self.holds_reapers_byte.set(self.registry.lock.try_shared(REAPERS_BYTE).unwrap_or(false));
        }
        LivenessLock::try_take(&self.registry.dir, &self.registry.lock, index).ok()?
    }

    /// Finds and reaps dead contexts. At most `max_kept` of them keep their entries for unread samples.
    pub(crate) fn find_and_reap(&self, probed: Probed, unread: Unread, max_kept: usize) {
        let mut suspects = probed.contexts(self.registry);
        // Ask the kernel first, so that nothing of a live context is touched.
        let mut probe = LivenessProbe::new(&self.registry.dir, &self.registry.lock);
        suspects.retain(|&index| self.registry.is_swept(index) && !probe.is_alive(index));
        // Mark all dead contexts before reaping the first one (step 1).
        let dead: Vec<usize> = suspects.into_iter().filter(|&i| self.mark_if_dead(i)).collect();
        for i in dead {
            self.reap(i, Unread::Keep, &[]);
        }
        self.review_reaped(probed, unread, max_kept);
    }

    /// Reaps a reaped context again if one of its closed data writers is no longer wanted or exceeds the budget, or if
    /// its samples are to be evicted.
    fn review_reaped(&self, probed: Probed, unread: Unread, max_kept: usize) {
        let reaped = reaped(self.registry, probed);
        if reaped.is_empty() {
            return;
        }
        // `ended` are all closed data writers. `lingering` finds the readers that still want their samples.
        let ended = Ended::all(self.graph);
        let lingering = Lingering::of(self.graph, ended.len());
        let is_wanted =
            |slot: SlotId| self.graph.word(slot.index).is_some_and(|it| !lingering.is_unwanted(slot.index, it));
        let (wanted, unwanted): (Vec<_>, Vec<_>) = ended.into_iter().partition(|writer| is_wanted(writer.slot));
        // The contexts all of whose closed data writers stay.
        let mut unchanged: HashSet<usize> = wanted.iter().map(|writer| writer.context.into()).collect();
        // Wanted data writers beyond the budget are dropped too, but only if their readers can count the loss.
        let mut excess = Budget::of_domain(&self.registry.dir).choose(wanted, max_kept);
        self.exempt_small_writers(&mut excess);
        excess.retain(|writer| lingering.may_drop(writer.slot.index, writer.must_go));
        for context in unwanted.iter().map(|writer| writer.context).chain(excess.iter().map(|writer| writer.context)) {
            unchanged.remove(&context.into());
        }
        for (index, bytes) in reaped {
            if !unchanged.contains(&index) || (unread == Unread::Evict && bytes > SMALL_FILES) {
                self.reap(index, unread, &excess);
            }
        }
    }

    /// Shortens `excess`, so that a context whose files are too large first loses only its data writers
    /// with large samples. The next sweep finds out whether that was enough.
    fn exempt_small_writers(&self, excess: &mut Vec<Excess>) {
        let mut large = HashMap::new();
        excess.retain(|writer| {
            let Some(entry) = self.graph.map.context(writer.context.into()) else { return true };
            if !writer.is_for_bytes {
                return true;
            }
            let files = ContextFiles::of(self.registry, writer.context, entry.id());
            let senders = large.entry(writer.context).or_insert_with(|| files.large_senders());
            senders.is_empty() || senders.contains(&writer.slot)
        });
    }

    /// Marks a context as DEAD (step 1), after its life byte was found unlocked. Returns true if its entry is DEAD now.
    fn mark_if_dead(&self, index: usize) -> bool {
        let Some(_held) = self.try_take(index) else { return false };
        self.graph.map.clear_life(index);
        // Since the life byte was checked, another process may have reaped the context or taken the entry.
        let entry = self.graph.map.context(index).filter(|entry| entry.word().state() != Some(ContextState::Free));
        let Some(entry) = entry else {
            // A process may also have died just before it took the entry, or just after it freed it: then only its bit
            // in the bitmap is left.
            bitmap::clear(&self.graph.map.header().taken, index);
            return false;
        };
        let word = entry.word();
        match word.state() {
            None | Some(ContextState::Free) => false,
            Some(ContextState::Dead) => true,
            Some(ContextState::Claimed | ContextState::Live | ContextState::Left) => {
                entry.record_end(End::Failed);
                crash_point!("registry.reap.ended");
                entry.set(ContextState::Dead, word.incarnation());
                crash_point!("registry.reap.dead");
                true
            }
        }
    }

    /// Reaps one context that is marked DEAD (steps 2 to 4). Its slots among `excess` are dropped.
    fn reap(&self, index: usize, unread: Unread, excess: &[Excess]) {
        let Some(_held) = self.try_take(index) else { return };
        let Some(entry) = self.graph.map.context(index) else { return };
        let word = entry.word();
        if word.state() != Some(ContextState::Dead) {
            return;
        }
        entry.set_reaped_bytes(None);
        Announcer::of(self.graph).unwatch(index);
        entry.clear_hazards();
        crash_point!("registry.reap.cleared");
        let kept = self.reap_slots(index, entry, excess);
        bitmap::clear(&self.graph.map.header().has_orphan_hazards, index);
        let files = ContextFiles::of(self.registry, index as u16, entry.id());
        if kept.is_empty() {
            if files.unlink() {
                crash_point!("registry.reap.unlinked");
                self.registry.free_entry(entry, index, word.incarnation());
            }
            return;
        }
        // Slots stay, so free only what they do not need: the log of thread events, and the other large blocks.
        files.unlink_timeline();
        files.evict_offers(&kept);
        if unread == Unread::Evict {
            files.evict_samples(&kept);
        }
        entry.set_reaped_bytes(Some(files.bytes()));
    }

    /// Frees or closes the slots of a dead context (step 3). Returns the indices of the slots that stay closed.
    fn reap_slots(&self, ctx: usize, entry: &ContextEntry, excess: &[Excess]) -> Vec<u32> {
        let id = entry.id();
        let end = entry.end();
        let mut slots = Vec::new();
        for index in 0..self.graph.map.slots() as u32 {
            let Some(word) = self.graph.word(index) else { continue };
            match word.state() {
                None | Some(SlotState::Free) => {}
                Some(SlotState::Claimed) if word.claimer() == ctx as u64 => {
                    Slots::of(self.registry).free_slot(index, word);
                }
                Some(SlotState::Claimed) => {}
                Some(_) if self.graph.belongs_to(index, ctx as u16, id) => slots.push((index, word)),
                Some(_) => {}
            }
        }
        let lingering = Lingering::of(self.graph, slots.len());
        for (index, word) in &mut slots {
            let slot = SlotId { index: *index, incarnation: word.incarnation() };
            // Check `may_drop` again: each dropped data writer uses up room in which its readers record the loss.
            let is_excess = excess
                .iter()
                .any(|writer| writer.slot == slot && lingering.may_drop(writer.slot.index, writer.must_go));
            *word = self.reap_slot(&lingering, *index, *word, end, is_excess);
        }
        let stays = |word: Word| word.state() == Some(SlotState::Closed);
        let kept = slots.iter().filter(|(_, word)| stays(*word)).map(|(index, _)| *index).collect();
        // A CLOSED slot that has its `closed_at` stamp was announced to its peers already, so skip it.
        let has_stamp = |index| self.graph.map.writer(index).is_none_or(|it| it.closed_at.load(Ordering::Relaxed) != 0);
        slots.retain(|&(index, word)| !(stays(word) && has_stamp(index)));
        Slots::of(self.registry).finish_all(&slots);
        kept
    }

    /// Makes one slot of a dead context CLOSED if it stays, and otherwise DYING. Returns its new word.
    fn reap_slot(&self, lingering: &Lingering<'_>, index: u32, word: Word, end: End, is_excess: bool) -> Word {
        match word.state() {
            Some(SlotState::Dying) => return word,
            Some(SlotState::Closed) => {}
            _ => {
                if end != End::ShutDown {
                    self.mark_died(index, word, end);
                }
                // The owner may have died between its last commit and marking its readers, so mark them now.
                lingering.mark_for(index, word);
            }
        }
        let is_unwanted = lingering.is_unwanted(index, word);
        if is_excess && !is_unwanted {
            lingering.report_dropped(index);
        }
        if is_unwanted || is_excess {
            let dying = word.with_state(SlotState::Dying);
            Slots::of(self.registry).set_word(index, dying);
            return dying;
        }
        let closed = word.with_state(SlotState::Closed);
        Slots::of(self.registry).set_word(index, closed);
        crash_point!("registry.reap.closed");
        closed
    }

    /// Records that the slot's process ended without a shutdown. Readers that watch a publisher's liveliness use this
    /// to distinguish a death from a deletion.
    fn mark_died(&self, index: u32, word: Word, end: End) {
        if word.kind() == Some(Kind::Node) && end == End::Failed {
            self.registry.count_death(index);
        }
        if let Some(record) = self.graph.map.record(index) {
            record.died(Deadline::now().nanos(), end);
        }
        if let Some(publisher) = self.graph.map.writer(index).filter(|_| word.kind() == Some(Kind::Publisher)) {
            // ORDERING(registry.slot): this store comes before the slot's next state, which `Endings::died` reads
            // first.
            publisher.mark_broken();
        }
    }
}

impl Drop for Reaper<'_> {
    fn drop(&mut self) {
        if self.holds_reapers_byte.get() {
            self.registry.lock.unlock(REAPERS_BYTE);
        }
    }
}
