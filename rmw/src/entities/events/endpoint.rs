//! The data of a publisher or subscription from which its QoS events are computed.

use std::sync::Arc;

use shoal_registry::{Kind, Qos, Registry, SlotId, TopicHash};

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
    pub(super) fn peers_kind(&self) -> Kind {
        match self.kind {
            Kind::Publisher => Kind::Subscription,
            _ => Kind::Publisher,
        }
    }

    /// A counter that moves whenever a peer of the endpoint appears, changes or leaves.
    pub(super) fn peers_generation(&self) -> u64 {
        peers_generation(&self.registry, self.kind, self.channel.topic)
    }

    pub(super) fn peers_seen(&self) -> PeersSeen {
        PeersSeen { kind: self.kind, topic: self.channel.topic, generation: self.peers_generation() }
    }
}

/// The peers of an endpoint at one moment.
#[derive(Clone, Copy)]
pub(crate) struct PeersSeen {
    kind: Kind,
    topic: TopicHash,
    generation: u64,
}

impl PeersSeen {
    pub(crate) fn have_changed(&self, registry: &Registry) -> bool {
        peers_generation(registry, self.kind, self.topic) != self.generation
    }
}

fn peers_generation(registry: &Registry, kind: Kind, topic: TopicHash) -> u64 {
    match kind {
        Kind::Publisher => registry.graph().readers_generation(topic),
        _ => registry.graph().writers_generation(topic),
    }
}
