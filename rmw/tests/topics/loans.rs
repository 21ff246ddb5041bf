//! Loaned messages: publishers write them in place, readers read them there, and they do not change while they are
//! held.

use std::collections::HashSet;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::common::loans::*;
use crate::common::*;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{Encapsulation, Error, ErrorKind, Incoming, Outgoing, Result, Subscription, SubscriptionOptions};
use shoal_test_support::sized;

#[test]
fn a_loaned_message_is_written_and_read_in_place() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    for size in [1, 64, 1000, LARGE, 8 << 20] {
        let publisher = lender(&node(&a, "p"), "/t", size, depth(2));
        let subscription = borrower(&node(&b, "s"), "/t", size, depth(2));
        send_loan(&publisher, 7, size);
        let held = take_loan(&subscription, size).expect("the message");
        assert!(!held.private, "{size} bytes were copied");
        assert_eq!(held.then, body(7, size));
        assert_eq!((held.info.publication_sequence, held.info.gid), (1, publisher.gid()));
        assert_eq!(held.info.reception_sequence, 1);
        assert!(take_loan(&subscription, size).is_none(), "once");
        subscription.return_loan(held.at).expect("a loan is given back");
    }
}

#[test]
fn plain_and_loaned_messages_can_be_mixed() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", LARGE, depth(10));
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(10));
    send_loan(&publisher, 1, LARGE);
    send(&publisher, body(2, LARGE));
    send_loan(&publisher, 3, LARGE);
    assert_eq!(take(&subscription).expect("a plain take of a loan").0, body(1, LARGE));
    let held = take_loan(&subscription, LARGE).expect("a loan of what was published plainly");
    assert!(!held.private, "it lies in a chunk, too");
    assert_eq!(held.then, body(2, LARGE));
    assert_eq!(take_all(&subscription), [body(3, LARGE)]);
    assert!(held.is_unchanged());
}

#[test]
fn a_held_message_never_changes_whatever_its_publisher_does() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher_node = node(&a, "p");
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(3));
    let publisher = lender(&publisher_node, "/t", LARGE, depth(3));
    let mut held = Vec::new();
    for number in 0..5 {
        send_loan(&publisher, number, LARGE);
        held.push(take_loan(&subscription, LARGE).expect("the message"));
    }
    assert!(held.iter().all(|held| !held.private));
    for number in 0..100 {
        send_loan(&publisher, number, LARGE);
        send(&publisher, body(number, LARGE));
    }
    assert!(held.iter().all(Held::is_unchanged), "after more messages");
    drop(publisher);
    let other = lender(&publisher_node, "/other", LARGE, depth(3));
    for number in 0..100 {
        send_loan(&other, number, LARGE);
    }
    assert!(held.iter().all(Held::is_unchanged), "after the end of the publisher");
    a.shutdown().expect("shutdown");
    drop((other, publisher_node, a));
    assert!(held.iter().all(Held::is_unchanged), "after the end of its context");
    for held in held {
        subscription.return_loan(held.at).expect("given back");
    }
}

#[test]
fn a_held_message_outlives_the_shutdown_of_its_reader() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", LARGE, depth(1));
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(1));
    send_loan(&publisher, 1, LARGE);
    let held = take_loan(&subscription, LARGE).expect("the message");
    b.shutdown().expect("shutdown");
    for number in 0..50 {
        send_loan(&publisher, number, LARGE);
    }
    assert!(held.is_unchanged(), "a callback may still be reading when the context is shut down");
    assert!(subscription.take_loan(true, &mut copied).is_err());
    subscription.return_loan(held.at).expect("a loan can be given back after shutdown");
}

