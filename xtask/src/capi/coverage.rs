//! Checks that the C and C++ programs call every export. A macro counts each call. Every export has to succeed at least
//! once, and to refuse something at least once, except those that cannot. It also has to return every error that its
//! header documents for wrong arguments.

use crate::counts::Counts;
use crate::prefix::Prefix;
use crate::run::{Failure, at};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The plugin's exported functions. The plugin's own tests compare this list with its symbols, and with those of
/// another RMW. A header after a name means that only distributions with that header have the function.
const EXPORTS: &str = include_str!("../../../ffi/tests/exported_symbols.txt");

/// The exports of the plugin for a ROS that has its headers in these folders.
pub fn exports(include: &[PathBuf]) -> Vec<&'static str> {
    let is_installed = |header: &str| include.iter().any(|folder| folder.join(header).is_file());
    let name = |line: &'static str| match line.split_once(' ') {
        Some((name, header)) => is_installed(header).then_some(name),
        None => Some(line),
    };
    EXPORTS.lines().filter_map(name).collect()
}

/// The list of unsupported functions. The plugin includes the same file.
const REFUSALS: &str = include_str!("../../../ffi/src/entry/refusals.txt");

/// The functions that refuse every call.
fn always_refused() -> impl Iterator<Item = &'static str> {
    REFUSALS.lines().filter_map(|line| Some(line.strip_prefix("always ")?.split_once(": ")?.0))
}

/// The functions that cannot fail, because no argument can be wrong.
const NEVER_REFUSED: [&str; 4] = [
    "rmw_event_type_is_supported",
    "rmw_feature_supported",
    "rmw_get_implementation_identifier",
    "rmw_get_serialization_format",
];

/// The functions that return `ERROR` instead of `INVALID_ARGUMENT` up to Jazzy, whose conformance tests expect it.
const ERROR_UP_TO_JAZZY: [&str; 2] = ["rmw_destroy_wait_set", "rmw_service_server_is_available"];

/// The text of the header `counted.h`: an enum of the exports, and for each export a macro that counts the call and
/// makes it.
pub fn header(exports: &[&str]) -> String {
    let each = |of: fn(&str) -> String| exports.iter().map(|name| of(name)).collect::<String>();
    format!(
        "// Generated from the list of exports.\n#define RMW_EXPORTS(X){}\nenum call {{{} CALLS}};\n{}",
        each(|name| format!(" X({name})")),
        each(|name| format!(" CALL_{name},")),
        each(|name| format!("#define {name}(...) (CALLED({name}), {name}(__VA_ARGS__))\n")),
    )
}

/// How often one export was called, succeeded and failed as expected, and the error codes that it returned.
#[derive(Clone, Default)]
struct Calls {
    all: u64,
    good: u64,
    refused: u64,
    codes: BTreeSet<String>,
}

impl Calls {
    fn has_failed_with(&self, name: &str, code: &str) -> bool {
        self.codes.contains(code) || ERROR_UP_TO_JAZZY.contains(&name) && self.codes.contains("ERROR")
    }
}

/// The calls of each export.
pub struct Coverage {
    exports: Vec<&'static str>,
    calls: BTreeMap<String, Calls>,
}

impl Coverage {
    /// A coverage in which no export has been called yet.
    pub fn of(exports: Vec<&'static str>) -> Coverage {
        Coverage { exports, calls: BTreeMap::new() }
    }

    /// Adds the counts that a program printed in lines like `call <name> <all> <good> <refused> <code>…`.
    pub fn add(&mut self, output: &str) {
        for line in output.lines().filter_map(|line| line.strip_prefix("call ")) {
            let words: Vec<&str> = line.split(' ').collect();
            let [name, numbers @ ..] = words.as_slice() else { continue };
            let [all, good, refused, codes @ ..] = numbers else { continue };
            let calls = self.calls.entry((*name).to_owned()).or_default();
            for (sum, word) in [(&mut calls.all, all), (&mut calls.good, good), (&mut calls.refused, refused)] {
                *sum += word.parse::<u64>().unwrap_or_default();
            }
            calls.codes.extend(codes.iter().map(|code| (*code).to_owned()));
        }
    }

    /// What the programs did not cover, as `name: what is missing`.
    fn missing(&self, documented: &Documented) -> Vec<String> {
        let mut missing = Vec::new();
        for name in self.exports.iter().copied() {
            let calls = self.calls.get(name).cloned().unwrap_or_default();
            let is_always_refused = always_refused().any(|refused| refused == name);
            let codes = documented.get(name).filter(|_| !is_always_refused).into_iter().flatten();
            for code in codes.filter(|code| !calls.has_failed_with(name, code)) {
                missing.push(format!("{name}: never failed with RMW_RET_{code}"));
            }
            if calls.all == 0 {
                missing.push(format!("{name}: never called"));
            } else if calls.good == 0 && !is_always_refused {
                missing.push(format!("{name}: never succeeded"));
            } else if calls.refused == 0 && !NEVER_REFUSED.contains(&name) {
                missing.push(format!("{name}: never refused anything"));
            }
        }
        missing
    }

