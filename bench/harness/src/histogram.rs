//! Percentiles for loops that measure millions of times, or must not allocate: a histogram has a fixed size.

use hdrhistogram::Histogram;
use serde_json::{Value, json};

/// A histogram of times of up to ten seconds, with three significant digits.
pub struct Times(Histogram<u64>);

impl Default for Times {
    fn default() -> Times {
        Times(Histogram::new_with_bounds(1, 10_000_000_000, 3).expect("the bounds are valid"))
    }
}

impl Times {
    /// Adds a time in ns.
    #[inline]
    pub fn add(&mut self, ns: u64) {
        self.0.saturating_record(ns.max(1));
    }

    /// How many times were added.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// A quantile from 0 to 1, in µs.
    pub fn micros(&self, quantile: f64) -> f64 {
        self.0.value_at_quantile(quantile) as f64 / 1000.0
    }

    /// The usual percentiles in µs, and the count.
    pub fn summary(&self) -> Value {
        let [p50, p99, p999] = [0.5, 0.99, 0.999].map(|quantile| self.micros(quantile));
        json!({ "p50": p50, "p99": p99, "p99.9": p999, "samples": self.count() })
    }

    /// The median in ns.
    pub fn median(&self) -> f64 {
        self.0.value_at_quantile(0.5) as f64
    }
}
