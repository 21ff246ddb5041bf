//! Who frees the memory of a publisher, and when.

use std::time::Duration;

use shoal_rmw::{Kind, Outcome, graph, wait};
use shoal_test_support::until;

use crate::common::*;

const MIB: usize = 1 << 20;

#[test]
fn a_latched_map_takes_the_memory_of_two_maps_however_often_it_is_sent() {
    let domain = domain();
    let map = publisher(&node(&context(domain), "n"), "/map", latched(1));
    for more in 0..6 {
        send(&map, vec![1; 6_000_000 + more * 10_000]);
        assert!(usage(domain) < 13 * MIB as u64, "{} bytes", usage(domain));
    }
}

#[test]
fn publishing_and_waiting_free_no_memory_of_other_publishers() {
    let domain = domain();
    let context = context(domain);
    let (robot, far) = (node(&context, "robot"), node(&crate::common::context(domain), "far"));
    let [command, scan] = ["/command", "/scan"].map(|topic| publisher(&robot, topic, depth(10)));
    let viewer = subscription(&far, "/scan", depth(10));
    send(&command, [1]);
    for _ in 0..4 {
        assert!(send(&scan, vec![1; 100_000]) > 0);
    }
    drop(scan);
    assert_eq!(take_all(&viewer).len(), 4);
    let before = usage(domain);
    send(&command, [2]);
    assert_eq!(wait(&context, &[], &mut [], Some(Duration::ZERO)).expect("it lives"), Outcome::TimedOut);
    assert_eq!(usage(domain), before);
    graph::endpoints(&context, Kind::Publisher, "/scan").expect("it lives");
    assert!(usage(domain) + 400_000 < before, "a graph query frees it: {} of {before} bytes", usage(domain));
}

#[test]
fn the_images_of_a_destroyed_camera_are_freed_once_they_are_read_though_its_node_does_nothing() {
    let domain = domain();
    let robot = node(&context(domain), "robot");
    let viewer = subscription(&node(&context(domain), "viewer"), "/image", depth(10));
    let camera = publisher(&robot, "/image", depth(10));
    for _ in 0..4 {
        assert!(send(&camera, vec![1; MIB]) > 0);
    }
    drop(camera);
    assert_eq!(take_all(&viewer).len(), 4);
    until("the images to be freed", || usage(domain) < MIB as u64);
}

#[test]
fn the_slots_of_a_long_queue_are_freed_after_their_publisher() {
    let domain = domain();
    let robot = node(&context(domain), "robot");
    let recorder = subscription(&robot, "/text", depth(20_000));
    let talker = publisher(&robot, "/text", depth(1));
    for _ in 0..20_000 {
        assert!(send(&talker, [1]) > 0);
    }
    drop((recorder, talker));
    until("the slots to be freed", || usage(domain) < MIB as u64);
}
