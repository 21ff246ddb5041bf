//! Sleeping until a word of shared memory changes, with absolute deadlines.
//!
//! A futex is a 32-bit word on which the Linux kernel lets threads sleep. Here the words may be in memory that several
//! processes have mapped, so no futex is PRIVATE. A signal ends a sleep, and the caller decides what that means.
//!
//! Start at [`wait`] and [`wake_all`]. [`wait_any`] sleeps on several words at once.

mod deadline;
mod many;
mod one;
#[cfg(test)]
mod tests;

pub use deadline::{Deadline, coarse_monotonic_nanos, coarse_wall_nanos};
pub use many::wait_any;
pub use one::{WaitEnd, wait, wake_all};
