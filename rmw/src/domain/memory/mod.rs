//! The shared memory of a domain as one context sees it: mapping other contexts' memory, sharing the file system, and
//! making room when it is full.
//!
//! Readers need only `peer_mappings`. For the limits of a publisher, start with `shares`. For a full file system, start
//! with `reclaim`, which uses `eviction` to choose the blocks that other contexts lose.

pub(crate) mod closed_writers;
pub(crate) mod eviction;
pub(crate) mod peer_mappings;
pub(crate) mod pinned;
pub(crate) mod reclaim;
mod sample_ranks;
pub(crate) mod shares;
