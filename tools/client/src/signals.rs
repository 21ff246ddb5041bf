//! The signals that end a long-running tool.

use libc::{c_int, SIGHUP, SIGINT, SIGTERM};
use shoal_rmw::procfs;

/// SIGINT, SIGTERM and SIGHUP. SIGHUP is left out if the process ignores it, as under `nohup`.
pub fn ending_signals() -> Vec<c_int> {
    let status = procfs::read("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap_or_default();
    let ignored = u64::from_str_radix(mask.trim(), 16).unwrap_or(0);
    let mut signals = vec![SIGINT, SIGTERM];
    if ignored & 1 << (SIGHUP - 1) == 0 {
        signals.push(SIGHUP);
    }
    signals
}
