//! Names the processes that have a file open, for an error message. (The kernel does not say which process holds an
//! open-file-description lock.)

use std::fmt::Write as _;
use std::fs::{metadata, read_dir};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use shoal_shm::procfs;

/// How many processes the message lists.
const MAX_LISTED: usize = 5;

/// A process that has the file open.
struct Holder {
    pid: u32,
    name: String,
    stopped: bool,
}

/// Describes the processes that have the file open, and what to do about them. Processes of other users are not
/// visible.
pub(crate) fn describe(path: &Path) -> String {
    let mut holders = holders_of(path);
    if holders.is_empty() {
        return "no process of this user has it open; check the processes of other users (fuser, as root)".into();
    }
    holders.sort_by_key(|holder| !holder.stopped);
    let mut text = String::from("it is open in");
    for (number, holder) in holders.iter().take(MAX_LISTED).enumerate() {
        let comma = if number > 0 { "," } else { "" };
        let stopped = if holder.stopped { ", stopped" } else { "" };
        // Writing to a String cannot fail.
        let _ = write!(text, "{comma} process {} ({}{stopped})", holder.pid, holder.name);
    }
    if holders.len() > MAX_LISTED {
        let _ = write!(text, " and {} more", holders.len() - MAX_LISTED);
    }
    text + "; continue the one that is stopped (kill -CONT), or kill it"
}

fn holders_of(path: &Path) -> Vec<Holder> {
    let Ok(file) = metadata(path) else { return Vec::new() };
    let is_it = |link: &Path| metadata(link).is_ok_and(|open| (open.dev(), open.ino()) == (file.dev(), file.ino()));
    let mut found = Vec::new();
    for (pid, process) in procfs::processes(Path::new("/")) {
        let open = read_dir(process.join("fd")).into_iter().flatten().flatten();
        if open.map(|entry| entry.path()).any(|link| is_it(&link)) {
            found.push(read_holder(pid, &process));
        }
    }
    found
}

fn read_holder(pid: u32, process: &Path) -> Holder {
    match procfs::Stat::read(process.join("stat")) {
        Some(stat) => Holder { pid, stopped: stat.is_stopped(), name: stat.name },
        None => Holder { pid, name: "?".into(), stopped: false },
    }
}
