//! Adaptive spinning: whether a thread polls for a moment before it goes to sleep.
//!
//! Sleeping and being woken costs a system call on each side, and several microseconds of latency. If the awaited event
//! comes sooner than that, polling is cheaper and faster. Otherwise polling wastes CPU time. A thread cannot know in
//! advance, so it decides by its own earlier waits. A wait that ended within the poll time earns the thread a point. A
//! longer wait costs several points, because a wasted poll costs several times what a successful poll saves. The thread
//! polls while it has enough points. So a thread that waits for rare events, or reads short bursts, never polls. A
//! thread that reads long bursts wastes one poll at the end of each burst. A request-response exchange that is
//! disturbed once keeps polling.
//!
//! A thread that has sent something since its last wait may be waiting for an answer. It polls longer then, and those
//! waits have points of their own. So a loop that reads a burst, sends a command and rests does not poll while it
//! rests.
//!
//! A thread that polls does not yield. On a busy CPU the next thread to run would keep the CPU for milliseconds, while
//! a sleeping thread that is woken gets it at once. A polling thread has not announced that it sleeps, so no other
//! thread makes a system call to wake it. None of this touches shared memory.
//!
//! A thread whose waits have a time-out of zero polls without ever sleeping. That may take the CPU away from the very
//! thread that it waits for. After a few such waits in a row that found nothing, the thread yields in each further
//! wait.
//!
//! A real-time thread neither polls nor yields, and a thread with one CPU does not poll: see [`Scheduling`].

use std::cell::Cell;
use std::ffi::OsStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::LocalKey;
use std::time::Duration;

use shoal_shm::futex::Deadline;
use shoal_shm::wait::{give_way, poll_until, Scheduling};

use crate::values::error::{Error, Result};

/// The environment variable that turns polling off.
const SWITCH: &str = "SHOAL_POLLING";

/// Whether the threads of this process may poll.
static MAY_POLL: AtomicBool = AtomicBool::new(true);

/// Turns polling on or off for this process, as the environment says.
pub(crate) fn read_switch() -> Result<()> {
    MAY_POLL.store(is_on(&std::env::var_os(SWITCH).unwrap_or_default())?, Ordering::Relaxed);
    Ok(())
}

fn is_on(value: &OsStr) -> Result<bool> {
    match value.to_ascii_uppercase().to_str() {
        Some("" | "ON" | "1") => Ok(true),
        Some("OFF" | "0") => Ok(false),
        _ => Err(Error::InvalidArgument(format!("{SWITCH}={value:?} has no meaning: set it to ON or OFF"))),
    }
}

/// Points that a wasted poll costs.
const PRICE: i32 = 8;

/// The polling parameters for one kind of wait.
#[derive(Debug)]
struct Awaited {
    /// How long the thread polls. If the next message always comes within this time, the thread polls all the time.
    poll_time: Duration,
    /// The points that a long wait costs if the thread slept without polling.
    long_wait_price: i32,
    points: &'static LocalKey<Cell<Spin>>,
}

/// The parameters for a thread that has sent nothing since its last wait.
static MESSAGE: Awaited = Awaited { poll_time: Duration::from_micros(100), long_wait_price: PRICE, points: &LISTENING };

/// The parameters for a thread that may be waiting for an answer. The poll time is longer than the round trip of a
/// megabyte between two threads that sleep and are woken, even on a virtual machine where a wake-up takes 30 µs.
/// Otherwise the two threads would never find out that polling is enough. On a busy machine an answer is sometimes
/// late, so a late answer costs fewer points.
static ANSWER: Awaited = Awaited { poll_time: Duration::from_micros(300), long_wait_price: 3, points: &TALKING };

/// A thread polls if it has at least this many points.
const ENOUGH: i32 = 4;

/// The most points that a thread can have. A long wait does not take it below minus this number.
const MAX_POINTS: i32 = 64;

/// What a thread remembers of its waits: its points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Spin(i32);

impl Spin {
    const NEW: Self = Self(0);

    fn polls(self) -> bool {
        self.0 >= ENOUGH
    }

    /// The points after a wait that ended within the poll time.
    fn after_short(self) -> Self {
        Self((self.0 + 1).min(MAX_POINTS))
    }

