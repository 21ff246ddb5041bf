//! When two endpoints match: the same name and type, and profiles that fit.

use shoal_registry::{
    qos_compatible, Detail, History, HotCell, Qos, Registry, Reliability, SlotId, TopicHash, FLAG_REMOTE,
    KEEP_ALL_DEPTH,
};

/// Registration flag of a subscription that takes no samples of its own context.
pub(crate) const FLAG_IGNORE_LOCAL: u64 = 1;

/// Whether a subscription takes no samples of its own context.
pub fn ignores_own_context(subscription: &Detail) -> bool {
    subscription.flags & FLAG_IGNORE_LOCAL != 0
}

/// How many bits of the flags of a remote node come before its identity.
const IDENTITY: u32 = 2;

/// The registration flags of a remote node.
pub(crate) fn remote_flags(identity: u64) -> u64 {
    identity << IDENTITY | FLAG_REMOTE
}

/// Of an entity that stands for one on another computer: the identity that the process gave to its
/// [node](crate::Node::new_remote). `None` for all others.
pub fn remote_identity(entity: &Detail) -> Option<u64> {
    (entity.flags & FLAG_REMOTE != 0).then_some(entity.flags >> IDENTITY)
}

/// Whether an own endpoint and a peer both stand for endpoints on other computers. These reach each other over the
/// network, so nothing passes between them here.
pub(crate) fn are_both_remote(registry: &Registry, own: SlotId, peer: &HotCell) -> bool {
    peer.qos().is_remote() && registry.hot(own.index).is_some_and(|own| own.qos().is_remote())
}

/// What two endpoints must have in common.
#[derive(Clone, Copy)]
pub(crate) struct Channel {
    pub(crate) topic: TopicHash,
    pub(crate) match_key: u64,
}

/// Reliable and KEEP_ALL.
pub fn is_lossless(qos: &Qos) -> bool {
    qos.history == History::KeepAll && qos.reliability == Reliability::Reliable
}

/// How many samples a profile keeps.
pub fn kept(history: History, depth: u32) -> u32 {
    match history {
        History::KeepLast => depth,
        History::KeepAll => KEEP_ALL_DEPTH,
    }
}

/// Whether a data reader's request is met by this offer.
pub(crate) fn requested_is_met(registry: &Registry, offered: &Qos, data_reader: SlotId, hot: &HotCell) -> bool {
    registry.profile(data_reader, hot).is_some_and(|requested| qos_compatible(offered, &requested).is_ok())
}

/// Whether a data writer's offer meets this request.
pub(crate) fn offer_is_enough(registry: &Registry, data_writer: SlotId, hot: &HotCell, requested: &Qos) -> bool {
    registry.profile(data_writer, hot).is_some_and(|offered| qos_compatible(&offered, requested).is_ok())
}
