//! How much shared memory the domains may use, and whether a new segment is a file or a
//! [System V segment](super::system_v).
//!
//! With `SHOAL_DIR`, the capacity is the size of that file system. By default it is what an ordinary Linux gives to
//! `/dev/shm`, which is half of the RAM, or else half of the control group's memory limit. If `/dev/shm` is smaller,
//! as in a Docker container, the segments that do not fit there *overflow* into System V memory.

use super::access::Access;
use super::sys::{self, Space};
use super::system_v;
use crate::cgroup::MemoryLimit;
use crate::futex::Deadline;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The directory of all domains, unless the user has chosen one.
pub const DEFAULT_ROOT: &str = "/dev/shm";

/// Segments leave half of a small file system to the registry and to other programs, but no more than this.
const MAX_FILE_RESERVE: u64 = 64 << 20;

/// A segment of up to this many bytes may use half of that reserve. Each process has a few of them, and the kernel
/// allows only 4,096 System V segments.
const SMALL_SEGMENT: u64 = 128 << 10;

/// After the kernel has refused a segment, nothing overflows for this long.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(10);

/// The value of `SHOAL_DIR`. An empty value counts as unset, because compose files and service units turn an unset
/// variable into an empty one.
pub fn chosen_root() -> Option<PathBuf> {
    std::env::var_os("SHOAL_DIR").filter(|root| !root.is_empty()).map(PathBuf::from)
}

/// Whether `root` is the default, `/dev/shm`, and the user has not set `SHOAL_DIR`.
pub fn is_default_root(root: &Path) -> bool {
    root == Path::new(DEFAULT_ROOT) && chosen_root().is_none()
}

/// What limits the shared memory of a process.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Limit {
    /// The size of the file system.
    FileSystem,
    /// Half of the RAM. What does not fit into the file system is in System V memory.
    Ram,
    /// The memory limit of the process's control group.
    ControlGroup,
}

/// The bytes under one limit.
struct Pool {
    limit: Limit,
    total: u64,
    used: u64,
}

/// The capacity below one root directory, as one process sees it.
///
/// The atomics are those of std, and only hints: a segment of either kind is correct at any time.
#[derive(Debug, Default)]
pub struct Capacity {
    root: PathBuf,
    /// Half of the RAM, if the file system is smaller and may overflow.
    with_overflow: Option<u64>,
    control_group: Option<MemoryLimit>,
    /// Nothing overflows before this time, in ns of CLOCK_MONOTONIC.
    paused_until: AtomicU64,
    has_other_ipc_namespace: AtomicBool,
    /// The error with which the kernel or a sandbox first refused System V memory.
    refusal: OnceLock<io::Error>,
    has_reported_refusal: AtomicBool,
}

impl Capacity {
    /// The capacity of the domains below `root`, whose file system has the space `files`.
    pub fn of(root: &Path, access: Access, files: Option<Space>) -> Capacity {
        let mut capacity = Capacity { root: root.to_owned(), ..Capacity::default() };
        if !is_default_root(root) {
            return capacity;
        }
        let ram = sys::ram();
        capacity.control_group = MemoryLimit::find(Path::new("/")).filter(|limit| limit.bytes() < ram);
        // The RAM may have grown a little since the file system was mounted.
        let is_small = files.is_some_and(|files| files.total < ram / 2 - ram / 16);
        // The kernel also opens a segment to its creator's primary group.
        let is_private = !matches!(access, Access::Group(gid) if gid != sys::effective_gid());
        if is_small {
            match system_v::check_support() {
                Ok(()) => capacity.with_overflow = is_private.then_some(ram / 2),
                Err(error) => capacity.record_refusal(error),
            }
        }
        capacity
    }

    /// Whether new segments may be in System V memory.
    pub fn overflows(&self) -> bool {
        self.with_overflow.is_some()
            && !self.has_other_ipc_namespace()
            && Deadline::at(self.paused_until.load(Ordering::Relaxed)).passed()
    }

    /// Whether the kernel or a sandbox has refused System V memory to this process.
    pub fn was_refused(&self) -> bool {
        self.refusal.get().is_some()
    }

    /// The size of the shared memory, and how much of it is free. `files` is the space of the file system.
    pub fn space(&self, files: Option<Space>) -> Option<Space> {
        let spaces =
            self.pools(files).map(|pool| Space { free: pool.total.saturating_sub(pool.used), total: pool.total });
        spaces.reduce(|one, other| Space { free: one.free.min(other.free), total: one.total.min(other.total) })
    }

    /// By how many bytes the use exceeds a limit. Only a file system prevents that.
    pub fn excess(&self, files: Option<Space>) -> u64 {
        self.pools(files).map(|pool| pool.used.saturating_sub(pool.total)).max().unwrap_or(0)
    }

    /// Which limit leaves the least free space.
    pub fn limit(&self, files: Option<Space>) -> Limit {
        let tightest = self.pools(files).min_by_key(|pool| i128::from(pool.total) - i128::from(pool.used));
        tightest.map_or(Limit::FileSystem, |pool| pool.limit)
    }

    /// The memory that this process shares with all others, and that of its control group.
    fn pools(&self, files: Option<Space>) -> impl Iterator<Item = Pool> {
        let overflowed = self.with_overflow.and_then(|_| system_v::used_bytes().ok());
        let in_files = files.map(|files| files.total.saturating_sub(files.free));
        let in_both = in_files.map(|in_files| in_files + overflowed.unwrap_or(0));
        let shared = match self.with_overflow.filter(|_| overflowed.is_some() && self.overflows()) {
            Some(total) => in_both.map(|used| Pool { limit: Limit::Ram, total, used }),
            None => {
                files.zip(in_files).map(|(files, used)| Pool { limit: Limit::FileSystem, total: files.total, used })
            }
        };
        shared.into_iter().chain(self.pool_of_control_group(in_both.unwrap_or(u64::MAX)))
    }

