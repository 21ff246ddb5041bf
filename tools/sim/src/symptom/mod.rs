//! Decides whether two runs have failed in the same way.
//!
//! Nearly every failure has the status 1, so the output has to decide: the first failed test, error and crash. `digest`
//! finds such lines, the *suspects*. This file drops those that a passing run prints too (the *usual* lines), and
//! compares the rest by their *patterns*: the lines without times, PIDs and whatever else differs from run to run.
//!
//! After a hang, the test that was running counts as failed. pytest names that test only with `-v`. With `-q`, all
//! hangs count as the same failure.

mod digest;

pub use digest::Digest;

use digest::{LineKind, is_heading, is_number, pattern_of};
use std::collections::BTreeSet;
use std::fmt;

/// From this status on, a signal has ended the command, so its last line of output does not describe the failure.
const KILLED: u8 = 128;

/// What identifies the error in a line. If the line names a source location, the rest of the line has only the values
/// of one run. The same holds for a pytest line that begins with `E`, whose location follows in another line.
fn identity_of(line: &str) -> String {
    const SOURCES: [&str; 7] = [".py", ".c", ".cc", ".cpp", ".h", ".hpp", ".rs"];
    let pieces = Vec::from_iter(line.split([':', ' ', ')', ']']));
    let is_location =
        |[file, line]: &&[&str; 2]| SOURCES.iter().any(|ending| file.ends_with(ending)) && is_number(line);
    match pieces.array_windows().rfind(is_location) {
        Some(location) => pattern_of(&format!("{} {}", pieces[0], location.join(":"))),
        None if line.starts_with("E   ") => "E".into(),
        None => pattern_of(line),
    }
}

/// What the command prints without a seed. That undisturbed run may fail too.
#[derive(Default)]
pub struct Baseline {
    usual: BTreeSet<String>,
    symptom: Symptom,
}

impl Baseline {
    pub fn of(undisturbed: &Digest) -> Self {
        Self { usual: undisturbed.patterns().collect(), symptom: Symptom::of(undisturbed, &BTreeSet::new()) }
    }

    /// Adds the lines of a passing run to the usual ones. This does not change the symptom of the undisturbed run.
    pub fn add_usual(&mut self, passing: &Digest) {
        self.usual.extend(passing.patterns());
    }

    /// Whether `output` names a failed test that does not fail in the baseline.
    pub fn has_new_failed_test(&self, output: &Digest) -> bool {
        let is_failed_test = |kind: &LineKind| matches!(kind, LineKind::Program | LineKind::FailedTest);
        output.suspects.iter().any(|(kind, line)| is_failed_test(kind) && !self.usual.contains(&pattern_of(line)))
    }

    /// Whether a run has ended like the undisturbed one.
    pub fn is_like(&self, output: &Digest) -> bool {
        Symptom::of(output, &BTreeSet::new()) == self.symptom && !self.has_new_failed_test(output)
    }

    /// The symptom of a run. Tests that also fail without a seed count only if no other test has failed.
    pub fn symptom_of(&self, output: &Digest) -> Symptom {
        let whole = Symptom::of(output, &BTreeSet::new());
        let have_failed_tests = whole.names_a_test && self.symptom.names_a_test;
        if (have_failed_tests || whole == self.symptom) && !self.has_new_failed_test(output) {
            return whole;
        }
        Symptom::of(output, &self.usual)
    }
}

/// The signature of a failure. Two failures are the same if their symptoms are equal.
#[derive(Default)]
pub struct Symptom {
    status: u8,
    /// If set, the status is not compared, because a later test may have decided it.
    names_a_test: bool,
    lines: Vec<String>,
}

