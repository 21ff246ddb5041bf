//! Reads the exit status of another context's process through a pidfd, which works without being its parent.

use crate::layout::{exit_status, open_process};
use std::io;
use std::os::fd::OwnedFd;
use std::process::{Command, ExitStatus};

/// The process of another context. The handle stays valid after the process has ended.
pub struct Process {
    handle: OwnedFd,
    pid: u32,
}

impl Process {
    pub(crate) fn open(pid: u32) -> io::Result<Process> {
        Ok(Process { handle: open_process(pid)?, pid })
    }

    /// The process ID.
    pub fn id(&self) -> u32 {
        self.pid
    }

    /// Whether this kernel reports how a process has ended, as Linux does from 6.15 on. This tries it with a child
    /// process, because Linux 6.13 and 6.14 answer for a live process only. `None`: no child can be started or awaited.
    pub fn kernel_reports_status() -> Option<bool> {
        let mut child = Command::new("/bin/sh").args(["-c", "exit"]).env_clear().spawn().ok()?;
        let process = Process::open(child.id());
        child.wait().ok()?;
        Some(matches!(process.and_then(|process| process.status()), Ok(Some(_))))
    }

    /// How the process has ended. `None` until its parent has waited for it.
    ///
    /// # Errors
    /// The process has ended, and the kernel is older than Linux 6.15.
    pub fn status(&self) -> io::Result<Option<ExitStatus>> {
        exit_status(&self.handle)
    }
}
