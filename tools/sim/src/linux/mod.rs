//! The interfaces of Linux that the supervisor uses. All unsafe code of the crate is here. Start at `filter`, which
//! selects the supervised system calls, and `listener`, which receives and answers them.

pub mod children;
pub mod filter;
pub mod interrupts;
pub mod launch;
pub mod listener;
pub mod namespace;
pub mod procfs;
