//! The shared memory of a Docker container with default settings.

use std::path::Path;

use crate::folder::{mount, system};
use crate::rights::privileged;

/// Docker's size of `/dev/shm`, in bytes.
pub const DOCKER_SHM: usize = 64 << 20;

/// Like [`privileged`]. The body has its own IPC and network namespaces, a `/dev/shm` of [`DOCKER_SHM`] bytes, and no
/// `SHOAL_DIR`.
#[track_caller]
pub fn in_default_container(body: impl FnOnce()) {
    privileged(|| {
        // SAFETY: takes no pointer.
        system(unsafe { libc::unshare(libc::CLONE_NEWIPC | libc::CLONE_NEWNET) })
            .expect("a test that may mount may do this too");
        mount("tmpfs", Path::new("/dev/shm"), 0, &format!("size={DOCKER_SHM}")).expect("a small file system");
        // SAFETY: the test has this process to itself, and has not started a thread.
        unsafe { std::env::remove_var("SHOAL_DIR") };
        body();
    });
}

/// A System V segment, as `ipcs` shows it.
#[derive(Clone, Copy, Debug)]
pub struct SystemVSegment {
    /// The key. 0 once the segment is removed.
    pub key: i32,
    /// The ID.
    pub id: i32,
    /// The permission bits.
    pub mode: u32,
    /// The length in bytes.
    pub len: usize,
    /// How many bytes are in memory.
    pub resident: usize,
}

/// The System V segments of this thread's IPC namespace.
pub fn system_v_segments() -> Vec<SystemVSegment> {
    let table = std::fs::read_to_string("/proc/sysvipc/shm").expect("the kernel has System V memory");
    let parse = |line: &str| {
        let words: Vec<_> = line.split_whitespace().collect();
        Some(SystemVSegment {
            key: words[0].parse().ok()?,
            id: words[1].parse().ok()?,
            mode: u32::from_str_radix(words[2], 8).ok()? & 0o777,
            len: words[3].parse().ok()?,
            resident: words[14].parse().ok()?,
        })
    };
    table.lines().skip(1).map(|line| parse(line).expect("numbers")).collect()
}
