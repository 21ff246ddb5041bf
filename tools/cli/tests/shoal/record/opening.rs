//! Bags of other programs: every command takes every kind.

use super::robot::{Robot, latched, publish};
use super::written::{self, Mode, five};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use shoal_rmw::Qos;
use shoal_test_support::{Process, through};
use std::process::Stdio;

/// A value from each line of JSON.
fn values(lines: &str, pointer: &str) -> Vec<Value> {
    let lines = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.filter_map(|line| line.pointer(pointer).cloned()).collect()
}

#[test]
fn both_storages_are_read_in_every_mode_as_a_folder_and_as_a_file_and_stay_as_they_are() {
    for names in [["x_0.mcap", "x_1.mcap"], ["x_0.db3", "x_1.db3"]] {
        for mode in [Mode::Plain, Mode::Message, Mode::File] {
            let robot = Robot::new();
            let files = written::bag(&robot.bag(), &names, mode);
            let before = written::everything_in(&robot.bag());
            for (path, count) in [("bag", 10), (files[0].to_str().expect("UTF-8"), 5)] {
                assert_eq!(robot.played("/a", &[path]), (0..count).collect::<Vec<_>>(), "{path}, {mode:?}");
                let tailed = robot.says(&["tail", "--json", path]);
                assert_eq!(values(&tailed, "/bytes"), vec![json!(12); count as usize], "{path}, {mode:?}");
                let topic = values(&robot.says(&["info", "--json", path]), "/topics/0").remove(0);
                assert_eq!(
                    (&topic["type"], &topic["messages"]),
                    (&json!("test/msg/Number"), &json!(count)),
                    "{mode:?}"
                );
                let validated = robot.says(&["validate", "--json", path]);
                assert_eq!(values(&validated, "/files/0/messages"), [5], "{path}, {mode:?}");
                assert!(robot.says(&["repair", path]).contains("nothing to repair"));
            }
            assert!(written::everything_in(&robot.bag()) == before, "{names:?}, {mode:?}: the bag has changed");
        }
    }
}

#[test]
fn several_bags_and_loose_files_are_merged_by_time() {
    let robot = Robot::new();
    let part = |first: u64| (0..4).map(|step| ("/a", 100 + first + 3 * step, first + 3 * step)).collect::<Vec<_>>();
    written::file(&robot.bag().join("camera_1.mcap"), Mode::Plain, &part(2));
    written::file(&robot.bag().join("camera_2.mcap"), Mode::File, &part(0));
    written::file(&robot.folder.join("old.db3"), Mode::Plain, &part(1));
    let all: Vec<_> = (0..12).collect();
    assert_eq!(robot.played("/a", &["bag", "old.db3"]), all);
    assert_eq!(robot.played("/a", &["-i", "old.db3", "sqlite3", "-i", "bag"]), all);
    let times: Vec<_> = all.iter().map(|number| json!(100 + number)).collect();
    assert_eq!(values(&robot.says(&["tail", "--json", "old.db3", "bag"]), "/log_time"), times);
}

#[test]
fn a_start_within_an_sqlite_bag_brings_what_was_latched_before() {
    const SECOND: u64 = 1_000_000_000;
    let robot = Robot::new();
    let sent = [("/map", 1, 1), ("/map", 2, 2), ("/a", 3, 3), ("/a", 2 * SECOND, 4), ("/a", 9 * SECOND, 5)];
    written::file(&robot.folder.join("old.db3"), Mode::Plain, &sent);
    let arguments = ["old.db3", "--start-offset", "1", "--playback-until-sec", "3", "--rate", "1000"];
    assert_eq!((robot.played("/map", &arguments), robot.played("/a", &arguments)), (vec![2], vec![4]));
}

