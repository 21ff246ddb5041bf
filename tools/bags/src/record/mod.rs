//! The recorder. Start at the loop in `recorder`.
//!
//! In each round, `discovery` finds new topics, `intake` takes their messages, and `output` writes them to files or
//! keeps them for a snapshot. Other threads reach the loop through `control`. A black box is the same recorder with
//! rotating files: `black_box` decides when they are saved, and `archive` puts them on the disk.

pub(crate) mod archive;
mod black_box;
mod cause;
mod clock;
pub(crate) mod control;
mod discovery;
mod disk;
mod hangs;
mod intake;
mod latched;
pub(crate) mod losses;
mod offers;
pub(crate) mod options;
mod output;
mod ownership;
mod queue;
pub(crate) mod recorder;
pub(crate) mod report;
pub(crate) mod saved;
mod seen;
mod senders;
mod snapshot;
mod source;
mod split_events;
mod unseen;
