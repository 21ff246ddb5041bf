//! The engine that needs only this crate. It runs a target on random mutations, for some time or a number of runs.

use std::path::Path;
use std::time::Instant;

use shoal_test_support::watchdog;

use crate::{Target, mutate};

/// A run that takes longer than so many seconds counts as a hang, even on a busy machine.
const PATIENCE: u64 = 300;

/// The inputs from which mutations start, in a fixed order: those of the target, and those that have once found an
/// error.
pub fn seeds(target: &Target) -> Vec<Vec<u8>> {
    let mut seeds = (target.seeds)();
    seeds.extend(regressions(target).into_iter().map(|(_, input)| input));
    seeds
}

/// The inputs that have once found an error, sorted by their file names.
pub fn regressions(target: &Target) -> Vec<(String, Vec<u8>)> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("regressions").join(target.name);
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let read = |entry: std::fs::DirEntry| {
        Some((entry.file_name().to_string_lossy().into_owned(), std::fs::read(entry.path()).ok()?))
    };
    let mut found: Vec<_> = entries.filter_map(read).collect();
    found.sort();
    found
}

/// What to run, and for how long.
pub struct Plan<'a> {
    /// The target.
    pub target: &'a Target,
    /// The seed of the mutations.
    pub seed: u64,
    /// The time at which to end.
    pub end: Option<Instant>,
    /// The highest number of runs.
    pub most: u64,
}

impl Plan<'_> {
    /// Runs the target and returns how often it ran. Calls `before` with each input before the run.
    ///
    /// # Panics
    /// The target has found an error. If a run does not end, the whole process is aborted.
    pub fn run(&self, before: &mut dyn FnMut(&[u8])) -> u64 {
        let seeds = seeds(self.target);
        let mut done = 0;
        while done < self.most && self.end.is_none_or(|end| Instant::now() < end) {
            let input = mutate::input(&seeds, self.seed, done);
            before(&input);
            watchdog(PATIENCE);
            self.target.execute(&input);
            done += 1;
        }
        done
    }
}
