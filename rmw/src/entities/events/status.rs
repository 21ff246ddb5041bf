//! The kinds of events, their statuses, and the counter behind a status.

use shoal_registry::PolicyKind;

/// The kinds of events of publishers and subscriptions. `rmw_event_type_t` has each kind once for publishers and once
/// for subscriptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// Matching peers came or went.
    Matched,
    /// A peer came whose QoS profile does not match.
    IncompatibleQos,
    /// A peer came that uses another type.
    IncompatibleType,
    /// A deadline period passed without a sample. A publisher then broke its promise; a subscription got less than it
    /// requested.
    DeadlineMissed,
    /// For a publisher: it did not assert its liveliness in time. For a subscription: a publisher became alive or not
    /// alive.
    Liveliness,
    /// A KEEP_ALL subscription was too slow for a sample, or a sample among the newest `depth` was unreadable. As in
    /// DDS, a sample that the subscription's own KEEP_LAST replaces is not lost. This never happens to a publisher.
    MessageLost,
}

/// How often an event has happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// How often the event has happened since the endpoint was created.
    pub total: u64,
    /// How often the event has happened since it was last taken.
    pub change: u64,
}

/// The counts of `rmw_matched_status_t`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MatchedStatus {
    /// How many peers ever matched.
    pub ever: Totals,
    /// How many peers match now.
    pub current: u64,
    /// The change of `current` since the last take.
    pub current_change: i64,
}

/// The counts of `rmw_liveliness_changed_status_t`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LivelinessStatus {
    /// How many matched publishers are alive.
    pub alive: u64,
    /// How many matched publishers did not assert their liveliness in time, or were killed with their process.
    pub not_alive: u64,
    /// The change of `alive` since the last take.
    pub alive_change: i64,
    /// The change of `not_alive` since the last take.
    pub not_alive_change: i64,
}

/// The status of an event, as it is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// For [`EventKind::Matched`].
    Matched(MatchedStatus),
    /// For [`EventKind::IncompatibleQos`]: how many peers were incompatible, and a QoS policy that prevented the last
    /// match.
    IncompatibleQos(Totals, Option<PolicyKind>),
    /// For [`EventKind::Liveliness`] of a subscription.
    Liveliness(LivelinessStatus),
    /// For all other events, which are only counted.
    Counted(Totals),
}

/// A count that only grows, and how much of it the user has taken.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    total: u64,
    taken: u64,
}

impl Count {
    pub(super) fn add(&mut self, n: u64) {
        self.total = self.total.saturating_add(n);
    }

    pub(super) fn raise_to(&mut self, total: u64) {
        self.total = self.total.max(total);
    }

    /// The total, and how much of it was taken.
    pub(super) fn counts(&self) -> (u64, u64) {
        (self.total, self.taken)
    }

    pub(super) fn take(&mut self) -> Totals {
        let change = self.total - std::mem::replace(&mut self.taken, self.total);
        Totals { total: self.total, change }
    }
}
