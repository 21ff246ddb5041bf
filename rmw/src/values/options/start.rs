//! Where a subscription starts to read the publishers that exist when it joins.

use shoal_registry::{Durability, Qos};

/// Where a subscription starts to read the publishers that exist when it joins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Start with the next message.
    Now,
    /// Start with the history of each TRANSIENT_LOCAL publisher.
    Latched,
    /// Start with the oldest message that each publisher still has, even if the publisher is VOLATILE.
    Oldest,
}

impl Start {
    /// The starting point that the durability of a QoS profile asks for.
    pub(crate) fn of(qos: &Qos) -> Start {
        match qos.durability {
            Durability::Volatile => Start::Now,
            Durability::TransientLocal => Start::Latched,
        }
    }
}
