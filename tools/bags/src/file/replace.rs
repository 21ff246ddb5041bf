//! Creates, replaces and frees files.

use crate::error::{at, Result};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

/// `path` with `ending` appended to its file name.
pub(crate) fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

/// Creates an empty file for reading and writing. A leftover of that name is removed instead of truncated, because it
/// may be a link to another file.
pub(crate) fn create_fresh(path: &Path) -> std::io::Result<File> {
    let _ = std::fs::remove_file(path);
    File::options().read(true).write(true).create_new(true).open(path)
}

/// Writes `PATH.new` and renames it to `PATH`, so a reader finds either the old text or the new text. With `is_durable`
/// the data is synced first, because some file systems store the rename before the data.
pub(crate) fn replace(path: &Path, text: &[u8], is_durable: bool) -> Result<()> {
    let hidden = beside(path, ".new");
    let mut file = create_fresh(&hidden).map_err(at("write", &hidden))?;
    let written = file.write_all(text).and_then(|()| if is_durable { file.sync_data() } else { Ok(()) });
    let renamed = written.and_then(|()| std::fs::rename(&hidden, path));
    renamed.inspect_err(|_| drop(std::fs::remove_file(&hidden))).map_err(at("write", path))
}

/// Closes the last descriptors of removed files in another thread, because freeing a large file takes many
/// milliseconds.
pub(super) fn close_in_background(files: Vec<File>) {
    // If no thread can be started, this thread closes the files.
    let _ = std::thread::Builder::new().name("free".into()).spawn(move || drop(files));
}
