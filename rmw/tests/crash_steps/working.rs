//! Work queues: a producer dies while it sends an item, or a worker dies while it claims or acknowledges one.

use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::{Outcome, Publisher, Subscription, WorkItem};

use super::scene::Scene;
use super::victim::Stage;
use crate::common::queues::{keep_all, wait_for};
use crate::common::{A_DAY, context, node, publisher, send, subscription};

/// Longer than any test.
const LEASE: Duration = Duration::from_secs(3600);

fn queue(node: &Arc<shoal_rmw::Node>) -> Arc<Publisher> {
    let publisher = publisher(node, "/t", keep_all());
    publisher.stream().make_queue(4, LEASE).expect("a queue");
    publisher
}

fn worker(node: &Arc<shoal_rmw::Node>) -> Arc<Subscription> {
    let worker = subscription(node, "/t", keep_all());
    worker.work_queue().share().expect("it is reliable and KEEP_ALL");
    worker
}

fn claim(worker: &Subscription) -> Option<WorkItem> {
    worker.work_queue().claim(&mut |_| Ok(())).expect("claiming works").map(|(_, item)| item)
}

/// A victim that sends an item, and dies while it sends the next one.
pub fn produce(stage: &Stage) {
    let context = context(stage.domain);
    let queue = queue(&node(&context, "victim"));
    stage.say("ready");
    stage.hear();
    send(&queue, [1]);
    stage.arm();
    send(&queue, [2]);
}

/// A victim that dies while it claims an item.
pub fn claim_one(stage: &Stage) {
    let context = context(stage.domain);
    let worker = worker(&node(&context, "victim"));
    stage.say("ready");
    stage.hear();
    stage.arm();
    claim(&worker);
}

/// A victim that claims an item, and dies while it acknowledges it.
pub fn acknowledge(stage: &Stage) {
    let context = context(stage.domain);
    let worker = worker(&node(&context, "victim"));
    stage.say("ready");
    stage.hear();
    let item = claim(&worker).expect("an item");
    stage.say("claimed");
    stage.hear();
    stage.arm();
    assert!(worker.work_queue().acknowledge(&item).expect("it lives"));
}

#[test]
fn an_item_whose_producer_dies_before_it_commits_it_was_never_sent() {
    let step = "claim.opened";
    let scene = Scene::new();
    let mut victim = scene.start("queue", step);
    victim.expect("ready");
    let worker = worker(&scene.node);
    worker.streams().watch();
    victim.tell("send");
    victim.dies();
    let item = claim(&worker).expect("the first one");
    assert_eq!((item.sequence, claim(&worker)), (1, None));
    assert!(worker.work_queue().acknowledge(&item).expect("it lives"));
    assert_eq!(wait_for(&scene.context, &worker, A_DAY), Outcome::Broken);
    let event = worker.streams().take_event().expect("it lives").expect("an ending");
    assert_eq!(event.last_sequence, 1);
    scene.is_clean_after_a_look(step);
}

#[test]
fn an_item_whose_worker_dies_claiming_it_is_given_on_after_the_next_look_for_the_dead() {
    let step = "claim.claimed";
    let scene = Scene::new();
    let queue = queue(&scene.node);
    let mut victim = scene.start("worker", step);
    victim.expect("ready");
    send(&queue, [1]);
    victim.tell("claim");
    victim.dies();
    let worker = worker(&scene.node);
    assert_eq!(claim(&worker), None, "nobody has looked for the dead");
    assert_eq!(wait_for(&scene.context, &worker, A_DAY), Outcome::Ready, "the wait does");
    let item = claim(&worker).expect("the dead one's");
    assert!(worker.work_queue().acknowledge(&item).expect("it lives"));
    scene.is_clean_after_a_look(step);
}

#[test]
fn the_end_of_a_queue_is_found_although_the_last_worker_dies_before_it_tells() {
    let step = "claim.acked";
    let scene = Scene::new();
    let queue = queue(&scene.node);
    let worker = worker(&scene.node);
    let mut victim = scene.start("acknowledger", step);
    victim.expect("ready");
    send(&queue, [1]);
    queue.stream().finish().expect("it finishes");
    victim.tell("claim");
    victim.expect("claimed");
    worker.streams().watch();
    assert_eq!(worker.streams().take_event().expect("it lives"), None, "it is not acknowledged");
    victim.tell("acknowledge");
    victim.dies();
    assert_eq!(wait_for(&scene.context, &worker, A_DAY), Outcome::EndOfStream);
    assert_eq!(claim(&worker), None, "it was acknowledged");
    scene.is_clean_after_a_look(step);
}
