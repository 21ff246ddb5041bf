//! The two ends of a feed (the stream of one publisher to another bridge), as state machines without I/O.
//!
//! They take the time and frames, and return frames. They reach the domain only through traits.
//!
//! - `frame`: the protocol
//! - `ends`: the publisher that represents a remote one, and the frames for the network
//! - `work`: what comes next in a work queue
//! - `path`, `window`: the receiver's clock, and how much may be on its way
//! - `sieve`: which messages the content filters and their depths let cross
//! - `sender`: [`FeedSender`](sender::FeedSender)
//! - `delivery`: publishes the entries in the domain
//! - `upstream`: the losses that no entry shows
//! - `held`: long messages that have arrived, and could not be published yet
//! - `receiver`: [`FeedReceiver`](receiver::FeedReceiver)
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
