//! Reads and merges `custom_data`, the map in a bag's metadata in which `shoal record` stores its losses and the QoS of
//! later publishers.
//!
//! `metadata.yaml` has the entries for the whole recording. Each file has those up to its own end.

use super::embedded::Embedded;
use super::numbered::{leading_entry, recording_of};
use crate::record::losses::Losses;
use crate::record::report::INCOMPLETE;
use crate::topic::yaml::Node;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

pub(crate) const KEY: &str = "custom_data";

/// The metadata record with which a repair marks a file that had corrupted bytes, or was a truncated copy.
pub(crate) const REPAIR_RECORD: &str = "shoal repair";

/// The `custom_data` in these files. Within a recording, counts are running totals. Different recordings are summed.
pub(crate) fn of_files<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> Node {
    let mut recordings = BTreeMap::new();
    for file in files {
        if let Some(root) = Embedded::of_path(file).and_then(|found| found.root()) {
            update(recordings.entry(recording_of(file)).or_insert(Node::map([])), root.at(KEY));
        }
    }
    let mut data = Node::map([]);
    for recording in recordings.values() {
        combine(&mut data, recording, u64::saturating_add);
    }
    data
}

/// The reasons with which a repair has marked a file.
pub(crate) fn repair_mark(file: &Path) -> Option<String> {
    leading_entry(file, REPAIR_RECORD, INCOMPLETE)
}

/// Whether these entries show that the bag lacks messages.
pub(super) fn has_losses(data: &Node) -> bool {
    !Losses::of_custom_data(data).is_empty() || !data.at(INCOMPLETE).text().is_empty()
}

/// Adds the reasons with which repairs have marked these files.
pub(super) fn add_repairs<'a>(data: &mut Node, files: impl Iterator<Item = &'a PathBuf>) {
    for reason in files.filter_map(|file| repair_mark(file)) {
        add_reasons(data, reason.split_terminator("; "));
    }
}

/// Adds newer entries of the same recording. No loss is forgotten.
pub(crate) fn update(data: &mut Node, newer: &Node) {
    combine(data, newer, u64::max);
}

/// Merges `more` into `data`. Loss counts go through `combine_counts`, reasons accumulate, and other values are
/// replaced.
fn combine(data: &mut Node, more: &Node, combine_counts: fn(u64, u64) -> u64) {
    // A recorder may lose messages of thousands of topics, so the keys are not searched one by one.
    let mut entries = data.entries().to_vec();
    let positions: BTreeMap<_, _> = data.entries().iter().map(|(key, _)| key).zip(0..).collect();
    for (key, value) in more.entries().iter().filter(|(key, _)| key != INCOMPLETE) {
        let Some((_, known)) = positions.get(key).and_then(|position: &usize| entries.get_mut(*position)) else {
            entries.push((key.clone(), value.clone()));
            continue;
        };
        let is_count = !Losses::of_custom_data(&Node::map([(key, value.clone())])).dropped.is_empty();
        *known = match known.text().parse().ok().zip(value.text().parse().ok()) {
            Some((old, new)) if is_count => Node::Text(combine_counts(old, new).to_string()),
            _ => value.clone(),
        };
    }
    *data = Node::Map(entries);
    if !more.at(INCOMPLETE).is_nothing() {
        add_reasons(data, more.at(INCOMPLETE).text().split_terminator("; "));
    }
}

/// Adds reasons why the bag is incomplete, unless `data` has them.
pub(crate) fn add_reasons<'a>(data: &mut Node, new: impl IntoIterator<Item = &'a str>) {
    let mut reasons: Vec<_> = data.at(INCOMPLETE).text().split_terminator("; ").map(str::to_owned).collect();
    for reason in new {
        if !reasons.iter().any(|known| known == reason) {
            reasons.push(reason.to_owned());
        }
    }
    data.set(INCOMPLETE, Node::Text(reasons.join("; ")));
}
