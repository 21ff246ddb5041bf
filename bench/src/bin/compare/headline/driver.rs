//! Starts the processes of a headline row, and computes its figures from their reports.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use shoal_bench::peer::{Setup, namespace};
use shoal_bench_harness::percentile::percentile;
use shoal_bench_harness::usage;
use shoal_test_support::TempDir;

use super::harness::{Report, Task, Traffic, percentiles};
use super::tail::TOPICS_PER_PROCESS;
use crate::child::Process;
use crate::contender::Contender;
use crate::figures::{CPU, DELIVERED, Figure, LATENCY, TAIL};
use crate::runner::Runner;
use crate::system;

/// How long a process may take to match, and to report after its measurement is due to end.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The same for a row with many topics, whose discovery and messages can saturate the cores.
const TAIL_ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// From this message size on, discovery is a negligible part of the bytes on the network.
const LARGE: usize = 1 << 20;

/// Measures a row once.
pub fn measure(runner: &Runner, contender: &Contender, traffic: Traffic) -> Result<Vec<Figure>> {
    // Round trips without pauses collect their samples much faster.
    let seconds = if traffic.rate.is_some() { runner.durations.seconds } else { runner.durations.seconds / 5.0 };
    let parent = TempDir::in_shared_memory();
    // The names of iceoryx2's files in /dev/shm begin with the name of the folder.
    let prefix = format!("iox{}_", std::process::id());
    let folder = parent.path().join(&prefix);
    std::fs::create_dir(&folder).with_context(|| format!("make {}", folder.display()))?;
    let run = Run { contender, traffic, seconds, domain: runner.domain, folder: &folder };
    match contender {
        Contender::Rmw(setup) => setup.run(|daemon| run.measure(daemon))?,
        Contender::Iceoryx2(_) => {
            let figures = run.measure(None);
            system::remove_shared_memory(&prefix);
            figures
        }
        Contender::Baseline => run.measure(None),
    }
}

struct Run<'a> {
    contender: &'a Contender,
    traffic: Traffic,
    seconds: f64,
    domain: usize,
    folder: &'a Path,
}

impl Run<'_> {
    fn start(&self, subscriber: Option<usize>, first_topic: usize) -> Result<Process> {
        let mut command = self.command()?;
        let task =
            Task { traffic: self.traffic, seconds: self.seconds, subscriber, first_topic, folder: self.folder.into() };
        namespace::end_with_this_thread(command.arg(serde_json::to_string(&task)?));
        Process::spawn(if subscriber.is_some() { "subscriber" } else { "publisher" }, &mut command)
    }

    fn command(&self) -> Result<Command> {
        if let Contender::Iceoryx2(program) = self.contender {
            return Ok(Command::new(program));
        }
        let mut command = Command::new(std::env::current_exe().context("find this program")?);
        command.arg("headline");
        if let Contender::Rmw(setup) = self.contender {
            command.arg("--rmw").arg(&setup.library).args(["--domain", &self.domain.to_string()]);
            setup.configure(command.args(setup.needs_fixed_size.then_some("--fixed")));
        }
        Ok(command)
    }

    fn measure(&self, daemon: Option<u32>) -> Result<Vec<Figure>> {
        let timeout = if self.traffic.topics > 1 { TAIL_ANSWER_TIMEOUT } else { ANSWER_TIMEOUT };
        let mut processes = Vec::new();
        for subscriber in (0..self.traffic.subscribers).map(Some).chain([None]) {
            for first_topic in (0..self.traffic.topics).step_by(TOPICS_PER_PROCESS) {
                processes.push(self.start(subscriber, first_topic)?);
            }
        }
        for process in &mut processes {
            process.answer_within(timeout)?;
        }
        // Two busy loops on one CPU would measure the scheduler's time slice. rmw_shoal does not poll when it is bound.
        if self.traffic.rate.is_none() && !matches!(self.contender, Contender::Rmw(_)) {
            for (number, process) in processes.iter().enumerate() {
                system::bind_to_cpu(process.id(), number)?;
            }
        }
        let daemon_cpu = || daemon.map_or(0, usage::cpu_time);
        let (start, cpu_before) = (Instant::now(), daemon_cpu());
        for process in &mut processes {
            process.advance()?;
        }
        let mut reports = Vec::new();
        for process in &mut processes {
            let answer = process.answer_within(timeout + Duration::from_secs_f64(2.0 * self.seconds))?;
            reports.push(serde_json::from_value(answer)?);
        }
        let daemon_cpu_per_second = daemon_cpu().saturating_sub(cpu_before) as f64 / start.elapsed().as_secs_f64();
        if let Contender::Rmw(setup) = self.contender {
            self.verify(setup, &processes)?;
        }
        Process::end_all(processes);
        let figures = match self.traffic.topics {
            1 => figures(self.traffic, &reports, daemon_cpu_per_second),
            _ => tail_figures(self.traffic, &reports),
        };
        figures.context("no measured message has reached all subscribers")
    }

    fn verify(&self, setup: &Setup, processes: &[Process]) -> Result<()> {
        for process in processes {
            setup.verify(process.id(), self.domain)?;
        }
        verify_network(setup, self.traffic.size)
    }
}

