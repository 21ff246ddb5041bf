//! Child processes that a test talks with.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, ExitStatus};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use crate::janitor::supervised;
use crate::time_limit::patience;

/// Marks the lines of [`say`](crate::say) among those of the test harness.
pub(crate) const MARK: char = '@';

/// A child process. It is killed on drop, or else when this process ends.
///
/// A method that waits for a line panics after a minute. A test that fails prints the last lines of its children.
pub struct Process {
    child: Child,
    is_reaped: bool,
    output: Arc<Output>,
}

/// The lines of a child. A thread collects them, so the child never blocks on a full pipe.
#[derive(Default)]
struct Output {
    lines: Mutex<Lines>,
    has_changed: Condvar,
}

#[derive(Default)]
struct Lines {
    all: Vec<String>,
    /// How many of the lines the test has read.
    read: usize,
    have_ended: bool,
}

impl Output {
    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn collect(self: Arc<Self>, pipe: impl Read + Send + 'static) {
        std::thread::spawn(move || {
            for line in BufReader::new(pipe).split(b'\n').map_while(Result::ok) {
                self.lock().all.push(String::from_utf8_lossy(&line).into_owned());
                self.has_changed.notify_all();
            }
            self.lock().have_ended = true;
            self.has_changed.notify_all();
        });
    }
}

impl Process {
    /// Starts a command. Its *lines* are those of its standard output if that is piped, and else those of its standard
    /// error if that is piped.
    pub fn start(command: &mut Command) -> Process {
        let mut child = supervised(command).spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let output = Arc::new(Output::default());
        if let Some(pipe) = child.stdout.take() {
            output.clone().collect(pipe);
        } else if let Some(pipe) = child.stderr.take() {
            output.clone().collect(pipe);
        } else {
            output.lock().have_ended = true;
        }
        Process { child, is_reaped: false, output }
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The next line. `None` at the end of the output.
    #[track_caller]
    pub fn line(&self) -> Option<String> {
        let is_silent = |lines: &mut Lines| lines.read == lines.all.len() && !lines.have_ended;
        let waited = self.output.has_changed.wait_timeout_while(self.output.lock(), patience(), is_silent);
        let (mut lines, wait) = waited.unwrap_or_else(PoisonError::into_inner);
        assert!(!wait.timed_out(), "process {} has printed nothing for {:?}", self.id(), patience());
        let line = lines.all.get(lines.read)?.clone();
        lines.read += 1;
        Some(line)
    }

    /// Reads up to the next line that contains `text`, and returns that line.
    #[track_caller]
    pub fn line_with(&self, text: &str) -> String {
        let found = std::iter::from_fn(|| self.line()).find(|line| line.contains(text));
        let Some(line) = found else { panic!("process {} ended without printing '{text}'", self.id()) };
        line
    }

    /// All lines so far, also those that were read.
    pub fn lines(&self) -> Vec<String> {
        self.output.lock().all.clone()
    }

    /// The next text that a role passes to [`say`](crate::say). `None` at the end of the output.
    pub fn hear(&self) -> Option<String> {
        std::iter::from_fn(|| self.line()).find_map(|line| line.strip_prefix(MARK).map(str::to_owned))
    }

    /// Checks that the next text of a role is `text`.
    #[track_caller]
    pub fn hears(&self, text: &str) {
        assert_eq!(self.hear().as_deref(), Some(text));
    }

    /// The standard input, which has to be piped and open.
    pub fn input(&self) -> &ChildStdin {
        self.child.stdin.as_ref().expect("the standard input is an open pipe")
    }

    /// Writes a line to the standard input.
    pub fn tell(&self, line: &str) {
        writeln!(self.input(), "{line}").expect("the process reads its input");
    }

    /// Sends a line to a role, and returns the answer.
    pub fn ask(&self, line: &str) -> String {
        self.tell(line);
        self.hear().unwrap_or_else(|| panic!("process {} ended without an answer to '{line}'", self.id()))
    }

    /// Closes the standard input.
    pub fn close_input(&mut self) {
        self.child.stdin = None;
    }

    /// The whole standard error, if both outputs are piped. Blocks until the process has ended.
    pub fn errors(&mut self) -> String {
        let mut bytes = Vec::new();
        self.child.stderr.as_mut().expect("both outputs are piped").read_to_end(&mut bytes).expect("a pipe");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Sends a signal. After `libc::SIGSTOP`, waits until all threads of the process have stopped.
    pub fn signal(&self, signal: libc::c_int) {
        assert!(!self.is_reaped, "the id {} may belong to another process by now", self.id());
        // SAFETY: takes no pointer.
        assert_eq!(unsafe { libc::kill(self.id() as libc::pid_t, signal) }, 0);
        if signal == libc::SIGSTOP {
            assert!(self.stops(), "process {} has ended", self.id());
        }
    }

    /// Waits until the process is stopped. Returns false if it ends instead.
    pub fn stops(&self) -> bool {
        let events = libc::WSTOPPED | libc::WEXITED | libc::WNOWAIT;
        // SAFETY: zeros are a valid `siginfo_t`, which lives through the call.
        unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            assert_eq!(libc::waitid(libc::P_PID, self.id(), &mut info, events), 0);
            info.si_code == libc::CLD_STOPPED
        }
    }

    /// The exit status, if the process has ended.
    pub fn try_wait(&mut self) -> Option<ExitStatus> {
        let status = self.child.try_wait().expect("a child of this process");
        if status.is_some() {
            self.is_reaped = true;
        }
        status
    }

    /// Closes the standard input, and waits until the process has ended.
    pub fn wait(&mut self) -> ExitStatus {
        self.is_reaped = true;
        self.child.wait().expect("a child of this process")
    }

    /// Like [`wait`](Self::wait), for a process that has to succeed.
    #[track_caller]
    pub fn finish(&mut self) {
        let status = self.wait();
        assert!(status.success(), "process {}: {status}", self.id());
    }

    /// Sends SIGKILL, and waits until the process has ended.
    pub fn kill(&mut self) -> ExitStatus {
        self.child.kill().expect("a child of this process");
        self.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A panic here would hide the failure of the test.
        let _ = self.child.kill().and_then(|()| self.child.wait());
        if std::thread::panicking() {
            let lines = self.lines();
            for line in &lines[lines.len().saturating_sub(100)..] {
                eprintln!("process {}: {line}", self.id());
            }
        }
    }
}

/// Runs a command that has to succeed, and returns its standard output and then its standard error.
#[track_caller]
pub fn run(command: &mut Command) -> String {
    let output = supervised(command).output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{command:?}: {}\n{text}", output.status);
    text
}

/// A command that starts `command` through a `wrapper` such as `["unshare", "-m"]`. It has the environment and the
/// working directory of `command`, but not its pipes.
pub fn through(wrapper: &[&str], command: &Command) -> Command {
    let mut outer = Command::new(wrapper[0]);
    supervised(&mut outer).args(&wrapper[1..]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        outer.current_dir(folder);
    }
    outer
}

/// The children of a process. Some kernels, such as a Jetson's, lack the file `children` in `/proc`.
pub fn children_of(parent: u32) -> Vec<i32> {
    let line = format!("\nPPid:\t{parent}\n");
    let entries = std::fs::read_dir("/proc").expect("/proc is mounted").flatten();
    let processes = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let status = |pid: &i32| std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    processes.filter(|pid| status(pid).contains(&line)).collect()
}
