//! Ends of streams: the producer says so, and each reader is told once, after the last sample.

use std::sync::Arc;
use std::time::Duration;

use crate::common::{self, *};
use shoal_rmw::{
    Context, Error, InterruptMode, Outcome, Publisher, StreamEvent, Subscription, Waitable, graph, wait, wait_in,
};
use shoal_test_support::{Process, say, sized};

fn ended(outcome: Outcome, publisher: &Publisher, last_sequence: u64) -> StreamEvent {
    StreamEvent { outcome, publisher: Some(publisher.gid()), last_sequence }
}

fn topic(outcome: Outcome) -> StreamEvent {
    StreamEvent { outcome, publisher: None, last_sequence: 0 }
}

pub(super) fn next(subscription: &Subscription) -> Option<StreamEvent> {
    subscription.streams().take_event().expect("the context lives")
}

pub(super) fn wait_for(
    context: &Arc<Context>,
    subscription: &Subscription,
    mode: InterruptMode,
    timeout: Duration,
) -> Outcome {
    let items = [Waitable::Subscription(subscription)];
    wait_in(mode, context, &items, &mut [false], Some(timeout)).expect("waiting works")
}

fn until_resumed(context: &Arc<Context>, subscription: &Subscription) -> Outcome {
    wait_for(context, subscription, InterruptMode::UntilResumed, A_DAY)
}

#[test]
fn the_end_comes_once_and_after_the_last_sample() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    send(&publisher, [1]);
    publisher.stream().finish().expect("it finishes");
    publisher.stream().finish().expect("finishing again does nothing");
    assert_eq!(next(&subscription), None, "a sample is left");
    assert_eq!(until_resumed(&b, &subscription), Outcome::Ready);
    assert_eq!(take_all(&subscription), [[1]]);
    assert_eq!(until_resumed(&b, &subscription), Outcome::EndOfStream);
    assert_eq!(next(&subscription), Some(ended(Outcome::EndOfStream, &publisher, 1)));
    assert_eq!(next(&subscription), Some(topic(Outcome::EndOfStream)));
    assert_eq!(next(&subscription), None);
    assert_eq!(wait_for(&b, &subscription, InterruptMode::UntilResumed, Duration::ZERO), Outcome::TimedOut);
}

#[test]
fn nothing_can_be_published_after_the_end() {
    let a = context(domain());
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    publisher.stream().finish().expect("it finishes");
    assert!(matches!(publisher.publish(&Bytes(vec![1])), Err(Error::Finished)));
}

#[test]
fn a_late_joiner_finds_history_and_then_the_end() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", latched(2));
    for number in 1..=3 {
        send(&publisher, [number]);
    }
    publisher.stream().finish().expect("it finishes");
    let subscription = subscription(&node(&b, "s"), "/t", latched(5));
    assert_eq!(until_resumed(&b, &subscription), Outcome::Ready);
    assert_eq!(take_all(&subscription), [[2], [3]]);
    assert_eq!(next(&subscription), Some(ended(Outcome::EndOfStream, &publisher, 3)));
}

#[test]
fn the_end_of_a_stream_is_told_although_its_publisher_leaves_at_once() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    let silent = publisher(&node(&a, "p"), "/t", depth(10));
    let (gid, keeper) = (silent.gid(), publisher(&node(&a, "q"), "/t", depth(10)));
    silent.stream().finish().expect("it finishes");
    drop(silent);
    let event = next(&subscription).expect("an end without a sample is one");
    assert_eq!((event.outcome, event.publisher, event.last_sequence), (Outcome::EndOfStream, Some(gid), 0));
    assert_eq!(next(&subscription), None, "the topic goes on");
    drop(keeper);
    assert_eq!(until_resumed(&b, &subscription), Outcome::EndOfStream, "who is left has ended");
    assert_eq!(next(&subscription), Some(topic(Outcome::EndOfStream)));
}

#[test]
fn a_destroyed_publisher_has_not_ended_its_stream() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    send(&publisher(&node(&a, "p"), "/t", depth(10)), [1]);
    assert_eq!(take_all(&subscription), [[1]]);
    assert_eq!(next(&subscription), None);
    assert_eq!(wait_for(&b, &subscription, InterruptMode::UntilResumed, Duration::from_millis(50)), Outcome::TimedOut);
}

#[test]
fn an_ordinary_wait_is_ready_once_for_each_end_of_a_stream() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    let once = |timeout| wait_for(&b, &subscription, InterruptMode::Once, timeout);
    assert_eq!(next(&subscription), None);
    publisher.stream().finish().expect("it finishes");
    assert_eq!(once(A_DAY), Outcome::Ready);
    assert_eq!(once(Duration::from_millis(20)), Outcome::TimedOut, "nobody takes it, and nobody spins");
    assert_eq!(next(&subscription), Some(ended(Outcome::EndOfStream, &publisher, 0)));
}

