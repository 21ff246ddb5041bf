//! Runs the ROS 2 client tests of tests/ros: rclpy processes on the plugin, each test with shared memory of its own and
//! a time limit. `run.py --list` prints their names and limits.

use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure};
use crate::{env, paths, plugin, python as tools};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Which cases to run, and on what.
#[derive(clap::Args)]
pub struct Choice {
    /// Run only tests whose name contains one of these words, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
    /// Use the prefix's own RMW instead of the plugin, to see how another middleware does
    #[arg(long)]
    control: bool,
}

/// `cargo xtask cases`.
pub fn run_chosen(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(choice.distro)?;
    if choice.control {
        // Run one case at a time: with another middleware, nodes of parallel cases would discover each other on the
        // network.
        return jobs::run_in_turn(chosen(&prefix, None, &choice.only)?)?.close();
    }
    let (lib, program) = (plugin::build(&prefix)?, plugin::build_cli()?);
    let counts = jobs::run(chosen(&prefix, Some((&lib, &program)), &choice.only)?)?;
    counts.close()
}

/// The pinned versions of third-party Python packages that read bags.
const READERS: &str = include_str!("../pins/readers.txt");

/// Installs the third-party bag readers, and returns the Python interpreter that has them.
pub fn readers() -> Result<PathBuf, Failure> {
    // Several stages ask at the same time.
    static INSTALLING: Mutex<()> = Mutex::new(());
    let _installing = INSTALLING.lock().unwrap_or_else(PoisonError::into_inner);
    let home = paths::target().join("readers");
    tools::ensure_tools(&home, READERS)?;
    Ok(home.join("bin/python"))
}

/// The tests whose name contains one of the comma-separated words of `only`, those with the longest time limit first.
/// `built` has the paths of the plugin and of `shoal`. Some tests use `shoal` to inspect their nodes, record a bag or
/// connect domains.
pub fn chosen(prefix: &Prefix, built: Option<(&Path, &Path)>, only: &str) -> Result<Vec<Job<'static>>, Failure> {
    let (lib, program) = built.unzip();
    let (bridge, readers) = (plugin::bridge_of_tests(), readers()?);
    let logs = paths::target().join("ros-cases").join(prefix.distro.name());
    let mut table = table(python(prefix, lib, "run.py"))?;
    table.retain(|case| is_chosen(&case.name, only));
    table.sort_by_key(|case| std::cmp::Reverse(case.limit));
    let job = |Case { name, limit }| {
        let mut command = python(prefix, lib, "run.py");
        command.arg(&name).envs(program.map(|program| ("SHOAL_PROGRAM", program)));
        command.envs(bridge.as_ref().map(|program| ("SHOAL_BRIDGE", program))).env("SHOAL_READERS", &readers);
        let log = logs.join(format!("{name}.log"));
        Job::new(format!("rclpy cases, {}", prefix.distro), move || run_one(&name, command, limit, &log))
    };
    Ok(table.into_iter().map(job).collect())
}

/// Starts each distribution with the plugin that was built for the other one. The plugin has to refuse.
pub fn mixed(one: &Prefix, other: &Prefix) -> [Job<'static>; 2] {
    [(one, other), (other, one)].map(|(prefix, foreign)| {
        let mut command = python(prefix, Some(&plugin::library(foreign)), "mixed.py");
        command.arg(foreign.distro.name());
        let name = format!("mixed_{}_with_the_plugin_for_{}", prefix.distro, foreign.distro);
        let log = paths::target().join("ros-cases").join(format!("{name}.log"));
        Job::new("mixed distributions", move || run_one(&name, command, Duration::from_secs(60), &log))
    })
}

/// Runs rclpy nodes of two distributions in one domain, each on its own plugin, in both directions. `shoal` is the path
/// of that program.
pub fn pairs(one: &Prefix, other: &Prefix, shoal: &Path) -> Vec<Job<'static>> {
    let mut jobs = Vec::new();
    for (first, second) in [(one, other), (other, one)] {
        for (promise, option) in [("share_a_domain", None), ("explain_a_changed_type", Some("--changed-type"))] {
            let mut command = python(first, None, "distributions.py");
            command.env("SHOAL_PROGRAM", shoal).args(option).args(neighbour(first)).arg("--").args(neighbour(second));
            let name = format!("{}_and_{}_{promise}", first.distro, second.distro);
            let log = paths::target().join("ros-cases").join(format!("{name}.log"));
            jobs.push(Job::new("mixed distributions", move || run_one(&name, command, Duration::from_secs(240), &log)));
        }
    }
    jobs
}

/// The words of a command that runs `neighbour.py` in the environment of a prefix.
fn neighbour(prefix: &Prefix) -> Vec<OsString> {
    let mut words = vec![OsString::from("env")];
    for (name, value) in env::variables(prefix, Some(&plugin::library(prefix))) {
        words.push([OsStr::new(name), &value].join(OsStr::new("=")));
    }
    words.extend([prefix.python().into(), paths::ros_scripts().join("neighbour.py").into()]);
    words
}

/// Whether a name contains one of the comma-separated words of `only`. An empty `only` selects every name.
pub fn is_chosen(name: &str, only: &str) -> bool {
    only.is_empty() || only.split(',').any(|word| name.contains(word))
}

/// The command that runs one of our Python scripts on the plugin.
pub fn python(prefix: &Prefix, lib: Option<&Path>, script: impl AsRef<Path>) -> Command {
    let mut c = Command::new(prefix.python());
    c.env_remove("LD_PRELOAD").env("PYTHONUNBUFFERED", "1").env("PYTHONDONTWRITEBYTECODE", "1");
    c.envs(env::variables(prefix, lib)).arg(paths::ros_scripts().join(script));
    c
}

/// A case and its time limit.
pub struct Case {
    pub name: String,
    pub limit: Duration,
}

/// The cases of the script that the command `list` runs.
pub fn table(mut list: Command) -> Result<Vec<Case>, Failure> {
    // This run caches Python's compiled modules, so the cases do not each have to compile them.
    let listed = run::output(list.arg("--list").env_remove("PYTHONDONTWRITEBYTECODE")).ok_or_else(|| {
        Failure::Advice(format!("`{}` has failed: try it in a shell with `cargo xtask env`", run::shown(&list)))
    })?;
    let case = |line: &str| {
        let (name, limit) = line.split_once(' ')?;
        Some(Case { name: name.to_owned(), limit: Duration::from_secs_f64(limit.parse().ok()?) })
    };
    let cases: Option<Vec<Case>> = listed.lines().map(case).collect();
    cases.ok_or_else(|| {
        Failure::Advice(format!(
            "`{}` should print lines like `name seconds`, but printed: {listed}",
            run::shown(&list)
        ))
    })
}
