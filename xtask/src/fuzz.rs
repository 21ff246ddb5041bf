//! `cargo xtask fuzz`: runs the targets of tests/fuzz. With g++, libFuzzer guides them, with the address
//! sanitizer. Without one, they run on random mutations.
//!
//! The default tests run each target briefly, also on the inputs that you save in `tests/fuzz/regressions/<target>`.

use crate::paths;
use crate::run::{self, Failure, at};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Instant;

const TARGETS: [&str; 7] = ["ring", "cdr", "filter", "graph", "talk", "share", "files"];

/// The compiler flags, the same as those of cargo-fuzz: coverage counters for libFuzzer, and the address sanitizer.
const GUIDED_FLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares -Zsanitizer=address -Ccodegen-units=1";

/// What to fuzz, and for how long.
#[derive(clap::Args)]
pub struct Args {
    /// How many minutes to run each target
    #[arg(long, default_value_t = 1.0)]
    minutes: f64,
    /// Run only this target: ring, cdr, filter, graph, talk, share or files (default: all)
    #[arg(long)]
    target: Option<String>,
    /// The seed of the mutations. The same seed gives the same mutations (with libFuzzer, only from the same corpus)
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Use random mutations, even if libFuzzer can be built
    #[arg(long)]
    seeded: bool,
}

/// The program that runs a target.
enum Engine {
    Guided(PathBuf),
    Seeded(PathBuf),
}

/// How a target ended.
struct Outcome {
    runs: u64,
    seconds: f64,
    /// The coverage and the size of the corpus, if the engine reports them.
    coverage: String,
    /// The file with the input that caused a failure.
    found: Option<PathBuf>,
}

pub fn run(args: &Args) -> Result<(), Failure> {
    let chosen: Vec<_> = TARGETS.into_iter().filter(|name| args.target.as_deref().is_none_or(|t| t == *name)).collect();
    if chosen.is_empty() {
        let asked = args.target.as_deref().unwrap_or_default();
        return Err(Failure::Advice(format!("there is no target '{asked}'; the targets are {}", TARGETS.join(", "))));
    }
    let engine = engine(args.seeded)?;
    println!("{}", engine.described());
    let (mut runs, mut found) = (0, Vec::new());
    for target in chosen {
        let outcome = engine.fuzz(target, args)?;
        let rate = outcome.runs as f64 / outcome.seconds.max(0.001);
        let verdict = if outcome.found.is_some() { "1 crash" } else { "0 crashes" };
        println!("{target:8} {:>12} runs {rate:>10.0}/s  {}  {verdict}", outcome.runs, outcome.coverage);
        runs += outcome.runs;
        found.extend(outcome.found.map(|input| (target, input)));
    }
    println!("{:8} {runs:>12} runs", "all");
    match found.first() {
        None => Ok(()),
        Some((target, input)) => Err(Failure::Advice(format!(
            "{target} has found something: {} (the report is in the log next to it). Copy the input to \
             tests/fuzz/regressions/{target}/<what it is>, where the normal tests run it, too, and fix the cause",
            input.display()
        ))),
    }
}

/// Builds the best engine that this machine supports.
fn engine(seeded: bool) -> Result<Engine, Failure> {
    if !seeded {
        match build_guided() {
            Ok(program) => return Ok(Engine::Guided(program)),
            Err(why) => {
                println!("libFuzzer cannot be used ({why}); it needs g++")
            }
        }
    }
    let mut cargo = run::cargo();
    build(&mut cargo, "seeded", &[])?;
    Ok(Engine::Seeded(paths::output(&home()).join("release/seeded")))
}

fn build_guided() -> Result<PathBuf, Failure> {
    let (mut cargo, host) = run::unstable_cargo(GUIDED_FLAGS)?;
    build(&mut cargo, "guided", &["--features", "libfuzzer", "--target", &host])?;
    Ok(home().join(host).join("release").join("guided"))
}

/// Builds with optimization, but with the checks of a debug build: an overflow panics.
fn build(cargo: &mut Command, program: &str, more: &[&str]) -> Result<(), Failure> {
    cargo.args(["build", "--release", "--package", "shoal-fuzz", "--bin", program, "--target-dir"]).arg(home());
    cargo.env("CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS", "true").env("CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS", "true");
    run::run(cargo.args(more))
}

fn home() -> PathBuf {
    paths::target().join("fuzz")
}

