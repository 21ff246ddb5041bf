//! Subscriptions that die while they read.

use std::collections::BTreeSet;

use shoal_registry::Registry;
use shoal_rmw::{EventKind, Publisher, Status};

use super::scene::{Scene, options, root};
use super::victim::{Stage, Victim};
use crate::common::loans::{LARGE, body, borrower, lender};
use crate::common::{context, depth, latched, node, publisher, send, subscription, take, take_all, usage};

/// A victim that dies while it takes a sample.
pub fn subscribe(stage: &Stage) {
    let context = context(stage.domain);
    let reader = subscription(&node(&context, "victim"), "/t", depth(10));
    stage.say("ready");
    stage.hear();
    stage.arm();
    take(&reader);
}

/// A victim that dies while it takes a sample of a type that can be loaned.
pub fn borrow(stage: &Stage) {
    let context = context(stage.domain);
    let reader = borrower(&node(&context, "victim"), "/t", LARGE, depth(1));
    stage.say("ready");
    stage.hear();
    stage.arm();
    take(&reader);
}

/// A victim that stops while it destroys its subscription.
pub fn unsubscribe(stage: &Stage) {
    let context = context(stage.domain);
    let reader = subscription(&node(&context, "victim"), "/t", depth(10));
    stage.say("ready");
    stage.hear();
    stage.arm();
    drop(reader);
}

#[test]
fn the_matched_count_agrees_with_the_matched_event_before_the_peer_has_announced_its_change() {
    let scene = Scene::new();
    let mut victim = Victim::start_to_stop(&root(), scene.domain, "unsubscriber", "registry.withdraw.dying");
    let talker = publisher(&scene.node, "/t", depth(10));
    victim.expect("ready");
    assert_eq!(talker.matched_subscriptions().expect("it lives"), 1);
    victim.tell("leave");
    victim.stops();
    let status = talker.event(EventKind::Matched).take().expect("it lives");
    assert!(matches!(status, Status::Matched(matched) if matched.current == 0), "{status:?}");
    assert_eq!(talker.matched_subscriptions().expect("it lives"), 0);
    victim.dies_there();
}

const SAMPLE: usize = 1 << 20;

/// A victim that dies while it cleans up after killed processes.
pub fn reap(stage: &Stage) {
    stage.arm();
    Registry::join(&options(root(), stage.domain)).expect("the domain can be joined").sweep_now();
}

#[test]
fn who_joins_late_gets_nothing_of_a_publisher_that_is_not_in_the_graph_any_more() {
    let step = "registry.reap.dead";
    let scene = Scene::new();
    let mut talker = scene.start("publisher", step);
    talker.tell("2 8 2");
    talker.expect("ready");
    talker.tell("go on");
    talker.expect("sent");
    drop(talker);
    // This reaper dies, too. Its work stays unfinished until somebody else looks for the dead.
    scene.start("reaper", step).dies();
    assert!(scene.probe().graph().snapshot().iter().all(|slot| slot.name != "victim"), "it is not in the graph");
    let late = subscription(&scene.node, "/t", latched(10));
    assert_eq!(take_all(&late), Vec::<Vec<u8>>::new());
    assert_eq!(late.matched_publishers().expect("it lives"), 0);
    // Cleaning up after the publisher does not bring its samples to the late subscription either.
    scene.sweep_dead_processes();
    assert_eq!(take_all(&late), Vec::<Vec<u8>>::new());
    scene.is_clean_after_a_look(step);
}

#[test]
fn what_a_dead_reader_has_not_read_is_given_back_after_the_next_look_for_the_dead() {
    for step in ["drain.covered", "drain.taken"] {
        let scene = Scene::new();
        let mut victim = scene.start("subscriber", step);
        let talker = publisher(&scene.node, "/t", depth(10));
        victim.expect("ready");
        let before = usage(scene.domain);
        for _ in 0..3 {
            assert!(send(&talker, vec![1; SAMPLE]) > 0);
        }
        victim.tell("take");
        victim.dies();
        drop(talker);
        scene.collect();
        // The dead reader's own node and subscription are in the graph until somebody looks.
        assert_eq!(scene.hidden_slots(), 1, "{step}: the closed publisher counts as unread");
        let kept = usage(scene.domain) - before;
        assert!(kept >= 3 * SAMPLE as u64, "{step}: {kept} bytes are kept for the dead");
        scene.is_clean_after_a_look(step);
        let kept = usage(scene.domain) - before;
        assert!(kept < SAMPLE as u64, "{step}: {kept} bytes are kept for nobody");
    }
}

/// Sends `rounds` samples in loans, and returns the addresses of these loans.
fn send_in_loans(talker: &Publisher, rounds: usize) -> BTreeSet<usize> {
    let send_one = |number: usize| {
        let at = talker.borrow_loan().expect("memory to fill");
        // SAFETY: lent memory of LARGE bytes.
        unsafe { at.as_ptr().copy_from_nonoverlapping(body(number as u8, LARGE).as_ptr(), LARGE) };
        talker.publish_loan(at.as_ptr()).expect("a loan can be sent");
        at.addr().get()
    };
    (0..rounds).map(send_one).collect()
}

#[test]
fn a_payload_that_a_dead_reader_announced_is_used_again_after_the_next_look_for_the_dead() {
    let step = "reader.announced";
    let scene = Scene::new();
    let mut victim = scene.start("borrower", step);
    let talker = lender(&scene.node, "/t", LARGE, depth(1));
    victim.expect("ready");
    let before = usage(scene.domain);
    let read = send_in_loans(&talker, 1);
    victim.tell("take");
    victim.dies();
    let meanwhile = send_in_loans(&talker, 20);
    assert!(meanwhile.is_disjoint(&read), "the dead one's hazard stands: {read:x?} {meanwhile:x?}");
    scene.is_clean_after_a_look(step);
    let afterwards = send_in_loans(&talker, 20);
    assert!(afterwards.is_superset(&read), "writers see it no more: {read:x?} {afterwards:x?}");
    // Send until the publisher uses the memory that the dead reader had announced. When a publisher goes, it looks for
    // this memory in the hazards of all contexts, and must not find it there.
    while send_in_loans(&talker, 1) != read {}
    drop(talker);
    scene.collect();
    let kept = usage(scene.domain) - before;
    assert!(kept < LARGE as u64, "{kept} bytes are kept for a hazard of the dead");
}