impl Symptom {
    /// `usual` has the patterns of runs without this failure.
    fn of(output: &Digest, usual: &BTreeSet<String>) -> Self {
        let status = output.status;
        let is_new = |line: &&String| status != 0 && !usual.contains(&pattern_of(line));
        // After a deadlock the command gets SIGINT. Ignore what it prints then, unless a test had already failed.
        let deadlock = output.suspects.iter().position(|(_, line)| line.starts_with("shoal sim: deadlock at"));
        let has_failed =
            |(kind, line): &(_, String)| *kind == LineKind::FailedTest && line.contains("FAIL") && is_new(&line);
        let end = deadlock.filter(|index| !output.suspects[..*index].iter().any(has_failed));
        let suspects = end.map_or(&output.suspects[..], |index| &output.suspects[..=index]);
        // Prefer the errors below the heading of a newly failed test. The others may come from any thread or test.
        let report = suspects.iter().skip_while(|(_, line)| !is_heading(line) || !is_new(&line));
        let first = |wanted| {
            let is_error = matches!(wanted, LineKind::Error | LineKind::Detail);
            let own = report.clone().find(|(kind, _)| *kind == wanted && is_error);
            own.or(suspects.iter().find(|(kind, line)| *kind == wanted && is_new(&line))).map(|(_, line)| line)
        };
        // The symptom has the first line of each of these kinds. Failing that, and unless a signal has ended the
        // command, it has a line with a word such as "error", or else the last line that is not usual.
        let kinds = [LineKind::Program, LineKind::FailedTest, LineKind::Error, LineKind::Detail];
        let mut lines = Vec::from_iter(kinds.into_iter().filter_map(first));
        if lines.is_empty() && status < KILLED {
            lines.extend(first(LineKind::ErrorWord).or(output.last_lines.iter().find(is_new)));
        }
        lines.extend(first(LineKind::Crash));
        Self {
            status,
            names_a_test: first(LineKind::FailedTest).is_some(),
            lines: lines.iter().map(|line| line.trim_start_matches("shoal sim: ").trim().into()).collect(),
        }
    }
}

impl PartialEq for Symptom {
    fn eq(&self, other: &Self) -> bool {
        let identities = |symptom: &Self| Vec::from_iter(symptom.lines.iter().map(|line| identity_of(line)));
        (self.status == other.status || self.names_a_test) && identities(self) == identities(other)
    }
}

