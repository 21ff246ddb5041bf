//! Keeps a user's edits of `metadata.yaml` when shoal writes that file again.
//!
//! shoal ends the file with a comment that has the checksum of the text before it. A file without the right checksum
//! has something that shoal has not written, and gets a backup before it is replaced.

use super::fs::{FileOptions, backup_names, is_taken, replace};
use crate::error::{Result, at};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

fn checksum_line(text: &[u8]) -> String {
    format!("# checksum {:08x}\n", crc32fast::hash(text))
}

/// Appends the checksum to the text of a `metadata.yaml`.
pub(crate) fn with_checksum(text: String) -> String {
    let line = checksum_line(text.as_bytes());
    text + &line
}

/// Whether shoal has written exactly these bytes. A power cut may have left none of them, or only zeros.
pub(crate) fn is_unedited(bytes: &[u8]) -> bool {
    let (text, line) = bytes.split_at(bytes.len().saturating_sub(checksum_line(&[]).len()));
    line == checksum_line(text).as_bytes() || bytes.iter().all(|byte| *byte == 0)
}

/// Replaces a `metadata.yaml` atomically. Returns the path of the backup, if the old file needed one.
pub(crate) fn write_metadata(path: &Path, text: &str, options: FileOptions) -> Result<Option<PathBuf>> {
    let backup = match std::fs::read(path) {
        Ok(old) if !is_unedited(&old) => Some(back_up(path, &old, options)?),
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(at("read", path)(error)),
        _ => None,
    };
    replace(path, text.as_bytes(), options)?;
    Ok(backup)
}

/// Earlier backups stay. If the process dies after this, the next one finds the equal backup, and writes no other.
fn back_up(path: &Path, old: &[u8], options: FileOptions) -> Result<PathBuf> {
    let is_usable = |name: &PathBuf| !is_taken(name) || std::fs::read(name).is_ok_and(|bytes| bytes == old);
    let backup = backup_names(path).find(is_usable).unwrap_or_default();
    replace(&backup, old, FileOptions { is_durable: true, ..options })?;
    Ok(backup)
}
