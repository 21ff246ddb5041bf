//! The command line of `shoal record`. It parses every option of `ros2 bag record`, so that an unsupported one gets an
//! explanation. [`Options::resolve`] converts the arguments to the recorder's options.

use crate::frames;
use crate::problem::Problem;
use crate::ros2_compat::{CompatArgs, CompatOption, CompatTable, LogLevel, StorageId, no_effect};
use crate::seconds::{self, seconds};
use clap::ArgMatches;
use shoal_bags::{
    BlackBoxOptions, Compression, MIN_BLACK_BOX_SIZE, Names, RecordOptions, Selection, Snapshots, Wanted, full_topic,
};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// The default of `--snapshot-size` and `--black-box-size`.
const DEFAULT_SIZE: u64 = 1 << 30;

/// The default of `--max-cache-size` in rosbag2.
const DEFAULT_CACHE_BYTES: u64 = 100 << 20;

#[derive(clap::Args)]
#[command(after_help = "It ends with Ctrl-C, SIGTERM or SIGHUP, and closes the bag. SIGUSR1 writes a snapshot or \
                        saves the black box, SIGUSR2 pauses or resumes. The services of rosbag2 work, too, as in /rosbag2_recorder/pause.")]
pub struct Options {
    /// The folder of the bag, which must be new or empty (default: rosbag2_ with the date and time)
    #[arg(long, short, value_name = "DIR")]
    output: Option<PathBuf>,
    /// Begin another file once one has this size, such as 2G, and twice the size of its repeated latched messages. A
    /// file may exceed that by the messages of a flush; 0: no limit
    #[arg(long, short = 'b', visible_alias = "max-bag-size", value_name = "SIZE", value_parser = size_limit)]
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
    /// Stop when the disk has less space left; 0: when it is full
    #[arg(long, value_name = "SIZE", default_value = "256M", value_parser = size_limit)]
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
    /// Memory for --snapshot. Beyond that, the oldest messages are dropped a chunk at a time (default: 1G)
    #[arg(long, value_name = "SIZE", value_parser = bytes, requires = "snapshot")]
    snapshot_size: Option<u64>,
    /// As --snapshot, bounded by --max-cache-size and --max-cache-duration
    #[arg(long, conflicts_with = "snapshot")]
    snapshot_mode: bool,
    /// Memory for --snapshot-mode (default: 100M); 0: no limit
    #[arg(long, value_name = "SIZE", value_parser = size_limit)]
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
    choice: Choice,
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
        let default_interval = if black_box.is_some() { BLACK_BOX_FLUSH_INTERVAL } else { defaults.flush_interval };
        if self.buffer.is_some() && self.lock_step {
            no_effect("--buffer", "with --lock-step, publishers keep all messages of a step");
        }
        // With `--commands`, a program controls the recorder. It then offers no services by default, so that it cannot
        // intercept calls meant for the user's recorder.
        let default_services = if black_box.is_some() { BLACK_BOX_NODE } else { "rosbag2_recorder" };
        let default_node = if black_box.is_some() { BLACK_BOX_NODE } else { &defaults.node_name };
        let services = match &self.node_name {
            None if !self.commands => Some(default_services.into()),
            name => name.clone(),
        };
        let node_name = self.node_name.clone().unwrap_or_else(|| default_node.into());
        let cache_size = self.max_cache_size.filter(|_| self.snapshot_mode);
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
            is_size_chosen: self.snapshot_size.or(cache_size).or(self.black_box.black_box_size).is_some(),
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
            None if is_black_box => BLACK_BOX_FOLDER.into(),
            None => jiff::ZonedDateTime::now().strftime("rosbag2_%Y_%m_%d-%H_%M_%S").to_string().into(),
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
            return Ok(self.snapshot.map(|span| Snapshots { span, bytes: self.snapshot_size.unwrap_or(DEFAULT_SIZE) }));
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

#[derive(clap::Args)]
#[command(next_help_heading = "What to record")]
struct Choice {
    /// Topics to record, such as /scan
    #[arg(value_name = "TOPICS")]
    names: Vec<String>,
    /// Record these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    topics: Vec<String>,
    /// Record the events of these services. Their nodes must have introspection turned on
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    services: Vec<String>,
    /// Record the feedback, status and events of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    actions: Vec<String>,
    /// Record the topics of these types
    #[arg(long, value_name = "TYPE", num_args = 1..)]
    topic_types: Vec<String>,
    /// Record all topics, except hidden ones, and the events of all services
    #[arg(long, short)]
    all: bool,
    /// For the Python package: as --all, unless another argument chooses what to record
    #[arg(long, hide = true)]
    all_by_default: bool,
    /// Record all topics, except hidden ones
    #[arg(long)]
    all_topics: bool,
    /// Record the events of all services
    #[arg(long)]
    all_services: bool,
    /// Record the feedback, status and events of all actions
    #[arg(long)]
    all_actions: bool,
    /// With --all, --all-topics or --topic-types: also topics with a part that begins with _
    #[arg(long)]
    include_hidden_topics: bool,
    /// Record topics whose name matches this regular expression, also hidden ones
    #[arg(long, short = 'e', value_name = "REGEX")]
    regex: Option<String>,
    /// Leave out topics whose name matches this regular expression, unless they are named
    #[arg(long, short = 'x', value_name = "REGEX")]
    exclude: Option<String>,
    /// Leave out topics whose name matches this regular expression, even if they are named
    #[arg(long, value_name = "REGEX")]
    exclude_regex: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    exclude_topics: Vec<String>,
    /// Leave out the events of these services
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    exclude_services: Vec<String>,
    /// Leave out the topics of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    exclude_actions: Vec<String>,
    /// Leave out the topics of these types
    #[arg(long, value_name = "TYPE", num_args = 1..)]
    exclude_topic_types: Vec<String>,
    /// Record a topic only once it has a subscription
    #[arg(long)]
    ignore_leaf_topics: bool,
    /// Record only the topics that have a publisher at the start
    #[arg(long)]
    no_discovery: bool,
}

impl Choice {
    /// With `defaults_to_all`, a command line that chooses nothing chooses all topics, services and actions.
    fn selection(&self, defaults_to_all: bool, matches: &ArgMatches) -> Result<Selection, Problem> {
        let lists = [&self.names, &self.topics, &self.services, &self.actions, &self.topic_types];
        let has_names = lists.iter().any(|list| !list.is_empty()) || self.regex.is_some();
        let has_all = self.all || self.all_topics || self.all_services || self.all_actions;
        let is_everything = defaults_to_all && !has_names && !has_all;
        let all = is_everything || self.all || (self.all_by_default && !has_names && !has_all);
        let all_topics = all || self.all_topics;
        if self.include_hidden_topics && !all_topics && self.topic_types.is_empty() {
            no_effect("--include-hidden-topics", "hidden topics that are named or match -e are recorded anyway");
        }
        let set = |names: &[String]| names.iter().cloned().collect();
        let mut wanted = Wanted {
            named: Names {
                topics: set(&self.topics),
                services: set(&self.services),
                actions: set(&self.actions),
                types: set(&self.topic_types),
            },
            all_topics,
            all_services: all || self.all_services,
            all_actions: is_everything || self.all_actions,
            hidden: self.include_hidden_topics,
            matching: self.regex.clone(),
            except: self.exclude.clone(),
            never: self.exclude_regex.clone(),
            excluded: Names {
                topics: set(&self.exclude_topics),
                services: set(&self.exclude_services),
                actions: set(&self.exclude_actions),
                types: set(&self.exclude_topic_types),
            },
        };
        self.check_names(&wanted, matches)?;
        wanted.named.topics.extend(self.names.iter().cloned());
        Ok(Selection::of(wanted)?)
    }

