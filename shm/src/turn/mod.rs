//! Turns of a lock-step run: how one process, the player, lets one other context work at a time.
//!
//! Each context has a [`TurnCell`] of two words.
//!
//! | word | who writes it | content |
//! |---|---|---|
//! | `given` | the player | 0: the context is in no run. `ENDED`: its run is over. Otherwise its newest [`Turn`] |
//! | `finished` | the context | the last turn that the context has finished, and in bit 0 whether a thread is blocked |
//!
//! # Rules
//! 1. The player gives a turn, wakes the context, and waits until `finished` names that turn. Only then does it publish
//!    again, or give a turn to any context.
//! 2. A turn is open while the two words differ. The context hands messages to its user only during an open turn.
//! 3. The context sees all that was published before its turn was given. The player sees all that the context published
//!    before it finished. So the turns of a run form one sequence, and the unread marks that the player reads between
//!    two turns are exact.
//! 4. The player ends a run by storing `ENDED`. The context then undoes what it changed for the run, and only after
//!    that clears `given`. So a single load of `given` is enough for the context to rule out any lock-step work.
//! 5. The context also clears `given` when the player is dead. It clears by compare-and-swap, so it cannot erase a turn
//!    that the next player has given.
//!
//! A [`ReportCell`] beside the turn cell carries what the context has noticed about its own threads.
//!
//! # When a process dies
//! Each change is one store. A dead player leaves turns in the cells, and each context clears its own (rule 5). A dead
//! context leaves a turn open, and the player, which checks whether the context lives, ends the run.

#[cfg(test)]
mod models;
mod report;

pub use report::{Concern, Concerns, ReportCell};

use std::time::Duration;

use crate::crash_point;
use crate::sync::{AtomicU64, Ordering};

/// The longest sleep during a run. After it, the player and the contexts check whether the other side is alive.
pub const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// The value of `given` after a run. No turn has this value, because bit 0 of a turn is clear.
const ENDED: u64 = 1;

/// The bit of `finished` that stands for [`TurnEnd::Blocked`].
const BLOCKED: u64 = 1;

/// The turn number 1 in its position in a [`Turn`], above bit 0.
const NUMBER_ONE: u64 = 2;
const NUMBER_BITS: u32 = 20;
const NUMBER_MASK: u64 = (1 << NUMBER_BITS) - 1;
const PLAYER_MASK: u64 = (1 << 12) - 1;

/// The memory orders of the protocol. A loom model overrides one of them with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(turn.give): Release: what the player and earlier turns have published comes before the turn. Pairs with
    // `given`.
    const GIVE: Ordering = Ordering::Release;
    // ORDERING(turn.finish): Release: what the context has published and taken comes before the end of its turn. Pairs
    // with `end_of`.
    const FINISH: Ordering = Ordering::Release;

    /// Clears `given` if it still has the value `seen`.
    fn clear(given: &AtomicU64, seen: u64) {
        // This fails if a new player has given a turn. That turn has to stay.
        let _ = given.compare_exchange(seen, 0, Ordering::Relaxed, Ordering::Relaxed);
    }
}

struct Full;
impl Strength for Full {}

/// One turn of one context: `{run:32 | the player's context index:12 | number:19 | 0:1}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn(u64);

impl Turn {
    /// The first turn of a run. `run` has to differ from the number of the previous run.
    pub fn first(run: u32, player: u16) -> Turn {
        Turn(u64::from(run) << 32 | (u64::from(player) & PLAYER_MASK) << NUMBER_BITS | NUMBER_ONE)
    }

    /// The turn after this one. Numbers wrap around and skip 0: a turn only has to differ from the previous turn.
    #[must_use]
    pub fn next(self) -> Turn {
        let number = (self.0.wrapping_add(NUMBER_ONE) & NUMBER_MASK).max(NUMBER_ONE);
        Turn(self.0 & !NUMBER_MASK | number)
    }

