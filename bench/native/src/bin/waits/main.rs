//! Measures how fast an interruption or a message wakes a waiting thread, and how much CPU time the waiting
//! takes.
//!
//! `cargo xtask waits` runs this program.

mod common;
mod handoff;
mod interruption;

use clap::Parser;
use shoal_tests::own::in_own_directory;

/// Measures and prints everything. Returns false if a wait did not return or a sample did not arrive.
fn run(options: &Arguments) -> bool {
    println!("From a signal until each thread's wait returns, in µs, over {} signals each", options.signals);
    println!(
        "(full rate: the publisher never pauses, so no thread sleeps; with more threads than CPUs, they take turns)"
    );
    let all_returned = interruption::run(options.signals as usize);
    println!("From a publish until the reader's wait returns, in µs, with the reader's CPU time per message");
    let all_arrived = handoff::run(options.samples as usize);
    all_returned && all_arrived
}

#[derive(Parser)]
#[command(about = "Measure how fast an interruption or a message wakes a waiting thread")]
struct Arguments {
    /// How many signals to send for each kind of interruption
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..))]
    signals: u32,
    /// How many messages to send at each rate
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
    samples: u32,
}

fn main() -> std::process::ExitCode {
    let options = Arguments::parse();
    in_own_directory(|_| run(&options))
}
