//! Measures a 1 kHz control loop at real-time priority under load, on any RMW and on bare futexes.
//!
//! In each cycle, a *controller* thread publishes 8 bytes and takes the answer of a *plant* process, calls a service of
//! the plant, and exchanges a guard condition with a *worker* thread. It waits up to 100 ms for each answer. Both
//! processes lock their memory. The SCHED_FIFO priority is 80 for the controller and the plant, 70 for the worker, and
//! 60 for the threads that another RMW starts in these processes. Daemons have ordinary priority. Tuned Fast DDS has no
//! data sharing here, because subscribers that take nothing can block its publisher.
//!
//! Two cameras and two viewers load the machine at ordinary priority, one of each in the controller's context. For the
//! baseline, they run on rmw_shoal. This load costs the other RMWs more, because they allocate memory for each image.
//!
//! Start reading at [`driver`], which starts this program again for each process of a run. [`roles`] has what these
//! processes do.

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
