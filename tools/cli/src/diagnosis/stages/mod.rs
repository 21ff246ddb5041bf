//! The stages of a message as numbers, and the verdict as a pure function of these. A message is published, matched,
//! taken and handled. A call is sent, taken, answered and received.
//!
//! `message` and `call` have the numbers and their states, and `measure` fills in the numbers of an endpoint.

mod call;
mod measure;
mod message;

pub use call::{Call, CallState};
pub use measure::{halt, Pairing};
pub use message::{Counts, Halt, Published, ReaderState, SenderState, Stages};

/// A wait of this many ns delays a robot noticeably.
pub const LATE: u64 = 100_000_000;
/// Data that are older than so many ns exceed the usual tolerances of tf.
pub const LAG: u64 = 200_000_000;
/// A message that has waited for this many ns is out of date.
pub const STALE: u64 = 1_000_000_000;
/// Nothing that has waited for fewer ns counts as stuck.
const MIN_STUCK_TIME: u64 = 2_000_000_000;
/// A reader may miss this share of the messages, as on a busy computer.
const MAX_MISSED_SHARE: f64 = 0.05;

/// Whether a wait or pause is too long to be explained by the longest one that has ended.
pub fn is_stuck(waited: u64, longest_before: u64) -> bool {
    waited > MIN_STUCK_TIME.max(longest_before.saturating_mul(3))
}
