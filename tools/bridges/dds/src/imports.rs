//! Decides which nodes and endpoints on DDS get a proxy in the domain. Start at [`Imports::of`].
//!
//! An endpoint gets one if the rules and quotas allow it, and no Zenoh bridge already *shows* it (has a proxy for it).
//! Both bridges show an endpoint only during a handover, or during a failover, in which DDS replaces a silent Zenoh
//! link. A new endpoint first waits briefly for its participant's announcement, which names the endpoint's ROS node.
//!
//! A `Key` identifies a node or endpoint of another robot in both bridges. `Exports` describes the local domain, and
//! its field `shown` has the keys of the other bridges' proxies.

use crate::announcement::AnnouncedNode;
use crate::discovery::{Graph, is_ros_name};
use crate::entity::{ANNOUNCEMENT_DELAY, Guid, Ignored, ParticipantId};
use crate::exports::Exports;
use crate::failover::Failover;
use crate::keys;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::handover::{self, Key, OVERLAP, site_key};
use shoal_bridge_core::member::{DDS_NODE, Site};
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::view::full_name;
use shoal_client::installed::type_hash;
use shoal_message::idl;
use shoal_rmw::Kind;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The node of the endpoints that belong to no ROS node. ROS uses the same name for them.
const BARE_NODE: &str = "_CREATED_BY_BARE_DDS_APP_";

const TWO_VENDORS: &str =
    "both Fast DDS and Cyclone DDS offer it, and only one of them can read the requests. Rename one of the services";

/// Identifies the proxy of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct NodeKey {
    pub(crate) participant: ParticipantId,
    /// In the domain.
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Counts the earlier nodes of the participant with the same name.
    duplicate: usize,
    /// The proxy counts as a local node, so that other bridges forward it.
    pub(crate) is_forwarded: bool,
}

/// An endpoint on DDS that crosses, with its name and its type hash in the domain.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Import {
    pub(crate) node: NodeKey,
    pub(crate) endpoint: Endpoint,
    /// A bridge of this domain passes the endpoint's messages on.
    pub(crate) is_forwarded: bool,
    /// `None`: the endpoint is not behind another robot's DDS bridge.
    pub(crate) key: Option<Key>,
}

/// One decision on the whole DDS graph. `nodes` and `endpoints` get proxies.
#[derive(Default)]
pub(crate) struct Imports {
    pub(crate) nodes: HashSet<NodeKey>,
    pub(crate) endpoints: HashMap<Guid, Import>,
    pub(crate) refused: Vec<Refusal>,
    /// The writers that do not cross, by the names that their topics have in the domain.
    pub(crate) ignored: HashMap<String, HashMap<Guid, Ignored>>,
    /// The participants that are DDS bridges, with their sites.
    pub(crate) bridges: HashMap<ParticipantId, Site>,
    /// The endpoints that only a Zenoh bridge shows.
    pub(crate) left_to_zenoh: HashMap<Guid, Key>,
    /// The publishers that both bridges show.
    pub(crate) in_both: HashMap<Guid, Key>,
    /// The endpoints in a handover to a Zenoh bridge, and when it ends.
    pub(crate) handovers: HashMap<Guid, Time>,
    /// The endpoints whose nodes are not announced, and since when.
    pub(crate) unannounced: HashMap<Guid, Time>,
    /// The subscriptions that get messages without a proxy, with their names in the domain. They wait for their nodes,
    /// or are left to a Zenoh link that is silent.
    pub(crate) expected_readers: HashMap<Guid, Endpoint>,
    /// The participants whose publishers have no type hash, and were given that of the local endpoints.
    pub(crate) unchecked: HashSet<ParticipantId>,
    pub(crate) excesses: HashSet<(ParticipantId, Excess)>,
    /// How many nodes and endpoints each participant has in the domain.
    counts: HashMap<ParticipantId, usize>,
}

