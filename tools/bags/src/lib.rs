//! Records ROS topics to bags, and plays, checks, compares and repairs bags.
//!
//! [`Recorder`] subscribes to topics as any node does, and writes the messages to a bag that rosbag2, Foxglove and the
//! `mcap` tools read. `docs/reference/bag-format.md` describes the files.
//!
//! Start at the type or function of a command: [`Recorder`], [`Player`], [`Feed`] (`shoal tail`), [`validate`],
//! [`repair_bag`], [`info()`] or [`diff()`]. Each has a module of its own. They share `file`, which has the MCAP format
//! and writes bags, `read`, which reads bags of every format, and `topic`, which has names, types and QoS profiles.
#![forbid(unsafe_code)]

mod check;
mod decode;
mod diff;
mod error;
mod file;
mod follow;
mod info;
mod play;
mod read;
mod record;
mod repair;
mod services;
mod topic;

pub use check::contents::Fault;
pub use check::contents::{Contents, Ending, TopicContents};
pub use check::validate;
pub use decode::selection::FieldSelection;
pub use decode::value::{Array, DecodeError, Value};
pub use decode::{Decoder, Decoders};
pub use diff::report::{Deviation, DiffError, DiffReport, Difference, ShowValue, TopicReport};
pub use diff::rules::{FieldPattern, Tolerance};
pub use diff::{DiffOptions, diff};
pub use error::{Error, Result};
pub use file::format::Storage;
pub use file::packed::FileCompression;
pub use file::writer::Compression;
pub use follow::feed::Feed;
pub use follow::follower::{McapFollower, Next};
pub use follow::growth::PollCounts;
pub use info::{Info, info, remarks};
pub use mcap::Message;
pub use play::control::Control as PlayControl;
pub use play::error::PlayError;
pub use play::options::{ClockOptions, PlayOptions, Remap};
pub use play::player::Player;
pub use play::report::PlayerState;
pub use play::report::{PlayEnd, PlayEvent, PlayProgress, PlayReport, Undelivered};
pub use read::bag::{Files, files};
pub use record::archive::MIN_BLACK_BOX_SIZE;
pub use record::control::Control;
pub use record::losses::Losses;
pub use record::options::{BlackBoxOptions, RecordOptions, Snapshots};
pub use record::recorder::Recorder;
pub use record::report::{End, Event, Progress, Report};
pub use repair::bag::{RepairEvent, repair_bag};
pub use repair::file::{Repaired, repair};
pub use shoal_message::{FieldPath, PathStep};
pub use topic::full_topic;
pub use topic::installed::installed_type;
pub use topic::selection::{Names, Selection, SelectionError, Wanted};
