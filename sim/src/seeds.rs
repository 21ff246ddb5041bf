//! `--seeds`: runs many seeds in parallel.

use crate::error::Error;
use crate::linux::interrupts;
use crate::outcome::{Outcome, Reason};
use crate::run::{Run, Runner};
use crate::supervisor::Sinks;
use crate::terminal::{say, Progress};
use std::collections::HashSet;
use std::num::NonZeroUsize;

const OUTPUT_FILE: &str = "output.txt";

/// The files of later failures are removed, so that a thousand failures do not fill the disk.
const MAX_KEPT_FAILURES: u64 = 20;

#[derive(Default)]
struct Tally {
    done: u64,
    failed: u64,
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
            say(format_args!("seed {} is not repeatable: {cause}", run.seed));
        }
        if outcome.status == 0 {
            return;
        }
        self.failed += 1;
        let Outcome { seed, schedule, strategy, .. } = outcome;
        let mut text =
            format!("seed {seed} FAILED: {}, schedule {schedule:016x}\n  strategy: {strategy}", outcome.ending());
        if self.failed <= MAX_KEPT_FAILURES {
            run.folders.keep();
            text += &format!("\n  output: {}", run.folders.disk.join(OUTPUT_FILE).display());
        }
        say(format_args!("{text}\n  repeat: {}", runner.options.repeating(run.seed)));
    }
}

/// Returns 0 if all seeds have run and passed, and otherwise 1.
pub fn run(runner: &Runner, count: u64) -> Result<u8, Error> {
    let mut running = Vec::new();
    let result = run_all(runner, count, &mut running);
    for run in running {
        runner.abandon(run);
    }
    let Tally { done, failed, unrepeatable, command_cpu_seconds, supervisor_cpu_seconds, .. } = result?;
    let mut text = format!("{failed} of {done} seeds failed");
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
            let sinks =
                |folder: &std::path::Path| Sinks { is_shown: false, log: Some(folder.join(OUTPUT_FILE)), trace: None };
            running.push(runner.start(seed, sinks)?);
        }
        let Some(oldest) = running.first() else { return Ok(tally) };
        progress.update(|| {
            let Tally { done, failed, .. } = tally;
            let seconds = oldest.started.elapsed().as_secs();
            format!("{done} of {count} seeds done, {failed} failed; seed {} has run for {seconds} s", oldest.seed)
        });
        match running.iter_mut().enumerate().find_map(|(index, run)| Some((index, runner.poll(run)?))) {
            Some((index, result)) => tally.add(runner, running.remove(index), &result?),
            None => runner.pause(),
        }
    }
}
