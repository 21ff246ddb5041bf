//! How long a thread may poll before it sleeps. The thread has to earn that time.
//!
//! A poll that finds something saves a sleep. So the thread earns the CPU time of a sleep for it, and pays for the time
//! that it has polled. Two threads that answer each other at once keep earning. A thread that waits for a timer's
//! messages, at whatever rate, uses up its budget and sleeps.
//!
//! Two threads that both sleep never learn that polling would pay off, because each waits for the other to wake up. A
//! thread whose sleeps are short therefore gets free polling time, a *trial*. Most trials are short. A rare long trial
//! lasts for many exchanges, so one of the peer's short trials overlaps it and succeeds. From then on both threads
//! earn.
//!
//! Thus polling costs at most what it saves, plus the trials: an eighth of a saving for each sleep.

/// A time in nanoseconds. Arithmetic on a `Duration` would be a noticeable part of a wait.
pub(super) type Nanos = u64;

/// The CPU time of a sleep and its wake-up: about 3 µs on hardware, and 10 µs in a virtual machine.
pub(super) const SLEEP_COST: Nanos = 6_000;

/// The longest poll. It covers the wake-up of a peer that has fallen asleep, also in a virtual machine.
const MAX_POLL: Nanos = 200_000;

/// The most time that a thread can save up. It lets polling continue despite a few late answers.
const MAX_BALANCE: Nanos = 2_000_000;

/// A thread gets a trial after this many short sleeps in a row.
const SLEEPS_PER_TRIAL: u32 = 16;

/// A trial is long if the thread has slept this many times since its last long trial.
const SLEEPS_PER_LONG_TRIAL: u32 = 2048;

const LONG_TRIAL: Nanos = SLEEP_COST * (SLEEPS_PER_LONG_TRIAL / SLEEPS_PER_TRIAL) as Nanos;

#[derive(Clone, Copy)]
pub(super) struct PollBudget {
    balance: Nanos,
    short_sleeps: u32,
    sleeps_until_long_trial: u32,
}

impl PollBudget {
    pub(super) const NEW: Self = Self { balance: 0, short_sleeps: 0, sleeps_until_long_trial: 0 };

    /// How long the next wait may poll.
    pub(super) fn poll_time(&self) -> Nanos {
        self.balance.min(MAX_POLL)
    }

    pub(super) fn pay(&mut self, polled: Nanos) {
        self.balance = self.balance.saturating_sub(polled);
    }

    pub(super) fn earn(&mut self, saved: Nanos) {
        self.balance = (self.balance + saved).min(MAX_BALANCE);
    }

    /// Records a sleep. `waited` is the time after which the wait found something, if it did. `saving` is what a
    /// successful poll would have earned.
    pub(super) fn record_sleep(&mut self, waited: Option<Nanos>, saving: Nanos) {
        self.sleeps_until_long_trial = self.sleeps_until_long_trial.saturating_sub(1);
        if waited.is_none_or(|waited| waited > MAX_POLL) {
            self.short_sleeps = 0;
            return;
        }
        self.short_sleeps += 1;
        if self.short_sleeps < SLEEPS_PER_TRIAL {
            return;
        }
        self.short_sleeps = 0;
        self.earn(saving);
        if self.sleeps_until_long_trial == 0 {
            self.sleeps_until_long_trial = SLEEPS_PER_LONG_TRIAL;
            self.earn(LONG_TRIAL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAITS: u32 = 100_000;
    const WAKE_UP: Nanos = 30_000;
    const ANSWER: Nanos = 2_000;

    /// A simulated thread.
    struct Thread {
        budget: PollBudget,
        polled: Nanos,
        sleeps: u32,
    }

    impl Thread {
        const NEW: Self = Self { budget: PollBudget::NEW, polled: 0, sleeps: 0 };

        /// Waits for a message that comes after `gap`. Returns how late the thread notices the message.
        fn wait(&mut self, gap: Nanos) -> Nanos {
            let polled = gap.min(self.budget.poll_time());
            self.polled += polled;
            self.budget.pay(polled);
            if polled == gap {
                self.budget.earn(SLEEP_COST);
                return 0;
            }
            self.sleeps += 1;
            self.budget.record_sleep(Some(gap + WAKE_UP), SLEEP_COST);
            WAKE_UP
        }
    }

    fn after_gaps(micros: impl Fn(u32) -> u64) -> Thread {
        let mut thread = Thread::NEW;
        for wait in 0..WAITS {
            thread.wait(micros(wait) * 1_000);
        }
        thread
    }

    /// Lets two threads answer each other, and returns how often they have slept.
    fn converse([first, second]: &mut [Thread; 2], trips: u32) -> u32 {
        let before = first.sleeps + second.sleeps;
        let mut delay = WAKE_UP;
        for _ in 0..trips {
            delay = first.wait(delay + ANSWER);
            delay = second.wait(delay + ANSWER);
        }
        first.sleeps + second.sleeps - before
    }

    #[test]
    fn polling_adds_at_most_an_eighth_at_any_rate_and_in_any_burst() {
        for gap in [1, 5, 7, 15, 50, 100, 169, 222, 299, 1_000, 100_000] {
            for burst in [1, 2, 5, 20, 100, 5_000] {
                let thread = after_gaps(|wait| if wait % burst == 0 { gap } else { 1 });
                let cost = thread.polled + SLEEP_COST * u64::from(thread.sleeps);
                assert!(
                    cost <= SLEEP_COST * u64::from(WAITS) * 9 / 8 + LONG_TRIAL,
                    "{cost} ns for bursts of {burst}, {gap} µs apart"
                );
            }
        }
    }

    #[test]
    fn a_thread_whose_messages_are_rare_or_come_in_short_bursts_never_polls() {
        assert_eq!(after_gaps(|_| 222).polled, 0);
        assert_eq!(after_gaps(|wait| if wait % 10 == 0 { 10_000 } else { 1 }).polled, 0);
    }

    #[test]
    fn two_new_threads_that_answer_each_other_soon_stop_sleeping() {
        assert_eq!(converse(&mut [Thread::NEW, Thread::NEW], WAITS), 2 * SLEEPS_PER_TRIAL);
    }

    #[test]
    fn two_threads_whose_trials_are_out_of_step_stop_sleeping_too() {
        for offset in 0..SLEEPS_PER_LONG_TRIAL {
            let mut threads = [Thread::NEW, Thread::NEW];
            for (thread, waits) in threads.iter_mut().zip([100, 100 + offset]) {
                for _ in 0..waits {
                    thread.wait(100_000);
                }
            }
            converse(&mut threads, SLEEPS_PER_LONG_TRIAL + 100);
            assert_eq!(converse(&mut threads, 100), 0, "with an offset of {offset}");
        }
    }

    #[test]
    fn a_late_answer_costs_one_sleep() {
        assert_eq!(after_gaps(|wait| if wait % 100 == 99 { 5_000 } else { 2 }).sleeps, SLEEPS_PER_TRIAL + WAITS / 100);
    }
}
