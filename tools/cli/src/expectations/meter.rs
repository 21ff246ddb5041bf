//! Measures a domain four times a second without joining it, and keeps the readings of the last [`WINDOW`].

use super::file::Id;
use super::reading::{Reading, id_of};
use super::sends::Sends;
use super::window::Window;
use crate::diagnosis::observe::{Domain, Host, Monitor, POLL_PERIOD};
use crate::place;
use crate::problem::Problem;
use shoal_registry::{Detail, Kind, ObserveError};
use shoal_rmw::{Deadline, Gid};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// A window lasts at least this many ns.
pub const WINDOW: u64 = 2_000_000_000;

const READING_PERIOD: Duration = Duration::from_millis(250);

pub struct Meter<'a> {
    place: &'a place::Options,
    is_wanted: Box<dyn Fn(&Id) -> bool + 'a>,
    monitor: Monitor,
    /// The last measurement, through which the senders are polled.
    host: Host,
    senders: HashMap<Gid, (Detail, Sends)>,
    polled_at: u64,
    readings: Vec<Reading>,
}

impl<'a> Meter<'a> {
    /// The readings have the endpoints of the interfaces that `is_wanted` accepts.
    pub fn new(place: &'a place::Options, is_wanted: impl Fn(&Id) -> bool + 'a) -> Result<Meter<'a>, Problem> {
        let mut monitor = Monitor::new(&place.location()?);
        let (host, is_wanted) = (monitor.measure(), Box::new(is_wanted));
        let mut meter =
            Meter { place, is_wanted, monitor, host, senders: HashMap::new(), polled_at: 0, readings: Vec::new() };
        meter.read()?;
        Ok(meter)
    }

    /// Measures until the window has moved on by one reading. The first call takes a whole window.
    pub fn next_window(&mut self) -> Result<Window<'_>, Problem> {
        loop {
            let start = Instant::now();
            while start.elapsed() < READING_PERIOD {
                self.monitor.poll_for(POLL_PERIOD);
                self.poll_senders();
            }
            self.host = self.monitor.measure();
            let now = self.read()?;
            // The last two readings stay in any case, even if this process was suspended.
            let earlier = &self.readings[..self.readings.len() - 1];
            if let Some(first) = earlier.iter().rposition(|reading| now - reading.at >= WINDOW) {
                self.readings.drain(..first);
                return Ok(Window(&self.readings));
            }
        }
    }

    /// Adds a reading of the last measurement, and returns its time.
    fn read(&mut self) -> Result<u64, Problem> {
        let domain = self.host.preferred_domain(self.place.domain());
        if domain.is_none() {
            // Opening the domain again gives the reason why the monitor could not read it.
            match self.place.observe() {
                Ok(_) | Err(Problem::Observe(ObserveError::Nobody { .. })) => {}
                Err(problem) => return Err(problem),
            }
        }
        let mut known = std::mem::take(&mut self.senders);
        let senders = domain.into_iter().flat_map(|it| it.all(Kind::Publisher).chain(it.all(Kind::Client)));
        for sender in senders.filter(|sender| id_of(sender.detail).is_some_and(|id| (self.is_wanted)(&id))) {
            let new = || (sender.detail.clone(), Sends::new(sender.created()));
            self.senders.insert(sender.detail.gid, known.remove(&sender.detail.gid).unwrap_or_else(new));
        }
        self.poll_senders();
        let sends = self.senders.iter_mut().map(|(gid, (_, sends))| (*gid, sends.take())).collect();
        let of_domain = |domain| Reading::of(&self.host, domain, sends, &self.is_wanted);
        let reading = self.host.preferred_domain(self.place.domain()).map(of_domain).unwrap_or_default();
        self.readings.push(Reading { at: self.polled_at, ..reading });
        Ok(self.polled_at)
    }

    fn poll_senders(&mut self) {
        let previous = std::mem::replace(&mut self.polled_at, Deadline::now().nanos());
        let domain: Option<&Domain> = self.host.preferred_domain(self.place.domain());
        for (detail, sends) in self.senders.values_mut() {
            if let Some(ring) = domain.and_then(|domain| domain.send_times_after(detail, sends.count)) {
                sends.add(&ring, previous);
            }
        }
    }
}
