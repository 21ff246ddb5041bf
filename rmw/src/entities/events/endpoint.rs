//! The data of a publisher or subscription from which its QoS events are computed.

use std::sync::Arc;

use shoal_registry::{Kind, Qos, Registry, SlotId};

use crate::domain::matching::rules::Channel;

/// What the QoS events of a publisher or subscription need to know about it.
pub(crate) struct Endpoint {
    pub(crate) registry: Arc<Registry>,
    pub(crate) slot: SlotId,
    pub(crate) channel: Channel,
    pub(crate) qos: Qos,
    pub(crate) kind: Kind,
}

impl Endpoint {
    /// A counter that moves whenever a peer of the endpoint appears, changes or leaves.
    pub(super) fn peers_generation(&self) -> u64 {
        match self.kind {
            Kind::Publisher => self.registry.graph().readers_generation(self.channel.topic),
            _ => self.registry.graph().writers_generation(self.channel.topic),
        }
    }
}
