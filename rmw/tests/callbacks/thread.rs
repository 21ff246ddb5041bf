//! The thread that calls back: its signals, its sleep, its end, and a fork of its process.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use crate::common::callbacks::*;
use crate::common::*;
use shoal_rmw::{EventKind, Subscription};
use shoal_test_support::{isolated, sized};

/// Sets a callback that notes which thread calls it.
fn caller(subscription: &Subscription) -> Arc<OnceLock<i32>> {
    let thread = Arc::new(OnceLock::new());
    let inside = thread.clone();
    let note = move |_| {
        let _ = inside.set(this_thread());
    };
    set(subscription, Some(Arc::new(note)));
    thread
}

#[test]
fn the_callback_thread_has_a_name_takes_no_signals_sleeps_when_idle_and_ends() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let thread = caller(&subscription);
    send(&publisher, *b"x");
    until("a call", || thread.get().is_some());
    let thread = *thread.get().expect("a call");
    assert_eq!(status(thread, "Name:"), "shoal-notify");
    assert_eq!(status(thread, "SigBlk:"), BLOCKED);
    assert!(stays_asleep(thread), "it wakes though nothing happens");
    drop((subscription, a));
    until("its end", || !std::path::Path::new(&format!("/proc/self/task/{thread}")).exists());
}

/// Executors set callbacks while they hold entities that another thread may be destroying. A wake-up may cost them the
/// CPU at that moment.
#[test]
fn setting_and_clearing_callbacks_wakes_no_thread() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "s"), node(&b, "p"));
    let publishers = ["/first", "/second"].map(|topic| publisher(&far, topic, depth(10)));
    let [first, second] = ["/first", "/second"].map(|topic| subscription(&near, topic, depth(10)));
    let event = second.event(EventKind::IncompatibleQos);
    let thread = caller(&first);
    send(&publishers[1], *b"unread");
    send(&publishers[0], *b"x");
    until("a call", || thread.get().is_some());
    let sum = Sum::new();
    let set_and_clear = || {
        for callback in [sum.callback(), sum.callback(), None, sum.callback()] {
            set(&second, callback.clone());
            event.on_new(callback).expect("a callback can be set");
        }
    };
    assert!(sleeps_through(*thread.get().expect("a call"), set_and_clear));
    send(&publishers[1], *b"x");
    sum.reaches(2);
}

#[test]
fn a_message_that_arrives_while_a_callback_is_set_is_reported() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(2000));
    let subscription = subscription(&node(&a, "s"), "/t", depth(2000));
    let sum = Sum::new();
    let rounds = sized(200, 2000);
    for sent in 1..=rounds {
        std::thread::scope(|scope| {
            scope.spawn(|| send(&publisher, *b"x"));
            let end = Instant::now() + Duration::from_nanos((sent * 100_000 / rounds) as u64);
            while Instant::now() < end {
                std::hint::spin_loop();
            }
            set(&subscription, sum.callback());
        });
        sum.reaches(sent);
        set(&subscription, None);
    }
}

/// All signals except those that the thread can cause itself, those that cannot be blocked, and two that the C library
/// keeps for itself.
const BLOCKED: &str = "fffffffe7ffbfa27";

#[test]
fn the_callback_thread_takes_its_own_faults_although_its_starter_blocks_all_signals() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let thread = std::thread::scope(|scope| {
        let blocks_all = || {
            // SAFETY: the set is good for both calls, which change this thread's mask alone.
            unsafe {
                let mut all = std::mem::zeroed();
                libc::sigfillset(&mut all);
                libc::pthread_sigmask(libc::SIG_BLOCK, &all, std::ptr::null_mut());
            }
            let thread = caller(&subscription);
            assert_eq!(status(this_thread(), "SigBlk:"), "fffffffe7ffbfeff", "it blocks what it did");
            thread
        };
        scope.spawn(blocks_all).join().expect("a callback")
    });
    send(&publisher, *b"x");
    until("a call", || thread.get().is_some());
    assert_eq!(status(*thread.get().expect("a call"), "SigBlk:"), BLOCKED);
}

#[test]
fn a_forked_child_refuses_callbacks_and_cleans_up_without_the_callback_thread() {
    // The child would inherit the locks and mappings of other tests.
    isolated(|| {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let publisher = publisher(&node(&b, "p"), "/t", depth(10));
        let subscription = subscription(&node(&a, "s"), "/t", depth(10));
        let sum = Sum::new();
        set(&subscription, sum.callback());
        let mut sent = 0;
        for _ in 0..20 {
            // The fork then happens while the thread is at work, perhaps with one of our locks.
            burst(&publisher, 10);
            sent += 10;
            // SAFETY: the child touches what a forked child may: it calls in here, which must refuse, and ends.
            let child = unsafe { libc::fork() };
            if child == 0 {
                // SAFETY: arms the default action, which ends a child that blocks.
                unsafe { libc::alarm(20) };
                let refused =
                    subscription.on_new_message(None).is_err() && subscription.on_new_message(sum.callback()).is_err();
                drop((subscription, publisher, a, b));
                // SAFETY: ends the child at once.
                unsafe { libc::_exit(if refused { 0 } else { 1 }) };
            }
            let mut ended = 0;
            // SAFETY: the child just made.
            assert_eq!(unsafe { libc::waitpid(child, &mut ended, 0) }, child);
            assert_eq!(ended, 0, "the child's end");
        }
        sum.reaches(sent);
    });
}
