//! Decides which thread runs next. This is a state machine: it gets the virtual time as an argument, and makes no
//! system calls.
//!
//! A thread is running, ready, or waiting. The supervisor reports what the running thread does, and calls
//! [`Scheduler::next`] when that thread has yielded. If no thread is ready, the answer is the time to which the clock
//! may jump. Nothing here is random: threads run in the order in which they became ready, unless a `Rank` puts them
//! last. A *switch* is a preemption that a seed or an option injects.
//!
//! Virtual time has to pass for a thread that never sleeps, too. A thread's `Load` counts its clock readings and calls
//! since its last sleep. Above a limit the thread is in a *busy loop*, and has to pause at intervals.

mod load;
#[cfg(test)]
mod tests;

use crate::protocol::{NEVER, SECOND, START};
use load::Load;

const MILLISECOND: u64 = SECOND / 1000;
/// The shortest sleep, like the timer slack of Linux.
const MIN_SLEEP: u64 = 50_000;
/// Programs use timeouts of decades to mean "for ever".
pub const HORIZON: u64 = START + 10 * 365 * 86_400 * SECOND;
/// The longest time for which a ready thread lets others run first.
const MAX_DEFERRAL: u64 = 10 * MILLISECOND;
/// Some events are not reported, such as the `close` inside `fclose`. Waiting threads notice them after this time.
const RETRY_PERIOD: u64 = 100 * MILLISECOND;
/// A Python thread that waits for the interpreter's lock times out and retries after this time.
const LOCK_RETRY_TIME: u64 = 5 * MILLISECOND;

/// Threads are numbered in the order of their creation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ThreadId(pub u32);

/// Identifies a futex word: the process and the address, or the shared file and the offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FutexKey {
    Private { process: i32, address: u64 },
    Shared { device: (i32, i32), inode: u64, offset: u64 },
}

/// What a thread waits for, besides its timeout.
#[derive(Clone, PartialEq, Debug)]
pub enum Awaited {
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
    /// The thread has only yielded.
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

/// A thread that could run instead of the running one.
#[derive(Clone, Copy)]
pub struct Candidate {
    pub id: ThreadId,
    pub is_switched: bool,
}

pub struct Candidates {
    pub ready: Vec<Candidate>,
    /// In how many nanoseconds the next of the other threads gets ready by itself.
    pub time_to_sleeper: u64,
}

/// The ready threads run in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Usual,
    /// The thread lets the threads that it has woken run first.
    Deferred,
    Switched,
}

enum State {
    /// The thread has its turn, or runs outside of the schedule.
    Running,
    /// The thread may run from `at` on. After [`MAX_DEFERRAL`], its rank is treated as `Usual`.
    Ready {
        at: u64,
        wake: Wake,
        rank: Rank,
    },
    Waiting {
        cause: Awaited,
        until: u64,
    },
}

struct Thread {
    id: ThreadId,
    state: State,
    /// The value of `last_sequence` when the thread entered its state. It orders the threads by that moment.
    sequence: u64,
    is_stopped: bool,
    /// The thread only serves logging or tracing, so its timeouts end no deadlock.
    is_background: bool,
    load: Load,
    /// Its load before its latest sleep.
    earlier_load: Load,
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

#[derive(Default)]
pub struct Scheduler {
    /// Sorted by ID.
    threads: Vec<Thread>,
    created: u32,
    last_sequence: u64,
    /// When `next` last let all threads retry that wait for I/O or a child: see `RETRY_PERIOD`.
    last_retry: u64,
    /// Since then, a thread has run for another reason than a retry, and so may have caused an unreported event.
    has_run_since_retry: bool,
    latest: Option<ThreadId>,
    /// Whether the running thread has had the previous turn, too.
    has_run_again: bool,
}

impl Scheduler {
    pub fn new() -> Self {
        Self { last_retry: START, ..Self::default() }
    }

