//! The folders of a run. Their paths have the same length in each run, because a longer path would move what a process
//! allocates.

use crate::error::{Context, Error};
use crate::terminal;
use std::fs::{create_dir, remove_dir, remove_dir_all};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Removes the folders when it is dropped.
pub struct Folders {
    /// A new folder in shared memory.
    memory: PathBuf,
    /// A new folder for temporary files.
    pub disk: PathBuf,
    /// When the folder on the disk was created, by the clock of the files.
    pub created: Option<SystemTime>,
    is_kept: bool,
}

fn create_in(parent: &Path) -> Result<PathBuf, Error> {
    let what = || format!("create a folder in {}", parent.display());
    nix::unistd::mkdtemp(&std::path::absolute(parent).to(what())?.join("shoal-sim-XXXXXX")).to(what())
}

impl Folders {
    pub fn create(domains: &Path) -> Result<Self, Error> {
        let mut folders = Self { memory: create_in(domains)?, disk: PathBuf::new(), created: None, is_kept: false };
        folders.disk = create_in(&std::env::temp_dir())?;
        folders.created = folders.disk.metadata().and_then(|folder| folder.modified()).ok();
        for folder in [folders.domains(), folders.temporary()] {
            create_dir(&folder).to(format_args!("create {}", folder.display()))?;
        }
        Ok(folders)
    }

    /// The command's `SHOAL_DIR`.
    pub fn domains(&self) -> PathBuf {
        self.memory.join("domains")
    }

    /// What the command sees when it lists `/proc`. A tmpfs lists its entries in the same order each time.
    pub fn process_list(&self) -> PathBuf {
        self.memory.join("proc")
    }

    /// The command's `TMPDIR`.
    pub fn temporary(&self) -> PathBuf {
        self.disk.join("tmp")
    }

    /// The command's `ROS_LOG_DIR`, which ROS 2 creates below the usual one. Logs are named by the time and a PID, so
    /// `ros2 launch` would otherwise find the folder of an earlier run, and go another way.
    pub fn ros_logs(&self) -> PathBuf {
        let path = |variable| std::env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
        let ros_home = path("ROS_HOME").unwrap_or_else(|| path("HOME").unwrap_or("~".into()).join(".ros"));
        path("ROS_LOG_DIR").unwrap_or(ros_home.join("log")).join(self.disk.file_name().unwrap_or_default())
    }

    /// Replaces the names of the folders in a line of output, so that lines of two runs can be compared.
    pub fn anonymize(&self, line: &str) -> String {
        let names = [&self.memory, &self.disk].into_iter().filter_map(|folder| folder.file_name()?.to_str());
        names.fold(line.into(), |line, name| line.replace(name, "shoal-sim-XXXXXX"))
    }

    /// Keeps the folder on the disk.
    pub fn keep(&mut self) {
        self.is_kept = true;
    }

    /// Keeps the folder on the disk if the command has left something in its `TMPDIR`.
    pub fn keep_results(&mut self) {
        if remove_dir(self.temporary()).is_err() && self.temporary().exists() {
            terminal::say(format_args!("the command has left files in its TMPDIR, {}", self.temporary().display()));
            self.keep();
        }
    }

    pub fn remove(&self) {
        let _ = remove_dir_all(&self.memory);
        if !self.is_kept {
            let _ = remove_dir_all(&self.disk);
        }
    }
}

impl Drop for Folders {
    fn drop(&mut self) {
        self.remove();
    }
}
