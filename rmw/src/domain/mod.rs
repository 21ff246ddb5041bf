//! The domain: a context's membership, the graph, the other contexts' memory, and how threads are woken.
//!
//! - `context`: one membership of one domain
//! - `place`: where the shared files are, and who may use them
//! - `graph`: graph queries
//! - `matching`: which endpoints match
//! - `memory`: other contexts' memory, shares and eviction
//! - `wakeup`: unread marks, and polling before a sleep
//! - `read_ahead`: copying a long array in place of a sleep
//! - `callbacks`: the interface to the user's callbacks
//! - `endpoint_lock`: the lock of a data writer or data reader
//! - `losses`: counting and logging lost messages
//! - `notes`: small files with data that does not fit into the registry
//! - `neighbours`: nodes that this process cannot communicate with
//! - `extensions`: what keys, journals, work queues and counters share in the domain
//! - `lock_step`: lock-step runs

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
