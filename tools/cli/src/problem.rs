//! The error type of all commands.

use shoal_registry::{JoinError, ObserveError};
use std::process::ExitCode;

#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error(transparent)]
    Place(#[from] shoal_rmw::Error),
    #[error(transparent)]
    Observe(#[from] ObserveError),
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error("cannot write: {0}")]
    Write(#[from] std::io::Error),
    #[error("cannot read {path}: {source}")]
    Read { path: std::path::PathBuf, source: std::io::Error },
    #[error(transparent)]
    Capture(#[from] shoal_bags::Error),
    #[error(transparent)]
    Play(#[from] shoal_bags::PlayError),
    /// `record` has already reported what is missing, and has closed the bag.
    #[error("not all messages were recorded")]
    NotAllRecorded,
    /// `play` has already reported which messages are missing.
    #[error("not all of the bag was played")]
    NotAllPlayed,
    /// `play` has already reported the node and the cause.
    #[error("the lock-step run has failed")]
    RunFailed,
    /// `play` has already reported which subscriptions have lost messages.
    #[error("not all messages have arrived")]
    NotAllDelivered,
    /// `play` has found nothing to send.
    #[error("no message was played; `shoal info` shows the topics and times of the bag")]
    NothingPlayed,
    /// The user gave an option of `ros2` that `shoal` refuses.
    #[error("{option} is not supported: {why}")]
    Unsupported { option: String, why: &'static str },
    #[error(transparent)]
    Selection(#[from] shoal_bags::SelectionError),
    #[error(
        "no other process can join the domain '{0}'; give only its ID, and run this command in the network namespace \
         of its nodes, which must not have ROS_AUTOMATIC_DISCOVERY_RANGE=OFF"
    )]
    Private(String),
    /// `record` has stopped early and has closed the bag, or has not started its black box.
    #[error(
        "stopped, because the disk of {} has only {} left; make room, or lower --min-free", folder.display(),
        crate::format::bytes(*free)
    )]
    DiskFull { folder: std::path::PathBuf, free: u64 },
    /// `tail` has read a file whose recorder is gone.
    #[error("{} was not closed by its recorder, or is a short copy; {count} can be read", path.display())]
    NotClosed { path: std::path::PathBuf, count: String },
    /// `tail` has already reported the reasons.
    #[error("{0} could not be decoded")]
    NotAllDecoded(String),
    /// `validate` has found faults, and has printed them already.
    #[error("{0} not whole")]
    NotWhole(String),
    #[error("nothing came in time; {0}")]
    TimedOut(&'static str),
    #[error(
        "the program shoal-bridge is neither beside this one nor in PATH; install the Zenoh bridge, which is a \
         package of its own: see \"Add the Zenoh bridge\" in docs/start/installing.md of rmw_shoal. To connect a \
         computer on DDS, start `shoal bridge --dds` instead"
    )]
    NoBridge,
    #[error(
        "the program shoal-bridge-dds is neither beside this one nor in PATH; install rmw_shoal again, or build it in \
         its repository with `cargo xtask build`, and put target/release/shoal-bridge-dds there"
    )]
    NoDdsBridge,
    /// `doctor` has found problems, and has printed them already.
    #[error("{0} found")]
    ProblemsFound(String),
    /// `why` has answered that messages do not arrive.
    #[error("messages do not arrive")]
    DoNotArrive,
    #[error(transparent)]
    Diff(#[from] shoal_bags::DiffError),
    /// `diff` has printed the differences.
    #[error("the bags differ")]
    BagsDiffer,
    #[error(transparent)]
    Decode(#[from] shoal_bags::DecodeError),
    /// The arguments do not fit what is there. The text includes what to do.
    #[error("{0}")]
    Usage(String),
}

impl Problem {
    /// 1 if the command worked but its answer is negative, or `record` stopped early with an intact bag. Otherwise 2.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Problem::ProblemsFound(_)
            | Problem::DoNotArrive
            | Problem::BagsDiffer
            | Problem::DiskFull { .. }
            | Problem::NotAllRecorded
            | Problem::NotAllPlayed
            | Problem::RunFailed
            | Problem::NotAllDelivered
            | Problem::NothingPlayed
            | Problem::NotClosed { .. }
            | Problem::NotAllDecoded(_)
            | Problem::NotWhole(_)
            | Problem::TimedOut(_) => ExitCode::from(1),
            _ => ExitCode::from(2),
        }
    }
}
