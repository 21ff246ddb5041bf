//! `--check`: runs twice, and compares the schedules and the output.

use crate::changed_files;
use crate::error::{Context, Error};
use crate::outcome::{Outcome, Reason};
use crate::plan::{Plan, Purpose, OUTPUT_FILE, TRACE_FILE};
use crate::run::{Run, Runner};
use crate::terminal::say;
use std::io::{BufRead, BufReader};

struct Finished {
    run: Run,
    outcome: Outcome,
}

impl Finished {
    fn of(runner: &Runner, is_shown: bool) -> Result<Self, Error> {
        let mut run = runner.start(Plan::of_options(runner.options, Purpose::Check { is_shown }))?;
        let outcome = runner.wait(&mut run)?;
        say(&outcome);
        Ok(Self { run, outcome })
    }

    fn lines(&self, file: &str) -> Result<impl Iterator<Item = String> + '_, Error> {
        let path = self.run.folders.disk.join(file);
        let lines =
            BufReader::new(std::fs::File::open(&path).to(format_args!("read {}", path.display()))?).split(b'\n');
        Ok(lines.map_while(Result::ok).map(|line| self.run.folders.anonymize(&String::from_utf8_lossy(&line))))
    }
}

/// Returns the command's status if the runs are equal, and 1 if they are not.
pub fn run(runner: &Runner) -> Result<u8, Error> {
    let mut first = Finished::of(runner, true)?;
    if first.outcome.reason == Reason::Interrupt {
        return Ok(first.outcome.status.max(1));
    }
    let changed = changed_files::since(first.run.folders.created);
    let mut second = Finished::of(runner, false)?;
    if let Some(difference) = difference(&first, &second)? {
        first.run.folders.keep();
        second.run.folders.keep();
        let [one, other] = [&first, &second].map(|finished| finished.run.folders.disk.display());
        let cause = likely_cause(&first, &second, changed);
        say(format_args!("{difference}\n{cause}\nThe schedules and the output are in {one} and {other}"));
        return Ok(1);
    }
    if let Some(cause) = first.outcome.uncontrolled.iter().chain(&second.outcome.uncontrolled).next() {
        say(format_args!("the two runs were equal, but the next one may differ: {cause}"));
        return Ok(1);
    }
    first.run.folders.keep_results();
    say("the two runs have the same schedule, output and status");
    Ok(first.outcome.status)
}

fn likely_cause(first: &Finished, second: &Finished, changed: Option<String>) -> String {
    if let Some(cause) = first.outcome.uncontrolled.iter().chain(&second.outcome.uncontrolled).next() {
        return format!("The likely cause: {cause}");
    }
    let mut others = String::from(
        "a file that the first run has left elsewhere, such as a cache below ~; a PID, a port that the kernel chose, or \
         the time of a file",
    );
    if first.outcome.has_random_addresses {
        others += "; an address, since they are random here";
    }
    let Some(changed) = changed else {
        return format!("The first run has changed nothing in the working directory. Likely causes: {others}");
    };
    format!(
        "The likely cause: the second run has found {changed}, which changed during the first. Run the check again, or \
         let the command write to $TMPDIR. Other causes: {others}"
    )
}

fn difference(first: &Finished, second: &Finished) -> Result<Option<String>, Error> {
    let mut found = Vec::new();
    if let Some(lines) = first_difference(first.lines(TRACE_FILE)?, second.lines(TRACE_FILE)?, |a, b| a == b) {
        found.push(format!("the schedules differ at call {lines}"));
    }
    let ids: Vec<_> = first.outcome.thread_ids.iter().copied().zip(second.outcome.thread_ids.iter().copied()).collect();
    let is_same = |a: &str, b: &str| a == b || differ_only_in_ids(a, b, &ids);
    if let Some(lines) = first_difference(first.lines(OUTPUT_FILE)?, second.lines(OUTPUT_FILE)?, is_same) {
        found.push(format!("the output differs at line {lines}"));
    }
    if first.outcome.status != second.outcome.status {
        found.push(format!("the statuses differ: {} and {}", first.outcome.status, second.outcome.status));
    }
    Ok((!found.is_empty()).then(|| found.join("\nand ")))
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
                return Some(format!("{number}:\n  first run:  {one}\n  second run: {other}"));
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