/// A killed recorder leaves its newest messages in the write-ahead log.
#[test]
fn the_log_of_an_sqlite_bag_is_read_too() {
    let robot = Robot::new();
    let file = written::file(&robot.folder.join("live.db3"), Mode::Plain, &five("/a"));
    let recorder = rusqlite::Connection::open(&file).expect("a database");
    let again = "INSERT INTO messages SELECT NULL, topic_id, timestamp + 5, data FROM messages";
    recorder.execute(again, []).expect("there is room");
    for ending in ["db3", "db3-wal"] {
        std::fs::copy(file.with_extension(ending), robot.folder.join(format!("killed.{ending}"))).expect("a copy");
    }
    assert_eq!(robot.played("/a", &["killed.db3"]), [0, 1, 2, 3, 4, 0, 1, 2, 3, 4]);
}

#[test]
fn a_damaged_sqlite_bag_is_never_taken_for_whole_and_is_not_touched() {
    let robot = Robot::new();
    let sent: Vec<_> = (0..2000).map(|number| ("/a", number, number)).collect();
    let file = written::file(&robot.folder.join("old.db3"), Mode::Plain, &sent);
    let mut bytes = std::fs::read(&file).expect("the file");
    bytes.truncate(bytes.len() / 2);
    std::fs::write(&file, &bytes).expect("a file");
    for (command, status) in [("validate", 1), ("info", 1), ("play", 1), ("tail", 2), ("repair", 2)] {
        let (found, said) = robot.run(&[command, "old.db3"]);
        assert_eq!(found, Some(status), "{command}: {said}");
    }
    assert!(std::fs::read(&file).expect("the file") == bytes);
}

#[test]
fn relative_names_are_those_of_the_root_namespace_everywhere() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &[five("chatter"), five("other")].concat());
    for (topic, more) in
        [("/chatter", &[][..]), ("/chatter", &["--topics", "chatter"]), ("/b", &["--remap", "chatter:=b"])]
    {
        assert_eq!(robot.played(topic, &[&["x.mcap"], more].concat()), [0, 1, 2, 3, 4], "{more:?}");
    }
    assert_eq!(robot.played("/chatter", &["x.mcap", "--exclude-topics", "chatter"]), [0; 0]);
    assert_eq!(values(&robot.says(&["tail", "--json", "x.mcap", "-t", "/other"]), "/topic"), ["/other"; 5]);
    std::fs::write(robot.folder.join("qos.yaml"), "chatter: {durability: transient_local}").expect("a file");
    let late = robot.listener("/chatter", latched(10));
    assert_eq!(robot.says(&["play", "x.mcap", "-q", "--qos-profile-overrides-path", "qos.yaml"]), "");
    assert_eq!(late.hear_all().0, [0, 1, 2, 3, 4]);
}

/// The format lets later versions add fields at the end of a record.
#[test]
fn records_that_are_longer_than_their_fields_are_whole() {
    let robot = Robot::new();
    let text = |text: &[u8]| [&(text.len() as u32).to_le_bytes()[..], text].concat();
    let record = |kind: u8, parts: &[&[u8]], more: usize| {
        let body = [parts.concat(), vec![0xff; more]].concat();
        [&[kind][..], &(body.len() as u64).to_le_bytes(), &body].concat()
    };
    let message = record(5, &[&[1, 0], &[0; 20], &[0, 1, 0, 0]], 0);
    let size = (message.len() as u64).to_le_bytes();
    let records = [
        record(1, &[&text(b"ros2"), &text(b"")], 3),
        record(3, &[&[1, 0], &text(b"a/msg/B"), &text(b"ros2msg"), &text(b"uint8 b")], 3),
        record(4, &[&[1, 0, 1, 0], &text(b"/a"), &text(b"cdr"), &text(b"")], 3),
        record(6, &[&[0; 16], &size, &[0; 4], &text(b""), &size, &message], 3),
        record(7, &[&[1, 0], &text(&[0; 16])], 3),
        record(9, &[&[0; 16], &text(b"calibration"), &text(b""), &[0; 8], &[0; 4]], 3),
        record(12, &[&text(b"notes"), &text(b"")], 3),
        record(15, &[&[0; 4]], 0),
        record(2, &[&[0; 20]], 0),
    ];
    std::fs::write(robot.folder.join("x.mcap"), [mcap::MAGIC, &records.concat(), mcap::MAGIC].concat())
        .expect("a file");
    assert!(robot.says(&["validate", "x.mcap"]).contains("1 message, closed"));
    let repaired = robot.says(&["repair", "x.mcap"]);
    assert!(repaired.contains("nothing to repair") && repaired.contains("no checksums"), "{repaired}");
    assert!(robot.says(&["play", "x.mcap"]).contains("played 1 message"));
    assert_eq!(robot.says(&["tail", "x.mcap"]).lines().count(), 1);
}

