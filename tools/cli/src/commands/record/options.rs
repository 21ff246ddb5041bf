//! The command line of `shoal record`. It takes every option of `ros2 bag record`, if only to refuse it.

use super::black_box::{self, BlackBox};
use super::choice::Choice;
use super::size::{self, bytes};
use super::storage::Storage;
use crate::frames;
use crate::problem::Problem;
use crate::ros2_bag::{no_effect, CompatArgs, CompatOption, CompatTable, LogLevel};
use crate::seconds::{self, seconds};
use shoal_bags::{RecordOptions, Snapshots};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// The default of `--max-cache-size` in rosbag2.
const DEFAULT_CACHE_BYTES: u64 = 100 << 20;

#[derive(clap::Args)]
#[command(after_help = "It ends with Ctrl-C, SIGTERM or SIGHUP, and closes the bag. SIGUSR1 writes a snapshot or \
                        saves the black box, SIGUSR2 pauses or resumes. The services of rosbag2 work, too, as in /rosbag2_recorder/pause.")]
pub struct Options {
    #[command(flatten)]
    choice: Choice,
    /// The folder of the bag, which must be new or empty (default: rosbag2_ with the date and time)
    #[arg(long, short, value_name = "DIR")]
    output: Option<PathBuf>,
    /// Begin another file once one has this size, such as 2G, and twice the size of its repeated latched messages. A
    /// file may exceed that by the messages of a flush; 0: no limit
    #[arg(long, short = 'b', visible_alias = "max-bag-size", value_name = "SIZE", value_parser = size::limit)]
    max_size: Option<u64>,
    /// Begin another file this many seconds after a file's first new message; 0: no limit
    #[arg(long, visible_alias = "max-bag-duration", value_name = "SECONDS", value_parser = seconds::limit)]
    max_duration: Option<Duration>,
    /// Keep only this many files, and delete the oldest. The newest snapshot stays whole; 0: no limit
    #[arg(long, value_name = "COUNT")]
    max_bag_files: Option<usize>,
    /// Write messages at most this many seconds after they came; a killed recorder loses no more (default: 1;
    /// with --black-box 0.04)
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    flush_interval: Option<Duration>,
    /// Stop when the disk has less space left
    #[arg(long, value_name = "SIZE", default_value = "256M", value_parser = bytes)]
    min_free: u64,
    /// Shared memory that each publisher may use to buffer messages while the disk is slow, judged by the sizes of its
    /// recent messages, but 16 to 65,536 messages (default: 256M)
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    buffer: Option<u64>,
    /// Begin paused, and resume with SIGUSR2. Latched messages are not lost
    #[arg(long)]
    start_paused: bool,
    /// Keep the messages of the last SECONDS in memory, and write them only when SIGUSR1 comes. The time counts back
    /// from the newest message, and may be longer by one --flush-interval and by a stall of the recorder
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    snapshot: Option<Duration>,
    /// Memory for --snapshot. Beyond that, the oldest messages are dropped a chunk at a time
    #[arg(long, value_name = "SIZE", default_value = "1G", value_parser = bytes, requires = "snapshot")]
    snapshot_size: u64,
    /// As --snapshot, bounded by --max-cache-size and --max-cache-duration
    #[arg(long, conflicts_with = "snapshot")]
    snapshot_mode: bool,
    /// Memory for --snapshot-mode (default: 100M); 0: no limit
    #[arg(long, value_name = "SIZE", value_parser = size::limit)]
    max_cache_size: Option<u64>,
    /// Seconds that --snapshot-mode keeps; 0: no limit
    #[arg(long, value_name = "SECONDS", value_parser = seconds::limit)]
    max_cache_duration: Option<Duration>,
    /// Change nothing that nodes do: no node counts or matches the recorder, and no bridge carries a topic for it
    #[arg(long, conflicts_with = "lock_step")]
    passive: bool,
    /// With --passive: subscribe to these topics as an ordinary recorder does. Lazy drivers, nodes with intra-process
    /// communication and bridges then send them
    #[arg(long, value_name = "TOPIC", num_args = 1.., requires = "passive")]
    active: Vec<String>,
    /// Give each message the time that /clock had when it was sent, and count --max-duration in that time. Of the
    /// messages before the first /clock, only latched ones are kept
    #[arg(long)]
    use_sim_time: bool,
    /// Record one run of `shoal play --lock-step --clock`: as --use-sim-time, without the limit of --buffer, and stop
    /// when the run ends. If the player fails before its first step, keep waiting for a run
    #[arg(long)]
    lock_step: bool,
    /// A YAML file with QoS for topics. `durability: volatile` leaves out what was latched before the start, and
    /// `reliability: best_effort` makes bridges repeat no lost message. Other policies have no effect
    #[arg(long, value_name = "FILE")]
    qos_profile_overrides_path: Option<PathBuf>,
    /// Entries for custom_data in metadata.yaml
    #[arg(long, value_name = "KEY=VALUE", num_args = 0.., value_parser = entry)]
    custom_data: Vec<(String, String)>,
    /// The name of the node, and the first part of the names of its services (default: shoal_record, rosbag2_recorder)
    #[arg(long, value_name = "NAME", value_parser = node_name)]
    node_name: Option<String>,
    /// Take commands from the standard input, and end with it: flush SECONDS, pause, resume, snapshot, split, join
    #[arg(long)]
    pub commands: bool,
    /// Answer a program in frames of this version
    #[arg(long, hide = true, value_parser = frames::version)]
    pub frames: Option<u8>,
    /// For released clients: end a good recording with the line "closed" on the standard error
    #[arg(long, hide = true)]
    pub say_closed: bool,
    /// At the end, print a line of JSON with the totals and the losses
    #[arg(long, conflicts_with = "frames")]
    pub json: bool,
    /// Print nothing but problems
    #[arg(long, short)]
    quiet: bool,
    /// As in `ros2 bag`. From warn on, this is --quiet
    #[arg(long, value_enum, value_name = "LEVEL")]
    log_level: Option<LogLevel>,
    #[command(flatten)]
    ros2_options: CompatArgs<Ros2Options>,
    #[command(flatten)]
    storage: Storage,
    #[command(flatten)]
    black_box: BlackBox,
}

