//! Filtered subscriptions: what they take, when they are ready, and what KEEP_LAST counts.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::common::clock::{advance, in_simulated_time};
use crate::common::events::lost;
use crate::common::queues::keep_all;
use crate::common::*;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{
    Callback, Context, ErrorKind, EventKind, History, Incoming, Node, Outcome, Publisher, Qos, Reliability, Status,
    Subscription, SubscriptionOptions, Waitable, wait,
};
use shoal_test_support::{sized, until};

/// A filter that accepts bodies whose first byte is a multiple of a number. It counts how often it is asked.
#[derive(Debug)]
pub struct Multiples {
    of: u8,
    asked: AtomicUsize,
}

impl Multiples {
    pub fn of(of: u8) -> Arc<Multiples> {
        Arc::new(Multiples { of, asked: AtomicUsize::new(0) })
    }

    fn asked(&self) -> usize {
        self.asked.load(Ordering::Relaxed)
    }
}

impl SampleFilter for Multiples {
    fn accepts(&self, sample: Incoming) -> bool {
        self.asked.fetch_add(1, Ordering::Relaxed);
        bytes(sample)[0].is_multiple_of(self.of)
    }
}

fn filtered(node: &Arc<Node>, qos: Qos, filter: &Arc<Multiples>) -> Arc<Subscription> {
    let options = SubscriptionOptions { filter: Some(filter.clone()), ..SubscriptionOptions::default() };
    Subscription::new(node, "/t", bytes_type(), qos, options).expect("a subscription")
}

fn is_ready(context: &Arc<Context>, subscription: &Subscription, timeout: Duration) -> bool {
    let mut ready = [false];
    let outcome = wait(context, &[Waitable::Subscription(subscription)], &mut ready, Some(timeout)).expect("waits");
    assert_eq!(outcome == Outcome::Ready, ready[0]);
    ready[0]
}

#[test]
fn only_samples_that_pass_are_ready_and_taken_and_each_is_tested_once() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let filter = Multiples::of(3);
    let (publisher, reader) =
        (publisher(&node(&a, "p"), "/t", depth(20)), filtered(&node(&b, "r"), depth(20), &filter));
    for number in [1, 2] {
        send(&publisher, [number]);
        assert!(!is_ready(&b, &reader, Duration::ZERO), "{number}");
        assert!(take(&reader).is_none());
    }
    for number in 3..8 {
        send(&publisher, [number]);
    }
    assert!(is_ready(&b, &reader, Duration::ZERO));
    assert!(reader.has_data());
    let (body, info) = take(&reader).expect("a sample");
    assert_eq!((body, info.publication_sequence, info.reception_sequence), (vec![3], 3, 1));
    assert!(is_ready(&b, &reader, Duration::ZERO));
    assert_eq!(take_all(&reader), [[6]]);
    assert!(!is_ready(&b, &reader, Duration::from_millis(20)));
    assert_eq!(filter.asked(), 7);
}

#[test]
fn a_waiting_reader_sleeps_until_a_sample_passes() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = filtered(&node(&b, "r"), depth(5), &Multiples::of(10));
    let sender = std::thread::spawn(move || {
        let publisher = publisher(&node(&a, "p"), "/t", depth(5));
        for number in 1..=10 {
            send(&publisher, [number]);
            std::thread::yield_now();
        }
        publisher
    });
    assert!(is_ready(&b, &reader, A_DAY));
    assert_eq!(take_all(&reader), [[10]]);
    drop(sender.join());
    assert!(!reader.has_data());
}

