//! What both measurements use: their processes, their topic, and the summary of their times.

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use shoal_bench_harness::percentile::percentile;
use shoal_bench_native::{exit_code, start};
use shoal_rmw::{Node, Publisher, Qos, Result};
use shoal_test_fixtures::bytes_type;
use shoal_tests::own::ended;
use shoal_tests::process::signal;
use std::sync::Arc;

pub const TOPIC: &str = "/t";

pub fn profile() -> Qos {
    Qos { depth: 10_000, ..Qos::default() }
}

/// Creates a publisher and waits until it has a subscription.
pub fn publisher(node: &Arc<Node>, readers: usize) -> Result<Arc<Publisher>> {
    let publisher = Publisher::new(node, TOPIC, bytes_type(), profile())?;
    while publisher.matched_subscriptions()? < readers {
        std::thread::yield_now();
    }
    Ok(publisher)
}

/// A child process. It is killed on drop, unless it has ended.
pub struct Child(Option<Pid>);

impl Child {
    pub fn start(body: impl FnOnce() -> Result<()>) -> Child {
        Child(Some(start(|| ended(body().map(|()| true), "a process of the measurement"))))
    }

    pub fn pid(&self) -> Pid {
        self.0.expect("it has not ended")
    }

    /// Waits for the child to exit, and returns whether it succeeded.
    pub fn end(mut self) -> bool {
        self.0.take().is_some_and(|pid| exit_code(pid) == Some(0))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if let Some(pid) = self.0 {
            signal(pid, Signal::SIGKILL);
            exit_code(pid);
        }
    }
}

/// The median, the 99th percentile and the maximum, in µs.
#[derive(Clone, Copy, Debug)]
pub struct Summary {
    pub p50: f64,
    pub p99: f64,
    pub max: f64,
}

impl Summary {
    pub fn of(mut times: Vec<u64>) -> Summary {
        times.sort_unstable();
        let at = |per_mille| percentile(&times, per_mille).map_or(f64::NAN, |ns| ns as f64 / 1000.0);
        Summary { p50: at(500), p99: at(990), max: at(1000) }
    }
}

impl std::fmt::Display for Summary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "p50 {:7.1}  p99 {:7.1}  max {:8.1}", self.p50, self.p99, self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_of_what_was_measured() {
        let Summary { p50, p99, max } = Summary::of((1..=1000).rev().map(|us| us * 1000).collect());
        assert_eq!((p50, p99, max), (501.0, 991.0, 1000.0));
        assert!(Summary::of(Vec::new()).p50.is_nan());
    }
}
