//! Journals: the messages of a publisher on disk, so that they survive it. `docs/internals/journal-protocol.md`
//! explains the design, and the format byte by byte.
//!
//! This layer deals only with files, message numbers and bodies. The data writer appends its samples, and the data
//! reader reads the messages that are no longer in shared memory.
//!
//! Start with `format`. A publisher gets its journal in `take_over`, and appends to it in `writer`. A reader finds
//! messages by number through `cursor`.

mod cleanup;
pub(crate) mod cursor;
mod file;
pub(crate) mod folder;
pub(crate) mod format;
pub(crate) mod stored;
mod take_over;
#[cfg(test)]
mod tests;
mod timestamp;
pub(crate) mod writer;
