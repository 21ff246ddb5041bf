//! `shoal sim` runs a command with all its processes, one thread at a time, on a virtual clock.
//! `docs/guides/simulation.md` is the manual.
//!
//! The process of `shoal` forks a *supervisor* for each run. A seccomp filter hands the futexes, sleeps, signals and exits
//! of the command to that supervisor, which holds each thread in its call until the thread's turn comes. A preloaded
//! library (`tools/sim/preload`) serves the clocks, and turns all other waits into requests to the supervisor. Pipes, sockets,
//! files and the process tree stay with the kernel.
//!
//! From the bottom up: `protocol` is shared with the preloaded library; `scheduler` decides who runs, and `strategy`
//! where a seed holds a thread, both without system calls; `linux` has the system calls; `supervisor` connects them; `run`
//! starts a supervisor with a `plan`; `check`, `seeds` and `shrink` start several, and tell failures apart by their
//! `symptom`.
#![deny(unsafe_code)]

mod changed_files;
mod check;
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
mod run;
mod scheduler;
mod seeds;
mod shrink;
mod stack;
mod strategy;
mod supervisor;
mod symptom;
mod terminal;
mod times;

pub use options::{Host, Node, Options};

use error::Error;
use plan::{Plan, Purpose};
use run::Runner;
use std::process::ExitCode;

/// Does what the options ask for, and prints the result. The calling process must have a single thread.
pub fn run(options: &Options, host: &Host) -> ExitCode {
    let status = Runner::new(options, host).and_then(|runner| match options.seeds {
        Some(count) => seeds::run(&runner, count),
        None if options.shrink => shrink::run(&runner, options.seed.unwrap_or(0)),
        None if options.check => check::run(&runner),
        None => once(&runner),
    });
    ExitCode::from(status.unwrap_or_else(|error| {
        terminal::say(error);
        outcome::FAILED
    }))
}

fn once(runner: &Runner) -> Result<u8, Error> {
    let mut run = runner.start(Plan::of_options(runner.options, Purpose::Single))?;
    let outcome = runner.wait(&mut run)?;
    run.folders.keep_results();
    terminal::say(&outcome);
    Ok(outcome.status)
}
