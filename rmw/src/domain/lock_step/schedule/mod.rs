//! Which thread of a context runs next during the context's turn, and when the turn is over. This is for lock-step
//! runs, in which waiting threads block in the context's gate until they are chosen. The usual calls for a thread are
//! `arrive` when its wait begins, `next` until that returns [`Next::Run`], and `start` when the wait returns. A thread
//! is `Waiting` in the gate, `Busy` with the work that it got, or `Away` if its wait ended before it was chosen.
//!
//! A thread with a triggered guard condition comes first, so timers fire before messages of the same step. Then comes
//! the unread endpoint with the lowest [`EndpointOrder`].
//!
//! The chosen thread is done when it waits again. It is also done when it is blocked on a mutex or a condition variable
//! while the whole process sleeps. One of the waiting threads, the *watcher*, checks for that.
//!
//! The schedule also collects [`Concerns`]: signs that the run may not be repeatable. It makes no system call. Its
//! caller passes in the time, a [`View`] of the registry, and what the kernel reports of the threads.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::sync::Weak;
use std::time::{Duration, Instant};

use shoal_registry::SlotId;
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::turn::{CHECK_PERIOD, Concern, Concerns, Turn, TurnEnd};

use super::process::{Sleep, ThreadId, ThreadSnapshot};
use super::thread::{Activity, Awaited, MAX_POLLS, Thread};
use super::view::{EndpointOrder, View};
use crate::domain::callbacks::interface::QueueDepth;

/// The shortest sleep of the watcher.
const MIN_WATCH_PERIOD: Duration = Duration::from_micros(30);

/// How long a turn stays open for a thread that may be on its way to a wait or a take. The limit is for processes with
/// a thread that never sleeps.
const THREAD_TIMEOUT: Duration = Duration::from_secs(1);

/// What a waiting thread has to do next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// End the wait, and *report* guard conditions and this endpoint to the user as ready.
    Run(Option<SlotId>),
    /// Finish the turn, because nothing is left to do.
    Finish(TurnEnd),
    /// Check whether all other threads sleep, and call [`Schedule::accept_sleepers`] with this change count.
    CheckAsleep(u64),
    /// Wait, because another thread runs.
    Wait,
}

/// An endpoint that a thread has waited for during this run.
struct Endpoint {
    order: EndpointOrder,
    queue: Option<Weak<dyn QueueDepth>>,
}

impl Endpoint {
    fn set_keeps_all(&self, on: bool) {
        if let Some(queue) = self.queue.as_ref().and_then(Weak::upgrade) {
            queue.set_keeps_all(on);
        }
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        self.set_keeps_all(false);
    }
}

/// The thread that may run, and the endpoint that it may report.
#[derive(Clone, Copy)]
struct Choice {
    thread: ThreadId,
    endpoint: Option<SlotId>,
}

/// The threads of one context during one run. Dropping it gives the subscriptions their own depth back.
pub(super) struct Schedule {
    pub(super) run: u32,
    threads: Vec<Thread>,
    endpoints: HashMap<SlotId, Endpoint>,
    /// The last turn that has begun.
    turn: Option<Turn>,
    /// No turn has ended yet, so some threads may still be on their way from an ordinary wait to the gate.
    is_first_turn: bool,
    /// The endpoints that had a waiter before the run, and whose waiter has not reached the gate yet. No thread is
    /// chosen until all have, or until [`THREAD_TIMEOUT`].
    missing_endpoints: Vec<SlotId>,
    /// The endpoints that were reported in this turn.
    reported: Vec<SlotId>,
    /// The endpoints that were marked as unread in this turn, but had nothing to report.
    declined: Vec<SlotId>,
    chosen: Option<Choice>,
    /// When the turn began, or when a thread was last chosen in it.
    chosen_at: Instant,
    watcher: Option<ThreadId>,
    /// Incremented when a thread changes its state, so that the watcher can tell that its check is stale.
    changes: u64,
    /// The value of `changes` at which the whole process was found asleep.
    asleep_at: Option<u64>,
    /// A thread was found blocked outside the gate. From then on the watcher checks without delay.
    has_seen_blocking: bool,
    /// All threads that have waited or taken during this run.
    known: HashSet<ThreadId>,
    /// The number of context switches of each thread when the run began.
    first_switches: HashMap<ThreadId, u64>,
    pub(super) concerns: Concerns,
}

