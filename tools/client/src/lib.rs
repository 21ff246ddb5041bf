//! What the tools do in a domain beyond what a ROS node does. The plugin contains none of this.
//!
//! | to | use |
//! |---|---|
//! | read samples and lags without joining the domain | [`peek`] |
//! | read the counters of other endpoints | [`counts`] |
//! | read every publisher of a topic from its first message | [`FirstMessages`], [`Tap`] |
//! | learn which nodes have failed | [`Deaths`] |
//! | let one thread of the domain work at a time | [`LockStep`] |
//! | claim work items for a consumer on another computer | [`RelayedQueue`] |
//! | find the installed files and the hash of a type | [`installed`] |
//! | parse durations and sizes as users write them | [`parse_seconds`], [`parse_size`] |
//! | suggest a shell command | [`quoted`], [`command_line`] |
//! | exit on the usual signals, but survive under `nohup` | [`ending_signals`] |
#![forbid(unsafe_code)]

pub mod counts;
mod deaths;
mod first_messages;
pub mod installed;
mod lock_step;
pub mod peek;
mod relayed_queue;
mod shell;
mod signals;
mod tap;
mod units;

pub use deaths::Deaths;
pub use first_messages::{FirstMessages, FoundPublisher};
pub use lock_step::driver::{EndedNode, LockStep, StepOptions};
pub use lock_step::error::StepError;
pub use relayed_queue::RelayedQueue;
pub use shell::{command_line, quoted};
pub use signals::ending_signals;
pub use tap::{Tap, TapOptions};
pub use units::{parse_seconds, parse_size};
