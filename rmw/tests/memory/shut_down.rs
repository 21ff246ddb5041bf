//! An endpoint that has shut down stays in the graph, but no other process waits for it or keeps anything for it.

use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::cdr::DecodeError;
use shoal_rmw::{Publisher, Qos, Subscription};
use shoal_test_support::domain_root;

use super::shortage::{IMAGE, SIZE, film, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::loans::{LARGE, borrower, lender, send_loan, take_loan};
use crate::common::queues::keep_all;
use crate::common::services::request;
use crate::common::*;

/// A subscription that has left three images unread, and has then shut down.
fn logger(domain: usize, camera: &Publisher, qos: Qos) -> Arc<Subscription> {
    let node = process(domain);
    let logger = subscription(&node, "/image", qos);
    film(camera, 1..=3);
    node.context().shutdown().expect("it is not forked");
    logger
}

#[test]
fn a_publisher_does_not_wait_for_a_subscription_that_has_shut_down() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", keep_all());
        let _logger = logger(domain, &camera, keep_all());
        let viewer = subscription(&process(domain), "/image", keep_all());
        for number in 4..=30 {
            film(&camera, number..=number);
            assert_eq!((numbers(&viewer), lost(&viewer)), (vec![number], 0));
        }
        assert_eq!(camera.matched_subscriptions().expect("the context lives"), 2);
    });
}

#[test]
fn an_idle_publisher_keeps_no_promise_to_a_subscription_that_has_shut_down() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", keep_all());
        let _logger = logger(domain, &camera, keep_all());
        send(&publisher(&process(domain), "/cloud", depth(1)), vec![1; SIZE - 2 * IMAGE]);
    });
}

#[test]
fn an_ended_publisher_leaves_nothing_for_a_subscription_that_has_shut_down() {
    in_small_memory(|domain| {
        let node = process(domain);
        let camera = publisher(&node, "/image", depth(10));
        let _logger = logger(domain, &camera, depth(10));
        drop(camera);
        node.context().free_unneeded_memory(Duration::ZERO);
        let free = node.context().registry().dir().space().expect("a limit").free;
        assert!(free > (SIZE - IMAGE) as u64, "{free} bytes of {} are free", domain_root().display());
    });
}

#[test]
fn a_loan_stays_unchanged_after_its_subscription_has_shut_down() {
    let domain = domain();
    let (camera, holder) = (lender(&process(domain), "/t", LARGE, depth(1)), process(domain));
    let viewer = borrower(&holder, "/t", LARGE, depth(1));
    send_loan(&camera, 1, LARGE);
    let held = take_loan(&viewer, LARGE).expect("a message");
    holder.context().shutdown().expect("it is not forked");
    for number in 2..10 {
        send_loan(&camera, number, LARGE);
    }
    assert!(!held.private && held.is_unchanged());
}

#[test]
fn a_service_stores_no_response_for_a_client_that_has_shut_down() {
    in_small_memory(|domain| {
        let (server, caller) = (service(&process(domain), "/image"), process(domain));
        let client = client(&caller, "/image");
        client.send(&Bytes(vec![1])).expect("there is room");
        let (_, asked) = request(&server).expect("a request");
        caller.context().shutdown().expect("it is not forked");
        server.respond(asked.client, asked.sequence, &Bytes(vec![1; IMAGE])).expect("the response is dropped");
        assert!(usage(domain) < IMAGE as u64, "{} bytes", usage(domain));
    });
}

#[test]
fn a_take_during_the_shutdown_counts_no_loss_for_what_the_publisher_no_longer_keeps() {
    let domain = domain();
    let (talker, node) = (publisher(&process(domain), "/t", depth(10)), process(domain));
    let listener = subscription(&node, "/t", depth(10));
    send(&talker, [0]);
    // The first message is refused, so the take goes on to those that were sent after the shutdown.
    let taken = listener.take(&mut |_| {
        if node.context().is_shut_down() {
            return Ok(());
        }
        node.context().shutdown()?;
        for number in 1..=30 {
            send(&talker, [number]);
        }
        Err(DecodeError::Encapsulation([9; 4]).into())
    });
    assert!(taken.expect("it began in time").is_some());
    assert_eq!(lost(&listener), 1, "only the refused message");
}