impl Schedule {
    /// `threads` are the threads of the process now.
    pub(super) fn new(view: &impl View, now: Instant, run: u32, threads: &[ThreadSnapshot]) -> Schedule {
        // Wake the threads that still sleep in an ordinary wait, so that they move to the gate. The player wakes them
        // too, but one by one, and it may be preempted in between. The first turn ends as soon as all threads sleep, so
        // a thread that had not been woken yet would miss steps.
        view.wake_all_threads();
        Schedule {
            run,
            threads: Vec::new(),
            endpoints: HashMap::new(),
            turn: None,
            is_first_turn: true,
            missing_endpoints: view.spun_endpoints(),
            reported: Vec::new(),
            declined: Vec::new(),
            chosen: None,
            chosen_at: now,
            watcher: None,
            changes: 0,
            asleep_at: None,
            has_seen_blocking: false,
            known: HashSet::new(),
            first_switches: threads.iter().map(|thread| (thread.id, thread.switches)).collect(),
            concerns: Concerns::default(),
        }
    }

    pub(super) fn is_waiting(&self, id: ThreadId) -> bool {
        self.threads.iter().any(|thread| thread.id == id && thread.activity == Activity::Waiting)
    }

    pub(super) fn is_running(&self, id: ThreadId) -> bool {
        self.is_chosen(id) && self.threads.iter().any(|thread| thread.id == id && thread.activity == Activity::Busy)
    }

    fn is_chosen(&self, id: ThreadId) -> bool {
        self.chosen.is_some_and(|choice| choice.thread == id)
    }

    /// Finds a thread, or adds it. `is_worker`: a new thread takes without having waited, as in an events executor.
    fn thread(&mut self, id: ThreadId, is_worker: bool) -> &mut Thread {
        let index = self.threads.iter().position(|thread| thread.id == id).unwrap_or_else(|| {
            self.known.insert(id);
            self.threads.push(Thread::new(id, is_worker));
            self.threads.len() - 1
        });
        &mut self.threads[index]
    }

    /// A thread enters the gate. `interest` is what it waits for. A *poll* is a wait with a zero timeout.
    pub(super) fn arrive(&mut self, view: &impl View, id: ThreadId, doorbell: DoorbellId, interest: Awaited) {
        self.learn_endpoints(view, &interest);
        // An executor may move to another thread. The earlier thread then does not come back.
        let is_replaced = |other: &Thread| other.interest.slots().any(|slot| interest.has(slot));
        self.threads.retain(|other| other.id == id || other.activity != Activity::Away || !is_replaced(other));
        self.chosen.take_if(|choice| self.threads.iter().all(|thread| thread.id != choice.thread));
        let was_chosen = self.is_chosen(id);
        let thread = self.thread(id, false);
        thread.polls = if interest.is_poll { thread.polls } else { 0 };
        thread.only_polls &= interest.is_poll;
        // A chosen thread that comes back with a zero timeout stays chosen, up to `MAX_POLLS` times in a row.
        let keeps_turn =
            was_chosen && thread.activity == Activity::Busy && interest.is_poll && thread.polls < MAX_POLLS;
        thread.doorbell = Some(doorbell);
        thread.activity = Activity::Waiting;
        thread.has_sent_request = false;
        // The countdown detects a wall timer from the timeouts of the thread's successive waits.
        thread.countdown.begin_wait(interest.timed);
        thread.interest = interest;
        if thread.countdown.is_certain() {
            self.concerns.insert(Concern::WallTimer);
        }
        if keeps_turn {
            let own = self.choose(view, |thread| thread.id == id);
            self.chosen = own.or(Some(Choice { thread: id, endpoint: None }));
        } else if was_chosen {
            self.chosen = None;
        }
        self.watcher = Some(id);
        self.changes += 1;
    }