    /// The run that the turn belongs to.
    pub fn run(self) -> u32 {
        (self.0 >> 32) as u32
    }

    /// The index of the player's context.
    pub fn player(self) -> u16 {
        (self.0 >> NUMBER_BITS & PLAYER_MASK) as u16
    }
}

/// The state in which a context has finished its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TurnEnd {
    /// Every thread that worked is back in a wait.
    Idle,
    /// A thread sleeps somewhere else, and may be in the middle of a callback.
    Blocked,
}

/// The value of the word `given`, as a context has read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Given(u64);

impl Given {
    /// The newest turn of the context. `None`: the context is in no run, or the run has ended.
    pub fn turn(self) -> Option<Turn> {
        (self.0 != 0 && self.0 & ENDED == 0).then_some(Turn(self.0))
    }
}

/// The two words of one context. Both start as zero.
#[derive(Clone, Copy, Debug)]
pub struct TurnCell<'a> {
    given: &'a AtomicU64,
    finished: &'a AtomicU64,
}

impl<'a> TurnCell<'a> {
    /// The cell that consists of these words.
    #[inline]
    pub fn new(given: &'a AtomicU64, finished: &'a AtomicU64) -> Self {
        TurnCell { given, finished }
    }

    /// Whether the context is in a run, or still has to clean up after one. One load.
    #[inline]
    pub fn is_set(&self) -> bool {
        self.given.load(Ordering::Relaxed) != 0
    }

    /// For the player: opens a turn. The caller wakes the context afterwards.
    pub fn give(&self, turn: Turn) {
        self.give_with::<Full>(turn);
    }

    fn give_with<S: Strength>(&self, turn: Turn) {
        self.given.store(turn.0, S::GIVE);
        crash_point!("turn.given");
    }

    /// How the context has finished this turn. `None`: the turn is still open.
    pub fn end_of(&self, turn: Turn) -> Option<TurnEnd> {
        // ORDERING(turn.finish): Acquire; pairs with `finish`.
        let finished = self.finished.load(Ordering::Acquire);
        let end = if finished & BLOCKED == 0 { TurnEnd::Idle } else { TurnEnd::Blocked };
        (finished & !BLOCKED == turn.0).then_some(end)
    }

    /// For the player: ends the run for this context. Returns whether it was in a run. If so, the caller must wake it.
    pub fn end_run(&self) -> bool {
        let is_set = self.is_set();
        if is_set {
            self.given.store(ENDED, Ordering::Relaxed);
            crash_point!("turn.run_ended");
        }
        is_set
    }

    /// For the context: what the player has stored.
    pub fn given(&self) -> Given {
        // ORDERING(turn.give): Acquire; pairs with `give`.
        Given(self.given.load(Ordering::Acquire))
    }

    /// For the context: closes its turn. The caller wakes the player afterwards.
    pub fn finish(&self, turn: Turn, end: TurnEnd) {
        self.finish_with::<Full>(turn, end);
    }

    fn finish_with<S: Strength>(&self, turn: Turn, end: TurnEnd) {
        self.finished.store(turn.0 | if end == TurnEnd::Blocked { BLOCKED } else { 0 }, S::FINISH);
        crash_point!("turn.finished");
    }

    /// For the context: leaves a run that has ended, or whose player is dead. `seen` is what the context read before it
    /// found that out.
    pub fn leave_run(&self, seen: Given) {
        Full::clear(self.given, seen.0);
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn each_turn_differs_from_the_previous_one_and_keeps_its_run_and_player() {
        let mut turn = Turn::first(u32::MAX, 4095);
        for _ in 0..1 << NUMBER_BITS {
            let previous = turn;
            turn = turn.next();
            assert_ne!(turn, previous);
            assert_eq!((Given(turn.0).turn(), turn.run(), turn.player()), (Some(turn), u32::MAX, 4095));
        }
    }
}
