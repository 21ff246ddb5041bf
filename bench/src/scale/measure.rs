//! Runs a trial and measures it.

use super::fleet::Fleet;
use super::options::{Client, Trial};
use super::outcome::{EventDelivery, Outcome, Quantiles, Steady};
use anyhow::{Context as _, Result};
use indicatif::ProgressBar;
use shoal_bench_harness::usage::{self, MemoryUsage};
use shoal_registry::Observer;
use shoal_rmw::tools::DomainLocation;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// An RMW cannot run, or its configuration has not taken effect. Unlike other errors, this ends only one trial.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub struct SetupFailed(anyhow::Error);

/// CPU time and wake-ups of all nodes together.
struct Usage {
    cpu: u64,
    wakeups: u64,
    rings: u64,
    at: Instant,
}

impl Trial<'_> {
    pub fn run(&self, progress: &ProgressBar) -> Result<Outcome> {
        self.setup.run(|daemon| Trial { daemon, ..self.clone() }.measure(progress)).map_err(SetupFailed)?
    }

    fn measure(&self, progress: &ProgressBar) -> Result<Outcome> {
        let doing = |what: &str| {
            progress.set_message(format!("{} nodes on {}: {what}", self.nodes, self.name));
            progress.tick();
        };
        let mut out = Outcome::new(&self.name, self.client, self.nodes, self.events);
        let shared = usage::file_system(&self.root());
        doing("starting");
        let mut fleet = self.bring_up(&mut out, doing)?;
        let pids: Vec<u32> = fleet.pids().into_iter().chain(self.daemon).collect();
        out.cpu_matched = seconds(pids.iter().map(|&pid| usage::cpu_time(pid)).sum());
        out.wakeups_matched = pids.iter().map(|&pid| usage::wakeups(pid)).sum();
        out.rings_matched = self.rings();
        if let Some(&node) = pids.first() {
            self.setup.verify(node, self.options.domain).map_err(SetupFailed)?;
        }
        if self.events > 0 && out.matched {
            doing("parameter events");
            out.events = Some(self.events(&mut fleet));
        }
        for &pid in pids.iter() {
            out.memory += MemoryUsage::of(pid);
        }
        out.shared = match self.domain() {
            Some(domain) => usage::files(domain.dir().path()),
            None => usage::file_system(&self.root()).saturating_sub(shared),
        };
        if out.up > 0 && !self.is_baseline() {
            doing("load");
            self.load(&mut fleet, &mut out)?;
            doing("idle");
            out.idle = self.steady(&fleet, self.options.idle);
        }
        // A node that publishes parameter events at its start, as rclpy nodes do, has to wake all others. Skip such
        // runs.
        let is_silent = self.events == 0 && self.client == Client::Native;
        if self.options.changes > 0 && is_silent && out.matched && !self.is_baseline() {
            doing("nodes come and go");
            out.wakeups_per_change = self.changes(&mut fleet)?;
        }
        doing("ending");
        Ok(out)
    }

    /// Starts all nodes, and waits until all have matched or the time is over.
    fn bring_up(&self, out: &mut Outcome, doing: impl Fn(&str)) -> Result<Fleet<'_>> {
        let mut begin = Instant::now();
        let end = begin + Duration::from_secs_f64(self.options.patience);
        let mut fleet = Fleet::start(self)?;
        if self.options.workload.joins_at_once() {
            fleet.receive(self.nodes, "loaded", end);
            // The measurement begins only now.
            begin = Instant::now();
            fleet.broadcast("go");
        }
        out.up = fleet.receive(self.nodes, "up", end).len();
        out.seconds_up = begin.elapsed().as_secs_f64();
        doing("matching");
        out.matched = out.up == self.nodes && self.wait_for_matches(&mut fleet, end);
        out.seconds_matched = begin.elapsed().as_secs_f64();
        Ok(fleet)
    }

    /// Asks all nodes whether they have matched, until all answer yes. Each question costs the nodes time, so the
    /// pauses grow. They add at most a tenth to the result.
    fn wait_for_matches(&self, fleet: &mut Fleet<'_>, end: Instant) -> bool {
        let begin = Instant::now();
        loop {
            fleet.broadcast("matched?");
            let answers = fleet.receive(self.nodes, "matched", end);
            if answers.len() == self.nodes && answers.iter().all(|(_, answer)| answer == "matched yes") {
                return true;
            }
            if Instant::now() >= end {
                return false;
            }
            std::thread::sleep(Duration::from_millis(10).max(begin.elapsed() / 10));
        }
    }

    /// Waits until each node has all parameter events that were sent after it had joined, or until no more arrive.
    fn events(&self, fleet: &mut Fleet<'_>) -> EventDelivery {
        let mut before = 0;
        loop {
            fleet.broadcast("events?");
            let answers = fleet.receive(self.nodes, "events", Instant::now() + Duration::from_secs(60));
            let reports: Vec<Vec<u64>> = answers.iter().map(|(_, words)| numbers(words)).collect();
            let mut sent: Vec<u64> = reports.iter().filter_map(|report| report.get(2..)).flatten().copied().collect();
            sent.sort_unstable();
            let later = |joined: u64| sent.len() - sent.partition_point(|&at| at <= joined);
            let expected = reports.iter().map(|report| later(report[0]) as u64).sum();
            let got = reports.iter().map(|report| report[1]).sum();
            if got >= expected || got == before {
                return EventDelivery { expected, got, cpu: seconds(self.usage(fleet).cpu) };
            }
            before = got;
            std::thread::sleep(Duration::from_secs(1));
        }
    }

    /// Produces load, waits until traffic stops, then counts messages. If some nodes restart, only the permanent nodes
    /// count.
    fn load(&self, fleet: &mut Fleet<'_>, out: &mut Outcome) -> Result<()> {
        let permanent_nodes = self.options.workload.permanent_nodes(self.nodes);
        fleet.broadcast(&format!("run {}", self.options.rate));
        std::thread::sleep(Duration::from_secs(1));
        let before = self.usage(fleet);
        let end = before.at + Duration::from_secs_f64(self.options.seconds);
        while permanent_nodes < self.nodes && Instant::now() < end {
            let index = permanent_nodes + out.replaced % (self.nodes - permanent_nodes);
            fleet.replace(index, out.replaced % 2 == 1, Instant::now() + Duration::from_secs(30))?;
            out.replaced += 1;
        }
        std::thread::sleep(end.saturating_duration_since(Instant::now()));
        let mut steady = self.since(&before, fleet);
        fleet.broadcast("stop");
        std::thread::sleep(Duration::from_secs(1));
        fleet.broadcast("report");
        let answers = fleet.receive(self.nodes, "report", Instant::now() + Duration::from_secs(30));
        let reports: Vec<_> =
            answers.iter().filter(|(i, _)| *i < permanent_nodes).map(|(_, words)| numbers(words)).collect();
        let sum = |i: usize| reports.iter().filter_map(|report| report.get(i)).sum::<u64>();
        steady.expected = sum(0) * self.options.workload.readers(self.nodes) as u64;
        steady.got = sum(1);
        steady.errors = sum(2);
        steady.latency = self.latency(permanent_nodes)?;
        out.load = Some(steady);
        Ok(())
    }

    fn steady(&self, fleet: &Fleet<'_>, length: f64) -> Option<Steady> {
        if length <= 0.0 {
            return None;
        }
        let before = self.usage(fleet);
        std::thread::sleep(Duration::from_secs_f64(length));
        Some(self.since(&before, fleet))
    }

    fn since(&self, before: &Usage, fleet: &Fleet<'_>) -> Steady {
        let after = self.usage(fleet);
        let time = (after.at - before.at).as_secs_f64();
        let nodes = self.options.workload.permanent_nodes(self.nodes) as f64;
        Steady {
            cores: seconds(after.cpu.saturating_sub(before.cpu)) / time,
            wakeups: after.wakeups.saturating_sub(before.wakeups) as f64 / time / nodes,
            rings: after.rings.saturating_sub(before.rings) as f64 / time / nodes,
            ..Steady::default()
        }
    }

    /// How many wake-ups all other nodes together have for each node that leaves or joins.
    fn changes(&self, fleet: &mut Fleet<'_>) -> Result<Option<f64>> {
        let last = self.nodes - 1;
        let others: Vec<u32> = fleet.pids()[..last].to_vec();
        let count = || others.iter().map(|&pid| usage::wakeups(pid)).sum::<u64>();
        let before = count();
        for i in 0..self.options.changes {
            if !fleet.replace(last, i % 2 == 1, Instant::now() + Duration::from_secs(30))? {
                return Ok(None);
            }
        }
        Ok(Some((count() - before) as f64 / (2 * self.options.changes) as f64))
    }

    /// What the permanent nodes and the daemon have used so far.
    fn usage(&self, fleet: &Fleet<'_>) -> Usage {
        let mut pids = fleet.pids();
        pids.truncate(self.options.workload.permanent_nodes(self.nodes));
        pids.extend(self.daemon);
        Usage {
            cpu: pids.iter().map(|&pid| usage::cpu_time(pid)).sum(),
            wakeups: pids.iter().map(|&pid| usage::wakeups(pid)).sum(),
            rings: self.rings().unwrap_or(0),
            at: Instant::now(),
        }
    }

    /// How many doorbell wake-ups there were in the domain; `None` for RMWs without doorbells.
    fn rings(&self) -> Option<u64> {
        Some(self.domain()?.contexts().iter().map(|c| u64::from(c.rings)).sum())
    }

    /// Opens the nodes' domain for reading, if they use rmw_shoal.
    fn domain(&self) -> Option<Observer> {
        let DomainLocation { root, access } = DomainLocation::from_environment().ok()?;
        Observer::open(&root, access, &self.options.domain.to_string()).ok()
    }

    fn root(&self) -> PathBuf {
        if !self.setup.is_shoal() {
            return "/dev/shm".into();
        }
        DomainLocation::from_environment().map_or_else(|_| "/dev/shm".into(), |place| place.root)
    }

    /// The latencies that the first `nodes` nodes have recorded.
    fn latency(&self, nodes: usize) -> Result<Option<Quantiles>> {
        let mut all = Vec::new();
        for index in 0..self.nodes {
            let path = self.latencies(index);
            let Ok(bytes) = std::fs::read(&path) else { continue };
            if index < nodes {
                all.extend(bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes));
            }
            std::fs::remove_file(&path).context(path.display().to_string())?;
        }
        Ok(Quantiles::of(all))
    }
}

/// The numbers after the first word.
fn numbers(words: &str) -> Vec<u64> {
    words.split(' ').skip(1).map(|word| word.parse().unwrap_or(0)).collect()
}

fn seconds(ns: u64) -> f64 {
    ns as f64 / 1e9
}
