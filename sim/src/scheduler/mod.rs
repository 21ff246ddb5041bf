//! Decides which thread runs next. This is a state machine: it gets the virtual time as an argument, and makes no system
//! calls.
//!
//! A thread is running, ready, or waiting. The supervisor reports what the running thread does, and calls
//! [`Scheduler::next`] when that thread has given way. If no thread is ready, the answer is the time to which the clock
//! may jump.

mod load;
mod strategy;
#[cfg(test)]
mod tests;

pub use strategy::{Limits, Strategy};

use crate::protocol::{NEVER, SECOND, START};
use load::Load;
use strategy::Order;

const MILLISECOND: u64 = SECOND / 1000;
/// The shortest sleep, like the timer slack of Linux.
const MIN_SLEEP: u64 = 50_000;
/// Programs use timeouts of decades to mean "for ever".
pub const HORIZON: u64 = START + 10 * 365 * 86_400 * SECOND;
/// The longest time for which a publisher lets those run whom it has woken.
const MAX_COURTESY: u64 = 10 * MILLISECOND;
/// Some events are not reported, such as the `close` inside `fclose`. Waiting threads notice them after this time.
const SWEEP_PERIOD: u64 = 100 * MILLISECOND;
/// A stall counts against the limit for so many times its length. A real node passes thousands of scheduling points in
/// a second, so independent stalls would add up to a standstill that no timeout survives.
const RECOVERY_FACTOR: u64 = 10;

/// Threads are numbered in the order of their creation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ThreadId(pub u32);

/// Identifies a futex word: the process and the address, or the shared file and the offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FutexKey {
    Private { process: i32, address: u64 },
    Shared { device: (u32, u32), inode: u64, offset: u64 },
}

/// What a thread waits for, besides its timeout.
#[derive(Clone, PartialEq, Debug)]
pub enum Cause {
    Time,
    Io,
    Child,
    /// Any of these futexes, for wake-ups that have one of the `bits`.
    Futex {
        keys: Vec<FutexKey>,
        bits: u32,
    },
}

/// Why a thread may run.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Wake {
    /// It has only given way.
    Turn,
    TimedOut,
    /// What it waits for may have happened.
    Retry,
    /// The futex with this index was woken.
    Futex(usize),
}

#[derive(PartialEq, Debug)]
pub enum Next {
    Run(ThreadId, Wake),
    /// Nothing happens before this time, which may be [`NEVER`].
    Idle(u64),
}

/// A time for which the strategy keeps a thread from running.
pub struct Disturbance {
    pub thread: ThreadId,
    pub start: u64,
    pub length: u64,
    /// "stall" or "late start".
    pub kind: &'static str,
}

enum State {
    /// The scheduler does not hold the thread.
    Running,
    /// The thread may run from `at` on. Until `courteous_until` it runs only if no other thread can.
    Ready {
        at: u64,
        wake: Wake,
        courteous_until: u64,
    },
    Waiting {
        cause: Cause,
        until: u64,
    },
}

struct Thread {
    id: ThreadId,
    state: State,
    /// Orders the threads by when they have entered their states.
    ticket: u64,
    priority: i64,
    is_stopped: bool,
    /// It only serves logging or tracing, so its timeouts end no deadlock.
    is_background: bool,
    load: Load,
    /// Its load before its latest sleep.
    earlier_load: Load,
    /// When its stalls so far no longer count against the limit.
    recovered_at: u64,
}

impl Thread {
    fn waits_in_background(&self) -> bool {
        self.is_background && matches!(self.state, State::Waiting { .. })
    }

    fn next_time(&self) -> u64 {
        match self.state {
            State::Ready { at: time, .. } | State::Waiting { until: time, .. } if !self.is_stopped => time,
            _ => NEVER,
        }
    }
}

pub struct Scheduler {
    /// Sorted by ID.
    threads: Vec<Thread>,
    strategy: Strategy,
    created: u32,
    tickets: u64,
    last_sweep: u64,
    has_run_since_sweep: bool,
    /// The supervisor takes these for the trace.
    pub disturbances: Vec<Disturbance>,
}

impl Scheduler {
    pub fn new(strategy: Strategy) -> Self {
        Self {
            threads: Vec::new(),
            strategy,
            created: 0,
            tickets: 0,
            last_sweep: START,
            has_run_since_sweep: false,
            disturbances: Vec::new(),
        }
    }

    /// Adds a running thread.
    pub fn add(&mut self) -> ThreadId {
        let id = ThreadId(self.created);
        self.created += 1;
        let priority = self.strategy.below(u32::MAX).into();
        let state = State::Running;
        self.threads.push(Thread {
            id,
            state,
            ticket: 0,
            priority,
            is_stopped: false,
            is_background: false,
            load: Load::default(),
            earlier_load: Load::default(),
            recovered_at: 0,
        });
        id
    }

    pub fn remove(&mut self, id: ThreadId) {
        self.threads.retain(|thread| thread.id != id);
    }

