//! The rules for matching endpoints, and the warnings that explain a mismatch. Endpoints match if they have the same
//! name and type, and compatible QoS profiles. Some registration flags rule out a match, so the flags are here too.
//!
//! Two types of the same name may differ in their fields, but the registry has only the hash of a type. So a process
//! that finds such a peer first writes its own definition to a [note](crate::domain::notes), and then reads the peer's
//! note. If both ends do this, at least one finds the other's note, and `shoal why` finds both. Endpoints that match
//! write nothing.

use shoal_message::{TypeHash, TypeModel, describe_differences};
use shoal_registry::{
    Detail, FLAG_REMOTE, HotCell, Kind, Qos, Registry, SlotId, SlotState, TopicHash, qos_compatible, set_distribution,
};
pub use shoal_registry::{is_lossless, kept};
use shoal_shm::lock::ForkSafe;
use shoal_shm::segment::{ContextFile, DomainDir};
use shoal_shm::wait::Scheduling;

use crate::domain::notes::read_note;

/// Registration flag of a subscription that takes no samples of its own context.
pub(crate) const FLAG_IGNORE_LOCAL: u64 = 1;

/// Whether a subscription takes no samples of its own context.
pub fn ignores_own_context(subscription: &Detail) -> bool {
    subscription.flags & FLAG_IGNORE_LOCAL != 0
}

/// The registration flag of a [forwarded](crate::Node::new_forwarded) node.
pub(crate) const FLAG_FORWARDED: u64 = 4;

/// For a proxy of an entity on another computer: the identity that was passed when its [node](crate::Node::new_remote)
/// was created. `None` for every other entity.
pub fn remote_identity(entity: &Detail) -> Option<u64> {
    (entity.flags & FLAG_REMOTE != 0).then_some(entity.site)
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
    registry.for_each_peer(peers, channel.topic, 0, |peer| {
        let is_match = peer.hot.match_key() == channel.match_key
            && match peers {
                Kind::Service => requested_is_met(registry, qos, peer.slot, peer.hot),
                _ => offer_is_enough(registry, peer.slot, peer.hot, qos),
            };
        let is_relevant = || {
            peer.state != SlotState::Closed
                && !are_both_remote(registry, own, peer.hot)
                && registry.context_alive(peer.hot.owner().0, peer.hot.ctx_id())
        };
        if warning.is_none()
            && !is_match
            && is_relevant()
            && let (Some(own), Some(peer)) = (registry.graph().detail(own), registry.graph().detail(peer.slot))
        {
            warning = mismatch(registry, &own, &peer);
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
        explain_type_mismatch(registry, own, peer)
    } else {
        let policy = qos_compatible(&client.qos, &server.qos).err()?;
        format!("their QoS policies {policy:?} are incompatible; use the same QoS profile at both ends")
    };
    Some(format!("a client of {name} cannot call its server: {why}. `shoal why {name}` names the nodes"))
}

/// Finds the definition of a type that this process uses, by its name and hash.
pub type FindType = fn(&str, &TypeHash) -> Option<TypeModel>;

/// The lock also keeps two threads from writing the same note.
static FIND_TYPE: ForkSafe<Option<FindType>> = ForkSafe::new(None);

/// Names the ROS 2 distribution of this process, and the function that finds its types. Call it before the first
/// context is created. Programs without type supports, such as the recorder, do not call it.
pub fn describe_process(distribution: &'static str, find_type: FindType) {
    set_distribution(distribution);
    *FIND_TYPE.lock() = Some(find_type);
}

/// One of two endpoints whose types have the same name and different hashes.
#[derive(Clone, Copy)]
pub struct TypeUser<'a> {
    /// How the warning refers to the endpoint, such as "the publisher".
    pub name: &'a str,
    /// The endpoint's entry in the registry.
    pub detail: &'a Detail,
    /// The endpoint's ROS 2 distribution, if it is known.
    pub distribution: Option<&'a str>,
}

impl std::fmt::Display for TypeUser<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)?;
        self.distribution.map_or(Ok(()), |distribution| write!(f, " (ROS 2 {distribution})"))
    }
}

