//! A late joiner of a played bag gets what it got live, or the player warns.

use super::playing::write;
use super::robot::{Robot, clock, files, latched, publish};
use serde_json::Value;
use shoal_rmw::{History, Publisher, Qos};
use std::path::Path;

/// What a subscription gets that joins after the message `last` was played. The player must not warn of the topic.
#[track_caller]
pub fn late_joiner(bag: &Path, topic: &str, last: u64, arguments: &[&str]) -> Vec<u64> {
    let robot = Robot::new();
    let qos = Qos { history: History::KeepAll, ..Qos::default() };
    let early = robot.listener(topic, qos);
    // The player stays, because it waits for this subscription.
    let _idle = robot.listener(topic, qos);
    let play = ["play", bag.to_str().expect("UTF-8"), "--rate", "1000", "--wait-for-all-acked", "0"];
    let mut player = robot.start(&[&play, arguments].concat());
    early.hear_up_to(last);
    let late = robot.listener(topic, latched(100));
    let numbers = std::iter::from_fn(|| late.take()).collect();
    player.signal(nix::sys::signal::Signal::SIGTERM);
    player.wait();
    assert!(!player.said().join("\n").contains("latched"), "{:?}", player.said());
    numbers
}

/// What a late joiner of [`record`] gets live, and the last message.
const LIVE: [u64; 3] = [0, 18, 19];
const LAST: u64 = 39;

/// Records a quiet, a busy and a volatile publisher. The recorder gets `command` before the last message.
fn record(arguments: &[&str], command: &str) -> Robot {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let mut recorder = robot.record_on_command(&[&["-a", "--use-sim-time"], arguments].concat());
    let mut publishers = Vec::new();
    for (qos, numbers) in [(latched(1), 0..1), (latched(2), 10..20), (Qos::default(), 20..LAST)] {
        let publisher = robot.publisher("/t", qos);
        recorder.ask("join");
        publish(&time, 100 + numbers.start..101 + numbers.start);
        publish(&publisher, numbers);
        publishers.push(publisher);
        recorder.flush();
    }
    publish(&time, 200..201);
    recorder.ask(command);
    publish(&publishers[2], LAST..LAST + 1);
    if command == "snapshot" {
        recorder.ask(command);
    }
    recorder.finish();
    robot
}

#[test]
fn each_publisher_keeps_its_history_in_a_bag_and_in_each_of_its_files() {
    let robot = record(&[], "split");
    let last_file = &files(&robot.bag())[1];
    assert_eq!(late_joiner(&robot.bag(), "/t", LAST, &[]), LIVE);
    assert_eq!(late_joiner(&robot.bag(), "/t", LAST, &["--start-offset", "50"]), LIVE);
    assert_eq!(late_joiner(last_file, "/t", LAST, &[]), LIVE);
    robot.says(&["validate", "bag"]);
    std::fs::copy(&files(&robot.bag())[0], robot.folder.join("copy.mcap")).expect("a copy");
    assert_eq!(late_joiner(&robot.folder.join("copy.mcap"), "/t", 19, &["--start-offset=20"]), LIVE);

    // Without its indexes, the repair has to write the chunk again.
    let bytes = std::fs::read(last_file).expect("the file is there");
    let summary = mcap::Summary::read(&bytes).expect("a whole summary").expect("a summary");
    let end = summary.chunk_indexes[0].chunk_start_offset + summary.chunk_indexes[0].chunk_length;
    std::fs::write(last_file, &bytes[..end as usize]).expect("a file");
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("the file is there");
    assert!(robot.says(&["repair", "bag"]).contains("does not count the messages that were lost"));
    assert_eq!(late_joiner(last_file, "/t", 19, &[]), LIVE);
}

#[test]
fn a_copied_file_has_the_qos_of_a_later_publisher() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let volatile = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--use-sim-time"]);
    publish(&time, 100..101);
    let later = robot.publisher("/t", latched(1));
    recorder.ask("join");
    publish(&volatile, 0..1);
    publish(&later, 1..2);
    recorder.flush();
    publish(&time, 200..201);
    publish(&volatile, 2..3);
    recorder.finish();
    let copy = robot.folder.join("copy.mcap");
    std::fs::copy(&files(&robot.bag())[0], &copy).expect("a copy");
    assert_eq!(late_joiner(&copy, "/t", 2, &["--start-offset=50"]), [1]);
}

#[test]
fn the_player_warns_that_a_file_of_an_older_release_may_lack_that_qos() {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../bags/tests/samples/format_1.mcap");
    let said = Robot::new().says(&["play", sample, "--rate=1000", "--start-offset=0.000000001"]);
    assert!(said.contains("has no metadata.yaml"), "{said}");
}

