//! Removes holds (injected switches and delays) from a seed's list, as long as the run still fails in the same way.
//!
//! A *point* is an operation or a code location, and a *hit* is one numbered occurrence of it.

use super::reduce;
use super::trials::Trials;
use crate::error::Error;
use crate::options::Delay;
use crate::plan::Plan;
use crate::point::{Hold, Point};
use crate::protocol::Operation;
use crate::trial::Trial;
use std::collections::{HashMap, HashSet};

/// After this many runs, the holds that remain are reported as they are.
const MAX_RUNS: u32 = 200;
/// The removal of whole points stops after this many runs. The removal of single hits needs the remaining ones.
const MAX_RUNS_FOR_POINTS: u32 = 110;
/// This many of the remaining points are tried on their own.
const MAX_SINGLE_POINTS: usize = 8;

/// The shortest list that is known to fail, and its run.
struct Search<'a, 'b> {
    trials: &'a mut Trials<'b>,
    holds: Vec<Delay>,
    last: Trial,
}

/// Returns the failing replay with the fewest holds, or `None` if even a replay of all holds does not fail.
pub fn fewest_holds(trials: &mut Trials, holds: &[Delay]) -> Result<Option<Trial>, Error> {
    let Some(last) = trials.fails_in_replay(holds)? else { return Ok(None) };
    let mut search = Search { trials, holds: holds.to_vec(), last };
    // Try switches first: a failure without any delay cannot be caused by a timeout that is too short. Late starts are
    // the next simplest cause.
    let kinds: [fn(&Delay) -> bool; 3] = [
        |delay| delay.hold == Hold::Switch,
        |delay| delay.hold != Hold::Switch && delay.pattern.operation == Operation::Start,
        |delay| delay.hold != Hold::Switch,
    ];
    for kind in kinds {
        search.keep_only(kind)?;
    }
    search.remove_points()?;
    search.remove_hits()?;
    if search.holds.len() > 1 && search.switch_at_one_point()? {
        search.remove_hits()?;
    }
    if search.holds.len() > 1 {
        search.stall_at_one_hit()?;
    }
    Ok(Some(search.last))
}

impl Search<'_, '_> {
    /// Continues with the holds of a trial that has failed. Returns whether there is such a trial.
    fn adopt(&mut self, trial: Option<Trial>) -> Result<bool, Error> {
        let Some(trial) = trial else { return Ok(false) };
        self.holds = trial.holds()?;
        self.last = trial;
        Ok(true)
    }

    /// Removes the other holds if the command still fails then. This needs no run if all or none would be removed.
    fn keep_only(&mut self, is_kept: impl Fn(&Delay) -> bool) -> Result<bool, Error> {
        let fewer: Vec<Delay> = self.holds.iter().filter(|delay| is_kept(delay)).cloned().collect();
        if fewer.is_empty() || fewer.len() == self.holds.len() {
            return Ok(!fewer.is_empty());
        }
        let trial = self.trials.fails_in_replay(&fewer)?;
        self.adopt(trial)
    }

    /// The points of the holds, without their numbers, in the order of their first holds.
    fn points(&self) -> Vec<Point> {
        let mut known = HashSet::new();
        self.holds.iter().map(|delay| delay.pattern.each()).filter(|point| known.insert(point.clone())).collect()
    }

    /// Removes all holds of a point together, because they often have the same effect in each iteration of a loop.
    fn remove_points(&mut self) -> Result<(), Error> {
        reduce::fewest(self.points(), |points| {
            let points: HashSet<&Point> = points.iter().collect();
            Ok(self.trials.count < MAX_RUNS_FOR_POINTS
                && self.keep_only(|delay| points.contains(&delay.pattern.each()))?)
        })
    }

    fn remove_hits(&mut self) -> Result<(), Error> {
        reduce::fewest(self.holds.iter().map(|delay| delay.pattern.clone()).collect(), |hits| {
            let hits: HashSet<&Point> = hits.iter().collect();
            Ok(self.trials.count < MAX_RUNS && self.keep_only(|delay| hits.contains(&delay.pattern))?)
        })
    }

    /// Tries one delay in place of all holds. It can often replace several delays that add up, or several switches.
    fn stall_at_one_hit(&mut self) -> Result<(), Error> {
        let total: u64 = self.holds.iter().map(|delay| delay.hold.length()).sum();
        for Delay { pattern, .. } in self.holds.clone().into_iter().rev().take(MAX_SINGLE_POINTS) {
            let limit = self.trials.runner.options.longest_delay(pattern.operation);
            let hold = Hold::Stall((2 * total).max(reduce::SHORTEST).min(limit));
            let trial = self.trials.fails_in_replay(&[Delay { pattern, hold }])?;
            if self.adopt(trial)? {
                break;
            }
        }
        Ok(())
    }

    /// Tries a switch at every hit of one point. A hold may be needed only because it shifts the hit number of another.
    fn switch_at_one_point(&mut self) -> Result<bool, Error> {
        let mut known = HashSet::new();
        let held = self.last.events()?.into_iter().rev().filter(|event| event.hold.is_some());
        let points = held.map(|event| (event.point.each(), event.thread)).filter(|point| known.insert(point.clone()));
        for (point, thread) in points.take(MAX_SINGLE_POINTS) {
            let replay = HashMap::from([(point, Hold::Switch)]);
            let trial =
                self.trials.fails(Plan { replay, replayed_thread: Some(thread), ..self.trials.base.clone() })?;
            if self.adopt(trial)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
