//! A reader that may open no more files loses nothing. It is told so, and reads on once it may open files again.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::common::loans::*;
use crate::common::services::{request, response};
use crate::common::*;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{Callback, Client, Incoming, Service, Subscription};
use shoal_test_support::{Process, listen, say, until};

fn large(number: u8) -> Vec<u8> {
    body(number, LARGE)
}

fn refused<T>(taken: shoal_rmw::Result<Option<T>>, what: &str) {
    let error = taken.err().unwrap_or_else(|| panic!("{what}: taken without a file")).to_string();
    assert!(error.contains("RLIMIT_NOFILE") && error.contains("still unread"), "{what}: {error}");
}

fn take_without_files(topics: &[&Subscription], loans: &Subscription, client: &Client) {
    for _ in 0..3 {
        for topic in topics {
            assert!(topic.has_data(), "what cannot be read is still there");
            refused(topic.take(&mut |_| Ok(())), "topic");
        }
        assert!(loans.has_data());
        refused(loans.take_loan(true, &mut copied), "loan");
        assert!(client.has_data());
        refused(client.take(&mut |_| Ok(())), "response");
    }
}

/// A process that reads. It says "ready" when all its readers are there, and then waits for a line.
#[test]
#[ignore = "role"]
fn child() {
    let node = node(&context(parent_domain()), "reader");
    let (small, chunks) = (subscription(&node, "/small", depth(10)), subscription(&node, "/chunks", depth(10)));
    let newest = subscription(&node, "/newest", depth(2));
    let loans = borrower(&node, "/loans", LARGE, depth(10));
    let client = client(&node, "/echo");
    for n in 0..3 {
        assert!(client.send(&Bytes(vec![n])).is_ok());
    }
    say("ready");
    listen();
    let before = limit_open_files(0);
    take_without_files(&[&small, &chunks, &newest], &loans, &client);
    limit_open_files(before);
    assert_eq!(take_all(&small), [[0], [1], [2]]);
    assert_eq!(take_all(&chunks), [large(0), large(1), large(2)]);
    assert_eq!(take_all(&newest), [[1], [2]], "the newest of two publishers");
    for n in 0..3 {
        assert_eq!(take_loan(&loans, LARGE).map(|loan| loan.then), Some(large(n)));
    }
    assert!(take_loan(&loans, LARGE).is_none());
    assert_eq!(std::iter::from_fn(|| response(&client)).map(|(body, _)| body).collect::<Vec<_>>(), [[0], [1], [2]]);
    assert!(![&small, &chunks, &newest, &loans].iter().any(|topic| topic.has_data()) && !client.has_data());
}

/// Starts a process in a role of this file, and waits until it is ready.
fn start(role: &str, domain: usize) -> Process {
    let child = start_child(role, domain);
    child.hears("ready");
    child
}

fn answer_one(service: &Service) {
    let (body, request) = request(service).expect("a request");
    service.respond(request.client, request.sequence, &Bytes(body)).expect("responding works");
}

#[derive(Debug)]
struct All;

impl SampleFilter for All {
    fn accepts(&self, _: Incoming) -> bool {
        true
    }
}

fn counting() -> (Arc<AtomicUsize>, Callback) {
    let told = Arc::new(AtomicUsize::new(0));
    let count = told.clone();
    (
        told,
        Arc::new(move |n| {
            count.fetch_add(n, Ordering::Relaxed);
        }),
    )
}

/// A process whose callbacks count what comes while it may open no file.
#[test]
#[ignore = "role"]
fn listener() {
    let node = node(&context(parent_domain()), "listener");
    let (client, passing) = (client(&node, "/echo"), subscription(&node, "/passed", depth(10)));
    passing.set_filter(Some(Arc::new(All))).expect("it takes");
    let ((responses, on_response), (messages, on_message)) = (counting(), counting());
    client.on_new_response(Some(on_response)).expect("a callback");
    passing.on_new_message(Some(on_message)).expect("a callback");
    for n in 0..3 {
        assert!(client.send(&Bytes(vec![n])).is_ok());
    }
    let before = limit_open_files(0);
    say("ready");
    listen();
    // These calls clear the unread marks. The callbacks can still count, because what they could not count is
    // remembered.
    assert!(client.has_data() && passing.has_data());
    assert_eq!((responses.load(Ordering::Relaxed), messages.load(Ordering::Relaxed)), (0, 0));
    limit_open_files(before);
    while responses.load(Ordering::Relaxed) < 3 || messages.load(Ordering::Relaxed) < 3 {
        std::thread::yield_now();
    }
}

