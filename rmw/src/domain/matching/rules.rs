//! When two endpoints match: they have the same name and type, and compatible QoS profiles.

use shoal_registry::{
    qos_compatible, Detail, History, HotCell, Kind, Qos, Registry, Reliability, SlotId, SlotState, TopicHash,
    FLAG_REMOTE, KEEP_ALL_DEPTH,
};

use crate::domain::matching::type_mismatch::explain;

/// Registration flag of a subscription that takes no samples of its own context.
pub(crate) const FLAG_IGNORE_LOCAL: u64 = 1;

/// Whether a subscription takes no samples of its own context.
pub fn ignores_own_context(subscription: &Detail) -> bool {
    subscription.flags & FLAG_IGNORE_LOCAL != 0
}

/// The registration flag of a [forwarded](crate::Node::new_forwarded) node. It has this meaning only without
/// [`FLAG_REMOTE`].
pub(crate) const FLAG_FORWARDED: u64 = 4;

/// The position of a remote node's identity in its registration flags, in bits.
const IDENTITY: u32 = 2;

/// The registration flags of a remote node.
pub(crate) fn remote_flags(identity: u64) -> u64 {
    identity << IDENTITY | FLAG_REMOTE
}

/// For a proxy of an entity on another computer: the identity that was passed when its [node](crate::Node::new_remote)
/// was created. `None` for every other entity.
pub fn remote_identity(entity: &Detail) -> Option<u64> {
    (entity.flags & FLAG_REMOTE != 0).then_some(entity.flags >> IDENTITY)
}

/// Whether an endpoint of this context and a peer are both proxies for endpoints on other computers. The originals
/// reach each other over the network, so no samples pass between the proxies.
pub(crate) fn are_both_remote(registry: &Registry, own: SlotId, peer: &HotCell) -> bool {
    peer.qos().is_remote() && registry.graph().hot(own.index).is_some_and(|own| own.qos().is_remote())
}

/// The hashes of topic and type, which two endpoints must share to match.
#[derive(Clone, Copy)]
pub(crate) struct Channel {
    pub(crate) topic: TopicHash,
    pub(crate) match_key: u64,
}

/// Whether a QoS profile is both reliable and KEEP_ALL, so that no sample may be lost.
pub fn is_lossless(qos: &Qos) -> bool {
    qos.history == History::KeepAll && qos.reliability == Reliability::Reliable
}

/// How many samples a QoS profile keeps.
pub fn kept(history: History, depth: u32) -> u32 {
    match history {
        History::KeepLast => depth,
        History::KeepAll => KEEP_ALL_DEPTH,
    }
}

/// Whether the QoS profile that a data reader requests is compatible with `offered`.
pub(crate) fn requested_is_met(registry: &Registry, offered: &Qos, data_reader: SlotId, hot: &HotCell) -> bool {
    registry.graph().profile(data_reader, hot).is_some_and(|requested| qos_compatible(offered, &requested).is_ok())
}

/// Whether the QoS profile that a data writer offers is compatible with `requested`.
pub(crate) fn offer_is_enough(registry: &Registry, data_writer: SlotId, hot: &HotCell, requested: &Qos) -> bool {
    registry.graph().profile(data_writer, hot).is_some_and(|offered| qos_compatible(&offered, requested).is_ok())
}

/// Logs why a client or service of this context does not match a live peer of the same name. Returns whether there is
/// such a peer. Publishers and subscriptions report mismatches through QoS events, but ROS has no such events for
/// services.
pub(crate) fn warn_of_mismatch(registry: &Registry, own: SlotId, peers: Kind, channel: Channel, qos: &Qos) -> bool {
    let mut warning = None;
    registry.graph().for_each_matching(peers, channel.topic, 0, &mut |peer| {
        let fits = peer.hot.match_key() == channel.match_key
            && match peers {
                Kind::Service => requested_is_met(registry, qos, peer.slot, peer.hot),
                _ => offer_is_enough(registry, peer.slot, peer.hot, qos),
            };
        let counts = || {
            peer.state != SlotState::Closed
                && !are_both_remote(registry, own, peer.hot)
                && registry.context_alive(peer.hot.owner().0, peer.hot.ctx_id())
        };
        if warning.is_none() && !fits && counts() {
            if let (Some(own), Some(peer)) = (registry.graph().detail(own), registry.graph().detail(peer.slot)) {
                warning = mismatch(registry, &own, &peer);
            }
        }
    });
    let Some(warning) = warning else { return false };
    log::warn!("{warning}");
    true
}

/// Why a client and a service do not match, and what to do. `None` for two names that only have the same hash.
fn mismatch(registry: &Registry, own: &Detail, peer: &Detail) -> Option<String> {
    let (client, server) = if own.kind == Kind::Client { (own, peer) } else { (peer, own) };
    let (name, ty) = (&client.name, &client.type_name);
    let why = if *name != server.name {
        return None;
    } else if *ty != server.type_name {
        format!("the client has the type {ty}, and the server {}; use one type at both ends", server.type_name)
    } else if [own, peer].iter().any(|end| remote_identity(end).is_some() && !end.type_hash.is_known()) {
        // The remote endpoint has no hash, and its bridge is about to give it the hash of the local endpoint.
        return None;
    } else if client.type_hash != server.type_hash {
        explain(registry, own, peer)
    } else {
        let policy = qos_compatible(&client.qos, &server.qos).err()?;
        format!("their QoS policies {policy:?} are incompatible; use the same QoS profile at both ends")
    };
    Some(format!("a client of {name} cannot call its server: {why}. `shoal why {name}` names the nodes"))
}
