//! Which thread of a context runs next during the context's turn, and when the turn is over. This is part of a
//! lock-step run, in which contexts take *turns* to handle messages. Waiting threads are held in the context's *gate*
//! until they are chosen.
//!
//! A thread with a triggered guard condition comes first, so timers fire before messages of the same step. Then comes
//! the unread endpoint with the lowest [`Rank`].
//!
//! The chosen thread is done when it waits again. It is also done when it is blocked on a mutex or a condition variable
//! while the whole process sleeps. One of the waiting threads, the *watcher*, checks for that.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use shoal_registry::{Kind, Registry, SlotId};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::turn::{Turn, TurnEnd};
use shoal_shm::wait::Trigger;

use super::threads::{Sleep, ThreadId};
use crate::domain::callbacks::QueueDepth;
use crate::domain::marks::is_drained;

/// The longest sleep during a run. After it, the process that gives the turns and the contexts check whether the other
/// side is alive.
pub(super) const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// The shortest sleep of the watcher.
const SHORTEST_WATCH: Duration = Duration::from_micros(30);

/// How long a turn stays open for a thread that may be on its way to a wait or a take. The limit is for processes with
/// a thread that never sleeps.
const PATIENCE: Duration = Duration::from_secs(1);

/// How many waits in a row with a timeout of zero and no message keep a thread's turn. `rcl` waits like that when a
/// timer is due, and the timer belongs to the turn. A loop around `spin_some` always waits like that, and has to give
/// up the turn.
const MOST_POLLS: u8 = 2;

/// What a thread waits for.
#[derive(Default)]
pub(crate) struct Interest {
    /// Subscriptions, services and clients. Subscriptions come with their queue, which then keeps all messages.
    pub(crate) endpoints: Vec<(SlotId, Option<Weak<dyn QueueDepth>>)>,
    /// The user's guard conditions.
    pub(crate) triggers: Vec<Arc<Trigger>>,
    /// If the thread waits for the graph: the last value of the graph's change counter that the thread has seen.
    pub(crate) graph: Option<u64>,
    /// The wait has a timeout of zero.
    pub(crate) is_poll: bool,
    /// The thread calls callbacks, which pass the work on to other threads.
    pub(crate) calls_back: bool,
}

impl Interest {
    fn slots(&self) -> impl Iterator<Item = SlotId> + '_ {
        self.endpoints.iter().map(|(slot, _)| *slot)
    }
}

/// What a waiting thread has to do next.
pub(super) enum Next {
    /// Report guard conditions and this endpoint to the user.
    Run(Option<SlotId>),
    /// Wait, because no turn is open.
    BetweenTurns,
    /// Check whether all other threads sleep, and call [`Schedule::accept_sleepers`] with this number of changes.
    Watch(u64),
    /// Wait, because another thread runs.
    Hold,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    /// The thread is in the gate.
    Waiting,
    /// The thread's wait ended before the thread was chosen, for example by a timeout. The thread can still be chosen
    /// for what it waited for.
    Away,
    /// The thread was chosen or has taken a message, and has not waited again.
    Busy,
}

struct Thread {
    id: ThreadId,
    doorbell: Option<DoorbellId>,
    activity: Activity,
    interest: Interest,
    /// The thread took its first message without having waited in the gate, as the threads of an events executor do.
    is_worker: bool,
    /// The thread has sent a request since its last wait, and may sleep until another thread has taken the response.
    has_sent_request: bool,
    /// All waits of the thread in this run had a timeout of zero, as in a loop around `spin_some`.
    only_polls: bool,
    /// See [`MOST_POLLS`].
    polls: u8,
}

impl Thread {
    fn new(id: ThreadId, is_worker: bool) -> Thread {
        let (activity, interest) = (Activity::Away, Interest::default());
        Thread {
            id,
            doorbell: None,
            activity,
            interest,
            is_worker,
            has_sent_request: false,
            only_polls: true,
            polls: 0,
        }
    }

    fn has_signal(&self, registry: &Registry) -> bool {
        let is_triggered = self.interest.triggers.iter().any(|trigger| trigger.is_set());
        let has_graph_change = self.interest.graph.is_some_and(|known| known != registry.graph_generation());
        self.polls < MOST_POLLS && (is_triggered || has_graph_change)
    }

    /// Whether a thread that sleeps like this outside the gate has nothing to do until another thread acts.
    fn is_blocked_in(&self, sleep: Sleep) -> bool {
        let expects_wake_up = self.is_worker || (self.has_sent_request && self.activity == Activity::Busy);
        sleep == Sleep::ForThread || (sleep == Sleep::ForThreadOrTimeout && expects_wake_up)
    }
}

