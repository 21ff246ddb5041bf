//! A temporary decompressed copy of a file that is compressed as a whole. Reading in time order needs random access.
//!
//! The copy has no name in the file system, so the kernel removes it however the process ends. But SQLite opens files
//! only by name, and some file systems, such as overlayfs before Linux 6.10, cannot give a name to an unnamed file.
//! There the copy of a database has a name until it is open. If the process is killed before that, the next process
//! that decompresses a file removes the leftover.

use crate::error::{Error, Result, at};
use crate::file::fs;
use crate::file::packed::{FileCompression, unpacked};
use nix::fcntl::{AT_FDCWD, AtFlags};
use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

const PREFIX: &str = "shoal-unpacked-";

pub(super) struct Unpacked {
    pub(super) file: File,
    /// The compressed file is truncated. The copy has everything before the cut.
    pub(super) is_truncated: bool,
    folder: PathBuf,
    name: Option<TemporaryName>,
}

/// A name that is removed from the file system on drop.
struct TemporaryName(PathBuf);

impl Drop for TemporaryName {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

impl Unpacked {
    /// A copy that is only read through its descriptor.
    pub(super) fn file(path: &Path, packed: &File, packing: FileCompression) -> Result<File> {
        let mut copy = Unpacked::create(path)?;
        copy.name = None;
        Ok(copy.fill(path, packed, packing)?.file)
    }

    /// A copy that can be opened [by name](Self::with_name).
    pub(super) fn of(path: &Path, packed: &File, packing: FileCompression) -> Result<Unpacked> {
        Unpacked::create(path)?.fill(path, packed, packing)
    }

    fn create(path: &Path) -> Result<Unpacked> {
        let create = |folder: &Path| {
            let created = Unpacked::unnamed(folder).or_else(|_| Unpacked::named(folder));
            created.map_err(|source| Error::Unpack { path: path.to_owned(), folder: folder.to_owned(), source })
        };
        if let Some(folder) = std::env::var_os("TMPDIR").filter(|folder| !folder.is_empty()) {
            return create(Path::new(&folder));
        }
        // `/tmp` is often in memory and too small for a bag. In a read-only container it may be the only choice.
        create(Path::new("/var/tmp")).or_else(|error| create(Path::new("/tmp")).map_err(|_| error))
    }

    fn unnamed(folder: &Path) -> io::Result<Unpacked> {
        let file = private().custom_flags(nix::libc::O_TMPFILE).open(folder)?;
        Ok(Unpacked { file, is_truncated: false, folder: folder.to_owned(), name: None })
    }

    fn named(folder: &Path) -> io::Result<Unpacked> {
        remove_leftovers(folder);
        let name = new_name(folder);
        let file = private().create_new(true).open(&name)?;
        // Locking may be unsupported here. Then other processes cannot test the lock either, and leave the copy alone.
        let _ = fs::try_lock(&file);
        Ok(Unpacked { file, is_truncated: false, folder: folder.to_owned(), name: Some(TemporaryName(name)) })
    }

    fn fill(mut self, path: &Path, packed: &File, packing: FileCompression) -> Result<Unpacked> {
        let mut from = unpacked(path, packed, packing).map_err(at("read", path))?;
        let mut buffer = vec![0; 1 << 20];
        loop {
            let size = match from.read(&mut buffer) {
                Ok(0) => return Ok(self),
                Ok(size) => size,
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Ok(Unpacked { is_truncated: true, ..self });
                }
                Err(error) => return Err(at("decompress", path)(error)),
            };
            if let Err(source) = self.file.write_all(&buffer[..size]) {
                return Err(Error::Unpack { path: path.to_owned(), folder: self.folder, source });
            }
        }
    }

    /// Calls `open` with a file name of the copy. The copy has no name afterwards.
    pub(super) fn with_name<T>(&mut self, open: impl FnOnce(&Path) -> T) -> io::Result<T> {
        if let Some(name) = self.name.take() {
            return Ok(open(&name.0));
        }
        let name = new_name(&self.folder);
        let own = format!("/proc/self/fd/{}", self.file.as_raw_fd());
        nix::unistd::linkat(AT_FDCWD, &*own, AT_FDCWD, &name, AtFlags::AT_SYMLINK_FOLLOW)?;
        Ok(open(&TemporaryName(name).0))
    }
}

fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    options
}

fn new_name(folder: &Path) -> PathBuf {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    folder.join(format!("{PREFIX}{}-{}", std::process::id(), now.as_nanos()))
}

/// Removes the copies of killed processes. A live process locks its copy before it writes the first byte.
fn remove_leftovers(folder: &Path) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let is_copy = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|found| found.is_file() && found.len() > 0);
        if is_copy && File::open(entry.path()).and_then(|file| fs::is_locked(&file)).is_ok_and(|is_locked| !is_locked) {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    #[test]
    fn without_unnamed_files_a_copy_is_read_by_name_and_only_leftovers_are_removed() {
        let (bag, folder) = (TempDir::on_disk(), TempDir::on_disk());
        let path = bag.join("x.db3.zstd");
        std::fs::write(&path, zstd::encode_all(&b"rows"[..], 0).expect("it is compressed")).expect("a file");
        std::fs::write(folder.join(format!("{PREFIX}of-a-killed-player")), "rows").expect("a file");
        let unpack = || {
            let copy = Unpacked::named(&folder).expect("a file");
            copy.fill(&path, &File::open(&path).expect("the file"), FileCompression::Zstd).expect("it is decompressed")
        };
        for mut copy in [unpack(), unpack()] {
            assert_eq!(copy.with_name(|name| std::fs::read(name).ok()).expect("a name"), Some(b"rows".to_vec()));
        }
        assert_eq!(std::fs::read_dir(&*folder).expect("the folder").count(), 0);
    }
}
