//! Reads from the kernel what processes use. Sizes are in bytes, and all figures of a process that has ended are 0.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::sys::resource::{UsageWho, getrusage};
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use procfs::process::{Process, Status};

use crate::clock::read_clock;

fn process(pid: u32) -> Option<Process> {
    Process::new(pid as i32).ok()
}

/// The contents of `/proc/PID/status`; `None` if the process has ended.
pub fn status(pid: u32) -> Option<Status> {
    process(pid)?.status().ok()
}

/// The CPU time that a process has used, in ns.
pub fn cpu_time(pid: u32) -> u64 {
    clock_getcpuclockid(Pid::from_raw(pid as i32)).map_or(0, |clock| read_clock(clock.as_raw()))
}

/// How often the threads of a process have gone to sleep. Each time, something had to wake them.
pub fn wakeups(pid: u32) -> u64 {
    let Some(Ok(tasks)) = process(pid).map(|process| process.tasks()) else { return 0 };
    tasks.flatten().filter_map(|task| task.status().ok()?.voluntary_ctxt_switches).sum()
}

/// The number of threads of a process.
pub fn threads(pid: u32) -> u64 {
    status(pid).map_or(0, |status| status.threads)
}

/// The resident memory of a process.
pub fn rss(pid: u32) -> u64 {
    status(pid).and_then(|status| status.vmrss).unwrap_or(0) * 1024
}

/// The proportional set size of a process: shared pages are divided among their processes.
pub fn pss(pid: u32) -> u64 {
    smaps_sum(pid, &["Pss"])
}

/// The part of [`pss`] that is heap or shared memory. The rest varies when other programs load the same libraries.
pub fn data_pss(pid: u32) -> u64 {
    smaps_sum(pid, &["Pss_Anon", "Pss_Shmem"])
}

fn smaps_sum(pid: u32, fields: &[&str]) -> u64 {
    let Some(Ok(rollup)) = process(pid).map(|process| process.smaps_rollup()) else { return 0 };
    let Some(total) = rollup.memory_map_rollup.iter().next() else { return 0 };
    fields.iter().filter_map(|&field| total.extension.map.get(field)).sum()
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
const BYTES_PER_MAPPING: u64 = 512;

impl MemoryUsage {
    /// The memory of one process; zeros if it has ended.
    pub fn of(pid: u32) -> MemoryUsage {
        MemoryUsage {
            pss: pss(pid),
            tables: status(pid).and_then(|status| status.vmpte).unwrap_or(0) * 1024,
            mappings: process(pid).and_then(|process| process.maps().ok()).map_or(0, |maps| maps.len() as u64),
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

/// How many page faults this process has had.
pub fn process_faults() -> u64 {
    page_faults(UsageWho::RUSAGE_SELF)
}

/// How many page faults the calling thread has had.
pub fn thread_faults() -> u64 {
    page_faults(UsageWho::RUSAGE_THREAD)
}

fn page_faults(who: UsageWho) -> u64 {
    getrusage(who).map_or(0, |usage| (usage.minor_page_faults() + usage.major_page_faults()) as u64)
}

/// The space that all files below a directory occupy.
pub fn files(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(found) if found.is_dir() => files(&entry.path()),
        Ok(found) => found.blocks() * 512,
        Err(_) => 0,
    });
    sizes.sum()
}

/// The used space of the file system that has this directory. Unlike [`files`], it includes unlinked files.
pub fn file_system(dir: &Path) -> u64 {
    nix::sys::statvfs::statvfs(dir).map_or(0, |s| (s.blocks() - s.blocks_free()) * s.fragment_size())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file of /proc that cannot be parsed would look like a process that has ended.
    #[test]
    fn a_running_process_has_no_figure_of_zero() {
        let pid = std::process::id();
        std::thread::sleep(std::time::Duration::from_millis(1));
        let MemoryUsage { pss, tables, mappings } = MemoryUsage::of(pid);
        let figures = [cpu_time(pid), wakeups(pid), threads(pid), rss(pid), data_pss(pid), pss, tables, mappings];
        assert!(!figures.contains(&0), "{figures:?}");
    }
}
