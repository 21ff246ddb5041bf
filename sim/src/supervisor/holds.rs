//! The delays that `--delay` and a timetable put before actions.

use crate::error::Error;
use crate::options::{Delay, Options};
use crate::plan::Plan;
use crate::point::{Event, Point};
use crate::protocol::Action;
use std::collections::{BTreeSet, HashMap};

/// An action that has been reached, and happens at the time of its event.
pub struct Hold {
    /// Those of the request, which comes again after the delay or after a signal.
    pub arguments: [u64; 4],
    pub event: Event,
}

pub struct Delays<'a> {
    options: &'a Options,
    plan: &'a Plan,
    /// How often each point has been reached. The keys have no number.
    counts: HashMap<Point, u32>,
    /// The index of each delay that has been applied, with the process.
    applied: BTreeSet<(usize, u32)>,
}

impl<'a> Delays<'a> {
    pub fn new(options: &'a Options, plan: &'a Plan) -> Self {
        Self { options, plan, counts: HashMap::new(), applied: BTreeSet::new() }
    }

    /// Numbers a point that a process has reached, and returns for how long the thread has to wait.
    pub fn reach(&mut self, point: &mut Point, process: u32, now: u64) -> u64 {
        let count = self.counts.entry(point.clone()).or_default();
        *count += 1;
        point.number = Some(*count);
        let mut total = 0;
        for (index, Delay { pattern, time }) in self.options.delay.iter().chain(&self.plan.delays).enumerate() {
            // A program and its node often have the same name, but start late only once.
            if pattern.includes(point) && (self.applied.insert((index, process)) || point.action != Action::Start) {
                total += time;
            }
        }
        let until = self.plan.timetable.get(point).copied().unwrap_or(0);
        total.max(until.saturating_sub(now).min(self.options.longest_delay(point.action)))
    }

    /// An error for each `--delay` that has named nothing.
    pub fn missed(&self) -> Vec<Error> {
        let is_applied = |index| self.applied.iter().any(|(applied, _)| *applied == index);
        let missed = self.options.delay.iter().enumerate().filter(|(index, _)| !is_applied(*index));
        let mistake = |Delay { pattern, .. }: &Delay| {
            let similar = self.counts.iter().filter(|(point, _)| point.action == pattern.action);
            let similar: BTreeSet<String> = similar.map(|(point, count)| format!("{point} ({count} times)")).collect();
            let similar = Vec::from_iter(similar).join(", ").replace(" (1 times)", "");
            let problem = format!("that has not occurred. The run has had: [{similar}]");
            Error::Target { option: format!("--delay {pattern}"), problem }
        };
        missed.map(|(_, delay)| mistake(delay)).collect()
    }
}
