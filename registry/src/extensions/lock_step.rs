//! What a lock-step run keeps in the registry: a turn cell in each context entry, and the lock of its player. In such a
//! run one process, the *player*, lets one context work at a time. A *turn cell* is two words: the turn that the player
//! has given, and the turn that the context has finished.
//!
//! [`shoal_shm::turn`] has the protocol. The player locks one byte of the lock file. So a domain has at most one run,
//! and the kernel tells the other contexts when the player has died.

use crate::diagnostics::observer::{ContextLife, ContextView, Observer};
use crate::layout::{LOCK, MAX_CONTEXTS};
use crate::registry::Registry;
use crate::wakeup::waker::Waker;
use shoal_shm::lock::LockFile;
use shoal_shm::turn::{ReportCell, TurnCell};
use std::io;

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

/// A context's access to the turn cells and to the player's lock.
#[derive(Clone, Copy)]
pub struct Turns<'a> {
    registry: &'a Registry,
}

impl<'a> Turns<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// Whether this context is in a lock-step run, or has still to clean up after one. One load of shared memory.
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

    /// Ends the run for every context that is in one, also if an earlier player has begun that run.
    pub fn end_lock_step(self, _: &PlayerLock) {
        for ctx in 0..self.registry.map.header().contexts_high() as u16 {
            if self.turn_cell(ctx).is_some_and(|cell| cell.end_run()) {
                Waker::after_fence(self.registry.graph()).wake(ctx);
            }
        }
    }
}
