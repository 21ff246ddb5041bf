//! Publishers that die or stop inside a long publish, and subscriptions that die while they read ahead.

use std::sync::mpsc::channel;

use shoal_rmw::{Waitable, wait};
use shoal_test_support::{Rng, patience, rounds, sized, until};

use super::scene::{Scene, root};
use super::victim::{Stage, Victim};
use crate::common::frames::{Frame, MIB, can_read_ahead, read_ahead};
use crate::common::{context, depth, node, publisher, subscription, usage};

const BLOCKS: u32 = 16;
/// The number of a frame that follows all that a victim has published before its step.
const MARK: u64 = 1 << 40;
const LAST: u64 = MARK + 1;

/// A victim that publishes frames, one after the other is taken, until a subscription is invited to one. It says
/// nothing before that. Its frames have the number 0.
pub fn film(stage: &Stage) {
    let camera = publisher(&node(&context(stage.domain), "victim"), "/t", depth(10));
    stage.arm();
    while !Frame::new(0, MIB).publish_with_pause(&camera, MIB, || ()) {
        until("the frame is taken", || camera.audience().expect("it lives").members.iter().all(|it| !it.has_unread));
    }
    stage.say("invited");
    stage.hear();
}

/// A victim that takes one frame, and dies while it reads the next one ahead.
pub fn watch(stage: &Stage) {
    let context = context(stage.domain);
    let viewer = subscription(&node(&context, "victim"), "/t", depth(1));
    stage.say("ready");
    stage.hear();
    Frame::empty().take(&viewer).expect("a frame");
    stage.say("taken");
    stage.hear();
    stage.arm();
    read_ahead(&context, &viewer);
}

/// The other publisher's frame has to arrive while the victim is still stopped. `SHOAL_ROUNDS` sets how many victims
/// there are.
#[test]
fn a_publisher_that_dies_or_stops_inside_a_long_publish_delivers_nothing_and_delays_no_other() {
    if !can_read_ahead() {
        return;
    }
    let (scene, mut random) = (Scene::new(), Rng::with_seed(1));
    let other = publisher(&scene.node, "/t", depth(10));
    let viewer = subscription(&scene.node, "/t", depth(10));
    let (tell, arrivals) = channel();
    let next = || arrivals.recv_timeout(patience()).expect("a frame arrives");
    let context = scene.context.clone();
    let thread = std::thread::spawn(move || {
        let mut newest = 0;
        while newest != LAST {
            wait(&context, &[Waitable::Subscription(&viewer)], &mut [false], None).expect("waiting works");
            let mut frame = Frame::empty();
            if frame.take(&viewer).is_some() {
                newest = frame.number;
                tell.send(newest).expect("the test listens");
            }
        }
    });
    for number in 1..=rounds(sized(12, 60)) {
        crate::common::watchdog();
        let (step, pass) =
            if number % 4 == 0 { ("ahead.opened", 1) } else { ("ahead.advanced", random.u32(1..=BLOCKS)) };
        let mut victim = Victim::start_to_stop_at(&root(), scene.domain, "camera", step, pass);
        victim.stops();
        other.publish(&Frame::new(MARK, 1)).expect("publishing works");
        while next() != MARK {}
        let send = |number| {
            other.publish(&Frame::new(number, MIB).paced(&|_| true)).expect("publishing works");
            assert_eq!(next(), number, "{step}:{pass}");
        };
        send(2 * number);
        if random.bool() {
            victim.dies_there();
        } else {
            victim.goes_on();
            victim.expect("invited");
            assert_eq!(next(), 0, "{step}:{pass}");
            drop(victim);
        }
        send(2 * number + 1);
    }
    other.publish(&Frame::new(LAST, 1)).expect("publishing works");
    thread.join().expect("each frame is intact");
    drop(other);
    scene.is_clean_after_a_look("ahead.advanced");
}

#[test]
fn the_chunk_of_a_subscription_that_dies_while_it_reads_ahead_is_used_again() {
    if !can_read_ahead() {
        return;
    }
    let (scene, step) = (Scene::new(), "ahead.copied");
    let mut victim = Victim::start_to_stop(&root(), scene.domain, "viewer", step);
    let camera = publisher(&scene.node, "/t", depth(1));
    victim.expect("ready");
    camera.publish(&Frame::new(1, MIB)).expect("publishing works");
    victim.tell("");
    victim.expect("taken");
    let victim = std::cell::RefCell::new(victim);
    let stop = || {
        victim.borrow().tell("");
        victim.borrow_mut().stops();
    };
    assert!(Frame::new(2, MIB).publish_with_pause(&camera, MIB / 2, stop));
    let send = |frames| (0..frames).for_each(|_| _ = camera.publish(&Frame::new(3, MIB)).expect("publishing works"));
    send(5);
    let while_stopped = usage(scene.domain);
    victim.into_inner().dies_there();
    scene.sweep_dead_processes();
    send(20);
    assert!(usage(scene.domain) <= while_stopped, "{step}");
    drop(camera);
    scene.is_clean(step);
}
