//! `shoal sim` runs a command with all its processes, one thread at a time, on a virtual clock.
//! `docs/guides/simulation.md` is the manual.
//!
//! The `shoal` process forks a supervisor for each run. A seccomp filter hands the futexes, sleeps, signals and exits
//! of the command to that supervisor, which parks each thread in its call until the thread's turn comes. A preloaded
//! library (`tools/sim/preload`) serves the clocks, and turns all other waits into requests to the supervisor. Pipes,
//! sockets, files and the process tree stay with the kernel.
//!
//! A seed looks for races by holding threads back, for a switch to another thread or for some virtual time. A thread
//! can be held at an operation, such as a publish, and at a preemption point, such as a lock. The manual calls these
//! two "action" and "place".
//!
//! Start at `run`, which starts one `supervisor`. The `scheduler` decides which thread runs, and `strategy` where a
//! seed holds a thread. `repeat`, `seeds` and `shrink` make several runs, and compare their failures by `symptom`.
#![deny(unsafe_code)]

mod deadline;
mod error;
mod folders;
#[allow(unsafe_code)]
mod linux;
mod network;
mod options;
mod outcome;
mod plan;
mod point;
mod protocol;
mod repeat;
mod run;
mod scheduler;
mod seeds;
mod shrink;
mod strategy;
mod supervisor;
mod symptom;
mod terminal;
mod times;
mod trial;

pub use options::{Host, Options};

use error::Error;
use plan::{Plan, Purpose};
use run::Runner;
use std::process::ExitCode;

/// Does what the options ask for, and prints the result. The calling process must have a single thread.
pub fn run(options: &Options, host: &Host) -> ExitCode {
    let status = Runner::new(options, host).and_then(|runner| match options.seeds {
        Some(count) => seeds::run(&runner, count),
        None if options.shrink => shrink::run(&runner),
        None if options.check => repeat::check(&runner),
        None => once(&runner),
    });
    ExitCode::from(status.unwrap_or_else(|error| {
        terminal::print(error);
        outcome::FAILED
    }))
}

fn once(runner: &Runner) -> Result<u8, Error> {
    let options = runner.options;
    let mut trial = runner.run(Plan::of_options(options, Purpose::Single))?;
    trial.folders.keep_results();
    if trial.outcome.status == 0 && (trial.plan.random_seed != 0 || options.delays().next().is_some()) {
        terminal::print(
            "a seed, a switch or a delay can miss its race after any change of the code or of rmw_shoal. If this \
             command has failed before, check the fix with --seeds",
        );
    }
    terminal::print(&trial.outcome);
    Ok(trial.outcome.status)
}
