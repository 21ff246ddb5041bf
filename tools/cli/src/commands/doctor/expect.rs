//! `shoal doctor --expect`: checks a robot against the user's expectations, once or continuously.
//!
//! The meter's window moves on four times a second, and each window is checked on its own.

use super::report;
use crate::diagnosis::finding::{Cause, Finding, ok};
use crate::expectations::check::{Report, Violations, check};
use crate::expectations::file::{Expectations, Part};
use crate::expectations::meter::Meter;
use crate::expectations::reports::DoctorNode;
use crate::format::{count, distinct, list, plain, plain_json, whole_list};
use crate::place;
use crate::problem::Problem;
use crate::seconds::from_zero;
use shoal_bags::full_topic;
use shoal_client::ending_signals;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const DIAGNOSTICS_PERIOD: Duration = Duration::from_secs(1);

/// The minimum time between two black-box saves, so that the bags of a recurring violation do not soon fill the disk.
const MIN_SAVE_INTERVAL: Duration = Duration::from_mins(1);

#[derive(clap::Args)]
#[command(next_help_heading = "Expectations")]
pub struct ExpectOptions {
    /// Compare the robot with this TOML file: its nodes and their connections, and their rates, gaps and ages
    #[arg(long, value_name = "FILE")]
    pub expect: Option<PathBuf>,
    /// First wait up to this long for all expectations to hold, as while the robot starts
    #[arg(long, value_name = "SECONDS", value_parser = from_zero, requires = "expect")]
    wait: Option<Duration>,
    /// Go on checking, and print a line for each change
    #[arg(long, requires = "expect")]
    watch: bool,
    /// End the watch at the first violation, with status 1
    #[arg(long, requires = "watch")]
    exit_on_violation: bool,
    /// Publish the result on /diagnostics
    #[arg(long, requires = "watch")]
    diagnostics: bool,
    /// The hardware_id on /diagnostics (default: the host name)
    #[arg(long, value_name = "ID", requires = "diagnostics")]
    hardware_id: Option<String>,
    /// Let the black box with this node name save a bag when a violation begins, at most once a minute
    #[arg(long, value_name = "NODE", num_args = 0..=1, default_missing_value = "shoal_black_box", requires = "watch")]
    save_black_box: Option<String>,
}

struct Checker<'a> {
    expectations: &'a Expectations,
    meter: Meter<'a>,
    started: Instant,
}

impl Checker<'_> {
    /// Checks the next window. A rare transform first gets the time of its longest gap to appear.
    fn next(&mut self) -> Result<Report, Problem> {
        loop {
            let report = check(self.expectations, self.meter.next_window()?);
            if self.started.elapsed() > Duration::from_nanos(report.unseen_gap) {
                return Ok(report);
            }
        }
    }

    fn all_hold(&self) -> Finding {
        let counted = |part: Part| {
            let number = self.expectations.ids().filter(|(of, _)| *of == part).count();
            (number > 0).then(|| count(number, part.word()))
        };
        let parts =
            Vec::from_iter([Part::Node, Part::Topic, Part::Service, Part::Action].into_iter().filter_map(counted));
        ok(format!("all expectations hold: {}", whole_list(parts))).cause(Cause::Expectation)
    }

    fn findings(&self, report: &Report) -> Vec<Finding> {
        if report.violations.is_empty() {
            return vec![self.all_hold()];
        }
        report.shown().map(|(_, finding)| finding.clone()).collect()
    }
}

pub fn run(place: &place::Options, file: &Path, options: &ExpectOptions, is_json: bool) -> Result<(), Problem> {
    let expectations = crate::expectations::syntax::read(file)?;
    let meter = Meter::new(place, |id| expectations.interfaces.contains_key(id))?;
    let mut checker = Checker { expectations: &expectations, meter, started: Instant::now() };
    let mut report = checker.next()?;
    while !report.violations.is_empty() && checker.started.elapsed() < options.wait.unwrap_or_default() {
        report = checker.next()?;
    }
    if options.watch {
        return watch(place, &mut checker, report, options, is_json);
    }
    report::print(&checker.findings(&report), report::Style::of(is_json, true))
}

/// Prints the first report and each change, until a signal arrives.
fn watch(
    place: &place::Options,
    checker: &mut Checker<'_>,
    mut report: Report,
    options: &ExpectOptions,
    is_json: bool,
) -> Result<(), Problem> {
    let is_stopped = Arc::new(AtomicBool::new(false));
    for signal in ending_signals() {
        signal_hook::flag::register(signal, is_stopped.clone())?;
    }
    let needs_node = options.diagnostics || options.save_black_box.is_some();
    let node = needs_node.then(|| DoctorNode::join(place)).transpose()?;
    let diagnostics = match &node {
        Some(node) if options.diagnostics => Some(node.diagnostics(options.hardware_id.clone())?),
        _ => None,
    };
    let is_due = |last: Option<Instant>, period| last.is_none_or(|last| last.elapsed() >= period);
    let (mut previous, mut published_at, mut saved_at) = (None::<Violations>, None, None);
    // The scope waits for a save that is under way.
    std::thread::scope(|scope| {
        while !is_stopped.load(Ordering::Relaxed) {
            let found = &report.violations;
            let has_changed = previous.as_ref().is_none_or(|previous| !previous.keys().eq(found.keys()));
            let is_new = |subject| previous.as_ref().is_none_or(|previous| !previous.contains_key(subject));
            if has_changed {
                print_change(checker, previous.as_ref().unwrap_or(&Violations::new()), &report, is_json)?;
            }
            if let Some(diagnostics) = &diagnostics
                && (has_changed || is_due(published_at, DIAGNOSTICS_PERIOD))
            {
                diagnostics.publish(checker.expectations, &report)?;
                published_at = Some(Instant::now());
            }
            if let Some((node, recorder)) = node.as_ref().zip(options.save_black_box.as_deref())
                && found.keys().any(is_new)
                && is_due(saved_at, MIN_SAVE_INTERVAL)
            {
                saved_at = Some(Instant::now());
                scope.spawn(move || save(node, recorder));
            }
            if options.exit_on_violation && !found.is_empty() {
                return Err(Problem::ProblemsFound(count(report.shown().count(), "problem")));
            }
            previous = Some(report.violations);
            report = checker.next()?;
        }
        Ok(())
    })
}

fn save(node: &DoctorNode, recorder: &str) {
    if let Err(error) = node.save_black_box(&full_topic(recorder)) {
        log::warn!("the black box has saved nothing: {error}");
    }
}

fn print_change(checker: &Checker<'_>, before: &Violations, report: &Report, is_json: bool) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    if is_json {
        let findings = checker.findings(report).into_iter().map(|finding| crate::json::with_time(finding.json()));
        writeln!(out, "{}", plain_json(&findings.collect()))?;
        return Ok(());
    }
    let time = jiff::ZonedDateTime::now().strftime("%H:%M:%S%.3f").to_string();
    for (_, finding) in report.shown().filter(|(subject, _)| !before.contains_key(*subject)) {
        writeln!(out, "{time} wrong  {}", plain(&finding.what))?;
    }
    let repaired = before.keys().filter(|(id, _)| report.violations.keys().all(|(other, _)| other != id));
    let names = distinct(repaired.map(|((_, name), _)| name.clone()));
    if !names.is_empty() {
        writeln!(
            out,
            "{time} ok     {} {} as expected again",
            list(&names),
            if names.len() == 1 { "is" } else { "are" }
        )?;
    }
    if report.violations.is_empty() {
        writeln!(out, "{time} ok     {}", checker.all_hold().what)?;
    }
    Ok(())
}
