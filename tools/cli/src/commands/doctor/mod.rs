//! `shoal doctor`: finds problems, and reports how to fix them.
//!
//! Start at [`examine`], which runs the checks of the other files. `report` prints their findings. `expect` is the
//! separate mode `--expect`.

mod config;
mod domains;
mod expect;
mod machine;
mod plugin;
mod report;

use crate::diagnosis::cause::isolation::has_nodes;
use crate::diagnosis::finding::Finding;
use crate::diagnosis::observe::{Host, WINDOW};
use crate::diagnosis::space::full;
use crate::expectations::draft_text::draft;
use crate::place;
use crate::problem::Problem;
use crate::seconds::seconds;
use plugin::Shell;
use shoal_rmw::tools::{configured_journals, configured_qos};
use std::io::Write;
use std::time::Duration;

#[derive(clap::Args)]
pub struct Options {
    /// Also print the checks that have passed, and remarks that healthy robots get too
    #[arg(long, short)]
    verbose: bool,
    /// Print the findings as one JSON array
    #[arg(long)]
    json: bool,
    /// Watch a healthy robot for this long (default: 10 s), and print a file for --expect
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        default_missing_value = "10",
        value_parser = measuring_time,
        conflicts_with_all = ["expect", "json"],
        help_heading = "Expectations"
    )]
    write_expectations: Option<Duration>,
    #[command(flatten)]
    expect: expect::ExpectOptions,
}

/// Parses the value of `--write-expectations`. Users tend to pass a file name by mistake, so the error has a hint.
fn measuring_time(text: &str) -> Result<Duration, String> {
    seconds(text).map_err(|problem| format!("{problem}. To save the expectations in a file, add: > FILE"))
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    if let Some(time) = options.write_expectations {
        return Ok(write!(std::io::stdout(), "{}", draft(place, time)?)?);
    }
    if let Some(file) = &options.expect.expect {
        return expect::run(place, file, &options.expect, options.json);
    }
    report::print(&examine(place)?, report::Style::of(options.json, options.verbose))
}

fn examine(place: &place::Options) -> Result<Vec<Finding>, Problem> {
    let found = place.location()?;
    let host = Host::measure(&found, WINDOW);
    let is_used = host.domains.iter().any(|domain| domain.is_ours && domain.is_in_use());
    let mut findings: Vec<Finding> = full(&found, &host).into_iter().collect();
    findings.extend(domains::examine(&found, &host, place.domain()));
    let shell = Shell::from_environment();
    findings.extend(plugin::examine(&shell, is_used));
    findings.extend(plugin::daemon(&host, &shell, place.domain()));
    findings.extend(domains::examine_connections(&found, &host, place.domain()));
    findings.extend(machine::examine(&found));
    findings.extend(config::examine_journals(configured_journals()));
    if let Some(domain) = host.own(place.domain()).filter(|domain| has_nodes(domain)) {
        // An invalid file is ignored here, because `examine_journals` has already reported it.
        findings.extend(config::examine_overrides(domain, &configured_qos().unwrap_or_default()));
    }
    findings.sort_by_key(Finding::rank);
    Ok(findings)
}
