//! Decides which nodes and endpoints on DDS get a stand-in in the domain.

use crate::announcement::AnnouncedNode;
use crate::discovery::{is_ros_name, Graph};
use crate::entity::{Guid, ParticipantId, ANNOUNCEMENT_DELAY};
use crate::exports::{Exports, SITE_BITS};
use crate::keys;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::member::Site;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::view::full_name;
use shoal_rmw::Kind;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The name of a DDS bridge's own node. On DDS the bridge's site follows, in hexadecimal.
pub(crate) const DDS_NODE: &str = "_shoal_bridge_dds";

/// The node of the endpoints that belong to no ROS node. ROS uses the same name for them.
const BARE_NODE: &str = "_CREATED_BY_BARE_DDS_APP_";

const TWO_VENDORS: &str =
    "both Fast DDS and Cyclone DDS offer it, and only one of them can read the requests. Rename one of the services";

/// Identifies the stand-in of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct NodeKey {
    pub(crate) participant: ParticipantId,
    /// In the domain.
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Counts the earlier nodes of the participant with the same name.
    twin: usize,
    /// The stand-in counts as a local node, so that other bridges forward it.
    pub(crate) is_forwarded: bool,
}

/// An endpoint on DDS that crosses, with its name and its type hash in the domain.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Import {
    pub(crate) node: NodeKey,
    pub(crate) endpoint: Endpoint,
}

#[derive(Default)]
pub(crate) struct Imports {
    pub(crate) nodes: HashSet<NodeKey>,
    pub(crate) endpoints: HashMap<Guid, Import>,
    pub(crate) refused: Vec<Refusal>,
    /// The writers that do not cross, by the names that their topics have in the domain.
    pub(crate) ignored: HashMap<String, HashSet<Guid>>,
    /// The participants that another bridge shows.
    pub(crate) left_to_others: HashSet<ParticipantId>,
    /// The endpoints whose nodes are not announced, and since when.
    pub(crate) unannounced: HashMap<Guid, Time>,
    pub(crate) excesses: HashSet<(ParticipantId, Excess)>,
    /// How many nodes and endpoints each participant has in the domain.
    counts: HashMap<ParticipantId, usize>,
}

/// The participants that are DDS bridges, with their sites.
pub(crate) fn bridges(graph: &Graph) -> HashMap<ParticipantId, Site> {
    let site =
        |node: &AnnouncedNode| Site::from_str_radix(node.name.strip_prefix(DDS_NODE)?.strip_prefix('_')?, 16).ok();
    let sites =
        graph.announcements.iter().filter_map(|(id, said)| Some((*id, said.as_ref()?.nodes.iter().find_map(site)?)));
    sites.map(|(id, site)| (id, site & SITE_BITS)).collect()
}

/// The inputs of one decision.
pub(crate) struct Situation<'a> {
    pub(crate) now: Time,
    pub(crate) options: &'a Options,
    pub(crate) site: Site,
    pub(crate) graph: &'a Graph,
    pub(crate) exports: &'a Exports,
    /// The previous decision.
    pub(crate) before: &'a Imports,
}

/// A node's key, or the rule that keeps the node out.
type NodeVerdict = Result<NodeKey, Refusal>;

