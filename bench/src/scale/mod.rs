//! Starts many nodes on several RMWs in turn. Compares each run with the baseline: processes that load the same
//! libraries, but use no middleware. Start reading at [`run`].

mod fleet;
mod measure;
mod options;
mod outcome;
mod plot;
mod targets;

pub use options::{Client, Options};

use crate::peer::{Goal, namespace};
use anyhow::{Context as _, Result, bail};
use indicatif::{ProgressBar, ProgressStyle};
use measure::SetupFailed;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use options::{BASELINE, Trial};
use outcome::Outcome;
use shoal_bench_harness::target::Target;

/// Makes all runs, prints a line for each, and writes `results.json` and the plots.
///
/// # Errors
/// A process cannot be started, or the results cannot be written. With `strict`, an incomplete run is an error, too.
pub fn run(options: &Options) -> Result<()> {
    std::fs::create_dir_all(&options.out).context(options.out.display().to_string())?;
    raise_limits();
    let trials = trials(options);
    if trials.iter().any(|trial| !trial.setup.is_shoal()) {
        namespace::acquire_permission()?;
    }
    let progress = ProgressBar::new(trials.len() as u64);
    progress.set_style(
        ProgressStyle::with_template("{elapsed_precise} {bar:20} {pos}/{len} {msg}")
            .unwrap_or_else(|_| ProgressStyle::default_bar()),
    );
    let mut outcomes: Vec<Outcome> = Vec::new();
    let mut failures = Vec::new();
    println!("{}", Outcome::heading());
    for trial in trials {
        let mut outcome = match trial.run(&progress) {
            Err(why) if why.is::<SetupFailed>() => {
                let line = format!("{:27} {:5} failed: {why}", trial.name, trial.nodes);
                progress.suspend(|| println!("{line}"));
                progress.inc(1);
                failures.push(line);
                continue;
            }
            outcome => outcome?,
        };
        let baseline = outcomes.iter().chain([&outcome]).find(|o| o.is_baseline() && o.is_comparable_to(&outcome));
        outcome.baseline_memory = baseline.map(|baseline| baseline.memory.total());
        progress.suspend(|| println!("{}", outcome.line()));
        progress.inc(1);
        outcomes.push(outcome);
    }
    progress.finish_and_clear();
    let own = options.peers.defaults(&options.rmw[0]).name();
    let targets = targets::check(&outcomes, &own, !options.workload.joins_at_once());
    println!("\n{}", targets.iter().filter_map(Target::line).collect::<Vec<_>>().join("\n"));
    outcome::write(&options.out.join("results.json"), options, &outcomes, &targets, &failures)?;
    plot::draw_all(&options.out, &outcomes)?;
    println!("results.json, the plots and the logs of the nodes are in {}", options.out.display());
    let failed = failures.len() + outcomes.iter().filter(|outcome| !outcome.is_complete()).count();
    if failed > 0 && options.strict {
        bail!("{failed} of the runs are incomplete: see above, and the logs in {}", options.out.display());
    }
    Ok(())
}

/// The runs for each number and kind of nodes: the baseline, then every RMW.
fn trials(options: &Options) -> Vec<Trial<'_>> {
    let mut trials = Vec::new();
    for &nodes in &options.nodes {
        for &client in &options.client {
            let trial =
                |name: String, setup, events| Trial { options, setup, daemon: None, name, client, nodes, events };
            trials.push(trial(BASELINE.into(), options.peers.defaults(&options.rmw[0]), 0));
            for events in std::iter::once(0).chain((options.events > 0).then_some(options.events)) {
                let setups = options.rmw.iter().flat_map(|library| options.peers.setups(library, Goal::StartUp));
                trials.extend(setups.map(|setup| trial(setup.name(), setup, events)));
            }
        }
    }
    trials
}

/// Raises the limit of open files as far as possible, because each node has a pipe.
fn raise_limits() {
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        // If this fails, the start of many nodes fails later with an error message.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}
