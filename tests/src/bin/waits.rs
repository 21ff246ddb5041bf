//! Measures how fast signals and messages wake waiting threads: `cargo xtask waits`.

use clap::Parser;
use shoal_tests::own::in_own_directory;
use shoal_tests::waits::{run, Options};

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
    let Arguments { signals, samples } = Arguments::parse();
    in_own_directory(|_| run(Options { signals: signals as usize, samples: samples as usize }))
}
