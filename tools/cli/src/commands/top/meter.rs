//! Measures the traffic of the selected domain repeatedly, and finds the contexts whose memory keeps growing.

use crate::diagnosis::observe::Monitor;
use crate::diagnosis::traffic::Traffic;
use crate::place;
use crate::problem::Problem;
use crate::selection::Selected;
use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

/// The result of one measurement.
pub enum Reading {
    /// No process uses the domain. The sentences explain where the nodes may be.
    NoDomain(Vec<String>),
    /// The domain was measured for the first time, so there are no rates yet.
    First,
    Traffic(Box<Traffic>),
}

pub struct Meter<'a> {
    pub monitor: Monitor,
    place: &'a place::Options,
}

impl Meter<'_> {
    pub fn new(place: &place::Options) -> Result<Meter<'_>, Problem> {
        Ok(Meter { monitor: Monitor::new(&place.location()?), place })
    }

    pub fn measure(&mut self) -> Result<Reading, Problem> {
        let host = self.monitor.measure();
        match host.preferred_domain(self.place.domain()) {
            Some(domain) if domain.has_rates() => {
                Ok(Reading::Traffic(Box::new(Traffic::of(&host, domain, &Selected::default()))))
            }
            Some(_) => Ok(Reading::First),
            // Opening the domain again gives the reason why the monitor could not read it.
            None => match self.place.observe() {
                Err(Problem::Observe(shoal_registry::ObserveError::Nobody { .. })) => {
                    let nobody = format!("nobody is in domain {}", self.place.domain());
                    Ok(Reading::NoDomain(self.place.explain_empty_domain(nobody)?))
                }
                other => other.map(|_| Reading::First),
            },
        }
    }
}

const GROWTH_WINDOW: Duration = Duration::from_secs(30);
const MIN_GROWTH_BYTES: u64 = 1 << 20;

/// The memory of each context at earlier measurements. Every node allocates memory when it starts, so only steady
/// growth counts.
#[derive(Default)]
pub struct MemoryHistory {
    past: VecDeque<(Instant, HashMap<u64, u64>)>,
}

/// How much a context's memory has grown, and over what time.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Growth {
    pub bytes: u64,
    pub time: Duration,
}

impl MemoryHistory {
    /// Adds a measurement, and returns the contexts whose memory has grown in both halves of the window.
    pub fn add(&mut self, now: Instant, traffic: &Traffic) -> HashMap<u64, Growth> {
        let sizes: HashMap<u64, u64> = traffic.contexts.iter().map(|process| (process.id, process.memory)).collect();
        while self.past.front().is_some_and(|(at, _)| now - *at > GROWTH_WINDOW) {
            self.past.pop_front();
        }
        let grown = sizes.iter().filter_map(|(&id, &size)| Some((id, self.growth(now, id, size)?))).collect();
        self.past.push_back((now, sizes));
        grown
    }

    fn growth(&self, now: Instant, id: u64, size: u64) -> Option<Growth> {
        let history: Vec<(Instant, u64)> =
            self.past.iter().filter_map(|(at, sizes)| Some((*at, *sizes.get(&id)?))).collect();
        let (since, first) = *history.first()?;
        let midway = history[history.len() / 2].1;
        let is_steady = history.len() >= 4 && first < midway && midway < size;
        let growth = Growth { bytes: size.saturating_sub(first), time: now - since };
        (is_steady && growth.bytes >= MIN_GROWTH_BYTES).then_some(growth)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::traffic::ContextTraffic;

    #[test]
    fn memory_that_is_filled_once_does_not_grow_and_a_leak_does() {
        let (mut memory, start) = (MemoryHistory::default(), Instant::now());
        let mut grown = HashMap::new();
        for second in 0..20 {
            let process = |id, memory| ContextTraffic { id, memory, ..ContextTraffic::default() };
            let filled = if second < 3 { second << 24 } else { 3 << 24 };
            let contexts = vec![process(1, filled), process(2, second << 20), process(3, second << 10)];
            grown = memory.add(start + Duration::from_secs(second), &Traffic { contexts, ..Traffic::default() });
        }
        assert_eq!(grown, [(2, Growth { bytes: 19 << 20, time: Duration::from_secs(19) })].into());
    }
}
