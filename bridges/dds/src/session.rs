//! The bridge's presence on DDS. It creates and removes mirrors and stand-ins, until they match the two graphs.

use crate::calls::Calls;
use crate::discovery::{own_participant, Discovery, Graph};
use crate::entity::{Endpoint, Gid, Guid, ParticipantId};
use crate::error::{Error, Result};
use crate::events::{Event, Inbox};
use crate::exports::{Export, Exports};
use crate::fast_dds::{DdsNode, Participant};
use crate::imports::{bridges, Import, Imports, NodeKey, Situation, ANNOUNCEMENT_DELAY, DDS_NODE};
use crate::inward::{peer_name, Inward};
use crate::outward::Outward;
use crate::requests::Requests;
use shoal_bridge_core::member::Member;
use shoal_bridge_core::memory::Memory;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::status::{DdsStatus, Status};
use shoal_bridge_core::time::least;
use shoal_rmw::{Context, Kind, Node};
use std::collections::{HashMap, HashSet};
use std::sync::mpsc::Receiver;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Creating a DDS endpoint is slow. After this time of creating or removing mirrors, calls get their turn.
const SLICE: Duration = Duration::from_millis(100);

/// The loop handles at most this many events before it checks the graphs again.
const EVENTS_AT_ONCE: usize = 1024;

/// The pause before the bridge tries again to create a mirror. DDS refuses an endpoint, for example, as long as another
/// mirror uses the same topic with another type.
const RETRY: Duration = Duration::from_secs(1);

/// A mirror that exists, or that could not be created.
struct Mirrored {
    export: Export,
    /// The mirror is a client that calls in the way of Cyclone DDS.
    is_for_cyclone: bool,
    /// When to try again. `None`: the mirror exists.
    retry: Option<Instant>,
}

/// The fields are dropped in this order: first the threads, then the endpoints, and then the nodes.
pub(crate) struct Session {
    _discovery: Discovery,
    outward: Outward,
    inward: Inward,
    requests: Requests,
    calls: Calls,
    dds_nodes: HashMap<Gid, Arc<DdsNode>>,
    _own_node: Arc<DdsNode>,
    participant: Participant,
    mirrored: HashMap<Gid, Mirrored>,
    /// `None`: the node could not be created.
    stand_in_nodes: HashMap<NodeKey, Option<Arc<Node>>>,
    graph: Graph,
    exports: Exports,
    imports: Imports,
    humble_peers: HashSet<ParticipantId>,
    rejections: Arc<Rejections>,
    events: Receiver<Event>,
}

impl Session {
    pub(crate) fn open(participant: Participant, options: &Options, member: &Member) -> Result<Self> {
        let own_node = participant.create_node("/", &format!("{DDS_NODE}_{:x}", member.site))?;
        let (own, (inbox, events)) = (own_participant(&own_node)?, Inbox::new(member.wake_up.clone()));
        let (rejections, quotas, graphs) = (Arc::<Rejections>::default(), options.link.quotas, inbox.clone());
        let space = member.context.dir().space().map_or(u64::MAX, |space| space.total);
        Ok(Self {
            _discovery: Discovery::start(&own_node, own, move |graph| graphs.send(Event::Graph(graph)))?,
            outward: Outward::new(options, &own_node, member.context.id()),
            inward: Inward::new(options, Memory::new(space, quotas.memory, quotas.message, rejections.clone())),
            requests: Requests::new(own, inbox.clone(), quotas.message, rejections.clone()),
            calls: Calls::new(inbox),
            dds_nodes: HashMap::new(),
            _own_node: own_node,
            participant,
            mirrored: HashMap::new(),
            stand_in_nodes: HashMap::new(),
            graph: Graph::empty(),
            exports: Exports::default(),
            imports: Imports::default(),
            humble_peers: HashSet::new(),
            rejections,
            events,
        })
    }

