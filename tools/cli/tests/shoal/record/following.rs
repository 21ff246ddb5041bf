//! Files that are read while they are written, and what is left of a killed recorder.

use super::repairing::repair;
use super::robot::{Robot, files, publish};
use nix::sys::signal::Signal;
use shoal_bags::{Event, McapFollower, Next, RecordOptions, Recorder, Selection};
use shoal_rmw::{Outcome, Qos};
use shoal_test_support::patience;
use std::time::Duration;

/// The numbers of all messages up to an outcome.
fn follow(follower: &mut McapFollower, budget: Duration) -> (Vec<u64>, Outcome) {
    let mut numbers = Vec::new();
    loop {
        match follower.next(Some(budget)).expect("the file is not damaged") {
            Next::Message(message) => {
                numbers.push(u64::from_le_bytes(message.data[4..12].try_into().expect("8 bytes")))
            }
            Next::Nothing(outcome) => return (numbers, outcome),
        }
    }
}

#[test]
fn a_follower_gets_each_message_in_order_and_the_end_after_the_last() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--flush-interval", "0.02"]);
    recording.hear("records /t");
    let mut follower = McapFollower::open(&files(&robot.bag())[0]).expect("it opens");
    std::thread::scope(|scope| {
        let followed = scope.spawn(|| follow(&mut follower, patience()));
        for number in 0..200 {
            publish(&publisher, number * 10..number * 10 + 10);
            // Load, not order: the follower and the recorder work at the same time.
            std::thread::sleep(Duration::from_millis(2));
        }
        recording.stop();
        assert_eq!(followed.join().expect("it ends"), ((0..2000).collect(), Outcome::EndOfStream));
    });
}

#[test]
fn a_killed_recorder_leaves_what_was_flushed_and_no_clean_end() {
    for round in 0..10 {
        let robot = Robot::new();
        let publisher = robot.publisher("/t", Qos::default());
        let mut recording = robot.record(&["/t", "--flush-interval", "0.01"]);
        recording.hear("records /t");
        let file = files(&robot.bag()).remove(0);
        let mut follower = McapFollower::open(&file).expect("it opens");
        publish(&publisher, 0..100);
        let first = follower.next(Some(patience())).expect("it is flushed");
        assert!(matches!(first, Next::Message(_)), "{first:?}");
        publish(&publisher, 100..100 + round * 500);
        recording.signal(Signal::SIGKILL);
        assert_eq!(recording.wait(), None);
        let (numbers, outcome) = follow(&mut follower, patience());
        assert_eq!(outcome, Outcome::Broken);
        assert_eq!(numbers, (1..=numbers.len() as u64).collect::<Vec<_>>());
        let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
        assert!(description.contains("name: \"/t\""), "readers find the topics: {description}");
        let out = robot.shoal(&["tail", file.to_str().expect("UTF-8")]).output().expect("shoal starts");
        let (said, lines) = (String::from_utf8_lossy(&out.stderr), out.stdout.iter().filter(|b| **b == b'\n').count());
        assert_eq!((out.status.code(), lines), (Some(1), numbers.len() + 1), "{said}");
        assert!(
            said.contains(&format!("was not closed by its recorder, or is a short copy; {lines} message")),
            "{said}"
        );
        repair(&robot, &file, lines as u64);
    }
}

#[test]
fn no_message_is_in_a_file_before_the_description_has_its_topic() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--flush-interval", "0.01"]);
    recording.hear("records /t");
    // This ends the recorder where it next writes the description.
    std::fs::create_dir(robot.bag().join("metadata.yaml.shoal.new")).expect("the name is free");
    publish(&publisher, 0..1);
    assert_ne!(recording.wait(), Some(0));
    let mut follower = McapFollower::open(&files(&robot.bag())[0]).expect("it opens");
    assert_eq!(follow(&mut follower, patience()).0, [0; 0]);
}

#[test]
fn topics_are_found_without_their_first_slash_and_those_that_are_missing_are_named() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t"]);
    recording.hear("records /t");
    publish(&publisher, 0..5);
    recording.stop();
    let out = robot.shoal(&["tail", "bag/bag_0.mcap", "--topic", "t", "--topic", "/u"]).output().expect("shoal starts");
    let (lines, said) = (out.stdout.iter().filter(|b| **b == b'\n').count(), String::from_utf8_lossy(&out.stderr));
    assert!(lines == 5 && said.starts_with("bag/bag_0.mcap has no message of /u;"), "{lines} messages, {said}");
}

#[test]
fn a_flush_says_that_the_disk_has_everything_or_that_the_recording_has_ended() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let topics = Selection::new(&["/t".into()], false, None, None).expect("a topic");
    let options = RecordOptions {
        flush_interval: Duration::from_secs(3600),
        ..RecordOptions::new(robot.domain, robot.bag(), topics)
    };
    let recorder = Recorder::new(options).expect("a recorder");
    let control = recorder.control();
    std::thread::scope(|scope| {
        let (tell, hear) = std::sync::mpsc::channel();
        let recording = scope.spawn(move || recorder.run(&mut |event| drop(tell.send(event))));
        while !matches!(hear.recv_timeout(patience()).expect("it joins"), Event::Joined { .. }) {}
        for count in [5, 10] {
            publish(&publisher, count - 5..count);
            assert_eq!(control.flush(patience()).expect("the disk has room"), Outcome::Ready);
            let mut follower = McapFollower::open(&files(&robot.bag())[0]).expect("it opens");
            assert_eq!(follow(&mut follower, Duration::ZERO), ((0..count).collect(), Outcome::TimedOut));
        }
        control.stop();
        assert_eq!(recording.join().expect("it ends").messages, 10);
    });
    assert!(control.flush(patience()).expect_err("the recorder has ended").to_string().contains("has ended"));
}