struct Ros2Options;

impl CompatTable for Ros2Options {
    const OPTIONS: &'static [CompatOption] = &[
        CompatOption {
            short: Some('p'),
            ..CompatOption::no_effect("polling-interval", 1..=1, "new topics are found at once")
        },
        CompatOption::no_effect(
            "include-unpublished-topics",
            0..=0,
            "a topic is recorded from its first message anyway",
        ),
        CompatOption::no_effect("disable-keyboard-controls", 0..=0, "the recorder reads no keys"),
        CompatOption::no_effect("repeat-transient-local", 1..=usize::MAX, REPEATED),
        CompatOption::no_effect("repeat-all-transient-local", 0..=1, REPEATED),
        CompatOption::no_effect("compression-queue-size", 1..=1, COMPRESSED),
        CompatOption::no_effect("compression-threads", 1..=1, COMPRESSED),
        CompatOption::no_effect("compression-threads-priority", 1..=1, COMPRESSED),
        CompatOption::refused(
            "storage-config-file",
            1..=1,
            "there are no storage plugins; use --compression and --flush-interval",
        ),
        CompatOption::refused(
            "static-topics-path",
            1..=1,
            "types come from the publishers; name the topics with --topics",
        ),
    ];
}

const REPEATED: &str = "each file begins with all latched messages anyway";
const COMPRESSED: &str = "the recorder compresses each chunk as it writes it; --buffer covers a slow moment";

fn entry(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or_else(|| format!("'{text}' has no value; write KEY=VALUE"))?;
    Ok((key.to_owned(), value.to_owned()))
}

fn node_name(text: &str) -> Result<String, String> {
    let is_word = text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_word && text.starts_with(|c: char| !c.is_ascii_digit()) {
        Ok(text.to_owned())
    } else {
        Err(format!("'{text}' is not a node name; use letters, digits and _, and begin with a letter"))
    }
}

impl Options {
    pub fn is_quiet(&self) -> bool {
        self.quiet || self.log_level >= Some(LogLevel::Warn)
    }

