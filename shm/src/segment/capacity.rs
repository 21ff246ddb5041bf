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
        if is_small && is_private {
            match system_v::check_support() {
                Ok(()) => capacity.with_overflow = Some(ram / 2),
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

    /// The size of the shared memory, and how much of it is free. `files` is the space of the file system.
    pub fn space(&self, files: Option<Space>) -> Option<Space> {
        match (self.shared_space(files), self.space_of_control_group()) {
            (Some(shared), Some(own)) => {
                Some(Space { free: shared.free.min(own.free), total: shared.total.min(own.total) })
            }
            (shared, own) => shared.or(own),
        }
    }

    /// Which limit leaves the least free space.
    pub fn limit(&self, files: Option<Space>) -> Limit {
        let shared = self.shared_space(files).map_or(u64::MAX, |space| space.free);
        match self.space_of_control_group() {
            Some(own) if own.free < shared => Limit::ControlGroup,
            _ if self.overflows() => Limit::Ram,
            _ => Limit::FileSystem,
        }
    }

    /// The space that this process shares with all others.
    fn shared_space(&self, files: Option<Space>) -> Option<Space> {
        let files = files?;
        let Some(total) = self.with_overflow.filter(|_| self.overflows()) else { return Some(files) };
        let Ok(overflowed) = system_v::used_bytes() else { return Some(files) };
        let used = files.total.saturating_sub(files.free).saturating_add(overflowed);
        Some(Space { free: total.saturating_sub(used).max(files.free), total })
    }

    /// Shared memory gets half of the limit. It gets less if the processes need more than the other half, but at least
    /// an eighth, because the kernel may be able to swap them out.
    fn space_of_control_group(&self) -> Option<Space> {
        let group = self.control_group.as_ref()?;
        let (limit, usage) = (group.bytes(), group.usage()?);
        let total = limit.saturating_sub(usage.private).clamp(limit / 8, limit / 2);
        Some(Space { free: total.saturating_sub(usage.shared), total })
    }

    /// Whether `len` more bytes belong into the file system, and not into System V memory.
    pub(crate) fn prefers_files(&self, files: impl FnOnce() -> Option<Space>, len: u64) -> bool {
        let Some(files) = self.overflows().then(files).flatten() else { return true };
        let reserve = (files.total / 2).min(MAX_FILE_RESERVE);
        files.free >= len.saturating_add(if len <= SMALL_SEGMENT { reserve / 2 } else { reserve })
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
