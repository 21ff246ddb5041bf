//! Deadlines and liveliness: events that come with time.

use std::time::{Duration, Instant};

use crate::common::clock::{advance, in_simulated_time};
use crate::common::events::*;
use crate::common::periods::{with_growing_period, within};
use crate::common::*;
use shoal_rmw::{EventKind, Liveliness, LivelinessStatus, Outcome, Qos, Status};

#[test]
fn requested_deadlines_are_missed_only_after_a_sample() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let deadline = Qos { deadline: 40 * MS, ..Qos::default() };
    let reader = subscription(&near, "/t", deadline);
    let event = reader.event(EventKind::DeadlineMissed);
    assert_eq!(wait_for(&a, event, Duration::from_millis(150)), Outcome::TimedOut, "no publisher");
    let writer = publisher(&far, "/t", deadline);
    assert_eq!(wait_for(&a, event, Duration::from_millis(150)), Outcome::TimedOut, "no sample");
    let start = Instant::now();
    send(&writer, *b"x");
    let mut seen = 0;
    while seen < 5 {
        assert_eq!(wait_for(&a, event, A_DAY), Outcome::Ready);
        let Status::Counted(now) = event.take().unwrap() else { panic!("a count") };
        assert!(now.change >= 1 && now.total == seen + now.change, "{now:?} after {seen}");
        seen = now.total;
    }
    let elapsed = start.elapsed().as_millis() as u64;
    assert!(elapsed >= seen * 40, "{seen} periods in {elapsed} ms");
    assert_eq!(take_all(&reader), [b"x"], "the event took no sample");
    drop(writer);
    event.take().unwrap();
    assert_eq!(wait_for(&a, event, A_DAY), Outcome::Ready, "a watchdog notices that its publisher has ended");
}

#[test]
fn a_deadline_is_missed_after_a_publisher_that_was_gone_before_the_first_check() {
    let domain = domain();
    let own = context(domain);
    let deadline = Qos { deadline: 40 * MS, ..Qos::default() };
    let reader = subscription(&node(&own, "near"), "/t", deadline);
    let writer = publisher(&node(&context(domain), "far"), "/t", deadline);
    send(&writer, *b"x");
    assert_eq!(take_all(&reader), [b"x"]);
    drop(writer);
    assert_eq!(wait_for(&own, reader.event(EventKind::DeadlineMissed), A_DAY), Outcome::Ready);
}

#[test]
fn samples_in_time_miss_no_deadline_however_late_the_event_is_taken() {
    in_simulated_time(|| {
        let node = node(&context(domain()), "n");
        let deadline = Qos { deadline: 400 * MS, ..Qos::default() };
        let (reader, writer) = (subscription(&node, "/t", deadline), publisher(&node, "/t", deadline));
        let (requested, offered) = (reader.event(EventKind::DeadlineMissed), writer.event(EventKind::DeadlineMissed));
        for _ in 0..8 {
            send(&writer, *b"x");
            advance(Duration::from_millis(100));
        }
        assert_eq!([offered.take().unwrap(), requested.take().unwrap()], [Status::Counted(totals(0, 0)); 2]);
    });
}

/// The fast publisher keeps only its newest samples, so the gaps between those of the slow one prove nothing.
#[test]
fn gaps_of_one_publisher_are_no_misses_while_the_times_of_another_are_unknown() {
    in_simulated_time(|| {
        let node = node(&context(domain()), "n");
        let deadline = Qos { deadline: 400 * MS, ..Qos::default() };
        let reader = subscription(&node, "/t", deadline);
        let (slow, fast) = (publisher(&node, "/t", deadline), publisher(&node, "/t", deadline));
        let requested = reader.event(EventKind::DeadlineMissed);
        send(&slow, *b"x");
        for _ in 0..41 {
            send(&fast, *b"x");
            advance(Duration::from_millis(10));
        }
        send(&slow, *b"x");
        for _ in 0..100 {
            send(&fast, *b"x");
        }
        assert_eq!(requested.take().unwrap(), Status::Counted(totals(0, 0)));
    });
}

#[test]
fn offered_deadlines_count_from_the_first_sample_and_wake_a_sleeper() {
    let context = context(domain());
    let node = node(&context, "n");
    let writer = publisher(&node, "/t", Qos { deadline: 40 * MS, ..Qos::default() });
    let event = writer.event(EventKind::DeadlineMissed);
    assert_eq!(wait_for(&context, event, Duration::from_millis(150)), Outcome::TimedOut, "no sample");
    woken_by(&context, event, || send(&writer, *b"x"));
    let Status::Counted(first) = event.take().unwrap() else { panic!("a count") };
    assert!(first.total >= 1 && first.change == first.total);
    let endless = publisher(&node, "/u", Qos::default());
    send(&endless, *b"x");
    assert_eq!(endless.event(EventKind::DeadlineMissed).next_due_time(), None, "no deadline, no alarm");
}

fn liveliness(alive: (u64, i64), not_alive: (u64, i64)) -> Status {
    Status::Liveliness(LivelinessStatus {
        alive: alive.0,
        not_alive: not_alive.0,
        alive_change: alive.1,
        not_alive_change: not_alive.1,
    })
}

