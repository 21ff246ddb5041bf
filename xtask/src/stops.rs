//! `cargo xtask stops`: sends SIGINT or SIGTERM at random moments to native programs and to programs with rclpy
//! (tests/ros/stops.py).

use crate::built::Built;
use crate::capi::compile_one;
use crate::cases::Suite;
use crate::jobs::Job;
use crate::plugin;
use crate::prefix::{self, Distro, Prefix};
use crate::run::Failure;
use std::path::Path;

const RUNS: u32 = 2_000;
const WITHIN: f64 = 1.0;

/// How many programs to stop, and how quickly each has to exit.
#[derive(clap::Args)]
pub struct Choice {
    /// How many programs to start. The kinds take turns
    #[arg(long, default_value_t = RUNS)]
    runs: u32,
    /// How many seconds a program may take to end
    #[arg(long, default_value_t = WITHIN)]
    within: f64,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
}

/// Fails if a program did not end in time, left files, or lost messages that it had published.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(choice.distro)?;
    suite(&prefix, &plugin::build(&prefix)?, choice.runs, choice.within)?.long(true).run()
}

/// The stage `stops`. Only a long run judges the times.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let runs = if built.is_long() { RUNS } else { 40 };
    suite(&built.prefix, built.plugin()?, runs, WITHIN)?.long(built.is_long()).jobs("")
}

fn suite(prefix: &Prefix, lib: &Path, runs: u32, within: f64) -> Result<Suite, Failure> {
    let mut suite = Suite::new("stops", prefix, Some(lib));
    suite.command.arg(format!("--runs={runs}")).arg(format!("--within={within}"));
    suite.command.arg("--stop").arg(compile_one(prefix, lib, "shoal_stop.c")?);
    suite.command.arg("--ctrlc").arg(compile_one(prefix, lib, "shoal_ctrlc.c")?);
    Ok(suite)
}
