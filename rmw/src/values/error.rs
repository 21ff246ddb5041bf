//! The error type of this crate, which the C layer translates.

use shoal_message::cdr::{DecodeError, EncodeError};
use shoal_registry::{ClaimError, JoinError};
use shoal_shm::arena::AllocError;
use shoal_shm::segment::OpenError;

/// Why a call failed.
///
/// `Display` is the text that a user reads: what was wrong, with the value, and what to do about it. Large details are
/// boxed, because every publish and take passes a `Result` through several layers.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An argument cannot be used.
    #[error("{0}")]
    InvalidArgument(String),
    /// The request is valid, but this middleware does not support it.
    #[error("{0}")]
    Unsupported(String),
    /// There is no shared memory for a sample or a ring.
    #[error("no shared memory for {what}: {source}")]
    Alloc {
        /// What the memory was for.
        what: Box<str>,
        /// The allocator's error.
        source: Box<AllocError>,
    },
    /// The domain could not be joined.
    #[error(transparent)]
    Join(Box<JoinError>),
    /// An entity could not be entered into the graph.
    #[error("cannot enter {what} into the graph: {source}")]
    Claim {
        /// A description of the entity.
        what: Box<str>,
        /// The registry's error.
        source: Box<ClaimError>,
    },
    /// A message cannot be written as CDR.
    #[error("cannot serialize: {0}")]
    Encode(#[source] Box<EncodeError>),
    /// A received sample is not valid CDR for this type. The sample is consumed anyway.
    #[error("cannot deserialize: {0}")]
    Decode(#[source] Box<DecodeError>),
    /// The context belongs to the process that forked this one.
    #[error("this context belongs to the parent process; a forked child must create its own context (rmw_init)")]
    Forked,
    /// The domain's registry file has lost pages, for example because it was truncated.
    #[error(
        "{} has lost pages, so this context no longer sees the others: the file was cut short, or damaged while its file \
         system was full; stop all nodes of the domain and start them again",
        path.display()
    )]
    Damaged {
        /// The registry file.
        path: std::path::PathBuf,
    },
    /// The table of a work queue, which records the state of each item, was truncated or overwritten.
    #[error(
        "{} was cut short or written over, so nobody knows which items of this work queue were acknowledged, and none of them \
         is given out any more: destroy its publisher, and send what is not done to a new queue",
        path.display()
    )]
    DamagedQueue {
        /// The file of the table.
        path: std::path::PathBuf,
    },
    /// This process lacks the descriptors or memory to map what another process sent. No sample is consumed.
    #[error(
        "cannot read what another process sent: {0}; it is still unread: raise the limit of open files (RLIMIT_NOFILE, \
         ulimit -n) or of memory, or close files, and take again"
    )]
    Refused(#[source] Box<OpenError>),
    /// The context was shut down.
    #[error("the context has been shut down; create a new one (rmw_init)")]
    ShutDown,
    /// The graph has no such node.
    #[error("{0}")]
    NodeNameNonExistent(String),
    /// The user has finished the publisher, so it can send nothing more.
    #[error(
        "the stream of this publisher was finished (shoal_publisher_finish); create another publisher to send more"
    )]
    Finished,
    /// A wait with a time limit has timed out.
    #[error("{0}")]
    Timeout(String),
    /// Anything else.
    #[error("{0}")]
    Other(String),
}

macro_rules! boxed_from {
    ($($source:ty => $variant:ident),*) => {$(
        impl From<$source> for Error {
            #[cold]
            fn from(source: $source) -> Self {
                Error::$variant(Box::new(source))
            }
        }
    )*};
}
boxed_from!(JoinError => Join, EncodeError => Encode, DecodeError => Decode, OpenError => Refused);

/// What an [`Error`] means to a caller of the RMW API; the C layer maps it to `rmw_ret_t`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// `RMW_RET_ERROR`
    Error,
    /// `RMW_RET_BAD_ALLOC`
    BadAlloc,
    /// `RMW_RET_INVALID_ARGUMENT`
    InvalidArgument,
    /// `RMW_RET_UNSUPPORTED`
    Unsupported,
    /// `RMW_RET_TIMEOUT`
    Timeout,
    /// `RMW_RET_NODE_NAME_NON_EXISTENT`
    NodeNameNonExistent,
}

impl Error {
    /// Whether shared memory or the registry is full, so that the same call may succeed later.
    pub fn is_out_of_resources(&self) -> bool {
        match self {
            Error::Alloc { .. } => true,
            Error::Claim { source, .. } => matches!(**source, ClaimError::Full { .. } | ClaimError::NoSpace { .. }),
            _ => false,
        }
    }

    #[cold]
    pub(crate) fn alloc(what: impl Into<Box<str>>, source: AllocError) -> Self {
        Error::Alloc { what: what.into(), source: Box::new(source) }
    }

    pub(crate) fn claim(what: String, source: ClaimError) -> Self {
        Error::Claim { what: what.into(), source: Box::new(source) }
    }

    /// The class of this error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Error::InvalidArgument(_) => ErrorKind::InvalidArgument,
            Error::Unsupported(_) => ErrorKind::Unsupported,
            Error::Alloc { .. } => ErrorKind::BadAlloc,
            Error::Timeout(_) => ErrorKind::Timeout,
            Error::NodeNameNonExistent(_) => ErrorKind::NodeNameNonExistent,
            Error::Join(_)
            | Error::Claim { .. }
            | Error::Encode(_)
            | Error::Decode(_)
            | Error::Forked
            | Error::Damaged { .. }
            | Error::DamagedQueue { .. }
            | Error::Refused(_)
            | Error::ShutDown
            | Error::Finished
            | Error::Other(_) => ErrorKind::Error,
        }
    }
}

/// Result of the calls of this crate.
pub type Result<T> = std::result::Result<T, Error>;
