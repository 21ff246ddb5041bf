//! Credit: no more chunks are in flight than the window allows, although consumers are slow, leave or die.

use std::sync::Arc;
use std::time::Duration;

use crate::common::queues::keep_all;
use crate::common::{self, *};
use shoal_rmw::{
    Context, Error, ErrorKind, InterruptMode, Offered, Outcome, Publisher, Qos, Stream, Subscription, Waitable, wait_in,
};
use shoal_test_support::{Process, say, sized};

const WINDOW: usize = 4;
const CHUNK: usize = 64 << 10;

fn stream(publisher: &Arc<Publisher>, window: usize) -> Stream {
    Stream::new(publisher, window, CHUNK, &[]).expect("a stream")
}

fn consumer(context: &Arc<Context>) -> Arc<Subscription> {
    let consumer = subscription(&node(context, "c"), "/t", keep_all());
    consumer.streams().hold_credit().expect("it is reliable and KEEP_ALL");
    consumer
}

fn offer(stream: &Stream, number: u8) -> Offered {
    stream.offer(&[number; 300]).expect("the context lives")
}

/// How many chunks can be sent, and how many are in flight.
fn credit(stream: &Stream) -> (u64, u64) {
    let state = stream.state().expect("the context lives");
    (state.available, state.in_flight)
}

fn wait_for_credit(context: &Arc<Context>, stream: &Stream, timeout: Duration) -> Outcome {
    let items = [Waitable::Guard(stream.credit())];
    wait_in(InterruptMode::UntilResumed, context, &items, &mut [false], Some(timeout)).expect("waiting works")
}

#[test]
fn a_stream_needs_a_possible_window_and_a_publisher_that_loses_nothing() {
    let a = node(&context(domain()), "p");
    let refusal = |publisher: &Arc<Publisher>, window, chunk| match Stream::new(publisher, window, chunk, &[]) {
        Err(error @ Error::InvalidArgument(_)) => error.to_string(),
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("a stream"),
    };
    let publisher = publisher(&a, "/t", keep_all());
    assert!(refusal(&publisher, 0, 1).contains("a window of 0 chunks"));
    assert!(refusal(&publisher, 65_537, 1).contains("a window of 65537 chunks"));
    assert!(refusal(&publisher, 1, 0).contains("chunks of 0 bytes"));
    assert!(refusal(&common::publisher(&a, "/t", depth(5)), 1, 1).contains("KeepLast"));
    let latched = Qos { durability: shoal_rmw::Durability::TransientLocal, ..keep_all() };
    assert!(refusal(&common::publisher(&a, "/t", latched), 1, 1).contains("TransientLocal"));
    let first = stream(&publisher, 1);
    assert!(refusal(&publisher, 1, 1).contains("a stream already"));
    drop(first);
    drop(stream(&publisher, 65_536));
}

#[test]
fn a_consumer_brings_credit_and_returns_it_when_it_has_consumed() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), WINDOW);
    assert_eq!((offer(&stream, 0), credit(&stream)), (Offered::Full, (0, 0)), "nobody gave any");
    let consumer = consumer(&b);
    assert_eq!(credit(&stream), (4, 0));
    for number in 1..=4 {
        assert_eq!(offer(&stream, number), Offered::Sent);
    }
    assert_eq!((offer(&stream, 5), credit(&stream)), (Offered::Full, (0, 4)));
    assert_eq!(take_all(&consumer), (1..=4).map(|number| vec![number; 300]).collect::<Vec<_>>());
    assert_eq!((offer(&stream, 5), credit(&stream)), (Offered::Full, (0, 4)), "taken is not consumed");
    consumer.streams().consumed(3).expect("they were taken");
    assert_eq!(credit(&stream), (3, 1));
    let more = consumer.streams().consumed(2).expect_err("one is left").to_string();
    assert!(more.contains("2 samples consumed, but only 1"), "{more}");
    for number in 6..=8 {
        assert_eq!(offer(&stream, number), Offered::Sent);
    }
    assert_eq!(offer(&stream, 9), Offered::Full);
    consumer.streams().consumed(1).expect("one is left");
    assert_eq!(offer(&stream, 9), Offered::Sent);
    assert_eq!(stream.state().expect("it lives").peak, 4);
}

