//! The rows whose nodes are real rclcpp nodes. Their processes run the program in bench/rclcpp.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use shoal_bench::peer::namespace;
use shoal_bench_harness::usage;

use crate::child::Process;
use crate::executors::{self, RECORDER_CPU, ROBOT_CPU};
use crate::figures::{CPU, DELIVERED, Figure, LATENCY, MEMORY, WALL_TIME};
use crate::headline;
use crate::role::executor::Report;
use crate::runner::Runner;
use crate::topology::{self, AUTOWARE_PROCESSES, Node, Output};
use crate::work::Executor;

/// How long many nodes may take to start and match.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// How often to check that all processes still run while they start.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Leaves time to discover the services and rclcpp's own topics, for which no node waits.
const SETTLING_TIME: Duration = Duration::from_secs(5);

/// The nodes of a row have not all started and matched. The tables show this differently from other errors.
#[derive(Debug, thiserror::Error)]
#[error("did not start: {0}")]
pub struct DidNotStart(String);

/// How the nodes of a process run.
#[derive(Clone, Copy)]
struct Mode {
    loaned: bool,
    executor: Executor,
}

impl Mode {
    const PLAIN: Mode = Mode { loaned: false, executor: Executor::SingleThreaded };
}

/// Measures [`topology::robot`].
pub fn robot(runner: &Runner, executor: Executor) -> Result<Vec<Figure>> {
    let reports = spin(runner, &topology::robot(), Mode { executor, ..Mode::PLAIN })?;
    executors::robot_figures(&reports, runner.durations.seconds)
}

/// Measures [`topology::camera`]. The CPU time is that of both processes.
pub fn images(runner: &Runner, size: usize, rate: u32, loaned: bool, executor: Executor) -> Result<Vec<Figure>> {
    let reports = spin(runner, &topology::camera(size, rate.into()), Mode { loaned, executor })?;
    headline::verify_network(&runner.setup, size)?;
    Ok([executors::shared_figures(&reports)?, vec![cpu_per_message(&reports)]].concat())
}

/// Measures [`topology::ring`]. The latency is the median of the nodes' medians. The memory is read after the messages.
pub fn ring(runner: &Runner, count: usize, executor: Executor) -> Result<Vec<Figure>> {
    let nodes = topology::ring(count);
    let command = |node| command(runner, Mode { executor, ..Mode::PLAIN }, &describe(&nodes, node, 0));
    let (mut processes, seconds) = start_together(runner, nodes.iter().map(command).collect::<Result<_>>()?)?;
    std::thread::sleep(SETTLING_TIME);
    let mut reports = executors::read_reports(&mut processes)?;
    let memory = memory_of(&processes);
    Process::end_all(processes);
    reports.sort_by(|one, other| one.age.total_cmp(&other.age));
    Ok(vec![
        (WALL_TIME.into(), seconds),
        (LATENCY.into(), reports[count / 2].age / 1000.0),
        cpu_per_message(&reports),
        memory,
        (DELIVERED.into(), executors::delivered(&reports)),
    ])
}

fn cpu_per_message(reports: &[Report]) -> Figure {
    let cpu: u64 = reports.iter().map(|report| report.cpu).sum();
    let messages: u64 = reports.iter().map(|report| report.measured).sum();
    (CPU.into(), cpu as f64 / 1000.0 / messages as f64)
}

fn memory_of(processes: &[Process]) -> Figure {
    let bytes: u64 = processes.iter().map(|process| usage::pss(process.id())).sum();
    (MEMORY.into(), bytes as f64 / f64::from(1 << 20))
}

/// Starts this many nodes at once. Each publishes a topic, and subscribes to that of its neighbour.
pub fn start_up(runner: &Runner, count: usize) -> Result<Vec<Figure>> {
    let node = |number| {
        let next = (number + 1) % count;
        let endpoints = format!("publisher /ring_{number} 1 0 subscription /ring_{next} 1");
        command(runner, Mode::PLAIN, &format!("node node_{number} {endpoints}"))
    };
    let (processes, seconds) = start_together(runner, (0..count).map(node).collect::<Result<_>>()?)?;
    let memory = memory_of(&processes);
    Process::end_all(processes);
    Ok(vec![(WALL_TIME.into(), seconds), memory])
}

