//! `--seeds`: runs many seeds in parallel.

use crate::changed_files;
use crate::error::Error;
use crate::linux::interrupts;
use crate::outcome::{Outcome, Reason};
use crate::plan::{Plan, Purpose, OUTPUT_FILE};
use crate::run::{Run, Runner};
use crate::shrink;
use crate::symptom::{Digest, Symptom};
use crate::terminal::{say, Progress};
use crate::times::rounded;
use std::collections::{BTreeSet, HashSet};
use std::num::NonZeroUsize;
use std::time::SystemTime;

/// The files of later failures are removed, so that a thousand failures do not fill the disk.
const MAX_KEPT_FAILURES: usize = 20;
/// The output of so many passing seeds shows which lines are usual.
const MAX_USUAL_RUNS: u64 = 20;
const MAX_LISTED_CAUSES: usize = 10;
/// Few tests have a time limit below this, in nanoseconds.
const LONG_DELAY: u64 = 5_000_000;

const NOT_VARIED: &str =
    "seeds do not vary how long discovery and computing take, and lose no message in transport. In \
    compiled code, they switch threads only at locks, clocks, system calls and ROS calls";

struct Failure {
    outcome: Outcome,
    output: Digest,
}

/// The failures with one symptom. The one with the least delay comes first.
struct Group<'a> {
    symptom: Symptom,
    outcomes: Vec<&'a Outcome>,
}

#[derive(Default)]
struct Tally {
    /// When the first seed has started, by the clock of the files.
    start: Option<SystemTime>,
    done: u64,
    failures: Vec<Failure>,
    /// The patterns of lines that passing seeds print.
    usual: BTreeSet<String>,
    /// The seeds that have passed, although they have only waited for `--duration`.
    stood_still: u64,
    unrepeatable: u64,
    /// Why seeds were not repeatable.
    uncontrolled: HashSet<String>,
    command_cpu_seconds: f64,
    supervisor_cpu_seconds: f64,
}

impl Tally {
    fn add(&mut self, runner: &Runner, mut run: Run, outcome: Outcome) {
        if outcome.reason == Reason::Interrupt {
            return;
        }
        self.start = self.start.or(run.folders.created);
        self.done += 1;
        self.command_cpu_seconds += outcome.command_cpu_seconds;
        self.supervisor_cpu_seconds += outcome.supervisor_cpu_seconds;
        self.unrepeatable += u64::from(!outcome.uncontrolled.is_empty());
        for cause in outcome.uncontrolled.iter().filter(|cause| self.uncontrolled.insert(cause.to_string())) {
            say(format_args!("seed {} is not repeatable: {cause}", outcome.seed));
        }
        let output_file = run.folders.disk.join(OUTPUT_FILE);
        if outcome.status == 0 {
            if self.done - self.failures.len() as u64 <= MAX_USUAL_RUNS {
                self.usual.extend(Digest::read(&output_file).patterns());
            }
            self.stood_still += u64::from(outcome.has_stood_still);
            if outcome.has_stood_still && self.stood_still == 1 {
                say(format_args!(
                    "seed {} has passed, but only --duration has ended it: every thread was waiting without a timeout. \
                     If the command should end by itself, that is a hang. Without --duration, it fails",
                    outcome.seed
                ));
            }
            if !outcome.deadlocks.is_empty() {
                say(format_args!("seed {} has passed despite its deadlock", outcome.seed));
            }
            return;
        }
        let Outcome { seed, schedule, strategy, .. } = &outcome;
        let mut text =
            format!("seed {seed} FAILED: {}, schedule {schedule:016x}\n  strategy: {strategy}", outcome.ending());
        if self.failures.len() < MAX_KEPT_FAILURES {
            run.folders.keep();
            text += &format!("\n  output: {}", output_file.display());
        }
        let repeat = runner.options.command_line(runner.options.of_seed(*seed), outcome.has_own_network);
        say(format_args!("{text}\n  repeat: {repeat}"));
        self.failures.push(Failure { outcome, output: Digest::read(&output_file) });
    }

    /// The patterns of the lines that each seed prints, if none has passed. A test may fail whatever the seed is.
    fn common_lines(&self) -> BTreeSet<String> {
        if self.failures.len() as u64 != self.done {
            return BTreeSet::new();
        }
        let patterns = self.failures.iter().map(|failure| BTreeSet::from_iter(failure.output.patterns()));
        patterns.reduce(|common, other| &common & &other).unwrap_or_default()
    }

