//! Cleaning up after contexts that have left or died. Start at `reap`, which frees the slots and the entry of a dead
//! context. It calls `context_files` to free the files.

pub(crate) mod context_files;
pub(crate) mod reap;
