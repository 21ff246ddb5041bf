//! The allocator for the shared memory that one context owns: its rings and its payloads.
//!
//! Each context has one [`Arena`] behind a lock, and each endpoint has a [`Cache`] in front of that arena. Only the
//! blocks that the arena hands out are in shared memory. The lists of free and used blocks are on the ordinary heap, so
//! no other process can read or damage them. When the process dies, it leaves nothing but segment files, which another
//! process unlinks.
//!
//! # Terms
//! - An arena adds [segments](crate::segment) as it grows.
//! - A block is memory that the caller of [`Arena::alloc`] has and has not freed yet.
//! - A free extent is a range of bytes between blocks.
//! - A hole is a range of pages inside a free extent that the arena gave back to the file system.
//!
//! # Invariants
//! - The free extents of a segment are disjoint, start at multiples of 64, and never touch: freeing merges neighbours.
//! - Holes consist of whole pages. They are disjoint, never touch, and are inside free extents.
//! - A block has no hole, unless it was [offered](crate::offer) and evicted. So writing to a block that is not offered
//!   cannot fail.
//!
//! Start at `allocator`, which has the [`Arena`]. Its two halves are in `allocate` and `give_back`.

mod allocate;
mod allocator;
mod backing;
mod block;
mod cache;
mod entries;
mod error;
mod give_back;
mod pool;
mod ranges;
mod spares;
#[cfg(test)]
mod tests;

pub use allocator::Arena;
pub use block::{Block, MAX_SEGMENT};
pub use cache::Cache;
pub use error::AllocError;
pub use give_back::MAX_IDLE_BYTES;
