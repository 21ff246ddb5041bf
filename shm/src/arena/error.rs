//! The errors of an allocation.

use crate::segment::{CreateError, LARGER_FILE_SYSTEM};
use std::path::PathBuf;

/// Why [`Arena::alloc`](super::Arena::alloc) failed.
#[derive(Debug, thiserror::Error)]
pub enum AllocError {
    /// The shared memory is full.
    #[error("no room for {needed} bytes of shared memory in {path}: free some, or {advice}")]
    NoSpace {
        /// Bytes that were to be reserved.
        needed: u64,
        /// The file.
        path: PathBuf,
        /// How a user gets more shared memory.
        advice: Box<str>,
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

impl AllocError {
    /// The error for `needed` bytes that do not fit.
    pub fn no_space(needed: u64, path: PathBuf, advice: String) -> AllocError {
        AllocError::NoSpace { needed, path, advice: advice.into() }
    }
}

impl From<CreateError> for AllocError {
    fn from(error: CreateError) -> AllocError {
        match error {
            CreateError::NoSpace { needed, path, .. } => AllocError::no_space(needed, path, LARGER_FILE_SYSTEM.into()),
            other => AllocError::Segment(other),
        }
    }
}
