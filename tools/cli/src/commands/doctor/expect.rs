//! `shoal doctor --expect`: checks a robot against the user's expectations, once or continuously.
//!
//! The checker polls the domain's counters periodically. One poll can find a violation, but cannot prove that there is
//! none. That takes a full measurement, which is a series of polls that covers the window for rates.

use super::report;
use crate::diagnosis::finding::{Cause, Finding, ok};
use crate::diagnosis::observe;
use crate::expectations::check::{self, Subject, Violations};
use crate::expectations::faults::faults;
use crate::expectations::file::Expectations;
use crate::expectations::meter::{Meter, WINDOW};
use crate::expectations::reports::DoctorNode;
use crate::format::{count, plain, plain_json};
use crate::place;
use crate::problem::Problem;
use crate::seconds::from_zero;
use shoal_bags::full_topic;
use shoal_client::ending_signals;
use std::collections::BTreeMap;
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
    /// Check only the nodes and topics in this TOML file: their faults, and their rates, gaps and ages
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
    /// Let the black box with this node name save a bag when a violation begins, at most once a minute
    #[arg(long, value_name = "NODE", num_args = 0..=1, default_missing_value = "shoal_black_box", requires = "watch")]
    save_black_box: Option<String>,
}

struct Checker<'a> {
    place: &'a place::Options,
    expectations: &'a Expectations,
    meter: Meter,
    /// The recent violations, each with the time at which it was last found.
    recent: BTreeMap<Subject, (Finding, Instant)>,
    /// When the faults of the whole computer were last measured.
    measured_at: Instant,
    /// Whether the last poll came too early to judge an expected transform, or an expected rate.
    awaits_transform: bool,
    awaits_rate: bool,
}

impl<'a> Checker<'a> {
    fn new(place: &'a place::Options, expectations: &'a Expectations) -> Result<Checker<'a>, Problem> {
        let meter = check::meter(place, expectations)?;
        let recent = BTreeMap::new();
        Ok(Checker {
            place,
            expectations,
            meter,
            recent,
            measured_at: Instant::now(),
            awaits_transform: false,
            awaits_rate: false,
        })
    }

    /// The duration of a full measurement. A rate is valid only from the second poll that covers the whole window.
    fn measuring_time(&self) -> Duration {
        WINDOW + check::period(self.expectations)
    }

    /// Sleeps for one period, polls, and returns the recent violations. A violation is kept until it has been absent
    /// for a full measurement, because one poll does not prove that a restarted node works.
    fn poll(&mut self) -> Result<Violations, Problem> {
        self.meter.wait(check::period(self.expectations));
        let reading = self.meter.read(self.place)?;
        let elapsed = self.meter.elapsed();
        let mut found = check::violations(self.expectations, &reading, elapsed);
        self.awaits_transform = check::awaits_transform(self.expectations, &reading, elapsed);
        self.awaits_rate = check::awaits_rate(self.expectations, &reading);
        if self.measured_at.elapsed() >= observe::WINDOW {
            found.extend(faults(self.expectations, &self.meter.measure_host(), &reading));
            self.measured_at = Instant::now();
        }
        let (now, measuring_time) = (Instant::now(), self.measuring_time());
        self.recent.retain(|_, (_, found_at)| now - *found_at < measuring_time);
        self.recent.extend(found.into_iter().map(|(subject, finding)| (subject, (finding, now))));
        Ok(self.recent.iter().map(|(subject, (finding, _))| (subject.clone(), finding.clone())).collect())
    }

    /// Runs a full measurement, and returns every violation that any of its polls found.
    fn measure(&mut self) -> Result<Violations, Problem> {
        self.recent.clear();
        let mut all = self.poll()?;
        let start = Instant::now();
        while start.elapsed() < self.measuring_time() || self.awaits_transform {
            all.extend(self.poll()?);
        }
        // This wait is limited, because a publisher that keeps restarting never has a valid rate.
        while self.awaits_rate && start.elapsed() < 2 * self.measuring_time() {
            all.extend(self.poll()?);
        }
        Ok(all)
    }

    fn all_hold(&self) -> Finding {
        let (nodes, topics) =
            (count(self.expectations.nodes.len(), "node"), count(self.expectations.topics.len(), "topic"));
        ok(format!("all expectations hold: {nodes} and {topics}")).cause(Cause::Expectation)
    }

    fn findings(&self, violations: &Violations) -> Vec<Finding> {
        if violations.is_empty() {
            return vec![self.all_hold()];
        }
        violations.values().cloned().collect()
    }
}