    /// Handles the events of other threads. Returns whether the DDS graph has changed, and when there is more to do.
    pub(crate) fn handle_events(&mut self) -> (bool, Option<Instant>) {
        let (mut has_new_graph, mut handled) = (false, 0);
        for event in self.events.try_iter().take(EVENTS_AT_ONCE) {
            handled += 1;
            match event {
                Event::Graph(graph) => (self.graph, has_new_graph) = (graph, true),
                Event::DdsRequest(service, id, request) => {
                    self.requests.forward_request(Instant::now(), service, id, request)
                }
                Event::LocalResponses(client) => self.requests.forward_responses(client),
                Event::LocalRequests(service) => self.calls.take_requests(service),
                Event::DdsResponse(client, sequence, response) => {
                    self.calls.forward_response(client, sequence, &response)
                }
            }
        }
        self.requests.expire();
        let more = (handled == EVENTS_AT_ONCE).then(Instant::now);
        (has_new_graph, least([more, self.calls.send_requests(), self.inward.renew_leases()]))
    }

    /// Reads the graph of the domain, and updates both sides. Returns when to do so again even if no graph changes.
    pub(crate) fn sync(&mut self, options: &Options, member: &Member) -> Result<Option<Instant>> {
        let dds_sites = bridges(&self.graph).into_values().collect();
        self.exports = Exports::of(&member.entries()?, options, member.context.id(), &dds_sites);
        self.outward.hide(std::mem::take(&mut self.exports.hidden));
        self.warn_of_humble(options);
        // Stand-ins come first: a new reader gets latched messages at once, and their stand-in needs the reader's hash.
        let (graph, exports, before) = (&self.graph, &self.exports, &self.imports);
        let imports = Imports::of(&Situation { options, site: member.site, graph, exports, before });
        self.update_stand_ins(imports, options, &member.context);
        self.deliver_last_messages(&member.context);
        let unfinished = (!self.update_mirrors()).then(Instant::now);
        for writer in self.inward.outdated_writers() {
            let Some(import) = self.imports.endpoints.get(&writer).cloned() else { continue };
            self.remove_stand_in(writer, &import.endpoint);
            self.add_stand_in(writer, &import, options);
        }
        let waits = self.imports.unannounced.values().map(|since| *since + ANNOUNCEMENT_DELAY);
        let retry = self.mirrored.values().filter_map(|mirrored| mirrored.retry).min();
        Ok(least([unfinished, retry, waits.filter(|end| *end + SLICE > Instant::now()).min()]))
    }

    fn warn_of_humble(&mut self, options: &Options) {
        let is_first = self.humble_peers.is_empty();
        let humble = self.graph.announcements.iter().filter(|(_, said)| said.as_ref().is_some_and(|it| it.is_humble));
        self.humble_peers = humble.map(|(id, _)| *id).collect();
        if let Some(peer) = self.humble_peers.iter().next().filter(|_| is_first && !options.dds.humble) {
            log::warn!(
                "{} runs ROS 2 Humble or older. The node list that this bridge announces can crash such a peer: start \
                 the bridge with --humble",
                peer_name(*peer)
            );
        }
    }

    fn update_stand_ins(&mut self, mut imports: Imports, options: &Options, context: &Arc<Context>) {
        self.inward.ignore(std::mem::take(&mut imports.ignored));
        let before = std::mem::take(&mut self.imports);
        for (participant, excess) in imports.excesses.difference(&before.excesses) {
            self.rejections.exceed(&peer_name(*participant), *excess);
        }
        for node in &imports.nodes {
            self.stand_in_nodes.entry(node.clone()).or_insert_with(|| stand_in_node(context, node));
        }
        // An endpoint that changes is removed first. Otherwise new readers come before old ones go, so that a latched
        // writer keeps its history when one reader replaces another.
        let (changed, gone): (Vec<_>, Vec<_>) = (before.endpoints.iter())
            .filter(|(guid, import)| imports.endpoints.get(guid) != Some(import))
            .partition(|(guid, _)| imports.endpoints.contains_key(guid));
        changed.into_iter().for_each(|(guid, import)| self.remove_stand_in(*guid, &import.endpoint));
        for (guid, import) in
            imports.endpoints.iter().filter(|(guid, import)| before.endpoints.get(guid) != Some(import))
        {
            self.add_stand_in(*guid, import, options);
        }
        gone.into_iter().for_each(|(guid, import)| self.remove_stand_in(*guid, &import.endpoint));
        self.stand_in_nodes.retain(|node, _| imports.nodes.contains(node));
        self.imports = imports;
    }