/// Checks that a tuned RMW has kept large messages off the network.
pub fn verify_network(setup: &Setup, size: usize) -> Result<()> {
    if setup.is_tuned() && size >= LARGE {
        let messages = namespace::loopback_bytes()? / size as u64;
        // Zenoh sends the first messages of the warm-up through its socket, while it creates its pool.
        if messages > super::harness::MIN_WARM_UP {
            bail!("the tuned configuration has not taken effect: {messages} messages went through the network");
        }
    }
    Ok(())
}

/// The figures of a row with many topics. Each arrival at a subscriber counts.
fn tail_figures(traffic: Traffic, reports: &[Report]) -> Option<Vec<Figure>> {
    let arrivals = reports.iter().flat_map(|report| &report.arrivals);
    let mut latencies: Vec<u64> = arrivals.map(|&(sent, arrived)| arrived.saturating_sub(sent)).collect();
    latencies.sort_unstable();
    let micros = |per_mille: usize| percentile(&latencies, per_mille).map(|ns| ns as f64 / 1000.0);
    let due = reports.iter().map(|report| report.sent).sum::<u64>() * traffic.subscribers as u64;
    let delivered = latencies.len() as f64 / due as f64;
    Some(vec![(LATENCY.into(), micros(500)?), (TAIL.into(), micros(999)?), (DELIVERED.into(), delivered)])
}

/// The publisher's report is the last one.
fn figures(traffic: Traffic, reports: &[Report], daemon_cpu_per_second: f64) -> Option<Vec<Figure>> {
    let (publisher, subscribers) = reports.split_last()?;
    let micros = |ns: u64| ns as f64 / 1000.0;
    let latencies = slowest_latencies(subscribers);
    let (p50, p99) = publisher.round_trip.or_else(|| percentiles(&latencies))?;
    let mut figures = vec![(LATENCY.into(), micros(p50)), ("p99".into(), micros(p99))];
    if let Some(rate) = traffic.rate {
        let sent = publisher.sent as f64;
        let endpoints = micros(reports.iter().map(|report| report.cpu).sum()) / sent;
        figures.push((CPU.into(), endpoints + daemon_cpu_per_second / 1000.0 / rate as f64));
        figures.push(("source cpu per message".into(), micros(publisher.cpu) / sent));
        // The last message has no send time.
        figures.push((DELIVERED.into(), latencies.len() as f64 / (sent - 1.0)));
    }
    Some(figures)
}

/// For each message that all subscribers got, the time until the last of them had it. The result is sorted.
fn slowest_latencies(subscribers: &[Report]) -> Vec<u64> {
    let mut by_message: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    for &(sent, arrived) in subscribers.iter().flat_map(|report| &report.arrivals) {
        by_message.entry(sent).or_default().push(arrived.saturating_sub(sent));
    }
    let complete = by_message.into_values().filter(|latencies| latencies.len() == subscribers.len());
    let mut slowest: Vec<u64> = complete.filter_map(|latencies| latencies.into_iter().max()).collect();
    slowest.sort_unstable();
    slowest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_counts_the_slowest_subscriber_of_each_message_and_the_cpu_time_of_all_processes() {
        let subscriber = |arrivals| Report { cpu: 10_000, arrivals, ..Report::default() };
        let reports = [
            subscriber(vec![(10_000, 17_000), (20_000, 21_000), (30_000, 31_000), (40_000, 41_000)]),
            subscriber(vec![(10_000, 11_000), (20_000, 25_000), (30_000, 32_000)]),
            Report { cpu: 5_000, sent: 5, ..Report::default() },
        ];
        let traffic = Traffic { size: 64, loaned: false, rate: Some(100), subscribers: 2, topics: 1 };
        let found: BTreeMap<_, _> = figures(traffic, &reports, 200_000.0).expect("figures").into_iter().collect();
        assert_eq!((found[LATENCY], found[CPU], found[DELIVERED]), (5.0, 7.0, 0.75));
    }
}
