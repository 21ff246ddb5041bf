//! The files that belong to a bag although its `metadata.yaml` does not list them.

use super::metadata::Metadata;
use super::numbered::{is_own, numbered};
use crate::check::summarize;
use crate::file::packed;
use std::path::{Path, PathBuf};

/// Each listed file that is missing, with the unlisted file that has its start and its messages.
pub(super) fn renamed_files(folder: &Path, metadata: &Metadata, unlisted: &[&PathBuf]) -> Vec<(PathBuf, PathBuf)> {
    let mut renamed = Vec::new();
    if unlisted.is_empty() {
        return renamed;
    }
    let mut missing = metadata.totals_of_files(folder);
    missing.retain(|file, _| !file.exists());
    for file in unlisted.iter().filter(|file| !packed::is_packed(file)) {
        if missing.is_empty() {
            break;
        }
        let Ok(contents) = summarize(file) else { continue };
        let start = contents.times.map(|(first, _)| first);
        // A recorder that was killed has not counted the last messages.
        let found = missing.iter().find(|(_, (first, count))| start == Some(*first) && contents.messages() >= *count);
        if let Some(old) = found.map(|(old, _)| old.clone()) {
            missing.remove(&old);
            renamed.push((old, (*file).clone()));
        }
    }
    renamed
}

/// The files that continue the `listed` ones. `shoal record` may have died before `metadata.yaml` had them.
pub(super) fn later_files(folder: &Path, metadata: &Metadata, listed: &[PathBuf]) -> Vec<PathBuf> {
    let next = |file: &PathBuf| numbered(file, 1).filter(|next| is_own(next) && !listed.contains(next));
    let later: Vec<_> = std::iter::successors(listed.last().and_then(next), next).collect();
    if later.is_empty() {
        return later;
    }
    // If the total has more messages than the listed files, a user has taken files out of the list.
    let counted = metadata.totals_of_files(folder).values().fold(0, |sum: u64, (_, count)| sum.saturating_add(*count));
    if metadata.messages().is_some_and(|total| total > counted) {
        return Vec::new();
    }
    later
}