    /// Adds a running thread.
    pub fn add(&mut self) -> ThreadId {
        let id = ThreadId(self.created);
        self.created += 1;
        let state = State::Running;
        self.threads.push(Thread {
            id,
            state,
            sequence: 0,
            is_stopped: false,
            is_background: false,
            load: Load::default(),
            earlier_load: Load::default(),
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
        self.last_sequence += 1;
        let sequence = self.last_sequence;
        let thread = self.thread(id);
        thread.state = state;
        thread.sequence = sequence;
    }

    pub fn make_ready(&mut self, id: ThreadId, at: u64, wake: Wake) {
        self.enter(id, State::Ready { at, wake, rank: Rank::Usual });
    }

    /// Lets the other threads run until they wait, or are switched themselves.
    pub fn switch(&mut self, id: ThreadId, now: u64) {
        self.enter(id, State::Ready { at: now, wake: Wake::Turn, rank: Rank::Switched });
    }

    /// The threads that a switch of the running one may let run. With `has_io`, those that wait for descriptors count.
    pub fn candidates(&self, now: u64, has_io: bool) -> Candidates {
        let is_candidate = |thread: &&Thread| match &thread.state {
            State::Waiting { cause: Awaited::Io, .. } if has_io => true,
            // A short timeout may be a wait for Python's lock. But ignore it if the last switch let no other thread
            // run.
            State::Waiting { cause: Awaited::Futex { .. }, until } if !self.has_run_again => {
                *until <= now + LOCK_RETRY_TIME
            }
            _ => thread.next_time() <= now,
        };
        let candidate = |thread: &Thread| Candidate {
            id: thread.id,
            is_switched: matches!(thread.state, State::Ready { rank: Rank::Switched, .. }),
        };
        let soonest = self.threads.iter().filter(|thread| !thread.is_background).map(Thread::next_time).min();
        Candidates {
            ready: self.threads.iter().filter(is_candidate).map(candidate).collect(),
            time_to_sleeper: soonest.unwrap_or(NEVER).saturating_sub(now),
        }
    }

    pub fn set_background(&mut self, id: ThreadId) {
        self.thread(id).is_background = true;
    }

    pub fn is_background(&self, id: ThreadId) -> bool {
        self.threads.iter().any(|thread| thread.id == id && thread.is_background)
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

    /// How many scheduling points the thread may pass before it may be in a busy loop.
    pub fn fuel(&mut self, id: ThreadId) -> u32 {
        self.load(id).readings_until_check()
    }

    /// Makes the thread yield if it is in a busy loop, and returns whether it is.
    pub fn interrupt_busy_loop(&mut self, id: ThreadId, now: u64) -> bool {
        let is_busy = self.load(id).is_busy();
        if is_busy {
            self.pause_busy_loop(id, now);
        }
        is_busy
    }

    /// Yields after the thread has woken a subscriber. The subscriber then finishes its work before the thread
    /// continues, so a burst of messages overflows no queue.
    pub fn defer_to_woken(&mut self, id: ThreadId, now: u64) {
        if !self.interrupt_busy_loop(id, now) {
            self.enter(id, State::Ready { at: now, wake: Wake::Turn, rank: Rank::Deferred });
        }
    }

    /// Lets time pass for a thread that does not sleep.
    pub fn pause_busy_loop(&mut self, id: ThreadId, now: u64) {
        let at = now + self.load(id).next_pause();
        self.make_ready(id, at, Wake::Turn);
    }

    /// Makes the thread wait for `cause`, at most until `until`. A real sleep resets the thread's load. A timeout that
    /// has expired already is a poll, which takes virtual time only in a busy loop.
    pub fn wait(&mut self, id: ThreadId, cause: Awaited, until: u64, now: u64) {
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
        !self.has_run_since_retry
            && self.threads.iter().all(|thread| thread.waits_in_background() || thread.next_time() == NEVER)
    }

    /// What a thread waits for, if it waits.
    pub fn cause(&self, id: ThreadId) -> Option<&Awaited> {
        match &self.threads.iter().find(|thread| thread.id == id)?.state {
            State::Waiting { cause, .. } => Some(cause),
            _ => None,
        }
    }

    /// The threads that a wake-up of a futex reaches, the longest waiting first, each with the index of that futex.
    pub fn waiters(&self, key: FutexKey, wake_bits: u32) -> Vec<(ThreadId, usize)> {
        let waiter = |thread: &Thread| match &thread.state {
            State::Waiting { cause: Awaited::Futex { keys, bits }, .. } if bits & wake_bits != 0 => {
                Some((thread.sequence, thread.id, keys.iter().position(|known| *known == key)?))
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

    /// Threads that only wake each other, as in a multi-threaded executor, form one busy loop. So the `woken` thread
    /// gets back the load that it had before it slept, but at most that of `waker`.
    pub fn share_load(&mut self, waker: ThreadId, woken: ThreadId) {
        let limit = *self.load(waker);
        let thread = self.thread(woken);
        thread.load = if thread.earlier_load.readings <= limit.readings { thread.earlier_load } else { limit };
    }

    /// Lets the threads that wait for [`Awaited::Io`] or [`Awaited::Child`] try again.
    pub fn retry(&mut self, event: &Awaited, now: u64) {
        for index in 0..self.threads.len() {
            if matches!(&self.threads[index].state, State::Waiting { cause, .. } if cause == event) {
                self.make_ready(self.threads[index].id, now, Wake::Retry);
            }
        }
    }

    /// Chooses the thread that runs now.
    pub fn next(&mut self, now: u64) -> Next {
        self.end_timeouts(now);
        if let Some((id, wake)) = self.choose(now) {
            self.has_run_since_retry |= wake != Wake::Retry;
            self.has_run_again = self.latest.replace(id) == Some(id);
            self.release(id);
            return Next::Run(id, wake);
        }
        let soonest = self.threads.iter().map(Thread::next_time).min().unwrap_or(NEVER);
        if self.has_run_since_retry && soonest - self.last_retry > RETRY_PERIOD {
            self.has_run_since_retry = false;
            self.last_retry = now;
            self.retry(&Awaited::Io, now);
            self.retry(&Awaited::Child, now);
            return self.next(now);
        }
        Next::Idle(soonest)
    }

    fn end_timeouts(&mut self, now: u64) {
        let expired = |thread: &Thread| match thread.state {
            State::Waiting { until, .. } if until <= now => Some((until, thread.sequence, thread.id)),
            _ => None,
        };
        let mut expired: Vec<_> = self.threads.iter().filter_map(expired).collect();
        expired.sort_unstable();
        for (.., id) in expired {
            self.make_ready(id, now, Wake::TimedOut);
        }
    }

    fn choose(&self, now: u64) -> Option<(ThreadId, Wake)> {
        let ready = self.threads.iter().filter_map(|thread| match thread.state {
            State::Ready { at, wake, rank } if at <= now && !thread.is_stopped => {
                Some((thread, wake, if now < at + MAX_DEFERRAL { rank } else { Rank::Usual }))
            }
            _ => None,
        });
        // Of the deferred threads the last one goes first, because the earlier ones wait for it.
        let (thread, wake, _) = ready.min_by_key(|(thread, _, rank)| {
            (*rank, if *rank == Rank::Deferred { u64::MAX - thread.sequence } else { thread.sequence })
        })?;
        Some((thread.id, wake))
    }
}
