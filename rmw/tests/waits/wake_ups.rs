//! A wait ends when something happens, and only then.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use crate::common::{self, *};
use shoal_rmw::{Context, EventKind, GuardCondition, Outcome, Waitable, sleep_at_once, wait};
use shoal_test_support::{is_long_run, patience, sized};

fn wait_for(context: &Arc<Context>, item: Waitable<'_>, timeout: Option<Duration>) -> Outcome {
    wait(context, &[item], &mut [false], timeout).expect("waiting works")
}

#[test]
fn a_time_out_is_never_early_and_one_of_zero_does_not_sleep() {
    let context = context(domain());
    let guard = GuardCondition::new(&context);
    for timeout in [Duration::ZERO, Duration::from_nanos(1), Duration::from_millis(1), Duration::from_millis(300)] {
        let start = Instant::now();
        assert_eq!(wait_for(&context, Waitable::Guard(&guard), Some(timeout)), Outcome::TimedOut);
        assert!(start.elapsed() >= timeout);
    }
}

#[test]
fn an_endless_wait_ends_only_by_a_trigger() {
    let context = context(domain());
    for timeout in [None, Some(Duration::MAX), Some(Duration::from_secs(60 * 86_400))] {
        let guard = GuardCondition::new(&context);
        let (outcome, ()) = when_asleep(|| wait_for(&context, Waitable::Guard(&guard), timeout), || guard.trigger());
        assert_eq!(outcome, Outcome::Ready);
    }
}

/// Signals come all the time until the wait is over. A wait that starts anew after each would never end, and one that
/// they end would be too early.
#[test]
fn unrelated_signals_neither_end_a_wait_nor_make_it_longer() {
    extern "C" fn nothing(_: libc::c_int) {}
    let context = context(domain());
    let guard = GuardCondition::new(&context);
    let (timeout, over) = (Duration::from_millis(300), AtomicBool::new(false));
    // SAFETY: installs a handler that does nothing, and asks for this thread's own name.
    let waiter = unsafe {
        libc::signal(libc::SIGUSR1, nothing as extern "C" fn(libc::c_int) as libc::sighandler_t);
        libc::pthread_self()
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !over.load(Ordering::Acquire) {
                // SAFETY: the waiter joins this thread before it ends.
                assert_eq!(unsafe { libc::pthread_kill(waiter, libc::SIGUSR1) }, 0);
                std::thread::sleep(Duration::from_millis(1));
            }
        });
        let start = Instant::now();
        let outcome = wait_for(&context, Waitable::Guard(&guard), Some(timeout));
        let slept = start.elapsed();
        over.store(true, Ordering::Release);
        assert_eq!(outcome, Outcome::TimedOut);
        assert!(slept >= timeout);
    });
}

#[test]
fn a_triggered_guard_condition_is_reported_once() {
    let context = context(domain());
    let (one, two) = (GuardCondition::new(&context), GuardCondition::new(&context));
    two.trigger();
    two.trigger();
    let mut ready = [true, false];
    let items = [Waitable::Guard(&one), Waitable::Guard(&two)];
    assert_eq!(wait(&context, &items, &mut ready, None).expect("waiting works"), Outcome::Ready);
    assert_eq!(ready, [false, true]);
    assert_eq!(wait_for(&context, Waitable::Guard(&two), Some(Duration::ZERO)), Outcome::TimedOut);
}

#[test]
fn items_of_another_context_end_a_wait_too() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (own, foreign) = (GuardCondition::new(&a), GuardCondition::new(&b));
    let mut ready = [false, false];
    let items = [Waitable::Guard(&own), Waitable::Guard(&foreign)];
    let (outcome, ()) = when_asleep(|| wait(&a, &items, &mut ready, Some(A_DAY)), || foreign.trigger());
    assert_eq!((outcome.expect("waiting works"), ready), (Outcome::Ready, [false, true]));
}

