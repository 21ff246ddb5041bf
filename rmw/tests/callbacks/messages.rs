//! Callbacks count everything that comes once, and none is called after it was cleared.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::common::callbacks::*;
use crate::common::*;
use shoal_rmw::{Context, ErrorKind, Subscription, SubscriptionBounds, Waitable, wait};
use shoal_test_support::{patience, sized};

#[test]
fn the_backlog_and_each_new_message_are_reported_once_although_nobody_waits() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&a, "s"), "/t", depth(2000));
    let publisher = publisher(&node(&b, "p"), "/t", depth(2000));
    let sum = Sum::new();
    burst(&publisher, 100);
    set(&subscription, sum.callback());
    sum.reaches(100);
    burst(&publisher, 1000);
    sum.reaches(1100);
    assert_eq!(take_all(&subscription).len(), 1100);
    set(&subscription, None);
    burst(&publisher, 10);
    assert_eq!(sum.get(), 1100);
    set(&subscription, sum.callback());
    sum.reaches(1110);
}

#[test]
fn each_message_is_reported_once_when_the_callback_is_replaced() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let (one, two, three) = (Sum::new(), Sum::new(), Sum::new());
    set(&subscription, one.callback());
    send(&publisher, *b"1");
    one.reaches(1);
    set(&subscription, two.callback());
    send(&publisher, *b"2");
    two.reaches(1);
    set(&subscription, None);
    burst(&publisher, 3);
    set(&subscription, three.callback());
    three.reaches(3);
    assert_eq!((one.get(), two.get()), (1, 1));
    assert_eq!(take_all(&subscription).len(), 5);
}

#[test]
fn samples_that_were_taken_or_dropped_do_not_belong_to_the_backlog() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&a, "s"), "/t", depth(5));
    let node = node(&b, "p");
    let (one, two) = (publisher(&node, "/t", depth(5)), publisher(&node, "/t", depth(5)));
    burst(&one, 4);
    burst(&two, 4);
    for _ in 0..2 {
        take(&subscription).expect("one of the newest five");
    }
    let sum = Sum::new();
    set(&subscription, sum.callback());
    sum.reaches(3);
    assert_eq!(take_all(&subscription).len(), 3);
    set(&subscription, None);
    burst(&one, 4);
    take(&subscription).expect("one of four");
    let again = Sum::new();
    set(&subscription, again.callback());
    again.reaches(3);
    send(&two, *b"2");
    again.reaches(4);
}

#[test]
fn history_belongs_to_the_backlog_and_samples_count_although_their_publisher_leaves() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let writer = node(&b, "p");
    let first = publisher(&writer, "/t", latched(3));
    burst(&first, 5);
    let subscription = subscription(&node(&a, "s"), "/t", latched(10));
    let sum = Sum::new();
    set(&subscription, sum.callback());
    sum.reaches(3);
    for round in 1..=200 {
        send(&publisher(&writer, "/t", latched(3)), *b"brief");
        let _ = take_all(&subscription);
        sum.reaches(3 + round);
    }
}

#[test]
fn samples_count_although_they_are_taken_and_their_publisher_leaves_before_the_call() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let writer = node(&b, "p");
    let (begun, begins) = channel();
    let (release, released) = channel::<()>();
    let released = Mutex::new(released);
    let sum = Sum::new();
    let total = sum.clone();
    set(
        &subscription,
        Some(Arc::new(move |count| {
            let _ = begun.send(());
            // Holds up the first call. Once the other end is dropped, no call is held up.
            let _ = released.lock().unwrap().recv_timeout(patience());
            total.count.fetch_add(count, Ordering::Release);
        })),
    );
    send(&publisher(&writer, "/t", depth(10)), *b"x");
    begins.recv_timeout(patience()).expect("a call");
    for _ in 0..100 {
        send(&publisher(&writer, "/t", depth(10)), *b"x");
        assert!(!take_all(&subscription).is_empty());
    }
    drop(release);
    sum.reaches(101);
}

#[test]
fn the_history_of_a_second_join_is_reported_again() {
    let domain = domain();
    let subscription = subscription(&node(&context(domain), "s"), "/t", latched(10));
    let publisher = publisher(&node(&context(domain), "p"), "/t", latched(3));
    let sum = Sum::new();
    set(&subscription, sum.callback());
    burst(&publisher, 5);
    sum.reaches(5);
    assert_eq!(take_all(&subscription).len(), 5);
    subscription.bounds().rejoin(&publisher.gid()).expect("it matches");
    sum.reaches(8);
    assert_eq!(take_all(&subscription).len(), 3);
    SubscriptionBounds::join_many(&[&subscription]).expect("the publisher is idle");
    sum.reaches(11);
    assert_eq!(take_all(&subscription).len(), 3);
}

