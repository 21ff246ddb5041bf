//! Reads the text files of `/proc`.

use std::io;
use std::path::Path;

/// Reads a file that has names in it, and replaces what is not UTF-8. The kernel prints paths as they are, and cuts the
/// name of a process or thread after 15 bytes, also inside a letter.
///
/// # Errors
/// The file cannot be read, for example because its process has ended.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&std::fs::read(path)?).into_owned())
}
