//! Bounds of slow subscriptions: one that falls too far behind is told so, costs no more than its bound, and may join
//! again.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::common::clock::in_simulated_time;
use crate::common::queues::{keep_all, wait_for};
use crate::common::*;
use shoal_rmw::{Context, Gid, LagBounds, Outcome, Publisher, Qos, StreamEvent, Subscription, WhenBehind};
use shoal_test_support::sized;

const CHUNK: usize = 64 << 10;

struct Scene {
    domain: usize,
    reader: Arc<Context>,
    publisher: Arc<Publisher>,
    slow: Arc<Subscription>,
}

fn scene(publisher_qos: Qos, qos: Qos, bounds: LagBounds) -> Scene {
    let domain = domain();
    let (a, reader) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", publisher_qos);
    let slow = subscription(&node(&reader, "s"), "/t", qos);
    slow.bounds().set(bounds).expect("bounds that can be had");
    Scene { domain, reader, publisher, slow }
}

fn shed_at(messages: u32) -> LagBounds {
    LagBounds { messages: Some(messages), when_behind: WhenBehind::Shed, ..LagBounds::default() }
}

impl Scene {
    fn waited(&self, timeout: Duration) -> Outcome {
        wait_for(&self.reader, &self.slow, timeout)
    }

    fn send(&self, numbers: std::ops::RangeInclusive<u8>) {
        for number in numbers {
            assert!(send(&self.publisher, [number]) > 0);
        }
    }

    /// The subscription was shed after it had taken sample `last`, and is told so once.
    fn is_shed_behind(&self, last: u64) {
        assert_eq!(self.waited(A_DAY), Outcome::Shed);
        assert_eq!(take_all(&self.slow), Vec::<Vec<u8>>::new(), "what it has not taken is given up");
        let next = || self.slow.streams().take_event().expect("the context lives");
        let publisher = Some(self.publisher.gid());
        assert_eq!(next(), Some(StreamEvent { outcome: Outcome::Shed, publisher, last_sequence: last }));
        assert_eq!(next(), None);
        assert_eq!(self.waited(Duration::ZERO), Outcome::TimedOut, "nobody spins");
    }

    fn rejoin(&self) -> u64 {
        self.slow.bounds().rejoin(&self.publisher.gid()).expect("the publisher is there")
    }
}

#[test]
fn a_reader_within_its_bound_gets_everything() {
    let scene = scene(depth(10), depth(2), shed_at(5));
    scene.send(1..=5);
    assert_eq!(take_all(&scene.slow), [[1], [2], [3], [4], [5]], "the bound counts, not the depth");
    scene.send(6..=10);
    assert_eq!(scene.waited(A_DAY), Outcome::Ready);
    assert_eq!(take_all(&scene.slow).len(), 5);
}

#[test]
fn a_reader_beyond_its_bound_is_shed_and_can_join_again() {
    let scene = scene(depth(10), depth(10), shed_at(5));
    scene.send(1..=2);
    assert_eq!(take(&scene.slow).expect("a sample").0, [1]);
    scene.send(3..=7);
    scene.is_shed_behind(1);
    let lag = scene.slow.bounds().lag().expect("the context lives");
    assert_eq!((lag.len(), lag[0].publisher, lag[0].messages, lag[0].shed), (1, scene.publisher.gid(), 6, true));
    scene.send(8..=9);
    assert_eq!(scene.waited(Duration::ZERO), Outcome::TimedOut, "it is not read any more");
    assert_eq!(scene.rejoin(), 9);
    scene.send(10..=11);
    assert_eq!(scene.waited(A_DAY), Outcome::Ready);
    assert_eq!(take_all(&scene.slow), [[10], [11]]);
    scene.send(12..=17);
    scene.is_shed_behind(11);
}

#[derive(Debug)]
struct All;

impl shoal_rmw::filter::SampleFilter for All {
    fn accepts(&self, _: shoal_rmw::Incoming) -> bool {
        true
    }
}

/// The filter must not skip the samples that are gone and go on as if nothing had happened.
#[test]
fn a_reader_with_a_filter_is_shed_like_others() {
    let scene = scene(depth(10), depth(10), shed_at(5));
    scene.slow.set_filter(Some(Arc::new(All))).expect("it takes");
    scene.send(1..=2);
    assert_eq!(take(&scene.slow).expect("a sample").0, [1]);
    scene.send(3..=100);
    scene.is_shed_behind(1);
}

