//! Services are called from both sides, and each call is answered once.

use crate::common::services::{echo, request, response};
use crate::common::*;
use crate::pair::pair;
use crate::running::{Running, until};
use crate::scene::scene;
use shoal_rmw::Client;

fn until_available(client: &Client) {
    until("the service", || client.server_available().expect("the graph").then_some(()));
}

#[test]
fn the_domain_calls_services_of_the_network() {
    let scene = scene();
    let client = client(&node(&scene.context, "near"), "/echo");
    assert!(!client.server_available().expect("the graph"));
    let server = scene.peer.server("/echo", 7);
    until_available(&client);
    for number in 1..=20u8 {
        client.send(&Bytes(vec![number])).expect("sent");
    }
    let mut answers: Vec<_> = (1..=20).map(|_| until("an answer", || response(&client))).collect();
    answers.sort_by_key(|(_, sequence)| *sequence);
    assert_eq!(answers, (1..=20).map(|number| (vec![7, number], number.into())).collect::<Vec<_>>());
    drop(server);
    until("its end", || (!client.server_available().expect("the graph")).then_some(()));
}

#[test]
fn the_network_calls_services_of_the_domain() {
    let scene = scene();
    let _second = Running::start(scene.domain, &scene.endpoint);
    let service = service(&node(&scene.context, "near"), "/echo");
    let mut caller = scene.peer.caller("/echo");
    let calls = std::thread::spawn(move || {
        // Nobody answers before the service is known there.
        until("the first answer", || (!caller.call(&[0]).is_empty()).then_some(()));
        for number in 1..=20 {
            assert_eq!(caller.call(&[number]), [[number]], "once, with two bridges");
        }
    });
    until("the calls", || {
        echo(&service);
        calls.is_finished().then_some(())
    });
    calls.join().expect("each is answered once");
}

#[test]
fn an_answer_of_64_mib_arrives_whole() {
    let scene = scene();
    let client = client(&node(&scene.context, "near"), "/echo");
    let _server = scene.peer.server("/echo", 7);
    until_available(&client);
    client.send(&Bytes(vec![3; 64 << 20])).expect("sent");
    let (body, _) = until("the answer", || response(&client));
    assert!(body.len() == (64 << 20) + 1 && body[0] == 7 && body[1..].iter().all(|byte| *byte == 3));
}

#[test]
fn the_request_of_a_client_that_leaves_at_once_arrives() {
    let pair = pair(&[], &[]);
    let (service, client) = (service(&pair.robot.node, "/stop"), client(&pair.laptop.node, "/stop"));
    until_available(&client);
    pair.laptop.while_stopped(|| {
        client.send(&Bytes(vec![1])).expect("sent");
        drop(client);
    });
    assert_eq!(until("the request", || request(&service)).0, [1]);
}

#[test]
fn the_response_of_a_service_that_leaves_at_once_arrives() {
    let pair = pair(&[], &[]);
    let (service, client) = (service(&pair.robot.node, "/shutdown"), client(&pair.laptop.node, "/shutdown"));
    until_available(&client);
    client.send(&Bytes(vec![1])).expect("sent");
    until("the request", || service.has_data().then_some(()));
    // With the next status, the bridge has read the graph and waits. It is stopped there, so that it sees the response
    // and the end of the service together.
    let before = pair.robot.status();
    until("the next status", || (pair.robot.status().time > before.time + 1.5).then_some(()));
    pair.robot.while_stopped(|| {
        echo(&service);
        drop(service);
    });
    assert_eq!(until("the response", || response(&client)).0, [1]);
}
