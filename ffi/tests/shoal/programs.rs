//! Compiles the programs of tests/c once, starts them or their versions in Rust, and reads what they print.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{channel, Receiver};
use std::time::Duration;

use parking_lot::Mutex;

use crate::native::{compile, plugin_folder, started, Language};
use crate::rust;

/// How long a program may take for its next line.
const PATIENCE: Duration = Duration::from_secs(40);

/// The programs of one language for the three roles. Each entry has the name of a program, and then the arguments that
/// come before those of the role.
#[derive(Clone, Copy)]
pub struct Roles {
    /// Takes the arguments TOPIC ENOUGH, which shoal_reader.c explains.
    pub read: &'static [&'static str],
    /// Takes the arguments TOPIC COUNT THEN, which shoal_writer.c explains.
    pub write: &'static [&'static str],
    /// Takes the argument TOPIC, which shoal_interrupt.c explains.
    pub interrupt: &'static [&'static str],
}

/// Stands for the program in Rust, where other roles have the name of a source file.
const IN_RUST: &str = "rust.rs";

pub const RUST: Roles =
    Roles { read: &[IN_RUST, "read"], write: &[IN_RUST, "write"], interrupt: &[IN_RUST, "interrupt"] };
pub const C: Roles = Roles { read: &["shoal_reader.c"], write: &["shoal_writer.c"], interrupt: &["shoal_interrupt.c"] };
pub const CPP: Roles = Roles {
    read: &["shoal_both.cpp", "read"],
    write: &["shoal_both.cpp", "write"],
    interrupt: &["shoal_both.cpp", "interrupt"],
};

/// A test for each scene and language.
macro_rules! in_each_language {
    ($($name:ident: $scene:expr;)*) => {
        in_each_language!(@ rust RUST $($name: $scene;)*);
        in_each_language!(@ c C $($name: $scene;)*);
        in_each_language!(@ cpp CPP $($name: $scene;)*);
    };
    (@ $language:ident $roles:ident $($name:ident: $scene:expr;)*) => {
        mod $language {
            use super::*;
            $(#[test] fn $name() { ($scene)(crate::programs::$roles) })*
        }
    };
}
pub(crate) use in_each_language;

/// A domain directory and compiled programs of one test.
pub struct Stage {
    dir: PathBuf,
}

impl Stage {
    pub fn new() -> Stage {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let dir = PathBuf::from(format!("/dev/shm/shoal-h-{}-{number}", std::process::id()));
        std::fs::create_dir_all(&dir).expect("a directory in /dev/shm");
        Stage { dir }
    }

    /// Starts a role of [`Roles`].
    pub fn play(&self, role: &[&str], arguments: &[&str]) -> Program {
        let arguments = [&role[1..], arguments].concat();
        if role[0] != IN_RUST {
            return self.start(role[0], &arguments);
        }
        let mut command = Command::new(std::env::current_exe().expect("the own path"));
        command.args(["rust::role", "--exact", "--nocapture"]);
        command.env(rust::ROLE, arguments.join(" ")).env("SHOAL_DIR", &self.dir);
        let program = Program::start(command);
        while program.line() != rust::BEGIN {}
        program
    }

    /// Starts a program of tests/c, or of a path from there.
    pub fn start(&self, source: &str, arguments: &[&str]) -> Program {
        let mut command = started(&compiled(source));
        command.args(arguments).env("SHOAL_DIR", &self.dir);
        Program::start(command)
    }

    /// As [`start`](Self::start), with `shoal` in PATH.
    pub fn start_with_shoal(&self, source: &str, arguments: &[&str]) -> Program {
        // The tests of the workspace have built it.
        let programs = plugin_folder().join("..");
        assert!(programs.join("shoal").is_file(), "this test needs `shoal`: run `cargo build -p shoal-cli` first");
        let mut command = started(&compiled(source));
        command.args(arguments).env("SHOAL_DIR", &self.dir).env("PATH", programs).env_remove("ROS_DOMAIN_ID");
        Program::start(command)
    }

    /// Names of what lies in the domain's directory.
    pub fn leftovers(&self) -> Vec<String> {
        let mut found = Vec::new();
        walk(&self.dir, &mut found);
        found
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// A folder on disk that goes with the test.
pub struct Folder(pub PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn walk(dir: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        match entry.path().is_dir() {
            true => walk(&entry.path(), found),
            false => found.push(entry.path().display().to_string()),
        }
    }
}

fn compiled(source: &str) -> PathBuf {
    static DONE: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.program", source.replace('/', "_")));
    let mut done = DONE.lock();
    if !done.iter().any(|known| known == source) {
        let language = if source.ends_with(".cpp") { Language::Cpp } else { Language::C };
        compile(language, source, &program);
        done.push(source.into());
    }
    program
}

/// A process of the test; killed with it.
pub struct Program {
    child: Child,
    lines: Receiver<String>,
}

impl Program {
    fn start(mut command: Command) -> Program {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the program starts");
        let (say, lines) = channel();
        let out = BufReader::new(child.stdout.take().expect("a pipe"));
        std::thread::spawn(move || out.lines().map_while(Result::ok).try_for_each(|line| say.send(line)));
        Program { child, lines }
    }

    /// The next line; the test fails when none comes in time.
    pub fn line(&self) -> String {
        self.lines.recv_timeout(PATIENCE).expect("a program says something, in time")
    }

    pub fn expect(&self, line: &str) {
        assert_eq!(self.line(), line);
    }

    /// What the program reads.
    pub fn input(&mut self) -> &mut ChildStdin {
        self.child.stdin.as_mut().expect("a pipe that is open")
    }

    /// Ends what the program reads.
    pub fn close_input(&mut self) {
        drop(self.child.stdin.take());
    }

    pub fn signal(&self, signal: i32) {
        // SAFETY: a child of ours that has not been waited for.
        assert_eq!(unsafe { libc::kill(self.child.id() as i32, signal) }, 0);
    }

    /// Waits until the process has ended, and returns its exit code. `None`: a signal ended it.
    pub fn end(&mut self) -> Option<i32> {
        self.child.wait().expect("a child of ours").code()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
