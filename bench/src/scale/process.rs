//! Reads from the kernel what processes use.

use nix::sys::resource::{getrlimit, setrlimit, Resource};
use nix::time::{clock_getcpuclockid, clock_gettime};
use nix::unistd::Pid;
use std::path::Path;

/// Raises the limit of open files as far as possible, because each node has a pipe.
pub fn raise_limits() {
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        // If this fails, the start of many nodes fails later with an error message.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

/// The CPU time that a process has used, in ns; 0 if it has ended.
pub fn cpu(pid: u32) -> u64 {
    let time = clock_getcpuclockid(Pid::from_raw(pid as i32)).and_then(clock_gettime);
    time.map_or(0, |t| t.tv_sec().unsigned_abs() * 1_000_000_000 + t.tv_nsec().unsigned_abs())
}

/// How often the threads of a process have gone to sleep. Each time, something had to wake them.
pub fn wakeups(pid: u32) -> u64 {
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    tasks.map(|task| field(&task.path().join("status"), "voluntary_ctxt_switches:")).sum()
}

/// The memory of a process.
#[derive(Copy, Clone, Default, Debug)]
pub struct MemoryUsage {
    /// The proportional set size in bytes: shared pages are divided among their processes.
    pub pss: u64,
    /// The size of the page tables in bytes.
    pub tables: u64,
    /// The number of mappings.
    pub mappings: u64,
}

/// About how many bytes the kernel needs for each mapping, in addition to page tables: a `vm_area_struct`, and its
/// share of the tree and the file.
pub const BYTES_PER_MAPPING: u64 = 512;

impl MemoryUsage {
    /// The memory of one process; zeros if it has ended.
    pub fn of(pid: u32) -> MemoryUsage {
        let proc = Path::new("/proc").join(pid.to_string());
        MemoryUsage {
            pss: field(&proc.join("smaps_rollup"), "Pss:") * 1024,
            tables: field(&proc.join("status"), "VmPTE:") * 1024,
            mappings: std::fs::read_to_string(proc.join("maps")).map_or(0, |maps| maps.lines().count() as u64),
        }
    }

    /// The total in bytes.
    pub fn total(&self) -> u64 {
        self.pss + self.tables + self.mappings * BYTES_PER_MAPPING
    }
}

impl std::ops::AddAssign for MemoryUsage {
    fn add_assign(&mut self, o: MemoryUsage) {
        self.pss += o.pss;
        self.tables += o.tables;
        self.mappings += o.mappings;
    }
}

/// The number after `name` in a text file.
fn field(path: &Path, name: &str) -> u64 {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok());
    value.unwrap_or(0)
}

/// The size of all files in a directory, in bytes.
pub fn files(dir: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    files.map(|file| file.metadata().map_or(0, |m| m.blocks() * 512)).sum()
}

/// How many bytes are used in the file system of shared memory.
pub fn shared_memory(dir: &Path) -> u64 {
    nix::sys::statvfs::statvfs(dir).map_or(0, |s| (s.blocks() - s.blocks_free()) * s.fragment_size())
}