/// The participants that are DDS bridges. On DDS, a bridge's node is named `<DDS_NODE>_<site in hexadecimal>`.
pub(crate) fn bridges(graph: &Graph) -> HashMap<ParticipantId, Site> {
    let site =
        |node: &AnnouncedNode| Site::from_str_radix(node.name.strip_prefix(DDS_NODE)?.strip_prefix('_')?, 16).ok();
    let sites = graph
        .announcements
        .iter()
        .filter_map(|(id, announcement)| Some((*id, announcement.as_ref()?.nodes.iter().find_map(site)?)));
    sites.collect()
}

/// The inputs of one decision.
pub(crate) struct Inputs<'a> {
    pub(crate) now: Time,
    pub(crate) options: &'a Options,
    pub(crate) site: Site,
    pub(crate) graph: &'a Graph,
    pub(crate) exports: &'a Exports,
    pub(crate) failover: &'a Failover,
    /// The previous decision.
    pub(crate) before: &'a Imports,
}

/// A node's key, or the rule that keeps the node out.
type NodeVerdict = Result<NodeKey, Refusal>;

impl Imports {
    pub(crate) fn of(inputs: &Inputs<'_>) -> Self {
        let Inputs { options, site, graph, exports, before, .. } = *inputs;
        let bridges = bridges(graph);
        let mut imports = Self { bridges: bridges.clone(), ..Self::default() };
        let is_own = |participant: &ParticipantId| bridges.get(participant) == Some(&site);
        // Another bridge's nodes are never forwarded, so that no set of bridges can make a loop.
        let admit = |participant, namespace: &str, name: &str, duplicate| -> NodeVerdict {
            let (namespace, name) = (options.view.admit_node(namespace, name)?, name.to_owned());
            let is_forwarded = options.dds.forward && !bridges.contains_key(&participant);
            Ok(NodeKey { participant, namespace, name, duplicate, is_forwarded })
        };

        // Apply the rules to the announced nodes. `owners` maps each endpoint to the index of its node in `nodes`.
        // `is_shown_bare`: the node gets a proxy even if none of its endpoints crosses.
        let (mut nodes, mut owners) = (Vec::new(), HashMap::new());
        for (id, announcement) in graph.announcements.iter().filter(|(id, _)| !is_own(id)) {
            let mut duplicates = HashMap::new();
            for node in announcement.iter().flat_map(|it| &it.nodes).filter(|node| has_valid_name(node)) {
                let duplicate =
                    *duplicates.entry((&node.namespace, &node.name)).and_modify(|count| *count += 1).or_insert(0);
                owners.extend(node.endpoints.iter().map(|guid| (*guid, nodes.len())));
                let is_shown_bare = options.view.shows_bare_node(&node.namespace);
                nodes.push((admit(*id, &node.namespace, &node.name, duplicate), is_shown_bare));
            }
        }

        // Decide on the endpoints. Those that already cross come first, so that a quota refuses the new ones.
        let (known, new): (Vec<_>, Vec<_>) =
            graph.endpoints.iter().partition(|(guid, _)| before.endpoints.contains_key(guid));
        for (guid, endpoint) in known.into_iter().chain(new) {
            let participant = guid.participant();
            // An endpoint disappears from the announcement shortly before it is deleted. It keeps its node meanwhile.
            let earlier = || before.endpoints.get(guid).map(|import| Ok(import.node.clone()));
            let announced = owners.get(guid).map(|index| nodes[*index].0.clone());
            let ignored = match announced.or_else(earlier) {
                _ if is_own(&participant) => Some(Ignored::Refused),
                Some(node) => imports.add(*guid, endpoint, node, inputs),
                None if imports.waits_for_announcement(*guid, inputs) => {
                    imports.expect_reader(*guid, endpoint, inputs);
                    continue;
                }
                None => imports.add(*guid, endpoint, admit(participant, "/", BARE_NODE, 0), inputs),
            };
            let topic = options.view.to_domain(endpoint.kind, &endpoint.name);
            if let (Some(why), Kind::Publisher, Some(topic)) = (ignored, endpoint.kind, topic) {
                imports.ignored.entry(topic).or_default().insert(*guid, why);
            }
        }

        // Add the nodes without a crossing endpoint, except those that a Zenoh bridge shows and those of DDS bridges.
        for (node, is_shown_bare) in nodes {
            match node {
                Ok(node) if imports.key(&node, Kind::Node, "").is_some_and(|key| exports.shown.contains(&key)) => {}
                Ok(node) if is_shown_bare && !node.name.starts_with(DDS_NODE) => {
                    imports.add_node(node, inputs);
                }
                Ok(_) => {}
                Err(refusal) => imports.refused.push(refusal),
            }
        }
        imports
    }

