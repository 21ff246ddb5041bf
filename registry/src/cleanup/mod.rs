//! Cleaning up after contexts that have left or died. Start at `reap`, which frees the slots and the entry of a dead
//! context. It calls `context_files` to free the files.
//!
//! A process that queries the graph, joins, or waits for the graph checks for dead contexts, at most once per 100 ms in
//! the whole domain. This is the *liveness check*, or sweep. Some checks ignore the 100 ms limit, for example when
//! memory is short or the registry is full. A count of matched peers tests only the locks of those peers, and starts a
//! liveness check if one of them is dead.

pub(crate) mod context_files;
pub(crate) mod reap;
