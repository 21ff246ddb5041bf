//! Plays a bag: publishes its messages again, byte for byte.
//!
//! The player has two threads. The one in `reader` prefetches messages, and the one in `player` publishes each message
//! when it is due. They share the queue and the user's requests in `control`. Start at `player`.

mod checks;
mod clock;
pub(crate) mod control;
mod delivery;
pub(crate) mod error;
mod latched;
mod lock_step;
pub(crate) mod options;
pub(crate) mod player;
mod position;
mod publishers;
mod reader;
pub(crate) mod report;
mod running;
mod schedule;
mod services;
mod shared_history;
#[cfg(test)]
mod tests;
mod ticks;
mod versions;
