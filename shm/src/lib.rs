//! Shared memory for rmw_shoal: files that several processes map, and the protocols by which they use them without
//! locks. This crate knows nothing of ROS.
//!
//! A domain is a directory of files that some processes share. Each process joins the domain with a context. A context
//! owns the segments that it creates: only that context writes them, and the other contexts, its peers, only read. A
//! writer publishes samples into a ring in its own segments. Readers in other processes find the samples there.
//!
//! # Where to start
//! Read [`segment`] and [`arena`] for the memory, and then follow a sample: the writer commits it to its [`ring`],
//! marks it as [`unread`] and rings a [`doorbell`], and the reader protects it with a [`hazard`]. Most other modules
//! have one further protocol each, and can be read alone. [`sync`] explains how the protocols are model-checked.
//!
//! # Rules of this crate
//! - The crate trusts nothing that it reads from shared memory. Each offset, length and index is checked where it is
//!   used.
//! - A process may die between any two instructions. Each protocol says what it then leaves behind, and who cleans up.
//! - A comment that starts with `ORDERING` and a tag is at both ends of each memory-order edge, and names the function
//!   at the other end. The tags are listed in docs/internals/ordering.md. Each has a model (`model!`), which fails when
//!   the ordering is weakened.

pub mod arena;
pub mod background;
pub mod bits;
pub mod cgroup;
pub mod crash;
pub mod credit;
pub mod daemon;
pub mod doorbell;
pub mod ending;
pub mod eviction;
pub mod futex;
pub mod hazard;
pub mod lock;
pub mod offer;
pub mod procfs;
pub mod read_ahead;
pub mod responses;
pub mod ring;
pub mod segment;
pub mod sync;
pub mod timeline;
pub mod turn;
pub mod unread;
pub mod wait;
pub mod work_cell;

#[cfg(test)]
mod testing;