#[test]
fn a_flood_of_samples_that_do_not_pass_neither_ends_a_wait_nor_makes_it_late() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let reader = filtered(&node(&b, "r"), depth(1000), &Multiples::of(2));
    let running = Arc::new(std::sync::atomic::AtomicBool::new(true));
    let senders: Vec<_> = (0..2)
        .map(|_| {
            let (node, running) = (node(&a, "p"), running.clone());
            std::thread::spawn(move || {
                let publisher = publisher(&node, "/t", depth(1000));
                while running.load(Ordering::Relaxed) {
                    send(&publisher, [1]);
                }
                send(&publisher, [2]);
                publisher
            })
        })
        .collect();
    // The flood lasts until the wait returns, so a wait that the flood prolongs meets the watchdog.
    let ready = is_ready(&b, &reader, Duration::from_millis(300));
    running.store(false, Ordering::Relaxed);
    assert!(!ready);
    assert!(is_ready(&b, &reader, A_DAY), "what passes after the flood is found");
    let publishers: Vec<_> = senders.into_iter().map(|sender| sender.join().expect("no panic")).collect();
    assert_eq!(take_all(&reader), [[2], [2]]);
    drop(publishers);
}

/// A filter that publishes the next sample while it tests one, like a publisher that is always a little faster. It
/// accepts the last one.
struct Chain {
    publisher: Arc<Publisher>,
    length: u8,
}

impl std::fmt::Debug for Chain {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "a chain of {}", self.length)
    }
}

impl SampleFilter for Chain {
    fn accepts(&self, sample: Incoming) -> bool {
        let number = bytes(sample)[0];
        if number < self.length {
            send(&self.publisher, [number + 1]);
        }
        number == self.length
    }
}

#[test]
fn a_wait_does_not_sleep_through_samples_that_come_while_it_filters() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(5));
    let reader = subscription(&node(&b, "r"), "/t", depth(5));
    for length in 1..20 {
        reader.set_filter(Some(Arc::new(Chain { publisher: publisher.clone(), length }))).expect("it takes");
        send(&publisher, [0]);
        assert!(is_ready(&b, &reader, A_DAY), "{length}");
        assert_eq!(take_all(&reader), [[length]]);
    }
}

#[test]
fn a_lossless_publisher_waits_for_accepted_samples_and_not_for_rejected_ones() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    let reader = filtered(&node(&b, "r"), keep_all(), &Multiples::of(2));
    send(&publisher, [2]);
    for _ in 0..70_000 {
        until("room for a rejected sample", || publisher.publish(&Bytes(vec![1])).is_ok());
    }
    let behind = || publisher.stream().lag().expect("the lag")[0].messages;
    until("the lag, from the sample that was not taken", || behind() == Some(70_001));
    let sent = (0..200_000).take_while(|_| publisher.publish(&Bytes(vec![4])).is_ok()).count();
    assert!(sent <= 65_536, "{sent} accepted samples have not held the publisher back");
    assert_eq!((take_all(&reader).len(), lost(&reader)), (1 + sent, 0));
}

#[test]
fn keep_last_counts_only_samples_that_pass() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let filter = Multiples::of(10);
    let node_b = node(&b, "r");
    let (publisher, reader) = (publisher(&node(&a, "p"), "/t", latched(30)), filtered(&node_b, depth(1), &filter));
    for number in 1..25 {
        send(&publisher, [number]);
    }
    assert_eq!(take_all(&reader), [[20]], "live");
    let late = filtered(&node_b, latched(1), &filter);
    assert_eq!(take_all(&late), [[20]], "history");
    assert!(!late.has_data());
    let deeper = filtered(&node_b, latched(2), &filter);
    assert_eq!(take_all(&deeper), [[10], [20]], "history, of several");
}

#[test]
fn rejected_samples_push_out_no_accepted_one() {
    let domain = domain();
    let (near, far) = (node(&context(domain), "near"), node(&context(domain), "far"));
    let reader = filtered(&near, depth(1), &Multiples::of(2));
    let steady = publisher(&far, "/t", depth(1));
    send(&steady, [2]);
    for _ in 0..10_000 {
        send(&steady, [1]);
    }
    assert_eq!(take_all(&reader), [[2]]);
    send(&publisher(&far, "/t", depth(1)), [4]);
    for _ in 0..200 {
        send(&publisher(&far, "/t", depth(1)), [1]);
    }
    assert_eq!((take_all(&reader), lost(&reader)), (vec![vec![4]], 0), "nor do publishers that have ended");
}

