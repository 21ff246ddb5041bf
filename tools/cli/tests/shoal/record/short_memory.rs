//! `shoal play` in a small file system: each message arrives, or the player reports its loss.

use super::robot::{Number, Robot, number, publish};
use super::written::{self, Mode, five};
use mcap::records::MessageHeader;
use nix::sys::signal::Signal;
use serde_json::Value;
use shoal_rmw::{Context, ContextOptions, History, Node, Publisher, Qos, Subscription, Waitable, wait};
use shoal_test_support::{Process, domain_root, mount, privileged, until};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

const FRAME: usize = 2 << 20;

/// Runs a test with a domain in a file system that holds 16 frames.
fn in_small_memory(test: impl FnOnce(&Robot)) {
    privileged(|| {
        mount("tmpfs", domain_root(), 0, &format!("size={}", 16 * FRAME)).expect("a small file system");
        test(&Robot::new());
    });
}

/// A node in a context of its own.
pub fn node(robot: &Robot, name: &str) -> Arc<Node> {
    let options = ContextOptions::new(robot.domain);
    Node::new(&Context::new(options).expect("the domain can be joined"), name, "/").expect("a node")
}

/// Calls `callback` for each message of the topic, until `is_over` is set.
pub fn spin(node: &Arc<Node>, topic: &str, is_over: &AtomicBool, callback: impl Fn()) {
    let subscription = Subscription::new(node, topic, number(), Qos::default(), Default::default());
    let subscription = subscription.expect("a subscription");
    while !is_over.load(Ordering::Relaxed) {
        let items = [Waitable::Subscription(&subscription)];
        let mut ready = [false];
        wait(node.context(), &items, &mut ready, Some(Duration::from_millis(200))).expect("it can wait");
        if ready[0] && subscription.take_serialized(&mut Vec::new()).expect("it can take").is_some() {
            callback();
        }
    }
}

/// Plays five triggers in lock-step. `/rig` answers each with `burst` frames. Returns the player's status and output,
/// and how many frames `/stitcher` has got.
fn play_bursts(robot: &Robot, burst: u64) -> (Option<i32>, String, u64) {
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/trigger"));
    let (rig, stitcher) = (node(robot, "rig"), node(robot, "stitcher"));
    let camera = Publisher::new(&rig, "/frames", number(), Qos::default()).expect("a publisher");
    let (is_over, frames) = (AtomicBool::new(false), AtomicU64::new(0));
    let film = || {
        for frame in 0..burst {
            camera.publish(&Number(frame, FRAME)).expect("publishing works");
        }
    };
    let (status, said) = std::thread::scope(|scope| {
        scope.spawn(|| spin(&rig, "/trigger", &is_over, film));
        scope.spawn(|| spin(&stitcher, "/frames", &is_over, || _ = frames.fetch_add(1, Ordering::Relaxed)));
        let ended = robot.run(&["play", "x.mcap", "--lock-step", "--json", "--wait-for", "rig", "stitcher"]);
        is_over.store(true, Ordering::Relaxed);
        ended
    });
    (status, said, frames.into_inner())
}

#[test]
fn a_lock_step_run_loses_nothing_of_a_burst_that_fits() {
    in_small_memory(|robot| {
        let (status, said, frames) = play_bursts(robot, 10);
        assert_eq!((status, frames), (Some(0), 50), "{said}");
    });
}

#[test]
fn a_lock_step_run_fails_at_a_burst_that_does_not_fit() {
    in_small_memory(|robot| {
        let (status, said, frames) = play_bursts(robot, 30);
        let report = format!("/stitcher has lost {} messages of /frames: shared memory is short", 30 - frames);
        assert_eq!((status, said.matches(&report).count()), (Some(1), 2), "in the text and in the JSON: {said}");
    });
}

#[test]
fn a_lock_step_run_warns_of_a_polled_queue_that_overflows() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/trigger"));
    let poller = node(&robot, "poller");
    let output = Publisher::new(&poller, "/burst", number(), Qos::default()).expect("a publisher");
    let polled = Subscription::new(&poller, "/burst", number(), Qos { depth: 1, ..Qos::default() }, Default::default());
    let polled = polled.expect("a subscription");
    let overflow = || {
        publish(&output, 0..3);
        polled.take_serialized(&mut Vec::new()).expect("it can take");
    };
    let is_over = AtomicBool::new(false);
    let (status, said) = std::thread::scope(|scope| {
        scope.spawn(|| spin(&poller, "/trigger", &is_over, overflow));
        let ended = robot.run(&["play", "x.mcap", "--lock-step", "--wait-for", "poller"]);
        is_over.store(true, Ordering::Relaxed);
        ended
    });
    assert!(status == Some(0) && said.contains("/poller misses messages of /burst"), "{said}");
}

