//! A notice: a file in the domain's directory that tells subscriptions where a publisher's journal is.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;

use shoal_shm::ring::MAX_SEQUENCE;
use shoal_shm::segment::{ContextFile, DomainDir, OpenError};

use crate::values::error::{Error, Result};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Notice {
    pub(crate) journal: u64,
    /// The number of the journal's last message before this publisher's first sample.
    pub(crate) base: u64,
    /// The journal folder that the user configured.
    pub(crate) folder: PathBuf,
}

/// The most bytes that are read of a notice. No valid path is this long.
const MAX_NOTICE_BYTES: u64 = 8192;

impl Notice {
    /// Writes the notice of a publisher of this context. Subscriptions read the notice once the publisher has set its
    /// journal flag. If the process dies before that, the process that cleans up after it removes the notice, half
    /// written or not, with the context's other files.
    pub(crate) fn write(&self, dir: &DomainDir, context: u64, endpoint: u32) -> Result<()> {
        let name = ContextFile::Journal(endpoint).name(context);
        let path = self.folder.as_os_str().as_bytes();
        let bytes = [&self.journal.to_le_bytes(), &self.base.to_le_bytes(), path].concat();
        let written = dir.create_new(&name).and_then(|mut file| file.write_all(&bytes));
        written.map_err(|error| {
            remove(dir, context, endpoint);
            Error::Other(format!(
                "{}, which tells subscriptions where a journal is, cannot be written: {error}",
                dir.path_of(&name).display()
            ))
        })
    }

    /// Reads the notice of a publisher. `None` if the publisher is gone or the file is invalid. An error means that
    /// this process has no file descriptor or memory left, so a later attempt may succeed.
    pub(crate) fn read(dir: &DomainDir, context: u64, endpoint: u32) -> io::Result<Option<Notice>> {
        let mut bytes = Vec::new();
        let read = match dir.open_to_read(&ContextFile::Journal(endpoint).name(context)) {
            Ok(file) => file.take(MAX_NOTICE_BYTES).read_to_end(&mut bytes),
            Err(OpenError::Io { source, .. }) => Err(source),
            Err(_) => return Ok(None),
        };
        match read {
            Ok(_) => Ok(Notice::parse(&bytes)),
            Err(error) if is_shortage(&error) => Err(error),
            Err(_) => Ok(None),
        }
    }

    fn parse(bytes: &[u8]) -> Option<Notice> {
        let (journal, rest) = bytes.split_first_chunk()?;
        let (base, path) = rest.split_first_chunk()?;
        let (journal, base) = (u64::from_le_bytes(*journal), u64::from_le_bytes(*base));
        let folder = PathBuf::from(OsString::from_vec(path.to_vec()));
        (journal != 0 && base < MAX_SEQUENCE && folder.is_absolute()).then_some(Notice { journal, base, folder })
    }
}

/// Whether `error` means that this process has no file descriptor or memory left.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM))
}

pub(crate) fn remove(dir: &DomainDir, context: u64, endpoint: u32) {
    let _ = dir.unlink(&ContextFile::Journal(endpoint).name(context));
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_shm::segment::Access;
    use shoal_test_support::TempDir;

    #[test]
    fn a_notice_is_read_as_it_was_written_and_a_damaged_one_not_at_all() {
        let root = TempDir::in_shared_memory();
        let dir = DomainDir::open_or_create(&root, Access::Owner, "1").expect("a domain");
        let notice = Notice { journal: 7, base: 9, folder: "/größe/a b".into() };
        notice.write(&dir, 1, 2).expect("there is room");
        assert_eq!(Notice::read(&dir, 1, 2).expect("a file is left"), Some(notice.clone()));
        assert!(notice.write(&dir, 1, 2).is_err(), "the name is taken");
        assert_eq!(Notice::read(&dir, 1, 2).expect("a file is left"), None, "it is removed then");
        let whole = [&7u64.to_le_bytes()[..], &9u64.to_le_bytes(), b"/a"].concat();
        let no_journal = [&[0; 8][..], &whole[8..]].concat();
        let far = [&whole[..8], &[0xff; 8], b"/a"].concat();
        for damaged in [&whole[..0], &whole[..12], &whole[..16], &no_journal, &far] {
            std::fs::write(dir.path_of(&ContextFile::Journal(3).name(1)), damaged).expect("there is room");
            assert_eq!(Notice::read(&dir, 1, 3).expect("a file is left"), None, "{damaged:?}");
        }
    }
}
