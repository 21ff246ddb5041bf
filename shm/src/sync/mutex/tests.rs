use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Mutex, thread_id};
use shoal_test_support::{Right, may, patience, until, watchdog};

/// Returns once the kernel has queued a thread at the mutex.
fn until_contended<T>(mutex: &Mutex<T>) {
    // SAFETY: the word is only read.
    while unsafe { mutex.raw() }.0.load(Ordering::Relaxed) & libc::FUTEX_WAITERS == 0 {
        std::thread::yield_now();
    }
}

/// The priority at which the kernel runs the calling thread. Real-time priorities are negative: -1 minus their number.
fn effective_priority() -> i32 {
    let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
    stat.rsplit(") ").next().unwrap().split(' ').nth(15).unwrap().parse().unwrap()
}

#[test]
fn the_thread_id_is_the_kernels() {
    // SAFETY: `gettid` takes no argument.
    assert_eq!(thread_id(), unsafe { libc::gettid() } as u32);
}

#[test]
fn threads_that_contend_lose_no_update() {
    watchdog(60);
    let count = Mutex::new(0);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..2000 {
                    *count.lock() += 1;
                }
            });
        }
    });
    assert_eq!(count.into_inner(), 8000);
}

#[test]
fn the_holder_runs_at_the_priority_of_a_real_time_waiter() {
    watchdog(60);
    if !may(Right::RealTime) {
        return;
    }
    let (mutex, ordinary) = (Mutex::new(()), effective_priority());
    let held = mutex.lock();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let priority = libc::sched_param { sched_priority: 7 };
            // SAFETY: a plain structure that lives through the call. 0 is the calling thread.
            assert_eq!(unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO, &priority) }, 0);
            drop(mutex.lock());
        });
        until("the priority of the waiter", || effective_priority() == -8);
        drop(held);
    });
    assert_eq!(effective_priority(), ordinary);
}

#[test]
fn a_timed_lock_fails_while_the_mutex_is_held_and_succeeds_when_it_is_released() {
    watchdog(60);
    let (busy, released) = (Mutex::new(()), Mutex::new(()));
    let held = (busy.lock(), released.lock());
    std::thread::scope(|scope| {
        let waiter = scope.spawn(|| {
            [(&busy, Duration::from_micros(100)), (&released, patience())]
                .map(|(mutex, timeout)| mutex.try_lock_for(timeout).is_some())
        });
        until_contended(&released);
        drop(held.1);
        assert_eq!(waiter.join().unwrap(), [false, true]);
    });
    drop(held.0);
    assert!(busy.try_lock().is_some());
}

#[test]
fn a_forked_child_unlocks_what_its_thread_held_although_others_waited() {
    watchdog(60);
    let mutex = Mutex::new(());
    let held = mutex.lock();
    std::thread::scope(|scope| {
        scope.spawn(|| drop(mutex.lock()));
        until_contended(&mutex);
        // SAFETY: the child uses only atomics and system calls, and returns to no test harness.
        unsafe {
            let child = libc::fork();
            drop(held);
            if child == 0 {
                libc::_exit(i32::from(mutex.try_lock().is_none() || thread_id() != libc::gettid() as u32));
            }
            let mut status = 0;
            assert_eq!((libc::waitpid(child, &mut status, 0), status), (child, 0));
        }
    });
}
