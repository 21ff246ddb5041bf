//! All results: for each row, RMW and figure, one value per round.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// The key under which the results of the baselines are stored in `results.json`.
pub const BASELINE: &str = "floor";

/// The median latency in µs: one way to the slowest subscriber, or of a round trip.
pub const LATENCY: &str = "p50";
/// The 99.9th percentile of the latency in µs.
pub const TAIL: &str = "p99.9";
/// The CPU time for one message, in µs.
pub const CPU: &str = "cpu per message";
/// The seconds until all processes have started and matched.
pub const WALL_TIME: &str = "wall s";
/// The proportional set size of all processes.
pub const MEMORY: &str = "pss MiB";
/// The share of the messages that reached all subscribers.
pub const DELIVERED: &str = "delivered of sent";

/// A result: its name and its value.
pub type Figure = (String, f64);

/// All results of a run.
#[derive(Default)]
pub struct Figures {
    values: BTreeMap<(String, String, String), Vec<f64>>,
    failures: BTreeMap<(String, String), Vec<String>>,
    not_started: BTreeSet<(String, String)>,
}

impl Figures {
    /// Adds the value of one round.
    pub fn add(&mut self, row: &str, who: &str, figure: &str, value: f64) {
        self.values.entry((row.into(), who.into(), figure.into())).or_default().push(value);
    }

    /// Records that a round has failed.
    pub fn fail(&mut self, row: &str, who: &str, why: String) {
        self.failures.entry((row.into(), who.into())).or_default().push(why);
    }

    /// Records that a contender did not start in a row.
    pub fn mark_not_started(&mut self, row: &str, who: &str) {
        self.not_started.insert((row.into(), who.into()));
    }

    /// Whether a contender did not start in some round of a row.
    pub fn did_not_start(&self, row: &str, who: &str) -> bool {
        self.not_started.contains(&(row.into(), who.into()))
    }

    /// The values of all rounds.
    pub fn rounds(&self, row: &str, who: &str, figure: &str) -> &[f64] {
        self.values.get(&(row.into(), who.into(), figure.into())).map_or(&[], Vec::as_slice)
    }

    /// The median over all rounds.
    pub fn median(&self, row: &str, who: &str, figure: &str) -> Option<f64> {
        median(self.rounds(row, who, figure))
    }

    /// Whether a contender has any figure in a row.
    pub fn has(&self, row: &str, who: &str) -> bool {
        self.values.keys().any(|key| key.0 == row && key.1 == who)
    }

    /// The contenders that have figures in a row.
    pub fn contenders(&self, row: &str) -> BTreeSet<&str> {
        self.values.keys().filter(|(of, ..)| of == row).map(|(_, who, _)| who.as_str()).collect()
    }

    /// The names of the figures of a row.
    pub fn names(&self, row: &str) -> BTreeSet<String> {
        self.values.keys().filter(|(of, who, _)| of == row && who != BASELINE).map(|key| key.2.clone()).collect()
    }

    /// The names of the figures of a row's baselines.
    pub fn baselines(&self, row: &str) -> BTreeSet<String> {
        self.values.keys().filter(|(of, who, _)| of == row && who == BASELINE).map(|key| key.2.clone()).collect()
    }

    /// The rounds that failed: row, RMW and reason.
    pub fn failures(&self) -> impl Iterator<Item = (&str, &str, &[String])> {
        self.failures.iter().map(|((row, who), why)| (row.as_str(), who.as_str(), why.as_slice()))
    }

    /// The results as JSON: medians and all rounds.
    pub fn to_json(&self) -> Value {
        let mut all = json!({});
        for ((row, who, figure), rounds) in &self.values {
            all[row][who][figure] = json!({ "median": median(rounds), "rounds": rounds });
        }
        for ((row, who), why) in &self.failures {
            all[row][who]["failed"] = json!(why);
        }
        all
    }
}

/// The median: the middle value, or the mean of the two middle values.
pub fn median(values: &[f64]) -> Option<f64> {
    let mut sorted: Vec<f64> = values.iter().copied().filter(|value| value.is_finite()).collect();
    sorted.sort_by(f64::total_cmp);
    let middle = sorted.len() / 2;
    match sorted.len() % 2 {
        1 => Some(sorted[middle]),
        _ => Some((sorted.get(middle.checked_sub(1)?)? + sorted.get(middle)?) / 2.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_or_between_the_two_middle_ones() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(&[4.0, 1.0, f64::NAN, 3.0, 2.0]), Some(2.5));
    }
}
