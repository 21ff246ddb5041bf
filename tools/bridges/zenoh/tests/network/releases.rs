//! A bridge refuses the bridges of other releases.

use crate::common::*;
use crate::pair::{Computer, until_matched};
use crate::peer::Peer;
use crate::running::{endpoint, until};
use shoal_bridge::format::frame::own_mark;
use shoal_rmw::{Kind, graph};
use std::os::fd::AsRawFd;
use zenoh::Wait;

fn refusal(theirs: &str) -> String {
    let own = env!("CARGO_PKG_VERSION");
    format!("it runs on rmw_shoal {theirs}, but this bridge runs on {own}. Install one release on both computers")
}

#[test]
fn a_bridge_of_another_release_is_refused_and_the_other_links_go_on() {
    for (socket, theirs) in [("zenoh", "0.6.0 or older"), ("zenoh990100", "99.1.0")] {
        let endpoint = endpoint();
        let robot = Computer::new("robot", ["--listen", &endpoint], &[]);
        let (up, viewer) = (publisher(&robot.node, "/up", depth(1)), Peer::connect(&endpoint));
        let listener = viewer.listener("/up", depth(1));
        until_matched(&up, 1);

        let folder = tempfile::tempdir().expect("a folder");
        let handle = std::fs::File::open(folder.path()).expect("it exists");
        let address = format!("unixsock-stream//proc/self/fd/{}/{socket}", handle.as_raw_fd());
        let other = Peer::open(&[&address], &[&endpoint], true);
        let tokens = other.session.liveliness().declare_subscriber("@ros2_lv/**/robot/**").history(true).wait();
        let (tokens, unheard) = (tokens.expect("a subscriber"), other.listener("/up", depth(1)));
        robot.bridge.as_ref().expect("it runs").until_said(&refusal(theirs));
        until("a second refusal", || {
            assert_eq!(up.matched_subscriptions().expect("the graph"), 1);
            robot.status().rejections.into_iter().find(|it| it.reason == refusal(theirs) && it.count > 1)
        });

        send(&up, [1]);
        assert_eq!(until("the message", || listener.bodies().pop()), [1]);
        assert!(tokens.is_empty() && unheard.bodies().is_empty(), "something has reached the other release");
    }
}

#[test]
fn the_nodes_of_another_release_behind_a_router_are_not_taken_for_rmw_zenoh_cpp() {
    let endpoint = endpoint();
    let (robot, router) = (Computer::new("robot", ["--listen", &endpoint], &[]), Peer::connect(&endpoint));
    let key = router.token(Some(7), Kind::Subscription, "/up", depth(1));
    let token = router.declare(&key.replace(&own_mark(), "shoal1"));
    let is_reported = || robot.status().obstacles.iter().any(|text| text.ends_with(&refusal("0.6.0 or older")));
    until("the refusal", || is_reported().then_some(()));
    assert!(graph::endpoints(robot.node.context(), Kind::Subscription, "/up").expect("the graph").is_empty());
    drop(token);
    until("the end of the refusal", || (!is_reported()).then_some(()));
}
