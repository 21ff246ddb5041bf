//! Measures times in ns and summarizes them.

use nix::time::{clock_gettime, ClockId};

/// The time of CLOCK_MONOTONIC in ns.
pub fn now() -> u64 {
    read(ClockId::CLOCK_MONOTONIC)
}

/// How much CPU time this process has used.
pub fn cpu() -> u64 {
    read(ClockId::CLOCK_PROCESS_CPUTIME_ID)
}

fn read(clock: ClockId) -> u64 {
    let now = clock_gettime(clock).expect("every Linux has it");
    now.tv_sec() as u64 * 1_000_000_000 + now.tv_nsec() as u64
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
        let at = |percent: usize| {
            let index = (times.len() * percent / 100).min(times.len().saturating_sub(1));
            times.get(index).map_or(f64::NAN, |ns| *ns as f64 / 1000.0)
        };
        Summary { p50: at(50), p99: at(99), max: at(100) }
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
