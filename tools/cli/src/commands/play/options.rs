//! The command line of `shoal play`. It parses every option of `ros2 bag play`, so that an unsupported one gets an
//! explanation. [`Options::resolve`] converts the arguments to the player's options.

use crate::problem::Problem;
use crate::ros2_compat::{CompatArgs, CompatOption, CompatTable, LogLevel, StorageId, no_effect};
use crate::seconds::{self, from_zero};
use clap::ValueEnum;
use shoal_bags::{ClockOptions, Names, PlayOptions, Remap, Selection, Wanted, full_topic};
use shoal_client::StepOptions;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// The frequency of `--clock` without a number, in Hz.
const DEFAULT_CLOCK_RATE: &str = "40";

#[derive(clap::Args)]
#[command(
    after_help = "Keys: space pauses or resumes, the right arrow plays the next message during a pause, up and down \
                        change the rate. Ctrl-C, SIGTERM and SIGHUP end it, SIGUSR2 pauses or resumes. The services \
                        of rosbag2 work, too, as in /rosbag2_player/seek.\n\nName the bag \
                        before options that take several topics: shoal play drive --topics /scan /tf"
)]
pub struct Options {
    /// Folders of bags, MCAP or SQLite files, or journals. Several are merged by time
    #[arg(required_unless_present = "input")]
    bag: Vec<PathBuf>,
    /// One more bag, as in `ros2 bag`
    #[arg(long, short, value_names = ["BAG", "STORAGE"], num_args = 1..=2)]
    input: Vec<PathBuf>,
    /// As in `ros2 bag`. The format is always detected from each file
    #[arg(long, short, value_enum)]
    storage: Option<StorageId>,
    /// Play only these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    topics: Vec<String>,
    /// Play only the events of these services
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    services: Vec<String>,
    /// Play only the topics of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    actions: Vec<String>,
    /// Play topics whose name matches this regular expression
    #[arg(long, short = 'e', value_name = "REGEX")]
    regex: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    exclude_topics: Vec<String>,
    /// Leave out the events of these services
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    exclude_services: Vec<String>,
    /// Leave out the topics of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    exclude_actions: Vec<String>,
    /// Leave out topics whose name matches this regular expression, unless they are named with --topics
    #[arg(long, visible_alias = "exclude", short = 'x', value_name = "REGEX")]
    exclude_regex: Option<String>,
    /// Give topics other names, as in /scan:=/scan_recorded
    #[arg(long, short = 'm', value_name = "OLD:=NEW", num_args = 1.., value_parser = Remap::new)]
    remap: Vec<Remap>,
    /// A YAML file with other QoS profiles, as in: /scan: {reliability: best_effort}. Each replaces the whole recorded
    /// profile, so a policy that it does not set has its default
    #[arg(long, value_name = "FILE")]
    qos_profile_overrides_path: Option<PathBuf>,
    /// Publish each topic as the installed version of its type, as `ros2 bag play` does, even if the recorded version
    /// has other fields
    #[arg(long)]
    installed_types: bool,
    /// The playback rate: 2 is twice as fast as recorded
    #[arg(long, short, default_value = "1", value_parser = rate)]
    rate: f64,
    /// Restart after the end of the bag
    #[arg(long = "loop", short = 'l')]
    repeats: bool,
    /// Start this many seconds into the bag. What was latched before is sent first
    #[arg(long, value_name = "SECONDS", value_parser = from_zero)]
    start_offset: Option<Duration>,
    /// Play only this many seconds of the bag; -1: all
    #[arg(long, value_name = "SECONDS", value_parser = seconds::length, allow_negative_numbers = true)]
    playback_duration: Option<Duration>,
    /// Play up to this time, in seconds since 1970; -1: all. With --playback-duration, the later end counts
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, conflicts_with = "playback_until_nsec")]
    #[arg(value_parser = epoch_nanos)]
    playback_until_sec: Option<i64>,
    /// Like --playback-until-sec, in nanoseconds
    #[arg(long, value_name = "NANOSECONDS", allow_negative_numbers = true)]
    playback_until_nsec: Option<i64>,
    /// Wait this many seconds before playback starts, and before each loop
    #[arg(long, value_name = "SECONDS", default_value = "0", value_parser = from_zero)]
    delay: Duration,
    /// Publish the time of the bag on /clock, at HZ Hz (40 without a number), for nodes with use_sim_time. The clock
    /// ends with the last message that is played. With --lock-step, or an end such as --playback-duration, it runs on
    /// to that end or to the end of the bag
    #[arg(long, value_name = "HZ", num_args = 0..=1, default_missing_value = DEFAULT_CLOCK_RATE, value_parser = frequency)]
    clock: Option<f64>,
    /// Before each message of these topics, publish its log time on /clock
    #[arg(long, value_name = "TOPIC", num_args = 1.., conflicts_with = "clock")]
    clock_topics: Vec<String>,
    /// Before each message, publish its log time on /clock
    #[arg(long, conflicts_with_all = ["clock", "clock_topics"])]
    clock_topics_all: bool,
    /// Send each message, and each tick of the clock, when the nodes have handled the previous one. Nothing is lost,
    /// and the nodes run in the same order each time. Excludes --rate and --delay
    #[arg(long, conflicts_with_all = ["rate", "delay"])]
    lock_step: bool,
    /// With --lock-step: begin when these nodes spin. A name includes its namespace, and may end in *
    #[arg(long, value_name = "NODE", num_args = 1.., requires = "lock_step")]
    wait_for: Vec<String>,
    /// With --lock-step: let the processes of these nodes run freely, such as viewers. They may lose messages. A name
    /// may end in *. Bridges, and tools with hidden nodes such as `ros2 topic echo`, are always left out
    #[arg(long, value_name = "NODE", num_args = 1.., requires = "lock_step")]
    leave_out: Vec<String>,
    /// With --lock-step: fail if one step, or the wait for nodes, takes longer than this; 0: no limit, as for a node in
    /// a debugger
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = from_zero, requires = "lock_step")]
    step_timeout: Duration,
    /// Begin paused
    #[arg(long, short = 'p')]
    start_paused: bool,
    /// How many messages to read ahead, at most 128 MB
    #[arg(long, value_name = "MESSAGES", default_value = "1000", value_parser = message_count)]
    read_ahead_queue_size: usize,
    /// At the end, wait this many milliseconds for reliable subscriptions to take everything; 0: no limit
    #[arg(long, value_name = "MILLISECONDS", value_parser = milliseconds)]
    wait_for_all_acked: Option<Duration>,
    /// Do not listen to keys
    #[arg(long)]
    pub disable_keyboard_controls: bool,
    /// At the end, print one JSON object: what was played, and what has not arrived
    #[arg(long)]
    pub json: bool,
    /// Print nothing but problems
    #[arg(long, short)]
    quiet: bool,
    /// As in `ros2 bag`. From warn on, this is --quiet
    #[arg(long, value_enum, value_name = "LEVEL")]
    log_level: Option<LogLevel>,
    #[arg(long, value_parser = ["received", "sent"], hide = true)]
    message_order: Option<String>,
    #[command(flatten)]
    ros2_options: CompatArgs<Ros2Options>,
}

