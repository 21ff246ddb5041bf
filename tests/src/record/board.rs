//! What the processes of a run know of each other.

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;

/// Images of a camera in a second.
pub const RATE: u32 = 30;

/// Bytes of an image.
pub const IMAGE: usize = 6 << 20;

/// What to record, and where.
pub struct Options {
    /// How many cameras there are.
    pub cameras: u32,
    /// How long they send.
    pub seconds: u32,
    /// How often they are recorded; at least once.
    pub rounds: u32,
    /// Where the bag is written.
    pub folder: PathBuf,
    /// Measure a follower instead of cameras.
    pub follow: bool,
    /// A Python that has rosbags and mcap.
    pub python: Option<PathBuf>,
}

impl Options {
    /// How many images are sent.
    pub fn images(&self) -> u64 {
        u64::from(self.cameras) * u64::from(self.seconds) * u64::from(RATE)
    }
}

/// What the processes tell each other.
#[derive(Default)]
pub struct Board {
    /// Topics that the recorder has joined.
    pub joined: AtomicU64,
    /// Publishers that have sent everything.
    pub finished: AtomicU64,
    /// Messages that the follower has read.
    pub followed: AtomicU64,
    /// Messages that were sent.
    pub sent: AtomicU64,
    /// Messages in the bag.
    pub recorded: AtomicU64,
    /// The recorder has ended.
    pub is_over: AtomicU64,
}
