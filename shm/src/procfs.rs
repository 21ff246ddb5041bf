//! Reads the text files of `/proc`.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use procfs_core::FromRead;
use procfs_core::process;
pub use procfs_core::process::Status;

/// Reads a file that has names in it, and replaces what is not UTF-8. The kernel prints paths as they are, and cuts the
/// name of a process or thread after 15 bytes, also inside a letter.
///
/// # Errors
/// The file cannot be read, for example because its process has ended.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    std::fs::read(path).map(String::from_utf8_lossy_owned)
}

/// Parses a file into a type of the crate `procfs`, whose own functions refuse names that are not UTF-8. `None`: the
/// process or thread has ended, or is not visible.
pub fn parse<T: FromRead>(path: impl AsRef<Path>) -> Option<T> {
    T::from_read(read(path).ok()?.as_bytes()).ok()
}

/// The inode number of one of this process's namespaces, such as `pid`. `None` without `/proc`.
pub fn namespace(kind: &str) -> Option<u64> {
    Some(std::fs::metadata(format!("/proc/self/ns/{kind}")).ok()?.ino())
}

/// The processes that the `/proc` below a root directory lists: the PID and the folder of each.
pub fn processes(root: &Path) -> impl Iterator<Item = (u32, PathBuf)> {
    let entries = std::fs::read_dir(root.join("proc")).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
}

/// The path that the file behind a link such as `/proc/PID/fd/3` has, or had before it was removed.
pub fn path_of_open_file(link: &Path) -> Option<PathBuf> {
    let target = std::fs::read_link(link).ok()?;
    Some(target.to_str().and_then(|text| text.strip_suffix(" (deleted)")).map(PathBuf::from).unwrap_or(target))
}

/// Opens the file behind such a link with `O_PATH`, which has no side effects. `None` unless the file has or had this
/// path: the descriptor may refer to another file by now.
pub fn open_file_of(link: &Path, path: &Path) -> Option<File> {
    let file = OpenOptions::new().read(true).custom_flags(libc::O_PATH).open(link).ok()?;
    (path_of_open_file(Path::new(&format!("/proc/self/fd/{}", file.as_raw_fd())))? == path).then_some(file)
}

/// Some fields of the file `stat` of a process or thread: see proc_pid_stat(5).
#[derive(Debug, PartialEq, Eq)]
pub struct Stat {
    /// The name of the process or thread.
    pub name: String,
    /// For example `R` (runnable), `S` (sleeping), `T` (stopped), `t` (stopped by a debugger) or `Z` (zombie).
    pub state: char,
    /// The kernel's `PF_*` flags.
    pub flags: u64,
    /// The CPU time in user and kernel mode, in ticks of 10 ms.
    pub cpu_ticks: u64,
    /// The same for the children that the process has waited for.
    pub children_cpu_ticks: u64,
}

impl Stat {
    /// Reads a file such as `/proc/PID/stat`. `None`: the process or thread has ended, or is not visible.
    pub fn read(path: impl AsRef<Path>) -> Option<Stat> {
        let stat: process::Stat = parse(path)?;
        Some(Stat {
            name: stat.comm,
            state: stat.state,
            flags: stat.flags.into(),
            cpu_ticks: stat.utime + stat.stime,
            children_cpu_ticks: (stat.cutime + stat.cstime).cast_unsigned(),
        })
    }

    /// Whether a signal or a debugger has stopped the process.
    pub fn is_stopped(&self) -> bool {
        matches!(self.state, 'T' | 't')
    }

    /// Whether the thread runs, or waits for a core.
    pub fn is_runnable(&self) -> bool {
        self.state == 'R'
    }
}

/// Whether a signal is in a mask of a [`Status`], such as `sigign`.
pub fn mask_has_signal(mask: u64, signal: i32) -> bool {
    mask >> (signal - 1) & 1 != 0
}

/// Whether this process ignores a signal.
pub fn ignores_signal(signal: i32) -> bool {
    parse::<Status>("/proc/self/status").is_some_and(|status| mask_has_signal(status.sigign, signal))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    #[test]
    fn a_name_may_have_spaces_and_parentheses_and_end_inside_a_letter() {
        let process = TempDir::on_disk();
        let path = process.join("stat");
        for (bytes, name) in [(&b"my node"[..], "my node"), (b"a) R (b) ", "a) R (b) "), (b"cam\xc3", "cam\u{fffd}")] {
            let line =
                [b"7 (", bytes, b") T 1 7 7 0 -1 64 90 0 0 0 1 2 30 40 20 0 1", &b" 0".repeat(32), b"\n"].concat();
            std::fs::write(&path, line).expect("written");
            let stat = Stat::read(&path).expect("a complete line");
            assert_eq!(stat, Stat { name: name.into(), state: 'T', flags: 64, cpu_ticks: 3, children_cpu_ticks: 70 });
            assert!(stat.is_stopped());
        }
        assert!(Stat::read("/proc/thread-self/stat").expect("this thread").is_runnable());
    }

    #[test]
    fn signal_1_is_the_lowest_bit_of_a_mask() {
        assert_eq!([1, 2].map(|signal| mask_has_signal(1, signal)), [true, false]);
        assert!(ignores_signal(libc::SIGPIPE), "every Rust program does");
        assert!(!ignores_signal(libc::SIGKILL));
    }
}
