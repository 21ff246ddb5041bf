//! `--shrink`: reduces a failing seed to the fewest *holds* (injected switches and delays) that fail in the same way.
//!
//! A seed's run is the *undisturbed* run, which has no holds, with a list of holds added. So a replay of that list is
//! the same run. Each hold is named by its process, its operation or preemption point, and a count. Most names stay
//! valid when other holds are removed. A *trial* is one run, and the *goal* is the [symptom](crate::symptom) that a
//! trial has to show. `search` removes holds while the symptom remains, and `simplify` turns the rest into options that
//! a user can keep. A last run records the stacks, in which `sources` finds the source lines. `order` compares the
//! operations with those of the undisturbed run.

mod order;
mod reduce;
mod search;
mod simplify;
mod sources;
mod symbols;
mod trials;

use crate::error::Error;
use crate::folders::STACKS_FILE;
use crate::outcome::Reason;
use crate::plan::{Plan, Purpose};
use crate::repeat;
use crate::run::Runner;
use crate::supervisor::{Occasion, Stack};
use crate::terminal::print;
use crate::trial::Trial;
use trials::Trials;

/// If many holds remain, the report shows this many of the last ones, and its test command uses the seed.
const MAX_SHOWN_OF_MANY: usize = 3;

/// Returns the status of the seed.
pub fn run(runner: &Runner) -> Result<u8, Error> {
    let seed = runner.options.seed.unwrap_or(0);
    let mut trials = Trials::new(runner);
    let undisturbed = trials.run_undisturbed(seed)?;
    let failure = trials.run_seed(seed)?;
    let status = failure.outcome.status;
    if status == 0 {
        return Err(Error::Target { option: "--shrink".into(), problem: format!("seed {seed} does not fail") });
    }
    if let Some(cause) = failure.outcome.uncontrolled.first() {
        print(format_args!("seed {seed} is not repeatable, so what follows may be chance: {cause}"));
    }
    trials.set_goal(&failure)?;
    let start = undisturbed.folders.created;
    let (text, mut trial) = report(&mut trials, failure, undisturbed)?;
    let waits = if hangs(&trial) { sources::describe_hang(&stacks(&mut trials, &trial)?) } else { String::new() };
    let command_line = trial.command_line(runner.options, &[]);
    // Check that the suggested command line fails in the same way. If not, `again` is a report of the differences.
    let again = repeat::alone(runner, &command_line, &mut trial, &trials.baseline, start)?;
    trials.check_interrupts()?;
    let text = again.map_or_else(std::convert::identity, |mut again| {
        again.folders.keep();
        let (symptom, output) = (trials.symptom_of(&again), again.output_file());
        format!("{text}{waits}\n  it fails with {symptom}\n  output: {}\n  test: {command_line}", output.display())
    });
    print(format_args!("seed {seed} {text}"));
    Ok(status)
}

/// Shrinks the failure. Returns the text of the report, and the run that shows the failure.
fn report(trials: &mut Trials, failure: Trial, undisturbed: Trial) -> Result<(String, Trial), Error> {
    if trials.matches_goal(&undisturbed) {
        return report_undisturbed(trials, undisturbed);
    }
    let Some(replay) = search::fewest_holds(trials, &failure.holds()?)? else {
        return Ok(("fails, but a replay of its switches and delays does not".into(), failure));
    };
    let Some(trial) = simplify::as_options(trials, &replay)? else {
        let (holds, runs) = (replay.holds()?.len(), trials.count);
        let last = sources::describe(&stacks(trials, &replay)?, MAX_SHOWN_OF_MANY).text;
        let text = format!(
            "still needs {holds} switches and delays after {runs} runs. Another failing seed may need fewer. These are \
             the last:{last}"
        );
        return Ok((text, failure));
    };
    let order = order::describe(&trial, &undisturbed)?;
    Ok((format!("fails if {}", conditions(trials, &trial, &order)?), trial))
}

/// For a command that also fails without any hold. It may still be a race, so find the holds that make it pass.
fn report_undisturbed(trials: &mut Trials, undisturbed: Trial) -> Result<(String, Trial), Error> {
    // The undisturbed run still had the seed's random numbers. Try without those, too.
    let Some(failure) = trials.fails(Plan { random_seed: 0, ..trials.base.clone() })? else {
        let text = "fails without any delay, because of its random numbers or its order of objects in sets and maps";
        return Ok((text.into(), undisturbed));
    };
    let text = "fails without any delay, also without the seed";
    let Some(passing) = trials.find_passing_seed()? else { return Ok((text.into(), failure)) };
    let undisturbed = trials.run_undisturbed(passing.plan.seed)?;
    // From here on the goal is to pass, so the same search finds the fewest holds that make the command pass.
    trials.set_goal(&passing)?;
    let replay =
        if trials.matches_goal(&undisturbed) { None } else { search::fewest_holds(trials, &passing.holds()?)? };
    let fix = match replay.map(|replay| simplify::as_options(trials, &replay)).transpose()?.flatten() {
        Some(trial) => format!("It is a race: the command passes if {}", conditions(trials, &trial, "")?),
        None => format!("Seed {} passes", passing.plan.seed),
    };
    Ok((format!("{text}. {fix}"), failure))
}

/// Describes a trial's delays in words, followed by the changed `order` and the source lines of the holds.
fn conditions(trials: &mut Trials, trial: &Trial, order: &str) -> Result<String, Error> {
    let delays = &trial.plan.delays;
    let report = sources::describe(&stacks(trials, trial)?, delays.len());
    let conditions = Vec::from_iter(delays.iter().map(|delay| report.describe_delay(delay))).join(", and ");
    Ok(conditions + order + &report.text)
}

/// Repeats a trial to record its stacks. Returns none if the repetition ends differently, as they would mislead.
fn stacks(trials: &mut Trials, trial: &Trial) -> Result<Vec<Stack>, Error> {
    let again = trials.run(Plan { purpose: Purpose::Explain, ..trial.plan.clone() })?;
    let stacks: Vec<Stack> = again.read(STACKS_FILE)?;
    // This run is killed where it hangs, so it has another status.
    let has_hung = stacks.iter().any(|stack| matches!(stack.occasion, Occasion::Hang));
    let is_same = if hangs(trial) { has_hung } else { trials.symptom_of(&again) == trials.symptom_of(trial) };
    Ok(if is_same { stacks } else { Vec::new() })
}

fn hangs(Trial { outcome, .. }: &Trial) -> bool {
    outcome.has_stood_still || outcome.is_overdue() || matches!(outcome.reason, Reason::Deadlock | Reason::Duration)
}
