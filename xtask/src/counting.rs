//! Counts the tests in the output of Rust's test harness.

use crate::counts::Counts;

/// The reason for which the harness ignores a role. A role is the main function of a child process, not a test.
const ROLE: &str = "role";

/// Adds up the result lines of a run with `--show-output`. Also returns the skipped tests, each with its reason.
///
/// A test in Rust cannot skip itself. One that may not run here prints `skipped: ` and the reason, and returns. It
/// counts as skipped, and so does an ignored test.
pub fn count(output: &str) -> (Counts, Vec<(String, String)>) {
    let mut counts = Counts::default();
    let mut successes = Successes::default();
    let mut harness = Harness::default();
    let mut lines = Vec::new();
    for line in output.lines() {
        if let Some(result) = harness.result_in(line) {
            counts += result;
            successes.has_begun = false;
        } else if !successes.take(line) {
            lines.push(line.to_owned());
        }
    }
    counts.passed = counts.passed.saturating_sub(successes.skipped.len() as u32);
    successes.skipped.extend(lines.iter().filter_map(|line| ignored(line)));
    counts.reasons = reports(&lines);
    if let Some(line) = lines.iter().find(|line| line.starts_with("skipped: ")).filter(|_| counts.failed == 0) {
        counts += Counts::failure(format!("'{line}' is not in the captured output of any test"));
    }
    (counts, successes.skipped)
}

/// The test and the reason of a line like `test slow ... ignored, takes an hour`, unless it is that of a role.
fn ignored(line: &str) -> Option<(String, String)> {
    let (test, rest) = line.strip_prefix("test ")?.split_once(" ... ignored")?;
    let why = rest.strip_prefix(", ").unwrap_or("ignored");
    // The output of a child process can follow on the same line.
    (!why.starts_with(ROLE)).then(|| (test.into(), why.into()))
}

/// Whether the harness ran to its end. A test that calls `exit(0)` ends the harness early, and hides the remaining
/// tests.
pub fn is_complete(output: &str) -> bool {
    let mut harness = Harness::default();
    output.lines().any(|line| harness.result_in(line).is_some())
}

/// Finds the result line of a test program. A test that starts its own program again can print such a line too, but
/// that line does not add up to the number of tests that the program has announced.
#[derive(Default)]
struct Harness {
    announced: Option<u32>,
}

impl Harness {
    /// Reads the next line, and returns the counts if it is the program's result line.
    fn result_in(&mut self, line: &str) -> Option<Counts> {
        let Some(announced) = self.announced else {
            self.announced = line.strip_prefix("running ").and_then(|rest| number_before(rest, " test"));
            return None;
        };
        let result = line.strip_prefix("test result: ")?;
        let passed = number_before(result, " passed")?;
        let failed = number_before(result, " failed")?;
        if passed + failed + number_before(result, " ignored")? != announced {
            return None;
        }
        self.announced = None;
        Some(Counts { passed, failed, ..Counts::default() })
    }
}

fn number_before(text: &str, word: &str) -> Option<u32> {
    text.split_once(word)?.0.rsplit(' ').next()?.parse().ok()
}

/// A parser for the output of passed tests. `--show-output` prints that output before the failures and the result line.
#[derive(Default)]
struct Successes {
    has_begun: bool,
    /// The test whose output is being read; `None` once that test has reported that it was skipped.
    test: Option<String>,
    /// The names of the skipped tests, each with its reason.
    skipped: Vec<(String, String)>,
}

impl Successes {
    /// Parses one line of cargo's output. Returns false if the line is not part of the output of passed tests.
    fn take(&mut self, line: &str) -> bool {
        if line == "successes:" {
            self.has_begun = true;
        } else if line == "failures:" {
            self.has_begun = false;
        } else if let Some(test) = line.strip_prefix("---- ").and_then(|rest| rest.strip_suffix(" stdout ----")) {
            self.test = self.has_begun.then(|| test.into());
        } else if let Some(why) = line.strip_prefix("skipped: ").filter(|_| self.has_begun) {
            self.skipped.extend(self.test.take().map(|test| (test, why.into())));
        }
        self.has_begun
    }
}

/// The first lines of each report of a failed test. A report begins with `---- NAME stdout ----`.
fn reports(lines: &[String]) -> Vec<String> {
    const LINES: usize = 8;
    let parts = lines.chunk_by(|_, next| !next.starts_with("---- ") && next != "failures:");
    parts.filter(|part| part[0].starts_with("---- ")).map(|part| part[..part.len().min(LINES)].join("\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_reports_of_failed_tests() {
        let lines = ["failures:", "---- a stdout ----", "why", "---- b stdout ----", "failures:", "    a", "    b"];
        assert_eq!(reports(&lines.map(String::from)), ["---- a stdout ----\nwhy", "---- b stdout ----"]);
    }

    #[test]
    fn finds_the_tests_that_passed_without_running_and_hides_what_else_they_print() {
        let output = "test a ... ok\nsuccesses:\n---- a stdout ----\nskipped: no root\nskipped: again\n\
            ---- b stdout ----\ntest result: ok. 1 passed; 7 filtered out\nsuccesses:\n    a\n    b\n\
            failures:\n---- c stdout ----\nskipped: a part\ntest result: FAILED. 2 passed; 0 filtered out";
        let mut successes = Successes::default();
        let shown: Vec<_> = output.lines().filter(|line| !successes.take(line)).collect();
        assert_eq!(successes.skipped, [("a".into(), "no root".into())]);
        assert_eq!(shown[..4], ["test a ... ok", "failures:", "---- c stdout ----", "skipped: a part"]);
    }

    #[test]
    fn a_skip_that_belongs_to_no_test_is_a_failure() {
        let output = "running 1 test\nskipped: no root\ntest a ... ok\ntest result: ok. 1 passed; 0 failed; 0 ignored";
        assert_eq!(count(output).0.failed, 1);
    }

    #[test]
    fn roles_count_neither_as_passed_nor_as_skipped() {
        let output = "running 3 tests\ntest a ... ok\ntest child ... ignored, role\ntest b ... ignored, takes an hour\n\
            test result: ok. 1 passed; 0 failed; 2 ignored; 0 measured; 0 filtered out; finished in 0.10s";
        let skipped = vec![("b".into(), "takes an hour".into())];
        assert_eq!(count(output), (Counts { passed: 1, ..Counts::default() }, skipped));
    }

    #[test]
    fn a_program_that_exits_before_its_result_is_not_complete() {
        assert!(is_complete("running 0 tests\ntest result: ok. 0 passed; 0 failed; 0 ignored; 0 filtered out"));
        assert!(!is_complete(&format!("running 8 tests\ntest a ... ok\n{CHILD}")));
    }

    const CHILD: &str = "running 1 test\ntest result: ok. 1 passed; 0 failed; 0 ignored; 7 filtered out";

    #[test]
    fn adds_up_the_results_of_several_programs_without_those_of_their_children() {
        let result = "test result: FAILED. 12 passed; 2 failed; 1 ignored; 0 measured; 4 filtered out";
        let output = format!("running 15 tests\n{CHILD}\n{result}\n").repeat(2);
        assert_eq!(count(&output).0, Counts { passed: 24, failed: 4, ..Counts::default() });
    }
}
