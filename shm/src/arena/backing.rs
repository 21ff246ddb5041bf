//! Where an arena gets its segments: from a domain's directory, or from a heap budget that imitates a file system.

use super::error::AllocError;
use super::ranges::Range;
use crate::offer;
use crate::segment::{ContextFile, DomainDir, Segment};
use crate::sync::FIRST_SEGMENT;
use std::sync::Arc;

/// The source of an arena's segments.
#[derive(Debug)]
pub(super) enum Backing {
    Files {
        dir: Arc<DomainDir>,
        context: u64,
    },
    /// `left`: bytes that may still be reserved.
    Heap {
        left: u64,
    },
}

impl Backing {
    pub(super) fn files(dir: Arc<DomainDir>, context: u64) -> Backing {
        Backing::Files { dir, context }
    }

    pub(super) fn heap(budget: u64) -> Backing {
        Backing::Heap { left: budget }
    }

    /// The size of the file system in bytes, if it has one.
    pub(super) fn total(&self) -> Option<u64> {
        let Backing::Files { dir, .. } = self else { return None };
        dir.space().map(|space| space.total)
    }

    /// Whether `len` more bytes belong into files, and not into System V memory.
    pub(super) fn prefers_files(&self, len: u64) -> bool {
        let Backing::Files { dir, .. } = self else { return true };
        dir.prefers_files(len)
    }

    /// Whether all members of the domain can read a segment.
    pub(super) fn is_readable(&self, segment: &Segment) -> bool {
        !segment.is_system_v()
            || !matches!(self, Backing::Files { dir, .. } if dir.capacity().has_other_ipc_namespace())
    }

    pub(super) fn create(&mut self, number: u16, len: u64) -> Result<Segment, AllocError> {
        let bytes = usize::try_from(len).map_err(|_| AllocError::TooLarge { asked: len, most: usize::MAX as u64 })?;
        match self {
            Backing::Files { dir, context } => {
                let name = ContextFile::Segment(number).name(*context);
                // A node needs its first segment to start, so only the file system may refuse that one.
                if number != 0 || len > FIRST_SEGMENT as u64 || !dir.prefers_files(len) {
                    check_space(dir, &name, len)?;
                }
                if !dir.prefers_files(len)
                    && let Some(segment) = Segment::create_system_v(dir, &name, bytes)?
                {
                    return Ok(segment);
                }
                Ok(Segment::create(dir, &name, bytes)?)
            }
            Backing::Heap { left } => {
                spend(left, len)?;
                Ok(Segment::heap(bytes))
            }
        }
    }

    /// Creates a file for the table of [offers](crate::offer). `None` for heap memory, or if that fails.
    pub(super) fn create_offers(&self, number: usize) -> Option<Segment> {
        let Backing::Files { dir, context } = self else { return None };
        Segment::create_shared(dir, &ContextFile::Offers(number).name(*context), offer::file_len(number)).ok()
    }

    /// Unlinks a segment. The kernel frees its pages when no process has it mapped any more.
    pub(super) fn remove(&mut self, number: u16) {
        if let Backing::Files { dir, context } = self {
            // If the unlink fails, another process considered this process dead and has already unlinked the segment.
            let _ = dir.unlink(&ContextFile::Segment(number).name(*context));
        }
    }

    /// Reserves the pages of a hole (a range that [`punch`](Self::punch) has released) again.
    pub(super) fn fill(&mut self, number: u16, segment: &Segment, hole: Range) -> Result<(), AllocError> {
        match self {
            Backing::Heap { left } => return spend(left, hole.len()),
            Backing::Files { dir, context } => {
                check_space(dir, &ContextFile::Segment(number).name(*context), hole.len())?
            }
        }
        let filled = segment.reserve_pages(hole.start as usize, hole.len() as usize);
        if filled.is_err() {
            // A long hole is reserved in steps, and some of them may have succeeded. The arena still counts the whole
            // range as a hole, so release those pages again.
            segment.punch(hole.start as usize, hole.len() as usize);
        }
        Ok(filled?)
    }

    /// Releases pages to the file system. Returns whether that succeeded.
    pub(super) fn punch(&mut self, segment: &Segment, hole: Range) -> bool {
        let punched = segment.punch(hole.start as usize, hole.len() as usize);
        if punched {
            self.refund(hole.len());
        }
        punched
    }

    /// Adds `len` bytes back to the budget of a heap backing. Does nothing for files.
    pub(super) fn refund(&mut self, len: u64) {
        if let Backing::Heap { left } = self {
            *left = left.saturating_add(len);
        }
    }
}

/// Fails if there is no space. Only a file system enforces its own limit, and it would first give all its free pages
/// to a large reservation and then take them back. Meanwhile other processes would find it full.
fn check_space(dir: &DomainDir, name: &str, len: u64) -> Result<(), AllocError> {
    if (len >= offer::LARGE || dir.capacity().overflows()) && dir.space().is_some_and(|space| space.free < len) {
        return Err(AllocError::no_space(len, dir.path_of(name), dir.advice_to_enlarge()));
    }
    Ok(())
}

/// Subtracts `len` bytes from the remaining budget of a heap backing, or fails like a full file system.
fn spend(left: &mut u64, len: u64) -> Result<(), AllocError> {
    *left = left.checked_sub(len).ok_or_else(|| AllocError::no_space(len, "the heap".into(), "allow more".into()))?;
    Ok(())
}
