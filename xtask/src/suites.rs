//! The commands that each run one suite of tests/ros, with their stages: `demo`, `soak`, `stops` and `systemd`.
//!
//! A command and its stage set up the same suite. The stage chooses the sizes itself, has a time limit, and writes to a
//! log.

use crate::built::{Built, Size};
use crate::capi::compile_one;
use crate::cases::Suite;
use crate::jobs::{self, Job};
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure, at};
use crate::{needs, paths, plugin, progress};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs tests/ros/demo.py on the plugin. Fails if the demo does not show what it should.
pub fn demo(distro: Option<Distro>) -> Result<(), Failure> {
    progress::set_brief();
    let prefix = prefix::find_or_make(distro)?;
    let lib = plugin::build(&prefix)?;
    Suite::new("demo", &prefix, Some(&lib)).run()
}

/// The demo as one test.
pub fn demo_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    Suite::new("demo", &built.prefix, Some(built.plugin()?)).by(built.user()?).jobs("")
}

/// How long to run, and with which random numbers.
#[derive(clap::Args)]
pub struct SoakArgs {
    /// How many minutes to run. The current simulated day is always completed
    #[arg(long, default_value_t = 10.0)]
    minutes: f64,
    /// The seed of the random numbers (default: random; it is printed)
    #[arg(long)]
    seed: Option<u64>,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
}

/// Runs nodes that crash, restart, fork, lock memory and set their clocks (tests/ros/soak.py). Fails if a publish
/// fails, if a new process does not find exactly the running nodes, if a node leaks descriptors, threads or mappings,
/// or if shared memory is not empty after all nodes have ended.
pub fn soak(args: &SoakArgs) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(args.distro)?;
    let mut suite = soak_suite(&prefix, &plugin::build(&prefix)?)?;
    suite.command.arg(format!("--minutes={}", args.minutes)).args(args.seed.map(|seed| format!("--seed={seed}")));
    suite.run()
}

/// The stage `soak`. A short run counts simulated days, because a busy machine has fewer of them in a minute.
pub fn soak_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut suite = soak_suite(&built.prefix, built.plugin()?)?;
    suite.command.arg(if built.is_long() { "--minutes=10" } else { "--days=10" });
    suite.jobs("")
}

fn soak_suite(prefix: &Prefix, lib: &Path) -> Result<Suite, Failure> {
    let mut suite = Suite::new("soak", prefix, Some(lib));
    let mut preload: OsString = build_step_clock()?.into();
    if prefix.wheels {
        preload.push(":");
        preload.push(lib);
    }
    suite.command.env("LD_PRELOAD", preload);
    Ok(suite)
}

/// Compiles the library with which a process moves its own clock.
fn build_step_clock() -> Result<PathBuf, Failure> {
    let folder = paths::target().join("capi");
    at(&folder, std::fs::create_dir_all(&folder))?;
    let library = folder.join("libstep_clock.so");
    let mut gcc = Command::new("gcc");
    gcc.args(["-std=gnu11", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"]).arg(&library);
    run::run(gcc.env_remove("LD_PRELOAD").arg(paths::workspace().join("tests/c/step_clock.c")))?;
    Ok(library)
}

const STOP_RUNS: u32 = 2_000;
const STOP_SECONDS: f64 = 1.0;

/// How many programs to stop, and how quickly each has to exit.
#[derive(clap::Args)]
pub struct StopsArgs {
    /// How many programs to start. The kinds take turns
    #[arg(long, default_value_t = STOP_RUNS)]
    runs: u32,
    /// How many seconds a program may take to end
    #[arg(long, default_value_t = STOP_SECONDS)]
    within: f64,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
}

/// Sends SIGINT or SIGTERM at random moments to native programs and to programs with rclpy (tests/ros/stops.py).
/// Fails if a program did not end in time, left files, or lost messages that it had published.
pub fn stops(args: &StopsArgs) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(args.distro)?;
    stops_suite(&prefix, &plugin::build(&prefix)?, args.runs, args.within)?.long(true).run()
}

/// The stage `stops`. Only a long run judges the times.
pub fn stops_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let runs = if built.is_long() { STOP_RUNS } else { 40 };
    stops_suite(&built.prefix, built.plugin()?, runs, STOP_SECONDS)?.long(built.is_long()).jobs("")
}

fn stops_suite(prefix: &Prefix, lib: &Path, runs: u32, within: f64) -> Result<Suite, Failure> {
    let mut suite = Suite::new("stops", prefix, Some(lib));
    suite.command.arg(format!("--runs={runs}")).arg(format!("--within={within}"));
    suite.command.arg("--stop").arg(compile_one(prefix, lib, "shoal_stop.c")?);
    suite.command.arg("--ctrlc").arg(compile_one(prefix, lib, "shoal_ctrlc.c")?);
    Ok(suite)
}

const RESTARTS: u32 = 20;

/// The size of the test.
#[derive(clap::Args)]
pub struct SystemdArgs {
    /// How often each service is restarted
    #[arg(long, default_value_t = RESTARTS)]
    restarts: u32,
}

/// Runs a robot under a real systemd, with the units that the packages install (tests/ros/deploy.py).
pub fn systemd(args: &SystemdArgs) -> Result<(), Failure> {
    jobs::run(with_restarts(&Built::for_suite(Size::Long)?, args.restarts)?)?.close()
}

/// The stage `systemd`.
pub fn systemd_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    with_restarts(built, if built.is_long() { RESTARTS } else { 2 })
}

fn with_restarts(built: &Built, restarts: u32) -> Result<Vec<Job<'static>>, Failure> {
    needs::SYSTEMD.install()?;
    let mut suite = Suite::new("systemd", &built.prefix, Some(built.plugin()?));
    suite.command.arg(format!("--restarts={restarts}")).env_remove("LD_PRELOAD");
    for program in [built.shoal()?, built.dds_bridge()?, &built.zenoh_bridge()?] {
        suite.command.arg("--program").arg(program);
    }
    suite.jobs("")
}
