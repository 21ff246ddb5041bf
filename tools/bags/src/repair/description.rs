//! Updates `metadata.yaml` after a repair. Counts, times and the lists of files and topics change, and `custom_data`
//! names the damage. Other keys stay, unless rosbag2 or `rosbags` (the *stock* readers) would refuse them.

use super::stock::{self, fresh, is_entry_of, new_topic};
use crate::check::contents::{Contents, TopicContents};
use crate::error::{Error, Result, at};
use crate::file::edits::{with_checksum, write_metadata};
use crate::file::fs::FileOptions;
use crate::file::index::span;
use crate::read::bag::Bag;
use crate::read::custom_data;
use crate::read::listing::Listing;
use crate::read::metadata::{self, Metadata, TOP, folder_of};
use crate::topic::profile;
use crate::topic::yaml::Node;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The new text of `metadata.yaml` for `files`, which must not be empty. The text is parsed again to verify it.
pub(super) fn text(folder: &Path, bag: &Bag, files: &[Contents], damage: &[String]) -> Result<String> {
    let mut root =
        bag.metadata.as_ref().map_or_else(|| fresh(files, bag.custom_data()), |before| Ok(before.0.root.clone()))?;
    let mut top = root.at(TOP).clone();
    stock::correct(&mut top, folder, files)?;
    let messages = files.iter().map(Contents::messages).sum();
    set_totals(&mut top, files.iter().fold(None, |times, file| span(times, file.times)), messages);
    set_topics(&mut top, files, &bag.listing);
    set_files(&mut top, folder, files);
    if !damage.is_empty() {
        let mut entries = top.at(custom_data::KEY).clone();
        custom_data::add_reasons(&mut entries, damage.iter().map(String::as_str));
        top.set(custom_data::KEY, entries);
    }
    root.set(TOP, top);
    let text = with_checksum(root.document());
    let is_right = |read: Metadata| {
        let listed = read.files(folder);
        let names = listed.iter().map(|path| path.file_name());
        read.messages() == Some(messages) && names.eq(files.iter().map(|file| file.path.file_name()))
    };
    if Metadata::parse(&text).is_ok_and(|read| read.is_some_and(is_right)) {
        Ok(text)
    } else {
        Err(Error::Undescribed { path: folder.join(metadata::NAME) })
    }
}

/// Replaces `metadata.yaml`, and returns the path of the backup.
pub(super) fn write(path: &Path, text: &str) -> Result<Option<PathBuf>> {
    let original = write_metadata(path, text, FileOptions { is_durable: true, access: None })?;
    // Some file systems cannot sync a folder.
    let _ = std::fs::File::open(folder_of(path)).and_then(|folder| folder.sync_all());
    if std::fs::read_to_string(path).map_err(at("read", path))? == text {
        Ok(original)
    } else {
        Err(at("read back", path)(std::io::Error::other("its text differs from what was written")))
    }
}

/// The text with which a file with corrupted bytes is marked as incomplete.
pub(super) fn corrupted(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    format!("{name} had corrupted bytes, so messages may be missing or altered")
}

/// The same for a file that was cut after its recorder had written it.
pub(super) fn lost_end(path: &Path) -> String {
    format!("{} had lost its end", path.file_name().unwrap_or_default().to_string_lossy())
}

fn set_totals(node: &mut Node, times: Option<(u64, u64)>, messages: u64) {
    let (first, last) = times.unwrap_or_default();
    node.set("duration", Node::map([("nanoseconds", Node::number(last - first))]));
    node.set("starting_time", Node::map([("nanoseconds_since_epoch", Node::number(first))]));
    node.set("message_count", Node::number(messages));
}

/// The channels of all files. Channels are joined only if they agree in everything, because `rosbags` reads only the
/// channels for which `metadata.yaml` has an entry with the same QoS profiles and type hash.
fn distinct_channels(files: &[Contents]) -> Vec<TopicContents> {
    let mut distinct: BTreeMap<_, TopicContents> = BTreeMap::new();
    for channel in files.iter().flat_map(|file| &file.channels) {
        let key = (&channel.name, &channel.type_name, &channel.encoding, &channel.type_hash, &channel.profiles);
        distinct.entry(key).and_modify(|known| known.messages += channel.messages).or_insert_with(|| channel.clone());
    }
    distinct.into_values().collect()
}

fn numbered_profiles(channel: &TopicContents) -> Vec<Node> {
    profile::with_numbers(&Node::Text(channel.profiles.clone()))
}

/// Updates the counts of the listed topics, and adds an entry for each channel that has none. The user's edits stay.
fn set_topics(top: &mut Node, files: &[Contents], listing: &Listing) {
    let mut entries = top.at("topics_with_message_count").items().to_vec();
    let mut counts = vec![0; entries.len()];
    let mut unlisted = Vec::new();
    for mut channel in distinct_channels(files) {
        let edit = listing.edit(&channel);
        channel.type_name = edit.type_name.unwrap_or(channel.type_name);
        let profiles = numbered_profiles(&channel);
        // Among the entries of its topic, prefer one with the same QoS profiles, and then one that is still unused.
        let best = (0..entries.len()).filter(|at| is_entry_of(&entries[*at], &channel)).min_by_key(|at| {
            let listed = profile::with_numbers(entries[*at].at("topic_metadata").at("offered_qos_profiles"));
            (listed != profiles, counts[*at] > 0)
        });
        match best {
            Some(at) => counts[at] += channel.messages,
            None if edit.is_removed => {}
            None => unlisted.push(channel),
        }
    }
    for (entry, count) in entries.iter_mut().zip(counts) {
        entry.set("message_count", Node::number(count));
    }
    let version = stock::version(top);
    entries.extend(unlisted.iter().map(|channel| new_topic(channel, version)));
    top.set("topics_with_message_count", Node::List(entries));
}

/// Updates the lists of files. A file that is already listed keeps the spelling of its path.
fn set_files(top: &mut Node, folder: &Path, files: &[Contents]) {
    let version = stock::version(top);
    let key = |name: &Node| metadata::resolve(folder, name.text()).file_name().map(ToOwned::to_owned);
    let names: BTreeMap<_, _> = top.at("relative_file_paths").items().iter().map(|name| (key(name), name)).collect();
    let entries: BTreeMap<_, _> = top.at("files").items().iter().map(|entry| (key(entry.at("path")), entry)).collect();
    let described = files.iter().map(|file| {
        let own = file.path.file_name().map(ToOwned::to_owned);
        let name = names.get(&own).map_or_else(|| stock::name_of(&file.path, folder, version), |name| (*name).clone());
        let mut entry = entries.get(&own).map_or_else(|| Node::map([("path", name.clone())]), |entry| (*entry).clone());
        set_totals(&mut entry, file.times, file.messages());
        (name, entry)
    });
    let (names, entries) = described.unzip();
    top.set("relative_file_paths", Node::List(names));
    // Older versions have no such list.
    if !top.at("files").is_nothing() {
        top.set("files", Node::List(entries));
    }
}
