//! The result of tests.

use crate::progress;
use crate::run::Failure;
use std::collections::{BTreeMap, BTreeSet};

/// How many tests passed, failed and were skipped.
#[derive(Default, Eq, PartialEq, Debug)]
pub struct Counts {
    pub passed: u32,
    pub failed: u32,
    pub skipped: Vec<Skip>,
    /// What has failed, and why.
    pub reasons: Vec<String>,
    /// The faults of .ci/expected-failures.txt that tests have met.
    pub expected_failures: BTreeSet<String>,
}

/// A test that cannot run here.
#[derive(Eq, PartialEq, Debug)]
pub struct Skip {
    /// Empty until the job of the test has ended.
    pub stage: String,
    pub test: String,
    pub why: String,
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, o: Counts) {
        self.passed += o.passed;
        self.failed += o.failed;
        self.skipped.extend(o.skipped);
        self.reasons.extend(o.reasons);
        self.expected_failures.extend(o.expected_failures);
    }
}

impl Counts {
    /// Prints and counts one test that has passed.
    pub fn pass(name: &str) -> Counts {
        progress::detail(&format!("ok   {name}"));
        Counts { passed: 1, ..Counts::default() }
    }

    /// Prints and counts one test that cannot run here.
    pub fn skip(name: &str, why: &str) -> Counts {
        progress::detail(&format!("skip {name}: {why}"));
        let skip = Skip { stage: String::new(), test: name.into(), why: why.into() };
        Counts { skipped: vec![skip], ..Counts::default() }
    }

    /// Prints and counts one failure.
    pub fn failure(reason: String) -> Counts {
        progress::notice(&format!("FAIL {reason}"));
        Counts { failed: 1, reasons: vec![reason], ..Counts::default() }
    }

    /// Adds the known faults that a test has reported in its output.
    pub fn record_expected_failures(&mut self, output: &str) {
        let faults = output.lines().filter_map(|line| line.strip_prefix("expected failure: "));
        self.expected_failures.extend(faults.map(str::to_owned));
    }

    /// One line for each reason for which tests were skipped.
    fn skips(&self) -> Vec<String> {
        let mut reasons: BTreeMap<&str, u32> = BTreeMap::new();
        for skip in &self.skipped {
            *reasons.entry(&skip.why).or_default() += 1;
        }
        reasons.into_iter().map(|(why, tests)| format!("skipped {tests}: {why}")).collect()
    }

    /// Prints the skips, the failures and the totals. Returns an error if a test failed or none ran.
    pub fn close(self) -> Result<(), Failure> {
        for line in self.skips() {
            println!("{line}");
        }
        for fault in &self.expected_failures {
            println!("expected failure: {fault}");
        }
        for reason in &self.reasons {
            println!("failed: {reason}");
        }
        println!("{} passed, {} failed, {} skipped", self.passed, self.failed, self.skipped.len());
        if self.failed > 0 {
            return Err(Failure::Advice(format!("{} failed", self.failed)));
        }
        if self.passed == 0 {
            return Err(Failure::Advice("nothing was run".into()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_that_are_skipped_for_one_reason_share_a_line() {
        let mut counts = Counts::skip("a", "no root");
        counts += Counts::skip("b", "no Docker");
        counts += Counts::skip("c", "no root");
        assert_eq!(counts.skips(), ["skipped 1: no Docker", "skipped 2: no root"]);
    }

    #[test]
    fn a_run_of_nothing_is_not_a_pass() {
        assert!(Counts::default().close().is_err());
        assert!(Counts::skip("a test", "no root").close().is_err());
        assert!(Counts { passed: 3, failed: 1, ..Counts::default() }.close().is_err());
        assert!(Counts { passed: 3, ..Counts::skip("a test", "no root") }.close().is_ok());
    }
}
