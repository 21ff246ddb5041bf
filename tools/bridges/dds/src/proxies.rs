//! Creates and removes the proxies in the domain, until they match the [`Imports`] from DDS. Also delivers the data of
//! senders that left before they got a proxy, and reports topics that move between the Zenoh bridge and this one.
//!
//! An *expected reader* is a DDS reader that gets messages without a proxy, through a relay that the graph does not
//! show. Its node is not known yet, or it is left to a Zenoh link that is silent.

use crate::discovery::Graph;
use crate::entity::Guid;
use crate::error::Result;
use crate::exports::Exports;
use crate::imports::{Import, Imports, NodeKey};
use crate::routes::Routes;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::handover::{BridgeKind, Handover};
use shoal_bridge_core::losses;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::time::{Time, now};
use shoal_bridge_core::view::View;
use shoal_rmw::{Context, Kind, LossCause, Node};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// When DDS takes a subscription over, it repeats the messages of this time, which Zenoh may not have delivered.
const REPEAT_WINDOW: Duration = Duration::from_millis(1500);

pub(crate) struct Proxies {
    context: Arc<Context>,
    view: View,
    /// The option `--forward` is set.
    forwards: bool,
    pub(crate) imports: Imports,
    pub(crate) handover: Handover,
    nodes: HashMap<NodeKey, Arc<Node>>,
    /// The imports that could not be created, usually because the registry or shared memory was full.
    failed: HashSet<Guid>,
    /// The endpoints that only Zenoh serves, and since when.
    left_since: HashMap<Guid, Time>,
}

impl Proxies {
    pub(crate) fn new(context: &Arc<Context>, view: View, forwards: bool) -> Self {
        Self {
            context: context.clone(),
            view,
            forwards,
            imports: Imports::default(),
            handover: Handover::new(context, BridgeKind::Dds),
            nodes: HashMap::new(),
            failed: HashSet::new(),
            left_since: HashMap::new(),
        }
    }

    pub(crate) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn update(&mut self, mut imports: Imports, routes: &mut Routes) {
        routes.inward.ignore(std::mem::take(&mut imports.ignored));
        let before = std::mem::take(&mut self.imports);
        report_handovers(&before, &imports);
        for key in imports.nodes.difference(&before.nodes) {
            if let Err(reason) = self.node(key) {
                log::warn!("cannot show the node {:?} in the domain: {reason}", key.name);
            }
        }
        // Remove changed endpoints first, then add, and remove departed ones last. With that order, a forwarded latched
        // writer keeps its history when one reader replaces another.
        let (changed, gone): (Vec<_>, Vec<_>) = (before.endpoints.iter())
            .filter(|(guid, import)| imports.endpoints.get(guid) != Some(import))
            .partition(|(guid, _)| imports.endpoints.contains_key(guid));
        for (guid, Import { endpoint, .. }) in changed {
            // A reader's old relay is not removed but replaced, so that the messages that wait for the reader stay.
            let has_only_new_node =
                endpoint.kind == Kind::Subscription && imports.endpoints[guid].endpoint == *endpoint;
            if !has_only_new_node {
                self.remove(*guid, endpoint, routes);
            }
        }
        for (guid, import) in &imports.endpoints {
            if before.endpoints.get(guid) != Some(import) {
                self.add(*guid, import, routes);
            }
        }
        for (guid, import) in gone {
            self.remove(*guid, &import.endpoint, routes);
        }
        self.follow_expected_readers(&before, &imports, routes);
        self.nodes.retain(|node, _| imports.nodes.contains(node));
        let unserved = imports.left_to_zenoh.keys().filter(|guid| !imports.expected_readers.contains_key(guid));
        self.left_since =
            unserved.map(|guid| (*guid, self.left_since.get(guid).copied().unwrap_or_else(now))).collect();
        self.imports = imports;
    }