#[test]
fn automatic_publishers_are_alive_from_their_creation_to_their_end() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let first = publisher(&far, "/t", Qos::default());
    let reader = subscription(&near, "/t", Qos::default());
    let event = reader.event(EventKind::Liveliness);
    assert_eq!(event.take().unwrap(), liveliness((1, 1), (0, 0)), "one that was there first");
    let second = woken_by(&a, event, || publisher(&far, "/t", Qos::default()));
    assert_eq!(event.take().unwrap(), liveliness((2, 1), (0, 0)));
    woken_by(&a, event, || drop(first));
    assert_eq!(event.take().unwrap(), liveliness((1, -1), (0, 0)), "deleted, so not counted any more");
    assert_eq!(second.event(EventKind::Liveliness).take().unwrap(), Status::Counted(totals(0, 0)));
    second.assert_liveliness().unwrap();
    assert!(!event.is_ready());
}

#[test]
fn manual_publishers_are_alive_for_a_lease_after_each_assertion() {
    with_growing_period(Duration::from_millis(500), |lease| {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let (near, far) = (node(&a, "near"), node(&b, "far"));
        let manual = Qos { liveliness: Liveliness::ManualByTopic, lease: lease.as_nanos() as i64, ..Qos::default() };
        let reader = subscription(&near, "/t", manual);
        let writer = publisher(&far, "/t", manual);
        let (changed, lost) = (reader.event(EventKind::Liveliness), writer.event(EventKind::Liveliness));
        assert_eq!(wait_for(&a, changed, Duration::from_millis(150)), Outcome::TimedOut, "it has not said anything");
        woken_by(&a, changed, || writer.assert_liveliness().unwrap());
        assert_eq!(wait_for(&b, lost, A_DAY), Outcome::Ready, "the end of the lease wakes the publisher");
        assert_eq!(lost.take().unwrap(), Status::Counted(totals(1, 1)));
        assert_eq!(changed.take().unwrap(), liveliness((0, 0), (1, 1)), "alive and not any more since the last take");
        // A sample asserts liveliness too.
        assert!(!is_ready(&a, changed));
        let woken = within(lease, || {
            let (outcome, _) = when_asleep(|| wait_for(&a, changed, lease), || send(&writer, *b"x"));
            (outcome, changed.take().unwrap())
        })?;
        assert_eq!(woken, (Outcome::Ready, liveliness((1, 1), (0, -1))));
        assert_eq!(wait_for(&a, changed, A_DAY), Outcome::Ready, "the end of the lease wakes the subscription");
        assert_eq!(changed.take().unwrap(), liveliness((0, -1), (1, 1)));
        assert_eq!(wait_for(&b, lost, A_DAY), Outcome::Ready);
        assert_eq!(lost.take().unwrap(), Status::Counted(totals(2, 1)));
        assert_eq!(wait_for(&b, lost, lease * 7 / 5), Outcome::TimedOut, "staying silent is no new loss");
        woken_by(&a, changed, || drop(writer));
        assert_eq!(changed.take().unwrap(), liveliness((0, 0), (0, -1)), "deleted");
        Some(())
    });
}

#[test]
fn the_end_of_a_lease_that_a_failed_publish_has_begun_wakes_the_publisher() {
    struct Unserializable;
    impl shoal_rmw::Outgoing for Unserializable {
        fn size(&self) -> shoal_rmw::Result<usize> {
            Err(shoal_rmw::Error::InvalidArgument("too long".into()))
        }

        fn encapsulation(&self) -> shoal_rmw::Encapsulation {
            shoal_rmw::CDR_LITTLE_ENDIAN
        }

        fn write(&self, _: &mut [u8]) -> shoal_rmw::Result<usize> {
            self.size()
        }
    }
    let context = context(domain());
    let manual = Qos { liveliness: Liveliness::ManualByTopic, lease: 100 * MS, ..Qos::default() };
    let writer = publisher(&node(&context, "n"), "/t", manual);
    let lost = writer.event(EventKind::Liveliness);
    woken_by(&context, lost, || writer.publish(&Unserializable).expect_err("nothing is sent"));
    assert_eq!(lost.take().unwrap(), Status::Counted(totals(1, 1)));
}

#[test]
fn a_proxy_is_not_alive_before_its_bridge_has_asserted_it() {
    let domain = domain();
    let (a, bridge) = (context(domain), context(domain));
    let remote = shoal_rmw::Node::new_remote(&bridge, "remote", "/", 5).expect("a node can be created");
    let _proxy = publisher(&remote, "/t", Qos { lease: 1000 * MS, ..Qos::default() });
    let status = || subscription(&node(&a, "a"), "/t", Qos::default()).event(EventKind::Liveliness).take().unwrap();
    assert_eq!(status(), liveliness((0, 0), (0, 0)));
}

#[test]
fn an_asserting_publisher_never_loses_its_liveliness() {
    let context = context(domain());
    let node = node(&context, "n");
    let manual = Qos { liveliness: Liveliness::ManualByTopic, lease: 60_000 * MS, ..Qos::default() };
    let (reader, writer) = (subscription(&node, "/t", manual), publisher(&node, "/t", manual));
    let (changed, lost) = (reader.event(EventKind::Liveliness), writer.event(EventKind::Liveliness));
    for _ in 0..3 {
        writer.assert_liveliness().unwrap();
        assert!(lost.next_due_time().is_some() && !lost.is_ready());
    }
    assert_eq!(changed.take().unwrap(), liveliness((1, 1), (0, 0)));
    assert!(changed.next_due_time().is_some(), "the lease is watched");
    writer.assert_liveliness().unwrap();
    assert!(!changed.is_ready());
}
