//! The program `shoal-bridge`, beside the tests.

use crate::running::until;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

pub fn program(domain: usize, arguments: &[impl AsRef<OsStr>]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shoal-bridge"));
    // The folder of the domain is in the environment of this process.
    command
        .args(arguments)
        .args(["--network-domain", "0"])
        .env("ROS_DOMAIN_ID", domain.to_string())
        .stdin(Stdio::null());
    command
}

/// It is killed when it is dropped.
pub struct Process {
    child: Child,
    said: Arc<Mutex<Vec<String>>>,
}

impl Process {
    pub fn start(domain: usize, arguments: &[impl AsRef<OsStr>]) -> Process {
        let mut child = program(domain, arguments).stderr(Stdio::piped()).spawn().expect("the program starts");
        let lines = BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
        let process = Process { child, said: Arc::default() };
        let said = process.said.clone();
        let lines = lines.inspect(move |line| eprintln!("domain {domain}: {line}"));
        std::thread::spawn(move || lines.for_each(|line| said.lock().expect("no thread panics").push(line)));
        process
    }

    /// Waits for a line with these words, and returns how many there are.
    pub fn until_said(&self, words: &str) -> usize {
        let count = || self.said.lock().expect("no thread panics").iter().filter(|line| line.contains(words)).count();
        until(words, || Some(count()).filter(|count| *count > 0))
    }

    /// Ends it with SIGTERM.
    pub fn stop(mut self) {
        // SAFETY: takes two numbers. The child was not waited for, so the first one is still its own.
        unsafe { libc::kill(self.child.id() as i32, libc::SIGTERM) };
        assert!(until("its end", || self.child.try_wait().expect("a child")).success());
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().expect("it runs, or has ended");
        self.child.wait().expect("it has ended");
    }
}
