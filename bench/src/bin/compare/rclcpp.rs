//! The rows whose nodes are real rclcpp nodes. Each is a process of the program in bench/rclcpp.

use std::process::Command;
use std::time::Instant;

use shoal_bench::peer::namespace;

use crate::child::Process;
use crate::error::{Error, Result};
use crate::executors;
use crate::figures::{Figure, CPU, MEMORY, WALL_TIME};
use crate::headline;
use crate::role::executor::Report;
use crate::system;
use crate::topology::{self, Node, Output};
use crate::work::Runner;

/// Measures [`topology::robot`].
pub fn robot(runner: &Runner) -> Result<Vec<Figure>> {
    executors::robot_figures(&spin(runner, &topology::robot(), "copied")?, runner.pace.seconds)
}

/// Measures [`topology::camera`]. The CPU time is that of both processes.
pub fn images(runner: &Runner, size: usize, rate: u32, loaned: bool) -> Result<Vec<Figure>> {
    let reports = spin(runner, &topology::camera(size, rate.into()), if loaned { "loaned" } else { "copied" })?;
    headline::verify_network(&runner.setup, size)?;
    let mut figures = executors::shared_figures(&reports)?;
    let cpu: u64 = reports.iter().map(|report| report.cpu).sum();
    let messages: u64 = reports.iter().map(|report| report.measured).sum();
    figures.push((CPU.into(), cpu as f64 / 1000.0 / messages as f64));
    Ok(figures)
}

/// Starts this many nodes at once. Each publishes a topic, and subscribes to that of its neighbour.
pub fn start_up(runner: &Runner, count: usize) -> Result<Vec<Figure>> {
    let begin = Instant::now();
    let start = |number| {
        let next = (number + 1) % count;
        start(runner, &format!("copied 0 node_{number} publisher /ring_{number} 1 0 subscription /ring_{next} 1"))
    };
    let mut processes = (0..count).map(start).collect::<Result<Vec<_>>>()?;
    for process in &mut processes {
        process.ready()?;
    }
    let seconds = begin.elapsed().as_secs_f64();
    for process in &processes {
        runner.setup.verify(process.id(), runner.domain)?;
    }
    let memory: u64 = processes.iter().map(|process| system::pss(process.id())).sum();
    Process::end_all(processes);
    Ok(vec![(WALL_TIME.into(), seconds), (MEMORY.into(), memory as f64 / f64::from(1 << 20))])
}

fn spin(runner: &Runner, nodes: &[Node], messages: &str) -> Result<Vec<Report>> {
    let start = |node| start(runner, &format!("{messages} {}", describe(nodes, node, runner.pace.seconds)));
    let mut processes = nodes.iter().map(start).collect::<Result<Vec<_>>>()?;
    for process in &mut processes {
        process.ready()?;
        runner.setup.verify(process.id(), runner.domain)?;
    }
    executors::collect_reports(processes)
}

fn start(runner: &Runner, description: &str) -> Result<Process> {
    let program = runner.rclcpp.as_ref().ok_or_else(|| Error::Other("the option --rclcpp is missing".into()))?;
    let mut command = Command::new(program);
    command.args([description, "--ros-args", "--disable-external-lib-logs"]);
    // Since Iron, subscriptions take no loans by default.
    command.env("ROS_DISABLE_LOANED_MESSAGES", "0");
    runner.setup.configure_rcl(&mut command)?;
    namespace::end_with_this_thread(&mut command);
    Process::spawn("rclcpp node", &mut command)
}

/// The duration, the node's name, and a line for each timer and endpoint. Each topic is followed by the number of its
/// peers.
fn describe(nodes: &[Node], node: &Node, seconds: f64) -> String {
    let output = |Output { topic, size }| format!("{topic} {} {size}", topology::subscriptions(nodes, topic));
    let mut lines = vec![format!("{seconds} {}", node.name)];
    lines.extend(node.timers.iter().map(|&(rate, to)| format!("timer {rate} {}", output(to))));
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
