//! Decides which nodes and endpoints on DDS get a stand-in in the domain.

use crate::announcement::AnnouncedNode;
use crate::discovery::{is_ros_name, Graph};
use crate::entity::{Endpoint, Guid, ParticipantId};
use crate::exports::{Exports, SITE_BITS};
use shoal_bridge_core::member::Site;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::view::full_name;
use shoal_rmw::Kind;
use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

/// The name of a DDS bridge's own node. On DDS the bridge's site follows, in hexadecimal.
pub(crate) const DDS_NODE: &str = "_shoal_bridge_dds";

/// The node of the endpoints that belong to no ROS node. ROS uses the same name for them.
const BARE_NODE: &str = "_CREATED_BY_BARE_DDS_APP_";

/// A participant announces a new endpoint's node shortly after the endpoint itself. The endpoint waits this long for
/// that, and then gets its stand-in in [`BARE_NODE`].
pub(crate) const ANNOUNCEMENT_DELAY: Duration = Duration::from_secs(2);

/// All participants together may use at most this many of the domain's 65,536 slots for nodes and endpoints.
const MOST: usize = 49_152;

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
    pub(crate) unannounced: HashMap<Guid, Instant>,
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
        let Situation { options, site, graph, exports, before } = *situation;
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
                    imports.add_node(node, options);
                }
                Ok(_) => {}
                Err(refusal) => imports.refused.push(refusal),
            }
        }
        imports
    }

    fn waits_for_announcement(&mut self, guid: Guid, Situation { graph, before, .. }: &Situation<'_>) -> bool {
        if !graph.announcements.contains_key(&guid.participant()) {
            return false;
        }
        let since = before.unannounced.get(&guid).copied().unwrap_or_else(Instant::now);
        self.unannounced.insert(guid, since);
        since.elapsed() < ANNOUNCEMENT_DELAY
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
        if endpoint.type_hash.0 == 0 {
            // The domain matches by the hash, so an endpoint without one gets the hash that the local endpoints use.
            let local = exports.hashes.get(&(endpoint.name.clone(), endpoint.type_name.clone())).copied();
            let earlier = before.endpoints.get(&guid).map(|import| import.endpoint.type_hash);
            endpoint.type_hash = local.or(earlier).unwrap_or_default();
        }
        let crosses = self.add_node(node.clone(), options) && self.count(node.participant, options);
        self.endpoints.extend(crosses.then_some((guid, Import { node, endpoint })));
        crosses
    }

    fn add_node(&mut self, node: NodeKey, options: &Options) -> bool {
        self.nodes.contains(&node) || self.count(node.participant, options) && self.nodes.insert(node)
    }

    /// Counts one more entity of a participant. Returns false if that would exceed a quota.
    fn count(&mut self, participant: ParticipantId, options: &Options) -> bool {
        let (total, count) = (self.nodes.len() + self.endpoints.len(), self.counts.entry(participant).or_default());
        let fits = *count < options.link.quotas.entities && total < MOST;
        *count += usize::from(fits);
        self.excesses.extend((!fits).then_some((participant, Excess::Entities)));
        fits
    }

    /// The node for the last messages of a writer that has left before the bridge saw it. `None`: another bridge
    /// passes them on.
    pub(crate) fn fallback_node(&self, writer: Guid) -> Option<NodeKey> {
        let (participant, namespace, name) = (writer.participant(), "/".into(), BARE_NODE.into());
        let may_cross = !self.left_to_others.contains(&participant);
        may_cross.then_some(NodeKey { participant, namespace, name, twin: 0, is_forwarded: false })
    }
}

fn has_valid_name(AnnouncedNode { namespace, name, .. }: &AnnouncedNode) -> bool {
    !name.contains('/') && !namespace.is_empty() && is_ros_name(&full_name(namespace, name))
}
