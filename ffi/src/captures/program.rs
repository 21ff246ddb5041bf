//! `shoal` in a process of its own. It gets commands as lines, and answers in the frames of `cli/src/frames.rs`.

use std::ffi::{CStr, OsStr};
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek};
use std::net::Shutdown;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use shoal_rmw::{is_interrupted, Outcome};

/// How often a wait looks at the interruption flag, and a follower at a file that does not grow.
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);

/// The error is the text for the user.
pub type Result<T> = std::result::Result<T, String>;

/// How long a wait that ends at `end` may sleep before its next look. Zero: its time is over.
pub fn until_next_look(end: Option<Instant>) -> Duration {
    end.map_or(BETWEEN_LOOKS, |end| end.saturating_duration_since(Instant::now()).min(BETWEEN_LOOKS))
}

/// A part of an answer.
pub enum Frame {
    /// A message, which is in [`Program::body`].
    Message,
    /// The last part.
    End(Result<Outcome>),
}

pub struct Program {
    child: Child,
    /// The process that started it. After a fork, the copy must not end it.
    parent: u32,
    /// Its standard input and output. Unlike a pipe, a socket can be written without SIGPIPE, and can be closed while
    /// a forked process has a copy.
    socket: BufReader<UnixStream>,
    /// Its standard error: a file in memory, which never fills up.
    said: File,
    /// The body of the last frame.
    pub body: Vec<u8>,
}

impl Program {
    pub fn start(command: &str, arguments: &[&OsStr]) -> Result<Program> {
        Program::spawn(command, arguments).map_err(|error| match error.kind() {
            ErrorKind::NotFound => "the program shoal is neither installed with the plugin nor in PATH; install \
                                    rmw_shoal, or source its workspace"
                .into(),
            _ => format!("cannot start {}: {error}", path().display()),
        })
    }

    fn spawn(command: &str, arguments: &[&OsStr]) -> io::Result<Program> {
        let ((ours, theirs), said) = (UnixStream::pair()?, memory_file()?);
        let mut shoal = Command::new(path());
        // Ctrl-C in a terminal reaches a whole process group, and the caller decides what it means.
        shoal.args([command, "--frames=1"]).args(arguments).env_remove("LD_PRELOAD").process_group(0);
        shoal.stdin(OwnedFd::from(theirs.try_clone()?)).stdout(OwnedFd::from(theirs)).stderr(said.try_clone()?);
        let socket = BufReader::with_capacity(1 << 16, ours);
        Ok(Program { child: shoal.spawn()?, parent: std::process::id(), socket, said, body: Vec::new() })
    }

    /// Fails in a forked process, which would take the answers of its parent.
    pub fn check_process(&self) -> Result<()> {
        match self.parent == std::process::id() {
            true => Ok(()),
            false => Err(format!("this handle belongs to process {}; create another one after fork()", self.parent)),
        }
    }

    /// Sends a command. The caller has read the answer to the one before, so the socket has room.
    pub fn send(&mut self, command: &str) -> Result<()> {
        let (line, socket) = (format!("{command}\n"), self.socket.get_ref().as_raw_fd());
        // SAFETY: the socket is open, and the line has this length and outlives the call.
        let sent = unsafe { libc::send(socket, line.as_ptr().cast(), line.len(), libc::MSG_NOSIGNAL) };
        (usize::try_from(sent) == Ok(line.len())).then_some(()).ok_or_else(|| self.last_word())
    }

    /// Waits until a frame begins or the process ends ([`Outcome::Ready`]), at most until `end`.
    pub fn wait(&self, end: Option<Instant>) -> Outcome {
        let mut socket = libc::pollfd { fd: self.socket.get_ref().as_raw_fd(), events: libc::POLLIN, revents: 0 };
        while !is_interrupted() {
            let milliseconds = until_next_look(end).as_micros().div_ceil(1000) as i32;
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
    pub fn frame(&mut self) -> Frame {
        Frame::End(match (self.read_frame(), &self.body[..]) {
            (Some(b'm'), _) => return Frame::Message,
            (Some(b'o'), b"ready") => Ok(Outcome::Ready),
            (Some(b'o'), b"timed_out") => Ok(Outcome::TimedOut),
            (Some(b'o'), b"end_of_stream") => Ok(Outcome::EndOfStream),
            (Some(b'o'), b"broken") => Ok(Outcome::Broken),
            (Some(b'e'), text) => Err(String::from_utf8_lossy(text).into_owned()),
            _ => Err(self.last_word()),
        })
    }

    /// Reads an answer that has no messages.
    pub fn answer(&mut self) -> Result<Outcome> {
        match self.frame() {
            Frame::End(answer) => answer,
            Frame::Message => Err(self.last_word()),
        }
    }

    /// The kind of the frame. `None`: there is no whole one.
    fn read_frame(&mut self) -> Option<u8> {
        let mut head = [0; 9];
        self.socket.read_exact(&mut head).ok()?;
        let [kind, length @ ..] = head;
        let length = u64::from_le_bytes(length);
        self.body.clear();
        let read = (&mut self.socket).take(length).read_to_end(&mut self.body).ok()?;
        (read as u64 == length).then_some(kind)
    }

    /// Why the process answers no more.
    fn last_word(&mut self) -> String {
        self.end().err().unwrap_or_else(|| "the program shoal has ended, and takes no more commands".into())
    }

    /// Closes the input of the process and waits for its end. Returns what it has printed; as an error if it failed.
    pub fn end(&mut self) -> Result<String> {
        self.check_process()?;
        let _ = self.socket.get_ref().shutdown(Shutdown::Both);
        let (status, mut said) = (self.child.wait(), Vec::new());
        let _ = self.said.rewind().and_then(|()| self.said.read_to_end(&mut said));
        let said = String::from_utf8_lossy(&said).trim().to_owned();
        // The error state of rcutils is short, so warnings before the reason are left out.
        let reason = ["\nshoal: ", "\nerror: "]
            .iter()
            .find_map(|start| format!("\n{said}").split_once(start).map(|(_, reason)| reason.to_owned()));
        match (reason, status) {
            (Some(reason), _) => Err(reason),
            (None, Ok(status)) if !status.success() => {
                Err(format!("the program shoal has ended with {status}. {said}"))
            }
            // A program that ignores SIGCHLD gets no status.
            (None, _) => Ok(said),
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.end();
    }
}

fn memory_file() -> io::Result<File> {
    // SAFETY: the name is a static string that ends with NUL.
    match unsafe { libc::memfd_create(c"shoal".as_ptr(), libc::MFD_CLOEXEC) } {
        -1 => Err(io::Error::last_os_error()),
        // SAFETY: the descriptor is new, and nothing else owns it.
        file => Ok(unsafe { File::from_raw_fd(file) }),
    }
}

/// The `shoal` that was installed with this plugin, or else the one in PATH.
fn path() -> PathBuf {
    let installed = plugin().map(|plugin| plugin.with_file_name("../bin/shoal"));
    installed.filter(|path| path.is_file()).unwrap_or_else(|| "shoal".into())
}

fn plugin() -> Option<&'static Path> {
    static HERE: u8 = 0;
    // SAFETY: zeros are a valid `Dl_info`, which dladdr fills. The name ends with NUL and lives as long as the plugin,
    // which is never unloaded.
    unsafe {
        let mut info: libc::Dl_info = std::mem::zeroed();
        let is_found = libc::dladdr((&raw const HERE).cast(), &mut info) != 0 && !info.dli_fname.is_null();
        is_found.then(|| Path::new(OsStr::from_bytes(CStr::from_ptr(info.dli_fname).to_bytes())))
    }
}