    /// Prints the result, and counts it as one test.
    pub fn evaluate(&self, whose: &str, documented: &Documented) -> Result<Counts, Failure> {
        let missing = self.missing(documented);
        let sum = |of: fn(&Calls) -> u64| self.calls.values().map(of).sum::<u64>();
        let (all, good, refused) = (sum(|calls| calls.all), sum(|calls| calls.good), sum(|calls| calls.refused));
        let exports = self.exports.len();
        if missing.is_empty() {
            let calls = format!("{all} calls, {good} succeeded, {refused} refused");
            return Ok(Counts::pass(&format!("coverage of {whose}: {exports} exports, {calls}")));
        }
        Ok(Counts::failure(format!("coverage of {whose}: {}", missing.join(", "))))
    }
}

/// The error codes that wrong arguments cause. Others need a lack of memory, a missing feature or a broken system.
const OF_ARGUMENTS: [&str; 3] = ["INVALID_ARGUMENT", "INCORRECT_RMW_IMPLEMENTATION", "NODE_NAME_NON_EXISTENT"];

/// The error codes of each function, without `RMW_RET_`.
pub type Documented = BTreeMap<String, Vec<&'static str>>;

/// Reads from the installed rmw headers which errors each function documents. Only errors that a program can cause
/// count.
pub fn documented_errors(prefix: &Prefix) -> Result<Documented, Failure> {
    let mut documented = Documented::new();
    for dir in prefix.include_dirs().iter().map(|dir| dir.join("rmw")).filter(|dir| dir.join("rmw.h").exists()) {
        for header in
            at(&dir, std::fs::read_dir(&dir))?.flatten().map(|entry| entry.path()).filter(|path| path.is_file())
        {
            documented.extend(of_header(&at(&header, std::fs::read_to_string(&header))?));
        }
    }
    Ok(documented)
}

/// Parses a header: the error codes in each comment `/** … */`, for the function that is declared after the comment.
fn of_header(text: &str) -> Documented {
    let comments = text.split("/**").filter_map(|part| part.split_once("*/"));
    comments.filter_map(|(comment, code)| Some((declared(code)?, failures(comment)))).collect()
}

fn declared(code: &str) -> Option<String> {
    let name = code.split('(').next()?.split_whitespace().last()?;
    name.starts_with("rmw_").then(|| name.to_owned())
}

fn failures(comment: &str) -> Vec<&'static str> {
    let returned: Vec<&str> = comment.lines().filter(|line| line.contains("\\return")).collect();
    let is_returned = |code: &&str| returned.iter().any(|line| line.contains(&format!("RMW_RET_{code}")));
    OF_ARGUMENTS.into_iter().filter(is_returned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_is_named() {
        let all = exports(&[]);
        assert!(!all.is_empty() && all.len() < EXPORTS.lines().count(), "some need a header");
        let mut coverage = Coverage::of(all.clone());
        let documented = Documented::from([("rmw_wait".to_owned(), vec!["INVALID_ARGUMENT"])]);
        assert_eq!(coverage.missing(&Documented::new()).len(), all.len());
        for name in all.iter().filter(|name| **name != "rmw_wait") {
            coverage.add(&format!("something else\ncall {name} 2 1 1\n"));
        }
        assert_eq!(coverage.missing(&Documented::new()), ["rmw_wait: never called"]);
        coverage.add("call rmw_wait 3 0 3 ERROR\n");
        assert_eq!(coverage.missing(&Documented::new()), ["rmw_wait: never succeeded"]);
        coverage.add("call rmw_wait 3 3 0\n");
        assert_eq!(coverage.missing(&documented), ["rmw_wait: never failed with RMW_RET_INVALID_ARGUMENT"]);
        coverage.add("call rmw_wait 1 0 1 ERROR INVALID_ARGUMENT\n");
        assert!(coverage.missing(&documented).is_empty());
    }

    #[test]
    fn the_exceptions_are_exports() {
        assert!(always_refused().next().is_some());
        for name in always_refused().chain(NEVER_REFUSED) {
            assert!(exports(&[]).contains(&name), "{name}");
        }
    }

    #[test]
    fn finds_what_a_function_returns() {
        let header = "/** About the file. */\n#include <x.h>\n/// Waits.\n/**\n * \\return `RMW_RET_OK`, or\n \
                      * \\return #RMW_RET_INVALID_ARGUMENT if it is NULL, or\n * \\return RMW_RET_ERROR otherwise\n */\n\
                      RMW_PUBLIC\nrmw_ret_t\nrmw_wait(int a);";
        assert_eq!(of_header(header), Documented::from([("rmw_wait".to_owned(), vec!["INVALID_ARGUMENT"])]));
    }
}
