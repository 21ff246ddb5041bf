//! The gate of a context: where its threads wait during a lock-step run until the schedule chooses them. Such a run
//! lets one thread of the domain work at a time. The player gives each context turns, in which the context may handle
//! messages. The gate does the locking, sleeping and system calls; the [`Schedule`] makes the decisions.
//!
//! The context and the player communicate through two cells in shared memory. In the *turn cell*, the player opens a
//! turn and the context marks it as finished. In the *report cell*, the context lists signs that the run may not be
//! repeatable (*concerns*), and the player can request an inspection of the context's threads.

use std::time::{Duration, Instant};

use shoal_registry::{Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::Mutex;
use shoal_shm::turn::{CHECK_PERIOD, Turn, TurnEnd};

use super::process::{Sleep, ThreadId, all_asleep, other_threads, this_thread, user_threads};
use super::schedule::{Next, Schedule};
use super::thread::Awaited;
use crate::domain::wakeup::adaptive_spin::{self, SlowWait};

/// How often a context checks `/proc` for threads that work outside the run's control. The player requests one more
/// inspection at the end of the run.
const INSPECTION_PERIOD: Duration = Duration::from_secs(1);

/// Which ready items a wait may return to its caller.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The thread is chosen to run. It may report this endpoint, and everything that is not an endpoint.
    Turn(Option<SlotId>),
    /// No turn is open. The thread may report only what does not depend on the run, such as the guard condition of
    /// Ctrl-C.
    BetweenTurns,
}

/// A thread's wait, as the gate sees it. The gate calls `interest` and `collect` with its lock held.
pub(crate) trait Waiter {
    /// What the wait returns to its caller.
    type Found;

    /// The doorbell on which the thread sleeps.
    fn doorbell(&self) -> DoorbellId;
    fn deadline(&self) -> Option<Instant>;
    /// What the thread waits for.
    fn interest(&self) -> Awaited;
    /// Whether the thread has to leave the gate at once, for example after a shutdown.
    fn must_leave(&self) -> bool;
    /// Reports and consumes what is ready within the scope.
    fn collect(&mut self, scope: Scope) -> Option<Self::Found>;
}

/// Why a thread has left the gate.
pub(crate) enum GateResult<T> {
    Found(T),
    TimedOut,
    /// The run is over, or the waiter had to leave. The caller continues with an ordinary wait.
    Released,
}

/// How a context and the calling thread relate to lock-step runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepState {
    /// The context has not been in a run.
    Free,
    /// The context is in a run, and the thread should not take messages before its next wait.
    Held,
    /// The thread has the turn: no other thread of the run works until this thread waits again.
    Running,
    /// The context was in a run, and that run is over.
    Ended,
}

/// Blocks the threads of one context during a run. Outside a run, no wait or take accesses it.
#[derive(Default)]
pub(crate) struct Gate(Mutex<State>);

#[derive(Default)]
struct State {
    schedule: Option<Schedule>,
    /// When the player was last found alive.
    player_seen: Option<Instant>,
    has_run: bool,
    /// When the threads of the process were last listed.
    inspected: Option<Instant>,
    /// The other threads of the process when the context's first node was created. One of them may be the thread that
    /// ROS starts to flush its log, whose periodic wake-ups an inspection must not report as a concern.
    early_threads: Option<Vec<ThreadId>>,
}

impl State {
    /// The schedule of the current run, and the newest turn. Leaves the run if it has ended or its player is dead.
    fn current(&mut self, registry: &Registry) -> Option<(&mut Schedule, Turn)> {
        let cell = registry.own_turn_cell()?;
        let given = cell.given();
        self.schedule.take_if(|schedule| given.turn().map(Turn::run) != Some(schedule.run));
        let Some(turn) = given.turn().filter(|_| self.has_player(registry)) else {
            self.schedule = None;
            cell.leave_run(given);
            return None;
        };
        self.has_run = true;
        let schedule = self.schedule.get_or_insert_with(|| {
            let now = *self.inspected.insert(Instant::now());
            Schedule::new(registry, now, turn.run(), &user_threads(&[]))
        });
        Some((schedule, turn))
    }

    /// Closes the turn and wakes the player. Also reports the concerns, after an inspection if one is due.
    fn finish(&mut self, registry: &Registry, now: Instant, turn: Turn, end: TurnEnd) {
        let report = registry.turns().report_cell(registry.context_index());
        let (Some(schedule), Some(cell), Some(report)) = (&mut self.schedule, registry.own_turn_cell(), report) else {
            return;
        };
        // The player requests an inspection only at the end of the run.
        let is_end_of_run = report.is_inspection_requested(turn);
        if is_end_of_run || self.inspected.is_none_or(|at| now.duration_since(at) >= INSPECTION_PERIOD) {
            self.inspected = Some(now);
            schedule.inspect(&user_threads(self.early_threads.as_deref().unwrap_or_default()));
        }
        if is_end_of_run {
            schedule.inspect_timeouts();
        }
        report.report(turn, schedule.concerns);
        cell.finish(turn, end);
        registry.waker().wake_mask(turn.player(), DoorbellId::CALLBACKS.name());
    }

    fn has_player(&mut self, registry: &Registry) -> bool {
        let is_recent = self.player_seen.is_some_and(|seen| seen.elapsed() < CHECK_PERIOD / 2);
        if self.schedule.is_none() || !is_recent {
            self.player_seen = registry.turns().has_player().then(Instant::now);
        }
        self.player_seen.is_some()
    }
}

enum Attempt<T> {
    Leave(GateResult<T>),
    /// Try again after a wake-up, or after this time.
    Sleep(Duration),
}

/// The result of checking in `/proc` whether all other threads of the process sleep.
enum SleepCheck {
    SomeAwake,
    /// Has the schedule's change count from before the check, to detect an outdated result, and the sleeping threads.
    AllAsleep(u64, Vec<(ThreadId, Sleep)>),
}

