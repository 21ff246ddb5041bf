//! How far readers are: lag, flush and the join bound.

use std::time::Duration;

use crate::common::{self, *};
use shoal_rmw::{Error, Gid, History, Outcome, Publisher, Qos, Reliability};

const AT_ONCE: Option<Duration> = Some(Duration::ZERO);

/// Samples and bytes that each reader has not taken.
fn behind(publisher: &Publisher) -> Vec<(Option<u64>, u64)> {
    publisher.stream().lag().expect("the context lives").iter().map(|lag| (lag.messages, lag.bytes)).collect()
}

fn flush(publisher: &Publisher, budget: Option<Duration>) -> (Outcome, usize) {
    let (outcome, late) = publisher.stream().flush(budget).expect("the context lives");
    (outcome, late.len())
}

#[test]
fn lag_counts_the_samples_and_bytes_that_were_not_taken() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    assert_eq!(behind(&publisher), []);
    let subscription = subscription(&node(&b, "s"), "/t", depth(10));
    assert_eq!(behind(&publisher), [(Some(0), 0)]);
    for length in 1..=5u8 {
        assert!(send(&publisher, vec![0; length.into()]) > 0);
    }
    assert!(subscription.has_data(), "a look");
    assert_eq!(behind(&publisher), [(Some(5), 15)]);
    assert!(take(&subscription).is_some());
    assert_eq!(behind(&publisher), [(Some(4), 14)]);
    let reader = publisher.stream().lag().expect("the context lives")[0];
    assert_eq!((reader.gid, reader.reliable), (subscription.gid(), true));
    take_all(&subscription);
    assert_eq!(behind(&publisher), [(Some(0), 0)]);
}

#[test]
fn a_flush_ends_when_every_reliable_reader_has_taken_everything() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(10) };
    let reader = node(&b, "s");
    let all = Qos { history: History::KeepAll, ..Qos::default() };
    let readers = [subscription(&reader, "/t", depth(10)), subscription(&reader, "/t", all)];
    let _ignored = subscription(&reader, "/t", best_effort);
    assert_eq!(flush(&publisher, AT_ONCE), (Outcome::Ready, 0), "nothing was sent");
    for number in 0..5 {
        assert!(send(&publisher, [number]) > 0);
    }
    assert_eq!(flush(&publisher, AT_ONCE), (Outcome::TimedOut, 2));
    take_all(&readers[0]);
    assert_eq!(flush(&publisher, AT_ONCE), (Outcome::TimedOut, 1));
    std::thread::scope(|scope| {
        scope.spawn(|| assert_eq!(take_all(&readers[1]).len(), 5));
        assert_eq!(flush(&publisher, Some(A_DAY)), (Outcome::Ready, 0));
    });
}

#[test]
fn samples_that_keep_last_skips_count_as_taken() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let subscription = subscription(&node(&b, "s"), "/t", depth(2));
    for number in 0..8 {
        assert!(send(&publisher, [number]) > 0);
    }
    assert_eq!(flush(&publisher, AT_ONCE), (Outcome::TimedOut, 1));
    assert_eq!(take_all(&subscription), [[6], [7]]);
    assert_eq!(flush(&publisher, AT_ONCE), (Outcome::Ready, 0));
}

#[test]
fn a_shutdown_ends_a_flush() {
    let domain = domain();
    let qos = Qos { history: shoal_rmw::History::KeepAll, ..Qos::default() };
    let context = context(domain);
    let publisher = publisher(&node(&context, "p"), "/t", qos);
    let _reader = subscription(&node(&crate::common::context(domain), "s"), "/t", qos);
    send(&publisher, [1]);
    let (flushed, ()) = when_asleep(|| publisher.stream().flush(None), || context.shutdown().expect("no fork"));
    assert!(matches!(flushed, Err(Error::ShutDown)), "{flushed:?}");
}

#[test]
fn the_join_bound_separates_history_from_live_samples() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", latched(3));
    for number in 1..=5 {
        assert!(send(&publisher, [number]) > 0);
    }
    let early = subscription(&node(&b, "s"), "/t", latched(10));
    send(&publisher, [6]);
    assert_eq!(early.bounds().join_bound(&publisher.gid()).expect("it is known"), 5);
    let sequences: Vec<_> = std::iter::from_fn(|| take(&early)).map(|(_, info)| info.publication_sequence).collect();
    assert_eq!(sequences, [3, 4, 5, 6], "three of history, then what came after it");
    let later = common::publisher(&node(&a, "q"), "/t", latched(3));
    send(&later, [1]);
    assert_eq!(early.bounds().join_bound(&later.gid()).expect("it is known"), 0, "all of it comes live");
    assert!(matches!(early.bounds().join_bound(&Gid([7; 16])), Err(Error::InvalidArgument(_))));
}