    /// Adds a reader's relay, hidden if there is no `node`. A reader taken over from Zenoh also gets recent messages.
    fn add_reader(&self, guid: Guid, node: Option<&Arc<Node>>, reader: &Endpoint, routes: &mut Routes) -> Result<()> {
        let since = self.left_since.get(&guid).map(|left| (now() - REPEAT_WINDOW).max(*left));
        routes.outward.add_reader(guid, node, reader, self.view.to_network(reader.kind, &reader.name), since)
    }

    /// Adds and removes the hidden relays of readers that get messages without a proxy. A proxy replaces such a relay.
    fn follow_expected_readers(&self, before: &Imports, imports: &Imports, routes: &mut Routes) {
        for (guid, reader) in &before.expected_readers {
            if !imports.expected_readers.contains_key(guid) && !imports.endpoints.contains_key(guid) {
                routes.outward.remove_reader(*guid, &reader.name);
            }
        }
        for (guid, reader) in &imports.expected_readers {
            if !before.expected_readers.contains_key(guid) {
                // After a failure, the messages cross as soon as the reader has its proxy.
                let _ = self.add_reader(*guid, None, reader, routes);
            }
        }
    }

    /// Tries again to create the proxies that have failed.
    pub(crate) fn retry(&mut self, routes: &mut Routes) {
        for guid in self.failed.clone() {
            if let Some(import) = self.imports.endpoints.get(&guid).cloned() {
                self.add(guid, &import, routes);
            }
        }
    }

    /// Replaces the proxies that keep a latched message which may be outdated.
    pub(crate) fn replace_outdated(&mut self, routes: &mut Routes) {
        for writer in routes.inward.outdated_writers() {
            let Some(import) = self.imports.endpoints.get(&writer).cloned() else { continue };
            self.remove(writer, &import.endpoint, routes);
            self.add(writer, &import, routes);
        }
    }

    /// Publishes the messages of writers that have left again before they got a proxy.
    pub(crate) fn deliver_last_messages(&self, graph: &Graph, exports: &Exports, routes: &mut Routes) {
        for (writer, endpoint) in routes.inward.waiting_writers(graph.read_at) {
            if graph.has(writer) {
                continue;
            }
            let Some(key) = self.imports.fallback_node(writer.participant(), &endpoint, exports) else {
                routes.inward.discard_waiting(writer, &endpoint.name);
                continue;
            };
            self.warn_if_forwarding(&endpoint);
            let is_forwarded = false;
            let add = |node| routes.inward.add_writer(now(), writer, &node, &endpoint, is_forwarded, None);
            if let Err(reason) = new_node(&self.context, &key).and_then(add) {
                losses::warn(now(), &endpoint.name, &format!("the last messages of a publisher are lost: {reason}"));
            }
            routes.inward.remove_writer(writer, &endpoint.name);
        }
    }

    /// Sends the requests of clients that have left again before they got a proxy.
    pub(crate) fn deliver_last_requests(&self, now: Time, graph: &Graph, exports: &Exports, routes: &mut Routes) {
        for (participant, client) in routes.incoming_calls.undiscovered_clients(now) {
            let dds_name = self.view.to_network(Kind::Client, &client.name);
            let is_listed = graph.endpoints.iter().any(|(guid, endpoint)| {
                guid.participant() == participant && endpoint.kind == Kind::Client && endpoint.name == dds_name
            });
            if is_listed {
                continue;
            }
            let Some(key) = self.imports.fallback_node(participant, &client, exports) else { continue };
            self.warn_if_forwarding(&client);
            let add = |node| routes.incoming_calls.add_temporary_client(now, participant, &node, &client);
            if let Err(reason) = new_node(&self.context, &key).and_then(add) {
                log::warn!("cannot pass on a request to {:?}: {reason}", client.name);
            }
        }
    }

    /// An unknown sender may have been another bridge, so forwarding its data could make a loop.
    fn warn_if_forwarding(&self, sender: &Endpoint) {
        if self.forwards {
            log::warn!(
                "{:?}: a sender on DDS has left before the bridge saw it. Its data reaches only the nodes of this \
                 computer, and is not forwarded. Let it wait for a second before it exits",
                sender.name
            );
        }
    }

