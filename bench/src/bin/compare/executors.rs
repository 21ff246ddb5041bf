//! The rows whose nodes wait as executors do.

use crate::child::Process;
use crate::figures::{CPU, DELIVERED, Figure, LATENCY};
use crate::job::Job;
use crate::role::Role;
use crate::role::executor::Report;
use crate::topology;
use anyhow::{Context as _, Result};

/// The rates of the rows that forward, in Hz.
pub const RATES: [u32; 7] = [10, 100, 1_000, 4_500, 10_000, 20_000, 50_000];

/// The CPU time of all processes of the robot, in percent of one core.
pub const ROBOT_CPU: &str = "cpu %";

/// The recorder's part of [`ROBOT_CPU`].
pub const RECORDER_CPU: &str = "recorder cpu %";

/// [`CPU`] with `SHOAL_POLLING=OFF`.
pub const SLEEPING_CPU: &str = "cpu per message without polling";

/// Measures [`topology::robot`]. The latency is the time from a scan to the command that it causes.
pub fn robot(job: &Job) -> Result<Vec<Figure>> {
    robot_figures(&spin(Role::RobotNode, job, topology::robot().len())?, job.seconds)
}

/// The figures of a robot that was measured for this many seconds.
pub fn robot_figures(reports: &[Report], seconds: f64) -> Result<Vec<Figure>> {
    Ok([shared_figures(reports)?, vec![(ROBOT_CPU.into(), percent_of_core(reports, seconds))]].concat())
}

/// The CPU time of processes that were measured for this many seconds.
pub fn percent_of_core(reports: &[Report], seconds: f64) -> f64 {
    let cpu: u64 = reports.iter().map(|report| report.cpu).sum();
    cpu as f64 / seconds / 1e7
}

/// Measures [`topology::chain`]. The CPU time is that of the node that forwards. rmw_shoal runs without polling too,
/// first in odd rounds and second in the others.
pub fn forward(job: Job, rate: u32, round: usize) -> Result<Vec<Figure>> {
    let job = Job { rate: rate.into(), seconds: job.seconds / 2.0, ..job };
    let count = topology::chain(job.rate).len();
    let cpu = |reports: &[Report]| {
        let forwarder = &reports[topology::FORWARDER];
        forwarder.cpu as f64 / 1000.0 / forwarder.measured as f64
    };
    let as_usual = || {
        let reports = spin(Role::ChainNode, &job, count)?;
        Ok([shared_figures(&reports)?, vec![(CPU.into(), cpu(&reports))]].concat())
    };
    let without_polling = || {
        let job = Job { setup: job.setup.clone().without_polling(), ..job.clone() };
        spin(Role::ChainNode, &job, count).map(|reports| vec![(SLEEPING_CPU.into(), cpu(&reports))])
    };
    if !job.setup.is_shoal() {
        as_usual()
    } else if round.is_multiple_of(2) {
        Ok([as_usual()?, without_polling()?].concat())
    } else {
        Ok([without_polling()?, as_usual()?].concat())
    }
}

fn spin(role: Role, job: &Job, count: usize) -> Result<Vec<Report>> {
    collect_reports(Process::start_many(role, job, count)?)
}

/// Lets nodes that are ready begin, and ends them when all have reported.
pub fn collect_reports(mut nodes: Vec<Process>) -> Result<Vec<Report>> {
    let reports = read_reports(&mut nodes);
    Process::end_all(nodes);
    reports
}

/// Lets nodes that are ready begin, and waits for their reports.
pub fn read_reports(nodes: &mut [Process]) -> Result<Vec<Report>> {
    for node in &mut *nodes {
        node.advance()?;
    }
    nodes.iter_mut().map(|node| Ok(serde_json::from_value(node.answer()?)?)).collect()
}

/// The age of the messages at the last node, and the share of all messages that have arrived.
pub fn shared_figures(reports: &[Report]) -> Result<Vec<Figure>> {
    let last = reports.last().filter(|last| last.measured > 0);
    let last = last.context("no measured message has reached the last node")?;
    Ok(vec![(LATENCY.into(), last.age / 1000.0), (DELIVERED.into(), delivered(reports))])
}

/// The share of all messages that have arrived.
pub fn delivered(reports: &[Report]) -> f64 {
    let total = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>() as f64;
    total(|report| report.received) / total(|report| report.due)
}
