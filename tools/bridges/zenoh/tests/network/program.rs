//! The program `shoal-bridge`, beside the tests.

use crate::running::until;
use shoal_test_support::supervised;
use std::ffi::OsStr;
use std::process::{Command, Stdio};

pub fn program(domain: usize, arguments: &[impl AsRef<OsStr>]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shoal-bridge"));
    // The folder of the domain is in the environment of this process.
    supervised(&mut command)
        .args(arguments)
        .args(["--network-domain", "0"])
        .env("ROS_DOMAIN_ID", domain.to_string())
        .stdin(Stdio::null());
    command
}

/// It is killed when it is dropped.
pub struct Process(shoal_test_support::Process);

impl Process {
    pub fn start(domain: usize, arguments: &[impl AsRef<OsStr>]) -> Process {
        Self::of(&mut program(domain, arguments))
    }

    pub fn of(program: &mut Command) -> Process {
        Process(shoal_test_support::Process::start(program.stderr(Stdio::piped())))
    }

    /// Waits for a line with these words, and returns how many there are.
    pub fn until_said(&self, words: &str) -> usize {
        let count = || self.0.lines().iter().filter(|line| line.contains(words)).count();
        until(words, || Some(count()).filter(|count| *count > 0))
    }

    pub fn signal(&self, signal: libc::c_int) {
        self.0.signal(signal);
    }

    /// Ends it with SIGTERM.
    pub fn stop(mut self) {
        self.0.signal(libc::SIGTERM);
        assert!(until("its end", || self.0.try_wait()).success());
    }
}
