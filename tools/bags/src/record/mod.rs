//! The recorder.
//!
//! - `options`, `control`, `report`: the settings, requests and events of a recorder
//! - `services`, `split_events`: rosbag2's control services, and its events
//! - `clock`: the log time of a message
//! - `latched`, `senders`: the messages that a late joiner would get
//! - `snapshot`: the buffer of the newest messages
//! - `disk`: syncing the files to disk
//! - `output`: from the messages to files: flushes, splits, snapshots
//! - `offers`: the QoS profiles with which the topics have to be played
//! - `losses`: the losses that concern the files of a black box
//! - `key`, `seen`, `discovery`: finding the topics to record
//! - `queue`, `source`: one recorded topic
//! - `unseen`: the topics that a passive recorder may not see
//! - `intake`: taking the messages of all topics
//! - `cause`, `saved`: the saved bags of a black box, and which of them stay
//! - `memory`, `archive`: from a folder in memory to the disk
//! - `hangs`: the nodes that no longer take their messages
//! - `black_box`: when a black box is saved
//! - `recorder`: the loop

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
mod queue;
pub(crate) mod recorder;
pub(crate) mod report;
mod saved;
mod seen;
mod senders;
mod snapshot;
mod source;
mod split_events;
mod unseen;
