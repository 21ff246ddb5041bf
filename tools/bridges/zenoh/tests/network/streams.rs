//! The wait contract between two computers: each outcome means what it means in memory.

use crate::common::queues::{LONG, Other, acknowledge, claim, keep_all, queue, worker};
use crate::common::*;
use crate::pair::{pair, until_event, until_matched, until_taken};
use crate::running::until;
use shoal_rmw::{Offered, Outcome, Publisher, Qos, Reliability, Stream};
use shoal_test_support::{patience, say};
use std::time::Duration;

#[test]
fn ends_of_days_and_of_streams_come_behind_their_messages() {
    let pair = pair(&[], &[]);
    for (name, reliability) in [("/reliable", Reliability::Reliable), ("/best_effort", Reliability::BestEffort)] {
        let (publisher, subscription) = pair.topic(name, Qos { reliability, ..depth(10) });
        send(&publisher, [1]);
        publisher.stream().end_of_day().expect("it goes on");
        send(&publisher, [2]);
        publisher.stream().finish().expect("it ends");
        drop(publisher);
        assert_eq!(until_taken(&subscription, 2), [[1], [2]]);
        assert_eq!(until_event(&subscription), (Outcome::EndOfDay, 1));
        assert_eq!(until_event(&subscription), (Outcome::EndOfStream, 2));
    }
}

#[test]
fn publishers_that_send_and_leave_at_once_lose_nothing_and_end_no_stream() {
    let pair = pair(&[], &[]);
    let (_, subscription) = pair.topic("/t", depth(100));
    for number in 0..20 {
        send(&publisher(&pair.robot.node, "/t", depth(1)), [number]);
    }
    let mut taken = until_taken(&subscription, 20).concat();
    taken.sort_unstable();
    assert_eq!(taken, (0..20).collect::<Vec<_>>());
    until("their end", || (subscription.matched_publishers().expect("the graph") == 0).then_some(()));
    assert_eq!(subscription.streams().take_event().expect("the context lives"), None);
}

/// The role of another process.
#[test]
#[ignore = "role"]
fn producer() {
    let publisher = publisher(&node(&context(parent_domain()), "producer"), "/t", depth(10));
    until_matched(&publisher, 1);
    send(&publisher, [1]);
    say("joined");
    std::io::stdin().lines().for_each(drop);
}

#[test]
fn a_stream_is_broken_when_its_producer_is_killed() {
    let pair = pair(&[], &[]);
    let (_, subscription) = pair.topic("/t", depth(10));
    Other::in_role("streams::producer", pair.robot.domain).dies();
    assert_eq!(until_taken(&subscription, 1), [[1]]);
    assert_eq!(until_event(&subscription), (Outcome::Broken, 1));
}

#[test]
fn a_stream_is_broken_when_its_link_stays_away_or_the_bridge_ends() {
    let mut pair = pair(&[], &["--patience", "1"]);
    let (publisher, subscription) = pair.topic("/t", depth(10));
    send(&publisher, [1]);
    assert_eq!(until_taken(&subscription, 1), [[1]]);
    pair.cable.pull();
    assert_eq!(until_event(&subscription), (Outcome::Broken, 1));

    pair.cable.plug_in();
    send(&publisher, [2]);
    assert_eq!(until_taken(&subscription, 1), [[2]]);
    pair.laptop.bridge.take().expect("it runs").stop();
    assert_eq!(until_event(&subscription).0, Outcome::Broken);
}

fn until_behind(publisher: &Publisher, messages: u64) {
    until("the lag", || {
        let (outcome, late) = publisher.stream().flush(Some(Duration::ZERO)).expect("the context lives");
        assert_eq!((outcome, late.is_empty()), (Outcome::TimedOut, false));
        (late.iter().map(|lag| lag.messages).eq([Some(messages)])).then_some(())
    });
}

