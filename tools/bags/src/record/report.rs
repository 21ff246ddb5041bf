//! The events and the final report of a recorder.

use super::losses::Losses;
use crate::error::Error;
use std::path::PathBuf;
use std::time::Duration;

/// The key under which `custom_data` says how often the recorder's clock was set back.
pub(crate) const CLOCK_RESETS: &str = "clock resets";

/// The key under which `custom_data` says why the bag lacks messages that the recorder could not count.
pub(crate) const INCOMPLETE: &str = "incomplete";

/// The key under which `custom_data` says that a snapshot has repeated messages of an earlier one.
pub(crate) const SNAPSHOTS_OVERLAP: &str = "snapshots overlap";

pub(super) type OnEvent<'a> = &'a mut dyn FnMut(Event);

/// Something that happened while recording.
#[derive(Debug)]
pub enum Event {
    /// A topic is recorded from now on.
    Joined {
        /// The name of the topic.
        topic: String,
        /// The message type.
        type_name: String,
    },
    /// A topic cannot be recorded, at least for now. The other topics are not affected.
    TopicFailed {
        /// The name of the topic.
        topic: String,
        /// Why the topic cannot be recorded.
        reason: Error,
    },
    /// A topic has lost its first message. [`Report::losses`] has the total.
    Dropping {
        /// The name of the topic.
        topic: String,
    },
    /// The clock was set back, so later messages go to another file.
    TimeWentBack {
        /// Whether that clock is `/clock`, and not the wall clock.
        is_simulated: bool,
    },
    /// The black box was saved.
    Saved {
        /// The folder of the saved bag.
        path: PathBuf,
        /// What has happened, as in "because ...".
        reason: String,
    },
    /// The black box has removed this saved bag, because it has newer ones of the same kind.
    Removed(PathBuf),
    /// The recording is not what the user has asked for. The text says why, and what to do.
    Warning(String),
    /// The control services cannot be offered. Recording continues.
    NoServices(Error),
    /// A new file began.
    File(PathBuf),
    /// A snapshot was written to this file, with this many messages.
    Snapshot(PathBuf, u64),
    /// Nothing is written from now on.
    Paused,
    /// Messages are written again.
    Resumed,
    /// The progress of the recording, reported every second.
    Progress(Progress),
}

/// The progress of a recording.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress {
    /// The time since the recording began.
    pub elapsed: Duration,
    /// Topics that are recorded.
    pub topics: usize,
    /// Messages that were written, or are kept for a snapshot.
    pub messages: u64,
    /// Bytes of all files.
    pub bytes: u64,
    /// Messages that their publishers overwrote before the recorder took them.
    pub dropped: u64,
    /// Whether the recorder is paused.
    pub paused: bool,
}

/// A recording that has ended.
#[derive(Debug)]
pub struct Report {
    /// The folder of the bag.
    pub folder: PathBuf,
    /// Why the recording ended.
    pub end: End,
    /// No message was lost up to the end. For a black box, this covers each bag that it had to save.
    pub is_complete: bool,
    /// The number of files in the bag.
    pub files: usize,
    /// The number of messages in all files.
    pub messages: u64,
    /// The total size of all files.
    pub bytes: u64,
    /// What the bag lacks.
    pub losses: Losses,
    /// Topics that were asked for by name, and never had a publisher.
    pub missing: Vec<String>,
    /// Options that had no effect or an unexpected one, each as a sentence.
    pub notes: Vec<String>,
}

/// Why a recording ended.
#[derive(Debug)]
pub enum End {
    /// A stop was requested.
    Stopped,
    /// The disk has only this many free bytes, fewer than [`min_free`](crate::RecordOptions::min_free).
    DiskFull(u64),
    /// An error ended the recording.
    Failed(Error),
}