#[test]
fn messages_are_copied_when_too_many_are_on_loan() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", 4096, depth(1));
    let subscription = borrower(&node(&b, "s"), "/t", 4096, depth(1));
    let mut held = Vec::new();
    for number in 0..80 {
        send_loan(&publisher, number, 4096);
        held.push(take_loan(&subscription, 4096).expect("taking never fails for loans"));
    }
    let in_place = held.iter().filter(|held| !held.private).count();
    assert_eq!(in_place, 56, "all but the words that reads need");
    assert!(held[..56].iter().all(|held| !held.private));
    send_loan(&publisher, 80, 4096);
    assert_eq!(take_all(&subscription), [body(80, 4096)], "and plain takes go on");
    for (number, held) in held.iter().enumerate() {
        assert!(held.is_unchanged() && held.then == body(number as u8, 4096), "loan {number}");
    }
    for held in held.drain(..) {
        subscription.return_loan(held.at).expect("given back");
    }
    send_loan(&publisher, 81, 4096);
    assert!(!take_loan(&subscription, 4096).expect("the message").private, "what was given back can be lent again");
}

#[test]
fn small_messages_and_those_that_must_be_checked_are_copied() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", 64, depth(5));
    let subscription = borrower(&node(&b, "s"), "/t", 64, depth(5));
    send(&publisher, body(1, 64));
    let held = take_loan(&subscription, 64).expect("the message");
    assert!(held.private && held.then == body(1, 64));
    send_loan(&publisher, 2, 64);
    let mut copies = 0;
    let taken = subscription.take_loan(false, &mut |sample| {
        copies += 1;
        copied(sample)
    });
    assert!(taken.expect("taking works").is_some());
    assert_eq!(copies, 1, "messages that are not valid whatever their bytes are");
}

/// A message with any header and body, as a caller may have serialized it.
struct Odd(Encapsulation, Vec<u8>);

impl Outgoing for Odd {
    fn size(&self) -> Result<usize> {
        Ok(self.1.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        self.0
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.1);
        Ok(self.1.len())
    }
}

#[test]
fn messages_that_cannot_be_read_in_place_go_through_the_deserializer() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", LARGE, depth(5));
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(5));
    for odd in [Odd([0, 0, 0, 0], body(1, LARGE)), Odd([0, 1, 0, 0], body(2, LARGE - 1))] {
        publisher.publish(&odd).expect("published");
        let mut seen = None;
        let taken = subscription.take_loan(true, &mut |sample| {
            seen = Some((sample.encapsulation, sample.body.len()));
            Err(Error::Other("refused".into()))
        });
        assert_eq!(taken.expect_err("the deserializer's own error").to_string(), "refused");
        assert_eq!(seen, Some((odd.0, odd.1.len())));
        assert!(!subscription.has_data(), "it is used up");
    }
}

#[test]
fn memory_that_is_not_on_loan_can_be_neither_returned_nor_published() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (one, two) = (node(&a, "p"), node(&b, "s"));
    let (publisher, other) = (lender(&one, "/t", LARGE, depth(5)), lender(&one, "/t", LARGE, depth(5)));
    let (subscription, stranger) = (borrower(&two, "/t", LARGE, depth(5)), borrower(&two, "/t", LARGE, depth(5)));
    let kind = |outcome: Result<()>| outcome.map_err(|error| error.kind());
    let unknown = Err(ErrorKind::Error);
    let own = [0u64; 8];
    let lent = publisher.borrow_loan().expect("memory");
    for at in [own.as_ptr().cast(), lent.as_ptr().cast_const()] {
        assert_eq!(kind(other.return_loan(at)), unknown);
        assert_eq!(kind(other.publish_loan(at).map(drop)), unknown);
    }
    assert_eq!(kind(publisher.return_loan(lent.as_ptr())), Ok(()));
    assert_eq!(kind(publisher.return_loan(lent.as_ptr())), unknown, "twice");
    assert_eq!(kind(publisher.publish_loan(lent.as_ptr()).map(drop)), unknown, "sent after it was given back");
    assert!(!subscription.has_data(), "nothing was sent");
    send_loan(&publisher, 1, LARGE);
    let held = take_loan(&subscription, LARGE).expect("the message");
    assert_eq!(kind(stranger.return_loan(held.at)), unknown);
    assert_eq!(kind(subscription.return_loan(own.as_ptr().cast())), unknown);
    assert!(held.is_unchanged());
    assert_eq!(kind(subscription.return_loan(held.at)), Ok(()));
    assert_eq!(kind(subscription.return_loan(held.at)), unknown, "twice");
}