    /// Registers new endpoints, and makes their queues keep all messages until the run ends.
    fn learn_endpoints(&mut self, view: &impl View, interest: &Awaited) {
        for (slot, queue) in &interest.endpoints {
            if !self.endpoints.contains_key(slot) {
                self.endpoints.retain(|known, _| view.exists(*known));
                let endpoint = Endpoint { order: view.order(*slot).unwrap_or_default(), queue: queue.clone() };
                endpoint.set_keeps_all(true);
                self.endpoints.insert(*slot, endpoint);
            }
        }
    }

    /// Chooses the next thread if none is running, and returns what the waiting thread `id` has to do.
    pub(super) fn next(&mut self, view: &impl View, now: Instant, turn: Turn, id: ThreadId) -> Next {
        if self.turn != Some(turn) {
            self.turn = Some(turn);
            self.begin_turn(now);
        }
        let is_before_timeout = now.duration_since(self.chosen_at) < THREAD_TIMEOUT;
        self.missing_endpoints.retain(|slot| !self.endpoints.contains_key(slot) && is_before_timeout);
        if !self.missing_endpoints.is_empty() {
            return Next::Wait;
        }
        // Choose only while no thread can be working: none has work, or the watcher has found all of them asleep.
        let is_asleep = self.asleep_at == Some(self.changes);
        if self.chosen.is_none() && (is_asleep || !self.has_work_outside()) {
            self.chosen = self.choose(view, |_| true);
            match self.chosen {
                Some(choice) => self.wake_chosen(view, now, choice, id),
                // Nothing is ready. Finish the turn, unless it is worth waiting for a thread that is on its way.
                None if is_asleep || !is_before_timeout || !self.may_expect_a_thread(view) => {
                    self.is_first_turn = false;
                    return Next::Finish(if self.has_work_outside() { TurnEnd::Blocked } else { TurnEnd::Idle });
                }
                None => {}
            }
        }
        match self.chosen {
            Some(choice) if choice.thread == id => Next::Run(choice.endpoint),
            // Become the watcher if there is none. All other threads only wait.
            _ if *self.watcher.get_or_insert(id) != id => Next::Wait,
            // The watcher does not check yet. The chosen thread of a single-threaded executor returns to the gate by
            // itself, so checks would only cost time.
            Some(_) if !self.has_seen_blocking && now.duration_since(self.chosen_at) < CHECK_PERIOD / 2 => Next::Wait,
            _ => Next::CheckAsleep(self.changes),
        }
    }

    fn begin_turn(&mut self, now: Instant) {
        self.reported.clear();
        self.declined.clear();
        for thread in &mut self.threads {
            thread.polls = 0;
        }
        self.watcher = None;
        self.chosen_at = now;
    }

    /// Whether a thread outside the gate may still be handling a message or a guard condition.
    fn has_work_outside(&self) -> bool {
        // The callbacks of the context's callback thread hand messages to other threads, which may be unknown here.
        let passes_work_on = |thread: &Thread| thread.interest.calls_back && !thread.interest.endpoints.is_empty();
        self.threads.iter().any(|thread| thread.activity == Activity::Busy || passes_work_on(thread))
    }

    /// Whether an unknown thread may be on its way: to the gate at the start of the run, or to take a message that a
    /// wait has reported, as in the multi-threaded executor of rclpy.
    fn may_expect_a_thread(&self, view: &impl View) -> bool {
        self.is_first_turn || self.reported.iter().any(|slot| view.has_unread(*slot))
    }

