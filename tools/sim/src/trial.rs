//! A run that has ended, and the files that it has left. A *hold* is an injected delay or thread switch, which a seed
//! chooses or a replay repeats.

use crate::error::{Context, Error};
use crate::folders::{EVENTS_FILE, Folders, OUTPUT_FILE};
use crate::options::{Delay, Options};
use crate::outcome::{Outcome, Reason};
use crate::plan::Plan;
use crate::point::Event;
use crate::symptom::Digest;
use crate::times::format_exact;
use serde::de::DeserializeOwned;
use std::io::BufReader;
use std::path::PathBuf;

pub struct Trial {
    pub plan: Plan,
    pub folders: Folders,
    pub outcome: Outcome,
}

impl Trial {
    /// Reads the JSON entries of one of the run's files.
    pub fn read<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<T>, Error> {
        let path = self.folders.disk.join(name);
        let what = || format!("read {}", path.display());
        let file = BufReader::new(std::fs::File::open(&path).context(what())?);
        serde_json::Deserializer::from_reader(file).into_iter().collect::<Result<_, _>>().context(what())
    }

    /// The events, in the order in which the threads reached them.
    pub fn events(&self) -> Result<Vec<Event>, Error> {
        self.read(EVENTS_FILE)
    }

    /// The holds of the seed or the replay, each with its event.
    pub fn holds(&self) -> Result<Vec<Delay>, Error> {
        let delay = |event: Event| Some(Delay { hold: event.hold?, pattern: event.point });
        Ok(self.events()?.into_iter().filter_map(delay).collect())
    }

    pub fn output_file(&self) -> PathBuf {
        self.folders.disk.join(OUTPUT_FILE)
    }

    /// The run's exit status, and the lines of its output that may report a failure.
    pub fn digest(&self) -> Digest {
        Digest::read(&self.output_file(), self.outcome.status)
    }

    /// The command line that repeats this run. `replayed` has the holds of a replay.
    pub fn command_line(&self, options: &Options, replayed: &[Delay]) -> String {
        let Plan { seed, random_seed, ref delays, ignores_duration, .. } = self.plan;
        let mut words = Vec::from_iter(delays.iter().chain(replayed).map(Delay::to_string));
        if random_seed != seed {
            words.push(format!("--random-seed={random_seed}"));
        } else if words.is_empty() {
            words = options.of_seed(seed);
        }
        if self.outcome.has_own_network {
            words.push("--network=own".into());
        }
        let (timeout, cpu_timeout) = match self.outcome.reason {
            Reason::Timeout(time) => (Some(time), options.cpu_timeout),
            Reason::CpuTimeout(time) => (options.timeout, Some(time)),
            _ => (self.plan.timeout.or(options.timeout), options.cpu_timeout),
        };
        let duration = options.duration.filter(|_| !ignores_duration);
        for (name, time) in [("duration", duration), ("timeout", timeout), ("cpu-timeout", cpu_timeout)] {
            words.extend(time.map(|time| format!("--{name}={}", format_exact(time))));
        }
        options.command_line(words)
    }
}
