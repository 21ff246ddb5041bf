//! Liveliness: which publishers are alive.
//!
//! An AUTOMATIC publisher is alive while it is in the graph, because its process is. A manual publisher asserts that it
//! is alive, by a call or by publishing a sample. It then counts as alive until its lease ends. Before its first
//! assertion it is neither alive nor not alive.
//!
//! A remote publisher is alive only while the bridge that represents it keeps hearing from it. The bridge therefore
//! asserts the liveliness of every publisher with a lease, even of an AUTOMATIC one.

use shoal_registry::{Liveliness, Qos, WriterState};
use shoal_shm::sync::Mutex;

use super::status::{Count, LivelinessStatus};
use crate::values::clock::mono_ns;

/// The lease of a publisher that must assert its liveliness itself. The lease is in ns, and `u64::MAX` if it never
/// ends. `None`: the publisher is alive as long as its process is.
fn manual_lease(qos: &Qos, is_remote: bool) -> Option<u64> {
    let lease = if qos.lease == Qos::INFINITE { None } else { u64::try_from(qos.lease).ok() };
    match qos.liveliness {
        Liveliness::Automatic if is_remote => lease,
        Liveliness::Automatic => None,
        Liveliness::ManualByNode | Liveliness::ManualByTopic => Some(lease.unwrap_or(u64::MAX)),
    }
}

/// When a lease that was last renewed at `asserted` ends.
fn lease_end(asserted: u64, lease: u64) -> u64 {
    asserted.saturating_add(lease)
}

/// A publisher's own view: how often it did not assert its liveliness in time.
pub(super) struct Assertions(Option<Mutex<Asserted>>);

struct Asserted {
    lease: u64,
    /// When the publisher last asserted its liveliness, in ns of CLOCK_MONOTONIC. 0 before the first assertion.
    last: u64,
    lapsed: bool,
    lost: Count,
}

impl Assertions {
    pub(super) fn new(qos: &Qos, is_remote: bool) -> Self {
        let asserted = |lease| Mutex::new(Asserted { lease, last: 0, lapsed: false, lost: Count::default() });
        Self(manual_lease(qos, is_remote).map(asserted))
    }

    /// Whether the publisher needs assertions to be alive: its liveliness is manual, or it is remote and has a lease.
    pub(super) fn are_needed(&self) -> bool {
        self.0.is_some()
    }

    /// Asserts that the publisher with this state in the shared registry is alive. Returns true if the publisher was
    /// not alive until now. The caller must then wake the subscriptions that watch its liveliness. The lease began
    /// `age` nanoseconds ago. If that lease has already ended, nothing changes.
    #[cold]
    #[inline(never)]
    pub(super) fn assert(&self, publisher: &WriterState, age: u64) -> bool {
        let Some(asserted) = &self.0 else { return false };
        let asserted = &mut *asserted.lock();
        let now = mono_ns();
        let begun = now.saturating_sub(age).max(asserted.last);
        if now >= lease_end(begun, asserted.lease) && age > 0 {
            return false;
        }
        let revived = asserted.renew(now);
        asserted.last = begun;
        publisher.assert_alive(begun);
        revived
    }

    pub(super) fn next_due_time(&self) -> Option<u64> {
        let asserted = self.0.as_ref()?.lock();
        (asserted.last != 0 && !asserted.lapsed).then(|| lease_end(asserted.last, asserted.lease))
    }

    /// Calls `f` with the number of leases that have run out until now.
    pub(super) fn with_count<R: Default>(&self, f: impl FnOnce(&mut Count) -> R) -> R {
        let Some(asserted) = &self.0 else { return R::default() };
        let asserted = &mut *asserted.lock();
        asserted.elapse(mono_ns());
        f(&mut asserted.lost)
    }
}

impl Asserted {
    /// Starts a new lease. Returns true if the publisher was not alive until now.
    fn renew(&mut self, now: u64) -> bool {
        self.elapse(now);
        let revived = self.last == 0 || self.lapsed;
        self.last = now;
        self.lapsed = false;
        revived
    }

    fn elapse(&mut self, now: u64) {
        if self.last != 0 && !self.lapsed && now >= lease_end(self.last, self.lease) {
            self.lapsed = true;
            self.lost.add(1);
        }
    }
}

