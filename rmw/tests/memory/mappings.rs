//! A subscription that does not run keeps no memory of a publisher that has gone, although it still maps its files.

use std::sync::Arc;

use shoal_rmw::{Node, Subscription};
use shoal_test_support::{listen, say};

use super::shortage::{SIZE, in_small_memory, process};
use crate::common::loans::{body, borrower, lender, read, send_loan, take_loan};
use crate::common::*;

/// Fits into the file system only once.
const CLOUD: usize = SIZE * 5 / 8;

fn viewer_of_one_cloud(domain: usize, publish: impl FnOnce()) -> Arc<Subscription> {
    let viewer = subscription(&process(domain), "/cloud", depth(5));
    publish();
    assert_eq!(take_all(&viewer).len(), 1);
    viewer
}

fn send_another_cloud(node: &Arc<Node>) {
    send(&publisher(node, "/other", depth(5)), vec![2; CLOUD]);
}

#[test]
#[ignore = "role"]
fn lidar() {
    let lidar = publisher(&process(parent_domain()), "/cloud", depth(5));
    say("joined");
    listen();
    send(&lidar, vec![1; CLOUD]);
    say("sent");
    listen();
}

#[test]
fn the_memory_of_a_killed_publisher_is_free() {
    in_small_memory(|domain| {
        let mut lidar = start_child("mappings::lidar", domain);
        lidar.hears("joined");
        let _viewer = viewer_of_one_cloud(domain, || assert_eq!(lidar.ask(""), "sent"));
        lidar.kill();
        send_another_cloud(&process(domain));
    });
}

/// That is the order after Ctrl-C.
#[test]
fn the_memory_of_a_context_that_is_shut_down_before_its_publisher_is_free() {
    in_small_memory(|domain| {
        let node = process(domain);
        let lidar = publisher(&node, "/cloud", depth(5));
        let _viewer = viewer_of_one_cloud(domain, || assert_eq!(send(&lidar, vec![1; CLOUD]), 1));
        node.context().shutdown().expect("it lives");
        drop((lidar, node));
        send_another_cloud(&process(domain));
    });
}

#[test]
fn the_memory_of_a_context_whose_message_was_read_after_its_shutdown_is_free() {
    in_small_memory(|domain| {
        let node = process(domain);
        let lidar = publisher(&node, "/cloud", depth(5));
        let _viewer = viewer_of_one_cloud(domain, || {
            send(&lidar, vec![1; CLOUD]);
            node.context().shutdown().expect("it lives");
        });
        drop((lidar, node));
        send_another_cloud(&process(domain));
    });
}

#[test]
fn messages_on_loan_keep_their_content_after_the_shutdown_of_their_publisher() {
    const IMAGE: usize = 1 << 20;
    let domain = domain();
    let [sender, writer] = [process(domain), process(domain)];
    let viewer = borrower(&process(domain), "/image", IMAGE, depth(1));
    let [sent, unsent] = [&sender, &writer].map(|node| lender(node, "/image", IMAGE, depth(1)));
    send_loan(&sent, 1, IMAGE);
    let held = take_loan(&viewer, IMAGE).expect("the image");
    let lent = unsent.borrow_loan().expect("there is room");
    // SAFETY: lent memory of this size.
    unsafe { lent.as_ptr().copy_from_nonoverlapping(body(2, IMAGE).as_ptr(), IMAGE) };
    for node in &[sender, writer] {
        node.context().shutdown().expect("it lives");
    }
    assert!(!held.private && held.is_unchanged());
    assert!(read(lent.as_ptr(), IMAGE) == body(2, IMAGE));
}
