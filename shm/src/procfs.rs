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
