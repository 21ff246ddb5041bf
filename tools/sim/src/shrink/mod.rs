//! `--shrink`: reduces a failing seed to the fewest holds that fail in the same way.
//!
//! A seed's run is an undisturbed run with a list of holds, so a replay of that list is the same run. Each hold is named
//! by its process, its action or place, and a count. Most names stay valid when other holds are removed. `search` removes
//! them while the [symptom](crate::symptom) remains, and `simplify` turns the rest into options that a user can keep. A
//! last run shows the stacks for `sources`, and `explain` compares its actions with those of an undisturbed run.

mod explain;
mod reduce;
mod search;
mod simplify;
mod sources;
mod symbols;
mod trials;

use crate::error::Error;
use crate::options::Delay;
use crate::outcome::Reason;
use crate::plan::{Plan, Purpose, STACKS_FILE};
use crate::run::Runner;
use crate::stack::Stack;
use crate::terminal::say;
use trials::{Trial, Trials};

/// If many holds remain, the report shows the last ones, and the test is the seed.
const MAX_SHOWN_OF_MANY: usize = 3;

/// Returns the status of the seed.
pub fn run(runner: &Runner, seed: u64) -> Result<u8, Error> {
    let mut trials = Trials::new(runner, seed);
    let failure = trials.run(Plan::of_seed(seed, Purpose::Shrink))?;
    let status = failure.outcome.status;
    if status == 0 {
        let problem =
            format!("seed {seed} does not fail. If it has failed before, a file that it reads may have changed");
        return Err(Error::Target { option: "--shrink".into(), problem });
    }
    if let Some(cause) = failure.outcome.uncontrolled.first() {
        say(format_args!("seed {seed} is not repeatable, so what follows may be chance: {cause}"));
    }
    say(format_args!("seed {seed} {}", report(&mut trials, failure)?));
    Ok(status)
}

fn report(trials: &mut Trials, failure: Trial) -> Result<String, Error> {
    let plain = trials.aim_at(&failure)?;
    if trials.is_wanted(&plain) {
        return report_undisturbed(trials, plain);
    }
    let Some(replay) = search::fewest_holds(trials, &failure.holds()?)? else {
        return Ok(format!(
            "fails, but a replay of its switches and delays does not. The name of a node or a program may differ from \
             run to run. --check shows whether the seed repeats{}",
            ending(trials, failure, &plain.output())?
        ));
    };
    let Some(trial) = simplify::as_options(trials, &replay, &plain)? else {
        let runs = trials.count;
        let last = sources::describe(&stacks(trials, &replay)?, MAX_SHOWN_OF_MANY, &failure.output()).text;
        return Ok(format!(
            "still needs {} switches and delays after {runs} runs. Another failing seed may need fewer. These are the \
             last:{last}{}",
            replay.holds()?.len(),
            ending(trials, failure, &plain.output())?
        ));
    };
    Ok(format!("fails if {}{}", conditions(trials, &trial, &plain)?, ending(trials, trial, &plain.output())?))
}

/// A race can also be lost in the undisturbed run. Then the holds that make the command pass show where it is.
fn report_undisturbed(trials: &mut Trials, plain: Trial) -> Result<String, Error> {
    let Some(failure) = trials.fails(Plan::of_seed(0, Purpose::Shrink))? else {
        let cause = "its random numbers, or of its order of objects in sets and maps";
        return Ok(format!("fails without any delay, because of {cause}{}", ending(trials, plain, "")?));
    };
    let mut cure = String::new();
    let mut usual_output = String::new();
    if let Some(passing) = trials.find_passing_seed()? {
        usual_output = passing.output();
        let plain = trials.aim_at(&passing)?;
        let replay = if trials.is_wanted(&plain) { None } else { search::fewest_holds(trials, &passing.holds()?)? };
        cure = match replay.map(|replay| simplify::as_options(trials, &replay, &plain)).transpose()?.flatten() {
            Some(trial) => format!(". It is a race: the command passes if {}", conditions(trials, &trial, &plain)?),
            None => format!(". Seed {} passes", passing.outcome.seed),
        };
    }
    Ok(format!("fails without any delay, also without the seed{cure}{}", ending(trials, failure, &usual_output)?))
}

/// The options of a trial in words, what they have changed, and where they have held the threads.
fn conditions(trials: &mut Trials, trial: &Trial, plain: &Trial) -> Result<String, Error> {
    let delays = &trial.run.plan.delays;
    let sources = sources::describe(&stacks(trials, trial)?, delays.len(), &trial.output());
    let conditions = Vec::from_iter(delays.iter().map(|delay| explain::condition(delay, &sources))).join(", and ");
    let mut findings = Vec::new();
    if trial.outcome.status != 0 {
        findings = explain::findings(trial.events()?, trial.outcome.end, plain.events()?, sources.has_overtaker);
    }
    Ok(findings.iter().fold(conditions, |text, line| text + "\n  " + line) + &sources.text)
}

/// Repeats a trial, for the stacks of its threads.
fn stacks(trials: &mut Trials, trial: &Trial) -> Result<Vec<Stack>, Error> {
    trials.run(Plan { purpose: Purpose::Explain, ..trial.run.plan.clone() })?.read(STACKS_FILE)
}

/// How a trial has ended, and the command that repeats it.
fn ending(trials: &mut Trials, mut trial: Trial, usual_output: &str) -> Result<String, Error> {
    let hangs = trial.outcome.has_stood_still || matches!(trial.outcome.reason, Reason::Deadlock | Reason::Duration);
    let waits = if hangs { sources::describe_hang(&stacks(trials, &trial)?) } else { String::new() };
    let options = trials.runner.options;
    let Plan { seed, random_seed, ref delays, .. } = trial.run.plan;
    let mut words = if seed == 0 { delays.iter().map(Delay::to_string).collect() } else { options.of_seed(seed) };
    if random_seed != seed {
        words.push(format!("--random-seed={random_seed}"));
    }
    trial.run.folders.keep();
    Ok(format!(
        "{waits}\n  the failure ends with {}. Its output is in {}{}\n  test: {}",
        trial.outcome.ending(),
        trial.output_file().display(),
        explain::new_lines(&trial.output(), usual_output, &trials.symptom_of(&trial).lines),
        options.command_line(words, trial.outcome.has_own_network)
    ))
}
