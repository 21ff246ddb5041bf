//! Starts the processes of each run, kills its peers, and prints the results.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use shoal_bench::peer::{self, Goal, Setup};
use shoal_bench_harness::child::ChildProcess;
use shoal_bench_harness::clock::{now, sleep_until};

use crate::plan::{MS, Plan};
use crate::roles::Measured;
use crate::{report, system_calls};

/// How long a peer process lives before it is killed, in ns.
const PEER_LIFETIME: u64 = 500 * MS;

/// How long the processes get to exit after the end of a run.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(clap::Args)]
pub struct Options {
    /// The library of an RMW. The targets apply to the first one, which also carries the load of the bare loop
    #[arg(long, required_unless_present = "role")]
    rmw: Vec<PathBuf>,
    /// How long each run is measured, in seconds
    #[arg(long, default_value_t = 60)]
    seconds: u32,
    /// How long the loop and the load run before the measurement, in seconds
    #[arg(long, default_value_t = 4)]
    warm_up: u32,
    /// Bind the real-time threads to this CPU (default: the kernel chooses)
    #[arg(long)]
    cpu: Option<usize>,
    /// Run only the cameras and their viewers as the load: no endpoints come and go, and no process is killed
    #[arg(long)]
    steady_load: bool,
    /// The SCHED_FIFO priority of the threads that the other RMWs start; 0 leaves them at ordinary priority
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(i32).range(0..=99))]
    peer_priority: i32,
    #[command(flatten)]
    peers: peer::Options,
}

/// Measures the bare loop and each RMW. Fails if the first RMW misses a target.
pub fn run(options: &Options) -> Result<()> {
    let (own_rmw, others) = options.rmw.split_first().context("name an RMW with --rmw")?;
    let own_rmw = &options.peers.defaults(own_rmw);
    println!("{}", report::heading());
    let bare = measure(options, own_rmw, true)?;
    println!("{}", report::row("bare futexes", &bare));
    let own = measure(options, own_rmw, false)?;
    println!("{}", report::row(&own_rmw.name(), &own));
    for other in others.iter().flat_map(|library| options.peers.setups(library, Goal::ControlLoop)) {
        match measure(options, &other, false) {
            Ok(measured) => println!("{}", report::row(&other.name(), &measured)),
            Err(error) => println!("{:24} failed: {error:#}", other.name()),
        }
    }
    let targets = report::targets(&own_rmw.name(), &own, &bare);
    println!();
    for line in targets.iter().filter_map(|target| target.line()) {
        println!("{line}");
    }
    ensure!(targets.iter().all(|target| target.is_met() == Some(true)), "a target was not met");
    Ok(())
}

/// Makes one run, in namespaces of its own.
fn measure(options: &Options, setup: &Setup, is_bare: bool) -> Result<Measured> {
    setup.run_isolated(|_| {
        let (tracepoint, from) = (system_calls::tracepoint()?, now() + u64::from(options.warm_up) * 1000 * MS);
        let until = from + u64::from(options.seconds) * 1000 * MS;
        // No thread of rmw_shoal takes part in a delivery.
        let middleware_priority = if setup.is_shoal() || is_bare { 0 } else { options.peer_priority };
        let rmw = setup.library.clone();
        let Options { cpu, steady_load, .. } = *options;
        run_processes(&Plan { rmw, is_bare, steady_load, cpu, middleware_priority, tracepoint, from, until }, setup)
    })?
}

fn run_processes(plan: &Plan, setup: &Setup) -> Result<Measured> {
    let [controller, plant, load] = ["controller", "plant", "load"].map(|role| Process::start(role, plan, setup));
    let (mut controller, mut plant, mut load) = (controller?, plant?, load?);
    let mut is_verified = false;
    while plan.is_running() {
        if !is_verified && now() + PEER_LIFETIME >= plan.from {
            setup.verify(controller.child.id(), 0)?;
            setup.verify(plant.child.id(), 0)?;
            is_verified = true;
        }
        // Dropping the process kills it.
        let _peer = if plan.steady_load { None } else { Some(Process::start("peer", plan, setup)?) };
        sleep_until(now() + PEER_LIFETIME);
    }
    let end = Instant::now() + EXIT_TIMEOUT;
    let (measured, of_plant) = (controller.result(end)?, plant.result(end)?);
    load.result(end)?;
    if setup.is_tuned() && !is_verified {
        bail!("the run was too short to check the tuned configuration");
    }
    let raised_threads = measured.raised_threads + of_plant.raised_threads;
    Ok(Measured { costs: measured.costs.plus(of_plant.costs), raised_threads, ..measured })
}

struct Process {
    role: &'static str,
    child: ChildProcess,
}

impl Process {
    fn start(role: &'static str, plan: &Plan, setup: &Setup) -> Result<Process> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["--role", role, "--plan", &serde_json::to_string(plan)?]).stdout(Stdio::piped());
        setup.configure(command.env_remove("SHOAL_DIR").env_remove("SHOAL_GROUP"));
        Ok(Process { role, child: ChildProcess::start(&mut command)? })
    }

    /// Reads what the process has measured.
    fn result(&mut self, end: Instant) -> Result<Measured> {
        let result = self.child.receive(|| end.saturating_duration_since(Instant::now()));
        result.with_context(|| format!("the {} has failed, or has not ended in time", self.role))
    }
}
