//! The errors of an allocation.

use crate::segment::CreateError;
use std::io;
use std::path::PathBuf;

/// Why [`Arena::alloc`](super::Arena::alloc) failed.
#[derive(Debug, thiserror::Error)]
pub enum AllocError {
    /// The file system is full.
    #[error(
        "no room for {needed} bytes of {what} in {path} ({source}): free space there, or make the file system larger (a container needs e.g. --shm-size=1g)"
    )]
    NoSpace {
        /// Bytes that were to be reserved.
        needed: u64,
        /// What the bytes were for.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The requested block is larger than any segment can be.
    #[error("{asked} bytes in one piece are more than the {most} that a segment can hold: send less in one sample")]
    TooLarge {
        /// How many bytes the caller asked for.
        asked: u64,
        /// The largest possible size.
        most: u64,
    },
    /// The arena has used up all its segment numbers.
    #[error("all 65536 segment numbers of this context are used up: restart the process")]
    TooManySegments,
    /// The memory of a block is not mapped.
    #[error("the shared memory of this context is damaged; restart the node")]
    Unmapped,
    /// The arena belongs to the parent of this process.
    #[error("this process was forked from the owner of the memory and may not use it: create a context of its own")]
    Forked,
    /// A segment could not be created, for another reason than lack of space.
    #[error(transparent)]
    Segment(CreateError),
}

impl From<CreateError> for AllocError {
    fn from(error: CreateError) -> AllocError {
        match error {
            CreateError::NoSpace { needed, what, path, source } => AllocError::NoSpace { needed, what, path, source },
            other => AllocError::Segment(other),
        }
    }
}