#[test]
fn a_late_joiner_finds_an_accepted_sample_anywhere_in_the_history() {
    let node = node(&context(domain()), "n");
    let publisher = publisher(&node, "/t", latched(500));
    send(&publisher, [2]);
    for _ in 0..499 {
        send(&publisher, [1]);
    }
    assert_eq!(take_all(&filtered(&node, latched(1), &Multiples::of(2))), [[2]]);
}

const FRAME: usize = 3 << 20;

#[test]
fn memory_follows_the_depth_of_a_subscription_that_does_not_take() {
    let domain = domain();
    let (near, far) = (node(&context(domain), "near"), node(&context(domain), "far"));
    let (reader, camera) = (filtered(&near, depth(1), &Multiples::of(100)), publisher(&far, "/t", depth(1)));
    for number in (0..30).chain([100, 200]).chain(1..30) {
        let sequence = send(&camera, vec![number; FRAME]);
        until("the filter", || {
            let fates = reader.fates();
            fates.queued + fates.rejected + fates.replaced == sequence
        });
    }
    assert!(usage(domain) < 5 * FRAME as u64, "{} bytes", usage(domain));
    drop(camera);
    assert_eq!((take_all(&reader) == [vec![200; FRAME]], lost(&reader)), (true, 0));
}

/// A filter that accepts even numbers, and does not return while the test holds its lock: like a stopped process.
#[derive(Debug, Default)]
struct Stoppable {
    running: std::sync::Mutex<()>,
    asked: AtomicUsize,
}

impl SampleFilter for Stoppable {
    fn accepts(&self, sample: Incoming) -> bool {
        self.asked.fetch_add(1, Ordering::Relaxed);
        drop(self.running.lock());
        bytes(sample)[0].is_multiple_of(2)
    }
}

#[test]
fn samples_that_go_before_the_filter_sees_them_are_lost_unless_newer_ones_fill_the_queue() {
    crate::memory::shortage::in_small_memory(|domain| {
        logged::listen();
        let warnings = || logged::said().iter().filter(|it| it.contains("before its filter saw them")).count();
        let (near, far) = (node(&context(domain), "near"), node(&context(domain), "far"));
        let (reader, camera) = (subscription(&near, "/t", depth(1)), publisher(&far, "/t", depth(1)));
        let filter = Arc::new(Stoppable::default());
        reader.set_filter(Some(filter.clone())).expect("it takes");
        let film_while_stopped = |last: u8| {
            let (_stopped, asked) = (filter.running.lock(), filter.asked.load(Ordering::Relaxed));
            send(&camera, [1]);
            until("the filter", || filter.asked.load(Ordering::Relaxed) > asked);
            for number in [2; 20].into_iter().chain([1; 20]).chain([last]) {
                send(&camera, vec![number; 1 << 20]);
            }
        };
        film_while_stopped(4);
        assert_eq!((take_all(&reader).len(), lost(&reader), warnings()), (1, 0, 0));
        let rejected = reader.fates().rejected;
        film_while_stopped(5);
        assert_eq!(take_all(&reader).len(), 0);
        until("the warning, which another thread may log", || warnings() == 1);
        assert_eq!(lost(&reader) + reader.fates().rejected - rejected, 42);
    });
}

#[test]
fn rejected_samples_do_not_meet_a_deadline() {
    let node = node(&context(domain()), "n");
    let qos = Qos { deadline: 20_000_000, ..depth(10) };
    let (publisher, reader) = (publisher(&node, "/t", qos), filtered(&node, qos, &Multiples::of(2)));
    let event = reader.event(EventKind::DeadlineMissed);
    send(&publisher, [2]);
    let start = Instant::now();
    while start.elapsed() < Duration::from_millis(100) {
        send(&publisher, [1]);
        event.take().expect("a status");
    }
    let Ok(Status::Counted(missed)) = event.take() else { panic!("a count") };
    assert!(missed.total >= 5, "{missed:?} in at least five periods");
}

