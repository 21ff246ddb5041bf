//! Makes the runs of `--shrink`, which reduces the *holds* of a failing seed (its injected thread switches and delays)
//! to those that cause the failure. Checks whether each run has failed with the same symptom as the seed.

use crate::deadline::Deadline;
use crate::error::Error;
use crate::linux::interrupts;
use crate::options::Delay;
use crate::plan::{Plan, Purpose};
use crate::run::Runner;
use crate::symptom::{Baseline, Symptom};
use crate::terminal::Progress;
use crate::trial::Trial;

/// This many seeds are tried, to find one that passes.
const MAX_SEEDS: u64 = 12;
/// A replay with more holds than this is too long to print as a command line.
const MAX_PRINTED_HOLDS: usize = 200;

pub struct Trials<'a> {
    pub runner: &'a Runner<'a>,
    /// The plan of an undisturbed run, from which the other plans are derived.
    pub base: Plan,
    pub baseline: Baseline,
    /// The symptom that a run has to show to count as failing like the seed.
    goal: Option<Symptom>,
    /// The fewest holds that have failed so far, and their command line.
    best: Option<(usize, String)>,
    pub count: u32,
    progress: Progress,
}

impl<'a> Trials<'a> {
    pub fn new(runner: &'a Runner<'a>) -> Self {
        Self {
            runner,
            base: Plan { deadline: Deadline::of_options(runner.options), ..Plan::of_seed(0, Purpose::Shrink) },
            baseline: Baseline::default(),
            goal: None,
            best: None,
            count: 0,
            progress: Progress::new(!runner.options.quiet),
        }
    }

    pub fn run(&mut self, plan: Plan) -> Result<Trial, Error> {
        self.progress.update(|| format!("shrinking: run {}", self.count + 1));
        let trial = self.runner.run(plan)?;
        self.check_interrupts()?;
        self.count += 1;
        Ok(trial)
    }

    /// After an interrupt, the error has the best result so far.
    pub fn check_interrupts(&self) -> Result<(), Error> {
        if interrupts::count() == 0 {
            return Ok(());
        }
        let mut problem = format!("interrupted after {} runs", self.count);
        if let Some((holds, command_line)) = &self.best {
            problem += &format!(". The best result has {holds} switches and delays, and was not run alone");
            problem += &format!("\n  test: {command_line}");
        }
        Err(Error::Target { option: "--shrink".into(), problem })
    }

    pub fn run_seed(&mut self, seed: u64) -> Result<Trial, Error> {
        self.run(Plan { deadline: self.base.deadline, ..Plan::of_seed(seed, Purpose::Shrink) })
    }

    pub fn find_passing_seed(&mut self) -> Result<Option<Trial>, Error> {
        for seed in 1..=MAX_SEEDS {
            let trial = self.run_seed(seed)?;
            if trial.outcome.status == 0 {
                return Ok(Some(trial));
            }
        }
        Ok(None)
    }

    /// Runs with only the random numbers of a seed. Later runs are compared with this one.
    pub fn run_undisturbed(&mut self, random_seed: u64) -> Result<Trial, Error> {
        self.base.random_seed = random_seed;
        let undisturbed = self.run(self.base.clone())?;
        self.baseline = Baseline::of(&undisturbed.digest());
        self.base.deadline = Deadline::after_undisturbed(&undisturbed.outcome, self.runner.options);
        Ok(undisturbed)
    }

    /// Makes this the result that the later runs have to repeat.
    pub fn set_goal(&mut self, trial: &Trial) -> Result<(), Error> {
        if !trial.outcome.is_overdue() {
            self.base.deadline = Deadline::like(&trial.outcome);
        }
        self.goal = Some(self.symptom_of(trial));
        self.record_if_best(trial)
    }

    fn record_if_best(&mut self, trial: &Trial) -> Result<(), Error> {
        let holds = trial.holds()?;
        let count = holds.len() + trial.plan.delays.len();
        // The command line of a run with a seed needs no list of holds, because the seed repeats them.
        let replayed = if trial.plan.seed == 0 { &holds[..] } else { &[] };
        let is_better = self.best.as_ref().is_none_or(|(best, _)| count <= *best);
        if trial.outcome.status != 0 && is_better && replayed.len() <= MAX_PRINTED_HOLDS {
            self.best = Some((count, trial.command_line(self.runner.options, replayed)));
        }
        Ok(())
    }

    pub fn symptom_of(&self, trial: &Trial) -> Symptom {
        self.baseline.symptom_of(&trial.digest())
    }

    pub fn matches_goal(&self, trial: &Trial) -> bool {
        self.goal == Some(self.symptom_of(trial))
    }

    /// Returns the trial if it fails like the seed.
    pub fn fails(&mut self, plan: Plan) -> Result<Option<Trial>, Error> {
        let trial = self.run(plan)?;
        if self.matches_goal(&trial) {
            self.record_if_best(&trial)?;
            return Ok(Some(trial));
        }
        Ok(None)
    }

    /// Replays holds of the seed.
    pub fn fails_in_replay(&mut self, holds: &[Delay]) -> Result<Option<Trial>, Error> {
        let replay = holds.iter().map(|delay| (delay.pattern.clone(), delay.hold)).collect();
        self.fails(Plan { replay, ..self.base.clone() })
    }

    /// Runs with these delays as options.
    pub fn fails_with(&mut self, delays: &[Delay]) -> Result<Option<Trial>, Error> {
        self.fails(Plan { delays: delays.to_vec(), ..self.base.clone() })
    }
}
