//! `cargo xtask soak`: runs nodes that crash, restart, fork, lock memory and set their clocks (tests/ros/soak.py).

use crate::built::Built;
use crate::cases::Suite;
use crate::jobs::Job;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, at, Failure};
use crate::{paths, plugin};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// How long to run, and with which random numbers.
#[derive(clap::Args)]
pub struct Choice {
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

/// Runs the soak test. Fails if a publish fails, if a new process does not find exactly the running nodes, if a node
/// leaks descriptors, threads or mappings, or if shared memory is not empty after all nodes have ended.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(choice.distro)?;
    let mut suite = suite(&prefix, &plugin::build(&prefix)?)?;
    suite.command.arg(format!("--minutes={}", choice.minutes)).args(choice.seed.map(|seed| format!("--seed={seed}")));
    suite.run()
}

/// The stage `soak`. A short run counts simulated days, because a busy machine has fewer of them in a minute.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut suite = suite(&built.prefix, built.plugin()?)?;
    suite.command.arg(if built.is_long() { "--minutes=10" } else { "--days=10" });
    suite.jobs("")
}

fn suite(prefix: &Prefix, lib: &Path) -> Result<Suite, Failure> {
    let mut suite = Suite::new("soak", prefix, Some(lib));
    let mut preload: OsString = clock()?.into();
    if prefix.wheels {
        preload.push(":");
        preload.push(lib);
    }
    suite.command.env("LD_PRELOAD", preload);
    Ok(suite)
}

/// Compiles the library with which a process moves its own clock.
fn clock() -> Result<PathBuf, Failure> {
    let folder = paths::target().join("capi");
    at(&folder, std::fs::create_dir_all(&folder))?;
    let library = folder.join("libstep_clock.so");
    let mut gcc = Command::new("gcc");
    gcc.args(["-std=gnu11", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"]).arg(&library);
    run::run(gcc.env_remove("LD_PRELOAD").arg(paths::workspace().join("tests/c/step_clock.c")))?;
    Ok(library)
}
