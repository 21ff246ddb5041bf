//! Bags that another tool has filtered, converted or left without `metadata.yaml`.

use super::robot::{Robot, files, latched, publish};
use super::written::{self, Mode, Sent};
use mcap::WriteOptions;
use mcap::records::{MessageHeader, Record};
use shoal_rmw::Qos;
use std::fs::File;
use std::path::Path;

/// Whether a filter keeps a message, by the number of its file and its topic.
type Keeps = fn(usize, &str) -> bool;

/// Copies a file with its metadata records and the messages that `keeps`, as `mcap filter` does.
fn filter(from: &Path, to: &Path, options: WriteOptions, keeps: impl Fn(&mcap::Message<'_>) -> bool) {
    let bytes = std::fs::read(from).expect("the file");
    let mut writer = options.create(File::create(to).expect("a file")).expect("a writer");
    for record in mcap::read::LinearReader::new(&bytes).expect("an MCAP file") {
        if let Record::Metadata(metadata) = record.expect("a record") {
            writer.write_metadata(&metadata).expect("it is written");
        }
    }
    for message in mcap::MessageStream::new(&bytes).expect("an MCAP file").flatten().filter(keeps) {
        writer.write(&message).expect("it is written");
    }
    writer.finish().expect("an end");
}

#[test]
fn each_message_of_a_filtered_split_bag_is_read_once() {
    let recorded = Robot::new();
    let [map, frames] = ["/map", "/frames"].map(|topic| recorded.publisher(topic, latched(2)));
    let odom = recorded.publisher("/odom", Qos::default());
    publish(&frames, 0..2);
    let mut recorder = recorded.record_on_command(&["-a"]);
    for part in 0..3 {
        publish(&map, part..part + 1);
        publish(&odom, 3 * part..3 * part + 3);
        recorder.flush();
        recorder.ask("split");
    }
    recorder.finish();
    let filters: [(Keeps, _); 4] = [
        (|_, _| true, [0..3, 0..9]),
        (|_, topic| topic == "/odom", [0..0, 0..9]),
        (|_, topic| topic != "/frames", [0..3, 0..9]),
        (|file, _| file > 0, [0..3, 3..9]),
    ];
    for (keeps, expected) in filters {
        for options in [WriteOptions::new(), WriteOptions::new().use_chunks(false)] {
            let robot = Robot::new();
            std::fs::create_dir(robot.bag()).expect("a folder");
            for (number, file) in files(&recorded.bag()).iter().enumerate() {
                let copy = robot.bag().join(file.file_name().expect("a name"));
                filter(file, &copy, options.clone(), |message| keeps(number, &message.channel.topic));
            }
            for has_metadata in [false, true] {
                if has_metadata {
                    let name = "metadata.yaml";
                    std::fs::copy(recorded.bag().join(name), robot.bag().join(name)).expect("a copy");
                }
                let tailed = robot.says(&["tail", "bag"]);
                for (topic, numbers) in ["/map", "/odom"].into_iter().zip(expected.clone()) {
                    let numbers: Vec<_> = numbers.collect();
                    assert_eq!(robot.played(topic, &["bag", "--rate", "1000"]), numbers, "{topic}, {expected:?}");
                    assert_eq!(tailed.matches(topic).count(), numbers.len(), "{topic}, {expected:?}");
                }
            }
        }
    }
}

#[test]
fn a_latched_message_that_is_first_written_at_the_start_of_a_later_file_is_played() {
    let robot = Robot::new();
    let map = robot.publisher("/map", latched(1));
    publish(&map, 0..1);
    let mut recorder = robot.record_on_command(&["-a"]);
    recorder.ask("pause");
    publish(&map, 1..2);
    recorder.ask("split");
    recorder.ask("resume");
    recorder.finish();
    drop(map);
    assert_eq!(robot.played("/map", &["bag", "--rate", "1000"]), [0, 1]);
}

#[test]
fn bags_with_the_same_messages_at_the_same_times_are_equal_however_they_are_stored() {
    let robot = Robot::new();
    let sent: Vec<Sent> = [1, 2, 0, 4, 3, 5].map(|number| ("/odom", 10 + number, number)).into();
    let file = |name: &str, mode, sent| written::file(&robot.folder.join(name), mode, sent);
    file("a.db3", Mode::Plain, &sent);
    let plain = file("b.mcap", Mode::Plain, &sent);
    file("c.mcap", Mode::File, &sent);
    filter(&plain, &robot.folder.join("d.mcap"), WriteOptions::new().use_chunks(false), |_| true);
    file("split/x_0.mcap", Mode::Plain, &sent[..4]);
    file("split/x_1.mcap", Mode::Plain, &sent[4..]);
    let metadata = "rosbag2_bagfile_information: {relative_file_paths: [x_0.mcap, x_1.mcap]}";
    std::fs::write(robot.folder.join("split/metadata.yaml"), metadata).expect("a file");
    for other in ["b.mcap", "c.mcap.zstd", "d.mcap", "split"] {
        assert_eq!(robot.says(&["diff", "--times", "a.db3", other]), "equal: 6 messages on 1 topic\n", "{other}");
    }
}

/// `rosbags` reads only the channels whose QoS profiles are equal to those of an entry in `metadata.yaml`.
#[test]
fn a_new_description_has_the_unchanged_qos_profiles_of_every_channel() {
    let robot = Robot::new();
    std::fs::create_dir(robot.bag()).expect("a folder");
    let of_fast_dds = "- {history: unknown, depth: 0, reliability: best_available, deadline: {sec: 0, nsec: 0}}";
    let of_foxy = "- {history: 3, depth: 7, reliability: 0, deadline: {sec: 2147483647, nsec: 4294967295}}";
    for (number, profiles) in (0..).zip([of_fast_dds, of_foxy, of_fast_dds]) {
        let file = File::create(robot.bag().join(format!("bag_{number}.mcap"))).expect("a file");
        let mut writer = mcap::Writer::new(file).expect("a writer");
        let schema = writer.add_schema("a/msg/B", "ros2msg", b"").expect("a type");
        let metadata = [("offered_qos_profiles".to_owned(), profiles.to_owned())].into();
        let channel_id = writer.add_channel(schema, "/a", "cdr", &metadata).expect("a channel");
        let header = MessageHeader { channel_id, sequence: 0, log_time: number, publish_time: 0 };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0]).expect("a message");
        writer.finish().expect("an end");
    }
    robot.says(&["repair", "bag"]);
    let text = std::fs::read_to_string(robot.bag().join("metadata.yaml")).expect("it was written");
    let text = text.replace("\\n", " ").split_whitespace().collect::<Vec<_>>().join(" ");
    for (profile, count) in [
        ("history: 3 depth: 0 reliability: 4 durability: 2 deadline: sec: 0 nsec: 0 ", "message_count: 2"),
        (
            "history: 3 depth: 7 reliability: 0 durability: 2 deadline: sec: 2147483647 nsec: 4294967295 ",
            "message_count: 1",
        ),
    ] {
        let entry = text.split("topic_metadata").find(|entry| entry.contains(profile));
        assert!(entry.is_some_and(|entry| entry.contains(count)), "{profile} in {text}");
    }
}
