//! The two ends of a feed (the stream of one publisher to another bridge), as state machines without I/O.
//! `format::frame` describes the protocol.
//!
//! They take the time and frames, and return frames. They reach the domain only through the traits of `ends`.
//!
//! - `ends`: a publisher's ring, and the publisher that stands for it on another computer
//! - `cursor`, `work`: what comes next in a stream, and in a work queue
//! - `path`, `window`: the receiver's clock, and how much may be on its way
//! - `heartbeat`: liveliness
//! - `sender`: [`FeedSender`](sender::FeedSender)
//! - `delivery`: publishes the entries in the domain
//! - `receiver`: [`FeedReceiver`](receiver::FeedReceiver)

pub(crate) mod cursor;
mod delivery;
pub(crate) mod ends;
pub(crate) mod heartbeat;
pub(crate) mod path;
pub(crate) mod receiver;
pub(crate) mod sender;
#[cfg(test)]
mod tests;
mod window;
mod work;