    /// Converts the command line to the recorder's options. Prints a warning for each option that has no effect.
    pub fn resolve(&self, domain: usize, matches: &clap::ArgMatches) -> Result<RecordOptions, Problem> {
        self.ros2_options.check()?;
        if self.log_level == Some(LogLevel::Debug) {
            no_effect("--log-level debug", "the recorder has no debug messages");
        }
        let black_box = self.black_box.options();
        let selection = self.choice.selection(black_box.is_some(), matches)?;
        let defaults = RecordOptions::new(domain, self.folder(black_box.is_some()), selection);
        let default_interval = if black_box.is_some() { black_box::FLUSH_INTERVAL } else { defaults.flush_interval };
        if self.buffer.is_some() && self.lock_step {
            no_effect("--buffer", "with --lock-step, publishers keep all messages of a step");
        }
        // A recorder that a program controls offers no services by default, so it cannot take calls meant for the
        // user's recorder.
        let default_services = if black_box.is_some() { black_box::NODE_NAME } else { "rosbag2_recorder" };
        let default_node = if black_box.is_some() { black_box::NODE_NAME } else { &defaults.node_name };
        let services = self.node_name.clone().or_else(|| (!self.commands).then(|| default_services.into()));
        let node_name = self.node_name.clone().unwrap_or_else(|| default_node.into());
        Ok(RecordOptions {
            compression: self.storage.compression()?,
            max_size: self.max_size.filter(|size| *size > 0),
            max_duration: self.max_duration.filter(|time| !time.is_zero()),
            max_files: self.max_bag_files.filter(|count| *count > 0),
            flush_interval: self.flush_interval.unwrap_or(default_interval),
            min_free: self.min_free,
            buffer: self.buffer.unwrap_or(defaults.buffer),
            paused: self.start_paused,
            snapshots: self.snapshots()?,
            black_box,
            is_passive: self.passive,
            uses_sim_time: self.use_sim_time || self.lock_step,
            ends_with_lock_step: self.lock_step,
            is_fixed: self.choice.no_discovery,
            ignores_leaves: self.choice.ignore_leaf_topics,
            profiles: self.qos_profile_overrides_path.clone(),
            custom_data: self.custom_data(),
            node_name,
            services,
            ..defaults.with_active_topics(&self.active)?
        })
    }

    fn folder(&self, is_black_box: bool) -> PathBuf {
        match &self.output {
            Some(folder) => folder.clone(),
            None if is_black_box => black_box::FOLDER.into(),
            None => jiff::Zoned::now().strftime("rosbag2_%Y_%m_%d-%H_%M_%S").to_string().into(),
        }
    }

    fn custom_data(&self) -> BTreeMap<String, String> {
        let mut entries = BTreeMap::new();
        for (key, value) in &self.custom_data {
            if let Some(earlier) = entries.insert(key.clone(), value.clone()).filter(|earlier| earlier != value) {
                no_effect(&format!("--custom-data {key}={earlier}"), "a later entry has the same key");
            }
        }
        entries
    }

    fn snapshots(&self) -> Result<Option<Snapshots>, Problem> {
        let splits = self.max_size.is_some_and(|size| size > 0) || self.max_duration.is_some_and(|it| !it.is_zero());
        if splits && (self.snapshot_mode || self.snapshot.is_some()) {
            no_effect("--max-bag-size or --max-bag-duration", "a snapshot is not split by these limits");
        }
        if !self.snapshot_mode {
            if self.max_cache_size.is_some() || self.max_cache_duration.is_some() {
                no_effect(
                    "--max-cache-size or --max-cache-duration",
                    "messages wait in their publishers' memory; --buffer bounds that",
                );
            }
            return Ok(self.snapshot.map(|span| Snapshots { span, bytes: self.snapshot_size }));
        }
        let span = self.max_cache_duration.filter(|time| !time.is_zero());
        match (self.max_cache_size.unwrap_or(DEFAULT_CACHE_BYTES), span) {
            (0, None) => {
                let why = "a snapshot needs a bound; give a size, or --max-cache-duration";
                Err(Problem::Unsupported { option: "--max-cache-size 0".into(), why })
            }
            (0, Some(span)) => Ok(Some(Snapshots { span, bytes: u64::MAX })),
            (bytes, span) => Ok(Some(Snapshots { span: span.unwrap_or(Duration::MAX), bytes })),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, FromArgMatches};

    #[test]
    fn a_black_box_flushes_often_enough_to_lack_at_most_50_ms() {
        let shoal = clap::Command::new("shoal").subcommand(Options::augment_args(clap::Command::new("record")));
        let matches = shoal.get_matches_from(["shoal", "record", "--black-box=5"]);
        let of_record = matches.subcommand_matches("record").expect("the subcommand");
        let options = Options::from_arg_matches(of_record).expect("valid options");
        assert!(options.resolve(0, &matches).is_ok_and(|wanted| wanted.flush_interval.as_millis() <= 50));
    }
}
