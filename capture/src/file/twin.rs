//! Keeps a growing MCAP file complete at every moment, with its summary and footer.
//!
//! No single write can append to such a file. So there are two copies of it. The writer appends to the hidden copy, ends
//! it with a summary, and exchanges the two names in one atomic step. It then brings the other copy up to date. If the
//! writer dies at any point, the visible copy is complete, and the hidden copy is a leftover.

use super::lock;
use super::replace::create_fresh;
use nix::errno::Errno;
use nix::fcntl::{renameat2, RenameFlags, AT_FDCWD};
use std::fs::File;
use std::io::{Error, Result, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// How many bytes are copied at a time.
const BLOCK_SIZE: u64 = 256 << 10;

/// The visible copy of a file. The writer has the hidden copy.
pub(super) struct Twin {
    visible: File,
    path: PathBuf,
    hidden_path: PathBuf,
    /// The length of the visible copy without its summary.
    length: u64,
}

impl Twin {
    /// `file` is complete and has the name `path`. Its summary begins at `length`. Replaces `file` by a hidden copy.
    pub(super) fn create(path: &Path, hidden_path: &Path, file: &mut File, length: u64) -> Result<Twin> {
        let hidden = create_fresh(hidden_path)?;
        lock::hold(&hidden)?;
        let mut twin = Twin { visible: hidden, path: path.to_owned(), hidden_path: hidden_path.to_owned(), length: 0 };
        twin.swap(file, length)?;
        Ok(twin)
    }

    /// Makes the hidden copy `file` visible, which is complete and whose summary begins at `length`. Replaces `file` by
    /// the other copy, with the same bytes and its position at `length`.
    pub(super) fn exchange(&mut self, file: &mut File, length: u64) -> Result<()> {
        match renameat2(AT_FDCWD, &self.hidden_path, AT_FDCWD, &self.path, RenameFlags::RENAME_EXCHANGE) {
            Ok(()) => self.swap(file, length),
            Err(Errno::EINVAL) => {
                Err(Error::other("its file system cannot exchange two names; use ext4, XFS, Btrfs or F2FS"))
            }
            Err(errno) => Err(errno.into()),
        }
    }

    fn swap(&mut self, file: &mut File, length: u64) -> Result<()> {
        std::mem::swap(&mut self.visible, file);
        file.seek(SeekFrom::Start(self.length))?;
        let mut block = Vec::new();
        while self.length < length {
            block.resize(BLOCK_SIZE.min(length - self.length) as usize, 0);
            self.visible.read_exact_at(&mut block, self.length)?;
            file.write_all(&block)?;
            self.length += block.len() as u64;
        }
        Ok(())
    }

    /// Removes the hidden copy, and returns the size of the visible one.
    pub(super) fn finish(self) -> Result<u64> {
        std::fs::remove_file(&self.hidden_path)?;
        Ok(self.visible.metadata()?.len())
    }

    /// A second descriptor of the visible copy.
    pub(super) fn share(&self) -> Result<File> {
        self.visible.try_clone()
    }
}

/// Closes the last descriptors of removed files in another thread, because freeing a large file takes many milliseconds.
pub(super) fn close_in_background(files: Vec<File>) {
    // If no thread can be started, this thread closes the files.
    let _ = std::thread::Builder::new().name("free".into()).spawn(move || drop(files));
}
