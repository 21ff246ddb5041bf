//! `cargo xtask mixed`: runs nodes of this work tree and of each compatible release in one domain.
//!
//! The rclpy cases are those of the old release, because both plugins have to keep its promises. Their processes use
//! the two plugins in turn (tests/c/two_plugins.c).
//!
//! # Smaller differences of older releases
//!
//! docs/deploy/upgrading.md has the differences that most users meet. Each list below also applies to older releases.
//!
//! 0.4.0:
//!
//! - Its lock-step player waits for a newer node that has shut down, until that node is destroyed.
//! - Its images are not read ahead.
//! - Its Zenoh bridge does not use UDP to recover from a dropout, even if it only relays between newer bridges. It
//!   switches to a second connection only after `--link-timeout`.
//!
//! 0.3.0:
//!
//! - `shoal` shows no count of the responses that the node has taken.
//! - The black box saves no bag if the node fails after its shutdown, and may mistake an exit with status 0 for a
//!   failure.
//! - The node may free the last messages of a best-effort publisher that has ended. A newer node's subscription with
//!   `SystemDefaultsQoS` does not count that loss.
//! - A topic that moves between a Zenoh bridge and a DDS bridge can lose more messages, and its latched messages
//!   arrive again.
//!
//! 0.2.0:
//!
//! - With a content filter, its endpoints keep four times the depth, and at least 64 messages.
//! - Its nodes do not report an exit with status 0, and its black box ignores such reports. So a script that ends
//!   without a shutdown may make the black box save a bag.
//! - It does not know the early copies that the DDS bridge makes for best-effort subscriptions. These subscriptions
//!   wait for retransmissions, and its `shoal record` and `shoal echo` get the copies as extra messages.
//!
//! 0.1.0:
//!
//! - When the node frees the memory of an ended publisher, no subscription counts that publisher's last messages.
//!   Its subscriptions may count dropped history as lost, although it had expired.
//! - It keeps no messages for `shoal record` and `shoal echo` if a publisher ends before they have subscribed. It may
//!   also free what a newer process has left for them.
//! - If the whole `SHOAL_DIR` is emptied while only such nodes run, even a newer node cannot warn. `shoal` still
//!   reports the removal.
//! - It does not report its threads, sleeps and wall timers in lock-step. The player prints a note, which is not among
//!   the `warnings` of `--json`.
//! - A new volatile subscription also gets the messages of a Zenoh bridge that were waiting for another subscription.
//!
//! 0.1.0 of 2026-12-25 (42232c2):
//!
//! - A recorder may miss the node's first messages.

mod release;

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, Failure, at};
use crate::{cases, env, paths};
use release::{Release, home};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The released commits whose nodes can share a domain with those of this work tree.
const RELEASES: [&str; 6] = ["42232c2", "8db5e678", "adb1b2a6", "f05d38f3", "a41a80c5", "d7fa0ad0"];

/// The cases with nodes of both releases: one or two for each protocol between processes, by a part of their names. A
/// release runs those that it has. `a_full_shared_memory_gives_errors` is left out, because older releases expect a
/// KEEP_LAST history to fail a publish. In DDS 1.4 (2.2.3.18), such a writer only attempts to keep its depth.
const CROSS_RELEASE_CASES: &[&str] = &[
    // Topics and history
    "bodies_around_every_size_threshold",
    "joining_while_publishing",
    "big_latched_samples",
    "late_joiner_reads_a_publisher_that_sleeps",
    "publishing_once_and_exiting",
    "arrivals_racing_with_waits",
    // Services
    "twenty_clients_at_once",
    "a_big_request_and_its_answer",
    "a_server_that_is_killed",
    // The graph and events
    "endpoints_show_their_type_hash",
    "killed_nodes_vanish",
    "both_sides_of_a_match",
    "an_events_executor_gets_every",
    // Memory and death
    "large_messages_reach_every_reader",
    "a_slow_detector_never_stops",
    "crashes_do_not_fill",
    "a_clean_end_leaves_nothing",
    "a_kept_image_survives",
    // Extensions
    "completion_is_that_another_process",
    "credit_takes_every_byte",
    "waiting_for_a_finished_producer",
    "waiting_for_a_killed_producer",
    "work_is_shared",
    "what_killed_publishers_have_sent_from_disk",
    "readers_that_need_bytes",
    // The old `shoal` beside new nodes
    "shoal_names_a_stopped_reader",
    "a_late_joiner_gets_the_latched_messages_of_a_bag",
    "a_loop_around_spin_once",
];

/// Which cases to run.
#[derive(clap::Args)]
pub struct Args {
    /// Run the cases whose name contains one of these words, separated by commas (default: those in which releases
    /// meet)
    #[arg(long, default_value = "")]
    only: String,
}

/// How much of the cases runs.
#[derive(Copy, Clone, PartialEq)]
enum Length {
    /// Each case runs once, with a quarter of its rounds. Every other case starts with the old plugin.
    Short,
    /// Each case runs twice, so that each of its processes runs once on each plugin. The plugins are optimized.
    Full,
}

/// Builds all releases, and runs each case twice. The logs are in target/mixed.
pub fn run(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    if let Some(why) = why_unavailable(&prefix) {
        return Err(Failure::Advice(why));
    }
    jobs::run(chosen(&prefix, &args.only, Length::Full)?)?.close()
}

/// Builds all releases, and returns their cases, as a stage of `cargo xtask test`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let length = if built.is_long() { Length::Full } else { Length::Short };
    match why_unavailable(&built.prefix) {
        Some(why) => Ok(vec![Job::skip("mixed", &why)]),
        None => built.in_turn(|| chosen(&built.prefix, "", length)),
    }
}