#[test]
fn several_publishers_come_in_the_order_in_which_they_sent() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let node = node(&a, "p");
    let publishers = [publisher(&node, "/t", depth(50)), publisher(&node, "/t", depth(50))];
    let reader = filtered(&self::node(&b, "r"), depth(4), &Multiples::of(2));
    for number in 0..20 {
        send(&publishers[usize::from(number / 3 % 2)], [number]);
    }
    assert_eq!(take_all(&reader), [[12], [14], [16], [18]]);
}

#[test]
fn a_new_filter_decides_about_the_samples_that_were_not_taken() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(50));
    let reader = subscription(&node(&b, "r"), "/t", depth(50));
    let publish = |numbers: std::ops::Range<u8>| {
        for number in numbers {
            send(&publisher, [number]);
        }
    };
    publish(1..7);
    reader.set_filter(Some(Multiples::of(2))).expect("it takes");
    assert_eq!(take(&reader).expect("one").0, [2], "published before the filter, not taken");
    reader.set_filter(Some(Multiples::of(3))).expect("it takes");
    assert_eq!(take_all(&reader), [[6]], "4 and 6 had passed the first filter");
    publish(7..10);
    assert!(reader.has_data(), "9 passes");
    reader.set_filter(Some(Multiples::of(4))).expect("it takes");
    assert!(!reader.has_data(), "9 does not pass the new filter, 8 is gone");
    publish(10..13);
    assert!(reader.has_data());
    reader.set_filter(None).expect("it takes");
    publish(13..15);
    assert_eq!(take_all(&reader), [[12], [13], [14]], "no filter: the rest of the old one, then everything");
    publish(15..17);
    assert_eq!(take_all(&reader), [[15], [16]]);
}

#[test]
fn a_sample_is_judged_by_the_filter_of_its_arrival_however_soon_that_filter_is_replaced() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(10));
    let reader = subscription(&node(&b, "r"), "/t", depth(10));
    for _ in 0..200 {
        reader.set_filter(Some(Multiples::of(2))).expect("it takes");
        send(&publisher, [3]);
        send(&publisher, [6]);
        reader.set_filter(Some(Multiples::of(3))).expect("it takes");
        assert_eq!(take_all(&reader), [[6]]);
    }
}

#[test]
fn a_sample_that_passed_is_kept_after_its_publisher_left() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(5));
    let reader = filtered(&node(&b, "r"), depth(5), &Multiples::of(2));
    let large = [&[4_u8][..], &[7; 100_000]].concat();
    send(&publisher, large.clone());
    send(&publisher, [5]);
    assert!(reader.has_data());
    drop(publisher);
    a.shutdown().expect("shuts down");
    assert!(reader.has_data());
    assert_eq!(take_all(&reader), [large]);
    assert!(!reader.has_data());
}

/// Both sides are reliable, so the reader gets each sample that passes, in order, however far it is behind.
#[test]
fn a_lossless_reader_gets_every_sample_that_passes_from_several_writers() {
    // More than may be in flight.
    let sent: u32 = sized(70_000, 150_000);
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let all = Qos { history: History::KeepAll, reliability: Reliability::Reliable, ..Qos::default() };
    let reader = filtered(&node(&b, "r"), all, &Multiples::of(7));
    let senders: Vec<_> = (0..2_u8)
        .map(|writer| {
            let node = node(&a, "p");
            std::thread::spawn(move || {
                let publisher = publisher(&node, "/t", all);
                for number in 0..sent {
                    let [low, middle, high, _] = number.to_le_bytes();
                    let sample = Bytes(vec![(number % 251) as u8, writer, low, middle, high]);
                    while let Err(error) = publisher.publish(&sample) {
                        assert_eq!(error.kind(), ErrorKind::Timeout, "{error}");
                    }
                }
                publisher
            })
        })
        .collect();
    let mut got = [Vec::new(), Vec::new()];
    let wanted: Vec<u32> = (0..sent).filter(|number| number % 251 % 7 == 0).collect();
    while got.iter().any(|got| got.len() < wanted.len()) {
        assert!(is_ready(&b, &reader, A_DAY), "{} and {} came", got[0].len(), got[1].len());
        let (body, _) = take(&reader).expect("what was reported ready can be taken");
        got[usize::from(body[1])].push(u32::from_le_bytes([body[2], body[3], body[4], 0]));
    }
    let publishers: Vec<_> = senders.into_iter().map(|sender| sender.join().expect("no panic")).collect();
    assert!(!reader.has_data());
    assert!(got.iter().all(|got| *got == wanted));
    drop(publishers);
}