#[test]
fn an_ordinary_subscription_returns_credit_as_it_takes() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), WINDOW);
    let (plain, observer) =
        (subscription(&node(&b, "c"), "/t", keep_all()), subscription(&node(&b, "o"), "/t", depth(2)));
    for number in 0..4 {
        assert_eq!(offer(&stream, number), Offered::Sent);
    }
    assert!(take(&plain).is_some());
    assert_eq!(credit(&stream), (1, 3));
    assert!(matches!(plain.streams().consumed(0), Err(Error::InvalidArgument(_))), "it gives back as it takes");
    assert!(matches!(observer.streams().hold_credit(), Err(Error::InvalidArgument(_))), "it may lose something");
    take_all(&plain);
    assert_eq!(credit(&stream), (4, 0), "who may lose something holds nobody");
}

#[test]
fn write_sends_as_much_as_there_is_credit_for_and_continues_from_there() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), 2);
    let data: Vec<u8> = (0..=255).cycle().take(1000).collect();
    assert_eq!(stream.write(&data, 0, 300).expect("no progress is no error"), 0);
    let consumer = consumer(&b);
    let (mut reached, mut got) = (0, Vec::new());
    while reached < data.len() {
        let now = stream.write(&data, reached, 300).expect("the context lives");
        assert!(now > reached);
        reached = now;
        let chunks = take_all(&consumer);
        consumer.streams().consumed(chunks.len() as u64).expect("they were taken");
        got.extend(chunks);
    }
    assert_eq!(got.iter().map(Vec::len).collect::<Vec<_>>(), [300, 300, 300, 100]);
    assert_eq!(got.concat(), data);
    assert_eq!(stream.write(&data, 1000, 0).expect("nothing is left"), 1000);
    for (at, chunk) in [(1001, 0), (0, CHUNK + 1)] {
        assert!(matches!(stream.write(&data, at, chunk), Err(Error::InvalidArgument(_))));
    }
    assert!(matches!(stream.offer(&vec![0; CHUNK + 1]), Err(Error::InvalidArgument(_))));
}

#[test]
fn a_stream_is_over_when_it_is_finished_or_its_last_consumer_leaves() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let producer = node(&a, "p");
    let deserted = stream(&publisher(&producer, "/t", keep_all()), WINDOW);
    let (first, last) = (consumer(&b), consumer(&b));
    assert_eq!(offer(&deserted, 1), Offered::Sent);
    drop(first);
    assert_eq!(offer(&deserted, 2), Offered::Sent, "one is left");
    drop(last);
    assert_eq!(wait_for_credit(&a, &deserted, A_DAY), Outcome::Ready, "nobody waits for what cannot come");
    assert_eq!(offer(&deserted, 3), Offered::Finished);
    let late = consumer(&b);
    assert_eq!(offer(&deserted, 3), Offered::Finished, "it would miss the middle");
    let finished = stream(&publisher(&producer, "/t", keep_all()), WINDOW);
    assert_eq!(offer(&finished, 1), Offered::Sent);
    finished.finish().expect("it finishes");
    assert_eq!(offer(&finished, 2), Offered::Finished);
    assert_eq!(take_all(&late).len(), 1);
    let event = late.streams().take_event().expect("it lives").expect("an end");
    assert_eq!((event.outcome, event.last_sequence), (Outcome::EndOfStream, 1));
}

#[test]
fn the_slowest_consumer_decides_how_much_credit_there_is() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), WINDOW);
    let consumers = [consumer(&b), consumer(&b)];
    for number in 0..4 {
        assert_eq!(offer(&stream, number), Offered::Sent);
    }
    for (consumer, consumed) in consumers.iter().zip([4, 1]) {
        assert_eq!(take_all(consumer).len(), 4);
        consumer.streams().consumed(consumed).expect("they were taken");
    }
    assert_eq!(credit(&stream), (1, 3));
    // A consumer that joins now has nothing to consume yet.
    let _late = consumer(&b);
    assert_eq!(credit(&stream), (1, 3));
}