    fn thread(&mut self, id: ThreadId) -> &mut Thread {
        let index = self.threads.binary_search_by_key(&id, |thread| thread.id).expect("the thread has been added");
        &mut self.threads[index]
    }

    fn enter(&mut self, id: ThreadId, state: State) {
        self.tickets += 1;
        let ticket = self.tickets;
        let thread = self.thread(id);
        thread.state = state;
        thread.ticket = ticket;
    }

    /// Makes a thread ready at a time, or later if the strategy stalls it.
    pub fn make_ready(&mut self, id: ThreadId, at: u64, wake: Wake) {
        let recovered_at = self.thread(id).recovered_at.max(at);
        let stall = self.strategy.stall((recovered_at - at) / RECOVERY_FACTOR);
        self.thread(id).recovered_at = recovered_at.saturating_add(stall.saturating_mul(RECOVERY_FACTOR));
        self.disturb(Disturbance { thread: id, start: at, length: stall, kind: "stall" }, wake);
    }

    fn disturb(&mut self, disturbance: Disturbance, wake: Wake) {
        let Disturbance { thread, start, length, .. } = disturbance;
        self.enter(thread, State::Ready { at: start + length, wake, courteous_until: 0 });
        if length > 0 {
            self.disturbances.push(disturbance);
        }
    }

    /// Makes a thread ready at exactly this time.
    pub fn hold(&mut self, id: ThreadId, until: u64) {
        self.enter(id, State::Ready { at: until, wake: Wake::Turn, courteous_until: 0 });
    }

    pub fn set_background(&mut self, id: ThreadId) {
        self.thread(id).is_background = true;
    }

    pub fn waits_in_background(&self, id: ThreadId) -> bool {
        self.threads.iter().any(|thread| thread.id == id && thread.waits_in_background())
    }

    pub fn load(&mut self, id: ThreadId) -> &mut Load {
        &mut self.thread(id).load
    }

    /// Forgets what a thread has waited for, because it runs outside of its turn.
    pub fn release(&mut self, id: ThreadId) {
        self.enter(id, State::Running);
    }

    /// A stopped thread gets no turn, but its wait can end.
    pub fn set_stopped(&mut self, id: ThreadId, is_stopped: bool) {
        self.thread(id).is_stopped = is_stopped;
    }

    /// How many scheduling points the thread may pass before it has to call [`preempt`](Self::preempt).
    pub fn fuel(&mut self, id: ThreadId) -> u32 {
        self.load(id).fuel().min(self.strategy.fuel())
    }

    /// A scheduling point. Returns whether the thread has given way.
    pub fn preempt(&mut self, id: ThreadId, now: u64) -> bool {
        if self.interrupt_busy_loop(id, now) {
            return true;
        }
        let is_disturbed = self.strategy.order != Order::Arrival;
        if is_disturbed {
            self.make_ready(id, now, Wake::Turn);
        }
        is_disturbed
    }

    /// Makes the thread give way if it is in a busy loop, and returns whether it is.
    pub fn interrupt_busy_loop(&mut self, id: ThreadId, now: u64) -> bool {
        let is_busy = self.load(id).is_busy();
        if is_busy {
            self.pause_busy_loop(id, now);
        }
        is_busy
    }

    /// A scheduling point after the thread has woken a subscriber. Without disturbances, that subscriber finishes its
    /// work before the thread goes on, so a burst of messages overflows no queue.
    pub fn defer_to_woken(&mut self, id: ThreadId, now: u64) {
        if !self.preempt(id, now) {
            self.enter(id, State::Ready { at: now, wake: Wake::Turn, courteous_until: now + MAX_COURTESY });
        }
    }

    /// Lets time pass for a thread that does not sleep.
    pub fn pause_busy_loop(&mut self, id: ThreadId, now: u64) {
        let at = now + self.load(id).next_pause();
        self.make_ready(id, at, Wake::Turn);
    }

    /// Delays a program that has just been loaded, and returns by how much. The programs that have started it have
    /// `used` a part of the limit.
    pub fn start_program(&mut self, id: ThreadId, now: u64, used: u64) -> u64 {
        let length = self.strategy.start_delay(used);
        self.disturb(Disturbance { thread: id, start: now, length, kind: "late start" }, Wake::Turn);
        length
    }

    pub fn wait(&mut self, id: ThreadId, cause: Cause, until: u64, now: u64) {
        let Thread { load, earlier_load, .. } = self.thread(id);
        let until = if until > now {
            *earlier_load = std::mem::take(load);
            until.max(now + MIN_SLEEP)
        } else if load.is_busy() {
            now + load.next_pause()
        } else {
            now
        };
        self.enter(id, State::Waiting { cause, until: if until < HORIZON { until } else { NEVER } });
    }

    /// Whether a thread waits without a timeout.
    pub fn waits_for_ever(&self, id: ThreadId) -> bool {
        self.threads.iter().any(|thread| thread.id == id && matches!(thread.state, State::Waiting { until: NEVER, .. }))
    }

