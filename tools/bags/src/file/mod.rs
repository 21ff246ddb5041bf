//! The MCAP format, and writing bags as append-only MCAP files.
//!
//! However the writer ends, the file is a prefix of a valid MCAP file. So everything up to the last complete record can
//! be read. `docs/reference/bag-format.md` describes the files.
//!
//! For writing, start at `bag`, which uses `writer` for each file. All readers share `frame`, which finds the records
//! of a file, and `items`, which reads those inside a chunk.

pub(crate) mod bag;
pub(crate) mod chunk;
pub(crate) mod closed;
mod complete;
pub(crate) mod description;
pub(crate) mod edits;
pub(crate) mod format;
pub(crate) mod frame;
pub(crate) mod fs;
pub(crate) mod histories;
pub(crate) mod index;
pub(crate) mod items;
mod open_frame;
pub(crate) mod packed;
pub(crate) mod records;
pub(crate) mod sender;
#[cfg(test)]
mod tests;
pub(crate) mod writer;
