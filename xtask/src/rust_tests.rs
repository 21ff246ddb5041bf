//! The Rust tests of the workspace. `cargo test` would run their programs one after the other, so each is a job here.

use crate::counts::Counts;
use crate::jobs::Job;
use crate::logged::{self, Ended};
use crate::prefix::Prefix;
use crate::run::{self, Failure};
use crate::{counting, paths, plugin, storm};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The programs that other stages start. They are built together with the tests, so that no crate is compiled twice.
const PROGRAMS: [&str; 3] = ["--bin=containers", "--bin=scale", "--bin=load_node"];

/// The time limit of a whole test program. Each test has a shorter limit.
const LIMIT: Duration = Duration::from_secs(1200);

/// How many tests of one program run at a time. Most of them wait for other threads and processes.
const THREADS: &str = "--test-threads=6";

/// A program with tests.
#[derive(Debug, PartialEq)]
pub struct TestProgram {
    /// The folder of its package and the name of its target, such as `rmw/topics`.
    pub name: String,
    pub path: PathBuf,
    pub package: PathBuf,
}

/// Builds all tests and the [`PROGRAMS`].
pub fn build(prefix: &Prefix) -> Result<Vec<TestProgram>, Failure> {
    let mut cargo = cargo("build", prefix)?;
    cargo.arg("--tests").args(PROGRAMS);
    built_by(cargo)
}

/// Runs a `cargo build`, and returns the programs with tests that it has built.
pub fn built_by(mut cargo: Command) -> Result<Vec<TestProgram>, Failure> {
    cargo.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit());
    let built = cargo.output().map_err(|source| Failure::Start { what: run::shown(&cargo), source })?;
    if !built.status.success() {
        return Err(Failure::Status { what: run::shown(&cargo), status: built.status });
    }
    let mut programs: Vec<_> = String::from_utf8_lossy(&built.stdout).lines().filter_map(TestProgram::parse).collect();
    programs.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(programs)
}

/// A job for each program, and one for the examples in the documentation.
pub fn jobs(prefix: &Prefix, programs: &[TestProgram]) -> Result<Vec<Job<'static>>, Failure> {
    let mut commands = Vec::new();
    for TestProgram { name, path, package } in programs {
        let mut command = Command::new(path);
        command.current_dir(package).env_remove("LD_PRELOAD").args([THREADS, "--show-output"]);
        plugin::with_prefix(&mut command, prefix)?;
        commands.push((name.clone(), command));
    }
    let mut examples = cargo("test", prefix)?;
    examples.args(["--doc", "--no-fail-fast", "--", "--show-output"]);
    commands.push(("documentation".into(), examples));
    Ok(commands.into_iter().map(|(name, command)| Job::new("Rust tests", move || run(&name, command))).collect())
}

fn cargo(verb: &str, prefix: &Prefix) -> Result<Command, Failure> {
    let mut cargo = run::cargo();
    cargo.args([verb, "--workspace", "--features", storm::FEATURES]).stdin(Stdio::null());
    plugin::with_prefix(&mut cargo, prefix)?;
    Ok(cargo)
}

fn run(name: &str, command: Command) -> Result<Counts, Failure> {
    let log = paths::target().join("rust-tests").join(format!("{name}.log"));
    Ok(report(name, &logged::run(command, LIMIT, &log)?, &log))
}

/// Prints a line for a program, and counts its tests. If it fails without a failed test, that counts as one failure.
pub fn report(name: &str, ended: &Ended, log: &Path) -> Counts {
    let Ended { code, seconds, output } = ended;
    let (mut counts, skipped) = counting::count(output);
    for (test, why) in skipped {
        counts += Counts::skip(&format!("{name} {test}"), &why);
    }
    let (timed, log) = (format!("{seconds:5.1} s  {name}"), log.display());
    match (code, counts.failed) {
        (Some(0), 0) if counting::is_complete(output) => println!("ok   {timed}: {} tests", counts.passed),
        (_, 0) => counts += ended.failure(format!("{timed}: the program has died (log: {log})")),
        (_, failed) => println!("FAIL {timed}: {failed} of {} tests (log: {log})", failed + counts.passed),
    }
    counts
}

impl TestProgram {
    /// The program that a line of cargo's JSON names, if it has tests.
    fn parse(line: &str) -> Option<TestProgram> {
        let message: Value =
            serde_json::from_str(line).ok().filter(|message: &Value| message["profile"]["test"] == true)?;
        let path = PathBuf::from(message["executable"].as_str()?);
        let package = PathBuf::from(message["manifest_path"].as_str()?).parent()?.to_owned();
        let folder = package.strip_prefix(paths::workspace()).unwrap_or(&package).display();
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
