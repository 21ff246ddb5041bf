//! Compiles the programs of tests/c once, starts them or their versions in Rust, and reads what they print.

use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use shoal_test_support::{Process, TempDir};

use super::rust;
use crate::common::native::{Language, compile, programs_folder, started};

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
            $(#[test] fn $name() { ($scene)(crate::shoal::programs::$roles) })*
        }
    };
}
pub(crate) use in_each_language;

/// A domain directory and compiled programs of one test.
pub struct Stage {
    dir: TempDir,
}

impl Stage {
    pub fn new() -> Stage {
        Stage { dir: TempDir::in_shared_memory() }
    }

    /// Starts a role of [`Roles`].
    pub fn play(&self, role: &[&str], arguments: &[&str]) -> Program {
        let arguments = [&role[1..], arguments].concat();
        if role[0] != IN_RUST {
            return self.start(role[0], &arguments);
        }
        let mut command = shoal_test_support::role("rust::role");
        command.env(rust::ROLE, arguments.join(" ")).env("SHOAL_DIR", self.dir.path());
        let program = Program::start(command);
        while program.line() != rust::BEGIN {}
        program
    }

    /// Starts a program of tests/c, or of a path from there.
    pub fn start(&self, source: &str, arguments: &[&str]) -> Program {
        let mut command = started(&compiled(source));
        command.args(arguments).env("SHOAL_DIR", self.dir.path());
        Program::start(command)
    }

    /// As [`start`](Self::start), with `shoal` in PATH.
    pub fn start_with_shoal(&self, source: &str, arguments: &[&str]) -> Program {
        // The tests of the workspace have built it.
        let programs = programs_folder();
        assert!(programs.join("shoal").is_file(), "this test needs `shoal`: run `cargo build -p shoal-cli` first");
        let mut command = started(&compiled(source));
        command.args(arguments).env("SHOAL_DIR", self.dir.path()).env("PATH", programs).env_remove("ROS_DOMAIN_ID");
        Program::start(command)
    }

    /// Names of what lies in the domain's directory.
    pub fn leftovers(&self) -> Vec<String> {
        let mut found = Vec::new();
        walk(&self.dir, &mut found);
        found
    }
}

fn walk(dir: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        if entry.path().is_dir() {
            walk(&entry.path(), found);
        } else {
            found.push(entry.path().display().to_string());
        }
    }
}

/// Compiles each source once. A test waits only for the sources that it needs.
fn compiled(source: &str) -> PathBuf {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{}.program", source.replace('/', "_")));
    let language = if source.ends_with(".cpp") { Language::Cpp } else { Language::C };
    compile(language, source, &program);
    program
}

/// A process whose every line the test expects.
pub struct Program(Process);

impl Program {
    fn start(mut command: Command) -> Program {
        Program(Process::start(command.stdin(Stdio::piped()).stdout(Stdio::piped())))
    }

    /// The next line, which has to come.
    pub fn line(&self) -> String {
        self.0.line().expect("the program prints another line")
    }

    pub fn expect(&self, line: &str) {
        assert_eq!(self.line(), line);
    }

    /// Waits until the process has ended, and returns its exit code. `None`: a signal ended it.
    pub fn end(&mut self) -> Option<i32> {
        self.0.wait().code()
    }
}

impl Deref for Program {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.0
    }
}

impl DerefMut for Program {
    fn deref_mut(&mut self) -> &mut Process {
        &mut self.0
    }
}
