//! QoS events count each peer once, whoever came first, and end a wait that sleeps.

use std::sync::Arc;

use crate::common::events::*;
use crate::common::*;
use shoal_rmw::{
    Context, Event, EventKind, History, Liveliness, PolicyKind, Publisher, Qos, Reliability, Status, Subscription,
    SubscriptionOptions, TypeHash, TypeInfo,
};

fn other_type(node: &Arc<shoal_rmw::Node>, topic: &str) -> Arc<Publisher> {
    let ty = TypeInfo {
        name: "test/msg/Other".into(),
        hash: TypeHash { version: 1, value: [8; 32] },
        fixed_size: None,
        loanable_size: None,
    };
    Publisher::new(node, topic, ty, Qos::default()).expect("a publisher of another type")
}

fn best_effort() -> Qos {
    Qos { reliability: Reliability::BestEffort, ..Qos::default() }
}

#[test]
fn matches_are_counted_on_both_sides_as_peers_come_and_go() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let publisher = publisher(&near, "/t", Qos::default());
    let event = publisher.event(EventKind::Matched);
    assert_eq!(event.take().unwrap(), matched((0, 0), (0, 0)), "a take before anything happened gives zeros");
    let one = woken_by(&a, event, || subscription(&far, "/t", Qos::default()));
    assert_eq!(event.pending_count(), 1);
    assert_eq!(event.take().unwrap(), matched((1, 1), (1, 1)));
    assert!(!is_ready(&a, event), "a taken event is not ready again");
    let two = woken_by(&a, event, || subscription(&far, "/t", Qos::default()));
    woken_by_drop(&a, event, one);
    assert_eq!(event.take().unwrap(), matched((2, 1), (1, 0)), "ready although the number is the same");
    woken_by_drop(&a, event, two);
    assert_eq!(event.take().unwrap(), matched((2, 0), (0, -1)));

    let reader = subscription(&far, "/t", Qos::default());
    let event = reader.event(EventKind::Matched);
    assert_eq!(event.take().unwrap(), matched((1, 1), (1, 1)), "a publisher that was there first counts");
    woken_by_drop(&b, event, publisher);
    assert_eq!(event.take().unwrap(), matched((1, 0), (0, -1)));
    b.shutdown().unwrap();
}

fn woken_by_drop<T: Send>(context: &Arc<Context>, event: Event<'_>, entity: T) {
    if event.is_ready() {
        drop(entity);
    } else {
        woken_by(context, event, || drop(entity));
    }
}

#[test]
fn each_incompatible_peer_counts_once_and_names_its_policy() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let reader = subscription(&near, "/t", Qos::default());
    let requested = reader.event(EventKind::IncompatibleQos);
    let writer = woken_by(&a, requested, || publisher(&far, "/t", best_effort()));
    let reliability = Some(PolicyKind::Reliability);
    assert_eq!(requested.take().unwrap(), Status::IncompatibleQos(totals(1, 1), reliability));
    let offered = writer.event(EventKind::IncompatibleQos);
    assert_eq!(offered.take().unwrap(), Status::IncompatibleQos(totals(1, 1), reliability), "it was there first");
    let manual = Qos { liveliness: Liveliness::ManualByTopic, ..best_effort() };
    let _second = woken_by(&b, offered, || subscription(&near, "/t", manual));
    assert_eq!(offered.take().unwrap(), Status::IncompatibleQos(totals(2, 1), Some(PolicyKind::Liveliness)));
    let compatible = publisher(&far, "/t", Qos::default());
    drop((writer, compatible));
    assert!(!is_ready(&a, requested), "compatible peers, and peers that go, are no mismatch");
    assert_eq!(requested.take().unwrap(), Status::IncompatibleQos(totals(1, 0), reliability));
}

#[test]
fn the_event_names_the_policy_whose_durations_do_not_fit() {
    let context = context(domain());
    let node = node(&context, "n");
    let cases = [
        (
            Qos { deadline: 2_000 * MS, ..Qos::default() },
            Qos { deadline: 1_000 * MS, ..Qos::default() },
            PolicyKind::Deadline,
        ),
        (
            Qos { lease: 2_000 * MS, ..Qos::default() },
            Qos { lease: 1_000 * MS, ..Qos::default() },
            PolicyKind::LivelinessLeaseDuration,
        ),
    ];
    for (offered, requested, policy) in cases {
        let reader = subscription(&node, "/t", requested);
        let event = reader.event(EventKind::IncompatibleQos);
        let _writer = woken_by(&context, event, || publisher(&node, "/t", offered));
        assert_eq!(event.take().unwrap(), Status::IncompatibleQos(totals(1, 1), Some(policy)));
    }
}

