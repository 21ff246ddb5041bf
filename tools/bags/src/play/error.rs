//! Why a bag cannot be played.

use std::path::PathBuf;

/// Why a bag cannot be played.
///
/// `Display` is the text that a user reads: what was wrong, with the value, and what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum PlayError {
    /// The domain cannot be joined.
    #[error(transparent)]
    Middleware(#[from] shoal_rmw::Error),
    /// A lock-step run cannot begin.
    #[error(transparent)]
    LockStep(#[from] shoal_client::StepError),
    /// A file cannot be read, or is not a bag.
    #[error(transparent)]
    Capture(#[from] crate::error::Error),
    /// Nothing was recorded.
    #[error("{} has no messages", path.display())]
    Empty {
        /// The bag.
        path: PathBuf,
    },
    /// None of the selected topics can be played.
    #[error("nothing of {} can be played: {reason}", path.display())]
    Unreadable {
        /// The bag.
        path: PathBuf,
        /// The damage, or why the first of the topics cannot be played.
        reason: String,
    },
    /// Topics that the user asked for are not in the bag.
    #[error("the bag has no topic {wanted}; it has {found}")]
    NoTopic {
        /// The missing topics.
        wanted: String,
        /// The topics that the bag has.
        found: String,
    },
    /// The publishers would not fit into a domain.
    #[error("{count} topics are selected, but a domain has room for {limit}; select fewer with --topics or --regex")]
    TooManyTopics {
        /// How many topics are selected.
        count: usize,
        /// The most topics that are played.
        limit: usize,
    },
    /// The start offset is after the end of the bag.
    #[error("the bag is {length:.1} s long; give a smaller --start-offset than {offset:.1}")]
    TooLate {
        /// Where to start, in seconds.
        offset: f64,
        /// The length of the bag, in seconds.
        length: f64,
    },
    /// The requested end is before the start.
    #[error("playing would start at {start:.3} s since 1970; give a later --playback-until-sec than {until:.3}")]
    TooEarly {
        /// Where to end, in seconds.
        until: f64,
        /// Where to start, in seconds.
        start: f64,
    },
    /// The player's publisher would append to the journal that it reads.
    #[error(
        "playing would add the messages of {topic} to their own journal again; unset SHOAL_CONFIG for the player, or \
         give the topic another name with --remap"
    )]
    OwnJournal {
        /// The topic.
        topic: String,
    },
    /// A thread cannot be started.
    #[error("no thread can be started: {source}")]
    Thread {
        /// The operating system's error.
        source: std::io::Error,
    },
}

pub(super) type Result<T> = std::result::Result<T, PlayError>;
