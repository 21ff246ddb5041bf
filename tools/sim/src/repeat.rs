//! Runs a command again, and reports what has differed: for `--check`, and before a failure is reported.
//!
//! The following sources of differences cause no warning. `--check` finds them only if they differ between its two
//! runs:
//!
//! - PIDs, port numbers that the kernel chooses, inode numbers, file times, `getrusage` and `times`;
//! - files that something else changes, among them most of `/proc` and `/sys`, and Python's cache of compiled modules;
//! - a GPU or another device that is used only through `ioctl`;
//! - datagrams that an unconnected socket gets from the outside by `readv`, and an outside peer that stays silent while
//!   the run listens for it;
//! - addresses from `malloc`, from a program's own allocator or from a sanitizer, Python's `id` and the hashes of
//!   Python's bound methods, all of which change with environment variables and paths;
//! - the CPU's random numbers;
//! - the cycle counter, but only on arm64, in Go programs or under a sanitizer;
//! - the CPU's instruction set: numpy, OpenBLAS and Mesa round differently with AVX-512, for example.

use crate::error::{Context, Error};
use crate::folders::{OUTPUT_FILE, TRACE_FILE};
use crate::outcome::Reason;
use crate::plan::{Plan, Purpose};
use crate::run::Runner;
use crate::symptom::Baseline;
use crate::terminal::print;
use crate::trial::Trial;
use std::collections::VecDeque;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The search for changed files ends after this many entries.
const MAX_ENTRIES: usize = 200_000;
const MAX_NAMED_FILES: usize = 5;

/// `--check`. Returns the command's status if the runs are equal, and 1 if they are not.
pub fn check(runner: &Runner) -> Result<u8, Error> {
    let run = |is_shown| {
        runner.run(Plan::of_options(runner.options, Purpose::Check { is_shown })).inspect(|trial| print(&trial.outcome))
    };
    let mut first = run(true)?;
    if first.outcome.reason == Reason::Interrupt {
        return Ok(first.outcome.status.max(1));
    }
    let changed = changed_files_since(first.folders.created);
    let mut second = run(false)?;
    let differences = differences(&first, &second)?;
    if !differences.is_empty() {
        print(report(&differences, [&mut first, &mut second], changed));
        return Ok(1);
    }
    if let Some(cause) = first.outcome.uncontrolled.iter().chain(&second.outcome.uncontrolled).next() {
        print(format_args!("the two runs were equal, but the next one may differ: {cause}"));
        return Ok(1);
    }
    first.folders.keep_results();
    print("the two runs have the same schedule, output and status");
    Ok(first.outcome.status)
}

/// Runs the command line of a failure while no other run is under way. Returns that run if it fails in the same way,
/// and otherwise a report of the differences, which names the files that were changed since `start`.
pub fn alone(
    runner: &Runner,
    command_line: &str,
    first: &mut Trial,
    baseline: &Baseline,
    start: Option<SystemTime>,
) -> Result<Result<Trial, String>, Error> {
    let options = runner.options.parse_own(command_line)?;
    let purpose = if first.plan.purpose == Purpose::Shrink { Purpose::Shrink } else { Purpose::Alone };
    let plan = Plan { deadline: first.plan.deadline, ..Plan::of_options(&options, purpose) };
    let mut second = Runner::new(&options, runner.host)?.run(plan)?;
    if second.outcome.reason == Reason::Interrupt {
        return Ok(Err(format!("has failed, and its repetition was interrupted: {command_line}")));
    }
    let [one, other] = [&*first, &second].map(|trial| (trial.outcome.schedule, trial.outcome.status));
    if one == other || baseline.symptom_of(&first.digest()) == baseline.symptom_of(&second.digest()) {
        return Ok(Ok(second));
    }
    let report = report(&differences(first, &second)?, [first, &mut second], changed_files_since(start));
    Ok(Err(format!("has failed, but DID NOT REPEAT alone as: {command_line}\n  {report}")))
}

/// Keeps the files of both runs, and describes their differences and any known cause.
fn report(differences: &[String], [first, second]: [&mut Trial; 2], changed: Option<String>) -> String {
    first.folders.keep();
    second.folders.keep();
    let mut text = differences.join("\n  ");
    if let Some(cause) = first.outcome.uncontrolled.iter().chain(&second.outcome.uncontrolled).next() {
        text += &format!("\n  not repeatable: {cause}");
    }
    if let Some(changed) = changed {
        text += &format!("\n  the runs have changed {changed}. If the command reads that, let it write to $TMPDIR");
    }
    let [one, other] = [&first.folders.disk, &second.folders.disk].map(|folder| folder.display());
    format!("{text}\n  the files of the runs are in {one} and {other}")
}

