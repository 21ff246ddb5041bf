//! What the extensions of ROS 2's API keep in the registry: the shared [`Counters`], the [`Turns`] of a lock-step run,
//! and the identities of the [`Consumers`] of work queues.

use crate::diagnostics::observer::{ContextLife, ContextView, Observer};
use crate::graph::entity::SlotId;
use crate::layout::{COUNTERS, ContextState, LOCK, MAX_CONTEXTS};
use crate::memory::closed_writers::Lingering;
use crate::registry::Registry;
use crate::wakeup::waker::Waker;
use shoal_shm::lock::LockFile;
use shoal_shm::sync::{AtomicU64, Ordering};
use shoal_shm::turn::{ReportCell, TurnCell};
use shoal_shm::work_cell::Member;
use std::io;

/// How many counters a domain has.
pub const COUNTER_COUNT: usize = COUNTERS;

// ORDERING(counter.add): Release and Acquire: a process that gets a later value sees what earlier callers did before.
const ADDED: Ordering = Ordering::AcqRel;

fn add_with(counter: &AtomicU64, inc: u64, order: Ordering) -> u64 {
    counter.fetch_add(inc, order).wrapping_add(inc)
}

/// The counters that a whole domain shares: one atomic word each, in the registry file. A forked child cannot use them.
///
/// Most bytes in shared memory have one writer. Counters are an exception: any member may add to a counter or set it. A
/// process that dies has either added its amount or has not. All counters are 0 when the first process joins the
/// domain.
#[derive(Clone, Copy)]
pub struct Counters<'a>(&'a [AtomicU64]);

impl<'a> Counters<'a> {
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self(if registry.is_forked() { &[] } else { registry.map.counters() })
    }

    /// Adds to a counter, wrapping around, and returns the new value. `None` for an index of 1,024 or more, and in a
    /// forked child.
    pub fn tick(self, index: usize, inc: u64) -> Option<u64> {
        Some(add_with(self.0.get(index)?, inc, ADDED))
    }

    /// Sets a counter, and returns the old value. `None` as for [`tick`](Self::tick).
    pub fn tock(self, index: usize, value: u64) -> Option<u64> {
        // ORDERING(counter.add): as in `tick`.
        Some(self.0.get(index)?.swap(value, ADDED))
    }
}

/// The player's byte in the lock file, after the bytes of all contexts.
const PLAYER_BYTE: u64 = 1 + MAX_CONTEXTS as u64;

/// The right to give turns. It ends when this is dropped, or when the process dies.
pub struct PlayerLock(#[expect(dead_code, reason = "closing the file releases the lock")] LockFile);

/// A lock-step run at one moment, as an observer sees it. Contexts are given by their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunView {
    /// The context that gives the turns.
    pub player: u64,
    /// The contexts that take turns.
    pub members: Vec<u64>,
    /// The context that has the turn. `None`: the run is between two turns.
    pub holder: Option<u64>,
}

impl Observer {
    /// The lock-step run among these contexts of the domain. `None`: no living player gives turns.
    pub fn lock_step(&self, contexts: &[ContextView]) -> Option<RunView> {
        if !self.lock.is_held_by_another(PLAYER_BYTE).unwrap_or(false) {
            return None;
        }
        let alive = || contexts.iter().filter(|context| context.life == ContextLife::Alive);
        let mut run = None;
        for context in alive() {
            let Some(entry) = self.map.context(usize::from(context.index)) else { continue };
            let Some(turn) = entry.turn_cell().given().turn() else { continue };
            let player = alive().find(|other| other.index == turn.player())?.id;
            let run = run.get_or_insert(RunView { player, members: Vec::new(), holder: None });
            run.members.push(context.id);
            if entry.turn_cell().end_of(turn).is_none() {
                run.holder = Some(context.id);
            }
        }
        run
    }
}

/// A context's access to the turn cells of a lock-step run, and to the lock of its player. [`shoal_shm::turn`] has the
/// protocol.
///
/// The player locks one byte of the lock file. So a domain has at most one run, and the other contexts learn from the
/// kernel when the player has died.
#[derive(Clone, Copy)]
pub struct Turns<'a> {
    registry: &'a Registry,
}

