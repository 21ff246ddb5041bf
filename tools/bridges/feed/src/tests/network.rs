//! One direction of a simulated link between two bridges.

use super::millis;
use crate::interface::{Lane, Transmit};
use shoal_bridge_core::time::Time;
use shoal_test_support::Rng;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// The bytes of a frame besides its messages.
const OVERHEAD: usize = 100;

/// What a link does to its frames.
#[derive(Clone, Default)]
pub(super) struct LinkFaults {
    pub(super) delay: Duration,
    bytes_per_second: f64,
    /// Until this time, frames are lost, and are delayed by up to `jitter` milliseconds more, which reorders them.
    calm: Time,
    loss: f64,
    jitter: u64,
    /// What is sent during an outage waits in a socket until its end. Datagrams are lost.
    outages: Vec<Range<Time>>,
}

impl LinkFaults {
    pub(super) fn steady(delay: Duration, bytes_per_second: f64) -> Self {
        Self { delay, bytes_per_second, ..Self::default() }
    }

    pub(super) fn random(rng: &mut Rng, begun: Time, calm: Time) -> Self {
        let outages = (0..rng.u8(..3)).map(|_| {
            let start = begun + millis(rng, (calm - begun).as_millis() as u64);
            start..calm.min(start + millis(rng, 12_000))
        });
        let outages = outages.collect();
        let (loss, jitter) = ([0.0, 0.0, 0.05, 0.3][rng.usize(..4)], [0, 0, 5, 300][rng.usize(..4)]);
        Self { calm, loss, jitter, outages, ..Self::steady(millis(rng, 60), [1e6, 1e8][rng.usize(..2)]) }
    }
}

pub(super) struct Wire {
    link_faults: LinkFaults,
    rng: Rng,
    /// The frames in flight, sorted by arrival time and then by the order in which they were sent.
    frames: BTreeMap<(Time, u64), Transmit>,
    sent: u64,
    pub(super) datagrams: u64,
    /// The bytes of all messages so far.
    pub(super) carried: usize,
    /// When the last byte has left.
    free: Time,
}

impl Wire {
    pub(super) fn new(link_faults: LinkFaults, rng: Rng) -> Self {
        Self { link_faults, rng, frames: BTreeMap::new(), sent: 0, datagrams: 0, carried: 0, free: Time(0) }
    }

    pub(super) fn send(&mut self, now: Time, frame: Transmit) {
        let LinkFaults { delay, bytes_per_second, calm, loss, jitter, ref outages } = self.link_faults;
        let outage = outages.iter().filter(|outage| outage.contains(&now)).map(|outage| outage.end).max();
        if now < calm && self.rng.f64() < loss || outage.is_some() && frame.lane == Lane::Datagram {
            return;
        }
        let bytes = (frame.payload.len() + OVERHEAD) as f64;
        self.free = self.free.max(outage.unwrap_or(now)) + Duration::from_secs_f64(bytes / bytes_per_second);
        self.sent += 1;
        self.carried += frame.payload.len();
        self.datagrams += u64::from(frame.lane == Lane::Datagram);
        let late = if now < calm { millis(&mut self.rng, jitter) } else { Duration::ZERO };
        self.frames.insert((self.free + delay + late, self.sent), frame);
    }

    pub(super) fn receive(&mut self, now: Time) -> Option<Transmit> {
        self.frames.first_entry().filter(|first| first.key().0 <= now).map(|first| first.remove())
    }

    pub(super) fn next_arrival(&self) -> Option<Time> {
        self.frames.keys().next().map(|(at, _)| *at)
    }

    pub(super) fn bytes_per_second(&self) -> f64 {
        self.link_faults.bytes_per_second
    }

    /// How many frames without a message are on their way, and the bytes of all frames.
    pub(super) fn load(&self) -> (usize, usize) {
        let lengths = self.frames.values().map(|frame| frame.payload.len());
        (lengths.clone().filter(|length| *length == 0).count(), lengths.map(|length| length + OVERHEAD).sum())
    }
}
