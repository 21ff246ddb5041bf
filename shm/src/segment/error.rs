//! Why a directory or a file cannot be used, in words for the user: what is wrong, and what to do.

use std::io;
use std::path::PathBuf;

/// Why the directory of a domain cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirError {
    /// The domain's name cannot be a directory name.
    #[error(
        "'{name}' cannot be the name of a domain directory: use letters, digits, '.', '-' and '_', at most 200 of them, and no leading '.'"
    )]
    BadName {
        /// The name that was refused.
        name: String,
    },
    /// The path is a symbolic link instead of a directory. Symbolic links are never followed.
    #[error("{path} is a symbolic link, which is never followed: remove it")]
    Symlink {
        /// The path of the link.
        path: PathBuf,
    },
    /// The path exists, but is not a directory.
    #[error("{path} is not a directory: remove it")]
    NotDirectory {
        /// The path.
        path: PathBuf,
    },
    /// The directory belongs to another user or group than it should.
    #[error(
        "{path} belongs to {owner}, but this process runs as {me}: run all nodes of a domain as one user, open the domain to a group (SHOAL_GROUP), or choose another SHOAL_DIR"
    )]
    NotOwner {
        /// The directory.
        path: PathBuf,
        /// The directory's owner: "uid 1000" or "gid 27".
        owner: String,
        /// The uid or gid of this process, in the same form.
        me: String,
    },
    /// The domain is open to a group that this process is not in.
    #[error(
        "{path} is for group {gid} (SHOAL_GROUP), which this process is not in ({source}): add its user to the group and log in again"
    )]
    NotMember {
        /// The directory.
        path: PathBuf,
        /// The group.
        gid: u32,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The group has no number of its own in this process's user namespace.
    #[error(
        "SHOAL_GROUP={gid} names no group in this process's user namespace: give the number that the group has inside the container, as `id` shows it there (in a rootless container, your own group is usually 0)"
    )]
    UnmappedGroup {
        /// The number that was given.
        gid: u32,
    },
    /// The permission bits of the directory are wrong.
    #[error(
        "{path} has mode {mode:o} but must have {wanted:o}: correct it with chmod, or remove it while no node runs"
    )]
    Mode {
        /// The directory.
        path: PathBuf,
        /// The directory's permission bits.
        mode: u32,
        /// The permission bits that the directory must have.
        wanted: u32,
    },
    /// The directory of all domains cannot be used. The user has to create it.
    #[error(
        "cannot use the directory {path}: {source}: {}",
        remedy(source, "create it, or set SHOAL_DIR to one that is there")
    )]
    NoRoot {
        /// The directory of all domains.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// A directory below the root of all domains cannot be created.
    #[error("cannot create {path}: {source}: {}", remedy(source, OTHER_DIRECTORY))]
    Create {
        /// The directory that was to be created.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// A system call failed.
    #[error("cannot {what} {path}: {}", with_remedy(source))]
    Io {
        /// What was tried ("open", "examine", …).
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// The message for a domain whose directory was removed while its nodes run: what happened, and what to do.
pub const REMOVED: &str = "the files of this domain were removed while its nodes run: they lose messages, and nodes that start \
                           from now on do not see them; start all of them again. `shoal doctor` reports how to keep systemd \
                           from removing the files";

pub(crate) const LARGER_FILE_SYSTEM: &str = "make the file system larger (a container needs e.g. --shm-size=1g)";

const OTHER_DIRECTORY: &str = "set SHOAL_DIR to a directory that this process may read and write";

const OPEN_FILES: &str = "raise the limit of open files (ulimit -n), or close some";

const ADDRESS_SPACE: &str = "raise the address-space limit (ulimit -v) or vm.max_map_count";

/// The text of an I/O error, with advice if the process has run out of file descriptors.
pub fn with_remedy(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EMFILE | libc::ENFILE) => format!("{error}: {OPEN_FILES}"),
        _ => error.to_string(),
    }
}

/// Advice for an I/O error. `usual` is the advice for errors that have no specific advice.
fn remedy(error: &io::Error, usual: &'static str) -> &'static str {
    match error.raw_os_error() {
        Some(libc::EACCES | libc::EPERM | libc::EROFS | libc::ENOTDIR) => OTHER_DIRECTORY,
        Some(libc::EMFILE | libc::ENFILE) => OPEN_FILES,
        Some(libc::ENOSPC | libc::EDQUOT) => "free space there, or make the file system larger",
        // Only `mmap` fails with EAGAIN here.
        Some(libc::EAGAIN) => {
            "the process locks its memory (mlockall), and would lock more than it may: raise that limit (ulimit -l)"
        }
        _ => usual,
    }
}

/// Why a segment could not be created or reserved. No file is left behind by a failed creation.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    /// The file system is full, or this user's quota is.
    #[error("no room for {needed} bytes of {what} in {path} ({source}): free space there, or {LARGER_FILE_SYSTEM}")]
    NoSpace {
        /// Bytes that were asked for.
        needed: u64,
        /// What the bytes were for.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The file exists but cannot be mapped, because a limit is reached (RLIMIT_AS, vm.max_map_count, RLIMIT_MEMLOCK).
    #[error("cannot map {needed} bytes of {path}: {source}: {}", remedy(source, ADDRESS_SPACE))]
    AddressSpace {
        /// Bytes that were to be mapped.
        needed: u64,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// Somebody has removed the directory.
    #[error("{path} cannot be created: {REMOVED}")]
    Removed {
        /// The file.
        path: PathBuf,
    },
    /// A file of this name exists already.
    #[error("{path} exists already")]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// A system call failed for another reason.
    #[error("cannot {what} {path}: {}", with_remedy(source))]
    Io {
        /// What was tried.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// No descriptor in shared memory can address a byte beyond this offset, so a longer file cannot be a segment.
const MAX_SEGMENT_LEN: u64 = 1 << 37;

impl OpenError {
    /// Whether opening failed because this process has too many files open or too little memory. The file itself may be
    /// fine, so a later attempt may succeed.
    pub fn is_refusal(&self) -> bool {
        match self {
            OpenError::AddressSpace { needed, .. } => *needed <= MAX_SEGMENT_LEN,
            OpenError::Io { source, .. } => {
                matches!(source.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM))
            }
            _ => false,
        }
    }
}

/// Why the segment of a peer could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The file does not exist: its owner has left the domain, or no longer needs this segment.
    #[error("{path} does not exist (any more)")]
    Missing {
        /// The file.
        path: PathBuf,
    },
    /// The path is a symbolic link, which is never followed.
    #[error("{path} is a symbolic link, which is never followed: remove it")]
    Symlink {
        /// The link.
        path: PathBuf,
    },
    /// The path is not a regular file.
    #[error("{path} is not a regular file: remove it")]
    NotRegular {
        /// The path.
        path: PathBuf,
    },
    /// The file belongs to another user or group than its directory.
    #[error("{path} belongs to {owner}, but this process runs as {me}: it is not a file of this domain, remove it")]
    NotOwner {
        /// The file.
        path: PathBuf,
        /// The file's owner: "uid 1000" or "gid 27".
        owner: String,
        /// The uid or gid of this process, in the same form.
        me: String,
    },
    /// The file is shorter than it must be.
    #[error("{path} has {len} bytes but must have at least {needed}: it was cut short, remove it while no node runs")]
    TooSmall {
        /// The file.
        path: PathBuf,
        /// The file's length in bytes.
        len: u64,
        /// The least length that the file must have, in bytes.
        needed: u64,
    },
    /// No address space left for the mapping.
    #[error("cannot map {needed} bytes of {path}: {source}: {}", remedy(source, ADDRESS_SPACE))]
    AddressSpace {
        /// Bytes that were to be mapped.
        needed: u64,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// A system call failed for another reason.
    #[error("cannot {what} {path}: {}", with_remedy(source))]
    Io {
        /// What was tried.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}
