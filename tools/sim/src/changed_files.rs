//! What a run has changed below the working directory. The next run may then go another way.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The search ends after so many entries.
const MAX_ENTRIES: usize = 200_000;
const MAX_NAMED_FILES: usize = 5;

/// Names the first files and folders that have changed. `None` if there are none.
pub fn since(start: Option<SystemTime>) -> Option<String> {
    let modified = |path: &Path| path.symlink_metadata().and_then(|file| file.modified()).ok();
    let start = start?;
    let mut changed = Vec::new();
    let mut queue = VecDeque::from([PathBuf::from(".")]);
    let mut budget = MAX_ENTRIES;
    while let Some(folder) = queue.pop_front() {
        let mut entries: Vec<_> = std::fs::read_dir(folder).into_iter().flatten().flatten().take(budget).collect();
        budget -= entries.len();
        entries.sort_by_key(std::fs::DirEntry::file_name);
        for entry in entries.iter().filter(|entry| !entry.file_name().to_string_lossy().starts_with("shoal-sim-")) {
            if modified(&entry.path()).is_some_and(|time| time >= start) {
                changed.push(entry.path());
            } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                queue.push_back(entry.path());
            }
        }
    }
    let names: Vec<_> = changed.iter().take(MAX_NAMED_FILES).map(|path| path.display().to_string()).collect();
    let more = if changed.len() > names.len() { " and more" } else { "" };
    (!names.is_empty()).then(|| names.join(", ") + more)
}
