//! Explains why two endpoints do not match although their types have the same name: which ROS 2 distributions they run
//! on, and which fields differ.
//!
//! The registry has only the hash of a type. So a process that finds such a peer first writes its own definition to a
//! [note](crate::domain::notes), and then reads the peer's note. If both ends do this, at least one finds the other's
//! note, and `shoal why` finds both. Endpoints that match write nothing.

use shoal_message::{describe_differences, TypeHash, TypeModel};
use shoal_registry::{set_distribution, Detail, Kind, Registry, SlotId};
use shoal_shm::lock::ForkSafe;
use shoal_shm::segment::DomainDir;
use shoal_shm::wait::Scheduling;

use crate::domain::notes::file::{file, read_note};

/// Finds the definition of a type that this process uses, by its name and hash.
pub type FindType = fn(&str, &TypeHash) -> Option<TypeModel>;

/// The lock also keeps two threads from writing the same note.
static FIND_TYPE: ForkSafe<Option<FindType>> = ForkSafe::new(None);

/// Names the ROS 2 distribution of this process, and the function that finds its types. Call it before the first context
/// is created. Programs without type supports, such as the recorder, do not call it.
pub fn describe_process(distribution: &'static str, find_type: FindType) {
    set_distribution(distribution);
    *FIND_TYPE.lock() = Some(find_type);
}

/// One of two endpoints whose types have the same name and different hashes.
#[derive(Clone, Copy)]
pub struct TypeUser<'a> {
    /// What to call the endpoint.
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

/// Which fields differ between the types of two endpoints. `at_hand` is another definition of the type, such as the
/// installed one. `None` if the definitions are not known.
pub fn changed_fields(dir: &DomainDir, users: [TypeUser<'_>; 2], at_hand: Option<TypeModel>) -> Option<String> {
    let known: Vec<TypeModel> = users.iter().filter_map(|user| noted(dir, user.detail)).chain(at_hand).collect();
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

/// The definition in the note of an endpoint's context.
fn noted(dir: &DomainDir, endpoint: &Detail) -> Option<TypeModel> {
    let text = String::from_utf8(read_note(dir, endpoint.ctx_id, &note_name(endpoint))?).ok()?;
    TypeModel::from_lines(&endpoint.type_name, &text)
}

/// Writes the note for an endpoint of this process, and returns the definition.
fn show_own(dir: &DomainDir, own: &Detail) -> Option<TypeModel> {
    let find_type = (*FIND_TYPE.lock())?;
    let model = find_type(&own.type_name, &own.type_hash)?;
    let _writing = FIND_TYPE.lock();
    if noted(dir, own).is_none() {
        // Without the note, peers only cannot name the field.
        let _ = dir.replace(&file(own.ctx_id, &note_name(own)), model.to_lines().as_bytes());
    }
    Some(model)
}

/// Why an endpoint of this process and a peer with another definition of its type do not match, and what to do.
pub(crate) fn explain(registry: &Registry, own: &Detail, peer: &Detail) -> String {
    let ends = if matches!(own.kind, Kind::Publisher | Kind::Client) { [own, peer] } else { [peer, own] };
    let distributions = ends.map(|end| registry.graph().distribution_of(end));
    let users = [0, 1].map(|index| TypeUser {
        name: role(ends[index].kind),
        detail: ends[index],
        distribution: distributions[index].as_deref(),
    });
    let fields = changed_fields(registry.dir(), users, show_own(registry.dir(), own));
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

/// Logs a warning if a peer on the topic of a node's publisher or subscription has another definition of its type. The
/// event of ROS for incompatible types names only the topic, and Humble has no such event.
#[cold]
pub(crate) fn warn_of_changed_type(registry: &Registry, own: SlotId, peer: SlotId) {
    // The explanation allocates and reads files, which a real-time thread must not do in its wait.
    if !registry.graph().have_same_type_name(own, peer) || Scheduling::of_thread() == Scheduling::RealTime {
        return;
    }
    if FIND_TYPE.lock().is_none() {
        return;
    }
    let Some(own) = registry.graph().detail(own) else { return };
    let Some(peer) = registry.graph().detail(peer) else { return };
    // Without a hash, nothing is known about the peer's definition.
    if peer.type_hash.is_known() {
        let (topic, why) = (&own.name, explain(registry, &own, &peer));
        log::warn!("messages on {topic} cannot be delivered: {why}. `shoal why {topic}` names the nodes");
    }
}
