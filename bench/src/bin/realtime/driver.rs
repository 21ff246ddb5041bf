//! Starts the processes of each run, kills its peers, and prints the results.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use shoal_bench::child::ChildProcess;

use crate::plan::{Plan, MS};
use crate::roles::Measured;
use crate::system::{self, now, Result};
use crate::{report, system_calls};

/// How long a peer process lives before it is killed, in ns.
const PEER_LIFE: u64 = 500 * MS;

/// How long the processes get to exit after the end of a run.
const ENDING: Duration = Duration::from_secs(10);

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
    /// The program `rmw_zenohd`. It is started for the run of `rmw_zenoh_cpp`, in the network of that run
    #[arg(long)]
    router: Option<PathBuf>,
}

/// Measures the bare loop and each RMW. Fails if the first RMW misses a target.
pub fn run(options: &Options) -> Result<()> {
    let (own_rmw, others) = options.rmw.split_first().ok_or("name an RMW with --rmw")?;
    println!("{}", report::heading());
    let bare = measure(options, own_rmw, true)?;
    println!("{}", report::row("bare futexes", &bare));
    let own = measure(options, own_rmw, false)?;
    println!("{}", report::row(&name_of(own_rmw), &own));
    for other in others {
        match measure(options, other, false) {
            Ok(measured) => println!("{}", report::row(&name_of(other), &measured)),
            Err(error) => println!("{:20} failed: {error}", name_of(other)),
        }
    }
    let targets = report::targets(&name_of(own_rmw), &own, &bare);
    println!();
    for line in targets.iter().filter_map(|target| target.line()) {
        println!("{line}");
    }
    if targets.iter().all(|target| target.is_met() == Some(true)) {
        Ok(())
    } else {
        Err("a target was not met".into())
    }
}

fn name_of(rmw: &Path) -> String {
    rmw.file_stem().unwrap_or_default().to_string_lossy().trim_start_matches("lib").into()
}

/// Makes one run. It uses a separate thread, so that the run's namespaces end with that thread.
fn measure(options: &Options, rmw: &Path, is_bare: bool) -> Result<Measured> {
    let isolated = || {
        system::isolate()?;
        let router = options.router.as_deref().filter(|_| name_of(rmw).contains("zenoh"));
        // Dropping the process kills it.
        let _router = router.map(start_router).transpose()?;
        let (tracepoint, from) = (system_calls::tracepoint()?, now() + u64::from(options.warm_up) * 1000 * MS);
        let until = from + u64::from(options.seconds) * 1000 * MS;
        conduct(&Plan { rmw: rmw.to_owned(), is_bare, cpu: options.cpu, tracepoint, from, until })
    };
    std::thread::scope(|scope| scope.spawn(isolated).join().map_err(|_| "the run has panicked")?)
}

/// Nodes that start before the router listens connect to it during the warm-up.
fn start_router(program: &Path) -> Result<ChildProcess> {
    ChildProcess::start(Command::new(program).stdout(Stdio::null()))
        .map_err(|error| format!("cannot start the router {}: {error}", program.display()).into())
}

fn conduct(plan: &Plan) -> Result<Measured> {
    let [controller, plant, load] = ["controller", "plant", "load"].map(|role| Process::start(role, plan));
    let (mut controller, mut plant, mut load) = (controller?, plant?, load?);
    while plan.goes_on() {
        // Dropping the process kills it.
        let _peer = Process::start("peer", plan)?;
        system::sleep_until(now() + PEER_LIFE);
    }
    let end = Instant::now() + ENDING;
    let (measured, of_plant) = (controller.result(end)?, plant.result(end)?);
    load.result(end)?;
    Ok(Measured { costs: measured.costs.plus(of_plant.costs), ..measured })
}

struct Process {
    role: &'static str,
    child: ChildProcess,
}

impl Process {
    fn start(role: &'static str, plan: &Plan) -> Result<Process> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["--role", role, "--plan", &serde_json::to_string(plan)?]).stdout(Stdio::piped());
        command.env_remove("SHOAL_DIR").env_remove("SHOAL_GROUP");
        Ok(Process { role, child: ChildProcess::start(&mut command)? })
    }

    /// Reads what the process has measured. Skips lines that are not JSON, which are the RMW's log.
    fn result(&mut self, end: Instant) -> Result<Measured> {
        let lines = self.child.lines().ok_or("a process without output")?;
        let next = || lines.recv_timeout(end.saturating_duration_since(Instant::now())).ok();
        let result = std::iter::from_fn(next).find_map(|line| serde_json::from_str(&line).ok());
        result.ok_or_else(|| format!("the {} has failed, or has not ended in time", self.role).into())
    }
}