#[test]
fn each_publisher_keeps_its_history_in_a_snapshot() {
    let robot = record(&["--snapshot", "1"], "snapshot");
    assert_eq!(late_joiner(&files(&robot.bag())[1], "/t", LAST, &[]), LIVE);
}

#[test]
fn each_publisher_keeps_its_history_in_a_black_box() {
    let robot = record(&["--black-box", "1"], "snapshot");
    let mut saved = std::fs::read_dir(robot.bag()).expect("a folder").flatten().map(|entry| entry.path());
    let bag = saved.find(|path| path.to_string_lossy().ends_with("_stop")).expect("a saved bag");
    assert_eq!(late_joiner(&bag, "/t", LAST, &[]), LIVE);
}

#[test]
fn a_restarted_publisher_replaces_only_its_own_message() {
    let robot = Robot::new();
    let quiet = robot.publisher("/t", latched(1));
    publish(&quiet, 0..1);
    let mut recorder = robot.record_on_command(&["/t"]);
    for number in 1..5 {
        let restarted = robot.publisher("/t", latched(1));
        publish(&restarted, number..number + 1);
        recorder.ask("join");
    }
    recorder.finish();
    assert_eq!(late_joiner(&robot.bag(), "/t", 4, &[]), [0, 4]);
}

#[test]
fn too_many_publishers_are_reported_and_all_of_their_messages_are_played() {
    let robot = Robot::new();
    let publishers: Vec<_> = (0..260).map(|_| robot.publisher("/t", latched(1))).collect();
    for (number, publisher) in (0..).zip(&publishers) {
        publish(publisher, number..number + 1);
    }
    robot.record_on_command(&["/t"]).finish();
    let listener = robot.listener("/t", Qos { depth: 1000, ..Qos::default() });
    assert_eq!(robot.says(&["play", "bag"]).matches("share a history").count(), 1);
    assert_eq!(listener.hear_up_to(259), (0..260).collect::<Vec<_>>());
}

#[test]
fn the_player_warns_once_a_message_of_an_unknown_publisher_is_replaced() {
    let robot = Robot::new();
    for (qos, offset, warnings) in [
        ("- {depth: 2, durability: 1}", "0", 1),
        ("- {depth: 2, durability: 1}", "0.001", 1),
        ("- {depth: 4, durability: 1}", "0", 0),
        ("- {depth: 2, durability: 1, lifespan: {nsec: 5}}", "0", 0),
        ("- {depth: 2, durability: 2}", "0", 0),
    ] {
        write(&robot.folder.join("a.mcap"), "/t", qos, &[(10, 0), (20, 1), (30, 2), (2_000_000, 3)]);
        let output = robot.shoal(&["play", "a.mcap", "--json", "--start-offset", offset]).output().expect("it starts");
        let summary: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        for said in [summary["warnings"].to_string(), String::from_utf8_lossy(&output.stderr).into_owned()] {
            assert_eq!(said.matches("/t may lack a latched message").count(), warnings, "{qos}: {said}");
        }
    }
}

#[test]
fn the_player_warns_once_that_histories_outlast_a_loop() {
    for (qos, warnings) in [("- {depth: 2, durability: 1}", 1), ("- {depth: 2, durability: 2}", 0)] {
        let robot = Robot::new();
        write(&robot.folder.join("a.mcap"), "/t", qos, &[(10, 0), (20, 1)]);
        let listener = robot.listener("/t", Qos::default());
        let mut player = robot.start(&["play", "a.mcap", "--loop", "--quiet"]);
        for _ in 0..3 {
            listener.hear_up_to(1);
        }
        player.signal(nix::sys::signal::Signal::SIGTERM);
        player.wait();
        assert_eq!(player.said().join("\n").matches("after a seek or a loop").count(), warnings, "{qos}");
    }
}

#[test]
fn the_message_of_a_latched_publisher_that_joined_a_busy_topic_is_read_once() {
    let robot = Robot::new();
    let busy = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    let quiet = robot.publisher("/t", latched(1));
    publish(&quiet, 0..1);
    recorder.ask("join");
    publish(&busy, 1..1500);
    recorder.ask("split");
    recorder.finish();
    assert_eq!(robot.says(&["tail", "bag"]).matches("test/msg/Number").count(), 1500);
    std::fs::remove_file(robot.bag().join("metadata.yaml")).expect("the file is there");
    assert_eq!(robot.played("/t", &["bag", "--rate=1000"]), (0..1500).collect::<Vec<_>>());
}
