//! Runs the command again and again, and tells whether a run has failed like the seed.

use crate::error::{Context, Error};
use crate::options::Delay;
use crate::outcome::{Outcome, Reason};
use crate::plan::{Plan, Purpose, EVENTS_FILE, OUTPUT_FILE};
use crate::point::Event;
use crate::protocol::{SECOND, START};
use crate::run::{Run, Runner};
use crate::symptom::{without_colors, Digest, Symptom};
use crate::terminal::Progress;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;
use std::io::BufReader;
use std::path::PathBuf;

/// A run is given up after twice the time of the failure, and this much more. With fewer holds, it may hang.
const EXTRA_TIME: u64 = 120 * SECOND;

/// So many seeds are tried, to find one that passes.
const MAX_SEEDS: u64 = 12;

/// A run that has ended.
pub struct Trial {
    pub run: Run,
    pub outcome: Outcome,
}

impl Trial {
    /// The entries of one of its files.
    pub fn read<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<T>, Error> {
        let path = self.run.folders.disk.join(name);
        let what = || format!("read {}", path.display());
        let file = BufReader::new(std::fs::File::open(&path).to(what())?);
        serde_json::Deserializer::from_reader(file).into_iter().collect::<Result<_, _>>().to(what())
    }

    /// In the order in which the threads have reached them.
    pub fn events(&self) -> Result<Vec<Event>, Error> {
        self.read(EVENTS_FILE)
    }

    /// The holds of the seed or the replay, each with its event.
    pub fn holds(&self) -> Result<Vec<Delay>, Error> {
        let delay = |event: Event| Some(Delay { hold: event.hold?, pattern: event.point });
        Ok(self.events()?.into_iter().filter_map(delay).collect())
    }

    pub fn output_file(&self) -> PathBuf {
        self.run.folders.disk.join(OUTPUT_FILE)
    }

    pub fn output(&self) -> String {
        without_colors(&std::fs::read(self.output_file()).unwrap_or_default())
    }

    fn digest(&self) -> Digest {
        Digest::read(&self.output_file())
    }
}

pub struct Trials<'a> {
    pub runner: &'a Runner<'a>,
    seed: u64,
    /// An undisturbed run.
    pub base: Plan,
    /// The patterns of the lines that such a run prints.
    usual: BTreeSet<String>,
    wanted: Option<Symptom>,
    pub count: u32,
    progress: Progress,
}

impl<'a> Trials<'a> {
    pub fn new(runner: &'a Runner<'a>, seed: u64) -> Self {
        let base = Plan::of_seed(0, Purpose::Shrink);
        let progress = Progress::new(!runner.options.quiet);
        Self { runner, seed, base, usual: BTreeSet::new(), wanted: None, count: 0, progress }
    }

    pub fn run(&mut self, plan: Plan) -> Result<Trial, Error> {
        self.count += 1;
        self.progress.update(|| format!("shrinking seed {}: run {}", self.seed, self.count));
        let mut run = self.runner.start(plan)?;
        let outcome = self.runner.wait(&mut run)?;
        if outcome.reason == Reason::Interrupt {
            return Err(Error::Target { option: "--shrink".into(), problem: "interrupted".into() });
        }
        Ok(Trial { run, outcome })
    }

    pub fn find_passing_seed(&mut self) -> Result<Option<Trial>, Error> {
        for seed in 1..=MAX_SEEDS {
            let trial = self.run(Plan { deadline: self.base.deadline, ..Plan::of_seed(seed, Purpose::Shrink) })?;
            if trial.outcome.status == 0 {
                return Ok(Some(trial));
            }
        }
        Ok(None)
    }

    /// Makes this the failure that the later runs have to repeat. Returns an undisturbed run.
    pub fn aim_at(&mut self, failure: &Trial) -> Result<Trial, Error> {
        self.base.random_seed = failure.outcome.seed;
        self.base.deadline = failure.outcome.end + (failure.outcome.end - START) + EXTRA_TIME;
        let plain = self.run(self.base.clone())?;
        self.wanted = Some(self.symptom_of(failure));
        let usual = plain.digest().patterns().collect();
        // A suite may have another test that always fails, also before the one that the seed has made fail.
        if !self.is_wanted(&plain) || failure.digest().has_other_verdict(&usual) {
            self.usual = usual;
            self.wanted = Some(self.symptom_of(failure));
        }
        Ok(plain)
    }

    pub fn symptom_of(&self, trial: &Trial) -> Symptom {
        Symptom::of(trial.outcome.status, &trial.digest(), &self.usual)
    }

    pub fn is_wanted(&self, trial: &Trial) -> bool {
        trial.outcome.reason != Reason::Overdue && self.wanted == Some(self.symptom_of(trial))
    }

    /// Returns the trial if it fails like the seed.
    pub fn fails(&mut self, plan: Plan) -> Result<Option<Trial>, Error> {
        Ok(Some(self.run(plan)?).filter(|trial| self.is_wanted(trial)))
    }

    /// Replays holds of the seed.
    pub fn fails_in_replay(&mut self, holds: &[Delay]) -> Result<Option<Trial>, Error> {
        let replay = holds.iter().map(|delay| (delay.pattern.clone(), delay.hold)).collect();
        self.fails(Plan { replay, ..self.base.clone() })
    }

    /// Runs with these as options.
    pub fn fails_with(&mut self, delays: &[Delay]) -> Result<Option<Trial>, Error> {
        self.fails(Plan { delays: delays.to_vec(), ..self.base.clone() })
    }
}
