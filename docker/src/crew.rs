//! The first process of a container. It starts the nodes, and ends them after a signal.

use crate::containers::{self, DOMAIN, Role, Side};
use crate::note::{Event, RecordWriter};
use crate::problem::{Result, at};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

#[derive(clap::Args)]
pub struct Options {
    /// The container's name
    name: String,
    /// How many nodes each of the larger containers has
    #[arg(long, env = "SHOAL_NODES", default_value_t = 17)]
    nodes: usize,
    /// The program that joins the two hosts
    #[arg(long, env = "SHOAL_BRIDGE", default_value = "shoal-bridge")]
    bridge: PathBuf,
    /// Where one bridge listens and the other connects
    #[arg(long, env = "SHOAL_MEETING", default_value = "127.0.0.1:7447")]
    meeting: String,
}

/// Runs until SIGTERM, which is what `docker stop` sends.
pub fn run(options: &Options) -> Result<()> {
    let container = containers::named(&options.name)?;
    // Start the bridge before blocking signals, because it would inherit the signal mask.
    let bridge = if let Role::Bridge(side) = container.role { Some(start_bridge(options, side)?) } else { None };
    let signals: SigSet = [Signal::SIGTERM, Signal::SIGCHLD].into_iter().collect();
    // Do this early: the kernel drops signals to the first process unless it blocks or handles them.
    at("blocking signals", signals.thread_block())?;
    let numbers = match container.role {
        Role::Talkers(place) => place * options.nodes..(place + 1) * options.nodes,
        _ => 0..1,
    };
    let mut nodes = numbers.map(|node| start(options, node)).collect::<Result<Vec<_>>>()?;
    while at("waiting for signals", signals.wait())? == Signal::SIGCHLD {
        report_exited_nodes(&mut nodes);
    }
    // The nodes leave when their input ends. Close all inputs first, so that they leave together.
    for node in &mut nodes {
        drop(node.stdin.take());
    }
    for node in &mut nodes {
        at("waiting for a node", node.wait())?;
    }
    bridge.map(stop_bridge).transpose()?;
    if matches!(container.role, Role::Witness | Role::Bridge(Side::Remote)) {
        remains();
    }
    Ok(())
}

fn start(options: &Options, node: usize) -> Result<Child> {
    let program = at("this program's path", std::env::current_exe())?;
    let mut command = Command::new(program);
    command.args(["node", &options.name, "--node", &node.to_string(), "--nodes", &options.nodes.to_string()]);
    // The nodes use ROS's default range. The bridge would not carry one that is limited to localhost.
    command.env("SHOAL_BENCH_DISCOVERY_RANGE", "SUBNET");
    at("starting a node", command.stdin(Stdio::piped()).spawn())
}

fn start_bridge(options: &Options, side: Side) -> Result<Child> {
    let mut command = Command::new(&options.bridge);
    command.args([if side == Side::Local { "--listen" } else { "--connect" }, &options.meeting]);
    command.args([
        "--quiet",
        "--domain",
        &DOMAIN.to_string(),
        "--allow=/flow_*",
        "--allow=/from_*",
        "--allow=/latched",
        // The judge requires each sample, also those that a paused bridge finds beyond their publisher's depth.
        "--topic=/*,congestion=block",
    ]);
    at(options.bridge.display(), command.spawn())
}

/// Stops the bridge, and prints a line if it exits with an error. The judge counts that line as a fault.
fn stop_bridge(mut bridge: Child) -> Result<()> {
    at("stopping the bridge", kill(Pid::from_raw(bridge.id() as i32), Signal::SIGTERM))?;
    let status = at("waiting for the bridge", bridge.wait())?;
    if !status.success() {
        eprintln!("the bridge has ended: {status}");
    }
    Ok(())
}

/// Prints a line for each node that has exited too early. The line is not a valid record, so the judge counts it as a
/// fault.
fn report_exited_nodes(nodes: &mut Vec<Child>) {
    nodes.retain_mut(|node| match node.try_wait() {
        Ok(None) => true,
        outcome => {
            eprintln!("a node has ended: {outcome:?}");
            false
        }
    });
}

/// Records which files and System V segments are left in shared memory.
fn remains() {
    let mut notes = RecordWriter::new();
    let mut folders = vec![PathBuf::from("/dev/shm")];
    while let Some(folder) = folders.pop() {
        for path in files(&folder) {
            notes.write(Event::Remains { path: path.display().to_string() });
            folders.extend(path.is_dir().then_some(path));
        }
    }
    // Skip the line of headings.
    for segment in std::fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default().lines().skip(1) {
        notes.write(Event::Remains { path: format!("the System V segment {segment}") });
    }
    notes.keep();
}

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}
