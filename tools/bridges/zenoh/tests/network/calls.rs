//! Calls between two bridges survive outages and restarts, and no request is executed twice.

use crate::common::services::{echo, request, response};
use crate::common::*;
use crate::pair::{Computer, Pair, pair, until_taken};
use crate::running::until;
use shoal_rmw::{Client, Service, ServiceInfo};
use std::sync::Arc;

const RESULT: &str = "/drive/_action/get_result";

fn until_available(client: &Client, is_available: bool) {
    until("the service", || (client.server_available().expect("the graph") == is_available).then_some(()));
}

/// A service on the robot, and its client on the laptop after a first call.
fn call_ends(pair: &Pair, name: &str) -> (Arc<Service>, Arc<Client>) {
    let (server, caller) = (service(&pair.robot.node, name), client(&pair.laptop.node, name));
    until_available(&caller, true);
    ask(&caller, 0);
    answer(&server, until_asked(&server, 0));
    assert_eq!(until_answered(&caller, 1), [0]);
    (server, caller)
}

fn ask(client: &Client, number: u8) {
    client.send(&Bytes(vec![number])).expect("sent");
}

/// Takes the next request, which has to be this one.
fn until_asked(service: &Service, number: u8) -> (u8, ServiceInfo) {
    let (body, info) = until("a request", || request(service));
    assert_eq!(body, [number]);
    (number, info)
}

fn answer(service: &Service, (number, info): (u8, ServiceInfo)) {
    service.respond(info.client, info.sequence, &Bytes(vec![number])).expect("sent");
}

/// Waits for so many different responses.
fn until_answered(client: &Client, count: usize) -> Vec<u8> {
    let mut numbers = std::collections::BTreeSet::new();
    until("the responses", || {
        numbers.extend(response(client).map(|(body, _)| body[0]));
        (numbers.len() == count).then_some(())
    });
    numbers.into_iter().collect()
}

fn until_cut_off(computer: &Computer) {
    until("the loss of the link", || computer.status().remotes.is_empty().then_some(()));
}

/// Waits until the bridge has written its checkpoint, which it does before each status.
fn until_saved(computer: &Computer) {
    for _ in 0..2 {
        let before = computer.status().time;
        until("the next status", || (computer.status().time > before).then_some(()));
    }
}

const PATIENT: [&str; 2] = ["--patience", "300"];

#[test]
fn requests_and_responses_that_meet_an_outage_arrive_once_and_in_order() {
    let pair = pair(&PATIENT, &PATIENT);
    let (server, caller) = call_ends(&pair, "/stop");
    ask(&caller, 1);
    ask(&caller, 2);
    let [answered_into_the_outage, still_running] = [1, 2].map(|number| until_asked(&server, number));
    pair.cable.swallow();
    answer(&server, answered_into_the_outage);
    ask(&caller, 3);
    until_saved(&pair.laptop);
    pair.cable.pull();
    until_cut_off(&pair.laptop);
    assert!(caller.server_available().expect("the graph"), "the service stays while the bridge waits for the link");
    ask(&caller, 4);

    pair.cable.plug_in();
    for number in [3, 4] {
        answer(&server, until_asked(&server, number));
    }
    answer(&server, still_running);
    assert_eq!(until_answered(&caller, 4), [1, 2, 3, 4]);
    assert_eq!(echo(&server), 0);
}

#[test]
fn calls_survive_the_death_of_the_bridge_of_their_client() {
    let mut pair = pair(&PATIENT, &PATIENT);
    let [(server, caller), (action, waiter)] = ["/stop", RESULT].map(|name| call_ends(&pair, name));
    ask(&caller, 1);
    ask(&waiter, 1);
    let running = until_asked(&server, 1);
    let waiting = until_asked(&action, 1);
    until_saved(&pair.laptop);
    pair.laptop.bridge = None;
    until_available(&caller, false);
    ask(&caller, 2);
    ask(&caller, 3);
    answer(&server, running);

    pair.laptop.start_bridge();
    for number in [2, 3] {
        answer(&server, until_asked(&server, number));
    }
    assert_eq!(until_answered(&caller, 3), [1, 2, 3]);
    answer(&action, waiting);
    let (result, _) = until("the result", || {
        // If the response came before the repeated request, the service is asked again.
        echo(&action);
        response(&waiter)
    });
    assert_eq!(result[0], 1);
    assert_eq!(echo(&server), 0);
}