    /// The points after a wait that took longer than the poll time, or found nothing.
    fn after_long(self, awaited: &Awaited) -> Self {
        let price = if self.polls() { PRICE } else { awaited.long_wait_price };
        // Clamp at -MAX_POINTS, unless `sleep_at_once` has set the points lower.
        Self((self.0 - price).max(self.0.min(-MAX_POINTS)))
    }
}

thread_local! {
    static LISTENING: Cell<Spin> = const { Cell::new(Spin::NEW) };
    static TALKING: Cell<Spin> = const { Cell::new(Spin::NEW) };
    static HAS_SENT: Cell<bool> = const { Cell::new(false) };
}

/// Records that this thread has sent a sample, so that its next wait counts as a wait for an answer.
#[inline]
pub(crate) fn note_sent() {
    HAS_SENT.set(true);
}

/// A wait of this thread whose first check found nothing ready.
pub(crate) struct SlowWait {
    /// When the poll time ends.
    until: Deadline,
    awaited: &'static Awaited,
    before: Spin,
}

impl SlowWait {
    pub(crate) fn begin() -> Self {
        Self::begin_at(Deadline::now())
    }

    pub(crate) fn begin_at(now: Deadline) -> Self {
        let awaited = if HAS_SENT.take() { &ANSWER } else { &MESSAGE };
        let before = awaited.points.get();
        awaited.points.set(before.after_long(awaited));
        Self { until: now.plus(awaited.poll_time), awaited, before }
    }

    /// Polls `found` for the poll time, if the thread's earlier waits make that worthwhile. Returns whether `found`
    /// returned true.
    pub(crate) fn poll(&self, found: impl FnMut() -> bool) -> bool {
        self.before.polls() && MAY_POLL.load(Ordering::Relaxed) && poll_until(self.until, found)
    }

    /// Works like [`poll`](Self::poll), and also returns true if the wait's own `end` comes first.
    pub(crate) fn poll_before(&self, end: Option<Deadline>, mut found: impl FnMut() -> bool) -> bool {
        let early_end = end.filter(|end| *end < self.until);
        self.poll(|| found() || early_end.is_some_and(Deadline::passed))
    }

    /// Ends a wait that found something, and awards a point if the wait was short.
    fn end(self) {
        if !self.until.passed() {
            self.awaited.points.set(self.before.after_short());
        }
    }
}

/// How many consecutive zero-timeout waits may find nothing before the thread yields.
const EMPTY_WAITS_BEFORE_YIELD: u32 = 4;

thread_local! {
    static EMPTY_WAITS: Cell<u32> = const { Cell::new(0) };
}

/// Ends a wait. `found` says whether the wait found something. `pause` is `Some` if the thread polled or slept, and
/// `None` if the first check ended the wait.
#[inline]
pub(crate) fn end_wait(pause: Option<SlowWait>, found: bool) {
    // Query the scheduling now, so that its system calls happen in the thread's first wait instead of in a later,
    // time-critical wait.
    Scheduling::of_thread();
    match pause {
        Some(pause) if found => pause.end(),
        Some(_) => {}
        None if gives_way(found) => give_way(),
        None => {}
    }
}

/// Whether the thread should yield after a wait that ended at its first check.
fn gives_way(found: bool) -> bool {
    let empty_waits = if found { 0 } else { EMPTY_WAITS.get().saturating_add(1) };
    EMPTY_WAITS.set(empty_waits);
    empty_waits > EMPTY_WAITS_BEFORE_YIELD
}

