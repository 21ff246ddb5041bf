//! The results of a run.

use super::options::{BASELINE, Client, Options};
use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use shoal_bench_harness::percentile::nearest_quantile;
use shoal_bench_harness::target::Target;
use shoal_bench_harness::usage::MemoryUsage;
use std::path::Path;

/// Latencies in microseconds.
#[derive(Copy, Clone, Debug, PartialEq)]
pub struct Quantiles {
    pub p50: f64,
    pub p99: f64,
    pub p999: f64,
}

impl Quantiles {
    /// The percentiles of times in ns; `None` if there are none.
    pub fn of(mut times: Vec<u64>) -> Option<Quantiles> {
        times.sort_unstable();
        let at = |share| nearest_quantile(&times, share).map(|ns| ns as f64 / 1000.0);
        Some(Quantiles { p50: at(0.5)?, p99: at(0.99)?, p999: at(0.999)? })
    }
}

/// Measurements from a time in which no node started or ended.
#[derive(Copy, Clone, Debug, Default)]
pub struct Steady {
    /// The CPU time of all nodes together, in cores.
    pub cores: f64,
    /// Wake-ups per node and second.
    pub wakeups: f64,
    /// Doorbell wake-ups per node and second.
    pub rings: f64,
    pub expected: u64,
    pub got: u64,
    pub errors: u64,
    pub latency: Option<Quantiles>,
}

impl Steady {
    pub fn delivered(&self) -> Option<f64> {
        (self.expected > 0).then(|| self.got as f64 / self.expected as f64)
    }
}

/// The delivery of the parameter events that nodes published at their start.
#[derive(Copy, Clone, Debug)]
pub struct EventDelivery {
    pub expected: u64,
    pub got: u64,
    /// The CPU time of all nodes together, in seconds, from the start until all events had arrived.
    pub cpu: f64,
}

#[derive(Clone, Debug)]
pub struct Outcome {
    pub rmw: String,
    pub client: Client,
    pub nodes: usize,
    /// How many parameter events each node published at its start.
    pub events_each: u32,
    pub up: usize,
    pub matched: bool,
    pub seconds_up: f64,
    pub seconds_matched: f64,
    /// The CPU time of all nodes together, in seconds, until all had matched.
    pub cpu_matched: f64,
    pub rings_matched: Option<u64>,
    pub wakeups_matched: u64,
    pub memory: MemoryUsage,
    /// The memory of the same processes without a middleware, in bytes.
    pub baseline_memory: Option<u64>,
    /// The size of the domain's files in bytes. For other RMWs: how much the used shared memory has grown.
    pub shared: u64,
    pub events: Option<EventDelivery>,
    pub load: Option<Steady>,
    /// How many nodes ended and started again during the load.
    pub replaced: usize,
    pub idle: Option<Steady>,
    pub wakeups_per_change: Option<f64>,
}

impl Outcome {
    pub fn new(rmw: &str, client: Client, nodes: usize, events_each: u32) -> Outcome {
        Outcome {
            rmw: rmw.to_owned(),
            client,
            nodes,
            events_each,
            up: 0,
            matched: false,
            seconds_up: 0.0,
            seconds_matched: 0.0,
            cpu_matched: 0.0,
            rings_matched: None,
            wakeups_matched: 0,
            memory: MemoryUsage::default(),
            baseline_memory: None,
            shared: 0,
            events: None,
            load: None,
            replaced: 0,
            idle: None,
            wakeups_per_change: None,
        }
    }

    pub fn is_baseline(&self) -> bool {
        self.rmw == BASELINE
    }

    /// Whether both runs have the same kind of nodes and the same workload.
    pub fn is_like(&self, other: &Outcome) -> bool {
        self.client == other.client
            && (self.events_each == other.events_each || self.is_baseline() || other.is_baseline())
    }

    /// Whether both runs have the same kind and number of nodes.
    pub fn is_comparable_to(&self, other: &Outcome) -> bool {
        self.nodes == other.nodes && self.is_like(other)
    }

    /// Whether all nodes started and matched, and all messages arrived.
    pub fn is_complete(&self) -> bool {
        let arrived = self.load.and_then(|load| load.delivered()).is_none_or(|share| share >= 0.999);
        self.matched && arrived && self.events.is_none_or(|events| events.got >= events.expected)
    }

    /// The memory that the middleware needs, in bytes.
    pub fn above_baseline(&self) -> Option<f64> {
        Some(self.memory.total().saturating_sub(self.baseline_memory?) as f64)
    }

    /// The CPU time per node until all nodes had matched.
    pub fn cpu_per_node(&self) -> f64 {
        self.cpu_matched / self.nodes as f64
    }