#[test]
fn graph_changes_end_a_wait_on_the_graph() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let watcher = node(&a, "watcher");
    let graph = Waitable::Guard(watcher.graph_guard());
    // Takes the changes from before.
    let _ = wait_for(&a, graph, Some(Duration::ZERO));
    let stage = AtomicU32::new(0);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut made: Vec<Box<dyn std::any::Any>> = Vec::new();
            let node = node(&b, "maker");
            for step in 1..=10 {
                while stage.load(Ordering::Acquire) < step {
                    std::thread::yield_now();
                }
                match step {
                    1 => made.push(Box::new(common::node(&b, "x"))),
                    2 => made.push(Box::new(publisher(&node, "/t", depth(1)))),
                    3 => made.push(Box::new(subscription(&node, "/t", depth(1)))),
                    4 => made.push(Box::new(service(&node, "/s"))),
                    5 => made.push(Box::new(client(&node, "/s"))),
                    _ => drop(made.pop()),
                }
            }
        });
        let _ = wait_for(&a, graph, Some(A_DAY));
        for step in 1..=10 {
            stage.store(step, Ordering::Release);
            assert_eq!(wait_for(&a, graph, Some(A_DAY)), Outcome::Ready, "step {step}");
            while wait_for(&a, graph, Some(Duration::from_millis(20))) == Outcome::Ready {}
        }
    });
}

/// On a busy machine, a round of a race can cost a time slice of the scheduler.
pub(super) fn race_rounds() -> u32 {
    if is_long_run() { 100_000 } else { sized(2_000, 20_000) }
}

/// A sender and a waiting thread take turns, so that each sample arrives while the thread falls asleep. A lost wake-up
/// meets the watchdog.
pub(super) fn race(send: impl Fn() + Sync, mut receive: impl FnMut()) {
    let rounds = race_rounds();
    let (turn, failed) = (AtomicU32::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for round in 1..=rounds {
                while turn.load(Ordering::Acquire) < round && !failed.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
                // Arrives at another point of the way to sleep each time.
                for _ in 0..round % 613 {
                    std::hint::spin_loop();
                }
                send();
            }
        });
        // A thread that spins first would not fall asleep.
        sleep_at_once();
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            for round in 1..=rounds {
                watchdog();
                turn.store(round, Ordering::Release);
                receive();
            }
        }));
        turn.store(u32::MAX, Ordering::Release);
        failed.store(outcome.is_err(), Ordering::Relaxed);
        outcome.expect("no wake-up was lost");
    });
}

#[test]
fn no_trigger_is_lost_in_races_against_parking() {
    let context = context(domain());
    let guard = GuardCondition::new(&context);
    race(
        || guard.trigger(),
        || {
            assert_eq!(wait_for(&context, Waitable::Guard(&guard), Some(A_DAY)), Outcome::Ready);
        },
    );
}

#[test]
fn no_sample_is_lost_in_races_against_parking() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (publisher, reader) = (publisher(&node(&a, "p"), "/t", depth(1)), subscription(&node(&b, "r"), "/t", depth(1)));
    let idle: Vec<_> = (0..20).map(|_| subscription(&node(&b, "idle"), "/idle", depth(1))).collect();
    let mut items: Vec<_> = idle.iter().map(|idle| Waitable::Subscription(idle)).collect();
    items.push(Waitable::Subscription(&reader));
    let mut ready = vec![false; items.len()];
    race(
        || {
            send(&publisher, [1]);
        },
        || {
            assert_eq!(wait(&b, &items, &mut ready, Some(A_DAY)).expect("waiting works"), Outcome::Ready);
            assert_eq!(ready.iter().filter(|ready| **ready).count(), 1);
            assert!(take(&reader).is_some());
        },
    );
}

#[test]
fn no_graph_change_is_lost_in_races_against_parking() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let watcher = node(&a, "watcher");
    let graph = Waitable::Guard(watcher.graph_guard());
    let _ = wait_for(&a, graph, Some(Duration::ZERO));
    let maker = node(&b, "maker");
    while wait_for(&a, graph, Some(Duration::from_millis(20))) == Outcome::Ready {}
    // In turn, a publisher comes and leaves. It comes in two steps, so the second step of one round may end the wait of
    // the next one. Still, each round makes a change, and a wait that sleeps through it fails.
    let made = std::sync::Mutex::new(None);
    race(
        || {
            let mut made = made.lock().expect("one sender");
            *made = match made.take() {
                None => Some(publisher(&maker, "/t", depth(1))),
                Some(_) => None,
            };
        },
        || assert_eq!(wait_for(&a, graph, Some(A_DAY)), Outcome::Ready),
    );
}

