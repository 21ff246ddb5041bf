//! What a subscription asks of publishers on other computers, beyond its QoS profile.

use shoal_message::filter::Portable;

/// Which samples a subscription wants, if it does not want every sample. Bridges forward the demand to other computers.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Demand {
    /// The samples that pass this filter.
    Filter(Portable),
    /// The subscription's share of the items of work queues, which give each sample to only one subscription.
    Work,
}