#[test]
fn callbacks_count_what_came_while_no_file_could_be_opened() {
    let domain = domain();
    let node = node(&context(domain), "sender");
    let (publisher, service) = (publisher(&node, "/passed", depth(10)), service(&node, "/echo"));
    let mut child = start("open_files::listener", domain);
    for n in 0..3 {
        send(&publisher, [n]);
        answer_one(&service);
    }
    child.tell("sent");
    child.finish();
}

/// The callback thread maps the ring. A message of this size is in another file, which only the take maps.
const LONG: usize = 4 << 20;

/// An events executor takes once for each message that a callback has reported.
#[test]
#[ignore = "role"]
fn executor() {
    let node = node(&context(parent_domain()), "executor");
    let subscription = subscription(&node, "/small", depth(10));
    let (reported, on_message) = counting();
    subscription.on_new_message(Some(on_message)).expect("a callback");
    say("ready");
    until("the message is reported", || reported.load(Ordering::Relaxed) == 1);
    let before = limit_open_files(0);
    refused(subscription.take(&mut |_| Ok(())), "topic");
    limit_open_files(before);
    until("the message is reported again", || reported.load(Ordering::Relaxed) == 2);
    assert!(take_all(&subscription) == [vec![7; LONG]]);
}

#[test]
fn a_message_whose_take_has_failed_is_reported_again() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "sender"), "/small", depth(10));
    let mut child = start("open_files::executor", domain);
    send(&publisher, vec![7; LONG]);
    child.finish();
}

/// The takes of an events executor keep failing, and it logs each failure.
#[test]
#[ignore = "role"]
fn failing_executor() {
    const TAKES: usize = 100;
    let node = node(&context(parent_domain()), "executor");
    let subscription = subscription(&node, "/small", depth(10));
    let (reported, on_message) = counting();
    subscription.on_new_message(Some(on_message)).expect("a callback");
    say("ready");
    until("both messages are reported", || reported.load(Ordering::Relaxed) == 2);
    let before = limit_open_files(0);
    for _ in 0..TAKES {
        refused(subscription.take(&mut |_| Ok(())), "topic");
    }
    until("two reports are repeated", || reported.load(Ordering::Relaxed) >= 4);
    assert!(reported.load(Ordering::Relaxed) < TAKES, "the other failures wait for a take that succeeds");
    limit_open_files(before);
    assert!(take(&subscription).is_some_and(|(body, _)| body == vec![7; LONG]));
    until("each failure is made up for", || reported.load(Ordering::Relaxed) == 2 + TAKES);
}

#[test]
fn takes_that_keep_failing_are_repeated_one_at_a_time() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "sender"), "/small", depth(10));
    let mut child = start("open_files::failing_executor", domain);
    send(&publisher, vec![7; LONG]);
    send(&publisher, [8]);
    child.finish();
}

#[test]
fn a_reader_that_may_open_no_file_is_told_so_and_loses_nothing() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (one, two) = (node(&a, "one"), node(&b, "two"));
    let (small, chunks) = (publisher(&one, "/small", depth(10)), publisher(&one, "/chunks", depth(10)));
    let newest = [publisher(&one, "/newest", depth(2)), publisher(&two, "/newest", depth(2))];
    let loans = lender(&one, "/loans", LARGE, depth(10));
    let service = service(&two, "/echo");
    let mut child = start("open_files::child", domain);
    for n in 0..3 {
        send(&small, [n]);
        send(&chunks, large(n));
        send(&newest[usize::from(n % 2)], [n]);
        send_loan(&loans, n, LARGE);
        answer_one(&service);
    }
    child.tell("sent");
    child.finish();
}
