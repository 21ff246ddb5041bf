//! Child processes that read commands from their input and answer with lines.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{channel, Receiver};
use std::time::{Duration, Instant};

/// A child process that reads commands from its standard input, and exits when that input ends. Dropping this value
/// kills the process if it is still running.
pub struct ChildProcess {
    child: Child,
    input: Option<ChildStdin>,
}

impl ChildProcess {
    /// Starts a process. The caller chooses where its output goes.
    ///
    /// # Errors
    /// The error of the system.
    pub fn start(command: &mut Command) -> std::io::Result<ChildProcess> {
        let mut child = command.stdin(Stdio::piped()).spawn()?;
        let input = child.stdin.take();
        Ok(ChildProcess { child, input })
    }

    /// The PID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the lines of the process's output, if this is a pipe that was not read before.
    pub fn lines(&mut self) -> Option<Receiver<String>> {
        self.child.stdout.take().map(lines)
    }

    /// Sends a line.
    ///
    /// # Errors
    /// The process has ended, or was told to end.
    pub fn tell(&mut self, line: &str) -> std::io::Result<()> {
        let input = self.input.as_mut().ok_or(std::io::ErrorKind::BrokenPipe)?;
        writeln!(input, "{line}")
    }

    /// Closes the input, which tells the process to end.
    pub fn dismiss(&mut self) {
        self.input = None;
    }

    /// Whether the process has ended.
    pub fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Kills the process, which may have ended already.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Waits for the end of the process.
    ///
    /// # Errors
    /// The error of the system.
    pub fn wait(&mut self) -> std::io::Result<()> {
        self.child.wait().map(drop)
    }

    /// Waits for the end of the process, and kills it if this takes too long.
    pub fn wait_until(&mut self, end: Instant) {
        while Instant::now() < end {
            match self.child.try_wait() {
                Ok(None) => std::thread::sleep(Duration::from_millis(2)),
                _ => return,
            }
        }
        self.kill();
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Reads lines in a thread of its own, so that the receiver can wait for them for a limited time.
pub fn lines(output: impl Read + Send + 'static) -> Receiver<String> {
    let (send, lines) = channel();
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            if send.send(line).is_err() {
                return;
            }
        }
    });
    lines
}
