//! Ordinary processes that compete with all contenders for the cores.

use std::process::Command;

use anyhow::{Context as _, Result};
use shoal_bench::peer::namespace;
use shoal_bench_harness::child::ChildProcess;

/// Starts a busy process. It runs until the result is dropped.
pub fn start() -> Result<ChildProcess> {
    let mut command = Command::new(std::env::current_exe().context("find this program")?);
    namespace::end_with_this_thread(command.arg("busy"));
    ChildProcess::start(&mut command).context("start a busy process")
}

/// The loop of a busy process. It has no `spin_loop` hint, at which a hypervisor may take the core away.
pub fn work() -> ! {
    loop {
        std::hint::black_box(());
    }
}
