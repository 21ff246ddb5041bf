//! The domain, as one context sees it: the context's membership, the graph, the memory of other contexts, and how
//! threads are woken.
//!
//! Start with `context`, which owns the rest. Data writers and data readers use `matching` to find their peers,
//! `memory` to map and share the peers' memory, and `wakeup` to mark and wait.

pub(crate) mod callbacks;
pub(crate) mod context;
pub(crate) mod endpoint_lock;
pub(crate) mod extensions;
pub mod graph;
pub(crate) mod lock_step;
pub(crate) mod losses;
pub(crate) mod matching;
pub(crate) mod memory;
pub mod neighbours;
pub(crate) mod notes;
pub(crate) mod place;
pub(crate) mod read_ahead;
pub(crate) mod wakeup;
