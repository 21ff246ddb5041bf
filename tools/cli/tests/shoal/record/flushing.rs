//! What the answer to a flush promises.

use super::bag::numbers;
use super::robot::{Number, Robot, files, publish};
use shoal_bags::{Control, End, Event, RecordOptions, Recorder, Selection};
use shoal_rmw::{Outcome, Qos};
use shoal_test_support::{patience, through};
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::thread::JoinHandle;
use std::time::Duration;

/// Records all topics in a thread of this process.
fn record(robot: &Robot) -> (Control, JoinHandle<End>) {
    let topics = Selection::new(&[], true, None, None).expect("all topics");
    let recorder = Recorder::new(RecordOptions::new(robot.domain, robot.bag(), topics)).expect("a recorder");
    (recorder.control(), std::thread::spawn(move || recorder.run(&mut drop).end))
}

#[test]
fn a_flush_covers_earlier_files_and_does_not_forget_that_the_disk_has_refused() {
    let robot = Robot::new();
    let (control, recording) = record(&robot);
    assert_eq!(control.flush(patience()).expect("the disk has room"), Outcome::Ready);
    // The kernel refuses to flush this device.
    let first = files(&robot.bag()).remove(0);
    std::fs::remove_file(&first).expect("it is there");
    std::os::unix::fs::symlink("/dev/null", &first).expect("a link");
    control.split();
    let error = control.flush(patience()).expect_err("the first file is not on the disk").to_string();
    assert!(error.contains("bag_0.mcap"), "{error}");
    std::fs::remove_file(&first).expect("it is there");
    assert_eq!(control.flush(patience()).expect_err("what was lost stays lost").to_string(), error);
    control.stop();
    assert!(matches!(recording.join().expect("it ends"), End::Failed(_)));
}

#[test]
fn a_flush_that_fails_after_its_caller_has_given_up_fails_the_recording() {
    let robot = Robot::new();
    let topics = Selection::new(&[], true, None, None).expect("all topics");
    let recorder = Recorder::new(RecordOptions::new(robot.domain, robot.bag(), topics)).expect("a recorder");
    let (control, first) = (recorder.control(), robot.bag().join("bag_0.mcap"));
    control.split();
    assert_eq!(control.flush(Duration::ZERO).expect("the recorder does not run yet"), Outcome::TimedOut);
    let report = recorder.run(&mut |event| {
        if matches!(event, Event::File(path) if path.ends_with("bag_1.mcap")) {
            std::fs::remove_file(&first).expect("it is there");
            std::os::unix::fs::symlink("/dev/null", &first).expect("a link");
            control.stop();
        }
    });
    assert!(matches!(&report.end, End::Failed(error) if error.to_string().contains("bag_0.mcap")), "{report:?}");
}

#[test]
fn after_a_flush_the_recorder_has_joined_every_publisher_that_was_there() {
    let robot = Robot::new();
    // With many topics the recorder looks at the graph less often.
    let mut publishers: Vec<_> = (0..200).map(|n| robot.publisher(&format!("/other{n}"), Qos::default())).collect();
    let (control, recording) = record(&robot);
    let topics: Vec<_> = (0..5).map(|number| format!("/t{number}")).collect();
    for topic in &topics {
        let publisher = robot.publisher(topic, Qos::default());
        assert_eq!(control.flush(patience()).expect("the disk has room"), Outcome::Ready);
        publish(&publisher, 0..1);
        publishers.push(publisher);
    }
    control.stop();
    recording.join().expect("it ends");
    for topic in &topics {
        assert_eq!(numbers(&files(&robot.bag())[0], topic), [0], "{topic}");
    }
}

#[test]
fn a_file_that_can_take_no_more_fails_the_flush_and_keeps_what_it_has() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let shoal = robot.shoal(&["record", "/t", "-o", "bag", "--commands", "--flush-interval=3600"]);
    let mut command = through(&["env", "--ignore-signal=XFSZ"], &shoal);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut recorder = command.spawn().expect("shoal starts");
    let mut commands = recorder.stdin.take().expect("piped");
    let mut answers = BufReader::new(recorder.stdout.take().expect("piped")).lines().map_while(Result::ok);
    let mut flush = || {
        writeln!(commands, "flush {}", patience().as_secs()).expect("the recorder runs");
        answers.next().expect("an answer")
    };
    assert_eq!(flush(), r#"{"outcome":"ready"}"#);
    publish(&publisher, 0..5);
    assert_eq!(flush(), r#"{"outcome":"ready"}"#);
    let mut limit = std::process::Command::new("prlimit");
    assert!(limit.args(["--fsize=100000", &format!("--pid={}", recorder.id())]).status().expect("prlimit").success());
    publisher.publish(&Number(5, 200_000)).expect("publishing works");
    let answer = flush();
    assert!(answer.starts_with(r#"{"error":"#) && answer.contains("File too large"), "{answer}");
    let ended = recorder.wait_with_output().expect("it ends");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(2) && said.contains("bag_0.mcap: File too large"), "{said}");
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), [0, 1, 2, 3, 4]);
}
