//! `--seeds`: runs many seeds in parallel.
//!
//! An undisturbed run (seed 0) comes first. It shows how long the command takes, whether it ends by itself, what it
//! usually prints, and whether it needs the host's network. A failing seed is run again, with no other run under way,
//! before it is reported.

use crate::deadline::Deadline;
use crate::error::Error;
use crate::linux::{interrupts, procfs};
use crate::network::Network;
use crate::outcome::{Outcome, Reason};
use crate::plan::{Plan, Purpose};
use crate::run::{POLL_PERIOD, Run, Runner};
use crate::symptom::{Baseline, Digest, Symptom};
use crate::terminal::{Progress, print};
use crate::times::format_rounded;
use crate::trial::Trial;
use crate::{repeat, shrink};
use std::collections::HashSet;
use std::num::NonZeroUsize;
use std::time::SystemTime;

/// The files of later failures are removed, so that a thousand failures do not fill the disk.
const MAX_KEPT_FAILURES: usize = 20;

const NOT_VARIED: &str = "seeds do not vary how long discovery and computing take, and lose no message in transport. In \
    compiled code, they switch threads only at locks, clocks, system calls and ROS calls";

/// A failure that its command line has repeated.
struct Failure {
    outcome: Outcome,
    output: Digest,
    command_line: String,
}

struct Search<'a> {
    runner: &'a Runner<'a>,
    baseline: Baseline,
    /// When the search has started, by the clock of the files.
    start: Option<SystemTime>,
    done: u64,
    failures: Vec<Failure>,
    /// The seeds that have failed, but not in the same way when they ran alone.
    unrepeated: u64,
    /// The seeds whose runs did something that the supervisor cannot control, whether they have failed or not.
    unrepeatable: u64,
    /// Each warning is printed only for its first seed.
    warnings: HashSet<String>,
}

/// Returns 0 if all seeds have run and passed, and otherwise 1.
pub fn run(runner: &Runner, mut count: u64) -> Result<u8, Error> {
    let undisturbed = run_undisturbed(runner)?;
    let mut search = Search {
        runner,
        baseline: Baseline::of(&undisturbed.digest()),
        start: undisturbed.folders.created,
        done: 0,
        failures: Vec::new(),
        unrepeated: 0,
        unrepeatable: 0,
        warnings: HashSet::new(),
    };
    search.warn(0, undisturbed.outcome.crashes.clone());
    if undisturbed.outcome.reason == Reason::Duration {
        print("even without a seed, the command runs until --duration. If it should end by itself, use --timeout");
    } else if undisturbed.outcome.status != 0 && interrupts::count() == 0 {
        let symptom = search.baseline.symptom_of(&undisturbed.digest());
        print(format_args!("the first run, without a seed, has failed: {symptom}"));
    }
    if !undisturbed.outcome.is_overdue() {
        let mut running = Vec::new();
        let result = search.run_all(count, &undisturbed.outcome, &mut running);
        for run in running {
            runner.abandon(run);
        }
        result?;
    }
    // If only the undisturbed run has failed, report it as one more seed.
    if undisturbed.outcome.status != 0 && search.failed() == 0 && interrupts::count() == 0 {
        count += 1;
        search.add_failure(undisturbed)?;
    }
    search.conclude(count)
}

/// Makes the first run, without a seed. If it fails in its own network namespace but does better on the host's network,
/// the runner stays on the host's network.
fn run_undisturbed(runner: &Runner) -> Result<Trial, Error> {
    let plan = Plan { deadline: Deadline::of_options(runner.options), ..Plan::of_seed(0, Purpose::Alone) };
    let own = runner.run(plan.clone())?;
    let may_leave = matches!(*runner.network.borrow(), Network::Own { may_leave: true });
    if own.outcome.status == 0 || own.outcome.is_overdue() || !may_leave || interrupts::count() > 0 {
        return Ok(own);
    }
    let own_network = runner.network.replace(Network::of_host(runner.options)?);
    let host = runner.run(plan.clone())?;
    let host_network = runner.network.replace(own_network);
    let on_host = Baseline::of(&host.digest());
    let is_worse = |own: &Trial| {
        own.outcome.status != 0 && (host.outcome.status == 0 || on_host.has_new_failed_test(&own.digest()))
    };
    // The first run may have failed only because it was the first.
    if host.outcome.is_overdue() || !is_worse(&own) || !is_worse(&runner.run(plan)?) {
        return Ok(own);
    }
    print("a test fails on a network of its own, and not on the host's. So the seeds run as with --network=host");
    runner.network.replace(host_network);
    Ok(host)
}