/// Which fields differ between the types of two endpoints. `other_definition` is another definition of the type, such
/// as the installed one. `None` if the definitions are not known.
pub fn changed_fields(
    dir: &DomainDir,
    users: [TypeUser<'_>; 2],
    other_definition: Option<TypeModel>,
) -> Option<String> {
    let known: Vec<TypeModel> =
        users.iter().filter_map(|user| definition_in_note(dir, user.detail)).chain(other_definition).collect();
    let version = |user: TypeUser<'_>| {
        let hash = &user.detail.type_hash;
        let exact = known.iter().find(|model| model.hash() == *hash).cloned();
        exact.or_else(|| known.iter().find_map(|model| model.shorter_version(hash)))
    };
    let [first, second] = users;
    describe_differences([(first.name, &version(first)?), (second.name, &version(second)?)])
}

/// What to do about two definitions of one type.
pub fn advice_on_changed_type([first, second]: [TypeUser<'_>; 2]) -> String {
    let package = first.detail.type_name.split('/').next().unwrap_or_default();
    let build = format!("build both with the same version of {package}");
    if matches!((first.distribution, second.distribution), (Some(one), Some(other)) if one != other) {
        return format!("run both on one distribution, or {build}");
    }
    build
}

fn note_name(endpoint: &Detail) -> String {
    let start: String = endpoint.type_hash.value[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("type{start}")
}

fn definition_in_note(dir: &DomainDir, endpoint: &Detail) -> Option<TypeModel> {
    let text = String::from_utf8(read_note(dir, endpoint.ctx_id, &note_name(endpoint))?).ok()?;
    TypeModel::from_lines(&endpoint.type_name, &text)
}

/// Writes the type definition of an endpoint of this process to a note, and returns the definition.
fn write_own_note(dir: &DomainDir, own: &Detail) -> Option<TypeModel> {
    let find_type = (*FIND_TYPE.lock())?;
    let model = find_type(&own.type_name, &own.type_hash)?;
    let _writing = FIND_TYPE.lock();
    if definition_in_note(dir, own).is_none() {
        // Ignore a failure: the peer's warning then just cannot name the differing field.
        let _ = dir.replace(&ContextFile::Note(&note_name(own)).name(own.ctx_id), model.to_lines().as_bytes());
    }
    Some(model)
}

/// Why an endpoint of this process and a peer with another definition of its type do not match, and what to do.
fn explain_type_mismatch(registry: &Registry, own: &Detail, peer: &Detail) -> String {
    let ends = if matches!(own.kind, Kind::Publisher | Kind::Client) { [own, peer] } else { [peer, own] };
    let distributions = ends.map(|end| registry.graph().distribution_of(end));
    let users = [0, 1].map(|index| TypeUser {
        name: role(ends[index].kind),
        detail: ends[index],
        distribution: distributions[index].as_deref(),
    });
    let fields = changed_fields(registry.dir(), users, write_own_note(registry.dir(), own));
    let hashes = || format!("the type hashes are {} and {}", ends[0].type_hash, ends[1].type_hash);
    format!(
        "{} and {} were built with different definitions of {}: {}; {}",
        users[0],
        users[1],
        own.type_name,
        fields.unwrap_or_else(hashes),
        advice_on_changed_type(users)
    )
}

fn role(kind: Kind) -> &'static str {
    match kind {
        Kind::Publisher => "the publisher",
        Kind::Subscription => "the subscription",
        Kind::Client => "the client",
        Kind::Service => "the server",
        Kind::Node => "the node",
    }
}

/// Logs a warning if a peer on the topic of a node's publisher or subscription has another definition of its type.
/// ROS's incompatible-type event names only the topic, and Humble has no such event.
#[cold]
pub(crate) fn warn_of_changed_type(registry: &Registry, own: SlotId, peer: SlotId) {
    // The explanation allocates and reads files, which a real-time thread must not do in its wait.
    if !registry.graph().have_same_type_name(own, peer) || Scheduling::of_thread() == Scheduling::RealTime {
        return;
    }
    // Programs without type supports, such as the recorder, do not warn.
    if FIND_TYPE.lock().is_none() {
        return;
    }
    let Some(own) = registry.graph().detail(own) else { return };
    let Some(peer) = registry.graph().detail(peer) else { return };
    // Without a hash, nothing is known about the peer's definition.
    if peer.type_hash.is_known() {
        let (topic, why) = (&own.name, explain_type_mismatch(registry, &own, &peer));
        log::warn!("messages on {topic} cannot be delivered: {why}. `shoal why {topic}` names the nodes");
    }
}
