//! Which tests of a program run, and their results.

use super::tools;
use super::tools::Tools;
use crate::counts::Counts;
use crate::logged::Ended;
use crate::run::{self, Failure};
use crate::rust_tests::{self, TestProgram};

/// An emulator, as far as the selection of tests depends on it.
pub struct Emulator {
    pub name: &'static str,
    /// The tests that cannot run there, each with its reason.
    pub skipped: &'static [(&'static str, &'static str)],
}

/// A program, and the names of all its tests and roles.
pub struct Listed<'a> {
    pub program: &'a TestProgram,
    tests: Vec<String>,
}

/// The tests of one program that run under one emulator.
pub struct Selection<'a> {
    /// The emulator and the program, such as `qemu-user shm/lib`.
    pub name: String,
    pub program: &'a TestProgram,
    tests: Vec<&'a str>,
    /// The selected tests that the emulator skips. They are not in `tests`.
    skipped: Vec<(&'static str, &'static str)>,
}

/// Asks a program for the names of its tests.
pub fn list<'a>(tools: &Tools, program: &'a TestProgram) -> Result<Listed<'a>, Failure> {
    let mut qemu = tools.qemu_user();
    qemu.arg(&program.path).arg("--list");
    let text = run::captured(&mut qemu)?;
    let tests = text.lines().filter_map(|line| line.strip_suffix(": test")).map(String::from).collect();
    Ok(Listed { program, tests })
}

impl Listed<'_> {
    /// The tests that begin with `prefix` and whose full name contains one of the words of `only`. `None` if there is
    /// no such test.
    pub fn select(&self, emulator: &Emulator, prefix: &str, only: &str) -> Option<Selection<'_>> {
        let name = format!("{} {}", emulator.name, self.program.name);
        let is_chosen = |test: &&str| only.split(',').any(|word| format!("{name} {test}").contains(word));
        let tests = self.tests.iter().map(String::as_str).filter(|test| test.starts_with(prefix));
        let mut tests: Vec<_> = tests.filter(is_chosen).collect();
        let skipped: Vec<_> = emulator.skipped.iter().copied().filter(|(test, _)| tests.contains(test)).collect();
        tests.retain(|test| skipped.iter().all(|(other, _)| other != test));
        (tests.len() + skipped.len() > 0).then_some(Selection { name, program: self.program, tests, skipped })
    }
}

impl Selection<'_> {
    /// The arguments of the test program.
    pub fn arguments(&self) -> Vec<&str> {
        // The empty name matches no test. Without any name, the harness would run all tests.
        [&["--test-threads=4", "--show-output", "--color=never", "--exact", ""], &self.tests[..]].concat()
    }

    /// Prints a line for the program, and counts its tests.
    pub fn report(&self, ended: Ended) -> Counts {
        let mut counts = Counts::default();
        for (test, why) in self.skipped.iter() {
            counts += Counts::skip(&format!("{} {test}", self.name), why);
        }
        counts += rust_tests::report(&self.name, &ended, &tools::log(&self.name));
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USER: Emulator = Emulator { name: "qemu-user", skipped: &[("slow", "it takes an hour")] };

    fn program() -> TestProgram {
        TestProgram { name: "shm/lib".into(), path: "/built".into(), package: "/shm".into() }
    }

    fn listed(program: &TestProgram) -> Listed<'_> {
        Listed { program, tests: ["futex::wakes", "futex::sleeps", "ring::wraps"].map(String::from).into() }
    }

    #[test]
    fn a_word_selects_by_emulator_program_or_test() {
        let program = program();
        let listed = listed(&program);
        let selected = |prefix, only| listed.select(&USER, prefix, only).map(|selection| selection.tests);
        assert_eq!(selected("", "wakes,wraps"), Some(vec!["futex::wakes", "ring::wraps"]));
        for only in ["", "qemu-user", "shm/lib"] {
            assert_eq!(selected("futex::", only), Some(vec!["futex::wakes", "futex::sleeps"]));
        }
        assert_eq!([selected("", "qemu-system"), selected("futex::", "wraps")], [None, None]);
    }

    #[test]
    fn a_test_that_cannot_run_is_not_started_and_counts_as_skipped() {
        let program = program();
        let listed = Listed { program: &program, tests: vec!["slow".into()] };
        let selection = listed.select(&USER, "", "").expect("one test");
        assert!(selection.arguments().ends_with(&["--exact", ""]));
        let output = "running 0 tests\ntest result: ok. 0 passed; 0 failed; 0 ignored; 1 filtered out".into();
        let counts = selection.report(Ended { code: Some(0), seconds: 0.1, cpu_seconds: None, output });
        assert_eq!((counts.passed, counts.failed, counts.skipped.len()), (0, 0, 1));
    }

    #[test]
    fn selected_tests_are_counted_only_if_the_harness_has_run_all_of_them() {
        let program = program();
        let listed = listed(&program);
        let selection = listed.select(&USER, "futex::", "").expect("two tests");
        let counted = |result: &str| {
            let output = format!("running 2 tests\ntest result: ok. {result} filtered out; finished in 0.10s");
            let counts = selection.report(Ended { code: Some(0), seconds: 0.1, cpu_seconds: None, output });
            (counts.passed, counts.failed)
        };
        assert_eq!(counted("2 passed; 0 failed; 0 ignored; 0 measured; 1"), (2, 0));
        assert_eq!(counted("1 passed; 0 failed; 0 ignored; 0 measured; 2"), (0, 1));
    }
}
