//! Reading bags of every kind that the crate `mcap` writes, and bags that were damaged.

use super::control::{Control, Item};
use super::error::PlayError;
use super::options::PlayOptions;
use super::reader::Prefetcher;
use crate::topic::selection::Selection;
use mcap::records::MessageHeader;
use mcap::{Compression, WriteOptions};
use shoal_test_support::TempDir;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The QoS profile of a latched topic.
const LATCHED: &str = "- depth: 2\n  durability: 1\n";

/// A temporary folder whose name has spaces, as the names of bags may have.
fn folder() -> TempDir {
    TempDir::on_disk_named("shoal play ")
}

/// A message: its topic, its log time and its only data byte.
type Sent = (&'static str, u64, u8);

/// Writes messages in this order. Topics whose names begin with `/latched` are latched.
fn write(file: &Path, options: &WriteOptions, messages: &[Sent]) {
    let created = std::fs::File::create(file).expect("a file");
    let mut writer = options.clone().profile("ros2").create(created).expect("a writer");
    let schema = writer.add_schema("a/msg/B", "ros2msg", b"uint8 b\n").expect("a type");
    let mut channels = BTreeMap::new();
    for (topic, log_time, byte) in messages {
        let profiles = if topic.starts_with("/latched") { LATCHED } else { "" };
        let metadata = BTreeMap::from([("offered_qos_profiles".to_owned(), profiles.to_owned())]);
        let channel = *channels
            .entry(*topic)
            .or_insert_with(|| writer.add_channel(schema, topic, "cdr", &metadata).expect("a channel"));
        let header = MessageHeader { channel_id: channel, sequence: 0, log_time: *log_time, publish_time: 0 };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0, *byte]).expect("a message");
    }
    writer.finish().expect("an end");
}

/// The messages in playback order, and the warnings.
type Played = (Vec<(String, u64, u8)>, Vec<String>);

/// Reads a bag as the player's prefetching thread does.
fn read(bag: &Path, set: impl FnOnce(&mut PlayOptions)) -> Result<Played, PlayError> {
    let all = Selection::new(&[], false, Some(""), None).expect("all");
    let mut options = PlayOptions::new(0, bag.to_owned(), all);
    set(&mut options);
    // The queue is unbounded, so this thread can read the whole bag before it empties the queue.
    let control = Control::new(usize::MAX, false, 1.0);
    Prefetcher::open(&options, control.clone())?.0.read_all();
    let (mut topics, mut messages, mut said) = (Vec::new(), Vec::new(), Vec::new());
    while let Some(item) = control.pop() {
        match item {
            Item::Topic(topic) => topics.push(topic.name),
            Item::Message { topic, time, data, .. } => {
                messages.push((topics[topic].clone(), time, data.last().copied().unwrap_or_default()));
            }
            Item::Damage(what) | Item::Warning(what) => said.push(what),
            Item::Begin(_) | Item::Jump(_) | Item::Until(_) => {}
            Item::End => return Ok((messages, said)),
        }
    }
    panic!("the reader has not said that this is the end: {said:?}");
}

fn owned(sent: &[Sent]) -> Vec<(String, u64, u8)> {
    sent.iter().map(|(topic, time, byte)| ((*topic).to_owned(), *time, *byte)).collect()
}

#[test]
fn every_kind_of_file_is_played_in_the_order_of_time_and_of_the_file_for_equal_times() {
    let folder = folder();
    // Conversion tools write one topic after the other, so the file is not in time order.
    let (mut sent, mut expected) = (Vec::new(), Vec::new());
    for topic in ["/a", "/b", "/c"] {
        sent.extend((0..100).flat_map(|n| [(topic, 10 + n, 1), (topic, 10 + n, 2)]));
    }
    for n in 0..100 {
        expected.extend(["/a", "/b", "/c"].iter().flat_map(|topic| [(*topic, 10 + n, 1), (*topic, 10 + n, 2)]));
    }
    let small = || WriteOptions::new().chunk_size(Some(1000));
    let kinds = [
        small().compression(None),
        small().compression(Some(Compression::Lz4)),
        small().compression(Some(Compression::Zstd)),
        WriteOptions::new(),
        small().emit_message_indexes(false),
        small().emit_chunk_indexes(false),
        small().emit_summary_records(false).emit_summary_offsets(false),
        small().repeat_channels(false).repeat_schemas(false),
        WriteOptions::new().use_chunks(false),
        WriteOptions::new().use_chunks(false).emit_summary_records(false),
    ];
    for (number, options) in kinds.iter().enumerate() {
        let file = folder.join(format!("kind {number}.mcap"));
        write(&file, options, &sent);
        let (messages, said) = read(&file, |_| {}).expect("it can be played");
        assert_eq!((messages, said), (owned(&expected), Vec::new()), "kind {number}");
    }
}

#[test]
fn a_bag_is_played_in_the_order_of_its_description_or_else_of_time() {
    let folder = folder();
    let options = WriteOptions::new();
    for (name, time) in [("my run_2.mcap", 1), ("my run_10.mcap", 2), ("other.mcap", 3)] {
        write(&folder.join(name), &options, &[("/a", time, 0)]);
    }
    let times = || {
        let (messages, _) = read(&folder, |_| {}).expect("it can be played");
        messages.iter().map(|(_, time, _)| *time).collect::<Vec<_>>()
    };
    assert_eq!(times(), [1, 2, 3], "loose files are merged");
    let description = "rosbag2_bagfile_information:\n  version: 9\n  relative_file_paths:\n    - my run_2.mcap\n    - \
                       \"my run_10.mcap\"\n";
    std::fs::write(folder.join("metadata.yaml"), description).expect("a file");
    assert_eq!(times(), [1, 2]);
}

