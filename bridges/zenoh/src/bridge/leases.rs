//! The remote publishers with AUTOMATIC liveliness and a lease.
//!
//! `rmw_zenoh_cpp` and bridges without heartbeats report only that such a publisher exists. So this bridge renews the
//! lease while the publisher's Zenoh liveliness token, which announces it on the network, exists.

use crate::feed::heartbeat::period;
use shoal_bridge_core::time::span;
use shoal_rmw::{Liveliness, Qos};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The longest time between two renewals of a lease.
const LONGEST_PERIOD: Duration = Duration::from_secs(60);

/// For each publisher's token: the period of the renewals, and the time of the next renewal.
#[derive(Default)]
pub(super) struct Leases(HashMap<String, (Duration, Instant)>);

impl Leases {
    pub(super) fn add(&mut self, token: &str, qos: &Qos) {
        if let Some(lease) = span(qos.lease).filter(|_| qos.liveliness == Liveliness::Automatic) {
            self.0.insert(token.to_owned(), (period(lease).min(LONGEST_PERIOD), Instant::now()));
        }
    }

    pub(super) fn remove(&mut self, token: &str) {
        self.0.remove(token);
    }

    /// Calls `renew` for the tokens that are due, and returns the time of the next renewal.
    pub(super) fn poll(&mut self, mut renew: impl FnMut(&str)) -> Option<Instant> {
        for (token, (period, due)) in self.0.iter_mut().filter(|(_, (_, due))| *due <= Instant::now()) {
            renew(token);
            *due = Instant::now() + *period;
        }
        self.0.values().map(|(_, due)| *due).min()
    }
}
