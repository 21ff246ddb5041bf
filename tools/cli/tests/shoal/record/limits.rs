//! Input past a limit is refused.

use super::robot::Robot;
use mcap::records::{op, MessageHeader};
use std::collections::BTreeMap;
use std::fs::File;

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

/// A file with one compressed message of so many MiB.
fn file_with_a_message_of(mebibytes: usize) -> Vec<u8> {
    let compressed = |bytes: &[u8]| zstd::encode_all(bytes, 0).expect("it is compressed");
    let length = 22 + (mebibytes as u64) * (1 << 20);
    let head = [&[op::MESSAGE][..], &length.to_le_bytes(), &[1, 0], &[1; 20]].concat();
    let data = [compressed(&head), compressed(&vec![0; 1 << 20]).repeat(mebibytes)].concat();
    let [size, stored] = [9 + length, data.len() as u64].map(u64::to_le_bytes);
    [
        mcap::MAGIC,
        &record(op::HEADER, &[text("ros2"), text("")].concat()),
        &record(op::SCHEMA, &[vec![1, 0], text("test/msg/Number"), text("ros2msg"), text("uint64 n")].concat()),
        &record(op::CHANNEL, &[vec![1, 0, 1, 0], text("/t"), text("cdr"), text("")].concat()),
        &record(op::CHUNK, &[&[1; 16][..], &size, &[0; 4], &text("zstd"), &stored, &data].concat()),
        &record(op::DATA_END, &[0; 4]),
        &record(op::FOOTER, &[0; 20]),
        mcap::MAGIC,
    ]
    .concat()
}

#[test]
fn no_command_accepts_a_message_of_more_than_1_gb() {
    let robot = Robot::new();
    let file = file_with_a_message_of(1025);
    std::fs::write(robot.folder.join("x.mcap"), &file).expect("a file");
    for command in [&["validate"][..], &["play"], &["tail"], &["diff", "x.mcap"], &["repair"]] {
        let (status, said) = robot.run(&[command, &["x.mcap"]].concat());
        assert!(matches!(status, Some(1 | 2)) && said.contains("more than 1 GB"), "{command:?}: {said}");
    }
    assert!(std::fs::read(robot.folder.join("x.mcap")).expect("the file") == file);
}