    /// Those that need the least delay come first. They are the most likely to happen outside. What each seed has comes
    /// last.
    fn groups(&self) -> Vec<Group<'_>> {
        let common = self.common_lines();
        let is_common = |output: &Digest| !common.is_empty() && !output.has_other_verdict(&common);
        let mut failures = Vec::from_iter(&self.failures);
        failures
            .sort_by_cached_key(|Failure { outcome, output }| (is_common(output), outcome.longest_delay, outcome.seed));
        let mut groups: Vec<Group> = Vec::new();
        for Failure { outcome, output } in failures {
            let usual = if common.is_empty() || is_common(output) { &self.usual } else { &common };
            let symptom = Symptom::of(outcome.status, output, usual);
            match groups.iter_mut().find(|group| group.symptom == symptom) {
                Some(group) => group.outcomes.push(outcome),
                None => groups.push(Group { symptom, outcomes: vec![outcome] }),
            }
        }
        groups
    }
}

fn summarize(groups: &[Group], done: u64) -> String {
    let mut text = String::from("the failures by cause, those that need the least delay first:");
    for Group { symptom, outcomes } in groups.iter().take(MAX_LISTED_CAUSES) {
        let Outcome { seed, longest_delay, .. } = outcomes[0];
        let more = if outcomes.len() > 1 { format!(", and {} more", outcomes.len() - 1) } else { String::new() };
        let delay = match longest_delay {
            0 => "without any delay".into(),
            longest => format!("with delays of up to {}", rounded(*longest)),
        };
        text += &format!("\n  seed {seed} {delay}{more}: {symptom}");
    }
    if groups.len() > MAX_LISTED_CAUSES {
        text += &format!("\n  and {} other causes", groups.len() - MAX_LISTED_CAUSES);
    }
    if groups.iter().any(|group| group.outcomes[0].longest_delay >= LONG_DELAY) {
        text +=
            "\n  A long delay may only have exceeded a time limit of the test. --max-stall and --max-start-delay set \
                 the longest ones";
    }
    // A difference from the outside is the same for each seed.
    let all_failed = done > 1 && groups.iter().map(|group| group.outcomes.len() as u64).sum::<u64>() == done;
    let hints: BTreeSet<&String> =
        groups.iter().flat_map(|group| &group.outcomes[0].hints).filter(|_| all_failed).collect();
    text.extend(hints.iter().map(|hint| format!("\n  If the command fails only here, note that {hint}")));
    text
}

/// Returns 0 if all seeds have run and passed, and otherwise 1.
pub fn run(runner: &Runner, count: u64) -> Result<u8, Error> {
    let mut running = Vec::new();
    let result = run_all(runner, count, &mut running);
    for run in running {
        runner.abandon(run);
    }
    let tally = result?;
    let Tally { done, stood_still, unrepeatable, command_cpu_seconds, supervisor_cpu_seconds, .. } = tally;
    let failed = tally.failures.len();
    let groups = tally.groups();
    if let Some(first) = groups.first() {
        say(summarize(&groups, done));
        if let Some(changed) = changed_files::since(tally.start) {
            say(format_args!(
                "{changed} changed during the search. If the command reads such files, as ctest -j and pytest do, a seed \
                 may not repeat. Let the command remove them first, or write them to $TMPDIR"
            ));
        }
        if !runner.options.shrink {
            say("add --shrink to a command that repeats a failure, to get its cause");
        } else if interrupts::count() == 0 {
            shrink::run(runner, first.outcomes[0].seed).map_or_else(say, drop);
        }
    }
    say(NOT_VARIED);
    let mut text = format!("{failed} of {done} seeds failed");
    if stood_still > 0 {
        text += &format!(", {stood_still} stood still until --duration");
    }
    if unrepeatable > 0 {
        text += &format!(", {unrepeatable} were NOT REPEATABLE");
    }
    if done < count {
        text += &format!(", {} were left out", count - done);
    }
    say(format_args!("{text}; CPU {command_cpu_seconds:.2} s + {supervisor_cpu_seconds:.2} s"));
    Ok(u8::from(failed > 0 || done < count))
}

fn run_all(runner: &Runner, count: u64, running: &mut Vec<Run>) -> Result<Tally, Error> {
    let jobs = runner.options.jobs.or(std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
    let mut seeds = (0..count).map(|index| runner.options.seed.unwrap_or(1).wrapping_add(index));
    let mut tally = Tally::default();
    let mut progress = Progress::new(!runner.options.quiet);
    loop {
        let is_stopping = interrupts::count() > 0 || (runner.options.fail_fast && !tally.failures.is_empty());
        while running.len() < jobs && !is_stopping {
            let Some(seed) = seeds.next() else { break };
            running.push(runner.start(Plan::of_seed(seed, Purpose::Search))?);
        }
        let Some(oldest) = running.first() else { return Ok(tally) };
        progress.update(|| {
            let (done, failed) = (tally.done, tally.failures.len());
            let seconds = oldest.started.elapsed().as_secs();
            format!("{done} of {count} seeds done, {failed} failed; seed {} has run for {seconds} s", oldest.plan.seed)
        });
        match running.iter_mut().enumerate().find_map(|(index, run)| Some((index, runner.poll(run)?))) {
            Some((index, result)) => tally.add(runner, running.remove(index), result?),
            None => runner.pause(),
        }
    }
}
