//! The shared memory of a domain as one context sees it: mapping other contexts' memory, sharing the file system, and
//! making room when it is full.
//!
//! - `shares`: how many bytes a publisher may use
//! - `peer_mappings`: read-only mappings of other contexts' segments
//! - `closed_writers`: the memory of destroyed data writers that readers still need
//! - `sample_ranks`: who still wants a sample
//! - `eviction`: choosing the blocks to take from other contexts
//! - `pinned`: measuring the memory that cannot be evicted
//! - `reclaim`: making room in a full file system, at the least cost to readers

pub(crate) mod closed_writers;
mod eviction;
pub(crate) mod peer_mappings;
pub(crate) mod pinned;
pub(crate) mod reclaim;
mod sample_ranks;
pub(crate) mod shares;
