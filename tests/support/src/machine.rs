//! The machine that the product sees in a test, in place of the one on which the test runs.

use std::fs::create_dir_all;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use crate::folder::TempDir;

/// A root directory without systemd, limits or containers, on which only the processes of the test run.
pub struct Machine(TempDir);

impl Machine {
    /// A machine with this process, and with these files. Each has a path without the leading `/`, and a text.
    pub fn with_files(files: &[(&str, &str)]) -> Machine {
        let machine = Machine(TempDir::on_disk());
        create_dir_all(machine.0.join("proc")).expect("a directory");
        machine.add_process(std::process::id());
        for (path, text) in files {
            machine.write(path, text);
        }
        machine
    }

    /// The root directory.
    pub fn root(&self) -> &Path {
        &self.0
    }

    /// Creates or replaces a file.
    pub fn write(&self, path: &str, text: &str) {
        let path = self.0.join(path);
        create_dir_all(path.parent().expect("below the root")).expect("a directory");
        std::fs::write(path, text).expect("written");
    }

    /// Lets a real process run on this machine.
    pub fn add_process(&self, pid: u32) {
        let link = self.0.join(format!("proc/{pid}"));
        if !link.is_symlink() {
            symlink(format!("/proc/{pid}"), link).expect("a link");
        }
    }

    /// Makes the program of `command` see this machine.
    pub fn supply<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env("SHOAL_TEST_MACHINE", self.root())
    }
}
