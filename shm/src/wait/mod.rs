//! Why a wait ended, and how to end all waits of a process from outside.
//!
//! [`Outcome`] lists the reasons, for everything that waits. An [`Interrupt`] ends the waits of the process, also from
//! a signal handler. A [`Trigger`] ends only the waits that check it.
//!
//! Start at `doorbells`, which has the table through which interruptions and triggers wake sleeping threads. `polling`
//! and `idle` make waits cheaper.

mod doorbells;
mod idle;
mod interrupt;
#[cfg(test)]
mod models;
mod outcome;
mod polling;
mod signals;
#[cfg(all(test, not(loom)))]
mod tests;
mod trigger;

pub use doorbells::{DoorbellTable, Interruption, RegisteredDoorbells, interruption, register_doorbells, wake};
pub use idle::{IdleStamp, Revision};
pub use interrupt::{ArmError, Interrupt};
pub use outcome::Outcome;
pub use polling::{Scheduling, poll_until, usable_cpus, yield_unless_real_time};
pub use trigger::Trigger;
