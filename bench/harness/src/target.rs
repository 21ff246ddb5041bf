//! Targets: limits that the results have to meet. Most targets compare two results of the same run.

use serde_json::{Value, json};

/// One target: a result must be at most, or at least, a limit.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// The name of the benchmark row that the target belongs to.
    pub row: String,
    /// What is measured, in words.
    pub text: String,
    /// The result; `None` if the row or another RMW was not measured.
    pub measured: Option<f64>,
    /// The limit.
    pub limit: f64,
    /// Whether the result must be at least the limit. Otherwise it must be at most the limit.
    pub at_least: bool,
    /// The baseline: the result of a program that does only the unavoidable part of the work, if there is such a
    /// program.
    pub baseline: Option<f64>,
}

impl Target {
    /// Whether the target is met; `None` if it was not measured.
    pub fn is_met(&self) -> Option<bool> {
        self.measured.map(|measured| if self.at_least { measured >= self.limit } else { measured <= self.limit })
    }

    /// The comparison operator for the report: ≤ or ≥.
    pub fn sign(&self) -> &'static str {
        if self.at_least { "≥" } else { "≤" }
    }

    /// Whether this machine cannot meet the target, because even the baseline misses it.
    pub fn is_below_baseline(&self) -> bool {
        let alone = Target { measured: self.baseline, ..self.clone() };
        self.is_met() == Some(false) && alone.is_met() == Some(false)
    }

    /// The target's line in the report; `None` if nothing was measured. The line of a missed target includes the
    /// baseline.
    pub fn line(&self) -> Option<String> {
        let (met, measured) = (self.is_met()?, self.measured?);
        let verdict = if met {
            "met"
        } else if self.is_below_baseline() {
            "BASELINE"
        } else {
            "NOT MET"
        };
        let baseline = self.baseline.filter(|_| !met).map_or(String::new(), |baseline| {
            format!("; baseline {}, ours {}× that", short(baseline), short(measured / baseline))
        });
        let (measured, sign) = (short(measured), self.sign());
        Some(format!("{verdict:8}  {:20} {:48} {measured:>9}  {sign} {}{baseline}", self.row, self.text, self.limit))
    }

    /// The target as JSON.
    pub fn json(&self) -> Value {
        json!({ "row": self.row, "bar": self.text, "measured": self.measured, "sign": self.sign(), "limit": self.limit,
            "met": self.is_met(), "floor": self.baseline, "below floor": self.is_below_baseline() })
    }
}

/// Formats a number with three significant digits, or as a whole number if it is large.
pub fn short(value: f64) -> String {
    match value.abs() {
        large if large >= 100.0 => format!("{value:.0}"),
        middle if middle >= 10.0 => format!("{value:.1}"),
        middle if middle >= 1.0 || middle == 0.0 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}