fn lines<'a>(trial: &'a Trial, file: &str) -> Result<impl Iterator<Item = String> + 'a, Error> {
    let path = trial.folders.disk.join(file);
    let lines =
        BufReader::new(std::fs::File::open(&path).context(format_args!("read {}", path.display()))?).split(b'\n');
    Ok(lines.map_while(Result::ok).map(|line| trial.folders.anonymize(&String::from_utf8_lossy(&line))))
}

fn differences(first: &Trial, second: &Trial) -> Result<Vec<String>, Error> {
    let mut found = Vec::new();
    if matches!(first.plan.purpose, Purpose::Check { .. }) {
        let calls = first_difference(lines(first, TRACE_FILE)?, lines(second, TRACE_FILE)?, |a, b| a == b);
        found.extend(calls.map(|calls| format!("the schedules differ at call {calls}")));
    } else if first.outcome.schedule != second.outcome.schedule {
        found.push("the schedules differ".into());
    }
    let ids: Vec<_> = first.outcome.thread_ids.iter().copied().zip(second.outcome.thread_ids.iter().copied()).collect();
    let is_same = |a: &str, b: &str| a == b || differ_only_in_ids(a, b, &ids);
    if let Some(lines) = first_difference(lines(first, OUTPUT_FILE)?, lines(second, OUTPUT_FILE)?, is_same) {
        found.push(format!("the output differs at line {lines}"));
    }
    if first.outcome.status != second.outcome.status {
        found.push(format!("the statuses differ: {} and {}", first.outcome.status, second.outcome.status));
    }
    Ok(found)
}

/// The number of the first line that differs, and both versions.
fn first_difference(
    mut first: impl Iterator<Item = String>,
    mut second: impl Iterator<Item = String>,
    is_same: impl Fn(&str, &str) -> bool,
) -> Option<String> {
    for number in 1_u64.. {
        match (first.next(), second.next()) {
            (None, None) => break,
            (Some(one), Some(other)) if is_same(&one, &other) => {}
            (one, other) => {
                let [one, other] = [one, other].map(|line| line.unwrap_or("(the end)".into()));
                return Some(format!("{number}:\n    first run:  {one}\n    second run: {other}"));
            }
        }
    }
    None
}

/// Whether two lines are equal, except that each has the PIDs of its own run. `ids` pairs those.
fn differ_only_in_ids(one: &str, other: &str, ids: &[(i32, i32)]) -> bool {
    fn pieces(line: &str) -> Vec<&[u8]> {
        line.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()).collect()
    }
    let number = |piece| std::str::from_utf8(piece).ok()?.parse::<i32>().ok();
    let [one, other] = [one, other].map(pieces);
    let is_pair = |a, b| number(a).zip(number(b)).is_some_and(|pair| ids.contains(&pair));
    one.len() == other.len() && one.into_iter().zip(other).all(|(a, b)| a == b || is_pair(a, b))
}

/// Names the first files and folders below the working directory that have changed, or returns `None`. Such a change
/// may make the next run behave differently.
fn changed_files_since(start: Option<SystemTime>) -> Option<String> {
    let modified = |path: &Path| path.symlink_metadata().and_then(|file| file.modified()).ok();
    let start = start?;
    let mut changed = Vec::new();
    let mut queue = VecDeque::from([PathBuf::from(".")]);
    let mut budget = MAX_ENTRIES;
    while let Some(folder) = queue.pop_front() {
        let mut entries: Vec<_> = std::fs::read_dir(folder).into_iter().flatten().flatten().take(budget).collect();
        budget -= entries.len();
        entries.sort_by_key(std::fs::DirEntry::file_name);
        for entry in entries.iter().filter(|entry| !entry.file_name().to_string_lossy().starts_with("shoal-sim-")) {
            if modified(&entry.path()).is_some_and(|time| time >= start) {
                changed.push(entry.path());
            } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                queue.push_back(entry.path());
            }
        }
    }
    let names: Vec<_> = changed.iter().take(MAX_NAMED_FILES).map(|path| path.display().to_string()).collect();
    let more = if changed.len() > names.len() { " and more" } else { "" };
    (!names.is_empty()).then(|| names.join(", ") + more)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pids_of_the_same_process_count_as_equal() {
        let ids = [(99, 100), (101, 102)];
        assert!(differ_only_in_ids("pid [99] of 3", "pid [100] of 3", &ids));
        assert!(!differ_only_in_ids("pid [99] of 3", "pid [102] of 3", &ids));
        assert!(!differ_only_in_ids("pid [99] of 3", "pid [100] of 4", &ids));
        assert!(!differ_only_in_ids("pid 99", "pid 100!", &ids));
    }
}
