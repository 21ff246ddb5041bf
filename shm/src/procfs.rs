//! Reads the text files of `/proc`.

use std::io;
use std::path::{Path, PathBuf};

/// Reads a file that has names in it, and replaces what is not UTF-8. The kernel prints paths as they are, and cuts the
/// name of a process or thread after 15 bytes, also inside a letter.
///
/// # Errors
/// The file cannot be read, for example because its process has ended.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    let text = String::from_utf8(std::fs::read(path)?);
    Ok(text.unwrap_or_else(|invalid| String::from_utf8_lossy(invalid.as_bytes()).into_owned()))
}

/// The processes that the `/proc` below a root directory lists: the PID and the folder of each.
pub fn processes(root: &Path) -> impl Iterator<Item = (u32, PathBuf)> {
    let entries = std::fs::read_dir(root.join("proc")).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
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
        let text = read(path).ok()?;
        // The file says `pid (name) state …`. The name may contain any character, even `)`.
        let (name, rest) = text.split_once('(')?.1.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split(' ').take(15).collect();
        let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
        Some(Stat {
            name: name.to_owned(),
            state: rest.chars().next()?,
            flags: number(6)?,
            cpu_ticks: number(11)? + number(12)?,
            children_cpu_ticks: number(13)? + number(14)?,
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

/// Whether a signal is in a mask (`SigIgn`, `SigCgt` or `SigBlk`) of the text of a file `/proc/PID/status`.
pub fn mask_has_signal(status: &str, mask: &str, signal: i32) -> bool {
    let hex = status.lines().find_map(|line| line.strip_prefix(mask)?.strip_prefix(':')).unwrap_or_default();
    u64::from_str_radix(hex.trim(), 16).is_ok_and(|bits| bits >> (signal - 1) & 1 != 0)
}

/// Whether this process ignores a signal.
pub fn ignores_signal(signal: i32) -> bool {
    mask_has_signal(&read("/proc/self/status").unwrap_or_default(), "SigIgn", signal)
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
            let line = [b"7 (", bytes, b") T 1 7 7 0 -1 64 90 0 0 0 1 2 30 40 20 0 1\n"].concat();
            std::fs::write(&path, line).expect("written");
            let stat = Stat::read(&path).expect("a complete line");
            assert_eq!(stat, Stat { name: name.into(), state: 'T', flags: 64, cpu_ticks: 3, children_cpu_ticks: 70 });
            assert!(stat.is_stopped());
        }
        assert!(Stat::read("/proc/thread-self/stat").expect("this thread").is_runnable());
    }

    #[test]
    fn signal_1_is_the_lowest_bit_of_a_mask() {
        let status = "SigBlk:\t0000000000000002\nSigIgn:\t0000000000000001\n";
        assert_eq!([1, 2].map(|signal| mask_has_signal(status, "SigIgn", signal)), [true, false]);
        assert!(!mask_has_signal(status, "SigCgt", 1));
    }
}