    /// Whether no thread will ever run again by itself, except in the background.
    pub fn is_stuck(&self) -> bool {
        !self.has_run_since_sweep
            && self.threads.iter().all(|thread| thread.waits_in_background() || thread.next_time() == NEVER)
    }

    /// What a thread waits for, if it waits.
    pub fn cause(&self, id: ThreadId) -> Option<&Cause> {
        match &self.threads.iter().find(|thread| thread.id == id)?.state {
            State::Waiting { cause, .. } => Some(cause),
            _ => None,
        }
    }

    /// The threads that a wake-up of a futex reaches, the longest waiting first, each with the index of that futex.
    pub fn waiters(&self, key: FutexKey, wake_bits: u32) -> Vec<(ThreadId, usize)> {
        let waiter = |thread: &Thread| match &thread.state {
            State::Waiting { cause: Cause::Futex { keys, bits }, .. } if bits & wake_bits != 0 => {
                Some((thread.ticket, thread.id, keys.iter().position(|known| *known == key)?))
            }
            _ => None,
        };
        let mut waiters: Vec<_> = self.threads.iter().filter_map(waiter).collect();
        waiters.sort_unstable();
        waiters.into_iter().map(|(_, id, index)| (id, index)).collect()
    }

    /// Wakes at most `count` waiters of a futex, and returns their number.
    pub fn wake_futex(&mut self, key: FutexKey, bits: u32, count: usize, now: u64) -> usize {
        let mut waiters = self.waiters(key, bits);
        waiters.truncate(count);
        for &(id, index) in &waiters {
            self.make_ready(id, now, Wake::Futex(index));
        }
        waiters.len()
    }

    /// Threads that only wake each other, as those of a multi-threaded executor can, form one busy loop. So a thread that
    /// `waker` is about to wake keeps its load, up to that of the waker.
    pub fn share_load(&mut self, waker: ThreadId, woken: ThreadId) {
        let limit = *self.load(waker);
        let thread = self.thread(woken);
        thread.load = if thread.earlier_load.work <= limit.work { thread.earlier_load } else { limit };
    }

    /// Lets the threads that wait for [`Cause::Io`] or [`Cause::Child`] try again.
    pub fn retry(&mut self, event: &Cause, now: u64) {
        for index in 0..self.threads.len() {
            if matches!(&self.threads[index].state, State::Waiting { cause, .. } if cause == event) {
                self.enter(self.threads[index].id, State::Ready { at: now, wake: Wake::Retry, courteous_until: 0 });
            }
        }
    }

    /// Chooses the thread that runs now.
    pub fn next(&mut self, now: u64) -> Next {
        self.end_timeouts(now);
        if let Some((id, wake)) = self.choose(now) {
            self.has_run_since_sweep |= wake != Wake::Retry;
            self.release(id);
            return Next::Run(id, wake);
        }
        let soonest = self.threads.iter().map(Thread::next_time).min().unwrap_or(NEVER);
        if self.has_run_since_sweep && soonest - self.last_sweep > SWEEP_PERIOD {
            self.has_run_since_sweep = false;
            self.last_sweep = now;
            self.retry(&Cause::Io, now);
            self.retry(&Cause::Child, now);
            return self.next(now);
        }
        Next::Idle(soonest)
    }

    fn end_timeouts(&mut self, now: u64) {
        let expired = |thread: &Thread| match thread.state {
            State::Waiting { until, .. } if until <= now => Some((until, thread.ticket, thread.id)),
            _ => None,
        };
        let mut expired: Vec<_> = self.threads.iter().filter_map(expired).collect();
        expired.sort_unstable();
        for (.., id) in expired {
            self.make_ready(id, now, Wake::TimedOut);
        }
    }

    fn choose(&mut self, now: u64) -> Option<(ThreadId, Wake)> {
        let ready = self.threads.iter_mut().filter_map(|thread| match thread.state {
            State::Ready { at, wake, courteous_until } if at <= now && !thread.is_stopped => {
                Some((thread, wake, courteous_until > now))
            }
            _ => None,
        });
        let (thread, wake, _) = match self.strategy.order {
            // Of the courteous threads the last one goes first, because the earlier ones wait for it.
            Order::Arrival => ready.min_by_key(|(thread, _, is_courteous)| {
                (*is_courteous, if *is_courteous { u64::MAX - thread.ticket } else { thread.ticket })
            })?,
            Order::Random => ready.map(|ready| (self.strategy.below(u32::MAX), ready)).max_by_key(|drawn| drawn.0)?.1,
            Order::Priorities(_) => ready.max_by_key(|(thread, ..)| thread.priority)?,
        };
        let order = self.strategy.order;
        if matches!(order, Order::Priorities(rarity) if self.strategy.below(rarity) == 0) {
            thread.priority = -(self.tickets as i64);
        }
        Some((thread.id, wake))
    }
}