#[test]
fn calls_that_a_killed_bridge_has_not_recorded_are_continued_or_reported() {
    let mut pair = pair(&PATIENT, &PATIENT);
    let (server, caller) = call_ends(&pair, "/stop");
    until_saved(&pair.laptop);
    // The client keeps only its last request. An outdated checkpoint stands for a kill before the next one was written.
    let folder = pair.laptop.node.context().dir();
    let name = folder.names().expect("a folder").into_iter().find(|name| name.starts_with("calls.")).expect("a file");
    let name = name.trim_end_matches(".new");
    let outdated = std::fs::read(folder.path_of(name)).expect("it can be read");
    let running = [1, 2, 3].map(|number| {
        ask(&caller, number);
        until_asked(&server, number)
    });
    pair.laptop.bridge = None;
    until_available(&caller, false);
    folder.replace(name, &outdated).expect("there is room");

    pair.laptop.start_bridge();
    let bridge = pair.laptop.bridge.as_ref().expect("it runs");
    assert_eq!(bridge.until_said(r#"2 requests to "/stop" may get no response"#), 1);
    for call in running {
        answer(&server, call);
    }
    assert_eq!(until_answered(&caller, 1), [3]);
    assert_eq!(echo(&server), 0);
}

#[test]
fn a_service_gets_the_request_for_a_result_once_while_it_has_not_answered() {
    let pair = pair(&PATIENT, &PATIENT);
    let (action, waiter) = call_ends(&pair, RESULT);
    ask(&waiter, 1);
    let waiting = until_asked(&action, 1);
    pair.cable.pull();
    until_cut_off(&pair.laptop);
    ask(&waiter, 2);

    pair.cable.plug_in();
    answer(&action, until_asked(&action, 2));
    answer(&action, waiting);
    assert_eq!(until_answered(&waiter, 2), [1, 2]);
}

#[test]
fn a_call_whose_service_has_left_during_an_outage_is_given_up_with_a_warning() {
    let pair = pair(&PATIENT, &["--patience", "300", "--link-timeout", "6"]);
    let (server, caller) = call_ends(&pair, "/stop");
    ask(&caller, 1);
    until_asked(&server, 1);
    pair.cable.pull();
    until_cut_off(&pair.laptop);
    drop(server);

    pair.cable.plug_in();
    assert_eq!(pair.laptop.bridge.as_ref().expect("it runs").until_said(r#"to "/stop" gets no response"#), 1);
}

#[test]
fn a_service_that_has_started_during_an_outage_gets_no_earlier_request() {
    for has_rebooted in [false, true] {
        let mut pair = pair(&PATIENT, &PATIENT);
        let (server, caller) = call_ends(&pair, "/dock");
        pair.cable.swallow();
        ask(&caller, 1);
        until_saved(&pair.laptop);
        pair.cable.pull();
        until_cut_off(&pair.laptop);
        ask(&caller, 2);
        drop(server);
        if has_rebooted {
            pair.robot.reboot();
        }
        let successor = service(&pair.robot.node, "/dock");

        pair.cable.plug_in();
        pair.laptop.bridge.as_ref().expect("it runs").until_said("is newer than the request");
        ask(&caller, 3);
        answer(&successor, until_asked(&successor, 3));
        assert_eq!(until_answered(&caller, 1), [3]);
    }
}

#[test]
fn a_second_service_does_not_end_the_open_call_of_the_first() {
    let pair = pair(&PATIENT, &PATIENT);
    let (first, caller) = call_ends(&pair, "/save_map");
    ask(&caller, 1);
    let running = until_asked(&first, 1);
    let second = service(&pair.robot.node, "/save_map");
    until("the second service", || {
        ask(&caller, 2);
        request(&second)
    });
    pair.cable.pull();
    until_cut_off(&pair.laptop);
    answer(&first, running);

    pair.cable.plug_in();
    assert_eq!(until_answered(&caller, 1), [1]);
    assert!(std::iter::from_fn(|| request(&second)).all(|(body, _)| body == [2]));
}

#[test]
fn a_response_beyond_the_quota_ends_its_call_with_a_warning() {
    let pair = pair(&[], &["--quota", "message=100K"]);
    for name in ["/map", RESULT] {
        let (server, caller) = call_ends(&pair, name);
        ask(&caller, 1);
        let (_, asked) = until_asked(&server, 1);
        server.respond(asked.client, asked.sequence, &Bytes(vec![1; 1 << 20])).expect("sent");
        let warning = format!("to {name:?} gets no response: the response exceeds the quota");
        assert_eq!(pair.laptop.bridge.as_ref().expect("it runs").until_said(&warning), 1);
        ask(&caller, 2);
        answer(&server, until_asked(&server, 2));
        assert_eq!(until_answered(&caller, 1), [2]);
    }
}

#[test]
fn after_the_death_of_the_bridge_of_a_service_no_request_is_executed_twice() {
    let mut pair = pair(&PATIENT, &PATIENT);
    let (server, caller) = call_ends(&pair, "/stop");
    ask(&caller, 1);
    until_asked(&server, 1);
    pair.robot.bridge = None;
    ask(&caller, 2);

    pair.robot.start_bridge();
    answer(&server, until_asked(&server, 2));
    assert_eq!(until_answered(&caller, 1), [2]);
    assert_eq!(pair.laptop.bridge.as_ref().expect("it runs").until_said("it may have been executed"), 1);
    assert_eq!(echo(&server), 0);
}

#[test]
fn after_the_death_of_the_bridge_of_an_action_only_a_listed_goal_is_accepted_and_its_cancel_is_repeated() {
    let mut pair = pair(&PATIENT, &PATIENT);
    let [(goals, sender), (cancels, canceler)] =
        ["/drive/_action/send_goal", "/drive/_action/cancel_goal"].map(|name| call_ends(&pair, name));
    let cancel = [[7; 8], [7; 8], [0; 8]].concat();
    let [_, listed] = [5, 6].map(|goal| {
        let sequence = sender.send(&Bytes(vec![goal; 16])).expect("sent");
        until("the goal", || request(&goals));
        sequence
    });
    canceler.send(&Bytes(cancel.clone())).expect("sent");
    until("the cancel", || request(&cancels));
    pair.robot.bridge = None;

    let _status = actions::list_goals(&pair.robot.node, "/drive", &[6]);
    pair.robot.start_bridge();
    let (accepted, sequence) = until("the response", || response(&sender));
    assert_eq!((accepted[0], sequence), (u8::from(true), listed));
    let (repeated, info) = until("the cancel", || request(&cancels));
    assert_eq!(repeated, cancel);
    answer(&cancels, (9, info));
    assert_eq!(until_answered(&canceler, 1), [9]);
    assert_eq!((echo(&goals), response(&sender)), (0, None));
}

#[test]
fn a_request_is_given_up_with_a_warning_when_the_link_stays_away() {
    let pair = pair(&[], &["--patience", "4"]);
    let (server, caller) = call_ends(&pair, "/drive");
    pair.cable.swallow();
    ask(&caller, 1);
    until_saved(&pair.laptop);
    pair.cable.pull();
    assert_eq!(pair.laptop.bridge.as_ref().expect("it runs").until_said("has not come back within --patience"), 1);
    until_available(&caller, false);

    pair.cable.plug_in();
    until_available(&caller, true);
    ask(&caller, 2);
    until_asked(&server, 2);
}

#[test]
fn a_node_that_subscribes_and_then_calls_gets_the_message_that_the_service_publishes() {
    let pair = pair(&[], &[]);
    let camera = publisher(&pair.robot.node, "/snapshot", depth(10));
    let (server, caller) = call_ends(&pair, "/shoot");
    for number in 1..=30 {
        let viewer = subscription(&pair.laptop.node, "/snapshot", depth(10));
        ask(&caller, number);
        let asked = loop {
            // No pause, so that the message follows the request at once.
            if let Some((body, info)) = request(&server) {
                break (body[0], info);
            }
            std::thread::yield_now();
        };
        send(&camera, [number]);
        answer(&server, asked);
        assert_eq!(until_taken(&viewer, 1), [[number]]);
    }
}
