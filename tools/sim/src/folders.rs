//! The folders of a run, and the files that the supervisor writes there.
//!
//! The paths have the same length in each run, because a longer path would shift the addresses of a process's
//! allocations. `TMPDIR` even has the same name, because that name ends up in hashes and sorted lists.

use crate::error::{Context, Error};
use crate::terminal;
use std::fmt::Display;
use std::fs::{DirBuilder, File, create_dir, remove_dir, remove_dir_all, remove_file, rename};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

// The files that a run may leave in its folder.
pub const OUTPUT_FILE: &str = "output.txt";
pub const TRACE_FILE: &str = "schedule.txt";
pub const EVENTS_FILE: &str = "events.json";
pub const OPERATIONS_FILE: &str = "actions.json";
pub const STACKS_FILE: &str = "stacks.json";

/// Removes the folders when it is dropped.
pub struct Folders {
    /// A new folder in shared memory.
    memory: PathBuf,
    /// A new folder for temporary files.
    pub disk: PathBuf,
    /// When the folder on the disk was created, by the clock of the files.
    pub created: Option<SystemTime>,
    /// The command's `TMPDIR`.
    pub temporary: PathBuf,
    /// Whether `temporary` has been moved into `disk`, so that its name is free for the next run.
    is_temporary_moved: bool,
    is_kept: bool,
}

fn create_in(parent: &Path) -> Result<PathBuf, Error> {
    let what = || format!("create a folder in {}", parent.display());
    nix::unistd::mkdtemp(&std::path::absolute(parent).context(what())?.join("shoal-sim-XXXXXX")).context(what())
}

/// Creates a folder whose name is derived from `identity`. If a running command has that name, takes the next one.
fn create_temporary(parent: &Path, identity: impl Hash) -> Result<PathBuf, Error> {
    let mut hasher = DefaultHasher::new();
    identity.hash(&mut hasher);
    let mut number = hasher.finish() as u32;
    loop {
        let path = parent.join(format!("shoal-sim-tmp-{number:08x}"));
        // Remove the symbolic link that `keep` may have left for an earlier run. This does not remove a folder.
        let _ = remove_file(&path);
        match DirBuilder::new().mode(0o700).create(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number = number.wrapping_add(1),
            result => return result.context(format_args!("create {}", path.display())).map(|()| path),
        }
    }
}

impl Folders {
    /// Runs with the same `identity` get the same `TMPDIR`.
    pub fn create(domains: &Path, identity: impl Hash) -> Result<Self, Error> {
        let [disk, temporary] = Default::default();
        let memory = create_in(domains)?;
        let mut folders = Self { memory, disk, created: None, temporary, is_temporary_moved: false, is_kept: false };
        create_dir(folders.domains()).context(format_args!("create {}", folders.domains().display()))?;
        folders.disk = create_in(&std::env::temp_dir())?;
        folders.created = folders.disk.metadata().and_then(|folder| folder.modified()).ok();
        folders.temporary = create_temporary(folders.disk.parent().unwrap_or(&folders.disk), identity)?;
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

    /// Where the files of `TMPDIR` are after the run.
    fn results(&self) -> PathBuf {
        self.disk.join("tmp")
    }

    /// Call this when the run has ended. It frees the shared memory, because a search keeps some `Folders` for long.
    pub fn move_temporary(&mut self) {
        let _ = remove_dir_all(&self.memory);
        self.is_temporary_moved = rename(&self.temporary, self.results()).is_ok() || !self.temporary.exists();
    }

    /// The command's `ROS_LOG_DIR`, a unique folder below the usual one. Logs are named by the time and a PID, so `ros2
    /// launch` could otherwise find the folder of an earlier run, and behave differently.
    pub fn ros_logs(&self) -> PathBuf {
        let path = |variable| std::env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
        let ros_home = path("ROS_HOME").unwrap_or_else(|| path("HOME").unwrap_or("~".into()).join(".ros"));
        path("ROS_LOG_DIR").unwrap_or(ros_home.join("log")).join(self.disk.file_name().unwrap_or_default())
    }

    /// Replaces the names of the folders in a line of output, so that lines of two runs can be compared.
    pub fn anonymize(&self, line: &str) -> String {
        let names =
            [&self.memory, &self.disk, &self.temporary].into_iter().filter_map(|folder| folder.file_name()?.to_str());
        names.fold(line.into(), |line, name| line.replace(name, "shoal-sim-XXXXXX"))
    }

    /// Keeps the folder on the disk. The paths that the command has printed stay valid until the same run starts again.
    pub fn keep(&mut self) {
        self.is_kept = true;
        if remove_dir(self.results()).is_err() && self.results().exists() {
            let _ = symlink(self.results(), &self.temporary);
        }
    }

    /// Keeps the folder on the disk if the command has left something in its `TMPDIR`.
    pub fn keep_results(&mut self) {
        if remove_dir(self.results()).is_err() && self.results().exists() {
            terminal::print(format_args!("the command has left files in its TMPDIR, {}", self.results().display()));
            self.keep();
        }
    }

    pub fn remove(&self) {
        let _ = remove_dir_all(&self.memory);
        if !self.is_temporary_moved {
            let _ = remove_dir_all(&self.temporary);
        }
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

/// A text file whose first write error is reported when it is closed.
pub struct LogFile {
    path: PathBuf,
    file: BufWriter<File>,
    error: Option<io::Error>,
}

impl LogFile {
    pub fn create(path: &Path) -> Result<Self, Error> {
        let file = File::create(path).context(format_args!("create {}", path.display()))?;
        Ok(Self { path: path.into(), file: BufWriter::new(file), error: None })
    }

    pub fn line(&mut self, text: impl Display) {
        if self.error.is_none() {
            self.error = writeln!(self.file, "{text}").err();
        }
    }

    pub fn close(mut self) -> Result<(), Error> {
        self.error.map_or_else(|| self.file.flush(), Err).context(format_args!("write {}", self.path.display()))
    }
}
