//! Input past a limit is refused.

use super::robot::Robot;
use super::written::{self, Mode, five};
use mcap::records::{MessageHeader, op};
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;

#[test]
fn a_recorder_does_not_wait_for_a_name_that_no_publisher_can_have() {
    let robot = Robot::new();
    let name = format!("/{}", "x".repeat(247));
    let (status, said) = robot.run(&["record", "-o", "bag", "--commands", &name]);
    assert!(status == Some(2) && said.contains("has 248 characters") && !robot.bag().exists(), "{said}");
    robot.says(&["record", "-o", "bag", "--commands", &name[..247]]);
}

#[test]
fn a_player_refuses_more_topics_than_a_domain_has_room_for() {
    let robot = Robot::new();
    let mut writer = mcap::Writer::new(File::create(robot.folder.join("x.mcap")).expect("a file")).expect("a writer");
    let schema = writer.add_schema("test/msg/Number", "ros2msg", b"uint64 n\n").expect("a type");
    for number in 0..65_001 {
        writer.add_channel(schema, &format!("/t{number}"), "cdr", &BTreeMap::new()).expect("a channel");
    }
    let header = MessageHeader { channel_id: 1, sequence: 0, log_time: 1, publish_time: 1 };
    writer.write_to_known_channel(&header, &[0; 12]).expect("a message");
    writer.finish().expect("an end");
    let (status, said) = robot.run(&["play", "x.mcap"]);
    assert!(status == Some(2) && said.contains("65001 topics") && !said.contains("plays /"), "{status:?}");
}

fn record(opcode: u8, body: &[u8]) -> Vec<u8> {
    [&[opcode][..], &(body.len() as u64).to_le_bytes(), body].concat()
}

fn text(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat()
}

/// The records before the first message.
fn beginning() -> Vec<u8> {
    [
        mcap::MAGIC,
        &record(op::HEADER, &[text("ros2"), text("")].concat()),
        &record(op::SCHEMA, &[vec![1, 0], text("test/msg/Number"), text("ros2msg"), text("uint64 n")].concat()),
        &record(op::CHANNEL, &[vec![1, 0, 1, 0], text("/t"), text("cdr"), text("")].concat()),
    ]
    .concat()
}

/// The record of a message of so many MiB, without the data.
fn message_head(mebibytes: u64) -> Vec<u8> {
    [&[op::MESSAGE][..], &(22 + (mebibytes << 20)).to_le_bytes(), &[1, 0], &[1; 20]].concat()
}

/// The record of a chunk, without its `stored` bytes.
fn chunk_head(compression: &str, size: u64, stored: u64) -> Vec<u8> {
    let fields = [&[1; 16][..], &size.to_le_bytes(), &[0; 4], &text(compression), &stored.to_le_bytes()].concat();
    [&[op::CHUNK][..], &(fields.len() as u64 + stored).to_le_bytes(), &fields].concat()
}

/// A file with one compressed message of so many MiB. The chunk's header claims `extra_bytes` more than it has.
fn compressed_file(mebibytes: u64, extra_bytes: u64) -> Vec<u8> {
    let compressed = |bytes: &[u8]| zstd::encode_all(bytes, 0).expect("it is compressed");
    let head = message_head(mebibytes);
    let data = [compressed(&head), compressed(&vec![0; 1 << 20]).repeat(mebibytes as usize)].concat();
    let size = head.len() as u64 + (mebibytes << 20);
    let chunk = chunk_head("zstd", size + extra_bytes, data.len() as u64);
    [beginning(), chunk, data, record(op::DATA_END, &[0; 4]), record(op::FOOTER, &[0; 20]), mcap::MAGIC.into()].concat()
}

#[track_caller]
fn assert_refused(robot: &Robot, arguments: &[&str]) {
    let (status, said) = robot.run(arguments);
    assert!(status == Some(2) && said.contains("more than 1 GB") && !said.contains("plays /"), "{arguments:?}: {said}");
}

#[test]
fn no_command_accepts_a_message_of_more_than_1_gb() {
    let robot = Robot::new();
    let file = compressed_file(1025, 0);
    std::fs::write(robot.folder.join("x.mcap"), &file).expect("a file");
    for command in [&["validate"][..], &["play"], &["tail"], &["diff", "x.mcap"], &["repair"]] {
        assert_refused(&robot, &[command, &["x.mcap"]].concat());
    }
    assert!(std::fs::read(robot.folder.join("x.mcap")).expect("the file") == file);
}

#[test]
fn a_player_refuses_a_bag_whose_later_file_has_a_chunk_of_more_than_1_gb() {
    let robot = Robot::new();
    let files = written::bag(&robot.bag(), &["x_0.mcap", "x_1.mcap"], Mode::Plain);
    std::fs::write(&files[1], compressed_file(1025, 0)).expect("a file");
    assert_refused(&robot, &["play", "bag"]);
}

#[test]
fn a_player_refuses_an_uncompressed_message_of_more_than_1_gb() {
    let message = message_head(1025);
    let size = message.len() as u64 + (1025 << 20);
    for chunk in [Vec::new(), chunk_head("", size, size)] {
        let robot = Robot::new();
        let head = [beginning(), chunk, message.clone()].concat();
        let file = File::create(robot.folder.join("x.mcap")).expect("a file");
        file.write_all_at(&head, 0).expect("there is room");
        // The data is a hole in the file, and takes no room on the disk.
        file.set_len(head.len() as u64 + (1025 << 20)).expect("a sparse file");
        assert_refused(&robot, &["play", "x.mcap"]);
    }
}

#[test]
fn a_chunk_that_only_claims_more_than_1_gb_is_damage() {
    let robot = Robot::new();
    written::file(&robot.bag().join("a.mcap"), Mode::Plain, &five("/a"));
    std::fs::write(robot.bag().join("b.mcap"), compressed_file(1, 1 << 40)).expect("a file");
    for (command, text) in [("play", "played 5 messages"), ("validate", "is damaged")] {
        let (status, said) = robot.run(&[command, "bag"]);
        assert!(status == Some(1) && said.contains(text), "{command}: {said}");
    }
}

#[test]
fn a_huge_file_of_zeros_is_refused_without_being_read() {
    let robot = Robot::new();
    let file = std::fs::File::create(robot.folder.join("x.mcap"));
    file.and_then(|file| file.set_len(3 << 30)).expect("a file that takes no room");
    for command in ["info", "validate", "repair", "play", "tail"] {
        for path in ["x.mcap", "."] {
            // A shell's counters include those of the children that it has waited for.
            let counting = ["sh", "-c", "\"$0\" \"$@\" 2>&1; echo status $?; cat /proc/$$/io"];
            let mut shoal = shoal_test_support::through(&counting, &robot.shoal(&[command, path]));
            let said = shoal_test_support::run(shoal.current_dir(&robot.folder));
            let read = said.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse::<u64>().ok());
            assert!(said.contains("only zeros") && said.contains("status 2"), "{command} {path}: {said}");
            assert!(read.expect("a count") < 64 << 20, "{command} {path}: {said}");
        }
    }
}
