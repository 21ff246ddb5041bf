//! Reads the output of a run, and keeps the lines that may report a failure. This file knows the formats of pytest,
//! unittest, googletest, ctest and `cargo test`.

use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader};
use std::path::Path;

const MAX_SUSPECTS: usize = 300;
const MAX_LAST_LINES: usize = 20;
const MAX_LINE_LENGTH: usize = 300;

/// What a line of output reports about a failure.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum LineKind {
    /// ctest names a failed program.
    Program,
    /// A test framework names a failed test.
    FailedTest,
    /// A failed assertion, an exception or a deadlock.
    Error,
    /// What the framework adds after that error: the source line in pytest, and the exception's text in googletest.
    Detail,
    /// The line has a word such as "error", which passing runs print too.
    ErrorWord,
    /// The supervisor names a process that has crashed.
    Crash,
}

fn reports_hang(line: &str) -> bool {
    ["shoal sim: deadlock", "shoal sim: nothing happens", "shoal sim: hang"].iter().any(|start| line.starts_with(start))
}

/// Whether unittest or pytest begins its report on a failed test with this line.
pub(super) fn is_heading(line: &str) -> bool {
    let title = line.strip_prefix('_').and_then(|rest| rest.trim_start_matches('_').strip_prefix(' '));
    title.is_some_and(|title| !title.starts_with('_')) || line.starts_with("FAIL: ") || line.starts_with("ERROR: ")
}

fn classify(line: &str) -> Option<LineKind> {
    if line.starts_with("shoal sim: crash: ") {
        return Some(LineKind::Crash);
    }
    if line.starts_with("shoal sim: ") {
        return reports_hang(line).then_some(LineKind::Error);
    }
    if line.contains("Test ") && line.contains(" #") && line.contains("***") {
        return Some(LineKind::Program);
    }
    // The forms of googletest, `cargo test` and `pytest -v`. Elsewhere within a line, the word may be a printed value.
    let has_failed = line.contains("[  FAILED  ]") || line.ends_with("... FAILED");
    let has_failed = has_failed || (names_pytest_test(line) && line.contains(" FAILED"));
    // A log that pytest has captured has several spaces after its level. A bracket begins pytest's progress.
    let is_named = |start: &&str| line.strip_prefix(start).is_some_and(|name| !name.starts_with([' ', '[']));
    if has_failed || ["FAILED ", "FAILED: ", "FAIL: ", "FAIL ", "ERROR: ", "ERROR "].iter().any(is_named) {
        return Some(LineKind::FailedTest);
    }
    let is_location =
        pytest_location(line).is_some_and(|(_, exception)| !exception.is_empty() && !exception.contains(' '));
    if is_location || line.starts_with("C++ exception with description") {
        return Some(LineKind::Detail);
    }
    let name = line.split([':', ' ']).next().unwrap_or_default();
    // "Exception in thread" and "Exception ignored" only begin a traceback.
    let is_exception = name.ends_with("Error") || (name.ends_with("Exception") && !line.contains("Exception i"));
    let marks = [": Failure", "Assertion", "terminate called", "Sanitizer:", "process has died"];
    if is_exception || line.starts_with("E   ") || marks.iter().any(|mark| line.contains(mark)) {
        return Some(LineKind::Error);
    }
    let lowercase = line.to_lowercase();
    let has_error_word = ["error", "fail", "fatal"].iter().any(|word| lowercase.contains(word));
    (has_error_word || is_heading(line)).then_some(LineKind::ErrorWord)
}

/// The text without the escape sequences of a terminal.
fn without_colors(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let mut pieces = text.split("\x1b[");
    let first = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(first, |text, piece| text + piece.split_once(char::is_alphabetic).map_or("", |(_, rest)| rest))
}

/// Strips the number that `ctest -V` and the process name that `launch` put before a line. Also strips the message
/// after pytest's `FAILED test`, which pytest truncates at arbitrary points.
fn without_prefixes(line: &str) -> &str {
    let numbered = line.split_once(": ").filter(|(number, _)| is_number(number));
    let line = numbered.map_or(line, |(_, rest)| rest);
    let is_process = |name: &str| name.starts_with('[') && name.rsplit_once('-').is_some_and(|(_, it)| is_number(it));
    let line = line.split_once("] ").filter(|(name, _)| is_process(name)).map_or(line, |(_, rest)| rest);
    if line.starts_with("FAILED ") { line.split_once(" - ").map_or(line, |(test, _)| test) } else { line }
}

pub(super) fn is_number(text: &str) -> bool {
    text.parse::<u32>().is_ok()
}

/// Splits a line such as `test_dock.py:8: AssertionError`.
fn pytest_location(line: &str) -> Option<(&str, &str)> {
    line.split_once(": ")
        .filter(|(location, _)| location.contains(".py:") && !location.contains(' ') && !location.contains("::"))
}

fn names_pytest_test(line: &str) -> bool {
    line.split(' ').next().is_some_and(|word| word.contains(".py::"))
}

/// The test that pytest runs after this line of its progress: `t.py::test_b ` with `-v`, and otherwise `t.py ..`.
fn running_pytest_test(line: &str) -> Option<String> {
    if names_pytest_test(line) && line.ends_with(' ') {
        return Some(format!("{line}has not ended"));
    }
    let (file, results) = line.split_once(' ')?;
    let is_progress = file.ends_with(".py") && results.chars().all(|result| ".sxXFE".contains(result));
    is_progress.then(|| format!("pytest has stopped after '{}'; with -v it names the test", line.trim_end()))
}