#[test]
fn samples_past_their_lifespan_are_neither_ready_nor_taken() {
    in_simulated_time(|| {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let publisher = publisher(&node(&a, "p"), "/t", Qos { lifespan: 50_000_000, ..depth(5) });
        let reader = filtered(&node(&b, "r"), depth(5), &Multiples::of(2));
        send(&publisher, [2]);
        advance(Duration::from_millis(49));
        assert!(reader.has_data(), "it has passed and waits");
        advance(Duration::from_millis(1));
        assert!(!reader.has_data() && take(&reader).is_none());
        send(&publisher, [4]);
        assert_eq!(take_all(&reader), [[4]]);
    });
}

#[test]
fn callbacks_count_only_samples_that_pass() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(50));
    let reader = filtered(&node(&b, "r"), depth(50), &Multiples::of(10));
    let (count, calls) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let callback: Callback = {
        let (count, calls) = (count.clone(), calls.clone());
        Arc::new(move |news| {
            count.fetch_add(news, Ordering::Relaxed);
            calls.fetch_add(1, Ordering::Release);
        })
    };
    reader.on_new_message(Some(callback)).expect("a callback can be set");
    for number in 1..35 {
        send(&publisher, [number]);
    }
    until("three reported samples", || count.load(Ordering::Relaxed) >= 3);
    assert_eq!(take_all(&reader), [[10], [20], [30]]);
    reader.on_new_message(None).expect("a callback can be removed");
    assert_eq!(count.load(Ordering::Relaxed), 3);
    assert!(calls.load(Ordering::Acquire) <= 3);
}

#[test]
fn the_queue_of_a_filtered_subscription_that_takes_nothing_is_bounded() {
    let node = node(&context(domain()), "n");
    let (publisher, reader) = (publisher(&node, "/t", depth(1)), subscription(&node, "/t", keep_all()));
    reader.set_filter(Some(Multiples::of(1))).expect("it takes");
    let thousands = sized(70, 200);
    for _ in 0..thousands {
        for _ in 0..1000 {
            send(&publisher, [1]);
        }
        assert!(reader.has_data());
    }
    assert_eq!(reader.fates().queued, u64::from(shoal_rmw::KEEP_ALL_DEPTH) + 1);
    assert_eq!(take_all(&reader).len() as u64 + lost(&reader), thousands * 1000);
}

#[test]
fn what_the_depth_had_replaced_before_a_filter_was_set_is_not_lost() {
    let node = node(&context(domain()), "n");
    let (publisher, reader) = (publisher(&node, "/t", depth(5)), subscription(&node, "/t", depth(5)));
    for number in 0..20 {
        send(&publisher, [number]);
    }
    reader.set_filter(Some(Multiples::of(2))).expect("it takes");
    assert_eq!((take_all(&reader).concat(), lost(&reader)), (vec![16, 18], 0));
}

#[test]
fn samples_that_have_passed_the_filter_do_not_come_twice_after_a_rejoin() {
    let node = node(&context(domain()), "n");
    let publisher = publisher(&node, "/t", latched(10));
    let subscription = filtered(&node, latched(10), &Multiples::of(2));
    for number in 0..5 {
        send(&publisher, [number]);
    }
    assert!(subscription.has_data());
    subscription.bounds().rejoin(&publisher.gid()).expect("it matches");
    assert_eq!(take_all(&subscription), [[0], [2], [4]]);
}
