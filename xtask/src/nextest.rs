//! Runs Rust tests under cargo-nextest, which gives each test a process, a time and a share of the cores.
//! `.config/nextest.toml` has the settings.

use crate::counts::Counts;
use crate::progress::{self, Step};
use crate::run::{self, at, Failure};
use crate::{logged, paths};
use roxmltree::{Document, Node};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

/// The time limit of all tests together. Each test has a shorter limit.
const LIMIT: Duration = Duration::from_secs(3600);

/// How many lines of a failed test's output are repeated at the end of the run.
const LINES: usize = 12;

/// Whether cargo has the command `nextest`.
pub fn is_installed() -> bool {
    run::output(run::cargo().args(["nextest", "--version"])).is_some()
}

fn description(part: &str) -> PathBuf {
    paths::target().join(format!("nextest-{part}.json"))
}

/// Saves what a `cargo nextest list` finds. With that, the tests start while another build locks the target folder.
pub fn describe_build(mut list: Command) -> Result<(), Failure> {
    list.args(["--list-type=binaries-only", "--message-format=json"]);
    let mut metadata = run::cargo();
    metadata.args(["metadata", "--format-version=1", "--no-deps"]);
    for (part, mut command) in [("binaries", list), ("cargo", metadata)] {
        at(description(part), std::fs::write(description(part), run::captured(&mut command)?))?;
    }
    Ok(())
}

/// The command that runs the tests of the [described build](describe_build).
pub fn command() -> Command {
    let mut cargo = run::cargo();
    cargo.args(["nextest", "run", "--binaries-metadata"]).arg(description("binaries"));
    cargo.arg("--cargo-metadata").arg(description("cargo")).arg("--retries=0");
    cargo
}

/// Runs a [`command`] that has the profile of this name, and counts the tests in its report.
pub fn run(profile: &str, command: Command) -> Result<Counts, Failure> {
    // Nextest writes below the workspace's own target folder, whatever CARGO_TARGET_DIR names.
    let report = paths::workspace().join("target/nextest").join(profile).join("junit.xml");
    let _ = std::fs::remove_file(&report);
    let log = paths::target().join("rust-tests").join(format!("{profile}.log"));
    progress::detail(&format!("running the Rust tests under nextest (log: {})", log.display()));
    let (running, has_ended) = mpsc::channel::<()>();
    let ended = std::thread::scope(|scope| {
        let log = &log;
        scope.spawn(move || show_progress(log, &has_ended));
        let ended = logged::run(command, LIMIT, log);
        drop(running);
        ended
    })?;
    let mut counts = std::fs::read_to_string(&report).ok().and_then(|text| count(&text)).unwrap_or_default();
    if counts.failed == 0 && (ended.code != Some(0) || counts.passed == 0 && counts.skipped.is_empty()) {
        counts += ended.failure(format!("nextest has not completed (log: {})", log.display()));
    }
    if counts.failed == 0 {
        progress::detail(&format!("ok   {}  {profile}: {} tests", ended.times(), counts.passed));
    }
    Ok(counts)
}

/// Shows how many tests have ended, until the other end of the channel is dropped.
fn show_progress(log: &Path, has_ended: &Receiver<()>) {
    let step = Step::begin("Rust tests under nextest");
    while progress::is_brief() && has_ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
        let text = std::fs::read_to_string(log).unwrap_or_default();
        if let Some((done, total)) = text.lines().rev().find_map(progress::counts_in) {
            step.set(done, total);
        }
    }
}

/// Counts the tests of a JUnit report. A test that has printed `skipped: ` and a reason counts as skipped.
fn count(report: &str) -> Option<Counts> {
    let mut counts = Counts::default();
    for test in Document::parse(report).ok()?.descendants().filter(|node| node.has_tag_name("testcase")) {
        let name = format!("{} {}", test.attribute("classname")?, test.attribute("name")?);
        counts.note_expected_failures(text_of(test, "system-out").unwrap_or_default());
        let mut printed =
            ["system-out", "system-err"].into_iter().filter_map(|tag| text_of(test, tag)).flat_map(str::lines);
        if let Some(failure) = text_of(test, "failure").or(text_of(test, "error")) {
            let errors = text_of(test, "system-err").unwrap_or(failure);
            let lines: Vec<&str> = errors.trim().lines().take(LINES).collect();
            counts += Counts::failure(format!("{name}\n    {}", lines.join("\n    ")));
        } else if let Some(why) = printed.find_map(reason_of_skip) {
            counts += Counts::skip(&name, why);
        } else if text_of(test, "skipped").is_none() {
            counts.passed += 1;
        }
    }
    Some(counts)
}

/// With one CPU, the name of a test and its first output share a line.
fn reason_of_skip(line: &str) -> Option<&str> {
    line.strip_prefix("skipped: ").or_else(|| Some(line.split_once(" ... skipped: ")?.1))
}

fn text_of<'a>(test: Node<'a, '_>, tag: &str) -> Option<&'a str> {
    test.children().find(|child| child.has_tag_name(tag)).map(|child| child.text().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_has_passed_failed_and_skipped_tests() {
        let report = "<testsuites><testsuite>
            <testcase name='a' classname='c'><system-out>running 1 test</system-out></testcase>
            <testcase name='b' classname='c'><system-out>running 1 test\nskipped: no root</system-out></testcase>
            <testcase name='d' classname='c'><failure type='test abort'/><system-out>skipped: a part</system-out>
                <system-err>watchdog: d hangs</system-err></testcase>
            <testcase name='role' classname='c'><skipped/></testcase>
            </testsuite></testsuites>";
        let reasons = vec!["c d\n    watchdog: d hangs".into()];
        assert_eq!(count(report), Some(Counts { passed: 1, failed: 1, reasons, ..Counts::skip("c b", "no root") }));
        assert_eq!(count(&report[..200]), None);
    }
}
