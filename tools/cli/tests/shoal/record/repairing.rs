//! Repairs of what a killed recorder has left.

use super::bag::numbers;
use super::robot::{Number, Robot, files, publish};
use nix::sys::signal::Signal;
use shoal_rmw::Qos;
use shoal_test_support::{Process, sized, until};
use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

/// Checks, closes and describes what is left of a killed recorder.
pub fn repair(robot: &Robot, file: &Path, least: u64) {
    let path = file.to_str().expect("UTF-8");
    let (status, said) = robot.run(&["validate", path]);
    assert!(status == Some(1) && said.contains("not closed"), "{said}");
    let (status, said) = robot.run(&["repair", path]);
    assert!(status == Some(0) && said.contains("is repaired"), "{said}");
    let found = numbers(file, "/t");
    assert!(found.len() as u64 >= least && found == (0..found.len() as u64).collect::<Vec<_>>(), "{found:?}");
    let (status, said) = robot.run(&["validate", "--json", "bag"]);
    assert!(status == Some(0) && said.contains(&format!("\"messages\":{}", found.len())), "{said}");
    let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
    assert!(description.contains(&format!("  message_count: {}\n", found.len())), "{description}");
}

#[test]
fn a_file_whose_recorder_lives_is_not_repaired() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t"]);
    recording.hear("records /t");
    let (status, said) = robot.run(&["repair", "bag/bag_0.mcap"]);
    assert!(status == Some(2) && said.contains("still being written; end its recorder first"), "{said}");
    publish(&publisher, 0..10);
    recording.stop();
    assert_eq!(numbers(&files(&robot.bag())[0], "/t"), (0..10).collect::<Vec<_>>());
}

#[test]
fn a_bag_whose_recorder_lives_keeps_its_description() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--max-size", "1M", "--flush-interval", "0.01"]);
    recording.hear("records /t");
    publisher.publish(&Number(0, 2 << 20)).expect("publishing works");
    recording.hear("writes to");
    let file = robot.bag().join("bag_1.mcap");
    let size = || std::fs::metadata(&file).expect("the file").len();
    let begun = size();
    // The description gets the first message of a topic at once, and those that follow when the file is closed.
    publish(&publisher, 1..3);
    until("a flush", || size() != begun);
    let description = || std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
    let before = description();
    let (status, said) = robot.run(&["repair", "bag/bag_0.mcap"]);
    assert!(status == Some(0) && said.contains("nothing to repair"), "{said}");
    assert_eq!(description(), before);
    recording.stop();
}

#[test]
fn a_repair_that_is_killed_leaves_the_old_file_or_the_new_one() {
    let (messages, rounds) = sized((4, 6), (20, 20));
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recording = robot.record(&["/t", "--flush-interval", "0.01"]);
    recording.hear("records /t");
    for number in 0..messages {
        publisher.publish(&Number(number, 1 << 20)).expect("publishing works");
    }
    let file = files(&robot.bag()).remove(0);
    until("a flush", || shoal_bags::validate(&file).is_ok_and(|found| found.messages() == messages));
    recording.signal(Signal::SIGKILL);
    recording.wait();
    let old = std::fs::read(&file).expect("the file");
    let start = Instant::now();
    repair(&robot, &file, messages);
    let (new, time) = (std::fs::read(&file).expect("the file"), start.elapsed());
    for round in 0..rounds {
        std::fs::write(&file, &old).expect("the file");
        let mut repairing = Process::start(robot.shoal(&["repair", "bag/bag_0.mcap"]).stdout(Stdio::null()));
        // The moment of the end, which may be any.
        std::thread::sleep(time * round / rounds);
        repairing.kill();
        let found = std::fs::read(&file).expect("the file");
        assert!(found == old || found == new, "round {round}: neither the old file nor the new one");
        let (status, said) = robot.run(&["repair", "bag"]);
        assert_eq!(status, Some(0), "{said}");
        assert!(std::fs::read(&file).expect("the file") == new, "round {round}: the next repair closes the file");
    }
    let left = std::fs::read_dir(robot.bag()).expect("the bag").count();
    assert_eq!(left, 2, "nothing but the file and its description is left");
}
