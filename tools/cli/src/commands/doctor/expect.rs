//! `shoal doctor --expect`: checks a robot against the user's expectations, once or continuously.

use super::report;
use crate::diagnosis::finding::{ok, Cause, Finding};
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
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

const DIAGNOSTICS_PERIOD: Duration = Duration::from_secs(1);

/// The least time between two saves. A violation that comes and goes must not push out the first bag.
const SAVE_PAUSE: Duration = Duration::from_secs(60);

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

    /// How long it takes to measure everything. A rate counts from the second reading that covers the window.
    fn measuring_time(&self) -> Duration {
        WINDOW + check::period(self.expectations)
    }

    /// Checks once, after the pause between two readings. A violation lasts until a whole measurement has not found it:
    /// one reading does not show that a restarted node works.
    fn next(&mut self) -> Result<Violations, Problem> {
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

    /// Checks for the time of a measurement, and returns all violations of that time.
    fn measure(&mut self) -> Result<Violations, Problem> {
        self.recent.clear();
        let (mut all, start) = (self.next()?, Instant::now());
        while start.elapsed() < self.measuring_time() || self.awaits_transform {
            all.extend(self.next()?);
        }
        // Publishers that keep being replaced never get a rate.
        while self.awaits_rate && start.elapsed() < 2 * self.measuring_time() {
            all.extend(self.next()?);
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
    let mut held = None;
    while held.is_none() && start.elapsed() < wait {
        held = Some(checker.measure()?).filter(Violations::is_empty);
    }
    if options.watch {
        return watch(&mut checker, held.is_some(), options, is_json);
    }
    let violations = held.map_or_else(|| checker.measure(), Ok)?;
    report::print(&checker.findings(&violations), report::Style::of(is_json, true))
}

/// `has_held`: a whole measurement has just found no violation.
fn watch(checker: &mut Checker<'_>, has_held: bool, options: &ExpectOptions, is_json: bool) -> Result<(), Problem> {
    let is_ending = Arc::new(AtomicBool::new(false));
    for signal in ending_signals() {
        signal_hook::flag::register(signal, is_ending.clone())?;
    }
    let needs_node = options.diagnostics || options.save_black_box.is_some();
    let node = needs_node.then(|| DoctorNode::join(checker.place)).transpose()?;
    let diagnostics = node.as_ref().filter(|_| options.diagnostics).map(DoctorNode::diagnostics).transpose()?;
    let is_due = |last: Option<Instant>, period| last.is_none_or(|last| last.elapsed() >= period);
    let (mut known, mut published, mut saved) = (None::<Violations>, None, None);
    // The scope waits for a save that is under way.
    std::thread::scope(|scope| {
        while !is_ending.load(Ordering::Relaxed) {
            // One reading does not show yet that all expectations hold.
            let found = if has_held || known.is_some() { checker.next()? } else { checker.measure()? };
            let has_changed = known.as_ref().is_none_or(|known| !known.keys().eq(found.keys()));
            let is_new = |subject| known.as_ref().is_none_or(|known| !known.contains_key(subject));
            if has_changed {
                print_change(checker, known.as_ref().unwrap_or(&Violations::new()), &found, is_json)?;
            }
            if let Some(diagnostics) =
                diagnostics.as_ref().filter(|_| has_changed || is_due(published, DIAGNOSTICS_PERIOD))
            {
                diagnostics.publish(checker.expectations, &found)?;
                published = Some(Instant::now());
            }
            if let Some((node, recorder)) = node.as_ref().zip(options.save_black_box.as_deref()) {
                if found.keys().any(is_new) && is_due(saved, SAVE_PAUSE) {
                    saved = Some(Instant::now());
                    scope.spawn(move || save(node, recorder));
                }
            }
            if options.exit_on_violation && !found.is_empty() {
                return Err(Problem::ProblemsFound(count(found.len(), "problem")));
            }
            known = Some(found);
        }
        Ok(())
    })
}

fn save(node: &DoctorNode, recorder: &str) {
    if let Err(error) = node.save_black_box(&full_topic(recorder)) {
        log::warn!("the black box has saved nothing: {error}");
    }
}

fn print_change(checker: &Checker<'_>, known: &Violations, found: &Violations, is_json: bool) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    if is_json {
        writeln!(out, "{}", plain_json(&checker.findings(found).iter().map(Finding::json).collect()))?;
        return Ok(());
    }
    let time = jiff::Zoned::now().strftime("%H:%M:%S%.3f").to_string();
    for (_, finding) in found.iter().filter(|(subject, _)| !known.contains_key(*subject)) {
        writeln!(out, "{time} wrong  {}", plain(&finding.what))?;
    }
    let is_fine = |name: &String| found.keys().all(|(_, other, _)| other != name);
    for name in crate::format::distinct(known.keys().map(|(_, name, _)| name.clone()).filter(is_fine)) {
        writeln!(out, "{time} ok     {name} is as expected again")?;
    }
    if found.is_empty() {
        writeln!(out, "{time} ok     {}", checker.all_hold().what)?;
    }
    Ok(())
}
