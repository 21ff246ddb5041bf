//! Adaptive spinning: whether a thread polls for a moment before it goes to sleep.
//!
//! Sleeping and being woken costs a system call on each side, and several microseconds of latency. If the awaited event
//! comes sooner than that, polling is cheaper and faster. Otherwise polling wastes CPU time. A thread cannot know in
//! advance, so it polls only as long as its [`PollBudget`] allows. A successful poll adds ("earns") the time that it
//! has saved to that budget, and time spent polling is deducted.
//!
//! A thread that polls does not yield. On a busy CPU the next thread to run would keep the CPU for milliseconds, while
//! a sleeping thread that is woken gets it at once. A polling thread has not announced that it sleeps, so no other
//! thread makes a system call to wake it. None of this touches shared memory.
//!
//! A real-time thread does not poll, nor does a thread with one CPU: see [`Scheduling`].

use std::cell::Cell;
use std::ffi::OsStr;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};

use shoal_shm::futex::Deadline;
use shoal_shm::wait::{Scheduling, poll_until};

use crate::domain::wakeup::poll_budget::{Nanos, PollBudget, SLEEP_COST};
use crate::values::error::{Error, Result};

const POLLING_VARIABLE: &str = "SHOAL_POLLING";

static MAY_POLL: AtomicBool = AtomicBool::new(true);

/// Turns polling on or off for this process, as the environment says.
pub(crate) fn read_environment() -> Result<()> {
    MAY_POLL.store(is_on(&std::env::var_os(POLLING_VARIABLE).unwrap_or_default())?, Ordering::Relaxed);
    Ok(())
}

/// Whether the calling thread may poll, according to its cached scheduling policy. Only such threads take part in
/// read-ahead.
pub(crate) fn may_poll() -> bool {
    MAY_POLL.load(Ordering::Relaxed) && Scheduling::of_thread() == Scheduling::SeveralCpus
}

fn is_on(value: &OsStr) -> Result<bool> {
    match value.to_ascii_uppercase().to_str() {
        Some("" | "ON" | "1") => Ok(true),
        Some("OFF" | "0") => Ok(false),
        _ => Err(Error::InvalidArgument(format!("{POLLING_VARIABLE}={value:?} has no meaning: set it to ON or OFF"))),
    }
}

/// What a successful poll earns in a lock-step run. It is high because only one thread works at a time there, so each
/// wake-up delays the whole run while the other CPUs are idle.
const TURN_SAVING: Nanos = 100_000;

/// Estimates how long a peer needs to answer a large message: it copies the message out, and its answer in.
const BYTES_PER_NANOSECOND: usize = 2;

/// After sending a message of such a size, a thread's next poll also earns the peer's estimated copy time. A shorter
/// copy is within [`SLEEP_COST`], and compared with a longer copy the sleep hardly matters.
const POLLED_COPIES: RangeInclusive<usize> = 8 << 10..=128 << 10;

/// A thread's polling state. It is one struct, because in a shared library each thread-local costs a function call.
struct Waits {
    budget: Cell<PollBudget>,
    /// What the next poll earns because of the last message that this thread has sent.
    copy_time: Cell<Nanos>,
    never_polls: Cell<bool>,
    is_first: Cell<bool>,
}

thread_local! {
    static WAITS: Waits = const {
        Waits {
            budget: Cell::new(PollBudget::NEW),
            copy_time: Cell::new(0),
            never_polls: Cell::new(false),
            is_first: Cell::new(true),
        }
    };
}

/// Records that this thread sends a copy of `size` bytes.
#[inline]
pub(crate) fn record_copy(size: usize) {
    if POLLED_COPIES.contains(&size) {
        WAITS.with(|waits| waits.copy_time.set((size / BYTES_PER_NANOSECOND) as Nanos));
    }
}

#[inline(always)]
fn poll_time() -> Nanos {
    WAITS.with(|waits| waits.budget.get().poll_time())
}

#[inline(always)]
fn update_budget(change: impl FnOnce(&mut PollBudget)) {
    let mut budget = WAITS.with(|waits| waits.budget.get());
    change(&mut budget);
    WAITS.with(|waits| waits.budget.set(budget));
}

/// A wait of this thread whose first check found nothing ready.
pub struct SlowWait {
    start: Deadline,
    /// What the thread earns if it finds something without sleeping.
    saving: Nanos,
    poll: Poll,
}

