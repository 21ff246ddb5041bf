//! Requests and responses leave room for others. Each test has a file system with room for ten images.

use shoal_rmw::{Client, Service};

use super::shortage::{IMAGE, SIZE, in_small_memory, process};
use crate::common::queues::keep_all;
use crate::common::services::{echo, request, response};
use crate::common::*;
use crate::services::keep_all::{pair, requests, responses, until_timeout};

fn call(client: &Client, service: &Service, body: Vec<u8>) {
    client.send(&Bytes(vec![1])).expect("there is room");
    let (_, asked) = request(service).expect("a request");
    service.respond(asked.client, asked.sequence, &Bytes(body)).expect("there is room");
}

#[test]
fn a_service_keeps_no_image_that_its_client_has_read() {
    in_small_memory(|domain| {
        let (server, robot) = (service(&process(domain), "/image"), process(domain));
        let (slow, clients) = (client(&robot, "/image"), [(); 20].map(|()| client(&robot, "/image")));
        call(&slow, &server, vec![99; IMAGE]);
        for (number, client) in (0..).zip(&clients) {
            call(client, &server, vec![number; IMAGE]);
            assert!(response(client).is_some_and(|(body, _)| body == vec![number; IMAGE]));
        }
        assert!(usage(domain) < 3 * IMAGE as u64, "{} bytes", usage(domain));
        assert!(response(&slow).is_some_and(|(body, _)| body == vec![99; IMAGE]), "an unread response stays");
    });
}

#[test]
fn requests_for_a_service_that_never_takes_leave_room_for_a_camera() {
    const REQUEST: usize = IMAGE / 4;
    /// How many requests a publisher's share would hold.
    const SHARE: usize = SIZE * 3 / 8 / REQUEST;
    in_small_memory(|domain| {
        let (server, caller) = (service(&process(domain), "/detect"), client(&process(domain), "/detect"));
        let ask = |number| assert!(caller.send(&Bytes(vec![number; REQUEST])).is_ok(), "request {number}");
        (1..=28).for_each(ask);
        assert_eq!(std::iter::from_fn(|| request(&server)).count(), 28);
        logged::listen();
        (1..=100).for_each(ask);
        send(&publisher(&process(domain), "/image", depth(5)), vec![1; SIZE / 8]);
        let kept: Vec<u8> = std::iter::from_fn(|| request(&server)).map(|(body, _)| body[0]).collect();
        assert!(kept.len() > SHARE && Vec::from_iter(1..=100).ends_with(&kept), "{kept:?}");
        let said = |text: &str| logged::said().iter().filter(|line| line.contains(text)).count();
        assert_eq!((said("a client of /detect drops"), said("the server of /detect has lost")), (1, 1));
        ask(1);
        assert_eq!(echo(&server), 1);
    });
}

/// Publishes more images than the file system holds, to a subscription that takes none.
fn fill_memory(domain: usize) {
    let _stalled = subscription(&process(domain), "/image", depth(8));
    let camera = publisher(&process(domain), "/image", depth(1));
    for _ in 0..2 * SIZE / IMAGE {
        send(&camera, vec![1; IMAGE]);
    }
}

#[test]
fn large_keep_all_requests_are_kept_or_refused() {
    in_small_memory(|domain| {
        let (server, caller) = pair(domain, keep_all());
        let sent = until_timeout(|_| caller.send(&Bytes(vec![1; IMAGE / 4])));
        fill_memory(domain);
        assert!(sent > 4 && requests(&server).eq(1..=sent), "{sent}");
    });
}

#[test]
fn large_keep_all_responses_are_kept_or_refused() {
    in_small_memory(|domain| {
        let (server, caller) = pair(domain, keep_all());
        caller.send(&Bytes(vec![1])).expect("there is room");
        let gid = request(&server).expect("a request").1.client;
        let sent = until_timeout(|number| server.respond(gid, number, &Bytes(vec![1; IMAGE / 4])));
        fill_memory(domain);
        assert!(sent > 4 && responses(&caller).take(2).eq(1..=2), "{sent}");
        server.respond(gid, sent + 1, &Bytes(vec![1; IMAGE / 4])).expect("the client has made room");
        assert!(responses(&caller).eq(3..=sent + 1));
    });
}
