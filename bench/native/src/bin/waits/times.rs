//! Measures times in ns and summarizes them.

use shoal_bench_harness::percentile::percentile;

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