#[test]
fn info_shows_start_duration_size_and_the_rate_of_each_topic() {
    const SECOND: u64 = 1_000_000_000;
    let robot = Robot::new();
    let sent: Vec<_> = (0..=40).map(|step| ("scan", 100 * SECOND + step * SECOND / 10, step)).collect();
    written::file(&robot.bag().join("x.mcap"), Mode::Plain, &[&[("/map", 100 * SECOND, 0)], &sent[..]].concat());
    let said = robot.says(&["info", "bag"]).split_whitespace().collect::<Vec<_>>().join(" ");
    for text in ["(100.000000000)", "duration 4.000 s", "messages 42", "in 1 file", "/scan test/msg/Number 41 10 Hz"] {
        assert!(said.contains(text), "'{text}' is not in {said}");
    }
    assert_eq!(robot.says(&["info", "-t", "bag"]), "/map\n/scan\n");
}

#[test]
fn tail_follows_a_bag_from_file_to_file_and_prints_latched_messages_once() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
    publish(&map, 0..1);
    let mut recorder = robot.record_on_command(&["-a"]);
    let mut tail = Process::start(robot.shoal(&["tail", "bag"]).stdout(Stdio::piped()));
    for number in 0..3 {
        publish(&scan, number..number + 1);
        recorder.flush();
        tail.line_with("/scan");
        recorder.ask("split");
    }
    recorder.finish();
    while tail.line().is_some() {}
    assert!(tail.wait().success());
    assert_eq!(tail.lines().iter().filter(|line| line.contains("/map")).count(), 1, "{:?}", tail.lines());
}

#[test]
fn tail_fails_if_the_next_file_was_deleted_before_its_turn() {
    let robot = Robot::new();
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["-a", "--max-bag-files", "1"]);
    let mut tail = Process::start(robot.shoal(&["tail", "bag"]).stdout(Stdio::piped()));
    publish(&scan, 0..1);
    recorder.flush();
    tail.line_with("/scan");
    tail.signal(Signal::SIGSTOP as i32);
    for number in 1..3 {
        recorder.ask("split");
        publish(&scan, number..number + 1);
    }
    recorder.finish();
    tail.signal(Signal::SIGCONT as i32);
    assert_eq!(tail.wait().code(), Some(2));
}

/// `shoal play bag/*` names each file, and `metadata.yaml` names them again.
#[test]
fn a_file_that_is_named_twice_is_played_once() {
    let robot = Robot::new();
    written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::Plain);
    for paths in [&["bag/metadata.yaml", "bag/x_0.mcap", "bag/x_1.mcap"][..], &["bag/x_1.mcap", "./bag", "bag"]] {
        assert_eq!(robot.played("/a", paths), (0..10).collect::<Vec<_>>(), "{paths:?}");
    }
}

#[test]
fn the_follower_of_a_program_keeps_the_descriptor_that_it_is_to_read() {
    let robot = Robot::new();
    written::file(&robot.folder.join("x.mcap"), Mode::Plain, &five("/a"));
    let shoal = robot.shoal(&["tail", "--frames=2", "/dev/fd/9"]);
    let parent = through(&["sh", "-c", "echo next | \"$0\" \"$@\" 9<x.mcap"], &shoal).output().expect("it runs");
    let frames = String::from_utf8_lossy(&parent.stdout);
    assert!(parent.status.success() && frames.matches("/a\0").count() == 5, "{parent:?}");
}