#[test]
fn a_type_that_cannot_be_loaned_says_why() {
    let domain = domain();
    let a = context(domain);
    let (publisher, subscription) =
        (publisher(&node(&a, "p"), "/t", depth(1)), subscription(&node(&a, "s"), "/t", depth(1)));
    let at = [0u8; 8].as_ptr();
    let refusals = [
        publisher.borrow_loan().map(drop),
        publisher.publish_loan(at).map(drop),
        publisher.return_loan(at),
        subscription.take_loan(true, &mut copied).map(drop),
        subscription.return_loan(at),
    ];
    for refusal in refusals {
        let error = refusal.expect_err("refused");
        assert_eq!(error.kind(), ErrorKind::Unsupported);
        assert!(error.to_string().contains("which those of 'test/msg/Bytes' do not"), "{error}");
    }
}

#[test]
fn publishers_and_subscriptions_return_their_loans_when_they_end() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (one, two) = (node(&a, "p"), node(&b, "s"));
    let kept = lender(&one, "/t", LARGE, depth(1));
    for round in 0..20 {
        let publisher = lender(&one, "/t", LARGE, depth(1));
        let subscription = borrower(&two, "/t", LARGE, depth(1));
        let lent: Vec<_> = (0..3).map(|_| publisher.borrow_loan().expect("memory")).collect();
        let places: HashSet<_> = lent.iter().map(|at| at.addr()).collect();
        assert_eq!(places.len(), 3, "each has its own");
        send_loan(&kept, round, LARGE);
        assert!(take_loan(&subscription, LARGE).is_some());
    }
    assert!(usage(domain) < 4 << 20, "{} bytes are used: loans were not given back", usage(domain));
}

#[test]
fn memory_is_used_again_while_a_message_is_held() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", LARGE, depth(2));
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(2));
    send_loan(&publisher, 1, LARGE);
    let held = take_loan(&subscription, LARGE).expect("the message");
    for number in 0..sized(100, 500) {
        send_loan(&publisher, number as u8, LARGE);
        let next = take_loan(&subscription, LARGE).expect("the message");
        assert!(!next.private && next.then == body(number as u8, LARGE));
        subscription.return_loan(next.at).expect("given back");
    }
    assert!(held.is_unchanged());
    assert!(usage(domain) < 4 << 20, "{} bytes are used", usage(domain));
}

#[test]
fn a_loan_that_outlives_its_publisher_is_freed_soon_after_it_is_returned() {
    const MANY: usize = 4 << 20;
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publishers = node(&a, "p");
    let publisher = lender(&publishers, "/t", MANY, depth(1));
    let subscription = borrower(&node(&b, "s"), "/t", MANY, depth(1));
    send_loan(&publisher, 1, MANY);
    let held = take_loan(&subscription, MANY).expect("the message");
    drop(publisher);
    drop(node(&a, "another"));
    assert!(held.is_unchanged() && usage(domain) as usize >= MANY);
    subscription.return_loan(held.at).expect("given back");
    drop(node(&a, "another"));
    assert!(usage(domain) < 2 << 20, "{} bytes are used", usage(domain));
}

#[test]
fn own_messages_can_be_ignored_or_borrowed_like_others() {
    let domain = domain();
    let a = context(domain);
    let node = node(&a, "n");
    let publisher = lender(&node, "/t", LARGE, depth(5));
    let options = SubscriptionOptions { ignore_local_publications: true, ..SubscriptionOptions::default() };
    let deaf = Subscription::new(&node, "/t", fixed(LARGE), depth(5), options).expect("a subscription");
    let subscription = borrower(&node, "/t", LARGE, depth(5));
    send_loan(&publisher, 1, LARGE);
    assert!(take_loan(&deaf, LARGE).is_none());
    let held = take_loan(&subscription, LARGE).expect("the message");
    assert!(!held.private && held.info.from_this_context);
}

/// A filter that accepts messages whose first byte is even.
#[derive(Debug)]
struct Even;

impl SampleFilter for Even {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample)[0].is_multiple_of(2)
    }
}

