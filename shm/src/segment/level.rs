//! Opens, checks and creates one level of the path `<root>/shoal-<uid>/<domain>`: either of the two lower directories.
//!
//! A new directory is made under a temporary name, and renamed once its owner and mode are right.

use super::access::{ATTEMPTS, Access};
use super::error::DirError;
use super::sys;
use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// Opens a directory in `base` and checks it. Creates it if it is missing.
pub(super) fn enter(base: &File, name: &str, path: &Path, access: Access) -> Result<File, DirError> {
    for _ in 0..ATTEMPTS {
        match sys::open_at(base, name, libc::O_RDONLY | libc::O_DIRECTORY, 0) {
            Ok(dir) => return verify(dir, path, access),
            Err(error) if error.kind() == io::ErrorKind::NotFound => create_level(base, name, path, access)?,
            Err(error) => return Err(not_opened(base, name, path, access, error)),
        }
    }
    Err(DirError::Io {
        what: "keep",
        path: path.to_owned(),
        source: io::Error::other("another process keeps removing it"),
    })
}

pub(super) fn verify(dir: File, path: &Path, access: Access) -> Result<File, DirError> {
    let path = path.to_owned();
    let found = match dir.metadata() {
        Ok(found) => found,
        Err(source) => return Err(DirError::Io { what: "examine", path, source }),
    };
    if let Some((owner, me)) = access.wrong_owner(&found) {
        return Err(DirError::NotOwner { path, owner, me });
    }
    // A directory may have inherited the setgid bit.
    let (mode, wanted) = (found.mode() & 0o777, access.directory_mode());
    if mode != wanted {
        return Err(DirError::Mode { path, mode, wanted });
    }
    Ok(dir)
}

/// Finds out why a directory cannot be opened, by examining what is at its path.
pub(super) fn not_opened(base: &File, name: &str, path: &Path, access: Access, source: io::Error) -> DirError {
    let path = path.to_owned();
    let found = sys::open_at(base, name, libc::O_PATH, 0).and_then(|there| there.metadata());
    match found {
        Ok(found) if found.file_type().is_symlink() => DirError::Symlink { path },
        Ok(found) if !found.is_dir() => DirError::NotDirectory { path },
        Ok(found) => match access.wrong_owner(&found) {
            Some((owner, me)) => DirError::NotOwner { path, owner, me },
            None => not_member_or(path, access, source, cannot_open),
        },
        Err(_) => cannot_open(path, source),
    }
}

fn cannot_open(path: PathBuf, source: io::Error) -> DirError {
    DirError::Io { what: "open", path, source }
}

/// Returns `NotMember` if access to a group's directory was denied, and otherwise the error that `other` makes.
fn not_member_or(
    path: PathBuf,
    access: Access,
    source: io::Error,
    other: fn(PathBuf, io::Error) -> DirError,
) -> DirError {
    match (access, source.kind()) {
        (Access::Group(gid), io::ErrorKind::PermissionDenied) => DirError::NotMember { path, gid, source },
        _ => other(path, source),
    }
}

/// Creates a missing directory. If another process was faster, its directory stays. A process that dies meanwhile
/// leaves an empty directory, which [`remove_unfinished`] removes.
fn create_level(base: &File, name: &str, path: &Path, access: Access) -> Result<(), DirError> {
    let fail = |source| DirError::Create { path: path.to_owned(), source };
    let temporary = sys::temporary_name(name).map_err(fail)?;
    sys::mkdir_at(base, &temporary, 0o700).map_err(fail)?;
    crate::crash_point!("dir.made");
    let finished = set_group_and_mode(base, &temporary, access).and_then(|()| {
        sys::rename_new(base, &temporary, name).or_else(|error| match error.raw_os_error() {
            // NFS cannot rename without replacing. There the directory gets its name first, and then its mode.
            Some(libc::EINVAL) => {
                sys::unlink_at(base, &temporary, libc::AT_REMOVEDIR)?;
                sys::mkdir_at(base, name, 0o700).and_then(|()| set_group_and_mode(base, name, access))
            }
            _ => Err(error),
        })
    });
    finished.or_else(|source| {
        let _ = sys::unlink_at(base, &temporary, libc::AT_REMOVEDIR);
        match source.kind() {
            // NotFound: another process removed our temporary directory, because it looked like the leftover of a dead
            // process. The caller tries again.
            io::ErrorKind::AlreadyExists | io::ErrorKind::NotFound => Ok(()),
            _ => Err(not_member_or(path.to_owned(), access, source, |path, source| DirError::Create { path, source })),
        }
    })
}

fn set_group_and_mode(base: &File, temporary: &str, access: Access) -> io::Result<()> {
    // The umask may have removed even the owner's permission to open the directory.
    sys::chmod_at(base, temporary, 0o700)?;
    let dir = sys::open_at(base, temporary, libc::O_RDONLY | libc::O_DIRECTORY, 0)?;
    if let Access::Group(gid) = access {
        fchown(&dir, None, Some(gid))?;
    }
    dir.set_permissions(Permissions::from_mode(access.directory_mode()))
}

/// Removes the temporary directories whose final names `is_ours` accepts. A process that is still working on such a
/// directory starts again.
pub(super) fn remove_unfinished(base: &File, is_ours: impl Fn(&str) -> bool) {
    let _ = sys::each_name(base, &mut |name| {
        if sys::finished_name(name).is_some_and(&is_ours) {
            // AT_REMOVEDIR removes only an empty directory, so no data is lost.
            let _ = sys::unlink_at(base, name, libc::AT_REMOVEDIR);
        }
    });
}
