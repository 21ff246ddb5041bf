//! Runs `shoal` as a child process, sends it commands, and reads its answers.
//!
//! A command is a line of text. An answer consists of frames, each with a kind byte, a length and a body: any number of
//! messages (`m`), and then an outcome (`o`) or an error (`e`). Before it exits, the child sends a last frame with its
//! warnings (`c`) or with the reason for its failure (`f`). `tools/cli/src/frames.rs` defines the protocol.

use std::ffi::OsStr;
use std::io::{self, BufReader, ErrorKind, Read};
use std::net::Shutdown;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use shoal_rmw::{Outcome, is_interrupted};

use crate::installation::shoal_path;

/// How often a wait checks the interruption flag, and how often `TailReader` polls a file that does not grow.
const POLL_PERIOD: Duration = Duration::from_millis(10);

/// The error is the text for the user.
pub type Result<T> = std::result::Result<T, String>;

/// How long a wait that ends at `deadline` may sleep before it polls again. Zero: the wait has timed out.
pub fn until_next_poll(deadline: Option<Instant>) -> Duration {
    deadline.map_or(POLL_PERIOD, |end| end.saturating_duration_since(Instant::now()).min(POLL_PERIOD))
}

pub enum Frame {
    /// A message, which is in [`Program::body`].
    Message,
    End(Result<Outcome>),
}

/// How the child exited, unless it reported a failure.
pub enum Exit {
    /// The child has done its work. The text has its warnings, one per line.
    Finished(String),
    /// The child sent no last frame. The text describes its exit status.
    Killed(String),
}

pub struct Program {
    child: Child,
    /// The process that started the child. A forked copy of that process must not stop the child.
    parent: u32,
    /// The child's standard input and output. Unlike a pipe, a socket can be written without SIGPIPE, and can be closed
    /// while a forked process has a copy.
    socket: BufReader<UnixStream>,
    /// The content of the child's last frame, once that frame was read: its warnings, or why it failed.
    result: Option<Result<String>>,
    /// The body of the frame that was read most recently.
    pub body: Vec<u8>,
}

impl Program {
    pub fn start(command: &str, arguments: &[&OsStr]) -> Result<Program> {
        Program::spawn(command, arguments).map_err(|error| match error.kind() {
            ErrorKind::NotFound => "the program shoal is neither installed with the plugin nor in PATH; install \
                                    rmw_shoal, or source its workspace"
                .into(),
            _ => format!("cannot start {}: {error}", shoal_path().display()),
        })
    }

    fn spawn(command: &str, arguments: &[&OsStr]) -> io::Result<Program> {
        let (ours, theirs) = UnixStream::pair()?;
        let mut shoal = Command::new(shoal_path());
        // The child gets a process group of its own. Ctrl-C in a terminal reaches a whole process group, and only the
        // caller should decide whether it ends the child.
        shoal.args([command, "--frames=2"]).args(arguments).env_remove("LD_PRELOAD").process_group(0);
        shoal.stdin(OwnedFd::from(theirs.try_clone()?)).stdout(OwnedFd::from(theirs));
        let socket = BufReader::with_capacity(1 << 16, ours);
        Ok(Program { child: shoal.spawn()?, parent: std::process::id(), socket, result: None, body: Vec::new() })
    }

    /// Fails in a forked process, which would consume answers that are meant for its parent.
    pub fn check_process(&self) -> Result<()> {
        if self.parent == std::process::id() {
            Ok(())
        } else {
            Err(format!("this handle belongs to process {}; create another one after fork()", self.parent))
        }
    }

    /// Sends a command. The caller has read the answer to the previous command, so the socket has room.
    pub fn send(&mut self, command: &str) -> Result<()> {
        let line = format!("{command}\n");
        let socket = self.socket.get_ref().as_raw_fd();
        // SAFETY: the socket is open, and the line has this length and outlives the call.
        let sent = unsafe { libc::send(socket, line.as_ptr().cast(), line.len(), libc::MSG_NOSIGNAL) };
        if usize::try_from(sent) != Ok(line.len()) {
            return Err(self.exit_reason());
        }
        Ok(())
    }

