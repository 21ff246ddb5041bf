//! The standard input and output of the command.
//!
//! The command always writes to pipes. A program that finds a terminal allocates and buffers differently, so a seed
//! that has failed into a log file would not fail again on the screen.

use crate::protocol::Page;
use crate::terminal;
use nix::fcntl::OFlag;
use nix::sys::stat::{major, minor};
use nix::unistd::Pid;
use regex::bytes::Regex;
use std::collections::HashSet;
use std::fs::{File, Metadata};
use std::io::{self, IsTerminal, Read, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::process::{Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;

/// A pipe from the command, and where its bytes go.
pub struct Stream {
    pipe: File,
    screen: Option<Box<dyn Write + Send>>,
    log: Option<File>,
}

/// Connects the command with pipes, and lists the inherited pipes and sockets in the shared page.
pub fn connect(command: &mut Command, page: &Page, is_shown: bool, log: Option<File>) -> io::Result<Vec<Stream>> {
    // Runs that are compared or run in parallel cannot share an input.
    if log.is_some() || io::stdin().is_terminal() {
        command.stdin(Stdio::null());
    }
    let identity =
        |descriptor| std::fs::metadata(format!("/proc/self/fd/{descriptor}")).map(|file| (file.dev(), file.ino()));
    let is_merged = log.is_some() || identity(1).ok() == identity(2).ok();
    let (pipe, writer) = nix::unistd::pipe2(OFlag::O_CLOEXEC)?;
    let screen = is_shown.then(|| Box::new(io::stdout()) as _);
    let mut streams = vec![Stream { pipe: pipe.into(), screen, log }];
    if is_merged {
        command.stderr(writer.try_clone()?);
    } else {
        let (pipe, writer) = nix::unistd::pipe2(OFlag::O_CLOEXEC)?;
        streams.push(Stream { pipe: pipe.into(), screen: Some(Box::new(io::stderr())), log: None });
        command.stderr(writer);
    }
    command.stdout(writer);
    list_inherited_files(page)?;
    Ok(streams)
}

fn list_inherited_files(page: &Page) -> io::Result<()> {
    let files = std::fs::read_dir("/proc/self/fd")?.filter_map(|entry| entry.ok()?.path().metadata().ok());
    let is_channel = |file: &Metadata| file.file_type().is_fifo() || file.file_type().is_socket();
    let mut files: Vec<_> = files.filter(is_channel).map(|file| (file.dev(), file.ino())).collect();
    // The newest come first, which are the pipes of this module.
    files.sort_unstable_by_key(|(_, inode)| std::cmp::Reverse(*inode));
    files.dedup();
    for (entry, (device, inode)) in page.inherited.iter().zip(files) {
        entry.major.store(major(device) as u32, Relaxed);
        entry.minor.store(minor(device) as u32, Relaxed);
        entry.inode.store(inode, Relaxed);
    }
    Ok(())
}

impl Stream {
    /// Copies the stream in a new thread, until all processes have closed the pipe. If the screen's reader goes away,
    /// the pipe is closed, so the command sees the same as without the supervisor. The thread returns the processes
    /// whose start `ros2 launch` has logged.
    pub fn forward(mut self) -> JoinHandle<HashSet<Pid>> {
        std::thread::spawn(move || {
            let mut actions = Actions::new();
            drop(self.copy(&mut actions));
            actions.pids
        })
    }

    fn copy(&mut self, actions: &mut Actions) -> io::Result<()> {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let count = self.pipe.read(&mut buffer)?;
            if count == 0 {
                return Ok(());
            }
            actions.search(&buffer[..count]);
            if let Some(screen) = &mut self.screen {
                terminal::print_output(screen, &buffer[..count])?;
            }
            if let Some(log) = &mut self.log {
                log.write_all(&buffer[..count])?;
            }
        }
    }
}

/// Finds the processes that `ros2 launch` starts as actions. Only its log tells them from the commands that a launch
/// file runs itself.
struct Actions {
    line: Regex,
    /// The end of the output so far, which may be the beginning of such a line.
    rest: Vec<u8>,
    pids: HashSet<Pid>,
}

impl Actions {
    /// More than the length of a match.
    const REST_BYTES: usize = 64;

    fn new() -> Actions {
        // The second form is an error, and so appears at any log level.
        let line = Regex::new(r"process (?:started with pid \[|has died \[pid )([0-9]{1,9})[\],]")
            .expect("a valid expression");
        Actions { line, rest: Vec::new(), pids: HashSet::new() }
    }

    fn search(&mut self, output: &[u8]) {
        self.rest.extend_from_slice(output);
        let numbers =
            self.line.captures_iter(&self.rest).filter_map(|found| str::from_utf8(&found[1]).ok()?.parse().ok());
        self.pids.extend(numbers.map(Pid::from_raw));
        self.rest.drain(..self.rest.len().saturating_sub(Self::REST_BYTES));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_found_wherever_a_read_ends() {
        let output = b"[INFO] [talker-1]: process started with pid [1234]\n[talker-1] hello\n";
        for length in 1..output.len() {
            let mut actions = Actions::new();
            for part in output.chunks(length) {
                actions.search(part);
            }
            assert_eq!(actions.pids, HashSet::from([Pid::from_raw(1234)]));
        }
    }
}
