//! Cleaning up after processes that have left or died.
//!
//! - `context_files`: freeing the files of a context that has ended
//! - `reap`: freeing the slots and the entry of a dead context
//! - `dead_domains`: removing domains whose processes were all killed

pub(crate) mod context_files;
pub(crate) mod reap;