    /// Shared memory gets half of the limit, or less to leave an eighth for growing heaps. But it gets at least an
    /// eighth, because the kernel may be able to swap the heaps out. Of the group's shared memory, no more than `ours`
    /// bytes can belong to a domain. The rest is elsewhere, such as in a tmpfs on `/tmp`.
    fn pool_of_control_group(&self, ours: u64) -> Option<Pool> {
        let group = self.control_group.as_ref()?;
        let (limit, usage) = (group.bytes(), group.usage()?);
        let used = usage.shared.min(ours);
        let total = (limit - limit / 8).saturating_sub(usage.private + usage.shared - used).clamp(limit / 8, limit / 2);
        Some(Pool { limit: Limit::ControlGroup, total, used })
    }

    /// Whether `len` more bytes belong into the file system, and not into System V memory.
    pub(crate) fn prefers_files(&self, files: impl FnOnce() -> Option<Space>, len: u64) -> bool {
        let Some(files) = self.overflows().then(files).flatten() else { return true };
        let reserve = (files.total / 2).min(MAX_FILE_RESERVE);
        files.free >= len.saturating_add(if len <= SMALL_SEGMENT { reserve / 2 } else { reserve })
    }

    /// Whether the memory limit of a control group applies to this process.
    pub fn has_control_group(&self) -> bool {
        self.control_group.is_some()
    }

    /// Identifies the control group whose limit applies to this process. 0 without a limit.
    pub fn control_group(&self) -> u64 {
        self.control_group.as_ref().map_or(0, MemoryLimit::id)
    }

    /// Ends the overflow for good, because a member of the domain cannot read this process's System V segments.
    pub fn record_other_ipc_namespace(&self) {
        self.has_other_ipc_namespace.store(true, Ordering::Relaxed);
    }

    /// Whether [`record_other_ipc_namespace`](Self::record_other_ipc_namespace) was called.
    pub fn has_other_ipc_namespace(&self) -> bool {
        self.has_other_ipc_namespace.load(Ordering::Relaxed)
    }

    pub(super) fn record_refusal(&self, error: io::Error) {
        self.paused_until.store(Deadline::after(PAUSE_AFTER_REFUSAL).nanos(), Ordering::Relaxed);
        self.refusal.get_or_init(|| error);
    }

    /// A warning that System V memory was refused. Only one call returns it.
    pub fn take_warning(&self) -> Option<String> {
        let error = self.refusal.get().filter(|_| !self.has_reported_refusal.swap(true, Ordering::Relaxed))?;
        Some(format!(
            "the kernel or a sandbox refuses System V shared memory ({error}), so the size of /dev/shm limits queues \
             and histories. Allow shmget, shmat and shmctl, raise kernel.shmmni, or {}",
            self.advice_for(Limit::FileSystem)
        ))
    }

    /// How a user gets more shared memory, as the end of a sentence.
    pub fn advice(&self, files: Option<Space>) -> String {
        self.advice_for(self.limit(files))
    }

    /// How a user raises a limit, as the end of a sentence.
    pub fn advice_for(&self, limit: Limit) -> String {
        match limit {
            Limit::Ram => "add RAM, half of which is for shared memory".into(),
            Limit::ControlGroup => {
                "raise the memory limit (docker run --memory), half of which is for shared memory".into()
            }
            Limit::FileSystem if self.root != Path::new(DEFAULT_ROOT) => {
                format!("make the file system of {} larger", self.root.display())
            }
            Limit::FileSystem if self.with_overflow.is_some() && self.has_other_ipc_namespace() => {
                "make /dev/shm larger, or run all containers in one IPC namespace (docker run --ipc)".into()
            }
            Limit::FileSystem => "make /dev/shm larger (docker run --shm-size)".into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::Machine;

    const MIB: u64 = 1 << 20;

    #[test]
    fn room_in_the_files_does_not_raise_the_limit_of_the_ram() {
        let capacity = Capacity { with_overflow: Some(20 * MIB), ..Capacity::default() };
        let files = Some(Space { free: 32 * MIB, total: 64 * MIB });
        assert_eq!(capacity.space(files).map(|space| (space.free, space.total)), Some((0, 20 * MIB)));
        assert!(capacity.excess(files) >= 12 * MIB && capacity.limit(files) == Limit::Ram);
    }

    #[test]
    fn a_control_group_gives_half_of_its_limit_or_what_its_other_memory_leaves() {
        // The heaps and all shared memory, of which 100 MiB are in /dev/shm. Then what is free, and the size.
        for (private, shared, expected) in
            [(50, 10, (246, 256)), (300, 100, (48, 148)), (20, 400, (28, 128)), (500, 100, (0, 64))]
        {
            let statistics = format!("anon {}\nshmem {}\n", private * MIB, shared * MIB);
            let system = Machine::with_files(&[
                ("proc/self/cgroup", "0::/\n"),
                ("proc/self/mountinfo", "33 30 0:28 / /sys/fs/cgroup ro - cgroup2 cgroup rw\n"),
                ("sys/fs/cgroup/memory.max", &(512 * MIB).to_string()),
                ("sys/fs/cgroup/memory.stat", &statistics),
            ]);
            let capacity = Capacity { control_group: MemoryLimit::find(system.root()), ..Capacity::default() };
            let files = Some(Space { free: 3996 * MIB, total: 4096 * MIB });
            assert_eq!(capacity.space(files).map(|space| (space.free / MIB, space.total / MIB)), Some(expected));
            assert_eq!(capacity.excess(files), if private == 500 { 36 * MIB } else { 0 });
        }
    }
}
