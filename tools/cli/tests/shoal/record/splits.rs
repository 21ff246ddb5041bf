//! A bag of several files.

use super::bag::{messages, numbers};
use super::robot::{Number, Robot, clock, files, latched, publish};
use shoal_rmw::{Publisher, Qos};

#[test]
fn each_file_begins_with_the_latched_messages_and_has_the_next_of_all_others() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(2)), robot.publisher("/scan", Qos::default()));
    publish(&map, 0..3);
    let mut recording = robot.record(&["-a", "--max-size", "1M", "--flush-interval", "0.01"]);
    for _ in 0..2 {
        recording.hear("records /");
    }
    for part in 0..4 {
        for number in part * 10..part * 10 + 10 {
            scan.publish(&Number(number, 120_000)).expect("publishing works");
        }
        recording.hear("writes to");
    }
    recording.stop();
    let files = files(&robot.bag());
    assert_eq!(files.len(), 5, "{files:?}");
    let scans: Vec<_> = files.iter().flat_map(|file| numbers(file, "/scan")).collect();
    assert_eq!(scans, (0..40).collect::<Vec<_>>());
    for file in &files {
        assert_eq!(numbers(file, "/map"), [1, 2], "{file:?}");
        assert_eq!(messages(file)[0].topic, "/map");
    }
    // Somebody has copied only some of the files.
    std::fs::remove_file(&files[0]).expect("it is there");
    let run = |arguments: &[&str]| {
        let out = robot.shoal(arguments).output().expect("shoal starts");
        (out.status.code(), String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned())
    };
    let (status, said) = run(&["validate", "bag"]);
    assert!(status == Some(1) && said.contains("bag/bag_0.mcap: missing"), "{said}");
    let (status, said) = run(&["play", "bag", "--rate", "1000"]);
    let left = 2 + files[1..].iter().map(|file| numbers(file, "/scan").len()).sum::<usize>();
    assert!(status == Some(1) && said.contains("cannot open bag/bag_0.mcap"), "{said}");
    assert!(said.contains(&format!("played {left} messages")), "the latched messages come once, not {left}: {said}");
    assert_eq!(run(&["repair", "bag"]).0, Some(0));
    let (status, said) = run(&["validate", "bag"]);
    assert!(status == Some(1) && said.contains("incomplete"), "{said}");
    assert!(!said.contains("bag_0.mcap: missing"), "the description lists what is there: {said}");
}

#[test]
fn the_metadata_lists_the_file_that_is_being_written() {
    let robot = Robot::new();
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan"]);
    for number in 0..3 {
        publish(&scan, number..number + 1);
        recorder.flush();
        let text = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
        for entry in [format!("- \"bag_{number}.mcap\""), format!("- path: \"bag_{number}.mcap\"")] {
            assert!(text.contains(&entry), "no {entry} in {text}");
        }
        recorder.ask("split");
    }
    recorder.finish();
}

#[test]
fn latched_messages_beyond_the_size_limit_do_not_begin_file_after_file() {
    let robot = Robot::new();
    let (map, scan) = (robot.publisher("/map", latched(1)), robot.publisher("/scan", Qos::default()));
    map.publish(&Number(0, 2 << 20)).expect("publishing works");
    let mut recorder = robot.record_on_command(&["-a", "--max-size", "1M"]);
    for number in 0..5 {
        recorder.flush();
        publish(&scan, number..number + 1);
    }
    recorder.finish();
    let scans: Vec<_> = files(&robot.bag()).iter().map(|file| numbers(file, "/scan")).collect();
    assert_eq!(scans, [vec![], vec![0, 1, 2, 3, 4]]);
}

#[test]
fn an_idle_recorder_does_not_replace_its_messages_by_empty_files() {
    let robot = Robot::new();
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["-a", "--max-duration", "0.001", "--max-bag-files", "2"]);
    publish(&scan, 0..1);
    for _ in 0..200 {
        recorder.ask("join");
    }
    recorder.finish();
    let scans: Vec<_> = files(&robot.bag()).iter().flat_map(|file| numbers(file, "/scan")).collect();
    assert_eq!(scans, [0]);
}

#[test]
fn the_split_events_of_another_recorder_are_recorded_but_end_no_file() {
    let robot = Robot::new();
    let events = robot.publisher("/events/write_split", Qos::default());
    let mut recorder = robot.record_on_command(&["-a", "--max-duration", "0.001", "--max-size", "1"]);
    for number in 0..10 {
        publish(&events, number..number + 1);
        recorder.flush();
    }
    recorder.finish();
    let recorded: Vec<_> = files(&robot.bag()).iter().map(|file| numbers(file, "/events/write_split")).collect();
    assert_eq!(recorded, [(0..10).collect::<Vec<_>>()]);
}

#[test]
fn in_simulated_time_the_duration_of_a_file_is_simulated_too() {
    let robot = Robot::new();
    let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
    let scan = robot.publisher("/scan", Qos::default());
    let mut recorder = robot.record_on_command(&["/scan", "--use-sim-time", "--max-bag-duration", "1000"]);
    for second in [100, 600, 1100, 1200] {
        for publisher in [&time, &scan] {
            publish(publisher, second..second + 1);
        }
        recorder.flush();
    }
    recorder.finish();
    let scans: Vec<_> = files(&robot.bag()).iter().map(|file| numbers(file, "/scan")).collect();
    assert!(scans.len() == 2 && scans[0].starts_with(&[100, 600]) && scans[1].ends_with(&[1200]), "{scans:?}");
}
