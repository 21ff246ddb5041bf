//! Bags as other programs write them.

use mcap::records::MessageHeader;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A message: its topic, its log time in nanoseconds, and its number.
pub type Sent = (&'static str, u64, u64);

/// The numbers from 0 to 4, a nanosecond apart.
pub fn five(topic: &'static str) -> Vec<Sent> {
    (0..5).map(|number| (topic, 10 + number, number)).collect()
}

/// How a file is written.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Mode {
    Plain,
    /// Each message is compressed.
    Message,
    /// The whole file is compressed.
    File,
}

fn hash() -> String {
    super::robot::number().hash.to_string()
}

/// Topics whose names begin with `/map` are latched.
fn profiles(topic: &str) -> &'static str {
    if topic.starts_with("/map") { "- history: 3\n  depth: 1\n  reliability: 1\n  durability: 1" } else { "" }
}

fn data(number: u64, mode: Mode) -> Vec<u8> {
    let data = [&[0, 1, 0, 0][..], &number.to_le_bytes()].concat();
    match mode {
        Mode::Message => zstd::encode_all(&data[..], 0).expect("it is compressed"),
        _ => data,
    }
}

/// Writes an MCAP or SQLite file, by the ending of the name. Returns its path, which compression makes longer.
pub fn file(path: &Path, mode: Mode, messages: &[Sent]) -> PathBuf {
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    if path.extension().is_some_and(|end| end == "db3") {
        sqlite(path, mode, messages);
    } else {
        mcap_file(path, mode, messages);
    }
    if mode != Mode::File {
        return path.to_owned();
    }
    let packed = PathBuf::from(format!("{}.zstd", path.display()));
    let bytes = zstd::encode_all(&std::fs::read(path).expect("the file")[..], 0).expect("it is compressed");
    std::fs::write(&packed, bytes).and_then(|()| std::fs::remove_file(path)).expect("a file");
    packed
}

/// The type has the spelling of ROS 1.
fn mcap_file(path: &Path, mode: Mode, messages: &[Sent]) {
    let mut writer = mcap::Writer::new(std::fs::File::create(path).expect("a file")).expect("a writer");
    let schema = writer.add_schema("test/Number", "ros2msg", b"uint64 n\n").expect("a type");
    for (topic, log_time, number) in messages {
        let metadata = [("topic_type_hash".into(), hash()), ("offered_qos_profiles".into(), profiles(topic).into())];
        let channel_id = writer.add_channel(schema, topic, "cdr", &BTreeMap::from(metadata)).expect("a channel");
        let header = MessageHeader { channel_id, sequence: 0, log_time: *log_time, publish_time: *log_time };
        writer.write_to_known_channel(&header, &data(*number, mode)).expect("a message");
    }
    writer.finish().expect("an end");
}

fn sqlite(path: &Path, mode: Mode, messages: &[Sent]) {
    let database = rusqlite::Connection::open(path).expect("a database");
    let tables = "PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; BEGIN; \
        CREATE TABLE topics(id INTEGER PRIMARY KEY, name TEXT UNIQUE, type TEXT, serialization_format TEXT, \
            offered_qos_profiles TEXT, type_description_hash TEXT); \
        CREATE TABLE messages(id INTEGER PRIMARY KEY, topic_id INTEGER, timestamp INTEGER, data BLOB); \
        CREATE INDEX timestamp_idx ON messages (timestamp ASC)";
    database.execute_batch(tables).expect("tables");
    for (topic, time, number) in messages {
        let new = "INSERT OR IGNORE INTO topics VALUES (NULL, ?1, 'test/msg/Number', 'cdr', ?2, ?3)";
        database.execute(new, (topic, profiles(topic), hash())).expect("a topic");
        let new = "INSERT INTO messages SELECT NULL, id, ?2, ?3 FROM topics WHERE name = ?1";
        database.execute(new, (topic, *time as i64, data(*number, mode))).expect("a message");
    }
    database.execute_batch("COMMIT").expect("there is room");
}

/// Writes a bag with one topic `/a` and five messages in each file. Its description has sorted keys and version 9.
pub fn bag(folder: &Path, names: &[&str], mode: Mode) -> Vec<PathBuf> {
    let messages =
        |part: u64| (0..5).map(|number| ("/a", 10 + 5 * part + number, 5 * part + number)).collect::<Vec<_>>();
    let files: Vec<_> = (0..).zip(names).map(|(part, name)| file(&folder.join(name), mode, &messages(part))).collect();
    let listed: Vec<_> = files.iter().map(|file| file.file_name().expect("a name").to_string_lossy()).collect();
    let (listed, count) = (listed.join(", "), 5 * names.len());
    let (format, mode) =
        if mode == Mode::Plain { ("''", "''".into()) } else { ("zstd", format!("{mode:?}").to_uppercase()) };
    let storage = if names[0].ends_with(".db3") { "sqlite3" } else { "mcap" };
    let text = format!(
        "rosbag2_bagfile_information:\n  compression_format: {format}\n  compression_mode: {mode}\n  \
         custom_data: {{driver: 'no: 7'}}\n  duration: {{nanoseconds: {}}}\n  files: []\n  message_count: {count}\n  \
         relative_file_paths: [{listed}]\n  ros_distro: rosbags\n  starting_time: {{nanoseconds_since_epoch: 10}}\n  \
         storage_identifier: {storage}\n  topics_with_message_count:\n  - message_count: {count}\n    topic_metadata: \
         {{name: /a, offered_qos_profiles: [], serialization_format: cdr, type_description_hash: '', \
         type: test/Number}}\n  version: 9\n",
        count - 1
    );
    std::fs::write(folder.join("metadata.yaml"), text).expect("a file");
    files
}

/// The names and bytes of all files in a folder.
pub fn everything_in(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("a file").path());
    paths.map(|path| (path.clone(), std::fs::read(path).expect("a file"))).collect()
}
