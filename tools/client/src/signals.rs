//! The signals on which a long-running tool exits.

use libc::{SIGHUP, SIGINT, SIGTERM, c_int};
use shoal_rmw::procfs;

/// SIGINT, SIGTERM and SIGHUP. SIGHUP is left out if the process ignores it, as under `nohup`.
pub fn ending_signals() -> Vec<c_int> {
    let mut signals = vec![SIGINT, SIGTERM];
    if !procfs::ignores_signal(SIGHUP) {
        signals.push(SIGHUP);
    }
    signals
}