    fn add_stand_in(&mut self, guid: Guid, Import { node: key, endpoint }: &Import, options: &Options) {
        let Some(Some(node)) = self.stand_in_nodes.get(key) else { return };
        let added = match endpoint.kind {
            Kind::Publisher => self.inward.add_writer(guid, node, endpoint, key.is_forwarded),
            Kind::Subscription => {
                self.outward.add_reader(guid, node, endpoint, options.view.to_network(endpoint.kind, &endpoint.name))
            }
            Kind::Service => self.calls.add_service(guid, node, endpoint),
            Kind::Client => self.requests.add_client(guid, node, endpoint),
            Kind::Node => Ok(()),
        };
        if let Err(reason) = added {
            log::warn!("cannot show {:?} in the domain: {}", endpoint.name, reason.to_string().escape_debug());
        }
    }

    fn remove_stand_in(&mut self, guid: Guid, Endpoint { kind, name, .. }: &Endpoint) {
        match kind {
            Kind::Publisher => self.inward.remove_writer(guid, name),
            Kind::Subscription => self.outward.remove_reader(guid, name),
            Kind::Service => self.calls.remove_service(guid),
            Kind::Client => self.requests.remove_client(guid, name),
            Kind::Node => {}
        }
    }

    /// Publishes the messages of writers that have left again before they got a stand-in.
    fn deliver_last_messages(&mut self, context: &Arc<Context>) {
        for (writer, endpoint) in self.inward.waiting_writers(self.graph.read_at) {
            let has_left = self.graph.endpoints.iter().all(|(guid, _)| *guid != writer);
            let key = self.imports.fallback_node(writer).filter(|_| has_left);
            if let Some(node) = key.and_then(|key| stand_in_node(context, &key)) {
                if let Err(reason) = self.inward.add_writer(writer, &node, &endpoint, false) {
                    log::warn!("the last messages of a publisher of {:?} are lost: {reason}", endpoint.name);
                }
                self.inward.remove_writer(writer, &endpoint.name);
            }
        }
    }

    /// Returns false if it has stopped early, because its time was up.
    fn update_mirrors(&mut self) -> bool {
        let (end, mut wanted) = (Instant::now() + SLICE, std::mem::take(&mut self.exports.wanted));
        // A large system takes a while to appear on DDS. The endpoints that DDS nodes are waiting for come first.
        let in_use: HashSet<_> = self.imports.endpoints.values().map(|import| &import.endpoint.name).collect();
        wanted.sort_by_key(|(_, export)| match export {
            Export::Node { .. } => 0,
            Export::Endpoint { name, .. } if in_use.contains(name) => 1,
            Export::Endpoint { .. } => 2,
        });
        let living: HashSet<_> = wanted.iter().map(|(gid, _)| *gid).collect();
        for (gid, export) in wanted {
            let is_for_cyclone = match &export {
                Export::Endpoint { name, endpoint, .. } if endpoint.kind == Kind::Client => {
                    self.calls.is_on_cyclone(name)
                }
                _ => None,
            };
            let is_due = |retry: Instant| retry <= Instant::now();
            let is_needed = match self.mirrored.get(&gid) {
                // The mirror of a client for the wrong vendor must not send, so it is replaced even if the time is up.
                Some(mirrored) if is_for_cyclone.is_some_and(|wanted| wanted != mirrored.is_for_cyclone) => true,
                known => Instant::now() < end && known.is_none_or(|mirrored| mirrored.retry.is_some_and(is_due)),
            };
            if is_needed {
                self.replace_mirror(gid, export, is_for_cyclone == Some(true));
            }
        }
        let gone: Vec<_> = self.mirrored.keys().filter(|gid| !living.contains(*gid)).copied().collect();
        gone.iter().take_while(|_| Instant::now() < end + SLICE).for_each(|gid| self.remove_mirror(gid));
        Instant::now() < end
    }

