//! A file that is copied, renamed or compressed still reports what its recorder has lost.

use super::robot::{Commanded, Number, Robot, files};
use nix::sys::signal::Signal;
use serde_json::Value;
use shoal_rmw::{Publisher, Qos};

/// Publishes more than the stopped recorder has room for, and waits until the recorder has counted the loss.
fn lose(recorder: &mut Commanded, publisher: &Publisher) -> u64 {
    recorder.0.signal(Signal::SIGSTOP as i32);
    for number in 0..100 {
        publisher.publish(&Number(number, 100_000)).expect("publishing works");
    }
    recorder.0.signal(Signal::SIGCONT as i32);
    ask(recorder, &format!("flush {}", shoal_test_support::patience().as_secs()))
}

/// Returns the count of lost messages in the answer.
fn ask(recorder: &mut Commanded, command: &str) -> u64 {
    recorder.0.tell(command);
    let answer: Value = serde_json::from_str(&recorder.0.line().expect("an answer")).expect("JSON");
    answer["dropped"]["/t"].as_u64().expect("a loss")
}

fn lost(robot: &Robot, input: &str) -> u64 {
    let output = robot.shoal(&["info", "--json", input]).output().expect("shoal starts");
    let info: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    info["dropped"]["/t"].as_u64().unwrap_or(0)
}

#[test]
fn each_file_has_the_losses_up_to_its_end() {
    let robot = Robot::new();
    let path = |name| robot.folder.join(name);
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t", "--buffer=1M"]);
    let first = lose(&mut recorder, &publisher);
    std::fs::copy(path("bag/bag_0.mcap"), path("open.mcap")).expect("a copy");
    ask(&mut recorder, "split");
    let total = lose(&mut recorder, &publisher);
    recorder.finish_with_losses();
    assert!(first < total);

    std::fs::create_dir(path("two")).expect("a folder");
    for (file, copy) in [(0, "first.mcap"), (1, "last.mcap"), (0, "two/monday.mcap"), (1, "two/friday.mcap")] {
        std::fs::copy(&files(&robot.bag())[file], path(copy)).expect("a copy");
    }
    let packed = zstd::encode_all(&std::fs::read(path("last.mcap")).expect("the file")[..], 0);
    std::fs::write(path("last.mcap.zst"), packed.expect("it is compressed")).expect("a file");
    for (input, expected) in [
        ("open.mcap", first),
        ("first.mcap", first),
        ("last.mcap", total),
        ("last.mcap.zst", total),
        ("two", total),
        ("bag/bag_0.mcap", total),
    ] {
        assert_eq!(lost(&robot, input), expected, "{input}");
    }
    for line in [&["play", "--rate=1000"][..], &["tail"], &["validate"], &["diff", "last.mcap"]] {
        let (status, said) = robot.run(&[line, &["last.mcap"]].concat());
        assert_eq!(status, Some(i32::from(line == ["validate"])), "{said}");
        assert!(said.contains(&format!("has lost {total}")) || said.contains(&format!("of /t: {total}")), "{said}");
    }

    let text = std::fs::read_to_string(path("bag/metadata.yaml")).expect("it is there");
    std::fs::write(path("bag/metadata.yaml"), text.replace("custom_data", "other_data")).expect("a file");
    assert_eq!(lost(&robot, "bag"), total, "metadata.yaml without notes");
    std::fs::remove_file(path("bag/metadata.yaml")).expect("it is there");
    assert_eq!(lost(&robot, "bag"), total, "no metadata.yaml");
    let said = robot.says(&["tail", "bag/bag_0.mcap", "bag/bag_1.mcap"]);
    assert!(said.matches("has lost").count() == 1 && said.contains(&format!("has lost {total}")), "{said}");
    assert!(!robot.says(&["repair", "bag"]).contains("does not count"));
    let text = std::fs::read_to_string(path("bag/metadata.yaml")).expect("it was written");
    assert!(text.contains(&format!("\"dropped /t\": \"{total}\"")), "{text}");
    std::fs::rename(path("bag/bag_1.mcap"), path("bag/drive.mcap")).expect("it is there");
    assert_eq!(lost(&robot, "bag"), total, "a renamed file");
}

#[test]
fn the_copy_of_a_repaired_file_reports_its_corrupted_bytes() {
    let robot = Robot::new();
    let publisher = robot.publisher("/t", Qos::default());
    let mut recorder = robot.record_on_command(&["/t"]);
    publisher.publish(&Number(1, 100_000)).expect("publishing works");
    recorder.finish();
    let mut bytes = std::fs::read(&files(&robot.bag())[0]).expect("it is there");
    bytes[50_000] ^= 1;
    std::fs::write(robot.folder.join("copy.mcap"), bytes).expect("a file");
    robot.says(&["repair", "copy.mcap"]);
    assert!(robot.says(&["info", "copy.mcap"]).contains("is incomplete: copy.mcap had corrupted bytes"));
}

#[test]
fn a_folder_of_bags_is_answered_with_their_names() {
    let robot = Robot::new();
    robot.says(&["record", "-a", "-o", "box/monday", "--commands"]);
    for command in ["info", "play", "tail", "validate", "repair"] {
        let (status, said) = robot.run(&[command, "box"]);
        assert!(status == Some(2) && said.contains("name one, such as box/monday"), "{said}");
    }
}

#[test]
fn the_losses_of_recordings_add_up_and_those_of_their_parts_do_not_whatever_their_names_are() {
    let robot = Robot::new();
    let path = |name: &str| robot.folder.join(name);
    std::fs::create_dir(path("parts")).expect("a folder");
    let publisher = robot.publisher("/t", Qos::default());
    let mut total = 0;
    for names in [["dock", "part_0"], ["part_1", "yard"]] {
        let mut recorder = robot.record_on_command(&["/t", "--buffer=1M"]);
        lose(&mut recorder, &publisher);
        total += ask(&mut recorder, "split");
        recorder.finish_with_losses();
        for (file, name) in files(&robot.bag()).iter().zip(names) {
            std::fs::rename(file, path(&format!("parts/{name}.mcap"))).expect("it is there");
        }
        std::fs::remove_dir_all(robot.bag()).expect("it is there");
    }
    let packed = zstd::encode_all(&std::fs::read(path("parts/yard.mcap")).expect("the file")[..], 0);
    std::fs::write(path("parts/gate.mcap.zst"), packed.expect("it is compressed")).expect("a file");
    assert_eq!(lost(&robot, "parts"), total);
    let said = robot.says(&["tail", "parts/dock.mcap", "parts/part_0.mcap"]);
    assert_eq!(said.matches("has lost").count(), 1, "{said}");
}
