//! Binds processes to CPUs, and measures and removes their files in /dev/shm.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use shoal_bench_harness::usage;

/// Binds a process to one of the CPUs that this process may use, counted from 0.
pub fn bind_to_cpu(process: u32, number: usize) -> Result<()> {
    // SAFETY: zeros are an empty set. The set lives through the calls, and all indices are within its size.
    let result = unsafe {
        let mut cpus: libc::cpu_set_t = std::mem::zeroed();
        libc::sched_getaffinity(0, size_of_val(&cpus), &mut cpus);
        let cpu = (0..libc::CPU_SETSIZE as usize).filter(|&cpu| libc::CPU_ISSET(cpu, &cpus)).nth(number);
        let cpu = cpu.context("each polling process needs a CPU of its own")?;
        libc::CPU_ZERO(&mut cpus);
        libc::CPU_SET(cpu, &mut cpus);
        libc::sched_setaffinity(process as libc::pid_t, size_of_val(&cpus), &cpus)
    };
    if result != 0 {
        return Err(std::io::Error::last_os_error()).context("bind a process to a CPU");
    }
    Ok(())
}

const SHARED_MEMORY: &str = "/dev/shm";

/// Removes the files in /dev/shm whose names begin with `prefix`.
pub fn remove_shared_memory(prefix: &str) {
    for entry in std::fs::read_dir(SHARED_MEMORY).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

/// The size of all files in /dev/shm in bytes.
pub fn shared_memory() -> u64 {
    usage::files(Path::new(SHARED_MEMORY))
}

/// The domain IDs that every RMW supports.
const DOMAINS: usize = 100;

/// A domain that no file name in /dev/shm mentions. Some RMWs leave files there. The next process in the same domain
/// would reuse them, and appear to be faster. Files that are left in this domain are removed on drop.
pub struct FreshDomain(usize);

impl FreshDomain {
    /// The first unused domain after `first`.
    pub fn new(first: usize) -> Result<FreshDomain> {
        let mut others = (1..DOMAINS).map(|step| (first + step) % DOMAINS);
        let fresh = others.find(|domain| files_of(*domain).is_empty()).map(FreshDomain);
        fresh.with_context(|| format!("{SHARED_MEMORY} has files for every domain; remove those that no process uses"))
    }

    /// The domain's `ROS_DOMAIN_ID`.
    pub fn number(&self) -> usize {
        self.0
    }
}

fn files_of(domain: usize) -> Vec<PathBuf> {
    let ending = format!("_{domain}");
    let entries = std::fs::read_dir(SHARED_MEMORY).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().ends_with(&ending)).map(|entry| entry.path()).collect()
}

impl Drop for FreshDomain {
    fn drop(&mut self) {
        for file in files_of(self.0) {
            let _ = std::fs::remove_file(file);
        }
    }
}