/// Writes 20 frames, and a last one an hour later.
fn write_frames(robot: &Robot) {
    let file = std::fs::File::create(robot.folder.join("x.mcap")).expect("a file");
    let mut writer = mcap::WriteOptions::new().compression(None).create(file).expect("a writer");
    let schema = writer.add_schema("test/msg/Number", "ros2msg", b"uint64 n\n").expect("a type");
    let metadata = [("topic_type_hash".to_owned(), super::robot::number().hash.to_string())].into();
    let [frames, done] =
        ["/frames", "/done"].map(|topic| writer.add_channel(schema, topic, "cdr", &metadata).expect("a channel"));
    let times = (0..20).map(|time| (frames, time)).chain([(done, 20), (done, 3_600_000_000_000)]);
    for (channel_id, log_time) in times {
        let header = MessageHeader { channel_id, sequence: 0, log_time, publish_time: 0 };
        let rest = vec![0; if channel_id == frames { FRAME } else { 0 }];
        let data = [&[0, 1, 0, 0][..], &log_time.to_le_bytes(), &rest].concat();
        writer.write_to_known_channel(&header, &data).expect("a message");
    }
    writer.finish().expect("an end");
}

#[test]
fn the_player_reports_the_frames_that_a_reliable_subscription_has_lost() {
    in_small_memory(|robot| {
        write_frames(robot);
        let listener = robot.listener("/frames", Qos { depth: 100, ..Qos::default() });
        let done = robot.listener("/done", Qos::default());
        let mut player = Process::start(robot.shoal(&["play", "x.mcap", "-q", "--json"]).stdout(Stdio::piped()));
        until("all frames are played", || done.take().is_some());
        let taken = std::iter::from_fn(|| listener.take()).count();
        player.signal(Signal::SIGINT as i32);
        let summary: Value = serde_json::from_str(&player.line_with("undelivered")).expect("JSON");
        let expected = serde_json::json!([
            {"topic": "/frames", "node": "/robot", "lost": 20 - taken, "possibly_lost": 0, "behind": false}
        ]);
        assert_eq!((&summary["undelivered"], player.wait().code()), (&expected, Some(1)));
    });
}

#[test]
fn the_player_reports_the_frames_that_it_has_dropped_for_a_stalled_subscription() {
    in_small_memory(|robot| {
        write_frames(robot);
        let listener = robot.listener("/frames", Qos { depth: 100, ..Qos::default() });
        let (status, said) = robot.run(&["play", "x.mcap", "-q", "--playback-duration", "1"]);
        let lost = 20 - std::iter::from_fn(|| listener.take()).count();
        let report = format!("/robot has lost up to {lost} messages of /frames: shared memory is short");
        assert!(status == Some(1) && said.contains(&report), "{lost} are lost: {said}");
    });
}

#[test]
fn a_subscription_that_is_only_behind_is_named_and_is_no_failure() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let listener = robot.listener("/a", Qos::default());
    assert!(robot.says(&["play", "x.mcap"]).contains("/robot has not taken all messages of /a yet"));
    assert_eq!(listener.hear_all().0, [0, 1, 2, 3, 4]);
}

#[test]
fn with_a_keep_all_override_the_player_waits_for_a_subscription_and_loses_nothing() {
    in_small_memory(|robot| {
        write_frames(robot);
        std::fs::write(robot.folder.join("qos.yaml"), "/frames: {history: keep_all}").expect("a file");
        let listener = robot.listener("/frames", Qos { history: History::KeepAll, ..Qos::default() });
        let mut player =
            robot.start(&["play", "x.mcap", "--topics", "/frames", "--qos-profile-overrides-path", "qos.yaml"]);
        assert_eq!(listener.hear_up_to(0).len(), 1);
        // Longer than one call of `publish` waits. The frames do not all fit into the memory.
        std::thread::sleep(Duration::from_millis(500));
        assert_eq!(listener.hear_all().0, (1..20).collect::<Vec<_>>());
        assert_eq!(player.wait(), Some(0), "{:#?}", player.said());
    });
}
