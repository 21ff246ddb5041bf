//! `cargo xtask mixed`: runs nodes of this work tree and of each compatible release in one domain.
//!
//! The rclpy cases are those of the old release, because both plugins have to keep its promises. Their processes use
//! the two plugins in turn (tests/c/two_plugins.c).

mod release;

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, at, Failure};
use crate::{cases, paths};
use release::{home, Release};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// The released commits whose nodes can share a domain with those of this work tree.
const RELEASES: [&str; 2] = ["42232c2", "8db5e678"];

/// The cases of old releases that do not run: the release, the start of the case's name, and the reason.
const LEFT_OUT: &[(&str, &str, &str)] = &[(
    "42232c2",
    "completion_of_joining_is_a_bound_between_history_and_live",
    "it expects the old wording of an error",
)];

/// A release, and its case that runs in the version of this work tree. The old version's queue and time limits are too
/// small for unoptimized plugins, also for that of its own release.
const CORRECTED: (&str, &str) = ("8db5e678", "create_and_destroy_while_another_thread_spins");

/// A short run leaves out the cases with these words. They take long and are about files or conversions, where the two
/// plugins do not meet, or they need a speed that an unoptimized plugin on a busy machine misses.
const NOT_IN_SHORT_RUNS: &str = "other_programs,every_type,every_message_is_the_same,random_edits,tutorial,\
    ten_processes,a_flood_of_log_messages,the_age_rate_and_cpu_time,many_joiners,create_and_destroy_while";

/// Which cases to run.
#[derive(clap::Args)]
pub struct Choice {
    /// Run only cases whose name contains one of these words, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
}

/// How much of the cases runs.
#[derive(Copy, Clone, PartialEq)]
enum Length {
    /// Each case runs once, with a quarter of its rounds. Every other case starts with the old plugin.
    Short,
    /// Each case runs twice, so that each of its processes runs once on each plugin.
    Full,
}

/// Builds all releases, and runs each case twice. The logs are in target/mixed.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    if let Some(why) = obstacle(&prefix) {
        return Err(Failure::Advice(why));
    }
    jobs::run(chosen(&prefix, &choice.only, Length::Full)?)?.close()
}

/// Builds all releases, and returns a short run, as a stage of `cargo xtask test`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let length = if built.is_long { Length::Full } else { Length::Short };
    match obstacle(&built.prefix) {
        Some(why) => Ok(vec![Job::skip("mixed", &why)]),
        None => built.in_turn(|| chosen(&built.prefix, "", length)),
    }
}

/// Why the releases cannot be mixed on this machine.
fn obstacle(prefix: &Prefix) -> Option<String> {
    if !prefix.wheels || std::env::consts::ARCH != "x86_64" {
        return Some("mixing releases needs ROS 2 from PyPI, on x86-64: use a shell without ROS 2".into());
    }
    let missing = RELEASES.into_iter().find(|commit| !release::is_in_history(commit))?;
    Some(format!("mixing releases needs a clone with commit {missing}: `git fetch --unshallow`"))
}