#[test]
fn both_sides_are_told_of_another_type_on_their_topic() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (near, far) = (node(&a, "near"), node(&b, "far"));
    let reader = subscription(&near, "/t", Qos::default());
    let event = reader.event(EventKind::IncompatibleType);
    let writer = woken_by(&a, event, || other_type(&far, "/t"));
    assert_eq!(event.take().unwrap(), Status::Counted(totals(1, 1)));
    let theirs = writer.event(EventKind::IncompatibleType);
    assert_eq!(theirs.take().unwrap(), Status::Counted(totals(1, 1)));
    let _elsewhere = other_type(&far, "/u");
    assert_eq!(event.take().unwrap(), Status::Counted(totals(1, 0)));
    assert_eq!(reader.event(EventKind::IncompatibleQos).take().unwrap(), Status::IncompatibleQos(totals(0, 0), None));
}

#[test]
fn a_proxy_without_a_hash_has_another_type_only_if_its_name_differs() {
    let context = context(domain());
    let writer = other_type(&node(&context, "near"), "/t");
    let event = writer.event(EventKind::IncompatibleType);
    let far = shoal_rmw::Node::new_remote(&context, "far", "/", 5).expect("a node");
    for (name, version, expected) in
        [("Other", 0, totals(0, 0)), ("Third", 0, totals(1, 1)), ("Other", 1, totals(2, 1))]
    {
        let ty =
            TypeInfo { name: format!("test/msg/{name}"), hash: TypeHash { version, value: [0; 32] }, ..bytes_type() };
        let _proxy = Subscription::new(&far, "/t", ty, Qos::default(), SubscriptionOptions::default()).unwrap();
        assert_eq!(event.take().unwrap(), Status::Counted(expected), "{name}, {version}");
    }
}

/// Every node asks for these events by default, so they must cost nothing while nothing happens.
#[test]
fn events_that_neither_time_nor_a_killed_peer_brings_cost_nothing_while_nothing_happens() {
    let context = context(domain());
    let node = node(&context, "n");
    let (reader, writer) = (subscription(&node, "/t", Qos::default()), publisher(&node, "/t", Qos::default()));
    send(&writer, *b"x");
    for kind in
        [EventKind::IncompatibleQos, EventKind::IncompatibleType, EventKind::DeadlineMissed, EventKind::MessageLost]
    {
        for event in [reader.event(kind), writer.event(kind)] {
            assert!(event.next_due_time().is_none() && !event.needs_sweeps(), "{kind:?}");
        }
    }
    let lost = writer.event(EventKind::Liveliness);
    assert!(lost.next_due_time().is_none() && !lost.needs_sweeps());
    assert_eq!(
        reader.event(EventKind::Liveliness).next_due_time(),
        None,
        "an automatic publisher has no lease to watch"
    );
}

/// A type of eight bytes, whose slots are small.
fn small_type() -> TypeInfo {
    TypeInfo { fixed_size: Some(8), ..bytes_type() }
}

#[test]
fn samples_that_keep_last_replaces_do_not_count_as_lost() {
    let context = context(domain());
    let node = node(&context, "n");
    let (reader, writer) = (subscription(&node, "/t", depth(2)), publisher(&node, "/t", depth(2)));
    let event = reader.event(EventKind::MessageLost);
    for i in 0..50u8 {
        send(&writer, [i]);
    }
    assert_eq!(take_all(&reader), [[48], [49]]);
    assert!(!is_ready(&context, event));
    assert_eq!(event.take().unwrap(), Status::Counted(totals(0, 0)));
}

#[test]
fn samples_that_keep_all_has_no_room_for_count_as_lost() {
    const MORE: u64 = 100;
    let context = context(domain());
    let node = node(&context, "n");
    let all = Qos { history: History::KeepAll, ..best_effort() };
    let writer = Publisher::new(&node, "/t", small_type(), all).unwrap();
    let reader = Subscription::new(&node, "/t", small_type(), all, SubscriptionOptions::default()).unwrap();
    let event = reader.event(EventKind::MessageLost);
    let sent = 65_536 + MORE;
    for i in 0..sent {
        send(&writer, i.to_le_bytes());
    }
    let first = take(&reader).expect("a sample").0;
    assert_eq!(first, MORE.to_le_bytes(), "the newest 65,536 are kept");
    assert!(is_ready(&context, event));
    assert_eq!(event.take().unwrap(), Status::Counted(totals(MORE, MORE)));
    assert_eq!(event.take().unwrap(), Status::Counted(totals(MORE, 0)));
}

#[test]
fn an_event_can_be_taken_after_its_context_was_shut_down() {
    let context = context(domain());
    let node = node(&context, "n");
    let reader: Arc<Subscription> =
        Subscription::new(&node, "/t", bytes_type(), Qos::default(), SubscriptionOptions::default()).unwrap();
    context.shutdown().unwrap();
    let event = reader.event(EventKind::Matched);
    assert_eq!(event.take().unwrap(), matched((0, 0), (0, 0)));
}
