//! Measures the traffic of the selected domain, again and again.

use crate::diagnosis::observe::Monitor;
use crate::diagnosis::traffic::Traffic;
use crate::place;
use crate::problem::Problem;
use crate::selection::Selected;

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
        Ok(Meter { monitor: Monitor::new(&place.place()?), place })
    }

    pub fn measure(&mut self) -> Result<Reading, Problem> {
        let host = self.monitor.measure();
        match host.shown(self.place.domain()) {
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