#[test]
fn no_request_or_response_is_lost_in_races_against_parking() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (service, client) = (service(&node(&a, "s"), "/s"), client(&node(&b, "c"), "/s"));
    let rounds = race_rounds();
    std::thread::scope(|scope| {
        sleep_at_once();
        scope.spawn(|| {
            sleep_at_once();
            for _ in 0..rounds {
                assert_eq!(wait_for(&a, Waitable::Service(&service), Some(A_DAY)), Outcome::Ready);
                let (body, info) = services::request(&service).expect("a request");
                service.respond(info.client, info.sequence, &Bytes(body)).expect("responding works");
            }
        });
        for round in 0..rounds {
            watchdog();
            client.send(&Bytes(round.to_le_bytes().to_vec())).expect("sending works");
            assert_eq!(wait_for(&b, Waitable::Client(&client), Some(A_DAY)), Outcome::Ready, "round {round}");
            let mut answer = Vec::new();
            let taken = client.take(&mut |incoming| {
                answer = bytes(incoming);
                Ok(())
            });
            assert_eq!(taken.expect("taking works").map(|info| info.sequence), Some(i64::from(round) + 1));
            assert_eq!(answer, round.to_le_bytes());
        }
    });
}

#[test]
fn a_reader_that_joins_while_a_publisher_sends_gets_each_sample_once() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (pub_node, sub_node) = (node(&a, "p"), node(&b, "r"));
    for round in 0..sized(100_u32, 1_000) {
        watchdog();
        let go = AtomicU32::new(0);
        let topic = format!("/join_{}", round % 7);
        std::thread::scope(|scope| {
            let sender = scope.spawn(|| {
                let publisher = publisher(&pub_node, &topic, latched(10));
                go.store(1, Ordering::Release);
                for number in 0..10u8 {
                    for _ in 0..round % 101 {
                        std::hint::spin_loop();
                    }
                    send(&publisher, [number]);
                }
                publisher
            });
            if round % 2 == 0 {
                while go.load(Ordering::Acquire) == 0 {
                    std::hint::spin_loop();
                }
            }
            for _ in 0..round % 1009 {
                std::hint::spin_loop();
            }
            let reader = subscription(&sub_node, &topic, latched(10));
            let mut got = Vec::new();
            while got.len() < 10 {
                let _ = wait_for(&b, Waitable::Subscription(&reader), Some(A_DAY));
                got.extend(take_all(&reader).into_iter().flatten());
            }
            let publisher = sender.join().expect("the sender works");
            got.extend(take_all(&reader).into_iter().flatten());
            assert_eq!(got, (0..10).collect::<Vec<u8>>(), "round {round}");
            drop(publisher);
        });
    }
}

#[test]
fn an_event_ends_a_wait_once_its_callback_has_returned() {
    let context = context(domain());
    let node = node(&context, "n");
    let subscription = subscription(&node, "/t", depth(1));
    let event = subscription.event(EventKind::Matched);
    let (entered, enters) = channel();
    let gate = Arc::new(Barrier::new(2));
    let inside = gate.clone();
    let callback = move |_| {
        entered.send(()).expect("the test goes on");
        inside.wait();
    };
    event.on_new(Some(Arc::new(callback))).expect("a callback can be set");
    let _publisher = publisher(&node, "/t", depth(1));
    enters.recv_timeout(patience()).expect("the callback is called");
    assert_eq!(wait_for(&context, Waitable::Event(event), Some(Duration::ZERO)), Outcome::TimedOut);
    let open = std::thread::spawn(move || gate.wait());
    assert_eq!(wait_for(&context, Waitable::Event(event), Some(A_DAY)), Outcome::Ready);
    open.join().expect("the callback went on");
    // The end of the publisher is another change, and nobody would open the gate for that call.
    event.on_new(None).expect("it can be cleared");
}
