//! Old commands do not drive a robot, and a watchdog notices a silent link.

use crate::cable::Cable;
use crate::common::periods::{with_growing_period, within};
use crate::common::*;
use crate::pair::{Computer, Pair, pair, until_matched, until_taken};
use crate::running::{endpoint, until};
use shoal_rmw::{EventKind, Liveliness, Publisher, Qos, Reliability, Status, Subscription, Waitable, wait};
use std::time::Duration;

const SECOND: i64 = 1_000_000_000;

/// Longer than the lifespans here, and than a frame may take. Shorter than the link timeout.
const OUTAGE: Duration = Duration::from_secs(4);

/// Sends 1 into a link that holds it, and then what `meanwhile` sends.
fn outage(pair: &Pair, publishers: &[&Publisher], meanwhile: impl Fn(&Publisher)) {
    let (held, before) = (pair.cable.hold(), pair.cable.bytes());
    for publisher in publishers {
        send(publisher, [1]);
    }
    until("a frame in the link", || (pair.cable.bytes() > before).then_some(()));
    std::thread::sleep(OUTAGE);
    for publisher in publishers {
        meanwhile(publisher);
    }
    drop(held);
}

/// Sends this byte until it arrives, and returns what came before it.
fn until_fresh(publisher: &Publisher, subscription: &Subscription, byte: u8) -> Vec<u8> {
    let mut taken = Vec::new();
    until("a fresh message", || {
        send(publisher, [byte]);
        taken.extend(take_all(subscription).concat());
        taken.contains(&byte).then_some(())
    });
    taken.retain(|other| *other != byte && *other != 0);
    taken
}

#[test]
fn what_sat_in_an_outage_arrives_only_if_nothing_has_replaced_it() {
    let pair = pair(&[], &[]);
    let topics = [("/shallow", 1), ("/deep", 10)].map(|(name, kept)| pair.topic(name, depth(kept)));
    for (publisher, subscription) in &topics {
        send(publisher, [0]);
        until_taken(subscription, 1);
    }
    outage(&pair, &[&topics[0].0, &topics[1].0], |publisher| {
        for byte in 2..=4 {
            send(publisher, [byte]);
        }
    });
    assert_eq!(until_taken(&topics[1].1, 4).concat(), [1, 2, 3, 4]);
    assert_eq!(until_taken(&topics[0].1, 1), [[4]]);
    // A subscription of depth 1 would hide an old message that came just before the new one.
    let counted = pair.laptop.until_counted("/shallow", 5);
    assert_eq!((counted.messages, counted.dropped), (2, 3));
}

#[test]
fn lifespan_and_max_age_are_checked_on_arrival() {
    let robot = ["--topic", "/*,congestion=block", "--topic", "/by_sender,max-age=2"];
    let pair = pair(&robot, &["--topic", "/by_receiver,max-age=2"]);
    let mortal = Qos { lifespan: 2 * SECOND, ..depth(1000) };
    let topics =
        [("/mortal", mortal), ("/by_sender", depth(1000)), ("/by_receiver", depth(1000)), ("/other", depth(1000))];
    let topics = topics.map(|(name, qos)| pair.topic(name, qos));
    for (publisher, subscription) in &topics {
        until_fresh(publisher, subscription, 0);
    }
    outage(&pair, &topics.each_ref().map(|(publisher, _)| &**publisher), |_| ());
    let old = topics.map(|(publisher, subscription)| until_fresh(&publisher, &subscription, 2));
    assert_eq!(old, [vec![], vec![], vec![], vec![1]]);
}

#[test]
fn the_lifespan_of_a_subscription_includes_an_outage() {
    let pair = pair(&["--topic", "/*,congestion=block"], &[]);
    let commands = publisher(&pair.robot.node, "/t", depth(1000));
    let mortal = subscription(&pair.laptop.node, "/t", Qos { lifespan: 2 * SECOND, ..depth(1000) });
    until_matched(&commands, 1);
    until_fresh(&commands, &mortal, 0);
    outage(&pair, &[&*commands], |_| ());
    assert_eq!(until_fresh(&commands, &mortal, 2), [0; 0]);
}

#[test]
fn a_lifespan_counts_from_the_publisher_and_not_from_the_arrival() {
    with_growing_period(Duration::from_secs(4), |lifespan| {
        let pair = pair(&[], &[]);
        let qos = Qos { lifespan: lifespan.as_nanos() as i64, ..latched(1) };
        let map = publisher(&pair.robot.node, "/map", qos);
        // The message crosses in the third quarter of its lifespan, and the subscription takes it too late.
        let slow = within(lifespan * 3 / 4, || {
            send(&map, [1]);
            std::thread::sleep(lifespan / 2);
            let slow = subscription(&pair.laptop.node, "/map", qos);
            wait(slow.context(), &[Waitable::Subscription(&slow)], &mut [false], Some(lifespan / 4))
                .expect("waiting works");
            slow
        })?;
        std::thread::sleep(lifespan * 3 / 4);
        assert_eq!(take_all(&slow).concat(), [0; 0]);
        assert_eq!(until_fresh(&map, &slow, 2), [0; 0]);
        Some(())
    });
}

