//! One node that produces load. The program `scale` starts it.

use clap::Parser;

#[derive(Parser)]
#[command(about = "Run one node that produces load on an RMW, controlled by lines on its input")]
struct Cli {
    #[command(flatten)]
    options: shoal_bench::node::Options,
}

fn main() -> std::process::ExitCode {
    shoal_bench_harness::exit_code("load_node", shoal_bench::node::run(&Cli::parse().options).map_err(Into::into))
}
