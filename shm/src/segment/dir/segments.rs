//! The memory behind the names in a domain's directory: measuring and freeing it, whether it is in a file or in a
//! [System V segment](crate::segment::system_v).

use super::DomainDir;
use crate::segment::capacity::{Capacity, Limit};
use crate::segment::owned::Segment;
use crate::segment::sys::{self, Space};
use crate::segment::system_v::{self, Marker};
use std::cell::LazyCell;
use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;

impl DomainDir {
    /// How much shared memory the domains of this directory's root may use.
    pub fn capacity(&self) -> &Capacity {
        &self.capacity
    }

    /// The size of the shared memory, and how much of it is free. `None` if it has no limit.
    pub fn space(&self) -> Option<Space> {
        self.capacity.space(self.space_for_files())
    }

    /// The size and free space of the directory's file system. `None` if the file system has no limit.
    pub fn space_for_files(&self) -> Option<Space> {
        sys::space(&self.dir)
    }

    /// By how many bytes the use exceeds the size of the [`space`](Self::space).
    pub fn excess(&self) -> u64 {
        self.capacity.excess(self.space_for_files())
    }

    /// What limits the [`space`](Self::space).
    pub fn limit(&self) -> Limit {
        self.capacity.limit(self.space_for_files())
    }

    /// How a user gets more [`space`](Self::space), as the end of a sentence.
    pub fn advice_to_enlarge(&self) -> String {
        self.capacity.advice(self.space_for_files())
    }

    /// Whether `len` more bytes belong into the file system, and not into System V memory.
    pub(crate) fn prefers_files(&self, len: u64) -> bool {
        self.capacity.prefers_files(|| self.space_for_files(), len)
    }

    /// Whether the segment of this name is in System V memory.
    pub fn is_system_v(&self, name: &str) -> bool {
        self.marker(name).is_some()
    }

    /// Releases the pages of each segment that `is_wanted` accepts and that may occupy more than `more_than` bytes.
    /// Unlinking alone would release them only when no process maps the segment any more.
    pub fn empty_segments(&self, more_than: u64, is_wanted: impl Fn(&str) -> bool) {
        // If a step fails, the kernel frees the pages when the last process unmaps the segment.
        let _ = sys::each_name(&self.dir, &mut |name| {
            if is_wanted(name) {
                self.empty_segment(name, more_than);
            }
        });
    }

    fn empty_segment(&self, name: &str, more_than: u64) -> Option<()> {
        let found = sys::stat_at(&self.dir, name).ok()?;
        if Marker::of_stat(name, &found).is_some() {
            Segment::open_to_evict(self, name)?.discard();
        } else if found.st_blocks as u64 * 512 > more_than {
            let (file, found) = self.open_segment_to_write(name)?;
            // Punch a hole instead of truncating the file: truncation would cause SIGBUS in a reader that is reading a
            // slot.
            sys::punch(&file, 0, found.len()).ok()?;
        }
        Some(())
    }

    /// Calls `visit` with the name of each file that has this prefix, and with the bytes of memory behind that name.
    /// That includes the removed files that their owners still use.
    pub fn for_each_size(&self, prefix: &str, mut visit: impl FnMut(&str, u64)) {
        let by_key = LazyCell::new(|| HashMap::<_, _>::from_iter(system_v::list().iter().map(|it| (it.key, it.bytes))));
        let mut measure = |name: &str, marker: Option<Marker>, blocks: u64| {
            visit(name, marker.and_then(|marker| by_key.get(&marker.key).copied()).unwrap_or(blocks * 512));
        };
        // A file that is removed meanwhile takes no memory.
        let _ = sys::each_name(&self.dir, &mut |name| {
            if name.starts_with(prefix)
                && let Ok(found) = sys::stat_at(&self.dir, name)
            {
                measure(name, Marker::of_stat(name, &found), found.st_blocks as u64);
            }
        });
        for (name, found) in self.removed_files.list(prefix) {
            measure(&name, Marker::of(&name, found.mode(), found.uid(), found.len()), found.blocks());
        }
    }

    /// How many bytes of memory are behind the names with this prefix, as far as they can be listed.
    pub fn bytes_of_files(&self, prefix: &str) -> u64 {
        let mut bytes = 0;
        self.for_each_size(prefix, |_, size| bytes += size);
        bytes
    }
}
