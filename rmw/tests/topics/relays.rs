//! A relay stands for a subscription on another computer. Publishers keep for it what has not arrived there.

use crate::common::queues::worker;
use crate::common::*;
use shoal_rmw::tools::{Demand, PublisherProgress, Relay};
use shoal_rmw::{Context, Node, Outcome, Publisher, Qos, Reliability};
use std::sync::Arc;

fn relay(bridge: &Arc<Context>, qos: Qos) -> (Relay, PublisherProgress) {
    let node = Node::new_remote(bridge, "far", "/", 5).expect("a node can be created");
    let mut relay = Relay::new(&node, "/t", &bytes_type(), qos).expect("a relay");
    let progress = relay.poll().expect("the context lives").pop().expect("the publisher");
    (relay, progress)
}

/// Sends samples that are too long for a slot, and returns the number of the last one.
fn send_some(publisher: &Publisher, count: usize) -> u64 {
    (0..count).fold(0, |_, _| send(publisher, [0; 1000]))
}

fn oldest((relay, progress): &(Relay, PublisherProgress), head: u64) -> u64 {
    relay.peek(progress.slot, 1..=head, &mut Vec::new()).expect("the context lives").expect("a sample").sequence
}

#[test]
fn a_publisher_keeps_what_has_not_arrived_and_counts_what_is_not_taken() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "near"), "/t", depth(1));
    let far = relay(&context(domain), depth(1));
    assert_eq!(oldest(&far, send_some(&publisher, 100)), 1);
    far.0.confirm(far.1.slot, 20, 90);
    assert_eq!(oldest(&far, send_some(&publisher, 1)), 91);
    assert_eq!(publisher.stream().lag().expect("the graph")[0].messages, Some(81));
}

#[test]
fn a_keep_all_publisher_frees_what_is_taken_although_the_relay_never_catches_up() {
    let domain = domain();
    let qos = crate::common::queues::keep_all();
    let publisher = publisher(&node(&context(domain), "near"), "/t", qos);
    let far = relay(&context(domain), qos);
    assert_eq!(oldest(&far, send_some(&publisher, 100)), 1);
    far.0.confirm(far.1.slot, 20, 90);
    assert_eq!(oldest(&far, send_some(&publisher, 1)), 21);
    far.0.confirm(far.1.slot, 100, 100);
    assert_eq!(oldest(&far, send_some(&publisher, 1)), 101);
}

#[test]
fn a_new_relay_is_behind_until_it_is_confirmed() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "near"), "/t", depth(1));
    let head = send_some(&publisher, 1);
    let (relay, progress) = relay(&context(domain), depth(1));
    let flush = || publisher.stream().flush(Some(std::time::Duration::ZERO)).expect("the context lives").0;
    assert_eq!(flush(), Outcome::TimedOut);
    relay.confirm(progress.slot, head, head);
    assert_eq!(flush(), Outcome::Ready);
}

#[test]
fn a_publisher_waits_until_its_messages_have_arrived_for_reliable_remote_subscriptions() {
    let domain = domain();
    let near = node(&context(domain), "near");
    let (publisher, _local) = (publisher(&near, "/t", depth(1)), subscription(&near, "/t", depth(1)));
    let _best_effort = relay(&context(domain), Qos { reliability: Reliability::BestEffort, ..depth(1) });
    let arrival = || publisher.wait_for_arrival(Some(std::time::Duration::ZERO)).expect("the context lives");
    send_some(&publisher, 1);
    assert_eq!(arrival(), Outcome::Ready);
    let (relay, progress) = relay(&context(domain), depth(1));
    let head = send_some(&publisher, 3);
    relay.confirm(progress.slot, 0, head - 1);
    assert_eq!(arrival(), Outcome::TimedOut);
    relay.confirm(progress.slot, 0, head);
    assert_eq!(arrival(), Outcome::Ready);
}

#[test]
fn messages_that_another_thread_replaces_have_not_arrived() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "near"), "/t", depth(1));
    let (relay, progress) = relay(&context(domain), depth(1));
    send_some(&publisher, 1);
    std::thread::scope(|scope| {
        let wait = scope.spawn(|| publisher.wait_for_arrival(Some(std::time::Duration::from_millis(200))));
        while !wait.is_finished() {
            relay.confirm(progress.slot, 0, send_some(&publisher, 1) - 1);
        }
        assert_eq!(wait.join().expect("no panic").expect("the context lives"), Outcome::TimedOut);
    });
}

#[test]
fn for_best_effort_it_keeps_the_depth() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "near"), "/t", depth(1));
    let far = relay(&context(domain), Qos { reliability: Reliability::BestEffort, ..depth(3) });
    assert_eq!(oldest(&far, send_some(&publisher, 100)), 98);
}

#[test]
fn a_backlog_outlives_its_bridge_but_not_its_subscription() {
    for (bridge_ends, expected) in [(true, 1), (false, 20)] {
        let domain = domain();
        let (publisher, bridge) = (publisher(&node(&context(domain), "near"), "/t", depth(1)), context(domain));
        let first = relay(&bridge, depth(1));
        send_some(&publisher, 10);
        if bridge_ends {
            bridge.shutdown().expect("it is no fork");
        }
        drop(first);
        let head = send_some(&publisher, 10);
        assert_eq!(oldest(&relay(&context(domain), depth(1)), head), expected);
    }
}

#[test]
fn a_stream_that_is_broken_off_ends_behind_its_samples() {
    let near = node(&context(domain()), "near");
    let (publisher, subscription) = (publisher(&near, "/t", depth(1)), subscription(&near, "/t", depth(1)));
    let event = || subscription.streams().take_event().expect("the context lives").map(|event| event.outcome);
    send(&publisher, [1]);
    publisher.as_proxy().mark_broken().expect("the context lives");
    drop(publisher);
    assert_eq!((event(), take_all(&subscription), event()), (None, vec![vec![1]], Some(Outcome::Broken)));
}

#[test]
fn a_wish_goes_with_its_subscription() {
    let domain = domain();
    let (near, bridge) = (context(domain), context(domain));
    let worker = worker(&near);
    assert_eq!(bridge.demands(), [(worker.gid(), Demand::Work)].into());
    drop(worker);
    assert!(files(domain).iter().all(|name| !name.contains("wish")), "{:?}", files(domain));
}
