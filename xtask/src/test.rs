//! `cargo xtask test`: chooses stages, builds them, and runs their tests.

use crate::built::Built;
use crate::counts::Counts;
use crate::jobs::{self, Capacity, Job};
use crate::run::{self, Failure};
use crate::stages::{Set, Stage, Work, STAGES};
use crate::{allowed_skips, needs};
use clap::builder::PossibleValuesParser;
use std::process::Command;
use std::sync::mpsc::{self, Sender};
use std::time::Instant;

/// Which stages to run.
#[derive(clap::Args)]
pub struct Choice {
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
    /// Run all stages of .ci/run: also bridges, containers, packages, older releases, loom and the linters
    #[arg(long)]
    all: bool,
    /// Run the stages of --all except the default ones
    #[arg(long, conflicts_with = "all")]
    others: bool,
    /// Run all tests at full size with release builds of the bridges, and fail if a scene misses its target. Takes hours
    #[arg(long)]
    long: bool,
    /// Fail if a test is skipped that .ci/allowed-skips.txt does not list, as .ci/run does
    #[arg(long)]
    strict: bool,
}

impl Choice {
    fn includes(&self, stage: &Stage) -> bool {
        if !self.stages.is_empty() {
            return self.stages.iter().any(|name| name == stage.name);
        }
        if self.ros_only && (stage.name == "zenoh" || stage.needs.contains(&needs::RUST_TESTS)) {
            return false;
        }
        match stage.set {
            Set::Default => !self.others,
            Set::Tests => self.all || self.others || self.long,
            Set::Checks => self.all || self.others,
            Set::Long => self.long,
            Set::Named => false,
        }
    }
}

/// Builds the stages, runs their tests, and prints the time of each stage and the counts. A stage that fails does not
/// stop the others.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let start = Instant::now();
    let capacity = Capacity::of_machine()?;
    let (stages, left_out): (Vec<&Stage>, Vec<&Stage>) = STAGES.iter().partition(|stage| choice.includes(stage));
    needs::announce_and_install(&stages.iter().flat_map(|stage| stage.needs).chain([&needs::PLUGIN]).collect())?;
    let built = Built::set_up(choice.long)?;
    let mut counts = build_and_test(stages, &built, capacity)?;
    if choice.stages.is_empty() {
        println!("stages left out: {}", left_out.iter().map(|stage| stage.name).collect::<Vec<_>>().join(", "));
        println!("`cargo xtask test --help` shows how to run them, and CONTRIBUTING.md what they check");
    }
    allowed_skips::enforce(&mut counts, choice.strict);
    println!("{} s to build and test", start.elapsed().as_secs());
    counts.close()
}

/// The default stages are built first. The other stages take much longer to build, so they do that in the CPU time that
/// the tests leave.
fn build_and_test(stages: Vec<&'static Stage>, built: &Built, capacity: Capacity) -> Result<Counts, Failure> {
    let (first, later): (Vec<&Stage>, Vec<&Stage>) = stages.into_iter().partition(|stage| stage.set == Set::Default);
    let (tests, ready) = mpsc::channel();
    let mut counts = build_all(&first, built, &tests)?;
    std::thread::scope(|scope| {
        let builds = scope.spawn(move || {
            lower_priority();
            // The checks come last, because no test waits for them.
            let (checks, later): (Vec<_>, Vec<_>) =
                later.iter().partition(|stage| matches!(stage.work, Work::Check(_)));
            let mut counts = build_all(&later, built, &tests)?;
            counts += build_all(&checks, built, &tests)?;
            Ok(counts)
        });
        counts += jobs::run_as_built(&ready, capacity)?;
        counts += builds.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        Ok(counts)
    })
}

/// Lowers the CPU priority of this thread, and of the threads and processes that it starts from now on.
fn lower_priority() {
    let mut renice = Command::new("renice");
    renice.env_remove("LD_PRELOAD").args(["15", "-p", &nix::unistd::gettid().to_string()]);
    // If this fails, the builds only slow the tests down.
    let _ = run::output(&mut renice);
}

fn build_all<'a>(stages: &[&Stage], built: &'a Built, tests: &Sender<Vec<Job<'a>>>) -> Result<Counts, Failure> {
    let builds = stages.iter().map(|stage| match stage.work {
        Work::Check(check) => Job::new(stage.name, move || built.in_turn(|| check(built))),
        Work::Tests(build) => Job::new(format!("build for {}", stage.name), move || {
            let jobs: Vec<Job> = build(built)?.into_iter().map(|job| job.in_stage(stage.name)).collect();
            if jobs.is_empty() {
                return Err(Failure::Advice("the stage has no tests".into()));
            }
            tests.send(jobs).map_err(|_| Failure::Interrupted)?;
            Ok(Counts::default())
        }),
    });
    jobs::run_at_once(builds.collect())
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
        assert_eq!(chosen("test")?, chosen("test --quick")?);
        assert_eq!(chosen("test --all")?, [chosen("test")?, chosen("test --others")?].concat());
        assert!(chosen("test --long")?.contains(&"asan") && !chosen("test --all")?.contains(&"asan"));
        assert!(chosen("test --long")?.contains(&"mixed") && !chosen("test --long")?.contains(&"clippy"));
        assert!(chosen("test misspelled").is_err() && chosen("test --quick mixed").is_err());
        Ok(())
    }

    #[test]
    fn ci_runs_every_stage_and_allows_only_the_listed_skips() -> Result<(), clap::Error> {
        let scripts = [include_str!("../../.ci/run"), include_str!("../../.github/workflows/ci.yml")];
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