impl Search<'_> {
    fn failed(&self) -> u64 {
        self.failures.len() as u64 + self.unrepeated
    }

    fn run_all(&mut self, count: u64, undisturbed: &Outcome, running: &mut Vec<Run>) -> Result<(), Error> {
        let Self { runner, .. } = *self;
        let options = runner.options;
        let jobs = options.jobs.or(std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let deadline = Deadline::after_undisturbed(undisturbed, options);
        let mut seeds = (0..count).map(|index| options.seed.unwrap_or(1).wrapping_add(index));
        let mut progress = Progress::new(!options.quiet);
        let mut failing = Vec::new();
        loop {
            if running.is_empty() {
                // A failing seed has to be repeated alone, so no new seed starts while `failing` has an entry.
                failing.sort_by_key(|trial: &Trial| trial.plan.seed);
                failing.drain(..).try_for_each(|trial| self.add_failure(trial))?;
            }
            let is_stopping = interrupts::count() > 0 || (options.fail_fast && self.failed() > 0);
            while running.len() < jobs && failing.is_empty() && !is_stopping {
                let Some(seed) = seeds.next() else { break };
                running.push(runner.start(Plan { deadline, ..Plan::of_seed(seed, Purpose::Search) })?);
            }
            if running.is_empty() {
                return Ok(());
            }
            progress.update(|| format!("{} of {count} seeds done, {} failed", self.done, self.failed()));
            let ended = running.iter_mut().enumerate().find_map(|(index, run)| Some((index, runner.poll(run)?)));
            let Some((index, result)) = ended else {
                interrupts::sleep(POLL_PERIOD);
                continue;
            };
            let Run { plan, folders, .. } = running.remove(index);
            let trial = Trial { plan, folders, outcome: result? };
            match trial.outcome {
                Outcome { reason: Reason::Interrupt, .. } => {}
                Outcome { status: 1.., .. } => failing.push(trial),
                _ if may_hang(&trial.outcome, undisturbed) => {
                    // Rerun the seed to see whether it hangs. If the command never ends by itself, keep `--duration`,
                    // so that the printed command line still ends once the bug is fixed.
                    let ignores_duration = undisturbed.reason == Reason::CommandEnded;
                    let timeout = options.duration.filter(|_| !ignores_duration);
                    running.push(runner.start(Plan { timeout, ignores_duration, ..trial.plan })?);
                }
                _ => {
                    self.baseline.add_usual(&trial.digest());
                    self.count(&trial.outcome);
                }
            }
        }
    }

    fn count(&mut self, outcome: &Outcome) {
        self.done += 1;
        self.unrepeatable += u64::from(!outcome.uncontrolled.is_empty());
        let uncontrolled = outcome.uncontrolled.iter().map(|cause| format!("not repeatable: {cause}"));
        self.warn(outcome.seed, uncontrolled.chain(outcome.deadlocks.iter().chain(&outcome.crashes).cloned()));
    }

    fn warn(&mut self, seed: u64, warnings: impl IntoIterator<Item = String>) {
        for warning in warnings {
            if self.warnings.insert(warning.clone()) {
                print(format_args!("seed {seed}: {warning}"));
            }
        }
    }

    /// Runs the command line of a seed that has failed, and reports the result.
    fn add_failure(&mut self, mut first: Trial) -> Result<(), Error> {
        let seed = first.plan.seed;
        let command_line = first.command_line(self.runner.options, &[]);
        let mut again = match repeat::alone(self.runner, &command_line, &mut first, &self.baseline, self.start)? {
            Ok(again) => again,
            Err(mismatch) => {
                self.count(&first.outcome);
                self.unrepeated += 1;
                print(format_args!("seed {seed} {mismatch}"));
                return Ok(());
            }
        };
        self.count(&again.outcome);
        let mut text = format!("{}, schedule {:016x}", again.outcome.ending(), again.outcome.schedule);
        if self.failures.len() < MAX_KEPT_FAILURES {
            again.folders.keep();
            text += &format!("\n  output: {}", again.output_file().display());
        }
        print(format_args!("seed {seed} FAILED: {text}\n  repeat: {command_line}"));
        self.failures.push(Failure { output: again.digest(), outcome: again.outcome, command_line });
        Ok(())
    }

    /// The failures by symptom. Those that need the least delay come first, because they are the most likely in real
    /// life. The failure of the undisturbed run comes last.
    fn groups(&self) -> Vec<(Symptom, Vec<&Failure>)> {
        let mut failures = Vec::from_iter(&self.failures);
        failures.sort_by_cached_key(|Failure { outcome, output, .. }| {
            (self.baseline.is_like(output), outcome.longest_delay, outcome.seed)
        });
        let mut groups: Vec<(Symptom, Vec<&Failure>)> = Vec::new();
        for failure in failures {
            let symptom = self.baseline.symptom_of(&failure.output);
            match groups.iter_mut().find(|(known, _)| *known == symptom) {
                Some((_, group)) => group.push(failure),
                None => groups.push((symptom, vec![failure])),
            }
        }
        groups
    }

    fn summarize(&self, groups: &[(Symptom, Vec<&Failure>)]) -> String {
        let mut text = String::from("the failures by cause, those that need the least delay first:");
        for (symptom, failures) in groups {
            let Failure { outcome, output, .. } = failures[0];
            let delay = match outcome.longest_delay {
                0 => "without any delay".into(),
                longest => format!("with delays of up to {}", format_rounded(longest)),
            };
            text += &format!("\n  seed {} {delay}", outcome.seed);
            if failures.len() > 1 {
                text += &format!(", and {} more", failures.len() - 1);
            }
            if self.baseline.is_like(output) {
                text += ", as without a seed";
            }
            text += &format!(": {symptom}");
        }
        if groups.iter().any(|(_, failures)| failures[0].outcome.longest_delay > 0) {
            text += "\n  --max-stall and --max-start-delay set the longest delays";
        }
        text
    }

    fn conclude(&self, count: u64) -> Result<u8, Error> {
        let groups = self.groups();
        if let Some((_, failures)) = groups.first() {
            print(self.summarize(&groups));
            if !self.runner.options.shrink {
                print("add --shrink to a command that repeats a failure, to get its cause");
            } else if interrupts::count() == 0 {
                let options = self.runner.options.parse_own(&failures[0].command_line)?;
                if let Err(error) = shrink::run(&Runner::new(&options, self.runner.host)?) {
                    print(error);
                }
            }
        }
        print(NOT_VARIED);
        let mut text = format!("{} of {} seeds failed", self.failed(), self.done);
        let remarks = [
            (self.unrepeated, "of them were not repeated"),
            (self.unrepeatable, "were NOT REPEATABLE"),
            (count - self.done, "were left out"),
        ];
        for (count, remark) in remarks.into_iter().filter(|(count, _)| *count > 0) {
            text += &format!(", {count} {remark}");
        }
        print(format_args!("{text}; CPU {:.2} s", procfs::family_cpu_time(Vec::new()).as_secs_f64()));
        Ok(u8::from(self.failed() > 0 || self.done < count))
    }
}

/// Whether a seed has run into `--duration` in a way that the undisturbed run has not, which may hide a hang.
fn may_hang(seed: &Outcome, undisturbed: &Outcome) -> bool {
    let is_unusual =
        undisturbed.reason == Reason::CommandEnded || (seed.has_stood_still && !undisturbed.has_stood_still);
    seed.reason == Reason::Duration && undisturbed.status == 0 && is_unusual
}
