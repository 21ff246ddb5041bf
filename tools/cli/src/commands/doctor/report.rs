//! Prints the findings of `doctor`, and derives its exit status.

use crate::diagnosis::finding::{Cause, Finding, Level};
use crate::format::{count, distinct, indented_json, list, width, wrapped};
use crate::problem::Problem;
use std::io::Write;

/// The heading under which the summary line lists a remark's topic or node. Such remarks are listed because only the
/// user knows whether they are faults.
fn summary_heading(remark: &Finding) -> Option<&'static str> {
    match remark.cause {
        Cause::Silent | Cause::Quiet if remark.is_unseen => Some("Silent, or intra-process"),
        Cause::Silent => Some("No message yet"),
        Cause::Quiet | Cause::Overdue => Some("Stopped"),
        Cause::Inactive => Some("Not active"),
        _ => None,
    }
}

/// The names that the summary line lists for a remark. It names the node too, because only one of a topic's publishers
/// may have stopped.
fn subjects(remark: &Finding) -> Vec<String> {
    match (&remark.name, &remark.nodes[..]) {
        (Some(name), [node]) if remark.cause != Cause::Silent => vec![format!("{name} of {node}")],
        (Some(name), _) => vec![name.clone()],
        (None, nodes) => nodes.to_vec(),
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Style {
    /// The problems and notes, and one line for all else.
    Short,
    Verbose,
    Json,
}

impl Style {
    pub fn of(is_json: bool, is_verbose: bool) -> Style {
        if is_json {
            Style::Json
        } else if is_verbose {
            Style::Verbose
        } else {
            Style::Short
        }
    }
}

/// Prints the findings, and returns an error if any has the level `Wrong`.
pub fn print(findings: &[Finding], style: Style) -> Result<(), Problem> {
    let text = match style {
        Style::Json => indented_json(&findings.iter().map(Finding::json).collect()),
        Style::Verbose => Vec::from_iter(findings.iter().flat_map(|finding| lines(finding, width()))).join("\n"),
        Style::Short => short(findings, width()).join("\n"),
    };
    writeln!(std::io::stdout(), "{text}")?;
    match findings.iter().filter(|finding| finding.level == Level::Wrong).count() {
        0 => Ok(()),
        faults => Err(Problem::ProblemsFound(count(faults, "problem"))),
    }
}

fn short(findings: &[Finding], width: usize) -> Vec<String> {
    let (shown, rest): (Vec<&Finding>, Vec<&Finding>) = findings.iter().partition(|it| it.level <= Level::Note);
    let mut out: Vec<String> = shown.iter().flat_map(|finding| lines(finding, width)).collect();
    let mut text = if shown.is_empty() { "no problem was found" } else { "no other problem was found" }.to_owned();
    text.extend(
        rest.iter().filter(|it| it.level == Level::Ok).filter_map(|it| it.brief.as_ref()).map(|it| format!("; {it}")),
    );
    for heading in distinct(rest.iter().filter_map(|it| summary_heading(it)).map(str::to_owned)) {
        let remarks = rest.iter().filter(|finding| summary_heading(finding) == Some(&heading));
        text += &format!(". {heading}: {}", list(&distinct(remarks.flat_map(|it| subjects(it)))));
    }
    let remarks = rest.iter().filter(|finding| finding.level == Level::Remark).count();
    text += &format!(". -v lists {} and {}", count(rest.len() - remarks, "check"), count(remarks, "remark"));
    out.extend(wrapped(&text, "ok     ", width));
    if let Some(name) = shown.iter().find_map(|finding| finding.name.as_ref()) {
        out.extend(wrapped(&format!("more about a topic or service: shoal why {name}"), "", width));
    }
    out
}

fn lines(finding: &Finding, width: usize) -> Vec<String> {
    let mut out = wrapped(&finding.what, &format!("{:<7}", finding.level.word()), width);
    if !finding.advice.is_empty() {
        out.extend(wrapped(&finding.advice, "    ->  ", width));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::{ok, remark, wrong};

    #[test]
    fn findings_fold_at_words() {
        let finding = wrong("a b c d e f g h", "do it");
        assert_eq!(lines(&finding, 14), ["wrong  a b c d", "       e f g h", "    ->  do it"]);
    }

    #[test]
    fn a_short_report_has_the_problems_and_one_line_for_the_rest() {
        let idle = remark("c").cause(Cause::Silent).topic("/goal");
        let findings = [wrong("a", ""), wrong("b", "").topic("/scan"), idle, ok("d").brief("3 nodes".into()), ok("e")];
        let rest = "ok     no other problem was found; 3 nodes. No message yet: /goal. -v lists 2 checks and 1 remark";
        assert_eq!(
            short(&findings, 200),
            ["wrong  a", "wrong  b", rest, "more about a topic or service: shoal why /scan"]
        );
    }
}
