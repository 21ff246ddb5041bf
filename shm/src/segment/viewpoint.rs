//! What decides where an absolute path leads.

use std::fs::metadata;
use std::os::unix::fs::MetadataExt;

/// The root directory and the mount namespace of a thread, as far as they can be found out.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Viewpoint {
    root: Option<(u64, u64)>,
    namespace: Option<u64>,
}

impl Viewpoint {
    pub(super) fn current() -> Viewpoint {
        let root = metadata("/").ok().map(|found| (found.dev(), found.ino()));
        Viewpoint { root, namespace: mount_namespace() }
    }
}

/// The number of this thread's mount namespace. `None` without `/proc`.
pub fn mount_namespace() -> Option<u64> {
    metadata("/proc/thread-self/ns/mnt").ok().map(|found| found.ino())
}
