//! Ends of days: a session is over and the stream goes on. Each end is told once and in its place among the samples.

use std::sync::Arc;
use std::time::Duration;

use super::ends::{next, wait_for};
use crate::common::*;
use shoal_rmw::{Context, Error, InterruptMode, Outcome, Publisher, StreamEvent, Subscription};
use shoal_test_support::sized;

fn day(publisher: &Publisher, last_sequence: u64) -> Option<StreamEvent> {
    Some(StreamEvent { outcome: Outcome::EndOfDay, publisher: Some(publisher.gid()), last_sequence })
}

/// Takes one thing after each wait, and returns all of them: the first byte of each sample, and `None` for each end of
/// a day.
fn told(context: &Arc<Context>, subscription: &Subscription) -> Vec<Option<u8>> {
    let mut told = Vec::new();
    loop {
        match wait_for(context, subscription, InterruptMode::UntilResumed, Duration::ZERO) {
            Outcome::Ready => told.push(Some(take(subscription).expect("a sample").0[0])),
            Outcome::EndOfDay => {
                next(subscription).expect("an event");
                told.push(None);
            }
            Outcome::TimedOut => return told,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn the_end_of_a_day_comes_between_the_samples_before_and_after_it() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    publisher.stream().end_of_day().expect("a day without a sample is one");
    send(&publisher, [1]);
    send(&publisher, [2]);
    publisher.stream().end_of_day().expect("it ends");
    publisher.stream().end_of_day().expect("it ends again");
    send(&publisher, [3]);
    assert_eq!(told(&b, &subscription), [None, Some(1), Some(2), None, None, Some(3)]);
    assert_eq!(next(&subscription), None, "once for each call");
    publisher.stream().end_of_day().expect("it ends");
    assert_eq!(next(&subscription), day(&publisher, 3));
}

#[test]
fn a_sleeping_reader_is_woken_by_the_end_of_a_day_in_races() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    for round in 0..sized(100_u64, 1_000) {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                send(&publisher, [1]);
                publisher.stream().end_of_day().expect("it ends");
                send(&publisher, [2]);
            });
            let until = |outcome| {
                assert_eq!(wait_for(&b, &subscription, InterruptMode::UntilResumed, A_DAY), outcome, "{round}")
            };
            until(Outcome::Ready);
            assert_eq!(take(&subscription).expect("the sample before").0, [1]);
            until(Outcome::EndOfDay);
            assert_eq!(next(&subscription), day(&publisher, 2 * round + 1));
            until(Outcome::Ready);
            assert_eq!(take(&subscription).expect("the sample behind").0, [2]);
        });
    }
}

#[test]
fn a_reader_is_not_told_of_days_that_ended_before_it_joined() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", latched(5));
    send(&publisher, [1]);
    publisher.stream().end_of_day().expect("it ends");
    let subscription = subscription(&node(&b, "s"), "/t", latched(5));
    send(&publisher, [2]);
    publisher.stream().end_of_day().expect("it ends");
    assert_eq!(told(&b, &subscription), [Some(1), Some(2), None]);
}

#[test]
fn a_context_ends_the_day_of_each_of_its_publishers() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (writer, reader) = (node(&a, "p"), node(&b, "s"));
    let publishers = ["/t", "/t", "/u"].map(|topic| publisher(&writer, topic, depth(10)));
    let subscriptions = ["/t", "/u"].map(|topic| subscription(&reader, topic, depth(10)));
    publishers[0].stream().finish().expect("it finishes");
    assert!(matches!(publishers[0].stream().end_of_day(), Err(Error::Finished)));
    for subscription in &subscriptions {
        subscription.streams().watch();
    }
    a.end_of_day().expect("what goes on is told");
    let of_t: Vec<_> = std::iter::from_fn(|| next(&subscriptions[0])).map(|event| event.outcome).collect();
    assert_eq!(of_t, [Outcome::EndOfStream, Outcome::EndOfDay]);
    assert_eq!(next(&subscriptions[1]), day(&publishers[2], 0));
}

#[test]
fn a_reader_that_is_many_days_behind_is_told_of_each_end_and_never_early() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(50));
    let subscription = subscription(&node(&b, "s"), "/t", depth(50));
    for number in 1..=20 {
        send(&publisher, [number]);
        publisher.stream().end_of_day().expect("it ends");
    }
    let told = told(&b, &subscription);
    let (mut days, mut last) = (0, 0);
    for found in &told {
        match found {
            Some(number) => last = *number,
            None => days += 1,
        }
        assert!(days <= last, "{told:?}");
    }
    assert_eq!((days, last), (20, 20), "{told:?}");
    let newest: Vec<_> = (15..=20).flat_map(|number| [Some(number), None]).collect();
    assert_eq!(told[told.len() - 12..], newest, "the last seven ends have kept their places");
}

#[test]
fn the_end_of_a_day_is_told_although_its_publisher_leaves_at_once() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    subscription.streams().watch();
    for samples in [0, 2] {
        let publisher = publisher(&node(&a, "p"), "/t", depth(10));
        for number in 0..samples {
            assert!(send(&publisher, [number]) > 0);
        }
        publisher.stream().end_of_day().expect("it ends");
        let wanted = day(&publisher, samples.into());
        drop(publisher);
        assert_eq!(take_all(&subscription).len(), usize::from(samples));
        assert_eq!(next(&subscription), wanted);
        assert_eq!(next(&subscription), None, "a destroyed publisher has not ended its stream");
    }
}

#[test]
fn an_ordinary_wait_is_ready_once_for_each_end_of_a_day() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    assert_eq!(next(&subscription), None);
    publisher.stream().end_of_day().expect("it ends");
    assert_eq!(wait_for(&b, &subscription, InterruptMode::Once, A_DAY), Outcome::Ready);
    assert_eq!(wait_for(&b, &subscription, InterruptMode::Once, Duration::ZERO), Outcome::TimedOut, "nobody spins");
    send(&publisher, [1]);
    assert_eq!(take_all(&subscription), [[1]], "whoever only takes goes on");
}
