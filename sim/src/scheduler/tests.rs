use super::load::{BUSY_WORK, MAX_PAUSE};
use super::*;
use std::collections::HashSet;

const LIMITS: Limits = Limits { stall: SECOND, start_delay: 3 * SECOND };
const ANY: u32 = u32::MAX;

fn with_threads<const N: usize>(seed: u64) -> (Scheduler, [ThreadId; N]) {
    let mut scheduler = Scheduler::new(Strategy::draw(seed, LIMITS));
    let threads = std::array::from_fn(|_| scheduler.add());
    (scheduler, threads)
}

fn key(address: u64) -> FutexKey {
    FutexKey::Private { process: 1, address }
}

fn futex(addresses: &[u64]) -> Cause {
    Cause::Futex { keys: addresses.iter().copied().map(key).collect(), bits: ANY }
}

#[test]
fn the_clock_jumps_to_the_earliest_timeout() {
    let (mut scheduler, [late, early]) = with_threads(0);
    scheduler.wait(late, Cause::Time, START + 9 * SECOND, START);
    scheduler.wait(early, futex(&[4]), START + SECOND, START);
    assert_eq!(scheduler.next(START), Next::Idle(START + SECOND));
    assert_eq!(scheduler.next(START + 10 * SECOND), Next::Run(early, Wake::TimedOut));
    assert_eq!(scheduler.next(START + 10 * SECOND), Next::Run(late, Wake::TimedOut));
}

#[test]
fn a_timeout_of_decades_never_comes() {
    let (mut scheduler, [thread]) = with_threads(0);
    scheduler.wait(thread, Cause::Time, START + 100 * 365 * 86_400 * SECOND, START);
    assert_eq!(scheduler.next(START), Next::Idle(NEVER));
}

#[test]
fn a_futex_wakes_its_longest_waiters_and_names_itself() {
    let (mut scheduler, [second, first, other, masked]) = with_threads(0);
    scheduler.wait(masked, Cause::Futex { keys: vec![key(4)], bits: 2 }, NEVER, START);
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
    let (mut scheduler, [player, filter, sink]) = with_threads(0);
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
    let (mut scheduler, [publisher, busy]) = with_threads(0);
    scheduler.defer_to_woken(publisher, START);
    scheduler.make_ready(busy, START, Wake::Turn);
    assert_eq!(scheduler.next(START + MAX_COURTESY), Next::Run(publisher, Wake::Turn));
}

#[test]
fn a_busy_loop_lets_more_and_more_time_pass_until_it_sleeps() {
    let (mut scheduler, [thread]) = with_threads(0);
    assert!(!scheduler.preempt(thread, START));
    let fuel = scheduler.fuel(thread);
    scheduler.load(thread).count_readings(fuel, false);
    let pauses = [(); 9].map(|()| {
        scheduler.load(thread).count_call();
        assert!(scheduler.preempt(thread, START));
        let Next::Idle(until) = scheduler.next(START) else { panic!("the thread runs at once") };
        until - START
    });
    assert!(pauses.is_sorted() && pauses[0] < pauses[8] && pauses[8] == MAX_PAUSE, "{pauses:?}");
    scheduler.wait(thread, Cause::Time, START + SECOND, START);
    assert_eq!(u64::from(scheduler.fuel(thread)), BUSY_WORK);
}

#[test]
fn a_loop_that_only_reads_a_clock_is_charged_little_at_first() {
    let mut load = Load::default();
    let mut charged_after = |readings| {
        while load.work < readings {
            load.count_readings(load.fuel(), false);
            load.next_pause();
        }
        load.charged
    };
    assert!(charged_after(200_000) < SECOND / 2);
    assert!(charged_after(3_000_000) > 60 * SECOND);
}

