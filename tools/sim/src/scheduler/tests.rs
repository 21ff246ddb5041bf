use super::load::{BUSY_READINGS, MAX_PAUSE};
use super::*;

const ANY: u32 = u32::MAX;

fn with_threads<const N: usize>() -> (Scheduler, [ThreadId; N]) {
    let mut scheduler = Scheduler::new();
    let threads = std::array::from_fn(|_| scheduler.add());
    (scheduler, threads)
}

fn key(address: u64) -> FutexKey {
    FutexKey::Private { process: 1, address }
}

fn futex(addresses: &[u64]) -> Awaited {
    Awaited::Futex { keys: addresses.iter().copied().map(key).collect(), bits: ANY }
}

#[test]
fn the_clock_jumps_to_the_earliest_timeout() {
    let (mut scheduler, [late, early]) = with_threads();
    scheduler.wait(late, Awaited::Time, START + 9 * SECOND, START);
    scheduler.wait(early, futex(&[4]), START + SECOND, START);
    assert_eq!(scheduler.next(START), Next::Idle(START + SECOND));
    assert_eq!(scheduler.next(START + 10 * SECOND), Next::Run(early, Wake::TimedOut));
    assert_eq!(scheduler.next(START + 10 * SECOND), Next::Run(late, Wake::TimedOut));
}

#[test]
fn a_timeout_of_decades_never_comes() {
    let (mut scheduler, [thread]) = with_threads();
    scheduler.wait(thread, Awaited::Time, START + 100 * 365 * 86_400 * SECOND, START);
    assert_eq!(scheduler.next(START), Next::Idle(NEVER));
}

#[test]
fn a_futex_wakes_its_longest_waiters_and_names_itself() {
    let (mut scheduler, [second, first, other, masked]) = with_threads();
    scheduler.wait(masked, Awaited::Futex { keys: vec![key(4)], bits: 2 }, NEVER, START);
    scheduler.wait(first, futex(&[8, 4]), NEVER, START);
    scheduler.wait(other, futex(&[12]), NEVER, START);
    scheduler.wait(second, futex(&[4]), NEVER, START);
    assert_eq!(scheduler.wake_futex(key(4), 1, 1, START), 1);
    assert_eq!(scheduler.next(START), Next::Run(first, Wake::Futex(1)));
    assert_eq!(scheduler.wake_futex(key(4), 1, 9, START), 1);
    assert_eq!(scheduler.next(START), Next::Run(second, Wake::Futex(0)));
    assert_eq!(scheduler.next(START), Next::Idle(NEVER));
}

#[test]
fn a_publisher_goes_on_after_the_chain_that_it_has_started() {
    let (mut scheduler, [player, filter, sink]) = with_threads();
    scheduler.wait(filter, futex(&[4]), NEVER, START);
    scheduler.wait(sink, futex(&[8]), NEVER, START);
    for (publisher, address, subscriber) in [(player, 4, filter), (filter, 8, sink)] {
        scheduler.wake_futex(key(address), ANY, 1, START);
        scheduler.defer_to_woken(publisher, START);
        assert_eq!(scheduler.next(START), Next::Run(subscriber, Wake::Futex(0)));
    }
    assert_eq!(scheduler.next(START), Next::Run(filter, Wake::Turn));
    assert_eq!(scheduler.next(START), Next::Run(player, Wake::Turn));
}

#[test]
fn threads_that_keep_each_other_busy_do_not_starve_a_publisher() {
    let (mut scheduler, [publisher, busy]) = with_threads();
    scheduler.defer_to_woken(publisher, START);
    scheduler.make_ready(busy, START, Wake::Turn);
    assert_eq!(scheduler.next(START + MAX_DEFERRAL), Next::Run(publisher, Wake::Turn));
}

#[test]
fn a_busy_loop_lets_more_and_more_time_pass_until_it_sleeps() {
    let (mut scheduler, [thread]) = with_threads();
    assert!(!scheduler.interrupt_busy_loop(thread, START));
    let fuel = scheduler.fuel(thread);
    scheduler.load(thread).count_readings(fuel, false);
    let pauses = [(); 9].map(|()| {
        scheduler.load(thread).count_call();
        assert!(scheduler.interrupt_busy_loop(thread, START));
        let Next::Idle(until) = scheduler.next(START) else { panic!("the thread runs at once") };
        until - START
    });
    assert!(pauses.is_sorted() && pauses[0] < pauses[8] && pauses[8] == MAX_PAUSE, "{pauses:?}");
    scheduler.wait(thread, Awaited::Time, START + SECOND, START);
    assert_eq!(u64::from(scheduler.fuel(thread)), BUSY_READINGS);
}

