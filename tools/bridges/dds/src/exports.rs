//! Decides which nodes and endpoints of the domain get a mirror on DDS. The same pass over the graph finds the proxies
//! of other bridges, which the DDS bridge must not duplicate.

use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::handover::{Key, proxy_keys};
use shoal_bridge_core::local::graph::{TypeHashes, is_bridge_node, slots_for_proxies};
use shoal_bridge_core::member::Site;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rules::Refusal;
use shoal_rmw::tools::{is_lossless, remote_identity};
use shoal_rmw::{Detail, Gid, Kind};
use std::collections::{BTreeSet, HashSet};

/// The history depth of the mirrors of services and clients, which has to hold a burst of calls on a link that loses
/// packets. DDS does not announce a depth, and frees a request or response when it is acknowledged.
pub(crate) const CALL_DEPTH: u32 = 1000;

/// A local node or endpoint that *crosses* the bridge: it gets a mirror on DDS.
#[derive(Clone)]
pub(crate) enum Export {
    /// With its namespace on DDS.
    Node { namespace: String, name: String },
    /// `name` is the name in the domain, and `endpoint` has the name on DDS.
    Endpoint { node: Gid, name: String, endpoint: Endpoint },
}

impl Export {
    /// The name of a node, or the name that an endpoint has in the domain.
    pub(crate) fn name(&self) -> &str {
        let (Self::Node { name, .. } | Self::Endpoint { name, .. }) = self;
        name
    }

    pub(crate) fn is_of(&self, kind: Kind) -> bool {
        matches!(self, Self::Endpoint { endpoint, .. } if endpoint.kind == kind)
    }
}

/// What the bridge needs to know about the domain.
#[derive(Default)]
pub(crate) struct Exports {
    /// Nodes come before their endpoints.
    pub(crate) wanted: Vec<(Gid, Export)>,
    pub(crate) refused: Vec<Refusal>,
    /// The publishers that do not cross.
    pub(crate) hidden: HashSet<Gid>,
    /// The hashes that the crossing endpoints use.
    pub(crate) hashes: TypeHashes,
    /// How many slots of the registry the proxies may use.
    pub(crate) slots: usize,
    /// The keys of the other bridges' proxies. Empty unless another robot's DDS bridge is in reach.
    pub(crate) shown: HashSet<Key>,
    /// The part of `shown` with lossless QoS. The messages of those endpoints must come from only one bridge.
    pub(crate) lossless: HashSet<Key>,
    /// The full names of the other bridges' proxy nodes that this bridge mirrors on DDS, because of `--forward`.
    pub(crate) forwarded_nodes: HashSet<String>,
    /// Another bridge of the domain has `--forward`.
    pub(crate) has_forwarder: bool,
    /// The topics and services that keep their names in spite of a namespace.
    pub(crate) not_namespaced: BTreeSet<String>,
}

impl Exports {
    /// `dds_sites` are the sites that have a DDS bridge of their own. `own_context` is the context of this bridge.
    pub(crate) fn of(entries: &[Detail], options: &Options, own_context: u64, dds_sites: &HashSet<Site>) -> Self {
        let (view, mut exports) = (&options.view, Self::default());
        let others = entries.iter().filter(|entry| entry.ctx_id != own_context);
        if !dds_sites.is_empty() {
            exports.shown = proxy_keys(others.clone());
            exports.lossless = proxy_keys(others.clone().filter(|it| it.kind == Kind::Node || is_lossless(&it.qos)));
        }
        exports.slots = slots_for_proxies(entries, own_context);
        // Proxies are exported only with `--forward`, and only if their site is not on DDS itself.
        let is_forwarded = |identity| options.dds.forward && !dds_sites.contains(&identity);
        let candidates =
            others.filter(|entry| !is_bridge_node(entry) && remote_identity(entry).is_none_or(is_forwarded));
        // All publishers start as hidden. `outwards` applies the user's rules, and the loop removes those that pass.
        exports.hidden = entries.iter().filter(|entry| entry.kind == Kind::Publisher).map(|entry| entry.gid).collect();
        let bridges: HashSet<u64> = entries.iter().filter(|it| is_bridge_node(it)).map(|it| it.ctx_id).collect();
        for (entry, node) in view.outwards(candidates, &mut exports.refused) {
            let Detail { kind, name, type_name, type_hash, mut qos, gid, .. } = entry.clone();
            if kind == Kind::Node {
                if bridges.contains(&entry.ctx_id) {
                    exports.forwarded_nodes.insert(entry.full_name());
                }
                let namespace = view.namespace.to_network(entry.namespace());
                exports.wanted.push((gid, Export::Node { namespace, name }));
                continue;
            }
            if matches!(kind, Kind::Service | Kind::Client) {
                qos.depth = qos.depth.max(CALL_DEPTH);
            } else if kind == Kind::Publisher {
                // The proxy of another DDS bridge keeps no history, but a DDS writer needs a depth.
                qos.depth = qos.depth.max(1);
            }
            let endpoint = Endpoint { kind, name: view.to_network(kind, &name), type_name, type_hash, qos };
            if view.namespace.as_str().is_some() && endpoint.name == name {
                exports.not_namespaced.insert(name.clone());
            }
            exports.hashes.record(entry);
            exports.hidden.remove(&gid);
            exports.wanted.push((gid, Export::Endpoint { node: node.gid, name, endpoint }));
        }
        exports
    }
}
