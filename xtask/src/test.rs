//! `cargo xtask test`: chooses stages, builds them, and runs their tests.
//!
//! A run first prints what its stages install, and never retries a test. With `--strict`, a skip fails the run unless
//! `.ci/allowed-skips.txt` lists it. On Humble, the Rust tests, the C programs and most cases are skipped.
//!
//! The tests use an optimized plugin. `shoal` and the DDS bridge are optimized in a run with the stage `packages` or
//! `kilted`, or with `--long`. The Zenoh bridge is optimized with `--long`.

use crate::built::{Built, Plan, Size};
use crate::counts::Counts;
use crate::jobs::{self, Capacity, Done, Job};
use crate::run::Failure;
use crate::stages::{STAGES, Set, Stage, Work};
use crate::test_build::Packages;
use crate::{allowed_skips, interrupt, needs, progress};
use clap::builder::PossibleValuesParser;
use std::collections::BTreeMap;
use std::sync::mpsc;
use std::time::Instant;

/// Which stages to run.
#[derive(clap::Args)]
pub struct Args {
    /// Run only these stages (default: rust, cases, capi and demo)
    #[arg(value_name = "STAGE", value_parser = PossibleValuesParser::new(STAGES.iter().map(|stage| stage.name)))]
    #[arg(conflicts_with_all = ["quick", "all", "others", "ros_only"])]
    stages: Vec<String>,
    /// Leave out the Rust tests
    #[arg(long)]
    ros_only: bool,
    /// Run the default stages, as without this flag
    #[arg(long, conflicts_with_all = ["all", "others", "long"])]
    quick: bool,
    /// Run what .ci/run does: also loom, the linters, containers, and a fixed sample of the large stages
    #[arg(long, conflicts_with_all = ["quick", "all", "others", "long"])]
    gate: bool,
    /// Run what .ci/full does: all tests of those stages, and also packages and a new Debian
    #[arg(long)]
    all: bool,
    /// Run the stages of --all except the default ones
    #[arg(long, conflicts_with = "all")]
    others: bool,
    /// Run all tests at full size with release builds of the bridges, and fail if a figure is beyond its limit. Takes hours
    #[arg(long)]
    long: bool,
    /// Fail if a test is skipped that .ci/allowed-skips.txt does not list, as .ci/run does
    #[arg(long)]
    strict: bool,
    /// Print a line for each case and test program, as runs with other than the default stages do
    #[arg(long)]
    verbose: bool,
}

impl Args {
    fn includes(&self, stage: &Stage) -> bool {
        if !self.stages.is_empty() {
            return self.stages.iter().any(|name| name == stage.name);
        }
        if self.ros_only && stage.needs.contains(&needs::RUST_TESTS) {
            return false;
        }
        match stage.set {
            Set::Default => !self.others,
            Set::Tests | Set::Checks if self.gate => !stage.is_full_only,
            Set::Tests => self.all || self.others || self.long,
            Set::Checks => self.all || self.others,
            Set::Long => self.long,
            Set::Named => false,
        }
    }

    fn plan(&self) -> Plan {
        let is_needed = |need| STAGES.iter().any(|stage| self.includes(stage) && stage.needs.contains(need));
        let size = if self.long {
            Size::Long
        } else if self.gate {
            Size::Sample
        } else {
            Size::Short
        };
        let packages = if is_needed(&needs::ALL_CRATES) { Packages::All } else { Packages::WithoutExtras };
        Plan {
            size,
            packages,
            is_optimized: self.long || is_needed(&needs::OPTIMIZED),
            has_desktop: is_needed(&needs::DESKTOP),
        }
    }

    /// The environment variables that every test inherits.
    fn variables(&self, seed: Option<u64>) -> Vec<(&'static str, u64)> {
        let mut variables = Vec::new();
        if self.gate || self.all || self.others || self.long {
            variables.push((shoal_test_support::FULL_SIZE, 1));
        }
        if self.long {
            variables.push(("SHOAL_TEST_LONG", 1));
        }
        if let Some(seed) = seed {
            variables.extend([("SHOAL_TEST_SEED", seed), ("PROPTEST_RNG_SEED", seed)]);
        }
        variables
    }
}

/// Builds the stages, runs their tests, and prints the time of each stage and the counts. A stage that fails does not
/// stop the others.
pub fn run(args: &Args) -> Result<(), Failure> {
    let start = Instant::now();
    let capacity = Capacity::of_machine()?;
    let stages: Vec<&Stage> = STAGES.iter().filter(|stage| args.includes(stage)).collect();
    needs::announce_and_install(&stages.iter().flat_map(|stage| stage.needs).chain([&needs::PLUGIN]).collect())?;
    if !args.verbose && !args.long && stages.iter().all(|stage| stage.set == Set::Default) {
        progress::set_brief();
    }
    let built = Built::set_up(args.plan())?;
    for (name, value) in args.variables(built.seed()) {
        // SAFETY: no other thread of xtask runs C code. Rust code uses `std::env`, which locks.
        #[expect(unsafe_code)]
        unsafe {
            std::env::set_var(name, value.to_string())
        };
    }
    let mut counts = jobs::sum_up(build_and_test(&stages, &built, capacity)?, start);
    if args.strict {
        allowed_skips::enforce(&mut counts);
    }
    if progress::is_brief() {
        println!("{} has a line for each test.", progress::log().display());
    }
    println!("{} s to build and test. `cargo xtask test --help` lists all stages.", start.elapsed().as_secs());
    counts.close()
}