#[test]
fn a_loop_that_only_reads_a_clock_is_charged_little_at_first() {
    let mut load = Load::default();
    let mut charged_after = |readings| {
        while load.readings < readings {
            load.count_readings(load.readings_until_check(), false);
            load.next_pause();
        }
        load.total_clock_pause
    };
    assert!(charged_after(200_000) < SECOND / 2);
    assert!(charged_after(3_000_000) > 60 * SECOND);
}

#[test]
fn the_timeout_of_a_background_thread_ends_no_deadlock() {
    let (mut scheduler, [node, logger]) = with_threads();
    scheduler.wait(node, futex(&[4]), NEVER, START);
    scheduler.wait(logger, futex(&[8]), START + 5 * SECOND, START);
    assert!(!scheduler.is_stuck());
    scheduler.set_background(logger);
    assert!(scheduler.is_stuck());
    scheduler.make_ready(logger, START + SECOND, Wake::Turn);
    assert!(!scheduler.is_stuck(), "the node may be waiting for the logger, which has been woken");
}

#[test]
fn waits_for_descriptors_are_retried_once_before_a_long_jump() {
    let (mut scheduler, [reader, worker]) = with_threads();
    scheduler.wait(reader, Awaited::Io, NEVER, START);
    scheduler.make_ready(worker, START, Wake::Turn);
    assert_eq!(scheduler.next(START), Next::Run(worker, Wake::Turn));
    scheduler.wait(worker, Awaited::Time, START + SECOND, START);
    assert_eq!(scheduler.next(START), Next::Run(reader, Wake::Retry));
    scheduler.wait(reader, Awaited::Io, NEVER, START);
    assert_eq!(scheduler.next(START), Next::Idle(START + SECOND));
}

#[test]
fn a_stopped_thread_keeps_its_wake_up() {
    let (mut scheduler, [thread]) = with_threads();
    scheduler.wait(thread, futex(&[4]), START + SECOND, START);
    scheduler.set_stopped(thread, true);
    assert_eq!(scheduler.wake_futex(key(4), ANY, 1, START), 1);
    assert_eq!(scheduler.next(START), Next::Idle(NEVER));
    scheduler.set_stopped(thread, false);
    assert_eq!(scheduler.next(START), Next::Run(thread, Wake::Futex(0)));
}

#[test]
fn switched_threads_run_last_and_take_turns() {
    let (mut scheduler, [first, second, publisher, woken]) = with_threads();
    assert!(scheduler.candidates(START, true).ready.is_empty());
    scheduler.switch(first, START);
    scheduler.switch(second, START);
    scheduler.defer_to_woken(publisher, START);
    scheduler.make_ready(woken, START, Wake::Turn);
    let switched = scheduler.candidates(START, false).ready.into_iter().map(|candidate| candidate.is_switched);
    assert_eq!(Vec::from_iter(switched), [true, true, false, false]);
    for thread in [woken, publisher, first, second] {
        assert_eq!(scheduler.next(START), Next::Run(thread, Wake::Turn));
    }
}

#[test]
fn threads_that_only_wake_each_other_become_busy_but_the_worker_of_a_timer_does_not() {
    let works_until_busy = |is_waker_sleeping: bool| {
        let (mut scheduler, [waker, worker]) = with_threads();
        (0..1000).any(|_| {
            for (running, other) in [(waker, worker), (worker, waker)] {
                scheduler.load(running).count_readings(100, false);
                if !(is_waker_sleeping && other == waker) {
                    scheduler.share_load(running, other);
                }
                scheduler.wait(running, futex(&[4]), NEVER, START);
            }
            scheduler.load(waker).is_busy() || scheduler.thread(worker).earlier_load.is_busy()
        })
    };
    assert!(works_until_busy(false) && !works_until_busy(true));
}
