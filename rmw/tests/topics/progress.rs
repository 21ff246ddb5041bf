//! How far readers are: lag, flush and the join bound.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use crate::common::{self, *};
use shoal_rmw::{Error, Gid, History, Outcome, Publisher, Qos, Reliability};
use shoal_test_support::patience;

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
        assert_eq!(flush(&publisher, Some(patience())), (Outcome::Ready, 0));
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

fn registry_of(domain: usize) -> File {
    let root = std::env::var_os("SHOAL_DIR").expect("set with the first domain");
    let of_user = std::fs::read_dir(root).expect("a directory").flatten().next().expect("the directory of this user");
    let path = of_user.path().join(domain.to_string()).join("registry");
    File::options().read(true).write(true).open(path).expect("our own file")
}

fn word(file: &File, at: u64) -> u64 {
    let mut word = [0; 8];
    file.read_exact_at(&mut word, at).expect("reserved");
    u64::from_le_bytes(word)
}

/// The slot may belong to another process by then.
#[test]
fn a_flush_that_a_shutdown_ends_no_longer_writes_into_its_registry_slot() {
    let domain = domain();
    let b = context(domain);
    let reader = node(&b, "s");
    for _ in 0..20 {
        let a = context(domain);
        let publisher = publisher(&node(&a, "p"), "/t", depth(10));
        let _reader = subscription(&reader, "/t", depth(10));
        for number in 0..13 {
            assert!(send(&publisher, [number]) > 0);
        }
        let registry = registry_of(domain);
        std::thread::scope(|scope| {
            let flushing = scope.spawn(|| publisher.stream().flush(None));
            let asks = |at: &u64| word(&registry, at + 8) == 13 && word(&registry, at + 16) == 13;
            let cell = std::iter::repeat_with(|| (0..SLOTS).map(|slot| HOT_AT + slot * 64).find(asks)).flatten().next();
            let wake_at = cell.expect("it asks") + 8;
            a.shutdown().expect("shut down");
            // The next owner of the slot does this.
            registry.write_all_at(&[0; 8], wake_at).expect("reserved");
            assert!(matches!(flushing.join().expect("no panic"), Err(Error::ShutDown)));
            assert_eq!(word(&registry, wake_at), 0);
        });
    }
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
