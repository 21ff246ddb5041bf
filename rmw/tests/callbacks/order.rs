//! Callbacks report messages, requests and responses in the order in which one thread has sent them.

use std::sync::mpsc::channel;
use std::sync::{Arc, Barrier};

use shoal_rmw::Callback;
use shoal_test_support::{Rng, patience, sized};

use crate::common::callbacks::set;
use crate::common::services::echo;
use crate::common::*;

const BURST: usize = 400;
const TOPICS: usize = 2;
const RESPONSE: usize = TOPICS;
const REQUEST: usize = TOPICS + 1;

#[test]
fn reports_have_the_order_of_sending() {
    check_order(false);
}

/// The sender makes some calls itself, and leaves others to the callback thread.
#[test]
fn reports_of_what_a_context_sends_to_itself_have_the_order_of_sending() {
    check_order(true);
}

/// The callback thread is held up for the first part of each burst, and races with the rest.
fn check_order(is_same_context: bool) {
    let domain = domain();
    let (here, other) = (node(&context(domain), "here"), node(&context(domain), "other"));
    let there = if is_same_context { here.clone() } else { other.clone() };
    let (tell, reports) = channel();
    let callback = |entity: usize| -> Option<Callback> {
        let tell = tell.clone();
        Some(Arc::new(move |count| (0..count).for_each(|_| tell.send(entity).expect("the test listens"))))
    };
    let (blocker, blocked) = (publisher(&other, "/block", depth(1)), subscription(&here, "/block", depth(1)));
    let barrier = Arc::new(Barrier::new(2));
    let theirs = barrier.clone();
    set(&blocked, Some(Arc::new(move |_| (0..2).for_each(|_| _ = theirs.wait()))));
    let topic = |index| format!("/t{index}");
    let publishers: Vec<_> = (0..TOPICS).map(|index| publisher(&there, &topic(index), depth(BURST as u32))).collect();
    let subscriptions: Vec<_> =
        (0..TOPICS).map(|index| subscription(&here, &topic(index), depth(BURST as u32))).collect();
    let (own_client, their_service) = (client(&here, "/goal"), service(&there, "/goal"));
    let (own_service, their_client) = (service(&here, "/other"), client(&there, "/other"));
    for (index, subscription) in subscriptions.iter().enumerate() {
        set(subscription, callback(index));
    }
    own_client.on_new_response(callback(RESPONSE)).expect("a callback can be set");
    own_service.on_new_request(callback(REQUEST)).expect("a callback can be set");
    let mut random = Rng::with_seed(1);
    for round in 0..sized(300, 1500) {
        let sent: Vec<usize> = (0..random.usize(2..BURST)).map(|_| random.usize(..=REQUEST)).collect();
        let release = random.usize(..sent.len());
        send(&blocker, *b"x");
        barrier.wait();
        for (index, entity) in sent.iter().enumerate() {
            if index == release {
                barrier.wait();
            }
            match *entity {
                RESPONSE => {
                    own_client.send(&Bytes(vec![])).expect("sending works");
                    assert_eq!(echo(&their_service), 1);
                }
                REQUEST => _ = their_client.send(&Bytes(vec![])).expect("sending works"),
                topic => _ = send(&publishers[topic], *b"x"),
            }
        }
        let reported: Vec<_> = sent.iter().map(|_| reports.recv_timeout(patience()).expect("a report")).collect();
        assert_eq!(reported, sent, "round {round}");
        for subscription in &subscriptions {
            take_all(subscription);
        }
        while own_client.take(&mut |_| Ok(())).expect("taking works").is_some() {}
        while own_service.take(&mut |_| Ok(())).expect("taking works").is_some() {}
    }
}

/// A camera, a detector, and a node that subscribes to both. On one CPU, waking the detector often preempts the camera
/// before the camera has woken that node.
#[test]
fn a_message_is_reported_before_the_answer_of_another_subscriber() {
    bind_to_one_cpu();
    let domain = domain();
    let [detector, viewer, camera] = ["detector", "viewer", "camera"].map(|name| node(&context(domain), name));
    let (images, detections) = (publisher(&camera, "/image", depth(1)), publisher(&detector, "/found", depth(1)));
    let detected = subscription(&detector, "/image", depth(1));
    let (name_thread, detector_thread) = channel();
    let answer = move |_| {
        send(&detections, *b"x");
        name_thread.send(this_thread()).expect("the test listens");
    };
    set(&detected, Some(Arc::new(answer)));
    let (tell, reports) = channel();
    let _viewed = ["/image", "/found"].map(|topic| {
        let (viewed, tell) = (subscription(&viewer, topic, depth(1)), tell.clone());
        set(&viewed, Some(Arc::new(move |_| tell.send(topic).expect("the test listens"))));
        viewed
    });
    for round in 0..sized(200, 2000) {
        send(&images, *b"x");
        let order = [(); 2].map(|()| reports.recv_timeout(patience()).expect("a report"));
        // A detector that is still awake, as at the start, may find the image before the camera has marked the viewer.
        assert!(round == 0 || order == ["/image", "/found"], "round {round}: {order:?}");
        until_it_sleeps(detector_thread.recv_timeout(patience()).expect("the detector has answered"));
    }
}