#[derive(Clone, Copy)]
enum Poll {
    NotYet,
    /// Polling found work shortly after this time. If another thread takes that work first, polling resumes.
    Succeeded(Deadline),
    /// The thread sleeps for the rest of the wait.
    GivenUp,
}

impl SlowWait {
    #[inline(always)]
    pub(crate) fn begin_at(start: Deadline) -> Self {
        Self { start, saving: SLEEP_COST + WAITS.with(|waits| waits.copy_time.take()), poll: Poll::NotYet }
    }

    /// Begins a wait for a turn of a lock-step run, or for the end of a turn.
    pub fn for_turn() -> Self {
        Self { saving: TURN_SAVING, ..Self::begin_at(Deadline::now()) }
    }

    /// Polls `found` for as long as the thread's budget allows, but not beyond the wait's own `end`. Returns whether
    /// `found` returned true or `end` was reached. Otherwise the caller sleeps.
    #[inline]
    pub fn poll(&mut self, end: Option<Deadline>, found: impl FnMut() -> bool) -> bool {
        let poll_time = poll_time();
        poll_time > 0 && self.poll_for(poll_time, end, found)
    }

    #[inline(never)]
    fn poll_for(&mut self, poll_time: Nanos, end: Option<Deadline>, found: impl FnMut() -> bool) -> bool {
        if !MAY_POLL.load(Ordering::Relaxed) || WAITS.with(|waits| waits.never_polls.get()) {
            return false;
        }
        let now = match self.poll {
            Poll::NotYet => self.start,
            Poll::Succeeded(_) => Deadline::now(),
            Poll::GivenUp => return false,
        };
        let limit = Deadline::at(self.start.nanos() + poll_time);
        if let Some(time) = poll_until(now, end.map_or(limit, |end| end.min(limit)), found) {
            self.poll = Poll::Succeeded(time);
            return true;
        }
        self.poll = Poll::GivenUp;
        let now = Deadline::now();
        // Deduct at most `poll_time`: if more has passed, the thread was preempted and used no CPU.
        update_budget(|budget| budget.pay(self.time_until(now).min(poll_time)));
        end.is_some_and(|end| end <= now)
    }

    #[inline]
    fn time_until(&self, now: Deadline) -> Nanos {
        now.nanos().saturating_sub(self.start.nanos())
    }

    /// Ends the wait and updates the budget. `found`: the wait has found what it was waiting for.
    #[inline(always)]
    pub fn end(self, found: bool) {
        if let Poll::Succeeded(time) = self.poll {
            update_budget(|budget| {
                budget.pay(self.time_until(time));
                budget.earn(if found { self.saving } else { 0 });
            });
        } else {
            let waited = found.then(|| self.time_until(Deadline::now()));
            update_budget(|budget| budget.record_sleep(waited, self.saving));
        }
    }
}

/// Ends a wait. `found` says whether the wait found something. `slow_wait` is `Some` if the thread polled or slept, and
/// `None` if the first check ended the wait.
#[inline(always)]
pub(crate) fn end_wait(slow_wait: Option<SlowWait>, found: bool) {
    if WAITS.with(|waits| waits.is_first.get()) {
        end_first_wait();
    }
    if let Some(slow_wait) = slow_wait {
        slow_wait.end(found);
    }
}

/// Queries the scheduling now, so that its system calls do not happen in a later, time-critical wait.
#[cold]
fn end_first_wait() {
    WAITS.with(|waits| waits.is_first.set(false));
    Scheduling::of_thread();
}

/// Makes the calling thread sleep without polling from now on, for tests of sleeping threads.
#[doc(hidden)]
pub fn sleep_at_once() {
    WAITS.with(|waits| waits.never_polls.set(true));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_switch_is_on_by_default_and_refuses_other_words() {
        assert_eq!(["", "on", "OFF", "0"].map(|value| is_on(value.as_ref()).unwrap()), [true, true, false, false]);
        assert!(is_on("never".as_ref()).unwrap_err().to_string().contains("SHOAL_POLLING=\"never\""));
    }

    #[test]
    fn a_poll_that_finds_nothing_is_paid_for() {
        if Scheduling::of_thread() != Scheduling::SeveralCpus {
            return;
        }
        update_budget(|budget| budget.earn(SLEEP_COST));
        assert!(!SlowWait::begin_at(Deadline::now()).poll(None, || false));
        assert_eq!(poll_time(), 0);
        assert!(!SlowWait::begin_at(Deadline::now()).poll(None, || unreachable!("the thread has no time to poll")));
    }
}