/// The status, and each line on a line of its own.
impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "status {}", self.status)?;
        self.lines.iter().try_for_each(|line| write!(f, "\n    {line}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: &str = "[ERROR] [1800000000.1] [a]: no map yet\n2 passed in 0.31s";

    fn symptom(status: u8, output: &str) -> Symptom {
        let digest = |status, text: &str| Digest::of(status, text.lines().map(String::from));
        Baseline::of(&digest(0, USUAL)).symptom_of(&digest(status, output))
    }

    #[test]
    fn times_pids_and_folders_make_no_other_failure() {
        let died = |pid, folder| symptom(1, &format!("process has died [pid {pid}] /tmp/shoal-sim-{folder}/a_{pid}"));
        assert!(died(1234, "aBcDeF") == died(98765, "x1y2z3"));
        assert!(symptom(1, "[  FAILED  ] A.b (12 ms)") == symptom(1, "[  FAILED  ] A.b (1003 ms)"));
        assert!(
            symptom(8, "1/1 Test #1: a ...***Failed    9.01 sec")
                == symptom(8, "1/1 Test #1: a ...***Failed   11.77 sec")
        );
        assert!(symptom(139, "step 1") == symptom(139, "done"));
    }

    #[test]
    fn another_test_or_assertion_is_another_failure() {
        for [one, other] in [
            ["FAILED t.py::test_1", "FAILED t.py::test_2"],
            ["FAILED t.py::test[1]", "FAILED t.py::test[2]"],
            ["t.cpp:41: Failure\n[  FAILED  ] A.b", "t.cpp:45: Failure\n[  FAILED  ] A.b"],
            ["KeyError: 'a'\nFAIL: test_a", "TimeoutError\nFAIL: test_a"],
            [
                "  File \"t.py\", line 8, in f\n    assert a\nAssertionError",
                "  File \"t.py\", line 9, in f\nAssertionError",
            ],
            [
                "E   assert False\nt.py:8: AssertionError\nFAILED t.py::a",
                "E   assert False\nt.py:9: AssertionError\nFAILED t.py::a",
            ],
            ["t.py:8: in a\n    assert x\nE   assert False", "t.py:9: in a\n    assert y\nE   assert False"],
            [
                "unknown file: Failure\nC++ exception with description \"map::at\"\n[  FAILED  ] A.b",
                "unknown file: Failure\nC++ exception with description \"not ready\"\n[  FAILED  ] A.b",
            ],
            ["t.py::a FAILED [ 50%]", "t.py::b FAILED [ 99%]"],
            ["t.py::a \nshoal sim: hang", "t.py::a PASSED [ 50%]\nt.py::b \nshoal sim: hang"],
            ["t.py \nshoal sim: deadlock", "t.py .\nshoal sim: deadlock"],
            ["t.py .\nshoal sim: hang", "t.py .. [ 50%]\nu.py .\nshoal sim: hang"],
            ["the goal was lost", "the result was lost"],
        ] {
            assert!(symptom(1, one) != symptom(1, other), "{one}");
        }
    }

    #[test]
    fn one_assertion_is_one_failure_whatever_it_prints() {
        for output in [
            "  File \"t.py\", line LINE, in f\n    assert a == b, a\nAssertionError: VALUE",
            "  File \"t.py\", line LINE, in f\n    raise Late(a)\nLate: VALUE",
            "[node-1]   File \"t.py\", line LINE, in f\n[node-1]     assert a == b, a\n[node-1] AssertionError: VALUE",
            "FAIL: test_a (t.T)\n  File \"t.py\", line LINE, in test_a\nAssertionError: Lists differ: VALUE",
            "E   AssertionError: assert VALUE\nt.py:LINE: AssertionError\nFAILED t.py::a - assert VALUE",
            "t.py:LINE: in a\n    assert x\nE   assert VALUE\nFAILED t.py::a - assert VALUE",
            "/src/t.py:LINE: AssertionError: assert VALUE\nFAILED t.py::a",
            "3: t.cpp:LINE: Failure\n3:   Which is: VALUE\n3: [  FAILED  ] A.b",
            "F0115 08:00:00.1 77 t.cc:LINE] Check failed: a == b (VALUE)",
        ] {
            let failure = |line, value| symptom(1, &output.replace("LINE", line).replace("VALUE", value));
            assert!(failure("8", "['imu', 'odom']") == failure("8", "['odom', 'imu']"), "{output}");
            for value in ["'FAILED' == 'DONE'", "the goal has FAILED", "Goal::FAILED"] {
                assert!(failure("8", value) == failure("8", "PENDING"), "{output} with {value}");
            }
            assert!(failure("8", "['imu', 'odom']") != failure("9", "['imu', 'odom']"), "{output}");
        }
    }

    #[test]
    fn a_crash_belongs_to_the_test_that_has_not_ended() {
        assert_eq!(
            symptom(139, "[ RUN      ] A.a\n[       OK ] A.a\n[ RUN      ] A.b\nwork").lines,
            ["A.b has not ended"]
        );
    }

    #[test]
    fn a_hang_belongs_to_the_test_that_pytest_has_begun() {
        let hang = |progress| symptom(124, &format!("{progress}\nshoal sim: hang")).lines;
        assert_eq!(hang("t.py::b[a b] "), ["t.py::b[a b] has not ended", "hang"]);
        assert_eq!(hang("t.py .s"), ["pytest has stopped after 't.py .s'; with -v it names the test", "hang"]);
        for other in ["t.py .. [100%]", "t.py::b PASSED [100%]", "t.py is waiting", "waiting ..."] {
            assert_eq!(hang(other), ["hang"], "{other}");
        }
    }

    #[test]
    fn a_later_hang_leaves_the_first_failure_as_it_is() {
        let first = "t.cpp:9: Failure\n[  FAILED  ] A.a";
        assert!(symptom(1, first) == symptom(124, &format!("{first}\n[ RUN      ] A.b\nshoal sim: deadlock")));
    }

    #[test]
    fn ctest_names_the_program_and_passes_its_lines_on() {
        let result = "2/3 Test #2: dock ....***Exception: SegFault  0.01 sec";
        let output = format!(
            "2: [ RUN      ] A.b\n{result}\n3: [ RUN      ] B.a\n3: [       OK ] B.a\nThe following tests FAILED:"
        );
        assert_eq!(symptom(8, &output).lines, [result, "A.b has not ended"]);
    }

    #[test]
    fn a_captured_log_names_no_test() {
        assert_eq!(
            symptom(1, "ERROR    driver:t.py:3 no device\nFAILED t.py::a - Assert...").lines,
            ["FAILED t.py::a"]
        );
    }

    #[test]
    fn the_traceback_of_another_thread_is_not_the_error_of_a_test() {
        let output = ".FException in thread Thread-2:\nAttributeError: handle\nFAIL: test_b\nAssertionError: 0 != 1";
        assert_eq!(symptom(1, output).lines, ["FAIL: test_b", "AssertionError: 0 != 1"]);
        let report = "___ b ___\nE   assert 0 == 1\nt.py:8: AssertionError\nFAILED t.py::b - assert 0 == 1";
        for other in ["AttributeError: handle", "  File \"a.py\", line 3, in f\nKeyError: 1", "a.py:3: KeyError"] {
            assert!(symptom(1, &format!("{other}\n{report}")) == symptom(1, report), "{other} before the report");
            assert!(symptom(1, &format!("{report}\n{other}")) == symptom(1, report), "{other} after the report");
        }
    }

    #[test]
    fn what_the_signal_after_a_deadlock_causes_is_not_the_failure() {
        let hang = "t.py::b \nshoal sim: deadlock at 1.0 s";
        for after in ["t.py:9: KeyboardInterrupt", "t.py::c FAILED\nE   Failed: DID NOT RAISE\nt.py:54: Failed"] {
            assert_eq!(symptom(124, &format!("{hang}\n{after}")).lines, ["t.py::b has not ended", "deadlock at 1.0 s"]);
        }
        let (first, report) = ("t.py::a FAILED", "___ a ___\nE   assert 0\nt.py:3: AssertionError");
        assert!(symptom(124, &format!("{first}\n{hang}\n{report}")) == symptom(1, &format!("{first}\n{report}")));
    }

    #[test]
    fn each_subset_of_the_tests_that_fail_without_a_seed_is_named_by_its_first() {
        let digest = |failing: u8, noise: &str| {
            let tests = || (0..3).filter(move |test| failing & (1 << test) != 0);
            let verdicts = tests().map(|test| format!("t.py::test_{test} FAILED"));
            let reports = tests().flat_map(|test| ["E   assert 0".into(), format!("t.py:{test}: AssertionError")]);
            Digest::of(1, verdicts.chain(reports).chain([noise.into()]))
        };
        let baseline = Baseline::of(&digest(0b111, "3 failed"));
        for failing in 1..0b111_u8 {
            let test = failing.trailing_zeros();
            let right = format!("t.py::test_{test} FAILED\nE   assert 0\nt.py:{test}: AssertionError");
            for noise in ["some failed, some passed", "RuntimeError: of another thread"] {
                assert_eq!(baseline.symptom_of(&digest(failing, noise)).lines.join("\n"), right);
            }
        }
    }

    #[test]
    fn a_test_gets_its_own_error_whatever_the_other_tests_print() {
        let digest = |failures: &[(&str, &str)]| {
            let verdicts = failures.iter().map(|(test, _)| format!("t.py::T::{test} FAILED [ 5%]"));
            let report = |(test, error): &(&str, &str)| {
                let frames = format!("___ T.{test} ___\n{error}.py:1: in f\n_ _ _ _");
                Vec::from_iter(format!("{frames}\nE   {error}\n{test}.py:3: {error}").lines().map(String::from))
            };
            Digest::of(1, verdicts.chain(failures.iter().flat_map(report)))
        };
        let baseline = Baseline::of(&digest(&[("always", "KeyError")]));
        for usual in ["KeyError", "RuntimeError"] {
            for new in ["KeyError", "RuntimeError", "TypeError"] {
                let right = ["t.py::T::race FAILED [ 5%]".into(), format!("E   {new}"), format!("race.py:3: {new}")];
                for failures in [[("always", usual), ("race", new)], [("race", new), ("always", usual)]] {
                    assert_eq!(baseline.symptom_of(&digest(&failures)).lines, right);
                }
            }
        }
    }

    #[test]
    fn a_verdict_after_the_output_of_a_test_names_no_test() {
        assert_eq!(symptom(1, "t.py::a output\nFAILED [ 11%]\nFAILED t.py::a").lines, ["FAILED t.py::a"]);
    }

    #[test]
    fn lines_of_a_passing_run_are_no_symptom() {
        assert_eq!(symptom(1, "[ERROR] [1800000002.7] [a]: no map yet\nit is lost").lines, ["it is lost"]);
    }
}