fn chosen(prefix: &Prefix, only: &str, length: Length) -> Result<Vec<Job<'static>>, Failure> {
    let (new, old) = release::build_all(&RELEASES, prefix)?;
    let mut jobs = Vec::new();
    for old in &old {
        let mix = Mix::new(prefix, old, &new, length)?;
        for case in mix.cases(&new, Some("releases"), only)? {
            jobs.push(mix.job(&new, Some("releases"), &case, [old, &new]));
        }
        let corrected = if old.name == CORRECTED.0 { mix.cases(&new, None, CORRECTED.1)? } else { Vec::new() };
        for (index, case) in mix.cases(old, None, only)?.iter().enumerate() {
            let (of, case) = match corrected.iter().find(|corrected| corrected.name == case.name) {
                Some(corrected) => (&new, corrected),
                None => (old, case),
            };
            if length == Length::Full || index % 2 == 0 {
                jobs.push(mix.job(of, None, case, [old, &new]));
            }
            if length == Length::Full || index % 2 == 1 {
                jobs.push(mix.job(of, None, case, [&new, old]));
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
    /// Each job holds a reference, so that the last job to end can judge the usage.
    usage: Arc<Usage>,
}

impl<'a> Mix<'a> {
    fn new(prefix: &'a Prefix, old: &'a Release, new: &Release, length: Length) -> Result<Mix<'a>, Failure> {
        let folder = home().join(old.name);
        let usage = Usage { file: folder.join("used.txt"), old: old.clone(), new: new.clone() };
        at(&usage.file, std::fs::write(&usage.file, ""))?;
        let switch = build_switch(old, &folder)?;
        Ok(Mix { prefix, old, length, folder, switch, readers: cases::readers()?, usage: Arc::new(usage) })
    }

    /// The cases of a suite of the release `of`, those with the longest time limit first.
    fn cases(&self, of: &Release, suite: Option<&str>, only: &str) -> Result<Vec<cases::Case>, Failure> {
        let mut table = cases::table(self.python(of, suite, [self.old, self.old]))?;
        table.retain(|case| cases::is_chosen(&case.name, only));
        table.retain(|case| self.length == Length::Full || !cases::is_chosen(&case.name, NOT_IN_SHORT_RUNS));
        table.sort_by_key(|case| std::cmp::Reverse(case.limit));
        Ok(table)
    }

    /// The job for a case of the release `of`, which also provides the program `shoal`.
    fn job(&self, of: &Release, suite: Option<&str>, case: &cases::Case, plugins: [&Release; 2]) -> Job<'static> {
        let name = format!("{}, {} then {}", case.name, plugins[0].name, plugins[1].name);
        if let Some((.., why)) =
            LEFT_OUT.iter().find(|(release, start, _)| *release == of.name && name.starts_with(start))
        {
            return Job::skip(&name, why).in_stage("mixed");
        }
        let log = self.folder.join("logs").join(format!("{}-{}.log", case.name, plugins[0].name));
        let mut command = self.python(of, suite, plugins);
        command.arg(&case.name);
        let (limit, usage) = (case.limit, Arc::clone(&self.usage));
        Job::new("mixed", move || {
            let mut counts = run_one(&name, command, limit, &log)?;
            if let Some(usage) = Arc::into_inner(usage) {
                counts += usage.judge()?;
            }
            Ok(counts)
        })
    }

    fn python(&self, of: &Release, suite: Option<&str>, plugins: [&Release; 2]) -> Command {
        let script = of.source.join("tests/ros/run.py");
        let mut python = cases::python(self.prefix, Some(&of.programs.join("librmw_shoal.so")), script);
        python.args(suite).env("LD_PRELOAD", &self.switch).env("SHOAL_PROGRAM", of.programs.join("shoal"));
        python.env("SHOAL_TEST_PLUGIN_0", plugins[0].plugin()).env("SHOAL_TEST_PLUGIN_1", plugins[1].plugin());
        python.env("SHOAL_TEST_PLUGINS_USED", &self.usage.file).env("SHOAL_TEST_RELEASE", self.old.name);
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
    let mut nm = Command::new("nm");
    let symbols = run::output(nm.args(["--dynamic", "--defined-only"]).arg(old.plugin()))
        .ok_or_else(|| Failure::Advice(format!("`{}` has failed: install binutils", run::shown(&nm))))?;
    let names = symbols.lines().filter_map(|line| Some(line.split_once(" T ")?.1)).filter(|name| *name != "rmw_init");
    let lines: Vec<_> = names.map(|name| format!("FUNCTION({name})\n")).collect();
    let (list, switch) = (folder.join("functions.inc"), folder.join("librmw_shoal.so"));
    at(&list, std::fs::write(&list, lines.concat()))?;
    let mut gcc = Command::new("gcc");
    gcc.env_remove("LD_PRELOAD").args(["-shared", "-fPIC", "-Wall", "-Werror", "-I"]).arg(folder);
    run::run(gcc.arg(paths::workspace().join("tests/c/two_plugins.c")).arg("-o").arg(&switch))?;
    Ok(switch)
}

/// Which plugins the cases have used.
struct Usage {
    /// Has a line for each context: the path of its plugin.
    file: PathBuf,
    old: Release,
    new: Release,
}

impl Usage {
    /// Fails unless contexts ran on each plugin.
    fn judge(&self) -> Result<Counts, Failure> {
        let used = at(&self.file, std::fs::read_to_string(&self.file))?;
        let contexts = |release: &Release| used.lines().filter(|line| Path::new(line) == release.plugin()).count();
        let (old, new) = (contexts(&self.old), contexts(&self.new));
        let text = format!("{old} contexts ran on {}, and {new} on this work tree", self.old.name);
        Ok(if old.min(new) > 0 { Counts::pass(&text) } else { Counts::failure(text) })
    }
}