#[test]
fn a_shed_reader_that_joins_again_gets_history_without_gaps_or_repeats() {
    let scene = scene(latched(4), latched(10), shed_at(8));
    scene.send(1..=9);
    scene.is_shed_behind(0);
    let bound = scene.rejoin();
    scene.send(10..=11);
    assert_eq!((bound, scene.slow.bounds().join_bound(&scene.publisher.gid()).expect("it is there")), (9, 9));
    assert_eq!(take_all(&scene.slow), [[6], [7], [8], [9], [10], [11]]);
}

#[test]
fn a_reader_that_never_takes_holds_up_nobody_and_costs_no_more_memory_than_its_bound() {
    for qos in [depth(1000), keep_all()] {
        let scene = scene(qos, qos, shed_at(8));
        let fast = subscription(&node(&scene.reader, "f"), "/t", keep_all());
        let before = usage(scene.domain);
        for number in 1..=1000u64 {
            assert_eq!(send(&scene.publisher, vec![0; CHUNK]), number);
            assert_eq!(take_all(&fast).len(), 1, "others get everything");
        }
        let more = usage(scene.domain) - before;
        assert!(more < 64 * CHUNK as u64, "{more} bytes for a bound of 8 and samples of {CHUNK}");
        scene.is_shed_behind(0);
    }
}

#[test]
fn a_keep_all_publisher_does_not_wait_for_a_bounded_reader() {
    let scene = scene(keep_all(), keep_all(), shed_at(100));
    for number in 1..=70_000 {
        assert_eq!(send(&scene.publisher, [1]), number, "without a bound 65,536 are the most in flight");
    }
    scene.is_shed_behind(0);
}

fn waited_for_at(messages: u32) -> LagBounds {
    LagBounds { when_behind: WhenBehind::Wait, ..shed_at(messages) }
}

/// In simulated time the publisher never gives up, and only a wake-up ends the sleep of either side.
#[test]
fn publishers_wait_for_a_slow_reader_that_keeps_taking() {
    in_simulated_time(|| {
        let count: u64 = sized(2_000, 20_000);
        let scene = scene(depth(1), depth(1), waited_for_at(4));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for number in 1..=count {
                    assert_eq!(send(&scene.publisher, [1]), number);
                }
            });
            for number in 1..=count {
                watchdog();
                assert_eq!(scene.waited(A_DAY), Outcome::Ready, "sample {number}");
                assert_eq!(take(&scene.slow).expect("a sample").1.publication_sequence, number);
            }
        });
    });
}

#[test]
fn publishers_wait_only_once_for_a_reader_that_never_takes() {
    let scene = scene(depth(1), depth(1), waited_for_at(4));
    // If each publication waited, this would take longer than the watchdog allows.
    for number in 1..=5_000 {
        assert_eq!(send(&scene.publisher, [1]), number);
    }
    scene.is_shed_behind(0);
    assert_eq!(scene.rejoin(), 5_000);
    send(&scene.publisher, [2]);
    assert_eq!(take_all(&scene.slow), [[2]]);
}

#[test]
fn a_bound_in_bytes_counts_the_samples_that_were_not_taken() {
    let bounds = LagBounds { bytes: Some(3 * 1000), when_behind: WhenBehind::Shed, ..LagBounds::default() };
    let scene = scene(depth(10), depth(10), bounds);
    for _ in 0..3 {
        assert!(send(&scene.publisher, vec![1; 1000]) > 0);
    }
    assert_eq!(scene.waited(A_DAY), Outcome::Ready);
    let lag = scene.slow.bounds().lag().expect("the context lives");
    assert_eq!((lag[0].messages, lag[0].bytes, lag[0].shed), (3, 3000, false));
    assert_eq!(take(&scene.slow).expect("a sample").0.len(), 1000);
    send(&scene.publisher, [1]);
    assert_eq!(take_all(&scene.slow).len(), 3, "what was taken counts no more");
    send(&scene.publisher, vec![1; 5000]);
    assert_eq!(take_all(&scene.slow).len(), 1, "a single sample may be longer than the bound");
    send(&scene.publisher, vec![1; 2000]);
    send(&scene.publisher, vec![1; 1001]);
    scene.is_shed_behind(5);
}

