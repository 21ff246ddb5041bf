//! Waiting and callbacks: how a user's thread learns that there is something to do.

mod busy_loop;
pub(crate) mod interrupt_mode;
mod items;
mod join;
mod lock_step;
mod notify;
pub(crate) mod orphaned;
mod sleeper;
pub(crate) mod wait;
pub(crate) mod wait_list;
pub(crate) mod waitable;