/// Starts [`topology::autoware`] and the recorder of bench/rclcpp at once, and then measures their CPU time.
pub fn autoware(runner: &Runner) -> Result<Vec<Figure>> {
    let nodes = topology::autoware();
    let topics = nodes.iter().flat_map(Node::outputs).count();
    let mut recorder = command(runner, Mode::PLAIN, &format!("node recorder recorder {topics}"))?;
    // Fast DDS's discovery server shows the whole graph only to such a client.
    recorder.env("ROS_SUPER_CLIENT", "TRUE");
    let mut commands = vec![recorder];
    for first in 0..AUTOWARE_PROCESSES {
        let own = nodes.iter().skip(first).step_by(AUTOWARE_PROCESSES);
        let descriptions: Vec<_> = own.map(|node| describe(&nodes, node, 1)).collect();
        commands.push(command(runner, Mode::PLAIN, &descriptions.join("\n"))?);
    }
    let (processes, seconds) = start_together(runner, commands)?;
    std::thread::sleep(SETTLING_TIME);
    let reports = executors::collect_reports(processes)?;
    Ok(vec![
        (WALL_TIME.into(), seconds),
        (ROBOT_CPU.into(), executors::percent_of_core(&reports, runner.durations.seconds)),
        (RECORDER_CPU.into(), executors::percent_of_core(&reports[..1], runner.durations.seconds)),
        (DELIVERED.into(), executors::delivered(&reports)),
    ])
}

/// Returns the processes, and the seconds until all of them had matched. After an error, all of them have been killed.
fn start_together(runner: &Runner, mut commands: Vec<Command>) -> Result<(Vec<Process>, f64)> {
    let begin = Instant::now();
    let mut processes = commands.iter_mut().map(start).collect::<Result<Vec<_>>>()?;
    for index in 0..processes.len() {
        while processes[index].answer_within(CHECK_INTERVAL).is_err() {
            if processes.iter_mut().any(Process::has_ended) {
                bail!(DidNotStart("a process has ended with an error".into()));
            }
            if begin.elapsed() > START_TIMEOUT {
                let limit = START_TIMEOUT.as_secs();
                bail!(DidNotStart(format!("not all endpoints had matched after {limit} s")));
            }
        }
    }
    let seconds = begin.elapsed().as_secs_f64();
    for process in &processes {
        runner.setup.verify(process.id(), runner.domain)?;
    }
    Ok((processes, seconds))
}

fn spin(runner: &Runner, nodes: &[Node], mode: Mode) -> Result<Vec<Report>> {
    let start = |node| start(&mut command(runner, mode, &describe(nodes, node, 0))?);
    let mut processes = nodes.iter().map(start).collect::<Result<Vec<_>>>()?;
    for process in &mut processes {
        process.ready()?;
        runner.setup.verify(process.id(), runner.domain)?;
    }
    executors::collect_reports(processes)
}

fn start(command: &mut Command) -> Result<Process> {
    Process::spawn("rclcpp node", command)
}

/// The command for a process with the described nodes.
fn command(runner: &Runner, mode: Mode, nodes: &str) -> Result<Command> {
    let program = runner.rclcpp.as_ref().context("the option --rclcpp is missing")?;
    let mut command = Command::new(program);
    let messages = if mode.loaned { "loaned" } else { "copied" };
    let executor = if mode.executor == Executor::Events { "events" } else { "single" };
    command.arg(format!("{messages} {executor} {} {nodes}", runner.durations.seconds));
    command.args(["--ros-args", "--disable-external-lib-logs"]);
    // Since Iron, subscriptions take no loans by default.
    command.env("ROS_DISABLE_LOANED_MESSAGES", "0");
    runner.setup.configure_rcl(&mut command)?;
    namespace::end_with_this_thread(&mut command);
    Ok(command)
}

/// The node's name, and a line for each timer and endpoint. Each topic is followed by the number of its peers, which
/// include the `recorders`.
fn describe(nodes: &[Node], node: &Node, recorders: usize) -> String {
    let output = |Output { topic, size }| {
        let subscriptions = topology::subscriptions(nodes, topic) + recorders;
        format!("{topic} {subscriptions} {size}")
    };
    let timer = if node.is_lazy { "lazy_timer" } else { "timer" };
    let mut lines = vec![format!("node {}", node.name)];
    lines.extend(node.timers.iter().map(|&(rate, to)| format!("{timer} {rate} {}", output(to))));
    lines.extend(node.silent_outputs.iter().map(|&to| format!("publisher {}", output(to))));
    for input in &node.inputs {
        let from = format!("{} {}", input.topic, topology::publishers(nodes, input.topic));
        lines.push(match input.output {
            Some(to) => format!("forward {} {from}", output(to)),
            None => format!("subscription {from}"),
        });
    }
    for number in 0..node.idle_topics {
        lines.push(format!("subscription ~/in_{number} 0"));
        lines.push(format!("publisher ~/out_{number} 0 0"));
    }
    lines.join("\n")
}