struct Ros2Options;

impl CompatTable for Ros2Options {
    const OPTIONS: &'static [CompatOption] = &[
        CompatOption::no_effect("disable-loan-message", 0..=0, "each message is copied once, into shared memory"),
        CompatOption::no_effect("progress-bar-update-rate", 1..=1, PROGRESS),
        CompatOption::no_effect("progress-bar-separation-lines", 1..=1, PROGRESS),
        CompatOption::refused("publish-service-requests", 0..=0, REQUESTS),
        CompatOption::no_effect("service-requests-source", 1..=1, "no requests are sent"),
        CompatOption::refused("send-actions-as-client", 0..=0, REQUESTS),
        CompatOption::refused("storage-config-file", 1..=1, "there are no storage plugins; leave the option out"),
    ];
}

const PROGRESS: &str = "a terminal shows one line of progress each second; --quiet hides it";
const REQUESTS: &str = "recorded requests are published as events, and call no server; use `ros2 bag play` for that";

impl Options {
    pub fn is_quiet(&self) -> bool {
        self.quiet || self.log_level >= Some(LogLevel::Warn)
    }

    /// Converts the command line to the player's options. Prints a warning for each option that has no effect.
    pub fn resolve(&self, domain: usize) -> Result<PlayOptions, Problem> {
        self.ros2_options.check()?;
        if self.message_order.as_deref() == Some("sent") {
            let why = "messages are played in the order of their log times; use `ros2 bag play` for that";
            return Err(Problem::Unsupported { option: "--message-order sent".into(), why });
        }
        self.warn_of_options_without_effect();
        Ok(PlayOptions {
            bags: self.bags(),
            remaps: self.remap.clone(),
            profiles: self.qos_profile_overrides_path.clone(),
            rate: self.rate,
            repeats: self.repeats,
            start_offset: self.start_offset,
            duration: self.playback_duration.filter(|time| !time.is_zero()),
            until: self.until(),
            delay: self.delay,
            clock: self.clock(),
            paused: self.start_paused,
            read_ahead: self.read_ahead_queue_size,
            wait_for_acked: self.wait_for_all_acked,
            uses_installed_types: self.installed_types,
            lock_step: self.lock_step.then(|| StepOptions {
                wait_for: self.wait_for.clone(),
                leave_out: self.leave_out.clone(),
                timeout: Some(self.step_timeout).filter(|timeout| !timeout.is_zero()),
            }),
            ..PlayOptions::new(domain, PathBuf::new(), self.selection()?)
        })
    }

    fn warn_of_options_without_effect(&self) {
        if self.log_level == Some(LogLevel::Debug) {
            no_effect("--log-level debug", "the player has no debug messages");
        }
        if self.repeats && self.wait_for_all_acked.is_some() {
            no_effect("--wait-for-all-acked", "with --loop the playback does not reach an end");
        }
        if self.until().is_some() && self.playback_duration.is_some_and(|time| !time.is_zero()) {
            no_effect(
                "the earlier of --playback-duration and --playback-until",
                "as in `ros2 bag`, the later end counts",
            );
        }
    }

