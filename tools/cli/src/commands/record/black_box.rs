//! The options of a black box.

use super::size::bytes;
use crate::seconds::seconds;
use shoal_bags::{BlackBoxOptions, MIN_BLACK_BOX_SIZE};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// The defaults of a black box. It has its own name, so that it does not answer the calls for another recorder.
pub const FLUSH_INTERVAL: Duration = Duration::from_millis(40);
pub const FOLDER: &str = "black_box";
pub const NODE_NAME: &str = "shoal_black_box";

#[derive(clap::Args)]
#[command(next_help_heading = "Black box")]
pub struct BlackBox {
    /// Keep the last SECONDS of all topics in DIR/current, readable even after SIGKILL. Save them on SIGUSR1, when a node
    /// dies, and at the next start (default DIR: black_box)
    #[arg(
        long,
        value_name = "SECONDS",
        value_parser = seconds,
        conflicts_with_all = ["snapshot", "snapshot_mode", "max_size", "max_duration", "max_bag_files"]
    )]
    black_box: Option<Duration>,
    /// The size limit of the black box, and of each saved bag
    #[arg(long, value_name = "SIZE", default_value = "1G", value_parser = size, requires = "black_box")]
    black_box_size: u64,
    /// How many saved bags are kept for each of crashes, dead nodes and triggers
    #[arg(long, value_name = "COUNT", default_value = "3", requires = "black_box")]
    black_box_keep: NonZeroUsize,
    /// Keep `current` in this folder of a tmpfs, and write only saved bags to the disk. It still survives SIGKILL, but
    /// not a power cut
    #[arg(long, value_name = "FOLDER", requires = "black_box")]
    black_box_memory: Option<PathBuf>,
}

impl BlackBox {
    pub fn options(&self) -> Option<BlackBoxOptions> {
        let span = self.black_box?;
        let memory = self.black_box_memory.clone();
        Some(BlackBoxOptions { span, bytes: self.black_box_size, saved: self.black_box_keep.get(), memory })
    }
}

fn size(text: &str) -> Result<u64, String> {
    let size = bytes(text)?;
    if size < MIN_BLACK_BOX_SIZE {
        return Err(format!("'{text}' is too small for a black box; give at least 1M"));
    }
    Ok(size)
}
