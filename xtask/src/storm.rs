//! `cargo xtask storm`, which needs the feature `crash-steps`.

use crate::cases::Counts;
use crate::paths;
use crate::run::{self, Failure};
use std::process::Command;

/// The features for a `cargo test` of the workspace with crash points. It also builds the storm.
pub const FEATURES: &str = "shoal-shm/crash-steps,shoal-rmw/crash-steps,shoal-tests/crash-steps";

/// How many processes the tests kill: enough for each crash point, and done in less than a minute.
const KILLS_IN_TESTS: u64 = 600;

/// The options of a storm.
#[derive(clap::Args)]
pub struct Choice {
    /// How many processes to kill
    #[arg(long, default_value_t = 10_000)]
    kills: u64,
    /// The seed of the random numbers (default: the time; it is printed)
    #[arg(long)]
    seed: Option<u64>,
}

/// Runs a storm. Fails if another process was affected, or if a long storm killed no process at one of the crash
/// points.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let mut cargo = run::cargo();
    cargo.args(["run", "--quiet", "--package", "shoal-tests", "--features", "crash-steps", "--bin", "storm", "--"]);
    run::run_as_is(with_options(&mut cargo, choice))
}

fn with_options<'a>(storm: &'a mut Command, choice: &Choice) -> &'a mut Command {
    storm.args(["--kills", &choice.kills.to_string()]);
    if let Some(seed) = choice.seed {
        storm.args(["--seed", &seed.to_string()]);
    }
    storm
}

/// A short storm, with the program that the tests of the workspace have built.
pub fn test() -> Result<Counts, Failure> {
    println!("-- a storm of {KILLS_IN_TESTS} kills");
    let mut storm = Command::new(paths::target().join("debug/storm"));
    let choice = Choice { kills: KILLS_IN_TESTS, seed: None };
    let mut counts = Counts::default();
    match run::run_as_is(with_options(&mut storm, &choice)) {
        Ok(()) => counts.passed += 1,
        Err(error) => counts += Counts::failure(error.to_string()),
    }
    Ok(counts)
}