fn until_alive(subscription: &Subscription, alive: u64, mut meanwhile: impl FnMut()) {
    until("the liveliness", || {
        meanwhile();
        let status = subscription.event(EventKind::Liveliness).take().expect("the context lives");
        matches!(status, Status::Liveliness(status) if (status.alive, status.not_alive) == (alive, 1 - alive))
            .then_some(())
    });
}

#[test]
fn a_lease_ends_when_the_link_is_silent_and_assertions_cross() {
    // So only a lease can end within the time of the test.
    let options = ["--link-timeout", "600"];
    let pair = pair(&options, &options);
    let automatic = Qos { lease: SECOND, ..depth(1) };
    let (_publisher, watchdog) = pair.topic("/automatic", automatic);
    let (manual, listener) = pair.topic("/manual", Qos { liveliness: Liveliness::ManualByTopic, ..automatic });
    let assert = || manual.assert_liveliness().expect("the context lives");
    until_alive(&listener, 1, assert);
    until_alive(&listener, 0, || ());
    until_alive(&watchdog, 1, || ());

    let held = pair.cable.hold();
    until_alive(&watchdog, 0, || ());
    drop(held);
    until_alive(&watchdog, 1, || ());
    until_alive(&listener, 1, assert);
}

#[test]
fn best_effort_arrives_over_udp_while_tcp_is_held_up() {
    let (endpoint, options) = (endpoint(), ["--link-timeout", "600"]);
    let (robot, cable) = (Computer::new("robot", ["--listen", &endpoint], &options), Cable::with_udp(&endpoint));
    let laptop = Computer::new("laptop", ["--connect", &cable.endpoint], &options);
    let qos = Qos { reliability: Reliability::BestEffort, ..depth(10) };
    for (from, to, name) in [(&robot, &laptop, "/scan"), (&laptop, &robot, "/joy")] {
        let (publisher, subscription) = (publisher(&from.node, name, qos), subscription(&to.node, name, qos));
        until_matched(&publisher, 1);
        let mut number = 0_u64;
        // On a busy machine the feed may be waiting for TCP just when that is held. So each try holds it only briefly.
        until("a message while TCP is held", || {
            send(&publisher, [0]);
            let _held = cable.hold();
            number += 1;
            let body = number.to_le_bytes().repeat(400);
            send(&publisher, body.clone());
            (0..20).find(|_| {
                std::thread::sleep(Duration::from_millis(5));
                take_all(&subscription).contains(&body)
            })
        });
        until("the status", || from.status().links.pop().filter(|link| link.datagrams));
    }
}

#[test]
fn commands_and_images_return_before_tcp_does_after_a_dropout_behind_a_hub() {
    let (endpoint, options) = (endpoint(), ["--link-timeout", "600"]);
    let (_hub, cable) = (Computer::new("hub", ["--listen", &endpoint], &options), Cable::with_udp(&endpoint));
    let robot = Computer::new("robot", ["--connect", &cable.endpoint], &options);
    let laptop = Computer::new("laptop", ["--connect", &endpoint], &options);
    let streams = [(&laptop, &robot, "/cmd_vel", 50), (&robot, &laptop, "/image", 30_000)];
    let streams = streams.map(|(from, to, name, length)| {
        (publisher(&from.node, name, depth(1)), subscription(&to.node, name, depth(1)), length)
    });
    let until_both_arrive = |byte: u8| {
        for (publisher, subscription, length) in &streams {
            let body = vec![byte; *length];
            until("a new message", || {
                send(publisher, body.clone());
                take_all(subscription).contains(&body).then_some(())
            });
        }
    };
    until("UDP on both links", || {
        until_both_arrive(0);
        [&robot, &laptop].iter().all(|it| it.status().links.iter().any(|link| link.datagrams)).then_some(())
    });

    cable.lose_datagrams(60);
    let held = cable.hold();
    until_both_arrive(1);
    drop(held);
    until_both_arrive(2);
}

#[test]
fn a_deadline_is_missed_when_the_link_is_silent() {
    let pair = pair(&[], &[]);
    let (publisher, subscription) = pair.topic("/t", Qos { deadline: SECOND / 5, ..depth(1) });
    let missed = || match subscription.event(EventKind::DeadlineMissed).take().expect("the context lives") {
        Status::Counted(totals) => totals.total,
        other => panic!("{other:?}"),
    };
    until_fresh(&publisher, &subscription, 0);
    let (_held, before) = (pair.cable.hold(), missed());
    until("the deadline", || {
        send(&publisher, [1]);
        (missed() > before + 1).then_some(())
    });
}
