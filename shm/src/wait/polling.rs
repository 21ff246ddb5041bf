//! Polling and yielding, for those threads in which it does no harm.
//!
//! A real-time thread does neither. It may have preempted the thread that it waits for, which then cannot run while it
//! polls. Under SCHED_DEADLINE a yield gives up the rest of the period. A thread that has only one CPU does not poll
//! either.
//!
//! Only a system call shows how a thread is scheduled, and the scheduling may change at any time. So a thread asks the
//! kernel at its first wait, before each yield, and after each poll that found nothing. A real-time thread neither
//! yields nor polls, so it never asks again.

use crate::background::is_real_time;
use crate::futex::Deadline;
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};

/// How a thread was scheduled when it last asked the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduling {
    /// SCHED_FIFO, SCHED_RR or SCHED_DEADLINE.
    RealTime,
    /// An ordinary thread that is bound to one CPU, or whose control group has the CPU time of only one.
    OneCpu,
    /// An ordinary thread with several CPUs.
    SeveralCpus,
}

/// How often a poll checks for work between two readings of the clock, which take longer than a check.
const CHECKS_PER_CLOCK: usize = 4;

thread_local! {
    static CACHED: Cell<Option<Scheduling>> = const { Cell::new(None) };
}

impl Scheduling {
    /// The scheduling of the calling thread. Only the first call in a thread makes system calls.
    #[inline]
    pub fn of_thread() -> Scheduling {
        CACHED.get().unwrap_or_else(Scheduling::query_kernel)
    }

    /// Like [`of_thread`](Self::of_thread), but an ordinary thread asks the kernel whether it still is one.
    pub fn checked() -> Scheduling {
        if Scheduling::of_thread() != Scheduling::RealTime && is_real_time() {
            CACHED.set(Some(Scheduling::RealTime));
        }
        Scheduling::of_thread()
    }

    #[cold]
    fn query_kernel() -> Scheduling {
        let found = if is_real_time() {
            Scheduling::RealTime
        } else if is_bound_to_one_cpu() || usable_cpus() == 1 {
            Scheduling::OneCpu
        } else {
            Scheduling::SeveralCpus
        };
        CACHED.set(Some(found));
        found
    }
}

/// Polls from the time `start` until `found` returns true or `end` is reached, if the calling thread may poll. On
/// success, returns the last time that was read before it, which saves reading the clock again.
#[inline]
pub fn poll_until(start: Deadline, end: Deadline, mut found: impl FnMut() -> bool) -> Option<Deadline> {
    if Scheduling::of_thread() != Scheduling::SeveralCpus {
        return None;
    }
    let mut now = start;
    while now < end {
        for _ in 0..CHECKS_PER_CLOCK {
            if found() {
                return Some(now);
            }
            std::hint::spin_loop();
        }
        now = Deadline::now();
    }
    Scheduling::query_kernel();
    None
}

/// Lets another thread have the CPU, unless the calling thread is a real-time thread.
pub fn yield_unless_real_time() {
    if Scheduling::checked() != Scheduling::RealTime {
        std::thread::yield_now();
    }
}

fn is_bound_to_one_cpu() -> bool {
    // SAFETY: a plain set of bits that lives through the calls. Zeros are an empty set. 0 is the calling thread.
    unsafe {
        let mut cpus: libc::cpu_set_t = std::mem::zeroed();
        libc::sched_getaffinity(0, size_of_val(&cpus), &mut cpus) == 0 && libc::CPU_COUNT(&cpus) == 1
    }
}

/// How many CPUs the process can use: the smaller of its control group's quota and the affinity of the thread that asks
/// first. So call this only in a thread that may run on several CPUs. std reads files to find the quota.
pub fn usable_cpus() -> usize {
    static CPUS: AtomicUsize = AtomicUsize::new(0);
    if CPUS.load(Ordering::Relaxed) == 0 {
        CPUS.store(std::thread::available_parallelism().map_or(usize::MAX, usize::from), Ordering::Relaxed);
    }
    CPUS.load(Ordering::Relaxed)
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use shoal_test_support::{Right, may};
    use std::time::Duration;

    /// Whether the calling thread is allowed to poll.
    fn polls() -> bool {
        poll_until(Deadline::now(), Deadline::after(Duration::from_secs(30)), || true).is_some()
    }

    fn bind_to_one_cpu() -> bool {
        // SAFETY: as in `is_bound_to_one_cpu`.
        unsafe {
            let mut cpus: libc::cpu_set_t = std::mem::zeroed();
            libc::CPU_SET(libc::sched_getcpu() as usize, &mut cpus);
            libc::sched_setaffinity(0, size_of_val(&cpus), &cpus) == 0
        }
    }

    fn become_real_time() -> bool {
        let priority = libc::sched_param { sched_priority: 1 };
        // SAFETY: a plain structure that lives through the call. 0 is the calling thread.
        unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO | libc::SCHED_RESET_ON_FORK, &priority) == 0 }
    }

    /// Changes the scheduling of one new thread before its first wait, and of another one after it.
    fn stops_polling_after(change: fn() -> bool) {
        let in_new_thread = |scene: &(dyn Fn() + Sync)| std::thread::scope(|scope| drop(scope.spawn(scene)));
        if std::thread::available_parallelism().is_ok_and(|cpus| cpus.get() == 1) {
            return println!("skipped: this process has one CPU");
        }
        in_new_thread(&|| assert!(change() && !polls()));
        in_new_thread(&|| {
            assert!(polls() && change());
            assert_eq!(poll_until(Deadline::now(), Deadline::now(), || false), None);
            assert!(!polls());
        });
        in_new_thread(&|| assert!(polls(), "other threads go on polling"));
    }

    #[test]
    fn a_thread_with_one_cpu_polls_in_vain_at_most_once() {
        stops_polling_after(bind_to_one_cpu);
    }

    #[test]
    fn a_real_time_thread_polls_in_vain_at_most_once() {
        if may(Right::RealTime) {
            stops_polling_after(become_real_time);
        }
    }

    #[test]
    fn a_thread_that_has_become_real_time_notices_before_it_yields() {
        if !may(Right::RealTime) {
            return;
        }
        let scene = std::thread::spawn(|| {
            yield_unless_real_time();
            assert!(become_real_time());
            yield_unless_real_time();
            assert_eq!(Scheduling::of_thread(), Scheduling::RealTime);
        });
        scene.join().unwrap();
    }
}