/// `FILE:LINE`, if this is a frame of a traceback.
fn python_frame(line: &str) -> Option<String> {
    if let Some((location, _)) = pytest_location(line).filter(|(_, rest)| rest.starts_with("in ")) {
        return Some(location.rsplit('/').next()?.into());
    }
    let (path, rest) = line.strip_prefix("  File \"")?.split_once("\", line ")?;
    Some(format!("{}:{}", path.rsplit('/').next()?, rest.split(',').next()?))
}

/// A line without what differs from run to run: times, counts, PIDs, addresses and random names. The numbers in
/// `test_2`, `test[2]` and `test.cpp:42` stay.
pub(super) fn pattern_of(line: &str) -> String {
    const MAX_DIGITS_OF_A_NAME: usize = 2;
    let is_word_byte = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    let mut pattern = Vec::new();
    let line = Vec::from_iter(line.split_whitespace()).join(" ");
    for piece in line.as_bytes().chunk_by(|a, b| is_word_byte(a) == is_word_byte(b)) {
        let digits = piece.iter().filter(|byte| byte.is_ascii_digit()).count();
        let is_name = !piece[0].is_ascii_digit() && digits <= MAX_DIGITS_OF_A_NAME;
        // A short number after a lower-case letter and `:` or `[`, as in `test.cpp:42` and `test[2]`.
        let is_index =
            digits <= 4 && matches!(pattern[..], [.., before, b':' | b'['] if u8::is_ascii_lowercase(&before));
        // The parts of the name of a run's folder may differ even if they have no digit.
        let is_folder = pattern.ends_with(b"shoal-sim-") || pattern.ends_with(b"shoal-sim-#-");
        let is_kept = (digits == 0 || is_name || is_index) && !is_folder;
        pattern.extend_from_slice(if is_kept { piece } else { b"#" });
    }
    String::from_utf8_lossy_owned(pattern)
}

/// The status of a run, and the lines of its output that may report a failure.
#[derive(Default)]
pub struct Digest {
    pub(super) status: u8,
    /// The lines that may report a failure, in their order. `last_lines` has the end of the output, the newest first.
    pub(super) suspects: Vec<(LineKind, String)>,
    pub(super) last_lines: VecDeque<String>,
}

impl Digest {
    pub fn read(path: &Path, status: u8) -> Self {
        let file = std::fs::File::open(path).into_iter();
        let lines = file.flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok));
        Self::of(status, lines.map(|line| without_colors(&line).chars().take(MAX_LINE_LENGTH).collect()))
    }

    pub(super) fn of(status: u8, lines: impl Iterator<Item = String>) -> Self {
        let mut digest = Self { status, ..Self::default() };
        let mut known = BTreeSet::new();
        // The newest frame of the Python traceback that is being read.
        let mut frame = None;
        // The googletest that is running. After a crash or a hang, nothing else shows which test it was.
        let mut running: Option<String> = None;
        for mut line in lines.map(|line| without_prefixes(&line).to_owned()).filter(|line| !line.trim().is_empty()) {
            if let Some(location) = python_frame(&line) {
                frame = Some(location);
            } else if let Some(location) = frame.take_if(|_| !line.starts_with(' ')) {
                // The exception comes after the indented lines of its traceback.
                line += &format!(" (at {location})");
            }
            if let Some(test) = line.strip_prefix("[ RUN      ] ") {
                let crashed = running.replace(format!("{test} has not ended"));
                digest.suspects.extend(crashed.map(|test| (LineKind::FailedTest, test)));
            } else if ["[       OK ]", "[  FAILED  ]", "[  SKIPPED ]"].iter().any(|result| line.contains(result)) {
                running = None;
            } else if reports_hang(&line) {
                let test = running.take().or_else(|| running_pytest_test(digest.last_lines.front()?));
                digest.suspects.extend(test.map(|test| (LineKind::FailedTest, test)));
            }
            // Lines with only an error word may fill half of the room, so that they do not displace clearer reports.
            let has_room =
                |kind: &LineKind| known.len() < MAX_SUSPECTS * if *kind == LineKind::ErrorWord { 1 } else { 2 };
            if let Some(kind) = classify(line.trim_end()).filter(has_room) {
                // Drop duplicates only under the same heading, because the reports of two tests may share a line.
                let heading =
                    digest.suspects.iter().rposition(|(_, earlier)| is_heading(earlier) && !is_heading(&line));
                if known.insert((heading, pattern_of(&line))) {
                    digest.suspects.push((kind, line.clone()));
                }
            }
            if !line.starts_with("shoal sim: ") {
                digest.last_lines.push_front(line);
                digest.last_lines.truncate(MAX_LAST_LINES);
            }
        }
        digest.suspects.extend(running.map(|test| (LineKind::FailedTest, test)));
        digest
    }

    pub(super) fn patterns(&self) -> impl Iterator<Item = String> + '_ {
        self.suspects.iter().map(|(_, line)| line).chain(&self.last_lines).map(|line| pattern_of(line))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colors_are_no_part_of_a_line() {
        assert_eq!(without_colors(b"\x1b[31mFAILED\x1b[0m t.py::\x1b[1;4mtest_a\x1b[m"), "FAILED t.py::test_a");
    }
}