    fn waits_for_announcement(&mut self, guid: Guid, Inputs { now, graph, before, .. }: &Inputs<'_>) -> bool {
        if !graph.announcements.contains_key(&guid.participant()) {
            return false;
        }
        let since = before.unannounced.get(&guid).copied().unwrap_or(*now);
        self.unannounced.insert(guid, since);
        *now - since < ANNOUNCEMENT_DELAY
    }

    /// DDS sends to a new reader at once. So the bridge forwards to the reader even before it has a node and a proxy.
    fn expect_reader(&mut self, guid: Guid, remote: &Endpoint, inputs: &Inputs<'_>) {
        let has_room = self.expected_readers.len() < inputs.options.link.quotas.entities;
        if remote.kind != Kind::Subscription || !has_room || self.bridges.contains_key(&guid.participant()) {
            return;
        }
        if let Ok(Some(name)) = inputs.options.view.admit_endpoint(remote.kind, &remote.name, "") {
            self.expected_readers.insert(guid, with_hash(guid, Endpoint { name, ..remote.clone() }, inputs));
        }
    }

    /// `None`: the node's participant is not a DDS bridge.
    fn key(&self, node: &NodeKey, kind: Kind, name: &str) -> Option<Key> {
        Some(handover::key(*self.bridges.get(&node.participant)?, kind, &full_name(&node.namespace, &node.name), name))
    }

    /// Starts or continues the handover of an endpoint. Returns false once it has lasted for the [`OVERLAP`].
    fn waits_for_zenoh(&mut self, guid: Guid, Inputs { now, before, .. }: &Inputs<'_>) -> bool {
        let end = before.handovers.get(&guid).copied().unwrap_or(*now + OVERLAP);
        self.handovers.insert(guid, end);
        *now < end
    }

    /// Decides on an endpoint that a Zenoh bridge shows. `None`: this bridge shows it too (failover or handover).
    fn leave_to_zenoh(&mut self, guid: Guid, key: Key, endpoint: Endpoint, inputs: &Inputs<'_>) -> Option<Ignored> {
        let Inputs { exports, failover, before, .. } = *inputs;
        // Two bridges can carry one topic, because the source timestamps reveal duplicates. Both carry a writer that
        // Zenoh fails to deliver (`is_needed`), and briefly an endpoint that already has a proxy (`may_overlap`).
        let is_topic = matches!(endpoint.kind, Kind::Publisher | Kind::Subscription);
        let may_fail_over = endpoint.kind == Kind::Publisher && !exports.lossless.contains(&key);
        let is_needed = may_fail_over && failover.writers.contains(&guid);
        let may_overlap = is_topic && before.endpoints.contains_key(&guid);
        if is_needed || (may_overlap && self.waits_for_zenoh(guid, inputs)) {
            if may_fail_over {
                self.in_both.insert(guid, key);
            }
            return None;
        }
        let is_silent = self.bridges.get(&guid.participant()).is_some_and(|site| failover.silent_sites.contains(site));
        if endpoint.kind == Kind::Subscription && is_silent {
            self.expected_readers.insert(guid, with_hash(guid, endpoint, inputs));
        }
        self.left_to_zenoh.insert(guid, key);
        Some(Ignored::LeftToZenoh(may_fail_over.then_some(key)))
    }

