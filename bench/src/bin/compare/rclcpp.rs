//! The rows whose nodes are real rclcpp nodes. Each is a process of the program in bench/rclcpp.

use std::process::Command;

use shoal_bench::peer::namespace;

use crate::child::Process;
use crate::error::{Error, Result};
use crate::executors;
use crate::figures::{Figure, CPU};
use crate::headline;
use crate::role::executor::Report;
use crate::topology::{self, Node, Output};
use crate::work::Runner;

/// Measures [`topology::robot`].
pub fn robot(runner: &Runner) -> Result<Vec<Figure>> {
    executors::robot_figures(&spin(runner, &topology::robot())?, runner.pace.seconds)
}

/// Measures [`topology::camera`]. The CPU time is that of both processes.
pub fn images(runner: &Runner, size: usize, rate: u32) -> Result<Vec<Figure>> {
    let reports = spin(runner, &topology::camera(size, rate.into()))?;
    headline::verify_network(&runner.setup, size)?;
    let mut figures = executors::shared_figures(&reports)?;
    let cpu: u64 = reports.iter().map(|report| report.cpu).sum();
    let messages: u64 = reports.iter().map(|report| report.measured).sum();
    figures.push((CPU.into(), cpu as f64 / 1000.0 / messages as f64));
    Ok(figures)
}

fn spin(runner: &Runner, nodes: &[Node]) -> Result<Vec<Report>> {
    let start = |node| start(runner, &describe(nodes, node, runner.pace.seconds));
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
    runner.setup.configure_rcl(&mut command)?;
    namespace::end_with_this_thread(&mut command);
    Process::spawn("rclcpp node", &mut command)
}

/// The argument of the program: the duration, the node's name, and a line for each timer and endpoint. Each topic is
/// followed by the number of its peers.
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
