//! Why joining a domain or claiming a slot failed, and what the user can do about it.

use crate::layout::Release;
use shoal_shm::segment::{CreateError, DirError, OpenError, with_remedy};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// Why a context cannot join its domain.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The domain directory cannot be used: another user's, a symlink, wrong mode, ….
    #[error(transparent)]
    Dir(#[from] DirError),
    /// The registry file cannot be created or grown.
    #[error(transparent)]
    Create(#[from] CreateError),
    /// The registry file cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// Another process is creating or removing the domain, and does not finish.
    #[error("a process that creates or removes the domain has locked {path} for {waited:?}: {who}")]
    Busy {
        /// The domain's lock file.
        path: PathBuf,
        /// How long this process waited.
        waited: Duration,
        /// The processes that have the file open, and what to do about them.
        who: String,
    },
    /// The domain's registry was removed, and its members can be neither joined nor left alone.
    #[error(
        "the registry in {path} was removed while nodes use it, and this process cannot reach those nodes: start all \
         of them again. `shoal doctor` reports how to keep systemd from removing the files"
    )]
    Removed {
        /// The domain directory.
        path: PathBuf,
    },
    /// Living processes of the domain run on another release.
    #[error(
        "{path} is in use by rmw_shoal {}, but this process runs on {}. Two releases cannot share a domain: stop all \
         its nodes, bridges and tools, also the ros2 daemon, and start them again on one release",
        theirs.as_other(),
        Release::OWN
    )]
    Release {
        /// The registry file.
        path: PathBuf,
        /// The release of the running nodes.
        theirs: Release,
    },
    /// The registry has its header, but lacks the first slots.
    #[error("{path} is damaged: it is too short; stop all nodes of the domain and start them again")]
    Damaged {
        /// The registry file.
        path: PathBuf,
    },
    /// Every context entry is taken.
    #[error("all {limit} contexts of {path} are taken: stop some processes, or spread them over several domains")]
    ContextsFull {
        /// The domain directory.
        path: PathBuf,
        /// The maximum number of contexts.
        limit: usize,
    },
    /// The name of the ROS security enclave does not fit into the context table.
    #[error("the enclave name has {len} bytes or holds a NUL, but must have at most {limit} and none")]
    Enclave {
        /// The length of the enclave name in bytes.
        len: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
    /// A system call failed.
    #[error("cannot {what} in {path}: {}", with_remedy(source))]
    Io {
        /// What was tried.
        what: &'static str,
        /// The domain directory.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// Why no registry slot for a node or endpoint could be claimed.
#[derive(Debug, thiserror::Error)]
pub enum ClaimError {
    /// A table is full.
    #[error("all {limit} {what} of this domain are taken: stop some nodes, or spread them over several domains")]
    Full {
        /// Which table.
        what: &'static str,
        /// How many entries the table has.
        limit: usize,
    },
    /// There is no memory for more slots.
    #[error("the registry cannot grow by {needed} bytes: {source}")]
    NoSpace {
        /// Bytes that were asked for.
        needed: usize,
        /// An I/O error, with the file and a remedy.
        source: CreateError,
    },
    /// A name is longer than its field, or contains a NUL.
    #[error("the {what} has {len} bytes or holds a NUL, but must have at most {limit} and none: '{start}…'")]
    NameTooLong {
        /// Which name.
        what: &'static str,
        /// The length of the name in bytes.
        len: usize,
        /// The maximum length in bytes.
        limit: usize,
        /// The first characters of the name.
        start: String,
    },
    /// The process was forked from the process that joined the domain.
    #[error(
        "this process was forked from the one that created the context: create a context of its own after the fork"
    )]
    Forked,
}
