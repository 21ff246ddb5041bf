//! The options that choose the format and the compression of a bag.

use crate::problem::Problem;
use crate::ros2_bag::{no_effect, StorageId};
use shoal_bags::Compression;

#[derive(clap::Args)]
#[command(next_help_heading = "Format")]
pub struct Storage {
    /// How to compress the messages (default: none)
    #[arg(long, value_enum, conflicts_with_all = ["compression_mode", "storage_preset_profile"])]
    compression: Option<Method>,
    /// As in `ros2 bag`. Both file and message compress the chunks of the MCAP files with zstd
    #[arg(long, value_enum, value_name = "MODE", ignore_case = true)]
    compression_mode: Option<Mode>,
    /// As in `ros2 bag`
    #[arg(long, value_name = "FORMAT", value_parser = ["zstd"], requires = "compression_mode")]
    compression_format: Option<String>,
    /// As in `ros2 bag`. Both zstd_fast and zstd_small are --compression zstd
    #[arg(long, value_name = "PRESET", value_parser = ["none", "fastwrite", "zstd_fast", "zstd_small"])]
    storage_preset_profile: Option<String>,
    /// As in `ros2 bag`. Only mcap is written
    #[arg(long, short, value_enum)]
    storage: Option<StorageId>,
    /// As in `ros2 bag`. Only cdr is written
    #[arg(long, short = 'f', value_name = "FORMAT")]
    serialization_format: Option<String>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Method {
    None,
    Lz4,
    Zstd,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Mode {
    None,
    File,
    Message,
}

impl Storage {
    /// Fails for a format that is not written.
    pub fn compression(&self) -> Result<Compression, Problem> {
        if self.storage == Some(StorageId::Sqlite3) {
            let why = "SQLite bags are only read; record MCAP, and convert it with `ros2 bag convert` if you need to";
            return Err(Problem::Unsupported { option: "--storage sqlite3".into(), why });
        }
        if let Some(format) = self.serialization_format.as_ref().filter(|format| !matches!(format.as_str(), "" | "cdr"))
        {
            let why = "messages are stored as they were sent, in cdr; leave the option out";
            return Err(Problem::Unsupported { option: format!("--serialization-format {format}"), why });
        }
        let (has_mode, preset) =
            (self.compression_mode.is_some_and(|mode| mode != Mode::None), self.storage_preset_profile.as_deref());
        if preset == Some("fastwrite") {
            no_effect("--storage-preset-profile fastwrite", "files always have an index and checksums");
        }
        if self.compression_format.is_some() && !has_mode {
            no_effect("--compression-format", "--compression-mode is none");
        }
        Ok(match self.compression {
            Some(Method::Lz4) => Compression::Lz4,
            Some(Method::Zstd) => Compression::Zstd,
            _ if has_mode || preset.is_some_and(|preset| preset.starts_with("zstd")) => Compression::Zstd,
            _ => Compression::None,
        })
    }
}
