//! The options of a run, and the counters that its processes share.

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;

/// The frame rate of each camera in Hz.
pub const RATE: u32 = 30;

/// The size of an image in bytes.
pub const IMAGE: usize = 6 << 20;

#[derive(clap::Parser)]
#[command(about = "Record cameras to a bag and read it, compared with dd and rosbags")]
pub struct Options {
    /// How many cameras send images of 6 MiB at 30 Hz
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub cameras: u32,
    /// How many seconds the cameras send
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    pub seconds: u32,
    /// How often the recorder and dd take turns
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// The folder for the bag. It needs free space for twice the size of the bag
    #[arg(long, default_value = "target/record")]
    pub folder: PathBuf,
    /// Instead, follow a file while it is written: at full rate, at 1 Hz, and with large messages
    #[arg(long)]
    pub follow: bool,
    /// A Python that has rosbags and mcap, such as target/readers/bin/python
    #[arg(long)]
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
