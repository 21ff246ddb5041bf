//! Checks and completes `metadata.yaml` for *stock* readers: rosbag2 and the Python package `rosbags`. They need more
//! of that file than shoal does, which reads the rest from the bag's files. `top` is always the map below [`TOP`], the
//! only top-level key. A [`Node`] is a YAML value, and a *packing* is the compression of a file as a whole.

use crate::check::contents::{Contents, TopicContents};
use crate::error::{Error, Result};
use crate::file::description::Description;
use crate::file::fs::beside;
use crate::file::packed::FileCompression;
use crate::read::bag::Bag;
use crate::read::custom_data;
use crate::read::metadata::{Metadata, TOP, folder_of, resolve};
use crate::read::store::{embedded_metadata, has_compressed_messages};
use crate::topic::yaml::{self, Node};
use crate::topic::{full_topic, profile};
use shoal_message::msg::full_type_name;
use std::path::{Path, PathBuf};

const TOPICS: &str = "topics_with_message_count";
const PROFILES: &str = "offered_qos_profiles";

/// The keys that rosbag2 requires, each with the first metadata version that has it.
const KEYS: [(&str, u32); 10] = [
    ("version", 0),
    ("duration", 0),
    ("starting_time", 0),
    ("message_count", 0),
    (TOPICS, 0),
    ("compression_format", 3),
    ("compression_mode", 3),
    ("files", 5),
    ("custom_data", 6),
    ("ros_distro", 8),
];

/// The same for each topic.
const TOPIC_KEYS: [(&str, u32); 3] = [("serialization_format", 0), (PROFILES, 4), ("type_description_hash", 7)];

/// From this metadata version on, QoS profiles are a YAML list instead of a string.
const PROFILES_AS_LIST: u32 = 9;

/// Before this version, the name of each file begins with the name of the bag's folder.
const NAMES_WITHOUT_FOLDER: u32 = 4;

/// Whether the `metadata.yaml` of a bag with these files needs no correction. True if the bag has none.
pub(crate) fn accepts(bag: &Bag, files: &[Contents]) -> bool {
    let (Some(folder), Some(metadata)) = (&bag.folder, &bag.metadata) else { return true };
    let listed = metadata.0.root.at(TOP);
    let mut corrected = listed.clone();
    let lacks_topics = listed.at(TOPICS).items().is_empty() && files.iter().any(|file| file.messages() > 0);
    correct(&mut corrected, folder, files).is_ok() && corrected == *listed && !lacks_topics
}

/// Whether `metadata.yaml` can describe these files: it has one storage format and one compression for all.
pub(super) fn has_format(bag: &Bag, files: &[Contents]) -> bool {
    let is_by_file = bag.metadata.as_ref().and_then(Metadata::compression).is_some_and(|(mode, _)| mode == "file");
    // A decompressed copy next to a compressed file counts as compressed, because rosbag2 reads the compressed one.
    let is_zstd = |file: &Contents| {
        file.packing == Some(FileCompression::Zstd) || (is_by_file && beside(&file.path, ".zstd").is_file())
    };
    let has_one_compression = files.iter().all(|file| file.packing.is_none()) || files.iter().all(is_zstd);
    has_one_compression && files.array_windows().all(|[a, b]| a.storage == b.storage)
}

/// Adds the missing keys to the entries below [`TOP`], and corrects the format and the names of the files. The caller
/// sets the counts and the times.
pub(super) fn correct(top: &mut Node, folder: &Path, files: &[Contents]) -> Result<()> {
    let Some(first) = files.first() else { return Ok(()) };
    for (key, since) in KEYS {
        if version(top) >= since && !has(top, key) {
            top.set(key, fresh(files, &Node::map([]))?.at(TOP).at(key).clone());
        }
    }
    if files.iter().all(|file| file.storage.name() != top.at("storage_identifier").text()) {
        top.set("storage_identifier", Node::Plain(first.storage.name().into()));
    }
    correct_files(top, folder);
    let mut entries = top.at(TOPICS).items().to_vec();
    for entry in &mut entries {
        correct_topic(entry, files, version(top));
    }
    top.set(TOPICS, Node::List(entries));
    Ok(())
}

pub(super) fn version(top: &Node) -> u32 {
    top.at("version").text().parse().unwrap_or(0)
}

fn has(node: &Node, key: &str) -> bool {
    node.entries().iter().any(|(known, _)| known == key)
}

fn correct_topic(entry: &mut Node, files: &[Contents], version: u32) {
    let mut topic = entry.at("topic_metadata").clone();
    for (key, since) in TOPIC_KEYS {
        if version >= since && !has(&topic, key) {
            let unknown = TopicContents { encoding: "cdr".into(), ..TopicContents::default() };
            let channel = files.iter().flat_map(|file| &file.channels).find(|channel| is_entry_of(entry, channel));
            topic.set(key, new_topic(channel.unwrap_or(&unknown), version).at("topic_metadata").at(key).clone());
        }
    }
    match topic.at(PROFILES) {
        list @ Node::List(_) if version < PROFILES_AS_LIST => {
            topic.set(PROFILES, profiles_for(&list.document(), version))
        }
        Node::Text(text) if version >= PROFILES_AS_LIST => topic.set(PROFILES, profiles_for(text, version)),
        _ => {}
    }
    entry.set("topic_metadata", topic);
    if !has(entry, "message_count") {
        entry.set("message_count", Node::number(0));
    }
}