#[test]
fn requests_and_responses_are_counted() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let service = service(&node(&a, "s"), "/s");
    let node = node(&b, "c");
    let clients: Vec<_> = (0..8).map(|_| client(&node, "/s")).collect();
    let (requests, responses) = (Sum::new(), Sum::new());
    clients[0].send(&Bytes(b"early".to_vec())).expect("sending works");
    service.on_new_request(requests.callback()).expect("a callback can be set");
    clients[0].on_new_response(responses.callback()).expect("a callback can be set");
    requests.reaches(1);
    for round in 1..=50 {
        for client in &clients {
            client.send(&Bytes(b"?".to_vec())).expect("sending works");
        }
        requests.reaches(1 + round * clients.len());
    }
    let mut answered = 0;
    while let Some(request) = service.take(&mut |_| Ok(())).expect("taking works") {
        service.respond(request.client, request.sequence, &Bytes(b"!".to_vec())).expect("answering works");
        answered += 1;
    }
    assert_eq!(answered, 401);
    responses.reaches(51);
    clients[0].on_new_response(None).expect("a callback can be cleared");
    assert_eq!(std::iter::from_fn(|| clients[0].take(&mut |_| Ok(())).expect("taking works")).count(), 51);
    // This client had no callback, so all its responses are backlog.
    let late = Sum::new();
    clients[7].on_new_response(late.callback()).expect("a callback can be set");
    late.reaches(50);
}

/// Two publishers send as fast as they can, while another thread repeats `beside` in the reader's context. They send
/// first from another context, for which a thread of the reader's context calls back, and then from the reader's own,
/// where they call back themselves.
fn flood(messages: usize, qos: u32, beside: impl Fn(&Arc<Context>, &Subscription, &Arc<Sum>) + Sync) {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    flood_from(&b, &a, messages, qos, &beside);
    flood_from(&a, &a, messages, qos, &beside);
}

fn flood_from(
    b: &Arc<Context>,
    a: &Arc<Context>,
    messages: usize,
    qos: u32,
    beside: &(impl Fn(&Arc<Context>, &Subscription, &Arc<Sum>) + Sync),
) {
    let sum = &Sum::new();
    let subscription = subscription(&node(a, "s"), "/t", depth(qos));
    let node = node(b, "p");
    let writers: Vec<_> = (0..2).map(|_| publisher(&node, "/t", depth(qos))).collect();
    set(&subscription, sum.callback());
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(Ordering::Acquire) {
                beside(a, &subscription, sum);
            }
        });
        let senders: Vec<_> = writers.iter().map(|writer| scope.spawn(|| burst(writer, messages / 2))).collect();
        for sender in senders {
            sender.join().expect("the sender ran");
        }
        done.store(true, Ordering::Release);
    });
    let last = Sum::new();
    set(&subscription, last.callback());
    until("the rest", || sum.get() + last.get() >= messages);
    assert_eq!(sum.get() + last.get(), messages);
}

#[test]
fn every_message_is_counted_once_while_another_thread_takes() {
    flood(sized(10_000, 100_000), 100, |_, subscription, _| drop(take_all(subscription)));
}

#[test]
fn every_message_is_counted_once_while_another_thread_waits_and_takes() {
    flood(sized(2_000, 20_000), 100, |context, subscription, _| {
        let items = [Waitable::Subscription(subscription)];
        let _ = wait(context, &items, &mut [false], Some(Duration::from_millis(1))).expect("waiting works");
        let _ = take_all(subscription);
    });
}

#[test]
fn every_message_is_counted_once_while_callbacks_are_replaced() {
    flood(sized(10_000, 100_000), 100, |_, subscription, sum| {
        set(subscription, sum.callback());
        let _ = take_all(subscription);
    });
}

#[test]
fn cleared_callbacks_are_not_called_and_leave_nothing_uncounted() {
    flood(4_000, 8_000, |_, subscription, sum| {
        let alive = Arc::new(AtomicBool::new(true));
        let (seen, total) = (alive.clone(), sum.clone());
        set(
            subscription,
            Some(Arc::new(move |count| {
                assert!(seen.load(Ordering::SeqCst), "called after it was cleared");
                total.count.fetch_add(count, Ordering::Release);
                std::thread::yield_now();
                // Whoever clears the callback waits until this call has returned.
                if !seen.load(Ordering::SeqCst) {
                    eprintln!("cleared in the middle of a call");
                    std::process::abort();
                }
            })),
        );
        std::thread::yield_now();
        set(subscription, None);
        alive.store(false, Ordering::SeqCst);
    });
}