/// The order of a context's endpoints. `/clock` comes first, so a node handles each message at the current time.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_not_clock: bool,
    name: String,
    /// Namespace and name.
    node: (String, String),
    /// The order of creation.
    number: u32,
}

impl Rank {
    fn of(registry: &Registry, slot: SlotId) -> Option<Rank> {
        let endpoint = registry.detail(slot)?;
        let node = registry.detail(endpoint.node?)?;
        let (is_not_clock, node) = (endpoint.name != "/clock", (node.type_name, node.name));
        Some(Rank { is_not_clock, name: endpoint.name, node, number: endpoint.endpoint })
    }
}

/// An endpoint that a thread has waited for during this run.
struct Endpoint {
    rank: Rank,
    queue: Option<Weak<dyn QueueDepth>>,
}

impl Endpoint {
    fn set_keeps_all(&self, on: bool) {
        self.queue.iter().filter_map(Weak::upgrade).for_each(|queue| queue.set_keeps_all(on));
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
    /// No turn has ended yet, so some waiting threads may not have reached the gate.
    is_first_turn: bool,
    /// The endpoints that a thread waited for before the run, but not yet in the gate. No thread runs until then.
    awaited: Vec<SlotId>,
    /// The endpoints that were reported in this turn.
    reported: Vec<SlotId>,
    /// The endpoints that were marked as unread in this turn, but had nothing to report.
    declined: Vec<SlotId>,
    chosen: Option<Choice>,
    chosen_at: Instant,
    watcher: Option<ThreadId>,
    /// Counts what the threads do, so that the watcher notices what happened during its check.
    changes: u64,
    /// The value of `changes` at which the whole process was found asleep.
    asleep_at: Option<u64>,
    /// A thread was found blocked outside the gate. From then on the watcher checks without delay.
    has_seen_blocking: bool,
}

impl Schedule {
    pub(super) fn new(registry: &Registry, run: u32) -> Schedule {
        Schedule {
            run,
            threads: Vec::new(),
            endpoints: HashMap::new(),
            turn: None,
            is_first_turn: true,
            awaited: spun_endpoints(registry),
            reported: Vec::new(),
            declined: Vec::new(),
            chosen: None,
            chosen_at: Instant::now(),
            watcher: None,
            changes: 0,
            asleep_at: None,
            has_seen_blocking: false,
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

    /// Finds a thread, or adds it.
    fn thread(&mut self, id: ThreadId, is_worker: bool) -> &mut Thread {
        let index = self.threads.iter().position(|thread| thread.id == id).unwrap_or_else(|| {
            self.threads.push(Thread::new(id, is_worker));
            self.threads.len() - 1
        });
        &mut self.threads[index]
    }

    /// A thread enters the gate.
    pub(super) fn arrive(&mut self, registry: &Registry, id: ThreadId, doorbell: DoorbellId, interest: Interest) {
        self.learn_endpoints(registry, &interest);
        // An executor may move to another thread. The earlier thread then does not come back.
        let is_replaced = |other: &Thread| other.interest.slots().any(|slot| interest.slots().any(|own| own == slot));
        self.threads.retain(|other| other.id == id || other.activity != Activity::Away || !is_replaced(other));
        self.chosen.take_if(|choice| self.threads.iter().all(|thread| thread.id != choice.thread));
        let was_chosen = self.is_chosen(id);
        let thread = self.thread(id, false);
        thread.polls = if interest.is_poll { thread.polls } else { 0 };
        thread.only_polls &= interest.is_poll;
        let keeps_turn =
            was_chosen && thread.activity == Activity::Busy && interest.is_poll && thread.polls < MOST_POLLS;
        (thread.doorbell, thread.activity, thread.has_sent_request) = (Some(doorbell), Activity::Waiting, false);
        thread.interest = interest;
        if keeps_turn {
            let own = self.choose(registry, |thread| thread.id == id);
            self.chosen = own.or(Some(Choice { thread: id, endpoint: None }));
        } else if was_chosen {
            self.chosen = None;
        }
        self.watcher = Some(id);
        self.changes += 1;
    }

    fn learn_endpoints(&mut self, registry: &Registry, interest: &Interest) {
        for (slot, queue) in &interest.endpoints {
            if !self.endpoints.contains_key(slot) {
                self.endpoints.retain(|known, _| registry.slot_state(*known).is_some());
                let endpoint = Endpoint { rank: Rank::of(registry, *slot).unwrap_or_default(), queue: queue.clone() };
                endpoint.set_keeps_all(true);
                self.endpoints.insert(*slot, endpoint);
            }
        }
    }

    /// Moves the open turn on as far as possible, and returns what the waiting thread `id` has to do.
    pub(super) fn next(&mut self, registry: &Registry, turn: Turn, id: ThreadId) -> Next {
        let Some(cell) = registry.own_turn_cell().filter(|cell| cell.end_of(turn).is_none()) else {
            return Next::BetweenTurns;
        };
        if self.turn.replace(turn) != Some(turn) {
            self.begin_turn();
        }
        self.awaited.retain(|slot| !self.endpoints.contains_key(slot) && self.chosen_at.elapsed() < PATIENCE);
        if !self.awaited.is_empty() {
            return Next::Hold;
        }
        let is_asleep = self.asleep_at == Some(self.changes);
        if self.chosen.is_none() && (is_asleep || !self.has_work_outside()) {
            self.chosen = self.choose(registry, |_| true);
            match self.chosen {
                Some(choice) => self.call(registry, choice, id),
                None if is_asleep || !self.may_expect_a_thread(registry) => {
                    self.is_first_turn = false;
                    cell.finish(turn, if self.has_work_outside() { TurnEnd::Blocked } else { TurnEnd::Idle });
                    registry.waker().wake_named(turn.player(), DoorbellId::CALLBACKS.name());
                    return Next::BetweenTurns;
                }
                None => {}
            }
        }
        match self.chosen {
            Some(choice) if choice.thread == id => Next::Run(choice.endpoint),
            _ if *self.watcher.get_or_insert(id) != id => Next::Hold,
            // The watcher does not check yet. The chosen thread of a single-threaded executor returns to the gate by
            // itself, so checks would only cost time.
            Some(_) if !self.has_seen_blocking && self.chosen_at.elapsed() < CHECK_PERIOD / 2 => Next::Hold,
            _ => Next::Watch(self.changes),
        }
    }

    fn begin_turn(&mut self) {
        self.reported.clear();
        self.declined.clear();
        self.threads.iter_mut().for_each(|thread| thread.polls = 0);
        (self.watcher, self.chosen_at) = (None, Instant::now());
    }

    /// Whether a thread outside the gate may still be handling a message or a guard condition.
    fn has_work_outside(&self) -> bool {
        let passes_work_on = |thread: &Thread| thread.interest.calls_back && !thread.interest.endpoints.is_empty();
        self.threads.iter().any(|thread| thread.activity == Activity::Busy || passes_work_on(thread))
    }

    /// Whether an unknown thread may be on its way: to the gate at the start of the run, or to take a message that a
    /// wait has reported, as in the multi-threaded executor of rclpy.
    fn may_expect_a_thread(&self, registry: &Registry) -> bool {
        let is_untaken = self.reported.iter().any(|slot| has_unread(registry, *slot));
        (self.is_first_turn || is_untaken) && self.chosen_at.elapsed() < PATIENCE
    }

    fn choose(&self, registry: &Registry, may_run: impl Fn(&Thread) -> bool) -> Option<Choice> {
        let rank = |slot: SlotId| self.endpoints.get(&slot).map(|endpoint| &endpoint.rank);
        let threads = || self.threads.iter().filter(|thread| thread.activity != Activity::Busy && may_run(thread));
        let signalled = threads().filter(|thread| thread.has_signal(registry));
        if let Some(thread) = signalled.min_by_key(|thread| thread.interest.slots().map(rank).min()) {
            return Some(Choice { thread: thread.id, endpoint: None });
        }
        let endpoints = threads().flat_map(|thread| thread.interest.slots().map(|slot| (thread.id, slot)));
        let unread = endpoints.filter(|(_, slot)| has_unread(registry, *slot) && !self.declined.contains(slot));
        unread.min_by_key(|(_, slot)| rank(*slot)).map(|(thread, slot)| Choice { thread, endpoint: Some(slot) })
    }

    /// Wakes the chosen thread, unless it is the caller.
    fn call(&mut self, registry: &Registry, choice: Choice, caller: ThreadId) {
        self.chosen_at = Instant::now();
        if choice.thread != caller {
            self.changes += 1;
            self.wake_one(registry, |thread| thread.id == choice.thread);
        }
    }

    fn wake_one(&self, registry: &Registry, is_wanted: impl Fn(&Thread) -> bool) {
        let waiting = self.threads.iter().find(|thread| thread.activity == Activity::Waiting && is_wanted(thread));
        if let Some(doorbell) = waiting.and_then(|thread| thread.doorbell) {
            registry.doorbell().at(doorbell).wake();
        }
    }

    /// The chosen thread leaves the gate to work.
    pub(super) fn start(&mut self, registry: &Registry, id: ThreadId, endpoint: Option<SlotId>) {
        if let Some(slot) = endpoint {
            self.threads.iter_mut().for_each(|thread| thread.polls = 0);
            if !self.reported.contains(&slot) {
                self.reported.push(slot);
            }
        }
        self.declined.clear();
        let thread = self.thread(id, false);
        thread.polls = thread.polls.saturating_add(u8::from(thread.interest.is_poll && endpoint.is_none()));
        (thread.activity, thread.interest) = (Activity::Busy, Interest::default());
        self.changes += 1;
        self.hand_over_watch(registry, id);
    }

    /// The chosen thread has found nothing to report, and waits on.
    pub(super) fn decline(&mut self, id: ThreadId, endpoint: Option<SlotId>, interest: Interest) {
        self.declined.extend(endpoint);
        self.thread(id, false).interest = interest;
        self.chosen = None;
    }

    /// A thread leaves the gate with nothing to handle in this turn, for example after a timeout.
    pub(super) fn leave(&mut self, registry: &Registry, id: ThreadId) {
        self.thread(id, false).activity = Activity::Away;
        self.hand_over_watch(registry, id);
    }

    fn hand_over_watch(&mut self, registry: &Registry, leaver: ThreadId) {
        if self.watcher.is_none_or(|watcher| watcher == leaver) {
            self.watcher = None;
            if self.has_seen_blocking && self.chosen.is_some() {
                self.wake_one(registry, |_| true);
            }
        }
    }

    /// A thread is about to take from an endpoint. If the endpoint has unread messages and the thread is not the
    /// running one, the thread now counts as busy, too, so that the turn waits for it.
    pub(super) fn note_take(&mut self, registry: &Registry, id: ThreadId, slot: SlotId) {
        if !self.is_running(id) && self.endpoints.contains_key(&slot) && has_unread(registry, slot) {
            let thread = self.thread(id, true);
            (thread.activity, thread.interest) = (Activity::Busy, Interest::default());
            self.changes += 1;
        }
    }

    /// A thread is about to send a request of this client. A loop around `spin_some` sleeps between its rounds, and
    /// takes the response itself unless another thread waits for the client.
    pub(super) fn note_request(&mut self, id: ThreadId, client: SlotId) {
        let has_taker = self.threads.iter().any(|other| other.id != id && other.interest.slots().any(|s| s == client));
        for thread in self.threads.iter_mut().filter(|thread| thread.id == id) {
            thread.has_sent_request |= has_taker || !thread.only_polls;
        }
    }

    /// Takes the result of the watcher's check, which began at `changes`. True: no thread works any more.
    pub(super) fn accept_sleepers(&mut self, changes: u64, sleepers: &[(ThreadId, Sleep)]) -> bool {
        let sleep_of = |thread: &Thread| sleepers.iter().find(|(id, _)| *id == thread.id).map(|(_, sleep)| *sleep);
        let is_done = |thread: &Thread| match (thread.activity, self.is_chosen(thread.id)) {
            (Activity::Waiting, is_chosen) => !is_chosen,
            (Activity::Away, false) => true,
            // A thread that is not among the sleepers has ended.
            (Activity::Away | Activity::Busy, _) => sleep_of(thread).is_none_or(|sleep| thread.is_blocked_in(sleep)),
        };
        if changes != self.changes || !self.threads.iter().all(is_done) {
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

    /// How long the watcher sleeps after a check that found a thread still working. Long callbacks are checked less
    /// often. The longest period differs from that of the other waiting threads, so that the checks do not keep finding
    /// those threads awake.
    pub(super) fn watch_period(&self) -> Duration {
        (self.chosen_at.elapsed() / 4).clamp(SHORTEST_WATCH, CHECK_PERIOD / 3)
    }
}

/// The subscriptions and services of this context that a thread has waited for.
fn spun_endpoints(registry: &Registry) -> Vec<SlotId> {
    let all = registry.entries_of(&[Kind::Subscription, Kind::Service]);
    let own = all.filter(|entry| entry.ctx_id == registry.context_id()).map(|entry| entry.slot);
    own.filter(|slot| registry.hot(slot.index).is_some_and(|hot| hot.doorbells() != 0)).collect()
}

/// Whether a subscription, service or client of any context is marked as having unread messages.
pub(super) fn has_unread(registry: &Registry, slot: SlotId) -> bool {
    registry.hot(slot.index).is_some_and(|hot| !is_drained(hot, u64::MAX)) && registry.slot_state(slot).is_some()
}