    /// Rejects a likely mistake: `--exclude` takes one pattern, so `--all --exclude /a /b` would record `/b`. `others`
    /// is the selection without the positional names.
    fn check_names(&self, others: &Wanted, matches: &ArgMatches) -> Result<(), Problem> {
        let Some(matches) = matches.subcommand_matches("record") else { return Ok(()) };
        for (name, index) in self.names.iter().zip(matches.indices_of("names").into_iter().flatten()) {
            let follows = |id: &&str| matches.index_of(id) == Some(index - 1);
            let option = ["exclude", "exclude_regex"].into_iter().find(follows);
            let Some(excluded) = option.and_then(|id| matches.get_one::<String>(id)) else { continue };
            if Selection::of(others.clone()).is_ok_and(|others| others.has(&full_topic(name), "")) {
                return Err(Problem::Usage(format!(
                    "{name} is named as a topic to record, because an exclusion takes only one pattern ('{excluded}'). \
                     To leave it out, write --exclude-topics {name}; to record it, write --topics {name}"
                )));
            }
        }
        Ok(())
    }
}

#[derive(clap::Args)]
#[command(next_help_heading = "Format")]
struct Storage {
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
    #[arg(long, short, value_enum, hide_possible_values = true)]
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
    /// Returns the compression, or an error if the options ask for a format that the recorder cannot write.
    fn compression(&self) -> Result<Compression, Problem> {
        if self.storage == Some(StorageId::Sqlite3) {
            let why = "SQLite bags are only read; record MCAP, and convert it with `ros2 bag convert` if you need to";
            return Err(Problem::Unsupported { option: "--storage sqlite3".into(), why });
        }
        if let Some(format) = self.serialization_format.as_ref().filter(|format| !matches!(format.as_str(), "" | "cdr"))
        {
            let why = "messages are stored as they were sent, in cdr; leave the option out";
            return Err(Problem::Unsupported { option: format!("--serialization-format {format}"), why });
        }
        let has_mode = self.compression_mode.is_some_and(|mode| mode != Mode::None);
        let preset = self.storage_preset_profile.as_deref();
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

/// The defaults of a black box. It has its own name, so that it does not answer the calls for another recorder.
const BLACK_BOX_FLUSH_INTERVAL: Duration = Duration::from_millis(40);
const BLACK_BOX_FOLDER: &str = "black_box";
const BLACK_BOX_NODE: &str = "shoal_black_box";

#[derive(clap::Args)]
#[command(next_help_heading = "Black box")]
struct BlackBox {
    /// Keep the last SECONDS of all topics in DIR/current, readable even after SIGKILL. Save them on SIGUSR1, when a node
    /// dies, and at the next start (default DIR: black_box)
    #[arg(
        long,
        value_name = "SECONDS",
        value_parser = seconds,
        conflicts_with_all = ["snapshot", "snapshot_mode", "max_size", "max_duration", "max_bag_files"]
    )]
    black_box: Option<Duration>,
    /// The size limit of the black box, and of each saved bag (default: 1G)
    #[arg(long, value_name = "SIZE", value_parser = size_of_black_box, requires = "black_box")]
    black_box_size: Option<u64>,
    /// How many saved bags are kept for each of crashes, dead nodes and triggers (default: 3, and all triggers)
    #[arg(long, value_name = "COUNT", requires = "black_box")]
    black_box_keep: Option<NonZeroUsize>,
    /// Keep `current` in this folder of a tmpfs, and write only saved bags to the disk. It still survives SIGKILL, but
    /// not a power cut
    #[arg(long, value_name = "FOLDER", requires = "black_box")]
    black_box_memory: Option<PathBuf>,
}

impl BlackBox {
    fn options(&self) -> Option<BlackBoxOptions> {
        let span = self.black_box?;
        let memory = self.black_box_memory.clone();
        Some(BlackBoxOptions {
            span,
            bytes: self.black_box_size.unwrap_or(DEFAULT_SIZE),
            saved: self.black_box_keep.map(NonZeroUsize::get),
            memory,
        })
    }
}

fn size_of_black_box(text: &str) -> Result<u64, String> {
    let size = bytes(text)?;
    if size < MIN_BLACK_BOX_SIZE {
        return Err(format!("'{text}' is too small for a black box; give at least 1M"));
    }
    Ok(size)
}

/// A number of bytes, such as 500M or 2G.
fn bytes(text: &str) -> Result<u64, String> {
    let size = shoal_client::parse_size(text).filter(|size| *size <= u64::MAX as f64).map(|size| size as u64);
    size.ok_or_else(|| format!("'{text}' is no size; give a number of bytes, or one such as 500M or 2G"))
}

/// A limit as `ros2 bag` takes it: 0 stands for none.
fn size_limit(text: &str) -> Result<u64, String> {
    if text == "0" { Ok(0) } else { bytes(text) }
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

    #[test]
    fn sizes_are_read_as_people_write_them() {
        let sizes = ["1", "500M", "2g", "1.5KiB", "64MB", "1T"].map(|text| bytes(text).ok());
        assert_eq!(sizes, [1, 500 << 20, 2 << 30, 1536, 64 << 20, 1 << 40].map(Some));
        for wrong in ["", "M", "-1", "0", "1X", "nan", "1e30", "five"] {
            assert!(bytes(wrong).is_err_and(|text| text.contains("500M")), "{wrong}");
        }
    }
}