pub fn run(place: &place::Options, file: &Path, options: &ExpectOptions, is_json: bool) -> Result<(), Problem> {
    let expectations = Expectations::read(file)?;
    let mut checker = Checker::new(place, &expectations)?;
    let (start, wait) = (Instant::now(), options.wait.unwrap_or_default());
    let mut has_passed = false;
    while !has_passed && start.elapsed() < wait {
        has_passed = checker.measure()?.is_empty();
    }
    if options.watch {
        return watch(&mut checker, has_passed, options, is_json);
    }
    let violations = if has_passed { Violations::new() } else { checker.measure()? };
    report::print(&checker.findings(&violations), report::Style::of(is_json, true))
}

/// Reports each change until a signal arrives. `has_passed`: a full measurement has just found no violation.
fn watch(checker: &mut Checker<'_>, has_passed: bool, options: &ExpectOptions, is_json: bool) -> Result<(), Problem> {
    let is_stopped = Arc::new(AtomicBool::new(false));
    for signal in ending_signals() {
        signal_hook::flag::register(signal, is_stopped.clone())?;
    }
    let needs_node = options.diagnostics || options.save_black_box.is_some();
    let node = needs_node.then(|| DoctorNode::join(checker.place)).transpose()?;
    let diagnostics = match &node {
        Some(node) if options.diagnostics => Some(node.diagnostics()?),
        _ => None,
    };
    let is_due = |last: Option<Instant>, period| last.is_none_or(|last| last.elapsed() >= period);
    let (mut previous, mut published_at, mut saved_at) = (None::<Violations>, None, None);
    // The scope waits for a save that is under way.
    std::thread::scope(|scope| {
        while !is_stopped.load(Ordering::Relaxed) {
            // The first report needs a full measurement, because one poll cannot prove that all expectations hold.
            let found = if has_passed || previous.is_some() { checker.poll()? } else { checker.measure()? };
            let has_changed = previous.as_ref().is_none_or(|previous| !previous.keys().eq(found.keys()));
            let is_new = |subject| previous.as_ref().is_none_or(|previous| !previous.contains_key(subject));
            if has_changed {
                print_change(checker, previous.as_ref().unwrap_or(&Violations::new()), &found, is_json)?;
            }
            if let Some(diagnostics) = &diagnostics
                && (has_changed || is_due(published_at, DIAGNOSTICS_PERIOD))
            {
                diagnostics.publish(checker.expectations, &found)?;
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
                return Err(Problem::ProblemsFound(count(found.len(), "problem")));
            }
            previous = Some(found);
        }
        Ok(())
    })
}

fn save(node: &DoctorNode, recorder: &str) {
    if let Err(error) = node.save_black_box(&full_topic(recorder)) {
        log::warn!("the black box has saved nothing: {error}");
    }
}

fn print_change(checker: &Checker<'_>, before: &Violations, found: &Violations, is_json: bool) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    if is_json {
        writeln!(out, "{}", plain_json(&checker.findings(found).iter().map(Finding::json).collect()))?;
        return Ok(());
    }
    let time = jiff::ZonedDateTime::now().strftime("%H:%M:%S%.3f").to_string();
    for (_, finding) in found.iter().filter(|(subject, _)| !before.contains_key(*subject)) {
        writeln!(out, "{time} wrong  {}", plain(&finding.what))?;
    }
    let is_fine = |name: &String| found.keys().all(|(_, other, _)| other != name);
    for name in crate::format::distinct(before.keys().map(|(_, name, _)| name.clone()).filter(is_fine)) {
        writeln!(out, "{time} ok     {name} is as expected again")?;
    }
    if found.is_empty() {
        writeln!(out, "{time} ok     {}", checker.all_hold().what)?;
    }
    Ok(())
}