#[test]
fn a_sleeping_reader_is_woken_by_the_end_in_races() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (writer, reader) = (node(&a, "p"), node(&b, "s"));
    for round in 0..sized(100_u32, 1_000) {
        let topic = format!("/t{round}");
        let publisher = publisher(&writer, &topic, depth(10));
        let subscription = subscription(&reader, &topic, depth(10));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                send(&publisher, [1]);
                publisher.stream().finish().expect("it finishes");
            });
            assert_eq!(until_resumed(&b, &subscription), Outcome::Ready, "round {round}: the sample comes first");
            assert_eq!(take_all(&subscription), [[1]]);
            assert_eq!(until_resumed(&b, &subscription), Outcome::EndOfStream, "round {round}");
        });
    }
}

#[test]
fn the_newest_ends_are_kept_when_nobody_takes_them() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (writer, subscription) = (node(&a, "p"), subscription(&node(&b, "s"), "/t", depth(10)));
    subscription.streams().watch();
    let _goes_on = publisher(&writer, "/t", depth(10));
    let mut last = None;
    for _ in 0..1100 {
        let publisher = publisher(&writer, "/t", depth(10));
        publisher.stream().finish().expect("it finishes");
        last = Some(publisher.gid());
        drop(publisher);
        assert!(!subscription.has_data());
    }
    let events: Vec<_> = std::iter::from_fn(|| next(&subscription)).collect();
    // One end may still be with its publisher.
    assert!((1024..=1025).contains(&events.len()), "{}", events.len());
    assert_eq!(events.last().and_then(|event| event.publisher), last);
}

#[test]
fn ends_of_days_come_before_the_end_of_their_stream_however_many_nobody_has_taken() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    for _ in 0..1100 {
        publisher.stream().end_of_day().expect("the stream goes on");
    }
    publisher.stream().finish().expect("it finishes");
    let events: Vec<_> = std::iter::from_fn(|| next(&subscription)).map(|event| event.outcome).collect();
    let days = events.iter().take_while(|outcome| **outcome == Outcome::EndOfDay).count();
    assert_eq!((days, &events[days..]), (1100, &[Outcome::EndOfStream; 2][..]));
}

/// A process that publishes two samples and waits until it is killed.
#[test]
#[ignore = "role"]
fn child() {
    let a = context(parent_domain());
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let _silent = common::publisher(&node(&a, "q"), "/t", depth(10));
    send(&publisher, [1]);
    send(&publisher, [2]);
    if std::env::var_os("SHOAL_TEST_SHUTDOWN").is_some() {
        a.shutdown().expect("a shutdown works");
    }
    say("sent");
    std::io::stdin().lines().for_each(drop);
}

fn start_publisher(domain: usize, and: &[(&str, &str)]) -> Process {
    let child = Process::start(child_process("ends::child", domain).envs(and.iter().copied()));
    child.hears("sent");
    child
}

#[test]
fn the_streams_of_a_killed_process_break_after_their_last_samples() {
    let domain = domain();
    let b = context(domain);
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    let mut child = start_publisher(domain, &[]);
    child.kill();
    assert_eq!(until_resumed(&b, &subscription), Outcome::Ready);
    assert_eq!(take_all(&subscription), [[1], [2]]);
    let mut events: Vec<_> = std::iter::from_fn(|| {
        (until_resumed(&b, &subscription) == Outcome::Broken).then(|| next(&subscription).expect("an event"))
    })
    .take(3)
    .map(|event| (event.outcome, event.publisher.is_some(), event.last_sequence))
    .collect();
    events.sort_by_key(|event| (event.1, event.2));
    let broken = |publisher, last| (Outcome::Broken, publisher, last);
    assert_eq!(events, [broken(false, 0), broken(true, 0), broken(true, 2)]);
}

#[test]
fn a_wait_that_began_before_its_streams_were_watched_notices_a_killed_publisher() {
    let domain = domain();
    let b = context(domain);
    let mut child = start_publisher(domain, &[]);
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    std::thread::scope(|scope| {
        let (told, threads) = std::sync::mpsc::channel();
        let (b, subscription) = (&b, &subscription);
        let waiting = scope.spawn(move || {
            told.send(this_thread()).expect("somebody wants to know");
            // Without a time-out, because the wait would look once more at its end.
            wait(b, &[Waitable::Subscription(subscription)], &mut [false], None).expect("waiting works")
        });
        until_it_sleeps(threads.recv().expect("it says so"));
        assert_eq!(next(subscription), None, "nothing has ended");
        child.kill();
        assert_eq!(waiting.join().expect("it ends"), Outcome::Ready);
    });
}

#[test]
fn the_streams_of_a_process_that_is_killed_after_its_shutdown_do_not_break() {
    let domain = domain();
    let b = context(domain);
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    let alone = files(domain);
    let mut child = start_publisher(domain, &[("SHOAL_TEST_SHUTDOWN", "1")]);
    child.kill();
    assert_eq!(take_all(&subscription), [[1], [2]]);
    // Each look at the graph also looks for killed processes. Their samples stay until the readers have looked once
    // more.
    while files(domain) != alone {
        graph::node_names(&b).expect("the graph");
        assert_eq!(wait_for(&b, &subscription, InterruptMode::UntilResumed, Duration::ZERO), Outcome::TimedOut);
    }
    assert_eq!(graph::node_names(&b).expect("the graph").len(), 1);
    assert_eq!(next(&subscription), None, "it was deleted, not killed");
}
