//! What a command reads and writes follows from what was asked for. A corrupted message shows whether it was read.

use super::robot::{Number, Robot, clock, files, latched, number, publish};
use super::written::{self, Mode};
use mcap::WriteOptions;
use mcap::records::MessageHeader;
use shoal_rmw::{Publisher, Qos};
use std::path::Path;

/// The bytes after the number of each message.
const FILLING: usize = 100;

/// Writes so many messages of `/t`, 100 seconds apart, each in a chunk of its own.
pub fn write_chunks(path: &Path, options: WriteOptions, profiles: &str, count: u64) {
    let mut writer = options.create(std::fs::File::create(path).expect("a file")).expect("a writer");
    let schema = writer.add_schema("test/msg/Number", "ros2msg", b"").expect("a type");
    let metadata =
        [("topic_type_hash".into(), number().hash.to_string()), ("offered_qos_profiles".into(), profiles.into())];
    let channel_id = writer.add_channel(schema, "/t", "cdr", &metadata.into()).expect("a channel");
    for number in 0..count {
        let header =
            MessageHeader { channel_id, sequence: 0, log_time: (1 + number) * 100_000_000_000, publish_time: 0 };
        let data = [&[0, 1, 0, 0][..], &number.to_le_bytes(), &[number as u8; FILLING]].concat();
        writer.write_to_known_channel(&header, &data).and_then(|()| writer.flush()).expect("a message");
    }
    writer.finish().expect("an end");
}

/// Changes the filling of the message with this number.
pub fn corrupt(path: &Path, number: u8) {
    let mut bytes = std::fs::read(path).expect("the file");
    let at = bytes.windows(FILLING).position(|window| window == [number; FILLING]).expect("the message");
    bytes[at] ^= 0x80;
    std::fs::write(path, bytes).expect("it can be written");
}

#[test]
fn a_start_offset_reads_no_latched_message_that_was_replaced_or_has_expired() {
    let robot = Robot::new();
    let file = robot.folder.join("x.mcap");
    for qos in ["- {depth: 2, durability: 1}", "- {depth: 100, durability: 1, lifespan: {sec: 200}}"] {
        write_chunks(&file, WriteOptions::new().compression(None), qos, 10);
        corrupt(&file, 4);
        assert_eq!(robot.played("/t", &["x.mcap", "--start-offset=850", "--rate=1000"]), [7, 8, 9], "{qos}");
    }
}

#[test]
fn a_start_offset_in_a_recorded_bag_reads_back_only_as_far_as_its_publishers_need() {
    for (has_quiet_publisher, unread, played) in [(false, 7, vec![8, 9]), (true, 4, vec![0, 8, 9])] {
        let robot = Robot::new();
        let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
        let (quiet, busy) = (robot.publisher("/t", latched(1)), robot.publisher("/t", latched(1)));
        let mut recorder = robot.record_on_command(&["/t", "--use-sim-time"]);
        for number in 0..10 {
            publish(&time, 100 + number..101 + number);
            let publisher = if number == 0 && has_quiet_publisher { &quiet } else { &busy };
            publisher.publish(&Number(number, FILLING)).expect("publishing works");
            recorder.flush();
            if number == 5 {
                recorder.ask("split");
            }
        }
        recorder.finish();
        corrupt(&files(&robot.bag())[usize::from(unread > 5)], unread);
        assert_eq!(robot.played("/t", &["bag", "--start-offset=8.5", "--rate=1000"]), played);
    }
}

#[test]
fn a_start_offset_reads_the_original_of_a_repeated_message_that_may_have_expired() {
    // The messages are 1,000 seconds apart, and the second file repeats number 2 with a log time of 4,000 seconds.
    for (offset, played) in [("3100", vec![2, 3]), ("3900", vec![3])] {
        let robot = Robot::new();
        let time = Publisher::new(&robot.node, "/clock", clock(), Qos::default()).expect("a publisher");
        let publisher = robot.publisher("/t", Qos { lifespan: 1_500_000_000_000, ..latched(1) });
        let mut recorder = robot.record_on_command(&["/t", "--use-sim-time"]);
        for (number, second) in [(0, 1000), (1, 2000), (2, 3000), (3, 5000)] {
            if number == 3 {
                publish(&time, 4000..4001);
                recorder.ask("split");
            }
            publish(&time, second..second + 1);
            publisher.publish(&Number(number, FILLING)).expect("publishing works");
            recorder.flush();
        }
        recorder.finish();
        corrupt(&files(&robot.bag())[0], 1);
        assert_eq!(robot.played("/t", &["bag", "--start-offset", offset, "--rate=1000"]), played, "{offset}");
    }
}

#[test]
fn info_takes_the_counts_of_an_sqlite_bag_from_its_metadata_only_while_they_are_true() {
    let robot = Robot::new();
    let file = written::bag(&robot.bag(), &["a.db3"], Mode::Plain).remove(0);
    let change = |statement| rusqlite::Connection::open(&file).and_then(|database| database.execute_batch(statement));
    change("UPDATE messages SET topic_id = 'unreadable' WHERE id = 3").expect("a change");
    assert!(robot.says(&["info", "--json", "bag"]).contains(r#""messages":5"#), "no row is read");
    change("DELETE FROM messages WHERE id = 3").expect("a change");
    let (status, said) = robot.run(&["info", "--json", "bag"]);
    assert!(status == Some(1) && said.contains(r#""messages":4"#) && said.contains("only 4 of the 5"), "{said}");
}

#[test]
fn a_split_does_not_write_a_long_list_of_files_again_but_a_flush_does() {
    const SPLITS: usize = 400;
    let robot = Robot::new();
    let mut recorder = robot.record_on_command(&["-a"]);
    for _ in 0..SPLITS {
        recorder.ask("split");
    }
    let counters = std::fs::read_to_string(format!("/proc/{}/io", recorder.0.id())).expect("the counters");
    let written = counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse::<usize>().ok());
    assert!(written.expect("a count") < SPLITS * (16 << 10), "{counters}");
    assert!(robot.says(&["info", "bag"]).contains(&format!("in {} files", SPLITS + 1)));
    recorder.flush();
    let description = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it is there");
    assert_eq!(description.matches("- path:").count(), SPLITS + 1);
    recorder.finish();
}
