//! What a context reports to the player about work that a lock-step run does not control.
//!
//! | word | who writes it | content |
//! |---|---|---|
//! | `concerns` | the context | `{run:32 \| concerns:32}`: what the context has noticed in that run |
//! | `inspected` | the player | the turn at whose end the context inspects its threads |
//!
//! Each side stores its word before it gives or finishes a turn, so the release and acquire of the turn also order
//! these words. Both words contain the number of their run. So nobody has to clear them.

use super::Turn;
use crate::sync::{AtomicU64, Ordering};

/// A reason why the result of a run may be wrong. The value is its bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concern {
    /// A thread has waited for the wall clock while it had the turn.
    SleepsInTurn = 0,
    /// The time-outs of a thread's waits count down to a wall-clock time, as for a wall timer.
    WallTimer = 1,
    /// A thread that never waits or takes has run, or is sleeping until a wall-clock time.
    OwnThread = 2,
    /// A sleeping thread was assumed to be done, although the kernel did not report what it sleeps for.
    UnknownSleep = 3,
}

/// A set of concerns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Concerns(u32);

impl Concerns {
    /// Adds a concern to the set.
    pub fn insert(&mut self, concern: Concern) {
        self.0 |= 1 << concern as u32;
    }

    /// Whether the set contains the concern.
    pub fn has(self, concern: Concern) -> bool {
        self.0 & 1 << concern as u32 != 0
    }
}

/// The two words of one context.
#[derive(Clone, Copy, Debug)]
pub struct ReportCell<'a> {
    concerns: &'a AtomicU64,
    inspected: &'a AtomicU64,
}

impl<'a> ReportCell<'a> {
    /// The cell that consists of these words.
    pub fn new(concerns: &'a AtomicU64, inspected: &'a AtomicU64) -> Self {
        ReportCell { concerns, inspected }
    }

    /// For the context, before it finishes a turn.
    pub fn report(&self, turn: Turn, concerns: Concerns) {
        self.concerns.store(u64::from(turn.run()) << 32 | u64::from(concerns.0), Ordering::Relaxed);
    }

    /// For the player: what the context has reported in the run of this turn. `None`: the context has finished no turn.
    pub fn concerns(&self, turn: Turn) -> Option<Concerns> {
        let word = self.concerns.load(Ordering::Relaxed);
        (word >> 32 == u64::from(turn.run())).then_some(Concerns(word as u32))
    }

    /// For the player, before it gives the turn.
    pub fn ask_for_inspection(&self, turn: Turn) {
        self.inspected.store(turn.0, Ordering::Relaxed);
    }

    /// For the context: whether the player has asked for an inspection in this turn.
    pub fn is_inspection_requested(&self, turn: Turn) -> bool {
        self.inspected.load(Ordering::Relaxed) == turn.0
    }
}
