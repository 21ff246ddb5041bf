//! A remote node or endpoint, as its liveliness token describes it.

use crate::format::frame::{self, Id, Site};
use crate::format::token::{EndpointToken, Token};
use shoal_bridge_core::handover::{self, Key};
use shoal_bridge_core::view::full_name;
use shoal_rmw::{Gid, Kind, Node, Qos, Reliability};
use std::sync::Arc;
use std::time::Instant;

pub(crate) struct Entity {
    pub(crate) gid: Gid,
    /// The Zenoh key of the endpoint's messages. It is empty for a node.
    pub(crate) topic: String,
    /// The token as it was received.
    pub(crate) original: Token,
    /// The token with the names, the type hash and the QoS that the entity has in the domain.
    pub(crate) token: Token,
    /// Keeps the entity's node in the domain. `None`: another bridge represents the entity in the domain, or it cannot
    /// be represented.
    pub(crate) node: Option<Arc<Node>>,
    /// When the token arrived.
    pub(crate) arrived_at: Instant,
}

impl Entity {
    pub(crate) fn id(&self) -> Id {
        frame::id(&self.gid)
    }

    /// `None`: the entity runs on `rmw_zenoh_cpp`.
    pub(crate) fn site(&self) -> Option<Site> {
        self.token.node.site
    }

    pub(crate) fn kind(&self) -> Kind {
        self.token.endpoint.as_ref().map_or(Kind::Node, |endpoint| endpoint.kind)
    }

    /// How a DDS bridge of this domain knows the endpoint. `None`: it is a node, or runs on `rmw_zenoh_cpp`.
    pub(crate) fn handover_key(&self) -> Option<Key> {
        let (node, endpoint) = (&self.token.node, self.token.endpoint.as_ref()?);
        Some(handover::key(node.site?, endpoint.kind, &full_name(&node.namespace, &node.name), &endpoint.name))
    }

    /// Whether the endpoint runs on ROS 2 Humble, which has no type hashes.
    pub(crate) fn has_no_hash(&self) -> bool {
        self.site().is_none() && self.original.endpoint.as_ref().is_some_and(|endpoint| !endpoint.type_hash.is_known())
    }

    /// The endpoint in the domain and the QoS that it has requested, if it is a subscription of `rmw_zenoh_cpp`. Such a
    /// subscription matches publishers of any QoS.
    pub(crate) fn matches_any_qos(&self) -> Option<(&EndpointToken, Qos)> {
        if self.kind() != Kind::Subscription || self.site().is_some() {
            return None;
        }
        let requested = self.original.endpoint.as_ref()?.qos;
        Some((self.token.endpoint.as_ref()?, requested))
    }

    /// Whether the proxy stays for a while after the token is withdrawn.
    pub(crate) fn lingers(&self) -> bool {
        let (Some(endpoint), Some(_)) = (&self.token.endpoint, &self.node) else { return false };
        match endpoint.kind {
            Kind::Publisher | Kind::Service => true,
            Kind::Subscription => self.site().is_some() || endpoint.qos.reliability == Reliability::Reliable,
            Kind::Client => self.site().is_some(),
            Kind::Node => false,
        }
    }
}
