//! Ordinary processes that compete with all contenders for the cores.

use std::process::Command;

use shoal_bench::child::ChildProcess;
use shoal_bench::peer::namespace;

use crate::error::{io, Result};

/// Starts a busy process. It runs until the result is dropped.
pub fn start() -> Result<ChildProcess> {
    let mut command = Command::new(std::env::current_exe().map_err(io("find this program"))?);
    namespace::end_with_this_thread(command.arg("busy"));
    ChildProcess::start(&mut command).map_err(io("start a busy process"))
}

/// The loop of a busy process. It has no `spin_loop` hint, at which a hypervisor may take the core away.
pub fn work() -> ! {
    loop {
        std::hint::black_box(());
    }
}