#[test]
fn a_callback_may_take_samples_replace_itself_and_drop_its_subscription() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let second = Sum::new();
    let (done, ended) = channel();
    let held = Arc::new(Mutex::new(Some(subscription.clone())));
    let (inner, next) = (held.clone(), second.clone());
    set(
        &subscription,
        Some(Arc::new(move |_| {
            let subscription = inner.lock().unwrap().clone().expect("not dropped yet");
            assert_eq!(take_all(&subscription).len(), 1);
            set(&subscription, None);
            set(&subscription, next.callback());
            done.send(()).expect("the test waits");
        })),
    );
    send(&publisher, *b"1");
    ended.recv_timeout(patience()).expect("the callback clears and replaces itself");
    send(&publisher, *b"2");
    second.reaches(1);
    let (done, ended) = channel();
    set(
        &subscription,
        Some(Arc::new(move |_| {
            drop(held.lock().unwrap().take());
            done.send(()).expect("the test waits");
        })),
    );
    drop(subscription);
    send(&publisher, *b"3");
    ended.recv_timeout(patience()).expect("the callback drops its subscription");
    until("its leaving the graph", || publisher.matched_subscriptions().expect("a count") == 0);
}

#[test]
fn callbacks_that_clear_each_other_do_not_wait_for_each_other() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let reader = node(&a, "s");
    let pair = Arc::new([subscription(&reader, "/t", depth(10)), subscription(&reader, "/t", depth(10))]);
    let calls = Arc::new(AtomicU64::new(0));
    for round in 0..200 {
        for (mine, other) in [(0, 1), (1, 0)] {
            let (inside, calls) = (pair.clone(), calls.clone());
            set(
                &pair[mine],
                Some(Arc::new(move |_| {
                    set(&inside[other], None);
                    calls.fetch_add(1, Ordering::Release);
                })),
            );
        }
        send(&publisher, *b"x");
        until("a call", || calls.load(Ordering::Acquire) > round);
        for subscription in pair.iter() {
            drop(take_all(subscription));
        }
        for subscription in pair.iter() {
            set(subscription, None);
        }
        calls.store(round + 1, Ordering::Release);
    }
}

#[test]
fn a_shutdown_does_not_wait_for_a_running_callback_and_no_call_follows_it() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&b, "p"), "/t", depth(10));
    let subscription = subscription(&node(&a, "s"), "/t", depth(10));
    let (begun, begins) = channel();
    let (release, released) = channel::<()>();
    let released = Mutex::new(released);
    let calls = Arc::new(AtomicU64::new(0));
    let counted = calls.clone();
    set(
        &subscription,
        Some(Arc::new(move |_| {
            counted.fetch_add(1, Ordering::Release);
            begun.send(()).expect("the test waits");
            // An interpreter's lock does the same: the thread that shuts down holds it.
            if released.lock().unwrap().recv_timeout(patience()).is_err() {
                eprintln!("the shutdown waits for the callback");
                std::process::abort();
            }
        })),
    );
    send(&publisher, *b"1");
    begins.recv_timeout(patience()).expect("a call");
    send(&publisher, *b"2");
    a.shutdown().expect("the context leaves");
    release.send(()).expect("the callback waits");
    let again = subscription.on_new_message(Sum::new().callback()).expect_err("shut down");
    assert_eq!(again.kind(), ErrorKind::Error);
    set(&subscription, None);
    assert_eq!(calls.load(Ordering::Acquire), 1);
}

#[test]
fn contexts_can_end_while_messages_come_for_their_callbacks() {
    let domain = domain();
    let other = context(domain);
    let publisher = publisher(&node(&other, "p"), "/t", depth(10));
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(Ordering::Acquire) {
                send(&publisher, *b"x");
            }
        });
        for round in 0..100 {
            let context = context(domain);
            let subscription = subscription(&node(&context, "s"), "/t", depth(10));
            let sum = Sum::new();
            set(&subscription, sum.callback());
            until("a call", || sum.get() > 0);
            if round % 2 == 0 {
                context.shutdown().expect("the context leaves");
            }
        }
        done.store(true, Ordering::Release);
    });
}

/// The callback thread finds readers by their slot modulo 512, so here some of them share a group.
#[test]
fn each_of_many_subscriptions_gets_the_reports_of_its_own_messages() {
    let domain = domain();
    let (here, there) = (node(&context(domain), "s"), node(&context(domain), "p"));
    let topics: Vec<_> = (0..600)
        .map(|number| {
            let (topic, sum) = (format!("/t{number}"), Sum::new());
            let subscription = subscription(&here, &topic, depth(3));
            set(&subscription, sum.callback());
            (publisher(&there, &topic, depth(3)), subscription, sum)
        })
        .collect();
    for (number, (publisher, _, sum)) in topics.iter().enumerate() {
        burst(publisher, 1 + number % 3);
        sum.reaches(1 + number % 3);
    }
    assert!(topics.iter().enumerate().all(|(number, (.., sum))| sum.get() == 1 + number % 3));
}
