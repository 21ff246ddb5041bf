//! [System V segments](super::system_v) that no process can find any more, because their markers are gone.

use super::capacity::DEFAULT_ROOT;
use super::sys;
use super::system_v::{self, Listed};
use std::collections::HashSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// The segments of this user that have no marker, and that no process has attached.
#[derive(Debug)]
pub struct Orphans(Vec<Listed>);

impl Orphans {
    /// How long a node leaves an orphan alone, unless memory is short. Its marker might be in another `/dev/shm` of
    /// this IPC namespace, where a reader still wants the messages of an ended publisher.
    pub const GRACE: Duration = Duration::from_secs(60);

    /// Finds the orphans that have not been attached for `unused_for`.
    pub fn find(unused_for: Duration) -> Orphans {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let is_unused = |segment: &Listed| now.abs_diff(segment.changed_at) >= unused_for.as_secs();
        let mut segments = system_v::list();
        segments
            .retain(|segment| segment.creator == sys::effective_uid() && !segment.is_attached && is_unused(segment));
        if !segments.is_empty() {
            // A marker is older than its segment, so this later search finds it.
            let keys = keys_of_files();
            segments.retain(|segment| keys.as_ref().is_ok_and(|keys| !keys.contains(&segment.key)));
        }
        Orphans(segments)
    }

    /// How many segments there are.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// How much memory the segments take.
    pub fn bytes(&self) -> u64 {
        self.0.iter().map(|segment| segment.bytes).sum()
    }

    /// Removes the segments.
    pub fn remove(self) {
        for segment in self.0 {
            // Another process may have been faster.
            let _ = segment.id.remove();
        }
    }
}

/// The keys that belong to the files of all domains that this process may read.
fn keys_of_files() -> io::Result<HashSet<libc::key_t>> {
    let name_of = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut keys = HashSet::new();
    for parent in entries(Path::new(DEFAULT_ROOT))?.iter().filter(|path| name_of(path).starts_with("shoal-")) {
        for domain in entries(parent)? {
            keys.extend(entries(&domain)?.iter().map(|file| system_v::key_of(&name_of(file))));
        }
    }
    Ok(keys)
}

/// Empty if `dir` is gone, is no directory, or is closed to this process.
fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    match std::fs::read_dir(dir) {
        Ok(entries) => entries.map(|entry| Ok(entry?.path())).collect(),
        Err(error) => match error.kind() {
            ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::PermissionDenied => Ok(Vec::new()),
            _ => Err(error),
        },
    }
}
