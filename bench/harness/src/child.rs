//! Child processes that read commands from their input and answer with lines.

use serde::de::DeserializeOwned;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// A child process that reads commands from its standard input, and exits when that input ends. Dropping this value
/// kills the process if it is still running.
pub struct ChildProcess {
    child: Child,
    input: Option<ChildStdin>,
    output: Option<Receiver<String>>,
}

impl ChildProcess {
    /// Starts a process. The caller chooses where its output goes.
    ///
    /// # Errors
    /// The error of the system.
    pub fn start(command: &mut Command) -> std::io::Result<ChildProcess> {
        let mut child = command.stdin(Stdio::piped()).spawn()?;
        let input = child.stdin.take();
        Ok(ChildProcess { child, input, output: None })
    }

    /// The PID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Begins to read the process's output, if that is a pipe. Until then, a full pipe blocks the process.
    pub fn read_output(&mut self) {
        if let Some(pipe) = self.child.stdout.take() {
            self.output = Some(lines(pipe));
        }
    }

    /// The next line of the output that is a `T` in JSON. Skips other lines, which the middleware may have logged.
    /// `timeout` returns how long to wait for each line. `None` after a time-out, or at the end of the output.
    pub fn receive<T: DeserializeOwned>(&mut self, timeout: impl Fn() -> Duration) -> Option<T> {
        self.read_output();
        loop {
            let line = self.output.as_ref()?.recv_timeout(timeout()).ok()?;
            if let Ok(value) = serde_json::from_str(&line) {
                return Some(value);
            }
        }
    }

    /// Sends a line.
    ///
    /// # Errors
    /// The process has ended, or its input is closed.
    pub fn send(&mut self, line: &str) -> std::io::Result<()> {
        let input = self.input.as_mut().ok_or(std::io::ErrorKind::BrokenPipe)?;
        writeln!(input, "{line}")
    }

    /// Closes the input, which makes the process exit.
    pub fn close_input(&mut self) {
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

/// Lets the processes end at the same time, and kills those that are left after the time-out.
pub fn end_all(mut processes: Vec<ChildProcess>, timeout: Duration) {
    for process in &mut processes {
        process.close_input();
    }
    let end = Instant::now() + timeout;
    for process in &mut processes {
        process.wait_until(end);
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
