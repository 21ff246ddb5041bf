//! The `custom_data` of a bag, in which `shoal record` notes its losses and the QoS of later publishers.
//!
//! `metadata.yaml` has the notes of the whole recording. Each file has the notes up to its own end.

use super::embedded::Embedded;
use super::numbered::recording_of;
use crate::record::report::{Losses, INCOMPLETE};
use crate::topic::yaml::Node;
use std::collections::BTreeMap;
use std::path::PathBuf;

pub(crate) const KEY: &str = "custom_data";

/// The notes that files have of themselves. The files of a recording have running totals, and recordings add up.
pub(crate) fn of_files<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> Node {
    let mut recordings = BTreeMap::new();
    for file in files {
        if let Some(root) = Embedded::of_path(file).and_then(|found| found.root()) {
            update(recordings.entry(recording_of(file)).or_insert(Node::map([])), root.at(KEY));
        }
    }
    let mut notes = Node::map([]);
    for recording in recordings.values() {
        combine(&mut notes, recording, u64::saturating_add);
    }
    notes
}

/// Adds newer notes of the same recording. No loss is forgotten.
pub(crate) fn update(notes: &mut Node, newer: &Node) {
    combine(notes, newer, u64::max);
}

fn combine(notes: &mut Node, more: &Node, combine_counts: fn(u64, u64) -> u64) {
    for (key, value) in more.entries() {
        let counts = notes.at(key).text().parse().ok().zip(value.text().parse().ok());
        let is_count = counts.is_some() && !Losses::of_notes(&Node::map([(key, value.clone())])).dropped.is_empty();
        match counts {
            Some((known, new)) if is_count => {
                notes.set(key, Node::Text(combine_counts(known, new).to_string()));
            }
            _ if key == INCOMPLETE => add_reasons(notes, value.text().split_terminator("; ")),
            _ => notes.set(key, value.clone()),
        }
    }
}

/// Adds reasons why the bag is incomplete, unless the notes have them.
pub(crate) fn add_reasons<'a>(notes: &mut Node, new: impl IntoIterator<Item = &'a str>) {
    let mut reasons: Vec<_> = notes.at(INCOMPLETE).text().split_terminator("; ").map(str::to_owned).collect();
    for reason in new {
        if !reasons.iter().any(|known| known == reason) {
            reasons.push(reason.to_owned());
        }
    }
    notes.set(INCOMPLETE, Node::Text(reasons.join("; ")));
}
