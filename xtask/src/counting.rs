//! Counts the tests in the output of Rust's test harness.

use crate::counts::Counts;

/// This text appears in the result line of a whole test program. A test that restarts its own program uses a filter, so
/// that run prints another number.
const UNFILTERED: &str = "; 0 filtered out";

/// The reason for which the harness ignores a role. A role is the main function of a child process, not a test.
const ROLE: &str = "role";

/// Adds up the result lines of a run with `--show-output`. Also returns the skipped tests, each with its reason.
///
/// A test in Rust cannot skip itself. One that may not run here prints `skipped: ` and the reason, and returns. It
/// counts as skipped, and so does an ignored test.
pub fn count(output: &str) -> (Counts, Vec<(String, String)>) {
    let (mut counts, mut successes) = (Counts::default(), Successes::default());
    let lines: Vec<String> = output.lines().filter(|line| !successes.take(line)).map(String::from).collect();
    for line in &lines {
        counts += result_line(line);
    }
    counts.passed = counts.passed.saturating_sub(successes.skipped.len() as u32);
    successes.skipped.extend(lines.iter().filter_map(|line| ignored(line)));
    counts.reasons = reports(&lines);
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
    output.lines().any(|line| line.starts_with("test result: ") && line.contains(UNFILTERED))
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
        } else if line == "failures:" || line.contains(UNFILTERED) {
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

/// The counts of a line like `test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; …`.
///
/// Some tests start their own program again as another process, with a filter, and this prints such a line, too. So
/// lines with a filter are ignored.
fn result_line(line: &str) -> Counts {
    let mut counts = Counts::default();
    let Some(rest) = line.strip_prefix("test result: ") else { return counts };
    if !rest.contains(UNFILTERED) {
        return counts;
    }
    let words: Vec<&str> = rest.split([' ', ';']).filter(|w| !w.is_empty()).collect();
    for pair in words.windows(2) {
        let Ok(n) = pair[0].parse() else { continue };
        match pair[1] {
            "passed" => counts.passed = n,
            "failed" => counts.failed = n,
            _ => {}
        }
    }
    counts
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
    fn roles_count_neither_as_passed_nor_as_skipped() {
        let output = "test a ... ok\ntest child ... ignored, role\ntest b ... ignored, takes an hour\n\
            test result: ok. 1 passed; 0 failed; 2 ignored; 0 measured; 0 filtered out; finished in 0.10s";
        let skipped = vec![("b".into(), "takes an hour".into())];
        assert_eq!(count(output), (Counts { passed: 1, ..Counts::default() }, skipped));
    }

    #[test]
    fn a_program_that_exits_before_its_result_is_not_complete() {
        assert!(is_complete("test result: ok. 0 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished"));
        assert!(!is_complete("test a ... ok\ntest result: ok. 1 passed; 7 filtered out"));
    }

    #[test]
    fn adds_up_the_result_lines_of_cargo_test() {
        let line = "test result: FAILED. 12 passed; 2 failed; 1 ignored; 0 measured; 4 filtered out; finished in 0.10s";
        assert_eq!(result_line(line), Counts::default());
        let whole = line.replace("4 filtered", "0 filtered");
        assert_eq!(result_line(&whole), Counts { passed: 12, failed: 2, ..Counts::default() });
        assert_eq!(result_line("test crash::a_passed ... ok"), Counts::default());
    }
}
