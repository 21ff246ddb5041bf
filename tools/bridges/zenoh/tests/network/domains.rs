//! Two domains, each with a bridge, as on two computers that both run rmw_shoal.

use crate::common::services::{echo, response};
use crate::common::*;
use crate::pair::until_taken;
use crate::running::{Running, endpoint, until};

#[test]
fn two_domains_share_topics_latched_messages_and_services() {
    let (robot, laptop, endpoint) = (domain(), domain(), endpoint());
    let _robot_side = Running::listen(robot, &endpoint);
    let laptop_side = Running::start(laptop, &endpoint);
    let (near, far) = (node(&context(robot), "robot"), node(&context(laptop), "laptop"));
    let map = publisher(&near, "/map", latched(2));
    for number in 1..=3_u8 {
        send(&map, [number]);
    }
    let viewer = subscription(&far, "/map", latched(2));
    assert_eq!(until_taken(&viewer, 2), [[2], [3]]);

    let (service, client) = (service(&near, "/echo"), client(&far, "/echo"));
    until("the service", || client.server_available().expect("the graph").then_some(()));
    client.send(&Bytes(vec![5])).expect("sent");
    let answer = until("the answer", || {
        echo(&service);
        response(&client)
    });
    assert_eq!(answer, (vec![5], 1));

    drop(laptop_side);
    send(&map, [4]);
    let _laptop_side = Running::start(laptop, &endpoint);
    assert_eq!(until_taken(&viewer, 1), [[4]], "what it has does not come again");
}

/// The network does not know the client yet when it asks.
#[test]
fn the_first_request_of_a_new_client_is_answered() {
    let (robot, laptop, endpoint) = (domain(), domain(), endpoint());
    let (_robot_side, _laptop_side) = (Running::listen(robot, &endpoint), Running::start(laptop, &endpoint));
    let (near, far) = (node(&context(robot), "robot"), node(&context(laptop), "laptop"));
    let service = service(&near, "/echo");
    for number in 0..10u8 {
        let client = client(&far, "/echo");
        until("the service", || client.server_available().expect("the graph").then_some(()));
        client.send(&Bytes(vec![number])).expect("sent");
        let answer = until("the answer", || {
            echo(&service);
            response(&client)
        });
        assert_eq!(answer, (vec![number], 1));
    }
}