    /// Picks a thread among those that `may_run` accepts, in the order that the module's comment gives.
    fn choose(&self, view: &impl View, may_run: impl Fn(&Thread) -> bool) -> Option<Choice> {
        let order = |slot: SlotId| self.endpoints.get(&slot).map(|endpoint| &endpoint.order);
        let threads = || self.threads.iter().filter(|thread| thread.activity != Activity::Busy && may_run(thread));
        let signalled = threads().filter(|thread| thread.has_signal(view));
        if let Some(thread) = signalled.min_by_key(|thread| thread.interest.slots().map(order).min()) {
            return Some(Choice { thread: thread.id, endpoint: None });
        }
        let endpoints = threads().flat_map(|thread| thread.interest.slots().map(|slot| (thread.id, slot)));
        let unread = endpoints.filter(|(_, slot)| view.has_unread(*slot) && !self.declined.contains(slot));
        unread.min_by_key(|(_, slot)| order(*slot)).map(|(thread, slot)| Choice { thread, endpoint: Some(slot) })
    }

    /// Wakes the chosen thread, unless it is the caller.
    fn wake_chosen(&mut self, view: &impl View, now: Instant, choice: Choice, caller: ThreadId) {
        self.chosen_at = now;
        if choice.thread != caller {
            self.changes += 1;
            self.wake_one(view, |thread| thread.id == choice.thread);
        }
    }

    fn wake_one(&self, view: &impl View, is_wanted: impl Fn(&Thread) -> bool) {
        let waiting = self.threads.iter().find(|thread| thread.activity == Activity::Waiting && is_wanted(thread));
        if let Some(doorbell) = waiting.and_then(|thread| thread.doorbell) {
            view.wake_threads(doorbell);
        }
    }

    /// The chosen thread leaves the gate to work.
    pub(super) fn start(&mut self, view: &impl View, now: Instant, id: ThreadId, endpoint: Option<SlotId>) {
        if let Some(slot) = endpoint {
            for thread in &mut self.threads {
                thread.polls = 0;
            }
            if !self.reported.contains(&slot) {
                self.reported.push(slot);
            }
        }
        self.declined.clear();
        let thread = self.thread(id, false);
        thread.polls = thread.polls.saturating_add(u8::from(thread.interest.is_poll && endpoint.is_none()));
        thread.become_busy();
        thread.countdown.end_wait(now);
        self.changes += 1;
        self.hand_over_watch(view, id);
    }

    /// The chosen thread has found nothing to report, and keeps waiting.
    pub(super) fn decline(&mut self, id: ThreadId, endpoint: Option<SlotId>, interest: Awaited) {
        self.declined.extend(endpoint);
        self.thread(id, false).interest = interest;
        self.chosen = None;
    }

    /// A thread leaves the gate with nothing to handle in this turn, for example after a timeout.
    pub(super) fn leave(&mut self, view: &impl View, now: Instant, id: ThreadId) {
        let thread = self.thread(id, false);
        thread.activity = Activity::Away;
        thread.countdown.end_wait(now);
        self.hand_over_watch(view, id);
    }

    /// If the watcher leaves the gate while checks are needed, wakes another waiting thread to take its place.
    fn hand_over_watch(&mut self, view: &impl View, leaver: ThreadId) {
        if self.watcher.is_none_or(|watcher| watcher == leaver) {
            self.watcher = None;
            if self.has_seen_blocking && self.chosen.is_some() {
                self.wake_one(view, |_| true);
            }
        }
    }

    /// A thread is about to take from an endpoint. If the endpoint has unread messages and the thread is not the
    /// running one, the thread now counts as busy, too, so that the turn waits for it.
    pub(super) fn on_take(&mut self, view: &impl View, id: ThreadId, slot: SlotId) {
        if !self.is_running(id) && self.endpoints.contains_key(&slot) && view.has_unread(slot) {
            self.thread(id, true).become_busy();
            self.changes += 1;
        }
    }