impl Engine {
    fn described(&self) -> &'static str {
        match self {
            Engine::Guided(_) => "engine: libFuzzer, guided by coverage, with the address sanitizer",
            Engine::Seeded(_) => "engine: mutations from a seed, with debug assertions and overflow checks",
        }
    }

    fn fuzz(&self, target: &str, args: &Args) -> Result<Outcome, Failure> {
        let dir = home().join("work").join(target);
        at(&dir, std::fs::create_dir_all(dir.join("corpus")))?;
        let log = dir.join("log");
        let seconds = (args.minutes * 60.0).ceil().max(1.0) as u64;
        let (mut command, last) = match self {
            Engine::Guided(program) => (guided(program, target, &dir, seconds, args.seed), None),
            Engine::Seeded(program) => (seeded(program, target, &dir, seconds, args.seed), Some(dir.join("last"))),
        };
        let begun = Instant::now();
        let status = logged(&mut command, &log)?;
        let output = at(&log, std::fs::read(&log))?;
        let output = String::from_utf8_lossy(&output);
        let found = if status.success() { None } else { Some(last.or_else(|| artifact(&output)).unwrap_or(log)) };
        let runs = runs(&output).unwrap_or(0);
        Ok(Outcome { runs, seconds: begun.elapsed().as_secs_f64(), coverage: coverage(&output), found })
    }
}

fn guided(program: &Path, target: &str, dir: &Path, seconds: u64, seed: u64) -> Command {
    let mut command = Command::new(program);
    command.env("SHOAL_FUZZ_TARGET", target).env("SHOAL_FUZZ_SEEDS", dir.join("corpus"));
    // The targets keep some memory for the lifetime of the process. That is not a leak, so turn leak detection off.
    command.env("ASAN_OPTIONS", "detect_leaks=0:abort_on_error=1");
    command.arg(dir.join("corpus")).arg(format!("-artifact_prefix={}/", dir.display()));
    command.arg(format!("-max_total_time={seconds}")).arg(format!("-seed={seed}"));
    command.args(["-max_len=512", "-timeout=300", "-rss_limit_mb=4096", "-print_final_stats=1"]);
    command
}

fn seeded(program: &Path, target: &str, dir: &Path, seconds: u64, seed: u64) -> Command {
    let mut command = Command::new(program);
    command.args([target, "--seconds", &seconds.to_string(), "--seed", &seed.to_string()]);
    command.arg("--last").arg(dir.join("last"));
    command
}

/// Runs a command with its output in a file.
fn logged(command: &mut Command, log: &Path) -> Result<ExitStatus, Failure> {
    let file = at(log, File::create(log))?;
    let copy = at(log, file.try_clone())?;
    // The shell may preload the plugin into all programs.
    let status = command.env_remove("LD_PRELOAD").stdin(Stdio::null()).stdout(file).stderr(copy).status();
    status.map_err(|source| Failure::Start { what: run::command_line(command), source })
}

/// The number of runs, from the last line in which an engine reports it.
fn runs(output: &str) -> Option<u64> {
    let of_line = |line: &str| {
        let by_libfuzzer = line.strip_prefix("stat::number_of_executed_units:");
        by_libfuzzer.or_else(|| line.strip_suffix(" runs"))?.trim().parse().ok()
    };
    output.lines().rev().find_map(of_line)
}

/// The coverage, from libFuzzer's last line with a text like `cov: 1021 ft: 4711 corp: 353/20Kb`.
fn coverage(output: &str) -> String {
    let words = output.lines().rev().find_map(|line| line.split_once(" cov: ").map(|(_, rest)| rest.split(' ')));
    let mut words = words.into_iter().flatten().filter(|word| !word.is_empty());
    let mut next = || words.next().unwrap_or("-");
    match (next(), next(), next(), next(), next()) {
        (edges, "ft:", _, "corp:", corpus) => format!("{edges:>5} edges, corpus {corpus:>12}"),
        _ => String::from("no coverage"),
    }
}

/// The file to which libFuzzer wrote the failing input.
fn artifact(output: &str) -> Option<PathBuf> {
    output.lines().rev().find_map(|line| line.split_once("Test unit written to ")).map(|(_, path)| path.trim().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "#4096\tpulse  cov: 1021 ft: 4711 corp: 353/20Kb lim: 43 exec/s: 2048 rss: 51Mb\n\
        artifact_prefix='/w/'; Test unit written to /w/crash-0a\nstat::number_of_executed_units: 5012\n";

    #[test]
    fn reads_what_the_engines_say() {
        assert_eq!((runs(OUTPUT), runs("12 runs\n"), runs("nothing")), (Some(5012), Some(12), None));
        assert_eq!(coverage(OUTPUT), " 1021 edges, corpus     353/20Kb");
        assert_eq!(coverage("12 runs"), "no coverage");
        assert_eq!(artifact(OUTPUT), Some("/w/crash-0a".into()));
    }
}
