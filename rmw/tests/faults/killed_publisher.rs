//! A publisher is killed, and a subscription joins before anybody has cleaned up.

use crate::common::queues::Other;
use crate::common::*;
use shoal_rmw::{Kind, graph};
use shoal_test_support::say;

/// A process that publishes each line that it reads, with one sample of history.
#[test]
#[ignore = "role"]
fn child() {
    let context = context(parent_domain());
    let publisher = publisher(&node(&context, "map"), "/map", latched(1));
    say("joined");
    for line in std::io::stdin().lines().map_while(Result::ok) {
        say(send(&publisher, line));
    }
}

#[test]
fn the_history_of_a_killed_publisher_is_not_read_any_more() {
    for depth in [1, 10] {
        let domain = domain();
        let reader = node(&context(domain), "s");
        let mut map = Other::in_role("killed_publisher::child", domain);
        map.ask("yesterday");
        assert_eq!(take_all(&subscription(&reader, "/map", latched(depth))), [b"yesterday"]);
        map.dies();
        let late = subscription(&reader, "/map", latched(depth));
        assert_eq!(take_all(&late).len(), 0, "from a publisher that was dead before");
        let mut map = Other::in_role("killed_publisher::child", domain);
        map.ask("today");
        assert_eq!(take_all(&late), [b"today"]);
        map.dies();
    }
}

#[test]
fn the_graph_does_not_show_a_publisher_that_was_just_killed() {
    let domain = domain();
    let context = context(domain);
    let map = Other::in_role("killed_publisher::child", domain);
    let found = || graph::endpoints(&context, Kind::Publisher, "/map").expect("it lives").len();
    assert_eq!(found(), 1);
    map.dies();
    assert_eq!(found(), 0);
}
