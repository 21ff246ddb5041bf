//! Reliable KEEP_ALL loses nothing and bounds its memory, and samples are gone after their lifespan.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::common::clock::{advance, in_simulated_time};
use crate::common::queues::keep_all;
use crate::common::*;
use shoal_rmw::{Durability, ErrorKind, Qos, Reliability, Waitable, wait};
use shoal_test_support::sized;

/// A message of which four may be in flight.
fn large() -> Bytes {
    Bytes(vec![5; 64 << 20])
}

#[test]
fn a_fast_writer_waits_for_its_reader_and_nothing_is_lost() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = subscription(&node(&b, "r"), "/t", keep_all());
    let publishers: Vec<_> = (0..2).map(|_| publisher(&node(&a, "p"), "/t", keep_all())).collect();
    // More than may be in flight.
    let count: u32 = sized(70_000, 150_000);
    std::thread::scope(|scope| {
        for (index, publisher) in publishers.iter().enumerate() {
            scope.spawn(move || {
                for number in 0..count {
                    let body = [&(index as u32).to_le_bytes()[..], &number.to_le_bytes()].concat();
                    while let Err(error) = publisher.publish(&Bytes(body.clone())) {
                        assert_eq!(error.kind(), ErrorKind::Timeout, "{error}");
                    }
                }
            });
        }
        let mut next = [0u32; 2];
        while next != [count; 2] {
            let _ = wait(&b, &[Waitable::Subscription(&reader)], &mut [false], Some(A_DAY));
            let (body, _) = take(&reader).unwrap_or_else(|| panic!("lost after {next:?}"));
            let word = |at: usize| u32::from_le_bytes(body[at..at + 4].try_into().expect("4 bytes"));
            let index = word(0) as usize;
            assert_eq!(word(4), next[index], "publisher {index}");
            next[index] += 1;
        }
    });
}

#[test]
fn publishing_fails_in_time_while_the_reader_stands_still_and_works_afterwards() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = subscription(&node(&b, "r"), "/t", keep_all());
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    for _ in 0..4 {
        publisher.publish(&large()).expect("there is room");
    }
    let start = Instant::now();
    let full = publisher.publish(&large()).expect_err("no room");
    assert_eq!(full.kind(), ErrorKind::Timeout, "{full}");
    assert!(start.elapsed() >= Duration::from_millis(100));
    assert!((0..4).all(|_| take(&reader).is_some()), "nothing was overwritten");
    assert!(take(&reader).is_none());
    publisher.publish(&large()).expect("there is room again");
}

#[test]
fn a_reader_that_left_or_may_lose_samples_holds_up_nobody() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    let r = node(&b, "r");
    let _keep_last = subscription(&r, "/t", depth(1));
    let _best_effort = subscription(&r, "/t", Qos { reliability: Reliability::BestEffort, ..keep_all() });
    let lossless = subscription(&r, "/t", keep_all());
    drop(lossless);
    for _ in 0..6 {
        assert!(publisher.publish(&large()).is_ok(), "nobody holds the writer");
    }
}

#[test]
fn a_keep_all_reader_reads_every_closed_publisher_whatever_its_depth() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = subscription(&node(&b, "r"), "/t", Qos { depth: 2, ..keep_all() });
    let p = node(&a, "p");
    for number in 0..20 {
        send(&publisher(&p, "/t", keep_all()), [number]);
    }
    assert_eq!(take_all(&reader), (0..20).map(|number| vec![number]).collect::<Vec<_>>());
}

#[test]
fn a_blocked_writer_goes_on_when_its_reader_takes() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = subscription(&node(&b, "r"), "/t", keep_all());
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    // Four of these messages may be in flight.
    let count = sized(8, 40);
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..count {
                while publisher.publish(&Bytes(vec![1; 32 << 20])).is_err() {}
            }
            done.store(true, Ordering::Release);
        });
        let mut got = 0;
        while got < count {
            got += usize::from(take(&reader).is_some());
        }
    });
    assert!(done.load(Ordering::Acquire));
}

#[test]
fn samples_older_than_their_lifespan_are_not_delivered() {
    in_simulated_time(|| {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let offered = Qos { durability: Durability::TransientLocal, lifespan: 300_000_000, ..Qos::default() };
        let publisher = publisher(&node(&a, "p"), "/t", offered);
        let reader = subscription(&node(&b, "r"), "/t", Qos::default());
        send(&publisher, [1]);
        advance(Duration::from_millis(299));
        assert!(reader.has_data());
        advance(Duration::from_millis(1));
        assert!(!reader.has_data());
        let late = subscription(&node(&b, "late"), "/t", latched(10));
        assert_eq!(take_all(&late), Vec::<Vec<u8>>::new());
        send(&publisher, [2]);
        assert_eq!([take_all(&reader), take_all(&late)], [[[2]]; 2]);
    });
}
