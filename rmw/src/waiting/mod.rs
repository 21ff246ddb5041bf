//! Waiting and callbacks: how a user's thread learns that there is something to do.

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