#[test]
fn the_timeout_of_a_background_thread_ends_no_deadlock() {
    let (mut scheduler, [node, logger]) = with_threads(0);
    scheduler.wait(node, futex(&[4]), NEVER, START);
    scheduler.wait(logger, futex(&[8]), START + 5 * SECOND, START);
    assert!(!scheduler.is_stuck());
    scheduler.set_background(logger);
    assert!(scheduler.is_stuck());
    scheduler.hold(logger, START + SECOND);
    assert!(!scheduler.is_stuck(), "the node may be waiting for the logger, which has been woken");
}

#[test]
fn programs_that_start_each_other_share_the_limit_of_the_delay() {
    for seed in 1..=50 {
        let (mut scheduler, [thread]) = with_threads(seed);
        let total = (0..20).fold(0, |used, _| used + scheduler.start_program(thread, START, used));
        assert!(total <= LIMITS.start_delay, "seed {seed}");
    }
}

#[test]
fn waits_for_descriptors_are_retried_once_before_a_long_jump() {
    let (mut scheduler, [reader, worker]) = with_threads(0);
    scheduler.wait(reader, Cause::Io, NEVER, START);
    scheduler.make_ready(worker, START, Wake::Turn);
    assert_eq!(scheduler.next(START), Next::Run(worker, Wake::Turn));
    scheduler.wait(worker, Cause::Time, START + SECOND, START);
    assert_eq!(scheduler.next(START), Next::Run(reader, Wake::Retry));
    scheduler.wait(reader, Cause::Io, NEVER, START);
    assert_eq!(scheduler.next(START), Next::Idle(START + SECOND));
}

#[test]
fn a_stopped_thread_keeps_its_wake_up() {
    let (mut scheduler, [thread]) = with_threads(0);
    scheduler.wait(thread, futex(&[4]), START + SECOND, START);
    scheduler.set_stopped(thread, true);
    assert_eq!(scheduler.wake_futex(key(4), ANY, 1, START), 1);
    assert_eq!(scheduler.next(START), Next::Idle(NEVER));
    scheduler.set_stopped(thread, false);
    assert_eq!(scheduler.next(START), Next::Run(thread, Wake::Futex(0)));
}

/// The turns of three programs that do nothing but give way. Fails if a delay exceeds its limit.
fn turns(seed: u64) -> Vec<(ThreadId, u64)> {
    let (mut scheduler, threads) = with_threads::<3>(seed);
    for thread in &threads {
        scheduler.start_program(*thread, START, 0);
    }
    let mut latest = [START + LIMITS.start_delay; 3];
    let mut now = START;
    let mut turns = Vec::new();
    while turns.len() < 200 {
        match scheduler.next(now) {
            Next::Idle(until) => now = until,
            Next::Run(thread, _) => {
                assert!(now <= latest[thread.0 as usize], "seed {seed}");
                latest[thread.0 as usize] = now + LIMITS.stall;
                turns.push((thread, now));
                scheduler.make_ready(thread, now, Wake::Turn);
            }
        }
    }
    turns
}

#[test]
fn a_seed_repeats_its_schedule_and_other_seeds_have_other_schedules() {
    assert!((0..50).all(|seed| turns(seed) == turns(seed)));
    assert!((1..=50).map(turns).collect::<HashSet<_>>().len() > 40);
}

#[test]
fn seed_zero_takes_turns_without_delays() {
    assert!(turns(0).into_iter().zip(0..).all(|(turn, number)| turn == (ThreadId(number % 3), START)));
}

#[test]
fn the_stalls_of_a_busy_thread_do_not_add_up_to_a_standstill() {
    for seed in 1..=50 {
        let (mut scheduler, [thread]) = with_threads(seed);
        let mut now = START;
        for _ in 0..5000 {
            scheduler.make_ready(thread, now, Wake::Turn);
            while let Next::Idle(until) = scheduler.next(now) {
                now = until;
            }
        }
        assert!(now - START < LIMITS.stall * 12 / 10, "seed {seed} has taken {} ns", now - START);
    }
}

#[test]
fn threads_that_only_wake_each_other_become_busy_but_the_worker_of_a_timer_does_not() {
    let works_until_busy = |is_waker_sleeping: bool| {
        let (mut scheduler, [waker, worker]) = with_threads(0);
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
