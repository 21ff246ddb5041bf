//! The two ends of a feed (the stream of one publisher to another bridge), as state machines without I/O.
//!
//! They take the time and frames, and return frames. They reach the domain only through traits. Read [`frame`] first,
//! which describes the protocol, and then [`sender`] and [`receiver`]. The private modules are parts of those two.
#![forbid(unsafe_code)]

mod batcher;
mod delivery;
mod filter;
pub mod frame;
pub mod interface;
pub mod path;
pub mod receiver;
pub mod sender;
#[cfg(test)]
mod tests;
mod upstream;
mod window;
mod work;
