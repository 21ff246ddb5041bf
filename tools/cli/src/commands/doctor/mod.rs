//! `shoal doctor`: finds problems, and reports how to fix them.

mod dds;
mod domains;
mod journals;
mod machine;
mod plugin;

use crate::diagnosis::finding::{Finding, Level};
use crate::diagnosis::observe::{Host, WINDOW};
use crate::diagnosis::space::full;
use crate::format::{count, width, wrapped};
use crate::place;
use crate::problem::Problem;
use plugin::Shell;
use std::io::Write;

#[derive(clap::Args)]
pub struct Options {
    /// Print the findings as one JSON array
    #[arg(long)]
    json: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let found = place.place()?;
    let host = Host::measure(&found, WINDOW);
    let is_used = host.domains.iter().any(|domain| domain.is_ours && domain.is_inhabited());
    let mut findings: Vec<Finding> = full(&found.root, &host).into_iter().collect();
    findings.extend(domains::examine(&found, &host, place.domain()));
    findings.extend(plugin::examine(&Shell::from_environment(), is_used));
    findings.extend(plugin::daemon(&host.processes).filter(|_| is_used));
    findings.extend(dds::examine(&host, place.domain()));
    findings.extend(machine::examine(&found.root));
    findings.extend(journals::examine(shoal_rmw::tools::configured_journals()));
    findings.sort_by_key(Finding::rank);
    let mut out = std::io::stdout().lock();
    if options.json {
        writeln!(out, "{}", crate::format::indented_json(&findings.iter().map(Finding::json).collect()))?;
    } else {
        for line in report(&findings, width()) {
            writeln!(out, "{line}")?;
        }
    }
    match findings.iter().filter(|f| f.level == Level::Wrong).count() {
        0 => Ok(()),
        n => Err(Problem::ProblemsFound(count(n, "problem"))),
    }
}

fn report(findings: &[Finding], width: usize) -> Vec<String> {
    let mut out: Vec<String> = findings.iter().flat_map(|finding| lines(finding, width)).collect();
    let named = findings.iter().find_map(|finding| finding.name.as_ref());
    if let Some(name) = named {
        out.push(String::new());
        out.extend(wrapped(&format!("more about a topic or service: shoal why {name}"), "", width));
    }
    out
}

fn lines(f: &Finding, width: usize) -> Vec<String> {
    let mut out = wrapped(&f.what, &format!("{:<7}", f.level.word()), width);
    if !f.advice.is_empty() {
        out.extend(wrapped(&f.advice, "    ->  ", width));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::wrong;

    #[test]
    fn findings_fold_at_words() {
        let finding = wrong("a b c d e f g h", "do it");
        assert_eq!(lines(&finding, 14), ["wrong  a b c d", "       e f g h", "    ->  do it"]);
    }

    #[test]
    fn a_report_leads_to_the_topic_that_it_names_first() {
        let findings = [wrong("a", ""), wrong("b", "").on("/scan"), wrong("c", "").on("/map")];
        assert_eq!(
            report(&findings, 80).last().map(String::as_str),
            Some("more about a topic or service: shoal why /scan")
        );
    }
}