    /// A thread is about to send a request of this client, so its next timed sleep may be a wait for the response. The
    /// exception is a loop around `spin_some` that takes the response itself: it only sleeps between iterations.
    pub(super) fn on_request(&mut self, id: ThreadId, client: SlotId) {
        let has_taker = self.threads.iter().any(|other| other.id != id && other.interest.has(client));
        for thread in self.threads.iter_mut().filter(|thread| thread.id == id) {
            thread.has_sent_request |= has_taker || !thread.only_polls;
        }
    }

    /// Processes the watcher's list of sleeping threads, which it began to read at the change count `changes`. Returns
    /// true if no thread is working any more.
    pub(super) fn accept_sleepers(&mut self, changes: u64, sleepers: &[(ThreadId, Sleep)]) -> bool {
        let sleep_of = |thread: &Thread| sleepers.iter().find(|(id, _)| *id == thread.id).map(|(_, sleep)| *sleep);
        if changes != self.changes {
            return false;
        }
        for concern in self.threads.iter().filter_map(|thread| thread.concern_of(sleep_of(thread)?)) {
            self.concerns.insert(concern);
        }
        let is_done = |thread: &Thread| match thread.activity {
            Activity::Waiting => !self.is_chosen(thread.id),
            Activity::Away if !self.is_chosen(thread.id) => true,
            // A thread that is not among the sleepers has exited.
            Activity::Away | Activity::Busy => sleep_of(thread).is_none_or(|sleep| thread.is_blocked_in(sleep)),
        };
        if !self.threads.iter().all(is_done) {
            return false;
        }
        let chosen = self.chosen.take().map(|choice| choice.thread);
        self.threads.retain(|thread| match thread.activity {
            Activity::Waiting => true,
            // Forget a chosen thread that is blocked outside the gate: it will not come for its work.
            Activity::Away => chosen != Some(thread.id),
            Activity::Busy => sleep_of(thread).is_some(),
        });
        self.has_seen_blocking |= self.threads.iter().any(|thread| thread.activity == Activity::Busy);
        self.asleep_at = Some(changes);
        true
    }

    /// Checks the threads of the process at the end of a turn, for work that the run does not wait for.
    pub(super) fn inspect(&mut self, threads: &[ThreadSnapshot]) {
        // A turn with work outside the gate ends only when the whole process sleeps. So the turn also covers the work
        // of an unknown thread that has run and now waits for another thread, but not of one that runs or has a timer.
        let includes_handed_work = self.has_work_outside();
        let works_on_its_own = |thread: &ThreadSnapshot| {
            let has_run = self.first_switches.get(&thread.id) != Some(&thread.switches);
            match thread.sleep {
                None | Some(Sleep::ForTime | Sleep::ForThreadOrTimeout) => true,
                Some(Sleep::ForThread | Sleep::Unknown) => has_run && !includes_handed_work,
                Some(Sleep::Other) => has_run,
            }
        };
        if threads.iter().any(|thread| !self.known.contains(&thread.id) && works_on_its_own(thread)) {
            self.concerns.insert(Concern::OwnThread);
        }
    }

    /// At the end of the run, reports even a suspected wall timer. The timer may never have fired, so that its thread
    /// has waited too few times for certainty.
    pub(super) fn inspect_timeouts(&mut self) {
        if self.threads.iter().any(|thread| thread.countdown.is_possible()) {
            self.concerns.insert(Concern::WallTimer);
        }
    }

    /// How long the watcher sleeps after a check that found a thread still working. Long callbacks are checked less
    /// often. The watcher never sleeps as long as the other waiting threads do. With equal periods, each check could
    /// find one of them awake.
    pub(super) fn watch_period(&self, now: Instant) -> Duration {
        (now.duration_since(self.chosen_at) / 4).clamp(MIN_WATCH_PERIOD, CHECK_PERIOD / 3)
    }
}
