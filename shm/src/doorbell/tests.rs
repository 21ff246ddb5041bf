use super::word::{ONE_RING, RUNG};
use super::{Doorbell, PARKED, Parking};
use crate::futex::{Deadline, WaitEnd};
use crate::sync::{AtomicU32, Ordering};
use shoal_test_support::watchdog;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn ringing_where_nobody_is_parked_changes_nothing() {
    let word = AtomicU32::new(8);
    assert!(!Doorbell(&word).wake());
    assert_eq!(word.load(Ordering::Relaxed), 8);
}

#[test]
fn a_ring_clears_parked_and_moves_the_word() {
    let word = AtomicU32::new(0);
    let doorbell = Doorbell(&word);
    let armed = doorbell.arm();
    assert_eq!(armed, PARKED);
    assert!(doorbell.wake());
    assert!(!doorbell.wake(), "the second ring finds nobody");
    assert_eq!(word.load(Ordering::Relaxed), ONE_RING);
    assert_eq!(crate::futex::wait(&word, armed, None), WaitEnd::Changed);
}

#[test]
fn the_count_of_rings_wraps_without_touching_parked() {
    let word = AtomicU32::new(!RUNG);
    assert!(Doorbell(&word).wake());
    assert_eq!(word.load(Ordering::Relaxed), 0);
}

#[test]
fn only_the_last_thread_to_leave_clears_parked() {
    let word = AtomicU32::new(0);
    let (doorbell, parking) = (Doorbell(&word), Parking::new());
    let first = parking.park(doorbell);
    let second = parking.park(doorbell);
    drop(first);
    assert!(doorbell.is_parked());
    drop(second);
    assert!(!doorbell.is_parked());
    assert_eq!(parking.threads(), 0);
}

#[test]
fn every_parked_thread_wakes_and_sees_the_work() {
    watchdog(30);
    let shared = Arc::new((AtomicU32::new(0), AtomicU32::new(0), Parking::new()));
    let threads: Vec<_> = (0..3)
        .map(|_| {
            let shared = shared.clone();
            std::thread::spawn(move || {
                let (word, work, parking) = &*shared;
                let mut parked = parking.park(Doorbell(word));
                while work.load(Ordering::Relaxed) < 1000 {
                    let end = parked.sleep(Some(Deadline::after(Duration::from_secs(20))));
                    assert_ne!(end, WaitEnd::TimedOut, "a wake-up was lost");
                    parked.rearm();
                }
            })
        })
        .collect();
    for _ in 0..1000 {
        shared.1.fetch_add(1, Ordering::Relaxed);
        Doorbell(&shared.0).wake();
    }
    for thread in threads {
        thread.join().unwrap();
    }
    assert!(!Doorbell(&shared.0).is_parked());
}

#[test]
fn threads_that_arm_side_by_side_do_not_keep_each_other_awake() {
    let word = AtomicU32::new(0);
    let doorbell = Doorbell(&word);
    let first = doorbell.arm();
    assert_eq!(doorbell.arm(), first);
    let woken = doorbell.announce_with(|| ()).unwrap();
    let again = doorbell.arm();
    assert_ne!(again, woken, "settling must fail now");
    assert_eq!(doorbell.arm(), again);
    doorbell.settle(woken);
    assert_eq!(word.load(Ordering::Relaxed), again);
}

/// Parks a thread that sleeps until the word changes, and rings it in a way that must wake it.
fn wakes(ring: impl FnOnce(Doorbell<'_>)) {
    let shared = Arc::new((AtomicU32::new(0), Parking::new()));
    let sleeper = {
        let shared = shared.clone();
        std::thread::spawn(move || {
            let parked = shared.1.park(Doorbell(&shared.0));
            while shared.0.load(Ordering::Relaxed) < 2 * ONE_RING {
                assert_ne!(parked.sleep(Some(Deadline::after(Duration::from_secs(20)))), WaitEnd::TimedOut);
            }
        })
    };
    while !Doorbell(&shared.0).is_parked() {
        std::thread::yield_now();
    }
    ring(Doorbell(&shared.0));
    sleeper.join().unwrap();
}

#[test]
fn a_sleeper_is_woken_by_the_ringer_after_one_that_died() {
    watchdog(30);
    wakes(|doorbell| {
        // A ringer that dies after it has announced its ring, and before it wakes anybody.
        assert!(doorbell.announce_with(|| ()).is_some());
        assert!(doorbell.wake());
    });
}
