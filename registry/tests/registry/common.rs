//! What these tests share: a root directory for each test, and short ways to fill and read a registry.

use shoal_registry::{Detail, JoinOptions, Kind, Qos, Registration, Registry, SlotId, TopicHash, TypeHash};
use shoal_shm::segment::Access;
use shoal_test_support::TempDir;
use std::path::Path;
use std::sync::Arc;

pub use shoal_test_support::watchdog;

pub const DOMAIN: &str = "42";

/// A directory for domains.
pub struct Root(TempDir);

impl Root {
    pub fn new() -> Root {
        Root(TempDir::in_shared_memory())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn join(&self) -> Arc<Registry> {
        Registry::join(&options(&self.0)).expect("join")
    }
}

pub fn options(root: &Path) -> JoinOptions {
    JoinOptions {
        root: root.to_owned(),
        access: Access::Owner,
        domain: DOMAIN.into(),
        enclave: "/test".into(),
        scope: Default::default(),
    }
}

pub fn registration(kind: Kind, name: &str, endpoint: u32) -> Registration<'_> {
    Registration {
        kind,
        name,
        type_name: if kind == Kind::Node { "/ns" } else { "std_msgs/msg/String" },
        node: None,
        type_hash: TypeHash { version: 1, value: [7; 32] },
        qos: Qos::default(),
        endpoint,
        flags: 0,
        site: 0,
    }
}

/// Claims a slot and publishes it.
pub fn enter(r: &Registry, kind: Kind, name: &str, endpoint: u32) -> SlotId {
    let slot = r.slots().claim(&registration(kind, name, endpoint)).expect("claim");
    r.slots().publish(slot);
    slot
}

pub fn names(details: &[Detail]) -> Vec<(Kind, &str)> {
    let mut names: Vec<_> = details.iter().map(|d| (d.kind, d.name.as_str())).collect();
    names.sort_by_key(|&(k, n)| (k as u8, n));
    names
}

pub fn files(r: &Registry) -> Vec<String> {
    let mut names = r.dir().names().expect("names");
    names.sort();
    names
}

pub fn key(name: &str) -> u64 {
    shoal_registry::match_key(name, "std_msgs/msg/String", &TypeHash { version: 1, value: [7; 32] })
}

/// The slots that a search finds on a topic, with their states. It finds CLOSED slots too.
pub fn found(r: &Registry, kind: Kind, name: &str) -> Vec<(SlotId, shoal_registry::SlotState)> {
    let mut out = Vec::new();
    r.graph().for_each_matching(kind, TopicHash::of(name), key(name), &mut |f| out.push((f.slot, f.state)));
    out
}
