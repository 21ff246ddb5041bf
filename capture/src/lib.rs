//! Topics on disk.
//!
//! A recording is a subscriber that writes to a file. [`Recorder`] joins topics as any node does, and writes what it
//! takes to a bag that rosbag2, Foxglove and the `mcap` tools read. `docs/captures.md` describes the files.
//!
//! Folders, lowest first. A file imports only from its own folder and from those above it in this list.
//! - `topic`: what a bag says of a topic: its type with the definition, and its publishers' profiles
//! - `file`: one file: messages, locks, the closing record, and the description of the whole bag
//! - `record`: the recorder
//! - `follow`: reading a file while it is written
//! - `check`: reading a whole file, to say what is wrong
//! - `repair`: giving a file its end
//! - `play`: the player
#![forbid(unsafe_code)]

mod check;
mod error;
mod file;
mod follow;
mod play;
mod record;
mod repair;
mod topic;

pub use check::contents::{Contents, Ending, TopicContents};
pub use check::faults::Fault;
pub use check::validate;
pub use error::{Error, Result};
pub use file::writer::Compression;
pub use follow::follower::{Follower, Next};
pub use follow::growth::Looks;
pub use mcap::Message;
pub use play::bag::missing_files;
pub use play::control::Control as PlayControl;
pub use play::error::PlayError;
pub use play::options::{PlayOptions, Remap};
pub use play::player::Player;
pub use play::report::{PlayEnd, PlayEvent, PlayProgress, PlayReport};
pub use record::control::Control;
pub use record::options::{RecordOptions, Snapshots};
pub use record::recorder::Recorder;
pub use record::report::{End, Event, Progress, Report};
pub use record::selection::{Selection, SelectionError};
pub use repair::bag::files;
pub use repair::{repair, Repaired};