    pub fn heading() -> String {
        "                                   up  match  cpu ms  mem MB   above     shm          load  wakes  p50    p99  p99.9    idle\n\
         RMW                         nodes  %      s    node     all   floor      MB  deliv  cores   /s/n   us     us     us   cores"
            .to_owned()
    }

    pub fn line(&self) -> String {
        let load = self.load.unwrap_or_default();
        let latency = load.latency.unwrap_or(Quantiles { p50: f64::NAN, p99: f64::NAN, p999: f64::NAN });
        let client = if self.client == Client::Rclpy { "py " } else { "" };
        let mut line = format!(
            "{:27} {:5} {:3.0} {:>6} {:7.2} {:7.1} {:7.1} {:7.1} {:6.4} {:6.3} {:6.1} {:4.0} {:6.0} {:6.0} {:7.4}",
            format!("{client}{}", self.rmw),
            self.nodes,
            (100.0 * self.up as f64 / self.nodes as f64).floor(),
            if self.matched { format!("{:.2}", self.seconds_matched) } else { "never".into() },
            1000.0 * self.cpu_per_node(),
            self.memory.total() as f64 / 1e6,
            self.above_baseline().unwrap_or(0.0) / 1e6,
            self.shared as f64 / 1e6,
            load.delivered().unwrap_or(f64::NAN),
            load.cores,
            load.wakeups,
            latency.p50,
            latency.p99,
            latency.p999,
            self.idle.unwrap_or_default().cores,
        );
        if let Some(e) = self.events {
            let cpu = 1000.0 * e.cpu / self.nodes as f64;
            line += &format!(
                "\n    {} parameter events from each node at its start: {} of {} delivered, {cpu:.2} ms of CPU per node until then",
                self.events_each, e.got, e.expected,
            );
        }
        if self.replaced > 0 {
            line += &format!("\n    {} nodes left or were killed, and started again, during the load", self.replaced);
        }
        if let Some(wakeups) = self.wakeups_per_change {
            line += &format!("\n    when a node joins or leaves: {wakeups:.2} wake-ups of all others together");
        }
        line
    }

    fn json(&self) -> Value {
        let steady = |s: &Steady| {
            json!({
                "cores": s.cores, "wakeups_per_second_and_node": s.wakeups, "rings_per_second_and_node": s.rings,
                "expected": s.expected, "got": s.got, "errors": s.errors,
                "latency_us": s.latency.map(|q| json!({"p50": q.p50, "p99": q.p99, "p99.9": q.p999})),
            })
        };
        let memory = |m: &MemoryUsage| {
            json!({
                "pss": m.pss, "page_tables": m.tables, "mappings": m.mappings, "total": m.total(),
            })
        };
        json!({
            "rmw": self.rmw, "client": format!("{:?}", self.client).to_lowercase(), "nodes": self.nodes, "up": self.up, "matched": self.matched,
            "seconds_up": self.seconds_up, "seconds_matched": self.seconds_matched,
            "cpu_seconds_matched": self.cpu_matched, "rings_matched": self.rings_matched,
            "wakeups_matched": self.wakeups_matched, "memory_bytes": memory(&self.memory),
            "memory_above_floor_bytes": self.above_baseline(), "shared_memory_bytes": self.shared,
            "events": self.events.map(|e| json!({
                "of_each_node": self.events_each, "expected": e.expected, "got": e.got, "cpu_seconds": e.cpu,
            })),
            "load": self.load.as_ref().map(steady), "replaced_under_load": self.replaced,
            "idle": self.idle.as_ref().map(steady),
            "wakeups_per_change": self.wakeups_per_change,
        })
    }
}

/// Writes all results, with the options of the runs.
pub fn write(
    path: &Path,
    options: &Options,
    outcomes: &[Outcome],
    targets: &[Target],
    failures: &[String],
) -> Result<()> {
    let all = json!({
        "workload": format!("{:?}", options.workload).to_lowercase(),
        "rate": options.rate, "seconds": options.seconds, "idle_seconds": options.idle,
        "changes": options.changes, "bars": targets.iter().map(Target::json).collect::<Vec<_>>(),
        "failed": failures,
        "runs": outcomes.iter().map(Outcome::json).collect::<Vec<_>>(),
    });
    std::fs::write(path, format!("{all:#}\n")).context(path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_those_of_the_sorted_times() {
        let times = (1..=1001).rev().map(|i| i * 1000).collect();
        assert_eq!(Quantiles::of(times), Some(Quantiles { p50: 501.0, p99: 991.0, p999: 1000.0 }));
        assert_eq!(Quantiles::of(Vec::new()), None);
    }
}
