//! Turns the few remaining holds of a seed into `--delay` and `--switch` options that are easy to read, and that
//! survive a change of the code.
//!
//! A *hold* delays a thread (`Hold::Stall`), or lets the others run first (`Hold::Switch`). Its place is an operation,
//! such as a publish, or a preemption point (`Operation::At`): a location in the code, which moves when the code
//! changes. Each simplification is tried in a whole run (a `Trial`), and is kept only if that run still fails.

use super::reduce;
use super::trials::Trials;
use crate::error::Error;
use crate::options::Delay;
use crate::plan::Plan;
use crate::point::{Event, Hold, Point};
use crate::protocol::Operation;
use crate::trial::Trial;

const MAX_OPTIONS: usize = 8;
/// Added to a delay that moves to an operation. There a Python thread keeps the interpreter's lock, and another thread
/// waits 5 ms before it requests that lock.
const TIME_FOR_INTERPRETER: u64 = 10_000_000;

/// The plan of `last` has the simplest options that are known to fail.
struct Simplifier<'a, 'b> {
    trials: &'a mut Trials<'b>,
    last: Trial,
}

/// Returns a failing run whose plan has the options. `None`: there are too many holds, or as options they do not fail.
pub fn as_options(trials: &mut Trials, replay: &Trial) -> Result<Option<Trial>, Error> {
    let events = replay.events()?;
    let mut delays = replay.holds()?;
    if delays.len() > MAX_OPTIONS {
        return Ok(None);
    }
    for delay in &mut delays {
        delay.pattern = pattern_of(&delay.pattern, &events);
    }
    let Some(last) = trials.fails_with(&delays)? else { return Ok(None) };
    let mut simplifier = Simplifier { trials, last };
    for index in 0..simplifier.delays().len() {
        simplifier.prefer_switch_or_operation(index)?;
        simplifier.round(index)?;
    }
    simplifier.drop_needless()?;
    // A command without the seed's random numbers is simpler, too.
    let Simplifier { trials, last } = simplifier;
    Ok(Some(trials.fails(Plan { random_seed: 0, ..last.plan.clone() })?.unwrap_or(last)))
}

impl Simplifier<'_, '_> {
    fn delays(&self) -> Vec<Delay> {
        self.last.plan.delays.clone()
    }

    /// Replaces an option if the command still fails with the new one, and returns whether it does.
    fn replace(&mut self, index: usize, pattern: Point, hold: Hold) -> Result<bool, Error> {
        let mut delays = self.delays();
        delays[index] = Delay { pattern, hold };
        let Some(trial) = self.trials.fails_with(&delays)? else { return Ok(false) };
        self.last = trial;
        Ok(true)
    }

    /// Drops options that only shifted the hit number of a preemption point which has since been replaced by an
    /// operation.
    fn drop_needless(&mut self) -> Result<(), Error> {
        reduce::fewest(self.delays(), |fewer| {
            let Some(trial) = self.trials.fails_with(fewer)? else { return Ok(false) };
            self.last = trial;
            Ok(true)
        })
    }

    /// Tries to replace a delay at a preemption point by a switch, or else to move it to the thread's next or previous
    /// operation.
    fn prefer_switch_or_operation(&mut self, index: usize) -> Result<(), Error> {
        let Delay { pattern, hold } = self.delays().swap_remove(index);
        let is_stall_in_code = pattern.operation == Operation::At && hold != Hold::Switch;
        if !is_stall_in_code || self.replace(index, pattern.clone(), Hold::Switch)? {
            return Ok(());
        }
        let events = self.last.events()?;
        let Some(position) = events.iter().position(|event| pattern.includes(&event.point)) else { return Ok(()) };
        let is_operation =
            |event: &&Event| event.thread == events[position].thread && event.point.operation != Operation::At;
        let neighbours = [events[position..].iter().find(is_operation), events[..position].iter().rfind(is_operation)];
        let limit = self.trials.runner.options.max_stall;
        let hold = Hold::Stall((hold.length() + TIME_FOR_INTERPRETER).min(limit));
        for neighbour in neighbours.into_iter().flatten() {
            if self.replace(index, pattern_of(&neighbour.point, &events), hold)? {
                break;
            }
        }
        Ok(())
    }

    /// Rounds the length of a delay to a time such as 2 ms or 50 ms, with which the command still fails.
    fn round(&mut self, index: usize) -> Result<(), Error> {
        let Delay { pattern, hold: Hold::Stall(length) } = self.delays().swap_remove(index) else { return Ok(()) };
        let limit = self.trials.runner.options.longest_delay(pattern.operation);
        let round = reduce::round_time(length, limit, |time| self.replace(index, pattern.clone(), Hold::Stall(time)))?;
        if self.delays()[index].hold != Hold::Stall(round) {
            self.replace(index, pattern, Hold::Stall(round))?;
        }
        Ok(())
    }
}

/// The pattern for a point. It omits the number of an operation that occurs only once.
fn pattern_of(point: &Point, events: &[Event]) -> Point {
    let each = point.each();
    if point.operation == Operation::At || events.iter().filter(|event| each.includes(&event.point)).count() > 1 {
        point.clone()
    } else {
        each
    }
}