    /// Waits until a frame begins or the child exits ([`Outcome::Ready`]), at most until `deadline`.
    pub fn wait(&self, deadline: Option<Instant>) -> Outcome {
        let mut socket = libc::pollfd { fd: self.socket.get_ref().as_raw_fd(), events: libc::POLLIN, revents: 0 };
        while !is_interrupted() {
            let milliseconds = until_next_poll(deadline).as_micros().div_ceil(1000) as i32;
            // SAFETY: one entry, which outlives the call.
            if !self.socket.buffer().is_empty() || unsafe { libc::poll(&mut socket, 1, milliseconds) } > 0 {
                return Outcome::Ready;
            }
            if milliseconds == 0 {
                return Outcome::TimedOut;
            }
        }
        Outcome::Interrupted
    }

    /// Reads the next frame, however long that takes.
    pub fn next_frame(&mut self) -> Frame {
        Frame::End(match (self.read_frame(), &self.body[..]) {
            (Some(b'm'), _) => return Frame::Message,
            (Some(b'o'), b"ready") => Ok(Outcome::Ready),
            (Some(b'o'), b"timed_out") => Ok(Outcome::TimedOut),
            (Some(b'o'), b"end_of_stream") => Ok(Outcome::EndOfStream),
            (Some(b'o'), b"broken") => Ok(Outcome::Broken),
            (Some(b'e'), text) => Err(String::from_utf8_lossy(text).into_owned()),
            _ => Err(self.exit_reason()),
        })
    }

    /// Reads an answer that has no messages.
    pub fn answer(&mut self) -> Result<Outcome> {
        match self.next_frame() {
            Frame::End(answer) => answer,
            Frame::Message => Err(self.exit_reason()),
        }
    }

    /// Reads a frame into [`body`](Self::body), and returns its kind. `None`: the child has closed its output.
    fn read_frame(&mut self) -> Option<u8> {
        let mut head = [0; 9];
        self.socket.read_exact(&mut head).ok()?;
        let [kind, length @ ..] = head;
        let length = u64::from_le_bytes(length);
        self.body.clear();
        let read = (&mut self.socket).take(length).read_to_end(&mut self.body).ok()?;
        if read as u64 != length {
            return None;
        }
        if let b'c' | b'f' = kind {
            let text = String::from_utf8_lossy(&self.body).into_owned();
            self.result = Some(if kind == b'c' { Ok(text) } else { Err(text) });
        }
        Some(kind)
    }

    /// Why the child no longer answers.
    fn exit_reason(&mut self) -> String {
        match self.end() {
            Ok(Exit::Finished(_)) => "the program shoal has ended, and takes no more commands".into(),
            Ok(Exit::Killed(reason)) | Err(reason) => reason,
        }
    }

    /// Closes the child's input, reads its remaining frames, and waits for it to exit. Fails if the child reported a
    /// failure, or if the caller is a forked process.
    pub fn end(&mut self) -> Result<Exit> {
        self.check_process()?;
        let _ = self.socket.get_ref().shutdown(Shutdown::Write);
        while self.result.is_none() && self.read_frame().is_some() {}
        let status = self.child.wait();
        let Some(result) = self.result.clone() else {
            // A program that ignores SIGCHLD gets no status.
            let status = status.map_or("early".into(), |status| format!("with {status}"));
            return Ok(Exit::Killed(format!("the program shoal has ended {status}")));
        };
        result.map(Exit::Finished)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        if self.check_process().is_ok() {
            // Closing both directions also stops `shoal tail` in the middle of a long answer.
            let _ = self.socket.get_ref().shutdown(Shutdown::Both);
            let _ = self.child.wait();
        }
    }
}
