//! Plays a bag: publishes its messages again, byte for byte.
//!
//! The player has two threads. One prefetches messages, and the other publishes each message when it is due.
//!
//! - `error`, `options`, `report`: the settings, errors and events of a player
//! - `control`, `services`: what the two threads share, and how others control them
//! - `latched`, `shared_history`, `checks`, `versions`, `reader`: the thread that reads
//! - `schedule`, `position`, `publishers`, `delivery`, `clock`, `ticks`, `lock_step`, `player`: the thread that publishes
//! - `state`: what `shoal why` reads of a player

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
mod schedule;
mod services;
mod shared_history;
#[cfg(test)]
mod tests;
mod ticks;
mod versions;
