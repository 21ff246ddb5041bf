//! Measures a 1 kHz control loop at real-time priority under load, on any RMW and on bare futexes.
//!
//! docs/reference/benchmarks.md describes the method. Start reading at [`driver`], which starts this program again for
//! each process of a run. [`roles`] has what these processes do.

mod allocations;
mod bare;
mod driver;
mod link;
mod load;
mod meter;
mod plan;
mod report;
mod roles;
mod system_calls;
mod threads;

use std::process::ExitCode;

use clap::Parser;

#[derive(Parser)]
#[command(about = "Measure a 1 kHz SCHED_FIFO loop under load. Needs root")]
struct Arguments {
    #[command(flatten)]
    options: driver::Options,
    /// Run as one process of a measurement
    #[arg(long, hide = true, requires = "plan")]
    role: Option<roles::Role>,
    /// The plan of that run, as JSON
    #[arg(long, hide = true)]
    plan: Option<String>,
}

fn main() -> ExitCode {
    let Arguments { options, role, plan } = Arguments::parse();
    let result = match (role, plan) {
        (Some(role), Some(plan)) => roles::run_role(role, &plan),
        _ => driver::run(&options),
    };
    shoal_bench_harness::exit_code("realtime", result)
}