impl Gate {
    /// Waits until the waiter has something to report within its scope, or until it times out.
    pub(crate) fn pass<W: Waiter>(&self, registry: &Registry, waiter: &mut W) -> GateResult<W::Found> {
        let mut parked = None;
        let mut slow_wait = None;
        loop {
            let max_sleep = match self.try_pass(registry, waiter) {
                Attempt::Sleep(max_sleep) => max_sleep,
                Attempt::Leave(passed) => {
                    adaptive_spin::end_wait(slow_wait, matches!(passed, GateResult::Found(_)));
                    return passed;
                }
            };
            let left = waiter.deadline().map_or(max_sleep, |end| end.saturating_duration_since(Instant::now()));
            let may_poll = slow_wait.is_none() && !has_open_turn(registry);
            match parked.take() {
                None => {
                    // Before the first sleep, poll briefly for the next turn.
                    let has_turn =
                        may_poll && slow_wait.insert(SlowWait::for_turn()).poll(None, || has_open_turn(registry));
                    if !has_turn {
                        // Park, and try once more before sleeping, so that any later change wakes the thread.
                        parked = Some(registry.park_at(waiter.doorbell()));
                    }
                }
                Some(parked) => drop(parked.sleep(Some(Deadline::after(left.min(max_sleep))))),
            }
        }
    }

    /// Does what the schedule asks of this thread, until the thread may leave the gate or has to sleep. Before a turn
    /// ends, the schedule may ask for a check that all other threads sleep, because a callback may still be running.
    fn try_pass<W: Waiter>(&self, registry: &Registry, waiter: &mut W) -> Attempt<W::Found> {
        let id = this_thread();
        // The result of that check, if the previous iteration has made one.
        let mut sleep_check = None;
        loop {
            let must_leave = waiter.must_leave();
            let mut state = self.0.lock();
            let Some((schedule, turn)) = state.current(registry) else { return Attempt::Leave(GateResult::Released) };
            let now = Instant::now();
            if must_leave {
                schedule.leave(registry, now, id);
                return Attempt::Leave(GateResult::Released);
            }
            if !schedule.is_waiting(id) {
                schedule.arrive(registry, id, waiter.doorbell(), waiter.interest());
            }
            let is_any_thread_working = match sleep_check.take() {
                Some(SleepCheck::AllAsleep(changes, sleepers)) => !schedule.accept_sleepers(changes, &sleepers),
                Some(SleepCheck::SomeAwake) => true,
                None => false,
            };
            let has_timed_out = waiter.deadline().is_some_and(|end| end <= now);
            let is_turn_open = registry.own_turn_cell().is_some_and(|cell| cell.end_of(turn).is_none());
            let next = if is_turn_open {
                schedule.next(registry, now, turn, id)
            } else if let Some(found) = waiter.collect(Scope::BetweenTurns) {
                schedule.leave(registry, now, id);
                return Attempt::Leave(GateResult::Found(found));
            } else {
                Next::Wait
            };
            let max_sleep = match next {
                Next::Run(endpoint) => {
                    let found = waiter.collect(Scope::Turn(endpoint));
                    // A wait that times out in its turn keeps the turn, because the caller may have a timer to run.
                    if found.is_none() && (endpoint.is_some() || !has_timed_out) {
                        schedule.decline(id, endpoint, waiter.interest());
                        continue;
                    }
                    schedule.start(registry, now, id, endpoint);
                    return Attempt::Leave(found.map_or(GateResult::TimedOut, GateResult::Found));
                }
                Next::Finish(end) => {
                    state.finish(registry, now, turn, end);
                    continue;
                }
                Next::CheckAsleep(_) if is_any_thread_working => schedule.watch_period(now),
                Next::CheckAsleep(changes) => {
                    // Unlock first: a thread that is blocked on this lock would count as asleep.
                    drop(state);
                    sleep_check =
                        Some(all_asleep().map_or(SleepCheck::SomeAwake, |all| SleepCheck::AllAsleep(changes, all)));
                    continue;
                }
                Next::Wait => CHECK_PERIOD,
            };
            if has_timed_out {
                schedule.leave(registry, now, id);
                return Attempt::Leave(GateResult::TimedOut);
            }
            return Attempt::Sleep(max_sleep);
        }
    }

    /// Records the other threads of the process, if this is the context's first node.
    pub(crate) fn on_node_created(&self) {
        self.0.lock().early_threads.get_or_insert_with(|| other_threads().unwrap_or_default());
    }

    /// The calling thread is about to take from this endpoint. It holds no lock of the endpoint.
    #[cold]
    pub(crate) fn on_take(&self, registry: &Registry, slot: SlotId) {
        if let Some((schedule, _)) = self.0.lock().current(registry) {
            schedule.on_take(registry, this_thread(), slot);
        }
    }

    /// The calling thread is about to send a request of this client.
    #[cold]
    pub(crate) fn on_request(&self, registry: &Registry, client: SlotId) {
        if let Some((schedule, _)) = self.0.lock().current(registry) {
            schedule.on_request(this_thread(), client);
        }
    }

    pub(crate) fn step_state(&self, registry: &Registry) -> StepState {
        let mut state = self.0.lock();
        match state.current(registry).map(|(schedule, _)| schedule.is_running(this_thread())) {
            Some(true) => StepState::Running,
            Some(false) => StepState::Held,
            None if state.has_run => StepState::Ended,
            None => StepState::Free,
        }
    }
}

fn has_open_turn(registry: &Registry) -> bool {
    registry.own_turn_cell().is_some_and(|cell| cell.given().turn().is_some_and(|turn| cell.end_of(turn).is_none()))
}