    /// Adds an endpoint if it crosses. Returns why it is ignored, or `None` if it was added or still waits for Zenoh.
    fn add(&mut self, guid: Guid, remote: &Endpoint, node: NodeVerdict, inputs: &Inputs<'_>) -> Option<Ignored> {
        let Inputs { options, exports, before, .. } = *inputs;
        let admitted = node.and_then(|node| {
            let name =
                options.view.admit_endpoint(remote.kind, &remote.name, &full_name(&node.namespace, &node.name))?;
            Ok(name.map(|name| (node, name)))
        });
        let (node, name) = match admitted {
            Ok(Some(admitted)) => admitted,
            Ok(None) => return Some(Ignored::Refused),
            Err(refusal) => {
                self.refused.push(refusal);
                return Some(Ignored::Refused);
            }
        };
        if node.namespace.len() + node.name.len() + name.len() + remote.type_name.len() > options.link.quotas.name {
            self.excesses.insert((node.participant, Excess::Name));
            return Some(Ignored::Refused);
        }
        let key = self.key(&node, remote.kind, &name);
        let was_shown = before.endpoints.contains_key(&guid);
        if let Some(key) = key.filter(|key| exports.shown.contains(key)) {
            let ignored = self.leave_to_zenoh(guid, key, Endpoint { name: name.clone(), ..remote.clone() }, inputs);
            if ignored.is_some() {
                return ignored;
            }
        } else if !was_shown && !before.left_to_zenoh.contains_key(&guid) {
            // If Zenoh reaches the same site, wait: it may only be slower to announce this new endpoint.
            let site = self.bridges.get(&node.participant);
            if site.is_some_and(|site| exports.shown.contains(&site_key(*site))) && self.waits_for_zenoh(guid, inputs) {
                return None;
            }
        }
        let endpoint = with_hash(guid, Endpoint { name, ..remote.clone() }, inputs);
        if remote.kind == Kind::Publisher && endpoint.type_hash != remote.type_hash {
            self.unchecked.insert(node.participant);
        }
        let is_forwarded = node.is_forwarded || (exports.has_forwarder && remote.kind == Kind::Publisher);
        let crosses = self.add_node(node.clone(), inputs) && self.count(node.participant, inputs);
        if !crosses {
            return Some(Ignored::Refused);
        }
        self.endpoints.insert(guid, Import { node, endpoint, is_forwarded, key });
        None
    }

    /// Returns false if the node is new and exceeds a quota.
    fn add_node(&mut self, node: NodeKey, inputs: &Inputs<'_>) -> bool {
        self.nodes.contains(&node) || (self.count(node.participant, inputs) && self.nodes.insert(node))
    }

    /// Counts one more entity of a participant. Returns false if that would exceed a quota.
    fn count(&mut self, participant: ParticipantId, inputs: &Inputs<'_>) -> bool {
        let total = self.nodes.len() + self.endpoints.len();
        let count = self.counts.entry(participant).or_default();
        let fits = *count < inputs.options.link.quotas.entities && total < inputs.exports.slots;
        if fits {
            *count += 1;
        } else {
            self.excesses.insert((participant, Excess::Entities));
        }
        fits
    }

    /// A node that this bridge forwards, and that another robot's DDS bridge shows too.
    pub(crate) fn forwarded_twice(&self, exports: &Exports) -> Option<String> {
        let behind_bridges = self.nodes.iter().filter(|node| self.bridges.contains_key(&node.participant));
        behind_bridges
            .map(|node| full_name(&node.namespace, &node.name))
            .find(|it| exports.forwarded_nodes.contains(it))
    }