/// Corrects the listed names under which rosbag2 would not find a file, and the entries for whole-file compression.
fn correct_files(top: &mut Node, folder: &Path) {
    let version = version(top);
    let mut names = top.at("relative_file_paths").items().to_vec();
    let mut packings = Vec::new();
    for name in &mut names {
        let ours = resolve(folder, name.text());
        // `ours` is the file that shoal reads, and `theirs` the one that rosbag2 reads. shoal prefers a whole
        // decompressed copy.
        let theirs = base(folder, version).join(name.text()).canonicalize().ok();
        let theirs = theirs.filter(|theirs| ours.canonicalize().is_ok_and(|ours| ours.parent() == theirs.parent()));
        if theirs.is_none() && ours.is_file() && folder_of(&ours) == folder {
            *name = name_of(&ours, folder, version);
        }
        let path = theirs.unwrap_or(ours);
        packings.extend(std::fs::File::open(&path).and_then(|file| FileCompression::of(&path, &file)));
    }
    top.set("relative_file_paths", Node::List(names));
    let is_by_file = top.at("compression_mode").text().eq_ignore_ascii_case("file");
    // Correct the compression only if all files agree with each other, and contradict `metadata.yaml`.
    let (mode, format) = match packings.first() {
        _ if packings.array_windows().any(|[a, b]| a != b) => return,
        Some(None) if is_by_file => ("", ""),
        Some(Some(FileCompression::Zstd)) if !is_by_file => ("FILE", "zstd"),
        _ => return,
    };
    top.set("compression_mode", Node::Text(mode.into()));
    top.set("compression_format", Node::Text(format.into()));
}

/// The folder in which rosbag2 looks up the listed names.
fn base(folder: &Path, version: u32) -> PathBuf {
    folder.join(if version < NAMES_WITHOUT_FOLDER { ".." } else { "" })
}

/// The name under which `metadata.yaml` lists a file of its folder.
pub(super) fn name_of(file: &Path, folder: &Path, version: u32) -> Node {
    let real = folder.canonicalize().unwrap_or_default();
    let prefix = if version < NAMES_WITHOUT_FOLDER { real.file_name().unwrap_or_default() } else { Default::default() };
    Node::Text(Path::new(prefix).join(file.file_name().unwrap_or_default()).to_string_lossy().into_owned())
}

/// New metadata with the storage, compression, custom data and ROS distribution that `files` show. It has no file
/// names, topics or counts yet. `entries` are added to the custom data.
pub(super) fn fresh(files: &[Contents], entries: &Node) -> Result<Node> {
    let empty = Description { topics: &[], files: &[], distribution: "", custom_data: &[] }.text();
    let mut top = yaml::parse(&empty).map_err(Error::Incomplete)?.root;
    let Some(first) = files.iter().find(|file| file.messages() > 0).or(files.first()) else { return Ok(top) };
    top.set("storage_identifier", Node::Plain(first.storage.name().into()));
    let compression = match first.packing {
        Some(packing) => Some(("FILE", packing.name())),
        None => has_compressed_messages(&first.path)?.then_some(("MESSAGE", "zstd")),
    };
    if let Some((mode, format)) = compression {
        top.set("compression_mode", Node::Text(mode.into()));
        top.set("compression_format", Node::Text(format.into()));
    }
    if let Some(embedded) = files.iter().rev().find_map(|file| embedded_metadata(&file.path)) {
        for key in [custom_data::KEY, "ros_distro"].into_iter().filter(|key| !embedded.at(key).is_nothing()) {
            top.set(key, embedded.at(key).clone());
        }
    }
    let mut all_entries = top.at(custom_data::KEY).clone();
    custom_data::update(&mut all_entries, entries);
    top.set(custom_data::KEY, all_entries);
    Ok(Node::map([(TOP, top)]))
}

/// Whether an entry of `topics_with_message_count` has the name and the type of a channel.
pub(super) fn is_entry_of(entry: &Node, channel: &TopicContents) -> bool {
    let listed = entry.at("topic_metadata");
    full_topic(listed.at("name").text()) == full_topic(&channel.name)
        && full_type_name(listed.at("type").text()) == full_type_name(&channel.type_name)
}

/// QoS profiles in the form of this metadata version.
fn profiles_for(text: &str, version: u32) -> Node {
    let numbered = profile::with_numbers(&Node::Text(text.into()));
    if version >= PROFILES_AS_LIST {
        Node::List(yaml::parse(text).map(|found| found.root.items().to_vec()).unwrap_or_default())
    } else if numbered.is_empty() {
        Node::Text(String::new())
    } else {
        Node::Text(Node::List(numbered).document().trim_end().to_owned())
    }
}

pub(super) fn new_topic(topic: &TopicContents, version: u32) -> Node {
    let described = Node::map([
        ("name", Node::Text(topic.name.clone())),
        ("type", Node::Text(topic.type_name.clone())),
        ("serialization_format", Node::Text(topic.encoding.clone())),
        ("offered_qos_profiles", profiles_for(&topic.profiles, version)),
        ("type_description_hash", Node::Text(topic.type_hash.clone())),
    ]);
    Node::map([("topic_metadata", described), ("message_count", Node::number(topic.messages))])
}
