//! Shared memory for rmw_shoal: files that several processes map, and the protocols by which they use them without
//! locks. This crate knows nothing of ROS.
//!
//! # Who is who
//! A *domain* is a directory of files that some processes share. Each process joins the domain with a *context*. A
//! context *owns* the segments that it creates: only that context writes them, and the other contexts, its *peers*,
//! only read. A *writer* publishes samples into a ring in its own segments. *Readers* in other processes find the
//! samples there.
//!
//! # Modules, lowest first
//!
//! | module | what it does |
//! |---|---|
//! | [`sync`] | atomics, locks and threads of std, or of loom when the protocols are model-checked |
//! | [`crash`] | named points at which a test may kill the process |
//! | [`background`] | threads that the plugin starts for itself |
//! | [`procfs`] | reading the text files of `/proc` |
//! | [`segment`] | files of shared memory, and their mappings |
//! | [`lock`] | file locks that tell who is alive |
//! | [`futex`] | sleeping on a word of shared memory |
//! | [`doorbell`] | waking the threads of another process, without a system call when none waits |
//! | [`offer`] | how a context lets other processes free its large blocks |
//! | [`arena`] | the allocator for the memory that a context owns |
//! | [`hazard`] | how a reader keeps a payload from being reused while it reads it |
//! | [`ring`] | the samples of one writer: live delivery and history |
//! | [`read_ahead`] | how a reader copies a long array while the writer still writes it |
//! | [`eviction`] | freeing the blocks that a context has offered |
//! | [`unread`] | which writers a reader still has to read from |
//! | [`credit`] | how a writer that may lose nothing waits for its readers |
//! | [`responses`] | a ring for each client of a service |
//! | [`ending`] | the end of a stream, and of a day in it |
//! | [`work_cell`] | an item of a work queue: one consumer gets it, and acknowledges it |
//! | [`turn`] | how the player of a lock-step run lets one context work at a time |
//! | [`timeline`] | when each thread of a context has waited, taken and sent |
//! | [`wait`] | why a wait ended, and how to end it from outside |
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
pub mod crash;
pub mod credit;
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