/// Makes the calling thread sleep without polling from now on, for tests of sleeping threads.
#[doc(hidden)]
pub fn sleep_at_once() {
    LISTENING.set(Spin(i32::MIN / 2));
    TALKING.set(Spin(i32::MIN / 2));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates `waits` waits, and returns how many polls were wasted and how many found something. `short` says which
    /// waits end within the poll time.
    fn polls(awaited: &Awaited, waits: u32, short: impl Fn(u32) -> bool) -> (u32, u32) {
        let (mut adaptive_spin, mut vain, mut found) = (Spin::NEW, 0, 0);
        for wait in 0..waits {
            match (adaptive_spin.polls(), short(wait)) {
                (true, true) => found += 1,
                (true, false) => vain += 1,
                (false, _) => {}
            }
            adaptive_spin = if short(wait) { adaptive_spin.after_short() } else { adaptive_spin.after_long(awaited) };
        }
        (vain, found)
    }

    #[test]
    fn the_switch_is_on_by_default_and_refuses_other_words() {
        assert_eq!(["", "on", "OFF", "0"].map(|value| is_on(value.as_ref()).unwrap()), [true, true, false, false]);
        assert!(is_on("never".as_ref()).unwrap_err().to_string().contains("SHOAL_POLLING=\"never\""));
    }

    #[test]
    fn a_thread_that_waits_for_what_is_rare_never_polls() {
        assert_eq!(polls(&MESSAGE, 10_000, |_| false), (0, 0));
        assert_eq!(polls(&MESSAGE, 10_000, |wait| wait % 2 == 0), (0, 0));
    }

    #[test]
    fn a_thread_in_a_conversation_polls_from_the_fifth_wait_on() {
        assert_eq!(polls(&MESSAGE, 10_000, |_| true), (0, 10_000 - ENOUGH as u32));
    }

    #[test]
    fn a_thread_that_reads_short_bursts_never_polls_in_vain() {
        assert_eq!(polls(&MESSAGE, 100_000, |wait| wait % 6 != 0).0, 0);
    }

    #[test]
    fn a_thread_that_reads_long_bursts_polls_in_vain_at_most_once_a_burst() {
        let (vain, found) = polls(&MESSAGE, 100_000, |wait| wait % 100 != 0);
        assert!(vain <= 1000, "{vain}");
        assert!(found >= 90 * vain, "{found} of {vain}");
    }

    #[test]
    fn a_conversation_that_was_disturbed_goes_on_polling() {
        assert_eq!(polls(&MESSAGE, 10_000, |wait| wait % 1000 != 999), (10, 9990 - ENOUGH as u32));
    }

    #[test]
    fn a_thread_that_waited_for_rare_things_soon_notices_a_conversation() {
        assert_eq!(polls(&MESSAGE, 10_000, |wait| wait >= 5000), (0, 5000 - (MAX_POINTS + ENOUGH) as u32));
    }

    #[test]
    fn where_every_fifth_answer_is_late_a_thread_tries_again_and_for_news_it_does_not() {
        let in_time = |wait| wait % 5 != 0;
        assert_eq!(polls(&MESSAGE, 10_000, in_time), (0, 0));
        // The thread still polls in one of 25 waits. So the thread notices when polling would find answers in time
        // again.
        assert_eq!(polls(&ANSWER, 10_000, in_time), (400, 0));
    }

    #[test]
    fn a_wait_that_brings_nothing_counts_as_long_also_if_it_was_over_soon() {
        LISTENING.set(Spin(MAX_POINTS));
        let _ = SlowWait::begin();
        assert_eq!(LISTENING.get(), Spin(MAX_POINTS - PRICE));
        LISTENING.set(Spin(1));
        SlowWait { until: Deadline::at(u64::MAX), awaited: &MESSAGE, before: LISTENING.get() }.end();
        assert_eq!(LISTENING.get(), Spin(2));
        LISTENING.set(Spin::NEW);
        SlowWait { until: Deadline::at(0), awaited: &MESSAGE, before: Spin(9) }.end();
        assert_eq!(LISTENING.get(), Spin::NEW);
    }

    #[test]
    fn a_thread_that_has_sent_something_waits_for_an_answer_once() {
        note_sent();
        let moments = [SlowWait::begin(), SlowWait::begin()].map(|pause| pause.awaited.poll_time);
        assert_eq!(moments, [ANSWER.poll_time, MESSAGE.poll_time]);
    }

    #[test]
    fn a_loop_that_reads_a_burst_and_sends_a_command_does_not_poll_while_it_rests() {
        for _ in 0..1000 {
            for _ in 0..20 {
                end_wait(Some(SlowWait::begin()), true);
            }
            note_sent();
            let rest = SlowWait::begin();
            assert!(!rest.before.polls());
            end_wait(Some(rest), false);
        }
    }

    #[test]
    fn a_thread_that_polls_in_vain_gives_way_until_it_finds_something() {
        let polls = [false; 6].map(gives_way);
        assert_eq!(polls, [false, false, false, false, true, true]);
        assert_eq!([true, false].map(gives_way), [false, false]);
    }
}
