//! `cargo xtask storm`, which needs the feature `crash-steps`.

use crate::built::{Built, Size};
use crate::jobs::Job;
use crate::logged::run_one;
use crate::paths;
use crate::run::{self, Failure};
use std::process::Command;
use std::time::Duration;

/// How many processes the tests kill: enough for each crash point, and done in less than a minute.
const KILLS_IN_TESTS: u64 = 600;
const KILLS_IN_GATE: u64 = 200;
const ALL_KILLS: u64 = 10_000;
const TIMEOUT: Duration = Duration::from_hours(1);

/// The options of a storm.
#[derive(clap::Args)]
pub struct Args {
    /// How many processes to kill
    #[arg(long, default_value_t = ALL_KILLS)]
    kills: u64,
    /// The seed of the random numbers (default: the time; it is printed)
    #[arg(long)]
    seed: Option<u64>,
}

/// Runs a storm. Fails if another process was affected, or if a long storm killed no process at one of the crash
/// points.
pub fn run(args: &Args) -> Result<(), Failure> {
    let mut cargo = run::cargo();
    cargo.args(["run", "--quiet", "--package", "shoal-tests", "--features", "crash-steps", "--bin", "storm", "--"]);
    run::run_as_is(with_options(&mut cargo, args))
}

fn with_options<'a>(storm: &'a mut Command, args: &Args) -> &'a mut Command {
    storm.args(["--kills", &args.kills.to_string()]);
    if let Some(seed) = args.seed {
        storm.args(["--seed", &seed.to_string()]);
    }
    storm
}

/// The stage `storm`, with the program that the tests of the workspace have built.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let kills = match built.plan.size {
        Size::Sample => KILLS_IN_GATE,
        Size::Short => KILLS_IN_TESTS,
        Size::Long => ALL_KILLS,
    };
    let mut storm = Command::new(built.debug_program("storm")?);
    with_options(&mut storm, &Args { kills, seed: built.seed() });
    let log = paths::target().join("storm.log");
    Ok(vec![Job::new("storm", move || run_one("storm", storm, TIMEOUT, &log)).alone()])
}
