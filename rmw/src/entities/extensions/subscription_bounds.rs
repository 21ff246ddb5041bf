//! Bounds of a slow subscription: how far the subscription may be behind its publishers, how far it is behind, and
//! joining the publishers again.

use shoal_registry::Gid;

use crate::domain::matching::kept;
use crate::entities::subscription::Subscription;
use crate::reading::data_reader::DataReader;
use crate::reading::data_reader::bounds::SourceLag;
use crate::values::error::{Error, Result};
use crate::values::options::LagBounds;

/// How far a subscription is behind its publishers, and how far it may be.
#[derive(Clone, Copy)]
pub struct SubscriptionBounds<'a>(&'a Subscription);

impl Subscription {
    /// The functions that limit and report how far the subscription is behind its publishers.
    pub fn bounds(&self) -> SubscriptionBounds<'_> {
        SubscriptionBounds(self)
    }
}

impl SubscriptionBounds<'_> {
    /// Sets how far the subscription may be behind each of its publishers, replacing earlier bounds.
    ///
    /// # Errors
    /// A bound is out of range. The context was shut down or belongs to a parent process.
    pub fn set(&self, bounds: LagBounds) -> Result<()> {
        let qos = self.0.qos();
        self.0.data_reader().set_limits(bounds.limits(kept(qos.history, qos.depth))?)
    }

    /// How far the subscription is behind each publisher that it reads.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn lag(&self) -> Result<Vec<SourceLag>> {
        self.0.data_reader().lag()
    }

    /// The publisher's sequence number when the subscription joined. Samples up to it come from history, as far as both
    /// QoS profiles keep history. All later samples come live, none missing and none twice. The number is 0 for a
    /// publisher that was created after the subscription.
    ///
    /// # Errors
    /// No matching publisher with this GID is there. The context was shut down or belongs to a parent process.
    pub fn join_bound(&self, publisher: &Gid) -> Result<u64> {
        self.0.data_reader().join_bound(publisher)?.ok_or_else(unknown)
    }

    /// Joins a publisher again, at any time or after the subscription was [shed](crate::Outcome::Shed) (disconnected
    /// for exceeding its bounds). Unread samples are discarded.
    ///
    /// Returns the publisher's sequence number at that moment. Samples up to there come from history, as far as both
    /// QoS profiles keep history, and all later ones live.
    ///
    /// # Errors
    /// As [`join_bound`](Self::join_bound).
    pub fn rejoin(&self, publisher: &Gid) -> Result<u64> {
        self.0.data_reader().rejoin(publisher)?.ok_or_else(unknown)
    }

    /// Makes each of these subscriptions join its publishers again. For all publishers of one process (context) that
    /// happens at one instant: samples that the process published before that instant are at or below the
    /// [`join_bound`](Self::join_bound)s, on all of these topics, and later ones are above.
    ///
    /// # Errors
    /// A process published so fast that no such instant was found: then nothing has changed. A context was shut down or
    /// belongs to a parent process.
    pub fn join_many(subscriptions: &[&Subscription]) -> Result<()> {
        DataReader::join_many(subscriptions.iter().map(|subscription| subscription.data_reader()).collect())
    }
}

fn unknown() -> Error {
    let what = "no publisher with this GID matches the subscription; take the GID from a message or from the graph";
    Error::InvalidArgument(what.into())
}