#[test]
fn a_bound_on_age_counts_from_the_oldest_sample_that_was_not_taken() {
    let old = Duration::from_millis(1);
    let bounds = LagBounds { age: Some(old), when_behind: WhenBehind::Shed, ..LagBounds::default() };
    let scene = scene(depth(10), depth(10), bounds);
    scene.send(1..=1);
    while scene.waited(Duration::ZERO) == Outcome::Ready {
        std::thread::yield_now();
    }
    scene.is_shed_behind(0);
}

#[test]
fn a_keep_last_reader_skips_samples_beyond_its_bounds_without_an_event() {
    for (bounds, left) in [
        (LagBounds { messages: Some(3), ..LagBounds::default() }, 3),
        (LagBounds { bytes: Some(2), ..LagBounds::default() }, 2),
        (LagBounds { age: Some(Duration::from_nanos(1)), ..LagBounds::default() }, 0),
    ] {
        let scene = scene(depth(10), depth(10), bounds);
        scene.send(1..=9);
        let all: Vec<Vec<u8>> = (1..=9).map(|number| vec![number]).collect();
        assert_eq!(take_all(&scene.slow), all[9 - left..], "{bounds:?}");
        assert_eq!(scene.waited(Duration::ZERO), Outcome::TimedOut);
    }
}

#[test]
fn a_callback_counts_streams_that_were_shed_or_ended() {
    let scene = scene(depth(10), depth(10), shed_at(5));
    let told = Arc::new(AtomicUsize::new(0));
    let counter = told.clone();
    let count = move |count| {
        counter.fetch_add(count, Ordering::Relaxed);
    };
    scene.slow.streams().on_event(Some(Arc::new(count))).expect("the context lives");
    scene.send(1..=6);
    scene.publisher.stream().finish().expect("it finishes");
    while told.load(Ordering::Relaxed) < 3 {
        std::thread::yield_now();
    }
    scene.slow.streams().on_event(None).expect("cleared");
    let events = std::iter::from_fn(|| scene.slow.streams().take_event().expect("the context lives"));
    let outcomes: Vec<_> = events.map(|event| event.outcome).collect();
    assert_eq!(outcomes, [Outcome::Shed, Outcome::EndOfStream, Outcome::EndOfStream]);
}

#[test]
fn impossible_bounds_are_refused_with_an_error_that_names_their_value() {
    let scene = scene(depth(10), depth(10), shed_at(5));
    let refused = |bounds| scene.slow.bounds().set(bounds).expect_err("it cannot be had").to_string();
    assert!(refused(shed_at(0)).contains("0 messages"));
    assert!(refused(shed_at(65_537)).contains("65537 messages"));
    assert!(refused(LagBounds { bytes: Some(0), ..LagBounds::default() }).contains("0 bytes"));
    assert!(refused(LagBounds { age: Some(Duration::ZERO), ..LagBounds::default() }).contains("age of 0"));
    let nobody = scene.slow.bounds().rejoin(&Gid([7; 16])).expect_err("nobody has it").to_string();
    assert!(nobody.contains("no publisher with this GID"), "{nobody}");
}

#[test]
fn a_bound_that_is_set_late_counts_samples_that_were_sent_before() {
    let scene = scene(depth(100), depth(100), LagBounds::default());
    scene.send(1..=10);
    scene.slow.bounds().set(waited_for_at(10)).expect("bounds that can be had");
    scene.send(11..=12);
    scene.is_shed_behind(0);
}

/// A message that calls a function just before readers can find it.
struct Interrupted<F>(Bytes, F);

impl<F: Fn()> shoal_rmw::Outgoing for Interrupted<F> {
    fn size(&self) -> shoal_rmw::Result<usize> {
        self.0.size()
    }

    fn encapsulation(&self) -> shoal_rmw::Encapsulation {
        self.0.encapsulation()
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        self.0.write(out)
    }

    fn stamped(&self, _: shoal_rmw::Stamp) {
        self.1();
    }
}

#[test]
fn a_subscription_that_rejoins_during_a_publish_gets_the_whole_history() {
    let scene = scene(latched(2), latched(10), shed_at(10));
    scene.send(1..=3);
    assert_eq!(take_all(&scene.slow).len(), 3);
    let rejoin = || _ = scene.slow.bounds().rejoin(&scene.publisher.gid()).expect("the publisher exists");
    scene.publisher.publish(&Interrupted(Bytes(vec![4]), rejoin)).expect("there is room");
    assert_eq!((take_all(&scene.slow), scene.slow.fates().lost), (vec![vec![2], vec![3], vec![4]], 0));
}