#[test]
fn a_filter_chooses_among_loaned_messages_too() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", LARGE, depth(10));
    let options = SubscriptionOptions { filter: Some(Arc::new(Even)), ..SubscriptionOptions::default() };
    let subscription = Subscription::new(&node(&b, "s"), "/t", fixed(LARGE), depth(10), options).expect("filtered");
    for number in [1, 3, 6, 8] {
        send_loan(&publisher, number, LARGE);
    }
    let held: Vec<_> = std::iter::from_fn(|| take_loan(&subscription, LARGE)).collect();
    assert_eq!(held.iter().map(|held| (held.then[0], held.private)).collect::<Vec<_>>(), [(6, false), (8, false)]);
    // A message may be copied when a rejected one follows.
    for number in 0..6 {
        send_loan(&publisher, number, LARGE);
    }
    let held: Vec<_> = std::iter::from_fn(|| take_loan(&subscription, LARGE)).collect();
    assert_eq!(held.iter().map(|held| held.then[0]).collect::<Vec<_>>(), [0, 2, 4]);
}

/// Takes loans until told to stop. It holds the last 20 and checks that they do not change.
fn hold_some(subscription: &Subscription, stop: &AtomicBool) {
    let mut held: VecDeque<Held> = VecDeque::new();
    while held.is_empty() || !stop.load(Ordering::Relaxed) {
        let Some(next) = take_loan(subscription, 4096) else {
            std::thread::yield_now();
            continue;
        };
        assert_eq!(next.then, body(next.then[0], 4096), "a message of two halves");
        held.push_back(next);
        if held.len() > 20 {
            let oldest = held.pop_front().expect("one of them");
            assert!(oldest.is_unchanged());
            subscription.return_loan(oldest.at).expect("given back");
        }
    }
    assert!(held.iter().all(Held::is_unchanged));
}

#[test]
fn messages_that_many_threads_hold_do_not_change_while_their_publisher_sends() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", 4096, depth(2));
    let readers = node(&b, "s");
    let stop = AtomicBool::new(false);
    // Four readers hold 20 each. That is more than can be read in place, so some are copies.
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..4)
            .map(|_| {
                let subscription = borrower(&readers, "/t", 4096, depth(2));
                let stop = &stop;
                scope.spawn(move || hold_some(&subscription, stop))
            })
            .collect();
        for number in 0..sized(4_000_u32, 20_000) {
            send_loan(&publisher, number as u8, 4096);
        }
        stop.store(true, Ordering::Relaxed);
        for thread in threads {
            thread.join().expect("no loan changed");
        }
    });
    assert!(usage(domain) < 4 << 20, "{} bytes are used", usage(domain));
}

/// Callbacks of rclcpp with the signature `void(std::shared_ptr<Message>)` may do this.
#[test]
fn a_reader_that_edits_a_message_on_loan_changes_it_for_nobody_else() {
    const SIZE: usize = 3 * 4096 + 100;
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/t", SIZE, latched(5));
    let reader = node(&b, "s");
    let [editor, other] = [(); 2].map(|()| borrower(&reader, "/t", SIZE, depth(5)));
    for round in 0..20 {
        let numbers = [3 * round, 3 * round + 1, 3 * round + 2];
        for number in &numbers {
            send_loan(&publisher, *number, SIZE);
        }
        let mine = numbers.map(|_| take_loan(&editor, SIZE).expect("a message"));
        let theirs = take_loan(&other, SIZE).expect("a message");
        assert!(mine.iter().chain([&theirs]).all(|held| !held.private));
        // SAFETY: a message on loan, of which this test has no reference.
        unsafe { mine[0].at.cast_mut().write_bytes(0xee, SIZE) };
        assert_eq!(read(mine[0].at, SIZE), vec![0xee; SIZE]);
        assert!(mine[1..].iter().all(Held::is_unchanged) && theirs.is_unchanged());
        assert_eq!(theirs.then, body(numbers[0], SIZE));
        let late = take_loan(&borrower(&reader, "/t", SIZE, latched(5)), SIZE).expect("history");
        assert_ne!(late.then, vec![0xee; SIZE], "what the publisher keeps");
        for held in &mine {
            editor.return_loan(held.at).expect("given back");
        }
        other.return_loan(theirs.at).expect("given back");
        while let Some(held) = take_loan(&other, SIZE) {
            other.return_loan(held.at).expect("given back");
        }
    }
}
