//! Measures many nodes on several RMWs in turn: `cargo xtask scale`.

use clap::Parser;

#[derive(Parser)]
#[command(about = "Start many nodes on several RMWs in turn, and measure what they cost")]
struct Cli {
    #[command(flatten)]
    options: shoal_bench::scale::Options,
}

fn main() -> std::process::ExitCode {
    shoal_bench_harness::exit_code("scale", shoal_bench::scale::run(&Cli::parse().options))
}
