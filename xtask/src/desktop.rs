//! The stage `desktop`: a stand-in for a stock Ubuntu desktop (tests/ros/deployment/desktop.py). In a run with this
//! stage, the desktop's user runs the default tests.
//!
//! A test machine with root and a new kernel hides faults that users meet. The stand-in is a container on a
//! copy-on-write view of the machine's own files. Its ordinary user has to skip some tests. These tests run again with
//! user namespaces allowed, as on Ubuntu 22.04, and the tests that are still skipped then run as root.
//! `cargo xtask test desktop cases` runs the stage `cases` on the stand-in.

use crate::counts::{Counts, Skip};
use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{env, paths};
use shoal_test_support::{TempDir, through};
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// The desktop's user. The ID is unlikely to own anything on this machine.
const USER: u32 = 54321;

/// Who runs a test.
#[derive(Clone, Default)]
pub struct User {
    /// The words that run a command as the desktop's user. Empty for the user who runs xtask.
    entry: Vec<String>,
}

impl User {
    /// Runs tests as this user. `run` gets a command, and counts its tests. If the desktop's user has to skip one, the
    /// command runs again with more rights, and at last as root.
    pub fn test(&self, command: Command, run: impl Fn(Command) -> Result<Counts, Failure>) -> Result<Counts, Failure> {
        for wrapper in self.restricted() {
            let counts = run(through(&wrapper, &command))?;
            if counts.failed > 0 || counts.skipped.is_empty() {
                return Ok(counts);
            }
        }
        run(command)
    }

    /// Like [`test`](Self::test), but only the skipped tests run again. `command` returns the command for these, or
    /// without any for all tests. `run` also gets a suffix for its log.
    pub fn test_selectively(
        &self,
        command: impl Fn(&[Skip]) -> Result<Command, Failure>,
        run: impl Fn(Command, &str) -> Result<Counts, Failure>,
    ) -> Result<Counts, Failure> {
        let mut counts = Counts::default();
        let wrappers = self.restricted().into_iter().map(Some).chain([None]);
        for (round, wrapper) in wrappers.enumerate() {
            let skipped = std::mem::take(&mut counts.skipped);
            let mut command = command(&skipped)?;
            if let Some(wrapper) = wrapper {
                command = through(&wrapper, &command);
            }
            let suffix = if round == 0 { String::new() } else { format!(".{round}") };
            let new = run(command, &suffix)?;
            if new.failed == 0 && new.passed as usize + new.skipped.len() < skipped.len() {
                counts += Counts::failure(format!("not all of these tests have run again: {skipped:?}"));
            }
            counts += new;
            if counts.skipped.is_empty() {
                break;
            }
        }
        Ok(counts)
    }

    /// The words that run a command as the desktop's user: as on Ubuntu 24.04, and with the user namespaces of 22.04.
    fn restricted(&self) -> Vec<Vec<&str>> {
        if self.entry.is_empty() {
            return Vec::new();
        }
        let entry: Vec<&str> = self.entry.iter().map(String::as_str).collect();
        vec![entry.clone(), [&entry[..], &["env", "SHOAL_TEST_USER_NAMESPACES=1"]].concat()]
    }

    /// Makes this user the owner of a folder and its contents.
    pub fn chown(&self, folder: &Path) -> Result<(), Failure> {
        if self.entry.is_empty() {
            return Ok(());
        }
        run::run(Command::new("chown").env_remove("LD_PRELOAD").args(["-R", &format!("{USER}:{USER}")]).arg(folder))
    }
}

/// A running desktop. It ends when it is dropped, or with this process.
pub struct Desktop {
    pub user: User,
    process: Child,
}

impl Desktop {
    /// Boots the desktop. The inner error says why this machine cannot.
    pub fn boot(prefix: &Prefix) -> Result<Result<Desktop, String>, Failure> {
        let mut python = env::python_module(prefix, "deployment.desktop");
        python
            .arg(USER.to_string())
            .arg(paths::workspace())
            .arg(paths::target())
            .args(prefix.wheels.then_some(&prefix.root));
        // The C programs get their `SHOAL_DIR` from this process.
        python.args(TempDir::in_shared_memory().parent());
        // Ctrl-C must not end the desktop before its tests.
        python.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let what = run::command_line(&python);
        let mut process = python.spawn().map_err(|source| Failure::Start { what: what.clone(), source })?;
        let line =
            process.stdout.take().and_then(|output| BufReader::new(output).lines().next()?.ok()).unwrap_or_default();
        let Ok(entry) = serde_json::from_str(&line) else {
            let status = at("the desktop", process.wait())?;
            return if status.code() == Some(77) { Ok(Err(line)) } else { Err(Failure::Status { what, status }) };
        };
        let desktop = Desktop { user: User { entry }, process };
        // Rust tests write into this folder.
        let folder = paths::built("tmp");
        at(&folder, std::fs::create_dir_all(&folder))?;
        desktop.user.chown(&folder)?;
        Ok(Ok(desktop))
    }
}

impl Drop for Desktop {
    fn drop(&mut self) {
        // This closes its standard input first.
        let _ = self.process.wait();
    }
}
