//! `--seeds`: runs many seeds in parallel.

use crate::error::Error;
use crate::linux::interrupts;
use crate::outcome::{Outcome, Reason};
use crate::plan::{Plan, Purpose, OUTPUT_FILE};
use crate::run::{Run, Runner};
use crate::shrink;
use crate::terminal::{say, Progress};
use std::collections::HashSet;
use std::num::NonZeroUsize;

/// The files of later failures are removed, so that a thousand failures do not fill the disk.
const MAX_KEPT_FAILURES: u64 = 20;

#[derive(Default)]
struct Tally {
    done: u64,
    failed: u64,
    /// The lowest seed that has failed.
    first_failure: Option<u64>,
    /// The seeds that have passed, although they have only waited for `--duration`.
    stood_still: u64,
    unrepeatable: u64,
    causes: HashSet<String>,
    command_cpu_seconds: f64,
    supervisor_cpu_seconds: f64,
}

impl Tally {
    fn add(&mut self, runner: &Runner, mut run: Run, outcome: &Outcome) {
        if outcome.reason == Reason::Interrupt {
            return;
        }
        self.done += 1;
        self.command_cpu_seconds += outcome.command_cpu_seconds;
        self.supervisor_cpu_seconds += outcome.supervisor_cpu_seconds;
        self.unrepeatable += u64::from(!outcome.uncontrolled.is_empty());
        for cause in outcome.uncontrolled.iter().filter(|cause| self.causes.insert(cause.to_string())) {
            say(format_args!("seed {} is not repeatable: {cause}", outcome.seed));
        }
        if outcome.status == 0 {
            self.stood_still += u64::from(outcome.has_stood_still);
            if outcome.has_stood_still && self.stood_still == 1 {
                say(format_args!(
                    "seed {} has passed, but only --duration has ended it: every thread was waiting without a timeout. \
                     If the command should end by itself, that is a hang. Without --duration, it fails",
                    outcome.seed
                ));
            }
            for deadlock in &outcome.deadlocks {
                say(format_args!("seed {} has passed despite a {deadlock}", outcome.seed));
            }
            return;
        }
        self.failed += 1;
        let Outcome { seed, schedule, strategy, .. } = outcome;
        self.first_failure = Some(self.first_failure.unwrap_or(*seed).min(*seed));
        let mut text =
            format!("seed {seed} FAILED: {}, schedule {schedule:016x}\n  strategy: {strategy}", outcome.ending());
        text.extend(outcome.deadlocks.iter().map(|deadlock| format!("\n  {deadlock}")));
        if self.failed <= MAX_KEPT_FAILURES {
            run.folders.keep();
            text += &format!("\n  output: {}", run.folders.disk.join(OUTPUT_FILE).display());
        }
        let repeat = runner.options.command_line(runner.options.of_seed(*seed), outcome.needs_own_network);
        say(format_args!("{text}\n  repeat: {repeat}"));
    }
}

/// Returns 0 if all seeds have run and passed, and otherwise 1.
pub fn run(runner: &Runner, count: u64) -> Result<u8, Error> {
    let mut running = Vec::new();
    let result = run_all(runner, count, &mut running);
    for run in running {
        runner.abandon(run);
    }
    let tally = result?;
    let Tally { done, failed, stood_still, unrepeatable, command_cpu_seconds, supervisor_cpu_seconds, .. } = tally;
    match tally.first_failure.filter(|_| interrupts::count() == 0) {
        Some(seed) if runner.options.shrink => shrink::run(runner, seed).map_or_else(say, drop),
        Some(_) => say("add --shrink to a command that repeats a failure, to get its cause"),
        None => {}
    }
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
        let is_stopping = interrupts::count() > 0 || (runner.options.fail_fast && tally.failed > 0);
        while running.len() < jobs && !is_stopping {
            let Some(seed) = seeds.next() else { break };
            running.push(runner.start(Plan::of_seed(seed, Purpose::Search))?);
        }
        let Some(oldest) = running.first() else { return Ok(tally) };
        progress.update(|| {
            let Tally { done, failed, .. } = tally;
            let seconds = oldest.started.elapsed().as_secs();
            format!("{done} of {count} seeds done, {failed} failed; seed {} has run for {seconds} s", oldest.plan.seed)
        });
        match running.iter_mut().enumerate().find_map(|(index, run)| Some((index, runner.poll(run)?))) {
            Some((index, result)) => tally.add(runner, running.remove(index), &result?),
            None => runner.pause(),
        }
    }
}
