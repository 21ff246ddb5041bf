//! `cargo xtask test`: chooses stages, builds them, and runs their tests.

use crate::allowed_skips;
use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::{self, Job};
use crate::run::Failure;
use crate::stages::{Set, Stage, Work, NEED_RUST_TESTS, STAGES};
use clap::builder::PossibleValuesParser;
use std::time::Instant;

/// Which stages to run.
#[derive(clap::Args)]
pub struct Choice {
    /// Run only these stages (default: all tests)
    #[arg(value_name = "STAGE", value_parser = PossibleValuesParser::new(STAGES.iter().map(|stage| stage.name)))]
    #[arg(conflicts_with_all = ["quick", "all", "ros_only"])]
    stages: Vec<String>,
    /// Leave out the Rust tests
    #[arg(long)]
    ros_only: bool,
    /// The check before a commit: leave out the stages that are slow by nature, and the second distribution
    #[arg(long)]
    quick: bool,
    /// Also run the checks of the source code, the loom models and valgrind, as .ci/run does
    #[arg(long, conflicts_with = "quick")]
    all: bool,
    /// Fail if a test is skipped that .ci/allowed-skips.txt does not list, as .ci/run does
    #[arg(long)]
    strict: bool,
}

impl Choice {
    fn includes(&self, stage: &Stage) -> bool {
        if !self.stages.is_empty() {
            return self.stages.iter().any(|name| name == stage.name);
        }
        if self.ros_only && NEED_RUST_TESTS.contains(&stage.name) {
            return false;
        }
        match stage.set {
            Set::Quick => true,
            Set::Tests => !self.quick,
            Set::All => self.all,
            Set::Named => false,
        }
    }
}

/// Builds the stages, runs their tests several at a time, and prints the time of each stage and the counts. A stage
/// that fails does not stop the others.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let start = Instant::now();
    let built = Built::set_up(choice.ros_only)?;
    let (stages, left_out): (Vec<&Stage>, Vec<&Stage>) = STAGES.iter().partition(|stage| choice.includes(stage));
    let mut tests: Vec<Vec<Job>> = stages.iter().map(|_| Vec::new()).collect();
    let builds =
        stages.iter().zip(&mut tests).map(|(stage, tests)| Job::new(stage.name, || build(stage, &built, tests)));
    let mut counts = jobs::run_at_once(builds.collect())?;
    let build_time = start.elapsed();
    counts += jobs::run(tests.into_iter().flatten().collect())?;
    println!("{} s to build and check, {} s to test", build_time.as_secs(), (start.elapsed() - build_time).as_secs());
    if choice.stages.is_empty() {
        println!("stages left out: {}", left_out.iter().map(|stage| stage.name).collect::<Vec<_>>().join(", "));
    }
    allowed_skips::enforce(&mut counts, choice.strict);
    counts.close()
}

/// Runs a stage that is a check, or builds a stage and adds its jobs to `tests`.
fn build<'a>(stage: &Stage, built: &'a Built, tests: &mut Vec<Job<'a>>) -> Result<Counts, Failure> {
    match stage.work {
        Work::Check(check) => built.in_turn(|| check(built)),
        Work::Tests(jobs) => {
            tests.extend(jobs(built)?.into_iter().map(|job| job.in_stage(stage.name)));
            if tests.is_empty() {
                return Err(Failure::Advice("the stage has no tests".into()));
            }
            Ok(Counts::default())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        choice: Choice,
    }

    fn chosen(line: &str) -> Result<Vec<&'static str>, clap::Error> {
        let choice = Line::try_parse_from(line.split(' '))?.choice;
        Ok(STAGES.iter().filter(|stage| choice.includes(stage)).map(|stage| stage.name).collect())
    }

    #[test]
    fn flags_and_names_choose_stages() -> Result<(), clap::Error> {
        assert_eq!(chosen("test --quick")?, ["rust", "cases", "capi", "demo"]);
        assert_eq!(chosen("test --quick --ros-only")?, ["cases", "capi", "demo"]);
        assert_eq!(chosen("test rclcpp doc")?, ["doc", "rclcpp"]);
        assert!(chosen("test")?.contains(&"mixed") && !chosen("test")?.contains(&"loom"));
        assert!(chosen("test misspelled").is_err() && chosen("test --quick mixed").is_err());
        Ok(())
    }

    #[test]
    fn ci_runs_every_stage_and_allows_only_the_listed_skips() -> Result<(), clap::Error> {
        let scripts = [include_str!("../../.ci/run"), include_str!("../../.github/workflows/ci.yml")];
        let mut stages = Vec::new();
        for line in scripts.iter().flat_map(|script| script.lines()) {
            if let Some(line) = line.trim().strip_prefix("cargo xtask ").filter(|line| line.starts_with("test ")) {
                assert!(line.contains("--strict"), "{line}");
                for stage in chosen(line)? {
                    if !stages.contains(&stage) {
                        stages.push(stage);
                    }
                }
            }
        }
        assert_eq!(stages, STAGES.iter().map(|stage| stage.name).collect::<Vec<_>>());
        Ok(())
    }
}