    fn node(&mut self, key: &NodeKey) -> Result<Arc<Node>> {
        if !self.nodes.contains_key(key) {
            self.nodes.insert(key.clone(), new_node(&self.context, key)?);
        }
        Ok(self.nodes[key].clone())
    }

    fn add(&mut self, guid: Guid, Import { node, endpoint, is_forwarded, key }: &Import, routes: &mut Routes) {
        let added = self.node(node).and_then(|node| match endpoint.kind {
            Kind::Publisher => {
                // With `names`, a message that both bridges carry is published only once.
                let names = key.and_then(|key| self.handover.message_names(key, history(&endpoint.qos) > 0));
                routes.inward.add_writer(now(), guid, &node, endpoint, *is_forwarded, names)
            }
            Kind::Subscription => self.add_reader(guid, Some(&node), endpoint, routes),
            Kind::Service => routes.outgoing_calls.add_service(now(), guid, &node, endpoint),
            Kind::Client => routes.incoming_calls.add_client(guid, &node, endpoint),
            Kind::Node => Ok(()),
        });
        let Err(reason) = added else {
            self.failed.remove(&guid);
            return;
        };
        if self.failed.insert(guid) {
            log::warn!("cannot show {:?} in the domain for now: {}", endpoint.name, reason.to_string().escape_debug());
        }
    }

    fn remove(&mut self, guid: Guid, Endpoint { kind, name, .. }: &Endpoint, routes: &mut Routes) {
        self.failed.remove(&guid);
        match kind {
            Kind::Publisher => routes.inward.remove_writer(guid, name),
            Kind::Subscription => routes.outward.remove_reader(guid, name),
            Kind::Service => routes.outgoing_calls.remove_service(now(), guid, name),
            Kind::Client => routes.incoming_calls.remove_client(now(), guid, name),
            Kind::Node => {}
        }
    }
}

const LOST_IN_HANDOVER: &str =
    "DDS has taken over, and the messages between the last one through Zenoh and the first one through DDS may be lost";

/// Logs the topics that move between the bridges, with a warning if messages may be lost or repeated.
fn report_handovers(before: &Imports, imports: &Imports) {
    // A publisher has moved if one decision shows it through DDS (`shown`), and the other leaves it to Zenoh (`left`).
    let directions = [(before, imports, false), (imports, before, true)];
    for (shown, left, is_to_dds) in directions {
        let direction = if is_to_dds { "Zenoh to DDS" } else { "DDS to Zenoh" };
        let moved = left.left_to_zenoh.keys().filter_map(|guid| Some(&shown.endpoints.get(guid)?.endpoint));
        let publishers = moved.filter(|endpoint| endpoint.kind == Kind::Publisher);
        let topics: BTreeSet<_> = publishers.map(|endpoint| &endpoint.name).collect();
        let Some(first) = topics.first() else { continue };
        let text = format!("{} topics of another robot, such as {first:?}, move from {direction}", topics.len());
        if is_to_dds {
            for topic in &topics {
                losses::add_to_status(LossCause::Interruption, now(), topic, LOST_IN_HANDOVER);
            }
            log::warn!(
                "{text}. Messages that Zenoh has not delivered may be lost without being counted. A subscription that \
                 has just started may get messages of the last 1.5 s"
            );
        } else {
            log::info!("{text}");
        }
    }
}

fn new_node(context: &Arc<Context>, key: &NodeKey) -> Result<Arc<Node>> {
    let NodeKey { participant, namespace, name, is_forwarded, .. } = key;
    if *is_forwarded {
        return Ok(Node::new_forwarded(context, name, namespace)?);
    }
    Ok(Node::new_remote(context, name, namespace, xxhash_rust::xxh3::xxh3_64(&participant.0))?)
}