/// Why the releases cannot be mixed on this machine.
fn why_unavailable(prefix: &Prefix) -> Option<String> {
    if !prefix.wheels || std::env::consts::ARCH != "x86_64" {
        return Some("mixing releases needs ROS 2 from PyPI, on x86-64: use a shell without ROS 2".into());
    }
    let missing = RELEASES.into_iter().find(|commit| !release::is_in_history(commit))?;
    Some(format!("mixing releases needs a clone with commit {missing}: `git fetch --unshallow`"))
}

fn chosen(prefix: &Prefix, only: &str, length: Length) -> Result<Vec<Job<'static>>, Failure> {
    let (new, old) = release::build_all(&RELEASES, prefix, if length == Length::Full { "release" } else { "dev" })?;
    let old_cases = if only.is_empty() { CROSS_RELEASE_CASES.join(",") } else { only.to_owned() };
    let mut jobs = Vec::new();
    for old in &old {
        let mix = Mix::new(prefix, old, length)?;
        for case in mix.cases(&new, Some("releases"), only)? {
            jobs.push(mix.job(&new, Some("releases"), &case, [old, &new]));
        }
        for (index, case) in mix.cases(old, None, &old_cases)?.iter().enumerate() {
            if length == Length::Full || index % 2 == 0 {
                jobs.push(mix.job(old, None, case, [old, &new]));
            }
            if length == Length::Full || index % 2 == 1 {
                jobs.push(mix.job(old, None, case, [&new, old]));
            }
        }
    }
    Ok(jobs)
}

/// What the cases of one old release and this work tree share.
struct Mix<'a> {
    prefix: &'a Prefix,
    old: &'a Release,
    length: Length,
    folder: PathBuf,
    switch: PathBuf,
    readers: PathBuf,
}

impl<'a> Mix<'a> {
    fn new(prefix: &'a Prefix, old: &'a Release, length: Length) -> Result<Mix<'a>, Failure> {
        let folder = home().join(old.name);
        let switch = build_switch(old, &folder)?;
        Ok(Mix { prefix, old, length, folder, switch, readers: cases::readers()? })
    }

    /// The cases of a suite of the release `of`, those with the longest time limit first.
    fn cases(&self, of: &Release, suite: Option<&str>, only: &str) -> Result<Vec<cases::Case>, Failure> {
        let mut table = cases::table(self.python(of, suite, [self.old, self.old]))?;
        table.retain(|case| cases::is_chosen(&case.name, only));
        table.sort_by_key(|case| std::cmp::Reverse(case.limit));
        Ok(table)
    }

    /// The job for a case of the release `of`, which also provides the program `shoal`.
    fn job(&self, of: &Release, suite: Option<&str>, case: &cases::Case, plugins: [&Release; 2]) -> Job<'static> {
        let name = format!("{}, {} then {}", case.name, plugins[0].name, plugins[1].name);
        let log = self.folder.join("logs").join(format!("{}-{}.log", case.name, plugins[0].name));
        let mut command = self.python(of, suite, plugins);
        // Each context appends the path of its plugin to this file.
        let used = log.with_extension("plugins");
        let _ = std::fs::remove_file(&used);
        command.arg(&case.name).env("SHOAL_TEST_PLUGINS_USED", &used);
        let needs_both = CROSS_RELEASE_CASES.iter().any(|word| case.name.contains(word));
        let plugins = plugins.map(Release::plugin);
        let limit = case.limit;
        case.with_cores(Job::new("mixed", move || {
            let mut counts = run_one(&name, command, limit, &log)?;
            let used = std::fs::read_to_string(&used).unwrap_or_default();
            let used_both = plugins.iter().all(|plugin| used.lines().any(|line| Path::new(line) == plugin));
            if needs_both && counts.passed > 0 && !used_both {
                counts += Counts::failure(format!("{name}: all nodes ran on one release"));
            }
            Ok(counts)
        }))
    }

    fn python(&self, of: &Release, suite: Option<&str>, plugins: [&Release; 2]) -> Command {
        let script = of.source.join("tests/ros/run.py");
        let mut python = env::python(self.prefix, Some(&of.programs.join("librmw_shoal.so")), script);
        python.args(suite).env("LD_PRELOAD", &self.switch).env("SHOAL_PROGRAM", of.programs.join("shoal"));
        python.env("SHOAL_TEST_PLUGIN_0", plugins[0].plugin()).env("SHOAL_TEST_PLUGIN_1", plugins[1].plugin());
        python.env("SHOAL_TEST_RELEASE", self.old.name);
        python.env("SHOAL_READERS", &self.readers).env_remove("SHOAL_BRIDGE");
        match self.length {
            Length::Short => python.env("SHOAL_TEST_SCALE", "0.25"),
            Length::Full => python.env("SHOAL_TEST_LONG", "1"),
        };
        python
    }
}

/// Builds the library that passes each function of the old release on to one of the plugins.
fn build_switch(old: &Release, folder: &Path) -> Result<PathBuf, Failure> {
    let symbols = run::captured(Command::new("nm").args(["--dynamic", "--defined-only"]).arg(old.plugin()))?;
    let names = symbols.lines().filter_map(|line| Some(line.split_once(" T ")?.1)).filter(|name| *name != "rmw_init");
    let lines: Vec<_> = names.map(|name| format!("FUNCTION({name})\n")).collect();
    let (list, switch) = (folder.join("functions.inc"), folder.join("librmw_shoal.so"));
    at(&list, std::fs::write(&list, lines.concat()))?;
    let mut gcc = Command::new("gcc");
    gcc.env_remove("LD_PRELOAD").args(["-shared", "-fPIC", "-Wall", "-Werror", "-I"]).arg(folder);
    run::run(gcc.arg(paths::workspace().join("tests/c/two_plugins.c")).arg("-o").arg(&switch))?;
    Ok(switch)
}
