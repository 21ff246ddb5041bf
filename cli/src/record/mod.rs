//! `shoal record`: records topics to a bag.
//!
//! - `size`: sizes on the command line
//! - `line`: what the user sees meanwhile
//! - `commands`, `signals`: how others tell it to flush, to stop, to pause and so on

mod commands;
mod line;
mod signals;
mod size;

use crate::frames;
use crate::place;
use crate::problem::Problem;
use crate::seconds::seconds;
use commands::{Commands, Pending};
use line::Teller;
use shoal_capture::{Compression, End, RecordOptions, Recorder, Selection, Snapshots};
use size::bytes;
use std::io::{stderr, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

#[derive(clap::Args)]
#[command(after_help = "It ends with Ctrl-C, SIGTERM or SIGHUP, and closes the bag. SIGUSR1 writes a snapshot, \
                        SIGUSR2 pauses or goes on.")]
pub struct Options {
    /// Topics to record, such as /scan
    topics: Vec<String>,
    /// Record all topics, except hidden ones
    #[arg(long, short)]
    all: bool,
    /// Record topics in whose name this regular expression is found
    #[arg(long, short = 'e', value_name = "REGEX")]
    regex: Option<String>,
    /// Leave out topics in whose name this regular expression is found, unless they are named
    #[arg(long, short = 'x', value_name = "REGEX")]
    exclude: Option<String>,
    /// The folder of the bag, which must be new or empty (default: rosbag2_ with the date and time)
    #[arg(long, short, value_name = "DIR")]
    output: Option<PathBuf>,
    /// How to compress the messages
    #[arg(long, value_enum, default_value_t)]
    compression: Method,
    /// Begin another file once one has this size, such as 2G
    #[arg(long, visible_alias = "max-bag-size", value_name = "SIZE", value_parser = bytes)]
    max_size: Option<u64>,
    /// Begin another file after this many seconds
    #[arg(long, visible_alias = "max-bag-duration", value_name = "SECONDS", value_parser = seconds)]
    max_duration: Option<Duration>,
    /// Write messages at most this many seconds after they came; a killed recorder loses no more
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = seconds)]
    flush_interval: Duration,
    /// Stop when the disk has less space left
    #[arg(long, value_name = "SIZE", default_value = "256M", value_parser = bytes)]
    min_free: u64,
    /// Shared memory that each publisher may use for messages that the disk is too slow for
    #[arg(long, value_name = "SIZE", default_value = "256M", value_parser = bytes)]
    buffer: u64,
    /// Begin paused, and go on with SIGUSR2. Latched messages are not lost
    #[arg(long)]
    start_paused: bool,
    /// Keep the messages of the last SECONDS in memory, and write them only when SIGUSR1 comes
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    snapshot: Option<Duration>,
    /// Memory for --snapshot
    #[arg(long, value_name = "SIZE", default_value = "1G", value_parser = bytes, requires = "snapshot")]
    snapshot_size: u64,
    /// Take commands from the standard input, and end with it: flush SECONDS, pause, resume, snapshot, split, join
    #[arg(long)]
    commands: bool,
    /// Answer the plugin, in frames of this version
    #[arg(long, hide = true, value_parser = frames::version)]
    frames: Option<u8>,
    /// End a good recording with the line "closed" on the standard error, for a parent that gets no exit status
    #[arg(long, hide = true)]
    say_closed: bool,
    /// Print nothing but problems
    #[arg(long, short)]
    quiet: bool,
}

#[derive(Clone, Copy, Default, clap::ValueEnum)]
enum Method {
    #[default]
    None,
    Lz4,
    Zstd,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let domain = place.joinable()?;
    let recorder = Recorder::new(options.wanted(domain)?)?;
    signals::obey(recorder.control())?;
    let pending = Arc::new(Pending::default());
    if options.commands {
        Commands {
            control: recorder.control(),
            has_snapshots: options.snapshot.is_some(),
            in_frames: options.frames.is_some(),
        }
        .obey(Arc::clone(&pending))?;
    }
    let mut teller = Teller::new(options.quiet);
    let report = recorder.run(&mut |event| teller.tell(&event));
    teller.close(&report);
    pending.wait();
    match report.end {
        End::Stopped if options.say_closed => Ok(writeln!(stderr(), "closed")?),
        End::Stopped => Ok(()),
        End::DiskFull(free) => Err(Problem::DiskFull { folder: report.folder, free }),
        End::Failed(error) => Err(error.into()),
    }
}

impl Options {
    fn wanted(&self, domain: usize) -> Result<RecordOptions, Problem> {
        let (matching, except) = (self.regex.as_deref(), self.exclude.as_deref());
        let topics = Selection::new(&self.topics, self.all, matching, except)?;
        let folder = self
            .output
            .clone()
            .unwrap_or_else(|| PathBuf::from(jiff::Zoned::now().strftime("rosbag2_%Y_%m_%d-%H_%M_%S").to_string()));
        Ok(RecordOptions {
            compression: match self.compression {
                Method::None => Compression::None,
                Method::Lz4 => Compression::Lz4,
                Method::Zstd => Compression::Zstd,
            },
            max_size: self.max_size,
            max_duration: self.max_duration,
            flush_interval: self.flush_interval,
            min_free: self.min_free,
            buffer: self.buffer,
            paused: self.start_paused,
            snapshots: self.snapshot.map(|span| Snapshots { span, bytes: self.snapshot_size }),
            ..RecordOptions::new(domain, folder, topics)
        })
    }
}