    /// The bags of all arguments. Warns if a storage that the user has named is not that of its bag.
    fn bags(&self) -> Vec<PathBuf> {
        let mut bags = self.bag.clone();
        for word in &self.input {
            // `-i BAG STORAGE` may name a storage after the bag.
            let storage = StorageId::from_str(&word.to_string_lossy(), false).ok().filter(|_| !word.exists());
            if let (Some(storage), Some(bag)) = (storage, bags.last()) {
                storage.compare_with(bag);
            } else {
                bags.push(word.clone());
            }
        }
        if let Some(storage) = self.storage {
            for bag in &bags {
                storage.compare_with(bag);
            }
        }
        bags
    }

    /// The end of the playback, in nanoseconds since 1970. As in `ros2 bag`, a negative time means none.
    fn until(&self) -> Option<u64> {
        self.playback_until_sec.or(self.playback_until_nsec)?.try_into().ok()
    }

    fn clock(&self) -> Option<ClockOptions> {
        let topics: Vec<_> = self.clock_topics.iter().map(|name| full_topic(name)).collect();
        if let Some(rate) = self.clock {
            Some(ClockOptions::Rate(rate))
        } else if !topics.is_empty() {
            Some(ClockOptions::Before(topics))
        } else {
            self.clock_topics_all.then_some(ClockOptions::BeforeAll)
        }
    }

    fn selection(&self) -> Result<Selection, Problem> {
        let names = |topics: &[String], services: &[String], actions: &[String]| {
            let [topics, services, actions] = [topics, services, actions].map(|names| names.iter().cloned().collect());
            Names { topics, services, actions, ..Names::default() }
        };
        let named = names(&self.topics, &self.services, &self.actions);
        // If the user selects nothing, everything in the bag is played, including hidden topics.
        let all = named.is_empty() && self.regex.is_none();
        Ok(Selection::of(Wanted {
            named,
            all_topics: all,
            all_services: all,
            hidden: all,
            matching: self.regex.clone(),
            except: self.exclude_regex.clone(),
            excluded: names(&self.exclude_topics, &self.exclude_services, &self.exclude_actions),
            ..Wanted::default()
        })?)
    }
}

/// Parses a playback rate, such as `0.5` or `2x`.
fn rate(text: &str) -> Result<f64, String> {
    let bare = text.trim_suffix('x');
    within(bare, 0.001..=1000.0, "rate; give how many times as fast, such as 0.5 or 2")
}

fn frequency(text: &str) -> Result<f64, String> {
    within(text, 0.001..=10_000.0, "frequency; give a number of Hz, such as 40, and name the bag before --clock")
}

fn message_count(text: &str) -> Result<usize, String> {
    within(text, 1.0..=1e9, "number of messages; give one such as 1000").map(|number| number as usize)
}

/// Parses seconds since 1970 into nanoseconds. An `f64` has too few digits for the times that `shoal info` prints.
fn epoch_nanos(text: &str) -> Result<i64, String> {
    let seconds = text.parse::<f64>().ok().filter(|seconds| !seconds.is_nan());
    let seconds = seconds.ok_or_else(|| format!("'{text}' is not a time; give seconds since 1970, or -1 for all"))?;
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let exact = if text.contains(['e', 'E']) { None } else { format!("{whole}{fraction:0<9.9}").parse().ok() };
    Ok(exact.unwrap_or((seconds * 1e9) as i64))
}

fn milliseconds(text: &str) -> Result<Duration, String> {
    let number = within(text, 0.0..=1e10, "time; give milliseconds, such as 5000, or 0 for no limit");
    number.map(|number| Duration::from_secs_f64(number / 1000.0))
}

fn within(text: &str, range: RangeInclusive<f64>, what: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| format!("'{text}' is not a {what}"))?;
    if range.contains(&number) {
        Ok(number)
    } else {
        Err(format!("{number} is not between {} and {}", range.start(), range.end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_write_them() {
        assert_eq!([rate("0.5"), rate("2x"), frequency("40")], [Ok(0.5), Ok(2.0), Ok(40.0)]);
        assert_eq!((message_count("10"), milliseconds("1500")), (Ok(10), Ok(Duration::from_millis(1500))));
        let moments =
            ["1700000000.123456789", "1700000000.1", "1.7e9", "-1"].map(|text| epoch_nanos(text).expect("a time"));
        assert_eq!(
            moments,
            [1_700_000_000_123_456_789, 1_700_000_000_100_000_000, 17 * 10_i64.pow(17), -1_000_000_000]
        );
        assert!(epoch_nanos("nan").is_err());
        for wrong in ["", "fast", "1/2"] {
            assert!(rate(wrong).is_err_and(|text| text.contains("such as 0.5")), "{wrong}");
        }
        for wrong in ["0", "-1", "nan", "inf"] {
            assert!(rate(wrong).is_err_and(|text| text.contains("between 0.001 and 1000")), "{wrong}");
        }
    }
}