#[test]
fn samples_that_are_published_beside_a_stream_keep_to_its_window() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    let stream = stream(&publisher, WINDOW);
    let consumer = consumer(&b);
    for number in 0..4 {
        assert!(send(&publisher, [number]) > 0);
    }
    let full = publisher.publish(&Bytes(vec![5])).expect_err("no room");
    assert_eq!(full.kind(), ErrorKind::Timeout, "{full}");
    assert_eq!(stream.state().expect("it lives").peak, 4);
    assert_eq!(take_all(&consumer).len(), 4);
    consumer.streams().consumed(4).expect("they were taken");
    drop(stream);
    for number in 0..10 {
        assert!(send(&publisher, [number]) > 0, "as any other publisher");
    }
}

#[test]
fn credit_wakes_a_waiting_producer_and_nothing_is_lost() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    for window in [1, 3] {
        let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), window);
        let consumer = consumer(&b);
        let count: u32 = sized(2_000, 20_000);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for number in 0..count {
                    while stream.offer(&number.to_le_bytes()).expect("it lives") == Offered::Full {
                        assert_eq!(wait_for_credit(&a, &stream, A_DAY), Outcome::Ready, "chunk {number}");
                    }
                }
                stream.finish().expect("it finishes");
            });
            let mut next = 0;
            loop {
                shoal_test_support::watchdog(60);
                let items = [Waitable::Subscription(&consumer)];
                match wait_in(InterruptMode::UntilResumed, &b, &items, &mut [false], Some(A_DAY))
                    .expect("waiting works")
                {
                    Outcome::Ready => {
                        let (body, _) = take(&consumer).expect("it is ready");
                        assert_eq!(body, u32::to_le_bytes(next));
                        next += 1;
                        consumer.streams().consumed(1).expect("it was taken");
                    }
                    outcome => break assert_eq!((outcome, next), (Outcome::EndOfStream, count)),
                }
            }
        });
        assert!(stream.state().expect("it lives").peak <= window as u64);
    }
}

#[test]
fn the_window_bounds_the_memory_however_much_is_sent() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), 8);
    let consumer = consumer(&b);
    let chunk = vec![7; CHUNK];
    let mut after_the_first = 0;
    for round in 0..500 {
        while stream.offer(&chunk).expect("it lives") == Offered::Sent {}
        // One chunk stays, so the stream is never empty.
        let taken = (0..7).map_while(|_| take(&consumer)).count();
        if round == 0 {
            after_the_first = usage(domain);
        }
        consumer.streams().consumed(taken as u64).expect("they were taken");
    }
    assert!(usage(domain) <= after_the_first + 2 * CHUNK as u64, "{} after {after_the_first}", usage(domain));
}

/// A process that consumes nothing and waits until it is killed.
#[test]
#[ignore = "role"]
fn child() {
    let a = context(parent_domain());
    let _consumer = consumer(&a);
    say("joined");
    std::io::stdin().lines().for_each(drop);
}

fn start_consumer(domain: usize) -> Process {
    let child = start_child("credit::child", domain);
    child.hears("joined");
    child
}

#[test]
fn a_killed_consumer_holds_up_nobody() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()), WINDOW);
    let alive = consumer(&b);
    let mut child = start_consumer(domain);
    for number in 0..4 {
        assert_eq!(offer(&stream, number), Offered::Sent);
    }
    assert_eq!(take_all(&alive).len(), 4);
    alive.streams().consumed(4).expect("they were taken");
    assert_eq!(offer(&stream, 5), Offered::Full, "the other one has not");
    child.kill();
    assert_eq!(wait_for_credit(&a, &stream, A_DAY), Outcome::Ready);
    assert_eq!(credit(&stream), (4, 0));
}