    fn replace_mirror(&mut self, gid: Gid, export: Export, is_for_cyclone: bool) {
        let has_warned = self.mirrored.get(&gid).is_some_and(|mirrored| mirrored.retry.is_some());
        self.remove_mirror(&gid);
        let created = self.create_mirror(gid, &export, is_for_cyclone);
        if let (Err(reason), false) = (&created, has_warned) {
            let (Export::Node { name, .. } | Export::Endpoint { name, .. }) = &export;
            log::warn!("cannot show {name:?} on DDS for now: {}", reason.to_string().escape_debug());
        }
        let retry = created.is_err().then(|| Instant::now() + RETRY);
        self.mirrored.insert(gid, Mirrored { export, is_for_cyclone, retry });
    }

    fn create_mirror(&mut self, gid: Gid, export: &Export, is_for_cyclone: bool) -> Result<()> {
        match export {
            Export::Node { namespace, name } => {
                self.participant.create_node(namespace, name).map(|node| drop(self.dds_nodes.insert(gid, node)))
            }
            Export::Endpoint { node, name, endpoint } => match (self.dds_nodes.get(node), endpoint.kind) {
                (Some(node), Kind::Publisher) => self.outward.add_writer(gid, name, node, endpoint),
                (Some(node), Kind::Subscription) => self.inward.add_reader(gid, name, node, endpoint),
                (Some(node), Kind::Service) => self.requests.add_service(gid, name, node, endpoint),
                (Some(node), Kind::Client) => self.calls.add_client(gid, node, endpoint, is_for_cyclone),
                (None, _) | (_, Kind::Node) => Err(Error::Dds("its node is not on DDS".into())),
            },
        }
    }

    fn remove_mirror(&mut self, gid: &Gid) {
        match self.mirrored.remove(gid).map(|mirrored| mirrored.export) {
            Some(Export::Endpoint { name, endpoint, .. }) => match endpoint.kind {
                Kind::Publisher => self.outward.remove_writer(gid, &name),
                Kind::Subscription => self.inward.remove_reader(gid, &name),
                Kind::Service => self.requests.remove_service(gid),
                Kind::Client | Kind::Node => self.calls.remove_client(gid),
            },
            Some(Export::Node { .. }) => drop(self.dds_nodes.remove(gid)),
            None => {}
        }
    }

    pub(crate) fn refusals(&self) -> impl Iterator<Item = &Refusal> {
        self.exports.refused.iter().chain(&self.imports.refused)
    }

    /// How many other participants there are on DDS.
    pub(crate) fn participants(&self) -> usize {
        let with_endpoints = self.graph.endpoints.iter().map(|(guid, _)| guid.participant());
        with_endpoints.chain(self.graph.announcements.keys().copied()).collect::<HashSet<_>>().len()
    }

    pub(crate) fn status(&mut self, options: &Options) -> Status {
        Status {
            dds: Some(DdsStatus {
                participants: self.participants(),
                humble_participants: self.humble_peers.len(),
                ..DdsStatus::new(options)
            }),
            not_namespaced: self.exports.not_namespaced.clone(),
            rejections: self.rejections.all(),
            remote_nodes: self.stand_in_nodes.values().flatten().count(),
            ..Status::new(options, &mut self.inward.counters, &mut self.outward.counters)
        }
    }
}

/// Logs why a node cannot be created.
fn stand_in_node(context: &Arc<Context>, key: &NodeKey) -> Option<Arc<Node>> {
    let NodeKey { participant, namespace, name, is_forwarded, .. } = key;
    let node = match is_forwarded {
        true => Node::new(context, name, namespace),
        false => Node::new_remote(context, name, namespace, xxhash_rust::xxh3::xxh3_64(&participant.0)),
    };
    node.inspect_err(|reason| log::warn!("cannot show the node {name:?} in the domain: {reason}")).ok()
}
