//! Whether the process of a context is alive, and how it has ended. The kernel knows both. The QoS policy *liveliness*
//! is a different thing.
//!
//! - `life_bytes`: which contexts live, by the kernel's file locks
//! - `process_exit`: the exit status of a context's process

pub(crate) mod life_bytes;
pub(crate) mod process_exit;
