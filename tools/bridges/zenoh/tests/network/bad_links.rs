//! Links that are lost and bridges that are killed, between two computers.

use crate::common::services::{echo, response};
use crate::common::*;
use crate::pair::{Pair, pair, until_matched, until_taken};
use crate::running::until;
use shoal_bridge_core::local::cursor::STALE_AGE;
use shoal_rmw::{JournalOptions, Publisher, Qos, Reliability};
use shoal_test_support::TempDir;

fn send_all(publisher: &Publisher, bodies: &[Vec<u8>]) {
    for body in bodies {
        send(publisher, body.clone());
    }
}

/// Sends before, during and after a fault, twice.
fn nothing_is_lost(begin: fn(&mut Pair), end: fn(&mut Pair)) {
    let mut pair = pair(&["--topic", "/*,congestion=block"], &[]);
    let topics = [("/volatile", depth(1)), ("/latched", latched(1))].map(|(name, qos)| {
        (publisher(&pair.robot.node, name, qos), subscription(&pair.laptop.node, name, Qos { depth: 1000, ..qos }))
    });
    for (publisher, subscription) in &topics {
        until_matched(publisher, 1);
        send(publisher, []);
        until_taken(subscription, 1);
    }
    // The bridge writes its checkpoint before its status.
    pair.robot.until_counted("/latched", 1);
    for round in 0..2 {
        let bodies: Vec<_> = (0..150).map(|number| [round, number].repeat(1 + usize::from(number) * 10)).collect();
        for (publisher, _) in &topics {
            send_all(publisher, &bodies[..50]);
        }
        begin(&mut pair);
        // This reaps a bridge that was killed.
        drop(context(pair.robot.domain));
        for (publisher, _) in &topics {
            send_all(publisher, &bodies[50..100]);
        }
        end(&mut pair);
        for (publisher, _) in &topics {
            send_all(publisher, &bodies[100..]);
        }
        assert!(topics.iter().all(|(_, subscription)| until_taken(subscription, 150) == bodies), "round {round}");
    }
}

#[test]
fn a_command_that_the_publishers_depth_has_replaced_does_not_reach_a_deep_subscription_after_an_outage() {
    let mut pair = pair(&[], &[]);
    let commands = publisher(&pair.robot.node, "/cmd_vel", depth(1));
    let base = subscription(&pair.laptop.node, "/cmd_vel", depth(10));
    until_matched(&commands, 1);
    send(&commands, [0]);
    until_taken(&base, 1);
    pair.robot.until_counted("/cmd_vel", 1);
    pair.robot.bridge = None;
    send_all(&commands, &[vec![1], vec![2], vec![3]]);
    let published = std::time::Instant::now();
    until("stale commands", || (published.elapsed() > STALE_AGE).then_some(()));
    pair.robot.start_bridge();
    assert_eq!(until_taken(&base, 1), [[3]]);
}

#[test]
fn reliable_topics_survive_a_link_that_swallows_them() {
    nothing_is_lost(|pair| pair.cable.swallow(), |pair| pair.cable.plug_in());
}

#[test]
fn reliable_topics_survive_the_death_of_the_sending_bridge() {
    nothing_is_lost(|pair| pair.robot.bridge = None, |pair| pair.robot.start_bridge());
}

#[test]
fn reliable_topics_survive_a_restart_of_the_sending_bridge() {
    nothing_is_lost(|pair| pair.robot.bridge.take().expect("it runs").stop(), |pair| pair.robot.start_bridge());
}

#[test]
fn reliable_topics_survive_the_death_of_the_receiving_bridge() {
    nothing_is_lost(|pair| pair.laptop.bridge = None, |pair| pair.laptop.start_bridge());
}

#[test]
fn reliable_topics_survive_the_death_of_both_bridges() {
    nothing_is_lost(
        |pair| {
            pair.robot.bridge = None;
            pair.laptop.bridge = None;
        },
        |pair| {
            pair.robot.start_bridge();
            pair.laptop.start_bridge();
        },
    );
}

#[test]
fn a_bridge_whose_domain_is_removed_serves_the_nodes_that_start_then() {
    let pair = pair(&[], &[]);
    pair.topic("/before", depth(1));
    until("the removal", || std::fs::remove_dir_all(pair.robot.node.context().dir().path()).ok());
    let publisher = publisher(&node(&context(pair.robot.domain), "new"), "/t", latched(1));
    send(&publisher, [1]);
    assert_eq!(until_taken(&subscription(&pair.laptop.node, "/t", latched(1)), 1), [[1]]);
}

#[test]
fn successive_publishers_of_a_journal_cross_in_order() {
    let folder = TempDir::on_disk();
    let pair = pair(&[], &[]);
    let (_, subscription) = pair.topic("/t", depth(10_000));
    pair.cable.pull();
    let bodies: Vec<_> = (0..3000u16).map(|number| number.to_le_bytes().to_vec()).collect();
    for of_one in bodies.chunks(1000) {
        let publisher = publisher(&pair.robot.node, "/t", latched(1));
        publisher
            .stream()
            .make_journal(&JournalOptions { folder: folder.to_path_buf(), bytes: None, age: None, sync: false })
            .expect("a journal");
        send_all(&publisher, of_one);
    }
    pair.cable.plug_in();
    assert!(until_taken(&subscription, bodies.len()) == bodies);
}

#[test]
fn both_sides_count_what_best_effort_has_lost() {
    let pair = pair(&[], &[]);
    let (publisher, subscription) = pair.topic("/t", Qos { reliability: Reliability::BestEffort, ..depth(2) });
    send(&publisher, [0]);
    until_taken(&subscription, 1);
    pair.cable.swallow();
    send_all(&publisher, &(1..=50).map(|number| vec![number]).collect::<Vec<_>>());
    pair.cable.plug_in();
    assert_eq!(until_taken(&subscription, 2), [[49], [50]]);
    let counted = [&pair.robot, &pair.laptop].map(|computer| computer.until_counted("/t", 51));
    assert_eq!(counted.map(|traffic| (traffic.messages, traffic.dropped)), [(3, 48); 2]);
}

#[test]
fn a_new_subscription_gets_no_commands_that_waited_for_an_earlier_one() {
    let pair = pair(&[], &[]);
    let (publisher, earlier) = pair.topic("/t", depth(10));
    send(&publisher, [0]);
    until_taken(&earlier, 1);
    pair.cable.pull();
    send(&publisher, [1]);
    let before = publisher.stream().lag().expect("the graph")[0].gid;
    drop(earlier);
    let new = subscription(&pair.laptop.node, "/t", depth(10));
    pair.cable.plug_in();
    until("the new one", || publisher.stream().lag().expect("the graph").into_iter().find(|lag| lag.gid != before));
    send(&publisher, [2]);
    assert_eq!(until_taken(&new, 1), [[2]]);
}

#[test]
fn the_result_of_an_action_comes_although_the_link_was_lost() {
    const RESULT: &str = "/dock/_action/get_result";
    let pair = pair(&[], &[]);
    let (service, client) = (service(&pair.robot.node, RESULT), client(&pair.laptop.node, RESULT));
    until("the service", || client.server_available().expect("the graph").then_some(()));
    client.send(&Bytes(vec![5])).expect("sent");
    until("the request", || service.has_data().then_some(()));
    pair.cable.pull();
    echo(&service);
    pair.cable.plug_in();
    let answer = until("the result", || {
        echo(&service);
        response(&client)
    });
    assert_eq!(answer, (vec![5], 1));
}
