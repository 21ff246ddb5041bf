//! Waiting and callbacks: how a user's thread learns that there is something to do.
//!
//! Start with `wait`, which has the loop of every wait. `cache` lets an executor's wait skip idle entities, and
//! `notify` calls callbacks.

pub(crate) mod active;
pub(crate) mod anchor;
mod busy_loop;
pub(crate) mod cache;
pub(crate) mod entries;
pub(crate) mod interrupt_mode;
mod items;
mod lock_step;
mod notify;
mod sleeper;
pub(crate) mod wait;
pub(crate) mod waitable;