/// Runs all builds, then the checks that compile, and then the tests. So no test shares the machine with a compiler of
/// this run.
fn build_and_test(stages: &[&Stage], built: &Built, capacity: Capacity) -> Result<Vec<Done>, Failure> {
    let (sender, receiver) = mpsc::channel();
    let mut builds = Vec::new();
    let mut checks = Vec::new();
    for (place, stage) in stages.iter().enumerate() {
        let sender = &sender;
        match stage.work {
            Work::Check(check) => checks.push(Job::new(stage.name, move || check(built))),
            Work::Tests(build) => builds.push(Job::new("builds", move || match build(built) {
                Ok(jobs) if jobs.is_empty() => Ok(Counts::failure(format!("the stage {} has no tests", stage.name))),
                Ok(jobs) => sender.send((place, jobs)).map(|()| Counts::default()).map_err(|_| Failure::Interrupted),
                Err(_) if interrupt::is_pending() => Err(Failure::Interrupted),
                Err(why) => Ok(Counts::failure(format!("build for {}: {why}", stage.name))),
            })),
        }
    }
    let mut done = jobs::run_all(builds, Capacity::of_jobs(usize::MAX))?;
    done.extend(jobs::run_all(checks, Capacity::of_jobs(2))?);
    // The order of the tests does not depend on which build has ended first.
    let by_stage: BTreeMap<usize, Vec<Job<'_>>> = receiver.try_iter().collect();
    let tests = by_stage.into_iter().flat_map(|(place, jobs)| jobs::of_stage(stages[place].name, jobs));
    done.extend(jobs::run_all(tests.collect(), capacity)?);
    Ok(done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn chosen(line: &str) -> Result<Vec<&'static str>, clap::Error> {
        let args = Line::try_parse_from(line.split(' '))?.args;
        Ok(STAGES.iter().filter(|stage| args.includes(stage)).map(|stage| stage.name).collect())
    }

    #[test]
    fn flags_and_names_choose_stages() -> Result<(), clap::Error> {
        assert_eq!(chosen("test --quick")?, ["rust", "cases", "capi", "demo"]);
        assert_eq!(chosen("test --quick --ros-only")?, ["cases", "capi", "demo"]);
        assert_eq!(chosen("test rclcpp doc")?, ["doc", "rclcpp"]);
        assert_eq!(chosen("test")?, chosen("test --quick")?);
        assert_eq!(chosen("test --all")?, [chosen("test")?, chosen("test --others")?].concat());
        assert!(chosen("test --long")?.contains(&"asan") && !chosen("test --all")?.contains(&"asan"));
        assert!(chosen("test --long")?.contains(&"scale") && !chosen("test --long")?.contains(&"clippy"));
        assert!(chosen("test misspelled").is_err() && chosen("test --quick scale").is_err());
        Ok(())
    }

    #[test]
    fn only_a_run_that_needs_them_builds_zenoh_and_optimized_programs() -> Result<(), clap::Error> {
        let plan = |line: &str| Line::try_parse_from(line.split(' ')).map(|line| line.args.plan());
        let quick =
            Plan { size: Size::Short, packages: Packages::WithoutExtras, is_optimized: false, has_desktop: false };
        assert_eq!(plan("test")?, quick);
        assert_eq!(
            plan("test --gate")?,
            Plan { size: Size::Sample, packages: Packages::All, has_desktop: true, ..quick }
        );
        assert_eq!(
            plan("test --all")?,
            Plan { packages: Packages::All, is_optimized: true, has_desktop: true, ..quick }
        );
        assert!(chosen("test --gate")?.starts_with(&chosen("test")?));
        Ok(())
    }

    #[test]
    fn ci_runs_every_stage_and_allows_only_the_listed_skips() -> Result<(), clap::Error> {
        let scripts = [
            include_str!("../../.ci/run"),
            include_str!("../../.ci/full"),
            include_str!("../../.github/workflows/ci.yml"),
            include_str!("../../.github/workflows/system.yml"),
        ];
        let mut stages = Vec::new();
        for line in scripts.iter().flat_map(|script| script.lines()) {
            let command = line.split_once("cargo xtask ").filter(|_| !line.trim().starts_with('#'));
            if let Some((_, line)) = command.filter(|(_, line)| line.starts_with("test ")) {
                assert!(line.contains("--strict"), "{line}");
                stages.extend(chosen(line)?);
            }
        }
        for stage in STAGES {
            assert!(stages.contains(&stage.name), "{}", stage.name);
        }
        Ok(())
    }
}