impl<'a> Turns<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// Whether this context is in a lock-step run, or still has to clean up after one. One load of shared memory.
    #[inline]
    pub fn is_in_lock_step(self) -> bool {
        self.registry.own_turn_cell().is_some_and(|cell| cell.is_set())
    }

    /// The turn cell of any context. `None` for an index that was never used.
    pub fn turn_cell(self, ctx: u16) -> Option<TurnCell<'a>> {
        self.registry.map.context(usize::from(ctx)).map(|entry| entry.turn_cell())
    }

    /// The report cell of any context. `None` for an index that was never used.
    pub fn report_cell(self, ctx: u16) -> Option<ReportCell<'a>> {
        self.registry.map.context(usize::from(ctx)).map(|entry| entry.report_cell())
    }

    /// Makes this context the player of the domain. `None`: the domain has a player already.
    ///
    /// # Errors
    /// The lock file cannot be opened or locked.
    pub fn lock_as_player(self) -> io::Result<Option<PlayerLock>> {
        let file = if self.registry.lock.is_named(&self.registry.dir, LOCK) {
            LockFile::open(&self.registry.dir, LOCK)?
        } else {
            LockFile::reopen(&self.registry.lock.open_path()?)?
        };
        Ok(file.try_exclusive(PLAYER_BYTE)?.then_some(PlayerLock(file)))
    }

    /// Whether a living process is the player. One system call. Returns false on an error, so that no node waits for a
    /// player that may not exist.
    pub fn has_player(self) -> bool {
        self.registry.lock.is_held_by_another(PLAYER_BYTE).unwrap_or(false)
    }

    /// Ends the run for every context that is in one, even if an earlier player began that run.
    pub fn end_lock_step(self, _: &PlayerLock) {
        for ctx in 0..self.registry.map.header().contexts_high() as u16 {
            if self.turn_cell(ctx).is_some_and(|cell| cell.end_run()) {
                Waker::after_fence(self.registry.graph()).wake(ctx);
            }
        }
    }
}

/// The low bits of a [`Member`] are the index of its context.
const INDEX_BITS: u32 = 12;

/// The contexts of a domain as the consumers of work queues.
#[derive(Clone, Copy)]
pub struct Consumers<'a> {
    registry: &'a Registry,
}

impl<'a> Consumers<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// This context as a consumer: its index and the low bits of its incarnation.
    pub fn member(self) -> Member {
        member(self.registry.context_index(), self.registry.incarnation)
    }

    /// Whether this consumer's context is alive and has not left. Reads only the context table, so a context that was
    /// just killed still counts as alive until the next check for dead contexts.
    pub fn is_member(self, who: Member) -> bool {
        let index = who.number() & ((1 << INDEX_BITS) - 1);
        let entry = self.registry.map.context(index as usize).map(|entry| entry.word());
        entry.is_some_and(|word| {
            word.state() == Some(ContextState::Live) && member(index as u16, word.incarnation()) == who
        })
    }

    /// Marks a data writer as unread at all its readers, and wakes them. Call this after changing the state of one of
    /// the writer's items.
    pub fn mark_readers(self, s: SlotId) {
        if let Some(word) = self.registry.graph().word(s.index).filter(|word| word.incarnation() == s.incarnation) {
            Lingering::of(self.registry.graph(), 1).mark_for(s.index, word);
        }
    }
}

fn member(index: u16, incarnation: u16) -> Member {
    Member::new(u32::from(index) | u32::from(incarnation) << INDEX_BITS)
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, Witness, thread};

    /// One thread writes a witness (a cell at which loom reports unordered accesses) and then adds to a counter.
    /// Another thread sees the new count and reads the witness.
    fn two_count(order: Ordering) {
        let scene = Arc::new((AtomicU64::new(0), Witness::default()));
        let theirs = scene.clone();
        let first = thread::spawn(move || {
            theirs.1.write();
            add_with(&theirs.0, 1, order);
        });
        if add_with(&scene.0, 1, order) == 2 {
            scene.1.read();
        }
        first.join().expect("the first");
    }

    model! {
        a_value_shows_what_was_done_before_it {
            edges: ["counter.add"],
            claim: "a process that gets a later value of a counter sees what was done before the earlier ones",
            scenes: [|| two_count(ADDED)],
            twins: ["the Release and Acquire of the addition": || two_count(Ordering::Relaxed) => Witness::RACE],
        }
    }
}
