//! The options of a run, and the counters that its processes share.

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;

/// The frame rate of each camera in Hz.
pub const RATE: u32 = 30;

/// The size of an image in bytes.
pub const IMAGE: usize = 6 << 20;

/// What to record, and where.
pub struct Options {
    /// How many cameras there are.
    pub cameras: u32,
    /// How many seconds the cameras send.
    pub seconds: u32,
    /// How many rounds of recording to run; at least one.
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

/// The counters that the processes of a run share.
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
    /// Not 0: the recorder has exited.
    pub is_over: AtomicU64,
}