/// What a subscription knows about a matched publisher's liveliness.
#[derive(Clone, Copy)]
pub(super) struct PeerLiveliness {
    /// The publisher's lease in ns. `None`: the publisher is alive as long as its process is.
    lease: Option<u64>,
    /// Whether the publisher is alive. `None` before its first assertion.
    alive: Option<bool>,
    asserted: u64,
}

/// How many of a subscription's publishers are alive, and how many are not.
#[derive(Default)]
pub(super) struct LivelinessCounts {
    alive: u64,
    not_alive: u64,
    /// `alive` and `not_alive` at the last take.
    taken: (u64, u64),
    changes: Count,
}

impl LivelinessCounts {
    /// Counts a publisher that has just matched.
    pub(super) fn on_matched(&mut self, qos: &Qos, is_remote: bool) -> PeerLiveliness {
        let mut life = PeerLiveliness { lease: manual_lease(qos, is_remote), alive: None, asserted: 0 };
        if life.lease.is_none() {
            self.set_alive(&mut life, true);
        }
        life
    }

    /// A publisher left the graph. If it was deleted, it is no longer counted. If its process died, it counts as not
    /// alive.
    pub(super) fn on_left(&mut self, life: PeerLiveliness, died: bool) {
        match (life.alive, died) {
            (Some(true), false) => self.alive -= 1,
            (Some(true), true) => {
                self.alive -= 1;
                self.not_alive += 1;
            }
            (Some(false), false) => self.not_alive -= 1,
            (Some(false), true) | (None, _) => return,
        }
        self.changes.add(1);
    }

    /// Updates the state of a publisher with manual liveliness. `asserted` is the time of its last assertion, or 0 if
    /// it has made none.
    pub(super) fn update_liveliness(&mut self, life: &mut PeerLiveliness, asserted: u64, now: u64) {
        let Some(lease) = life.lease else { return };
        life.asserted = asserted;
        if life.asserted == 0 {
            return;
        }
        if life.alive.is_none() {
            self.set_alive(life, true);
        }
        self.set_alive(life, now < lease_end(life.asserted, lease));
    }

    fn set_alive(&mut self, life: &mut PeerLiveliness, alive: bool) {
        match (life.alive.replace(alive), alive) {
            (Some(before), after) if before == after => return,
            (None, true) => self.alive += 1,
            (None, false) => self.not_alive += 1,
            (Some(_), true) => {
                self.alive += 1;
                self.not_alive -= 1;
            }
            (Some(_), false) => {
                self.alive -= 1;
                self.not_alive += 1;
            }
        }
        self.changes.add(1);
    }

    pub(super) fn counts(&self) -> (u64, u64) {
        self.changes.counts()
    }

    pub(super) fn take(&mut self) -> LivelinessStatus {
        self.changes.take();
        let before = std::mem::replace(&mut self.taken, (self.alive, self.not_alive));
        LivelinessStatus {
            alive: self.alive,
            not_alive: self.not_alive,
            alive_change: self.alive as i64 - before.0 as i64,
            not_alive_change: self.not_alive as i64 - before.1 as i64,
        }
    }
}

impl PeerLiveliness {
    /// When a manual publisher's lease ends, unless it asserts its liveliness before.
    pub(super) fn next_due_time(&self) -> Option<u64> {
        match (self.lease, self.alive) {
            (Some(lease), Some(true)) => Some(lease_end(self.asserted, lease)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_assertion_is_news_and_the_next_one_is_not() {
        let mut asserted = Asserted { lease: 10, last: 0, lapsed: false, lost: Count::default() };
        assert_eq!([5, 14, 25].map(|now| asserted.renew(now)), [true, false, true], "the last one came too late");
        let qos = Qos { liveliness: Liveliness::ManualByTopic, lease: Qos::INFINITE, ..Qos::default() };
        let mut liveliness = LivelinessCounts::default();
        let mut life = liveliness.on_matched(&qos, false);
        liveliness.update_liveliness(&mut life, 0, 7);
        assert_eq!((liveliness.alive, liveliness.not_alive), (0, 0), "it has not said anything yet");
        liveliness.update_liveliness(&mut life, 5, 7);
        assert_eq!((liveliness.alive, liveliness.not_alive), (1, 0));
    }
}