#[test]
fn a_start_within_the_bag_brings_what_was_latched_before() {
    let folder = folder();
    let sent = [
        ("/latched", 1_000, 1),
        ("/latched", 1_001, 2),
        ("/live", 1_002, 3),
        ("/latched", 1_003, 4),
        ("/live", 1_010, 5),
        ("/live", 1_020, 6),
        ("/latched", 1_021, 7),
    ];
    let expected = [("/latched", 1_010, 2), ("/latched", 1_010, 4), ("/live", 1_010, 5), ("/live", 1_020, 6)];
    for options in [WriteOptions::new().chunk_size(Some(1)), WriteOptions::new(), WriteOptions::new().use_chunks(false)]
    {
        let file = folder.join("bag.mcap");
        write(&file, &options, &sent);
        let within = |play: &mut PlayOptions| {
            play.start_offset = Some(Duration::from_nanos(10));
            play.duration = Some(Duration::from_nanos(10));
        };
        assert_eq!(read(&file, within).expect("it can be played").0, owned(&expected));
        let late = read(&file, |play| play.start_offset = Some(Duration::from_secs(1))).expect_err("it is over");
        assert!(late.to_string().contains("smaller --start-offset than 1.0"), "{late}");
    }
}

#[test]
fn topics_that_are_not_there_are_named_beside_those_that_are() {
    let folder = folder();
    let file = folder.join("bag.mcap");
    write(&file, &WriteOptions::new(), &[("/a", 1, 1), ("/b/_hidden", 2, 2)]);
    let named = |names: &[&str]| {
        let names: Vec<_> = names.iter().map(ToString::to_string).collect();
        let topics = Selection::new(&names, false, None, None).expect("names");
        read(&file, |play| play.topics = topics)
    };
    assert_eq!(named(&["b/_hidden"]).expect("it is there").0, owned(&[("/b/_hidden", 2, 2)]));
    let missing = named(&["/a", "/c"]).expect_err("/c is missing").to_string();
    assert_eq!(missing, "the bag has no topic /c; it has /a, /b/_hidden");
}

/// Truncates a file at every length, and corrupts each of its bytes in turn.
#[test]
fn a_damaged_file_never_ends_cleanly_with_messages_missing_and_never_brings_wrong_ones() {
    let folder = folder();
    let (whole, broken) = (folder.join("whole.mcap"), folder.join("broken.mcap"));
    let sent: Vec<_> = (0..5).map(|n| ("/a", 1_000 + u64::from(n), n)).collect();
    write(&whole, &WriteOptions::new().chunk_size(Some(60)).compression(None), &sent);
    let (bytes, sent) = (std::fs::read(&whole).expect("a file"), owned(&sent));
    let mut before = 0;
    for length in 0..bytes.len() {
        std::fs::write(&broken, &bytes[..length]).expect("a file");
        let Ok((messages, said)) = read(&broken, |_| {}) else { continue };
        assert!(sent.starts_with(&messages) && messages.len() >= before, "{length}: {messages:?}");
        assert!(!said.is_empty() || messages == sent, "{length}: messages are missing, and the end is clean");
        before = messages.len();
    }
    assert_eq!(before, sent.len());
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 0x81;
        std::fs::write(&broken, &changed).expect("a file");
        let Ok((messages, said)) = read(&broken, |_| {}) else { continue };
        assert!(messages.iter().all(|message| sent.contains(message)), "byte {at} is wrong: {messages:?}");
        assert!(messages.len() == sent.len() || !said.is_empty(), "byte {at} is wrong: {messages:?}");
    }
}

#[test]
fn files_of_other_formats_get_an_advice() {
    let folder = folder();
    for (bytes, advice) in [
        (&b"SQLite format 3\0 and more"[..], "not a database"),
        (b"#ROSBAG V2.0\n", "--dst-storage mcap"),
        (
            &zstd::encode_all(&b"an archive of a bag"[..], 0).expect("it is compressed"),
            "if it is an archive, unpack it",
        ),
        (b"", "is empty"),
        (b"text", "is not an MCAP file"),
    ] {
        std::fs::write(folder.join("bag"), bytes).expect("a file");
        let error = read(&folder.join("bag"), |_| {}).expect_err("it is not a bag").to_string();
        assert!(error.contains(advice), "{error}");
    }
    let empty = read(&folder, |_| {}).expect_err("there is no .mcap file").to_string();
    assert!(empty.contains("it has no .mcap file"), "{empty}");
    write(&folder.join("none.mcap"), &WriteOptions::new(), &[]);
    assert!(read(&folder, |_| {}).expect_err("no messages").to_string().ends_with("has no messages"));
}

#[test]
fn a_file_that_cannot_be_sorted_is_reported() {
    let folder = folder();
    let sent: Vec<_> = (1..1100).flat_map(|time| [("/a", time, 0), ("/a", 5000 + time, 0)]).collect();
    write(&folder.join("bag.mcap"), &WriteOptions::new().use_chunks(false), &sent);
    let (_, said) = read(&folder, |_| {}).expect("it can be played");
    assert!(said.len() == 1 && said[0].contains("out of order"), "{said:?}");
    let mut feed = crate::Feed::in_time_order(&folder).expect("it can be read");
    for _ in &sent {
        assert!(matches!(feed.try_next(), Ok(crate::Next::Message(_))));
    }
    let error = feed.try_next().map(drop).expect_err("the order was wrong").to_string();
    assert!(error.contains(&said[0]), "{error}");
}
