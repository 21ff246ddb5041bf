//! The Rust tests of the workspace, program by program, under the test harness that comes with Rust.

use crate::counts::{Counts, Skip};
use crate::desktop::User;
use crate::jobs::{Capacity, Job, cores};
use crate::logged::{self, Ended};
use crate::prefix::Prefix;
use crate::run::Failure;
use crate::test_build::{EXTRAS, Packages, with_ros};
use crate::{counting, paths, progress};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The time limit of a whole test program. Each test has a shorter limit.
const TIMEOUT: Duration = Duration::from_mins(20);

/// The stage with the tests of all packages except the [`EXTRAS`].
pub const DEFAULT_STAGE: &str = "rust";

/// A program with tests.
#[derive(Debug, PartialEq)]
pub struct TestProgram {
    /// The folder of its package and the name of its target, such as `rmw/topics`.
    pub name: String,
    pub path: PathBuf,
    pub package: PathBuf,
}

/// Builds the tests of these packages.
pub fn build(prefix: &Prefix, packages: Packages) -> Result<Vec<TestProgram>, Failure> {
    built_by(packages.cargo(&["build", "--tests"], prefix)?)
}

/// Runs a `cargo build`, and returns the programs with tests that it has built.
pub fn built_by(mut cargo: Command) -> Result<Vec<TestProgram>, Failure> {
    let built = progress::run_cargo("building the Rust tests", cargo.arg("--message-format=json-render-diagnostics"))?;
    let mut programs: Vec<_> = built.lines().filter_map(TestProgram::parse).collect();
    programs.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(programs)
}

/// The jobs for those of the `programs` that belong to a stage.
pub fn jobs<'a>(
    prefix: &'a Prefix,
    stage: &str,
    programs: &'a [TestProgram],
    user: &User,
) -> Result<Vec<Job<'a>>, Failure> {
    let threads = Capacity::of_machine()?.test_threads();
    if !shoal_test_support::has_ample_shared_memory() {
        let folder = std::env::temp_dir();
        progress::notice(&format!("/dev/shm has less than 1 GiB, so the Rust tests map files in {}", folder.display()));
    }
    let mut jobs = Vec::new();
    for program in programs.iter().filter(|program| program.stage() == stage) {
        let user = user.clone();
        let command = move |only: &[Skip]| program.command(prefix, threads, only);
        let tests = move || user.test_selectively(command, |command, suffix| run(&program.name, suffix, command));
        // A program waits for its slowest test, and so keeps about half of the cores busy.
        jobs.push(Job::new(stage, tests).cores(cores() as f64 / 2.0));
    }
    Ok(jobs)
}

/// Compiles and runs the examples in the documentation.
pub fn run_examples(prefix: &Prefix, packages: Packages) -> Result<Counts, Failure> {
    let mut examples = packages.cargo(&["test", "--doc", "--no-fail-fast"], prefix)?;
    examples.args(["--", "--show-output"]);
    run("documentation", "", examples)
}

/// `suffix` keeps the logs of one program apart, if some of its tests run again with more rights.
fn run(name: &str, suffix: &str, command: Command) -> Result<Counts, Failure> {
    let log = paths::target().join("rust-tests").join(format!("{name}{suffix}.log"));
    Ok(report(name, &logged::run(command, TIMEOUT, &log)?, &log))
}

/// Prints a line for a program, and counts its tests. If it fails without a failed test, that counts as one failure.
pub fn report(name: &str, ended: &Ended, log: &Path) -> Counts {
    let Ended { code, output, .. } = ended;
    let (mut counts, skipped) = counting::count(output);
    counts.record_expected_failures(output);
    for (test, why) in skipped {
        counts += Counts::skip(&format!("{name} {test}"), &why);
    }
    let (timed, log) = (format!("{}  {name}", ended.times()), log.display());
    match (code, counts.failed) {
        (Some(0), 0) if counting::is_complete(output) => {
            progress::detail(&format!("ok   {timed}: {} tests", counts.passed))
        }
        (_, 0) => counts += ended.failure(format!("{timed}: the program has died (log: {log})")),
        (_, failed) => {
            progress::notice(&format!("FAIL {timed}: {failed} of {} tests (log: {log})", failed + counts.passed))
        }
    }
    counts
}

impl TestProgram {
    /// The command that runs the tests in `only`, or all tests if that is empty.
    fn command(&self, prefix: &Prefix, threads: usize, only: &[Skip]) -> Result<Command, Failure> {
        let mut command = Command::new(&self.path);
        command.current_dir(&self.package).env_remove("LD_PRELOAD");
        // A test reports its skip in its captured output.
        command.env_remove("RUST_TEST_NOCAPTURE");
        command.args([&format!("--test-threads={threads}"), "--show-output", "--exact"]);
        command.args(only.iter().filter_map(|skip| skip.test.rsplit(' ').next()));
        with_ros(&mut command, prefix)?;
        Ok(command)
    }

    fn stage(&self) -> &'static str {
        let extra = EXTRAS.iter().find(|extra| self.package == paths::workspace().join(extra.folder));
        extra.map_or(DEFAULT_STAGE, |extra| extra.stage)
    }

    /// The program that a line of cargo's JSON names, if it has tests.
    fn parse(line: &str) -> Option<TestProgram> {
        let message: Value =
            serde_json::from_str(line).ok().filter(|message: &Value| message["profile"]["test"] == true)?;
        let path = PathBuf::from(message["executable"].as_str()?);
        let package = PathBuf::from(message["manifest_path"].as_str()?).parent()?.to_owned();
        let folder = package.trim_prefix(paths::workspace()).display();
        let target = message["target"]["name"].as_str()?;
        let name = match message["target"]["kind"][0].as_str()? {
            "test" => format!("{folder}/{target}"),
            "bin" => format!("{folder}/bin-{target}"),
            _ => format!("{folder}/lib"),
        };
        Some(TestProgram { name, path, package })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_programs_with_tests_are_run_and_each_has_a_name_of_its_own() {
        let package = paths::workspace().join("cli");
        let built = |kind: &str, test: bool| {
            let message = json!({
                "manifest_path": package.join("Cargo.toml"), "executable": "/built",
                "target": {"name": "shoal", "kind": [kind]}, "profile": {"test": test},
            });
            TestProgram::parse(&message.to_string())
        };
        let name = "cli/shoal".into();
        assert_eq!(built("test", true), Some(TestProgram { name, path: "/built".into(), package: package.clone() }));
        assert_eq!(built("bin", true).expect("its unit tests").name, "cli/bin-shoal");
        assert_eq!(built("bin", false), None);
    }
}
