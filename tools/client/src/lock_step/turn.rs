//! One turn, as the player sees it, and the time limit of a step.
//!
//! In a lock-step run the player publishes a message, and then lets one context (`Member`) at a time handle its
//! messages, until none has work left. All that is one *step*. A turn is given and finished in a cell of the registry.

use std::time::{Duration, Instant};

use shoal_registry::Registry;
use shoal_rmw::tools::SlowWait;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::turn::{CHECK_PERIOD, Turn, TurnEnd};

use super::error::{Result, StepError};
use super::members::Member;

/// A longer gap between two readings of the clock means that the player was stopped, which is no fault of a node.
pub(super) const MAX_GAP: Duration = Duration::from_millis(100);

/// The time that a step has taken, and whether the caller has asked to stop.
pub(super) struct StepTimer<'a> {
    timeout: Option<Duration>,
    spent: Duration,
    counted: Instant,
    is_stopped: &'a dyn Fn() -> bool,
}

impl<'a> StepTimer<'a> {
    pub(super) fn new(timeout: Option<Duration>, is_stopped: &'a dyn Fn() -> bool) -> Self {
        StepTimer { timeout, spent: Duration::ZERO, counted: Instant::now(), is_stopped }
    }

    /// The time up to the last [`check`](Self::check).
    pub(super) fn spent(&self) -> Duration {
        self.spent
    }

    /// Adds the time since the last call. Fails with `error` after the timeout, or if the caller has asked to stop.
    pub(super) fn check(&mut self, error: impl FnOnce(Duration) -> StepError) -> Result<()> {
        let last_check = std::mem::replace(&mut self.counted, Instant::now());
        self.spent += last_check.elapsed().min(MAX_GAP);
        match self.timeout {
            _ if (self.is_stopped)() => Err(StepError::Stopped),
            Some(timeout) if self.spent > timeout => Err(error(timeout)),
            _ => Ok(()),
        }
    }
}

/// Gives the turn, wakes the threads that sleep on the futex words in the mask `doorbells`, and waits until the turn is
/// finished. `None`: the context has ended.
pub(super) fn run_turn(
    registry: &Registry,
    member: &Member,
    turn: Turn,
    doorbells: u16,
    timer: &mut StepTimer<'_>,
) -> Result<Option<TurnEnd>> {
    let Some(cell) = registry.turns().turn_cell(member.index) else { return Ok(None) };
    cell.give(turn);
    // If a blocked thread has left messages unread, wake all threads of the context: another one has to finish the
    // turn.
    registry.waker().wake_mask(member.index, if member.blocked_input().is_some() { u16::MAX } else { doorbells });
    // Spin briefly before the first sleep.
    let mut slow_wait = SlowWait::for_turn();
    slow_wait.poll(None, || cell.end_of(turn).is_some());
    loop {
        // Check the timeout after a quick turn, too. Otherwise two nodes that keep answering each other would never let
        // the step end.
        timer.check(|timeout| match member.blocked_input() {
            Some(input) => StepError::Unread(input.node.clone(), input.name.clone(), timeout),
            None => StepError::Hung(member.name(), timeout),
        })?;
        if let Some(end) = cell.end_of(turn) {
            slow_wait.end(true);
            return Ok(Some(end));
        }
        // The player's own waits do not use this doorbell, so the end of a turn wakes only this thread.
        let parked = registry.park_at(DoorbellId::CALLBACKS);
        if cell.end_of(turn).is_none() {
            parked.sleep(Some(Deadline::after(CHECK_PERIOD)));
        }
        if cell.end_of(turn).is_none() && !registry.context_runs(member.index, member.id) {
            return Ok(None);
        }
    }
}