    /// The topics and services that appear in the domain but do not work, each with the reason.
    pub(crate) fn troubles(&self) -> BTreeMap<&str, &'static str> {
        let (mut troubles, mut vendors) = (BTreeMap::new(), HashMap::new());
        for (guid, Import { endpoint, .. }) in &self.endpoints {
            let (name, is_cyclone) = (&*endpoint.name, guid.participant().is_cyclone());
            if let Some(trouble) = keys::trouble(guid, endpoint) {
                troubles.insert(name, trouble);
            } else if endpoint.kind == Kind::Service && *vendors.entry(name).or_insert(is_cyclone) != is_cyclone {
                troubles.insert(name, TWO_VENDORS);
            }
        }
        troubles
    }

    /// The node for the last messages or requests of an endpoint that has left before it got a proxy. `None`: another
    /// bridge has passed them on.
    pub(crate) fn fallback_node(
        &self,
        participant: ParticipantId,
        sender: &Endpoint,
        exports: &Exports,
    ) -> Option<NodeKey> {
        let key = self.bridges.get(&participant).map(|site| handover::key(*site, sender.kind, "", &sender.name));
        if key.is_some_and(|key| exports.shown.contains(&key)) {
            return None;
        }
        Some(NodeKey { participant, namespace: "/".into(), name: BARE_NODE.into(), duplicate: 0, is_forwarded: false })
    }

    /// The keys of the endpoints of other robots that this bridge shows, or could take over.
    pub(crate) fn keys_behind(&self, is_reachable: impl Fn(ParticipantId) -> bool) -> BTreeSet<Key> {
        let reachable: HashSet<_> = self.bridges.keys().copied().filter(|bridge| is_reachable(*bridge)).collect();
        let shown = self.endpoints.iter().filter_map(|(guid, import)| Some((guid, import.key.as_ref()?)));
        let all = shown.chain(&self.left_to_zenoh);
        all.filter(|(guid, _)| reachable.contains(&guid.participant())).map(|(_, key)| *key).collect()
    }
}

/// The domain matches by the hash, so an endpoint without one gets the hash that the local endpoints use. A service or
/// client never has one on DDS. Until a local endpoint appears, it gets the hash of the installed package.
fn with_hash(guid: Guid, mut endpoint: Endpoint, Inputs { exports, before, .. }: &Inputs<'_>) -> Endpoint {
    if !endpoint.type_hash.is_known() {
        let local = exports.hashes.get(&endpoint.name, &endpoint.type_name);
        let earlier = before.endpoints.get(&guid).map(|import| import.endpoint.type_hash);
        let is_call = matches!(endpoint.kind, Kind::Service | Kind::Client);
        let installed = || is_call.then(|| type_hash(&idl::prefixes(), &endpoint.type_name)).flatten();
        endpoint.type_hash = local.or(earlier).or_else(installed).unwrap_or_default();
    }
    endpoint
}

fn has_valid_name(AnnouncedNode { namespace, name, .. }: &AnnouncedNode) -> bool {
    !name.contains('/') && !namespace.is_empty() && is_ros_name(&full_name(namespace, name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::endpoint;
    use shoal_rmw::Qos;

    /// Each endpoint is given by its kind, and the second and the last byte of its GUID.
    fn troubles(endpoints: &[(Kind, u8, u8)]) -> Vec<&'static str> {
        let mut imports = Imports::default();
        for &(kind, vendor, entity_kind) in endpoints {
            let participant = ParticipantId([1, vendor, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
            let endpoint = endpoint(kind, Qos::DEFAULT);
            let node = imports.fallback_node(participant, &endpoint, &Exports::default()).expect("a node");
            let import = Import { node, endpoint, is_forwarded: false, key: None };
            imports.endpoints.insert(participant.guid([0, 0, 1, entity_kind]), import);
        }
        imports.troubles().into_values().collect()
    }

    #[test]
    fn a_keyed_topic_and_a_service_of_two_vendors_are_reported() {
        assert!(troubles(&[(Kind::Publisher, 0x0f, 3), (Kind::Subscription, 0x10, 4)]).is_empty());
        // A bridge with keys has no trouble with a type that it has not shown on DDS.
        let keyed = troubles(&[(Kind::Publisher, 0x0f, 2)]);
        assert_eq!(keyed.iter().any(|trouble| trouble.contains("has a key on DDS")), !crate::fast_dds::supports_keys());
        assert_eq!(troubles(&[(Kind::Service, 0x0f, 4), (Kind::Service, 0x10, 4)]), [TWO_VENDORS]);
    }
}