#[test]
fn a_flush_waits_for_the_far_reader_and_says_how_far_it_is() {
    let pair = pair(&[], &[]);
    let publisher = publisher(&pair.robot.node, "/t", depth(10));
    // So the numbers differ on the two sides.
    send(&publisher, [0]);
    let [quick, slow] = [(); 2].map(|()| subscription(&pair.laptop.node, "/t", depth(10)));
    until_matched(&publisher, 2);
    for number in 1..=5 {
        send(&publisher, [number]);
    }
    until_taken(&quick, 5);
    until_behind(&publisher, 5);
    assert!(take(&slow).is_some() && take(&slow).is_some());
    until_behind(&publisher, 3);
    until_taken(&slow, 3);
    assert_eq!(publisher.stream().flush(Some(patience())).expect("the context lives").0, Outcome::Ready);
}

#[test]
fn a_flush_waits_for_history_too() {
    let pair = pair(&[], &[]);
    let publisher = publisher(&pair.robot.node, "/t", latched(10));
    send(&publisher, vec![1; 20 << 20]);
    let subscription = subscription(&pair.laptop.node, "/t", latched(10));
    until_matched(&publisher, 1);
    until("the history", || {
        until_behind(&publisher, 1);
        take(&subscription)
    });
    assert_eq!(publisher.stream().flush(Some(patience())).expect("the context lives").0, Outcome::Ready);
}

#[test]
fn credit_comes_back_when_the_far_consumer_has_consumed() {
    let pair = pair(&[], &[]);
    let (publisher, consumer) = pair.topic("/t", keep_all());
    consumer.streams().hold_credit().expect("it is lossless");
    let stream = Stream::new(&publisher, 2, 1, &[]).expect("a stream");
    let offer = |byte| stream.offer(&[byte]).expect("the context lives");
    assert_eq!([1, 2, 3].map(offer), [Offered::Sent, Offered::Sent, Offered::Full]);
    until_taken(&consumer, 2);
    pair.robot.until_counted("/t", 2);
    assert_eq!(offer(3), Offered::Full, "both have arrived, but are not consumed");
    consumer.streams().consumed(1).expect("it has two");
    until("credit", || (offer(3) == Offered::Sent).then_some(()));
    assert_eq!(offer(4), Offered::Full);
}

#[test]
fn each_item_goes_to_one_consumer_and_the_end_to_all() {
    let pair = pair(&[], &[]);
    let queue = queue(pair.robot.node.context(), LONG);
    let workers = [&pair.laptop, &pair.laptop, &pair.robot].map(|computer| worker(computer.node.context()));
    for worker in &workers {
        worker.streams().watch();
    }
    until_matched(&queue, 3);
    for number in 0..12 {
        send(&queue, [number]);
    }
    queue.stream().finish().expect("it ends");
    drop(queue);
    let (mut done, last) = until("an item", || claim(&workers[0]));
    for worker in [1, 1, 1, 2, 2, 2, 1, 1, 1, 1, 1].map(|index| &workers[index]) {
        let (body, item) = until("an item", || claim(worker));
        assert!(acknowledge(worker, &item));
        done.extend(body);
    }
    done.sort_unstable();
    assert_eq!(done, (0..12).collect::<Vec<_>>());
    assert!(workers.iter().all(|worker| worker.streams().take_event().expect("the context lives").is_none()));
    assert!(acknowledge(&workers[0], &last));
    assert_eq!(workers.map(|worker| until_event(&worker).0), [Outcome::EndOfStream; 3]);
}

#[test]
fn the_item_of_a_far_consumer_that_is_killed_passes_to_another() {
    let pair = pair(&[], &[]);
    let queue = queue(pair.robot.node.context(), LONG);
    send(&queue, [7]);
    let mut far = Other::in_role("streams::consumer", pair.laptop.domain);
    assert_eq!(far.claims(), "1");
    let near = worker(pair.robot.node.context());
    assert!(claim(&near).is_none());
    far.dies();
    assert_eq!(until("the item", || claim(&near)).0, [7]);
}

/// The role of another process.
#[test]
#[ignore = "role"]
fn consumer() {
    crate::common::queues::work_for_others();
}