impl Imports {
    pub(crate) fn of(situation: &Situation<'_>) -> Self {
        let Situation { options, site, graph, exports, before, .. } = *situation;
        let (bridges, mut imports) = (bridges(graph), Self::default());
        // A robot that a Zenoh bridge reaches would otherwise appear twice. The DDS bridges of both robots give way.
        let is_shown = |other: &Site| exports.shown_sites.contains(other) || *other == site & SITE_BITS;
        imports.left_to_others = bridges.iter().filter(|(_, site)| is_shown(site)).map(|(id, _)| *id).collect();
        // Another bridge's nodes are never forwarded, so that no set of bridges can make a loop.
        let admit = |participant, namespace: &str, name: &str, twin| -> NodeVerdict {
            let (namespace, name) = (options.view.admit_node(namespace, name)?, name.to_owned());
            let is_forwarded = options.dds.forward && !bridges.contains_key(&participant);
            Ok(NodeKey { participant, namespace, name, twin, is_forwarded })
        };
        let (mut nodes, mut owners) = (Vec::new(), HashMap::new());
        for (id, announcement) in graph.announcements.iter().filter(|(id, _)| !imports.left_to_others.contains(id)) {
            let mut twins = HashMap::new();
            for node in announcement.iter().flat_map(|it| &it.nodes).filter(|node| has_valid_name(node)) {
                let twin = *twins.entry((&node.namespace, &node.name)).and_modify(|count| *count += 1).or_insert(0);
                owners.extend(node.endpoints.iter().map(|guid| (*guid, nodes.len())));
                nodes.push(admit(*id, &node.namespace, &node.name, twin));
            }
        }
        // Endpoints that already cross come first, so that a quota refuses the new ones.
        let (known, new): (Vec<_>, Vec<_>) =
            graph.endpoints.iter().partition(|(guid, _)| before.endpoints.contains_key(guid));
        for (guid, endpoint) in known.into_iter().chain(new) {
            let participant = guid.participant();
            // A participant takes an endpoint out of its announcement before it deletes the endpoint.
            let earlier = || before.endpoints.get(guid).map(|import| Ok(import.node.clone()));
            let node = match owners.get(guid).map(|index| nodes[*index].clone()).or_else(earlier) {
                _ if imports.left_to_others.contains(&participant) => None,
                Some(node) => Some(node),
                None if imports.waits_for_announcement(*guid, situation) => continue,
                None => Some(admit(participant, "/", BARE_NODE, 0)),
            };
            let crosses = node.is_some_and(|node| imports.add_endpoint(*guid, endpoint, node, situation));
            if let (false, Kind::Publisher, Some(topic)) =
                (crosses, endpoint.kind, options.view.to_domain(endpoint.kind, &endpoint.name))
            {
                imports.ignored.entry(topic).or_default().insert(*guid);
            }
        }
        for node in nodes {
            match node {
                Ok(node) if options.view.rules.show_bare_nodes() && !node.name.starts_with(DDS_NODE) => {
                    imports.add_node(node, situation);
                }
                Ok(_) => {}
                Err(refusal) => imports.refused.push(refusal),
            }
        }
        imports
    }

    fn waits_for_announcement(&mut self, guid: Guid, Situation { now, graph, before, .. }: &Situation<'_>) -> bool {
        if !graph.announcements.contains_key(&guid.participant()) {
            return false;
        }
        let since = before.unannounced.get(&guid).copied().unwrap_or(*now);
        self.unannounced.insert(guid, since);
        *now - since < ANNOUNCEMENT_DELAY
    }

    /// Returns whether the endpoint crosses.
    fn add_endpoint(&mut self, guid: Guid, remote: &Endpoint, node: NodeVerdict, situation: &Situation<'_>) -> bool {
        let Situation { options, exports, before, .. } = *situation;
        let admitted = node.and_then(|node| {
            let name =
                options.view.admit_endpoint(remote.kind, &remote.name, &full_name(&node.namespace, &node.name))?;
            Ok(name.map(|name| (node, name)))
        });
        let Ok(Some((node, name))) = admitted.map_err(|refusal| self.refused.push(refusal)) else { return false };
        if node.namespace.len() + node.name.len() + name.len() + remote.type_name.len() > options.link.quotas.name {
            self.excesses.insert((node.participant, Excess::Name));
            return false;
        }
        let mut endpoint = Endpoint { name, ..remote.clone() };
        if !endpoint.type_hash.is_known() {
            // The domain matches by the hash, so an endpoint without one gets the hash that the local endpoints use.
            let local = exports.hashes.get(&endpoint.name, &endpoint.type_name);
            let earlier = before.endpoints.get(&guid).map(|import| import.endpoint.type_hash);
            endpoint.type_hash = local.or(earlier).unwrap_or_default();
        }
        let crosses = self.add_node(node.clone(), situation) && self.count(node.participant, situation);
        self.endpoints.extend(crosses.then_some((guid, Import { node, endpoint })));
        crosses
    }

    fn add_node(&mut self, node: NodeKey, situation: &Situation<'_>) -> bool {
        self.nodes.contains(&node) || self.count(node.participant, situation) && self.nodes.insert(node)
    }

    /// Counts one more entity of a participant. Returns false if that would exceed a quota.
    fn count(&mut self, participant: ParticipantId, situation: &Situation<'_>) -> bool {
        let (total, count) = (self.nodes.len() + self.endpoints.len(), self.counts.entry(participant).or_default());
        let fits = *count < situation.options.link.quotas.entities && total < situation.exports.slots;
        *count += usize::from(fits);
        self.excesses.extend((!fits).then_some((participant, Excess::Entities)));
        fits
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

    /// The node for the last messages or requests of an endpoint that has left before the bridge saw it. `None`: another bridge
    /// passes them on.
    pub(crate) fn fallback_node(&self, participant: ParticipantId) -> Option<NodeKey> {
        let (namespace, name) = ("/".into(), BARE_NODE.into());
        let may_cross = !self.left_to_others.contains(&participant);
        may_cross.then_some(NodeKey { participant, namespace, name, twin: 0, is_forwarded: false })
    }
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
            let node = imports.fallback_node(participant).expect("a node");
            let import = Import { node, endpoint: endpoint(kind, Qos::DEFAULT) };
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
