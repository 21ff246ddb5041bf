//! The state of an active bridge. It keeps the mirrors and proxies in step with the two graphs: see [`Session::sync`].
//!
//! [`Exports`] decides which local entities appear on DDS, and [`Mirrors`] creates them there. [`Imports`] decides
//! which DDS entities appear in the domain, and [`Proxies`] creates them. The data crosses through the [`Routes`].
//! [`Reconnection`] handles interruptions, and [`Failover`] moves topics to DDS while a Zenoh link is silent.

use crate::checkpoint::Checkpoint;
use crate::discovery::Graph;
use crate::entity::{ANNOUNCEMENT_DELAY, Guid, peer_name};
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::exports::{CALL_DEPTH, Export, Exports};
use crate::failover::{self, Failover};
use crate::fast_dds::{ACKNOWLEDGEMENTS, ParticipantFactory, announces_for_humble, with_queues};
use crate::humble::HumblePeers;
use crate::imports::{Imports, Inputs, bridges};
use crate::interruptions::Interruptions;
use crate::keys;
use crate::mirrors::Mirrors;
use crate::outgoing_calls::callers::new_caller;
use crate::participants::Participants;
use crate::proxies::Proxies;
use crate::reconnection::Reconnection;
use crate::routes::Routes;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::graph::is_bridge_node;
use shoal_bridge_core::losses;
use shoal_bridge_core::member::Member;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::status::{DdsStatus, Status};
use shoal_bridge_core::time::{Time, least, now};
use shoal_rmw::tools::read_note;
use shoal_rmw::{Detail, Kind, Qos};
use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::mpsc::Receiver;

/// The loop handles at most this many events before it checks the graphs again.
const MAX_EVENT_BATCH: usize = 1024;

const UNCHECKED_TYPES: &str = "its publishers have no type hashes, so the bridge takes their types for those of this \
                               computer. A type that has changed since ROS 2 Humble can give wrong values";

const TWO_FORWARDERS: &str = "If that is the same node, its messages arrive twice: give --forward to only one bridge";

/// The note (a file) of a bridge with `--forward`. The other DDS bridges of the domain then keep histories for it.
const FORWARDS: &str = "forwards";

/// The fields are dropped in this order: first the threads, then the endpoints, and then the nodes.
pub(crate) struct Session {
    reconnection: Reconnection,
    failover: Failover,
    failover_due: Time,
    has_warned_of_forwarder: bool,
    routes: Routes,
    mirrors: Mirrors,
    proxies: Proxies,
    graph: Graph,
    exports: Exports,
    humble_peers: HumblePeers,
    checkpoint: Checkpoint,
    rejections: Arc<Rejections>,
    inbox: Inbox,
    events: Receiver<Event>,
}

impl Session {
    pub(crate) fn open(
        factory: ParticipantFactory,
        options: &Options,
        member: &Member,
        checkpoint: Checkpoint,
        had_predecessor: bool,
    ) -> Result<Self> {
        let (inbox, events) = Inbox::new(member.wake_up.clone());
        if options.dds.forward {
            member.context.write_note(FORWARDS, &[1])?;
        }
        let exports = Exports::of(&member.entries()?, options, member.context.id(), &HashSet::new());
        let nodes = exports.wanted.iter().filter(|(_, export)| matches!(export, Export::Node { .. })).count();
        let mut interruptions = Interruptions::default();
        if had_predecessor {
            let ended = checkpoint.downtime(now()).map(|time| format!(" about {} s ago", time.as_secs() + 1));
            log::warn!(
                "the previous bridge has ended{}. Nothing has crossed since then, and the messages of publishers that \
                 have ended meanwhile are not counted",
                ended.unwrap_or_default()
            );
            interruptions.add(now(), &exports.wanted);
        }
        let participants = Participants::open(factory, member.site, inbox.clone(), nodes)?;
        let rejections = Arc::<Rejections>::default();
        let routes = Routes::open(options, member, participants.own_writers(), &checkpoint, &inbox, &rejections)?;
        Ok(Self {
            reconnection: Reconnection::new(interruptions),
            failover: Failover::default(),
            failover_due: Time::default(),
            has_warned_of_forwarder: false,
            routes,
            mirrors: Mirrors::new(participants, inbox.clone()),
            proxies: Proxies::new(&member.context, options.view.clone(), options.dds.forward),
            graph: Graph::empty(),
            exports: Exports::default(),
            humble_peers: HumblePeers::default(),
            checkpoint,
            rejections,
            inbox,
            events,
        })
    }

    /// Handles the events of other threads. Returns whether a [`sync`](Self::sync) is due, and when to call again.
    pub(crate) fn handle_events(&mut self) -> (bool, Option<Time>) {
        let Routes { outward, inward, incoming_calls, outgoing_calls, .. } = &mut self.routes;
        let (mut has_new_graph, mut handled) = (false, 0);
        for event in self.events.try_iter().take(MAX_EVENT_BATCH) {
            handled += 1;
            match event {
                Event::Graph(participant, view) => {
                    self.mirrors.participants.set_view(participant, view);
                    has_new_graph = true;
                }
                Event::Matched(publisher) => {
                    if let Some(topic) = self.mirrors.name_of(&publisher) {
                        outward.expect_reader(now(), publisher, topic);
                    }
                }
                Event::Paused(topic) => _ = inward.paused.insert(topic),
                Event::DdsRequest(service, id, request) => incoming_calls.forward_request(now(), service, id, request),
                Event::LocalResponses(client) => incoming_calls.forward_responses(now(), client),
                Event::LocalRequests(service) => outgoing_calls.take_requests(now(), &service),
                Event::DdsResponse(client, sequence, response) => {
                    outgoing_calls.forward_response(now(), client, sequence, response)
                }
            }
        }
        let more = (handled == MAX_EVENT_BATCH).then(now);
        let due =
            least([more, outgoing_calls.retry_responses(now()), inward.renew_leases(now()), inward.resume(now())]);
        // A failover is possible only if a Zenoh bridge of the domain shows some of the DDS endpoints.
        let Imports { left_to_zenoh, in_both, .. } = &self.proxies.imports;
        let is_beside_zenoh = !left_to_zenoh.is_empty() || !in_both.is_empty();
        if is_beside_zenoh && self.failover_due <= now() {
            has_new_graph |= self.review_failover();
        }
        let startup_due = self.reconnection.finish_startup(&mut self.mirrors, &self.routes);
        (has_new_graph, least([due, startup_due, is_beside_zenoh.then_some(self.failover_due)]))
    }

    /// Returns whether the failover has changed.
    fn review_failover(&mut self) -> bool {
        self.failover_due = now() + failover::INTERVAL;
        let failover =
            Failover::find(now(), &self.proxies.handover, &self.proxies.imports.in_both, &self.routes.inward);
        let has_changed = failover != self.failover;
        self.failover = failover;
        has_changed
    }

    pub(crate) fn has_unsent_requests(&self) -> bool {
        self.routes.outgoing_calls.has_unsent()
    }

    /// Sends the requests of local clients, and returns the time of the next call. The caller has mirrored the
    /// subscriptions that were created before these requests.
    pub(crate) fn send_requests(&mut self) -> Option<Time> {
        self.routes.send_requests(self.mirrors.newest_reader)
    }

    /// Retries what has failed, and drops what has expired. Call this each second.
    pub(crate) fn tick(&mut self) {
        self.checkpoint.record_running(now());
        self.proxies.retry(&mut self.routes);
        self.proxies.deliver_last_requests(now(), &self.graph, &self.exports, &mut self.routes);
        self.routes.tick(&self.proxies.imports);
        self.announce_reachable();
        self.humble_peers.review(now(), &self.graph, &self.mirrors.participants);
    }

    /// Tells the Zenoh bridge which endpoints DDS can reach, so that it hands them over when its link is lost.
    fn announce_reachable(&mut self) {
        let keys = self.proxies.imports.keys_behind(|peer| ACKNOWLEDGEMENTS.lock().is_reachable(now(), peer));
        self.proxies.handover.announce(keys);
    }

    /// Repairs the participants that peers have lost. Returns whether a [`sync`](Self::sync) has to follow.
    pub(crate) fn repair_participants(&mut self) -> Result<bool> {
        let Self { reconnection, graph, proxies, mirrors, routes, .. } = self;
        Ok(reconnection.review_rediscoveries(graph, &proxies.imports, mirrors, routes)?
            || reconnection.replace_failing_participant(mirrors, routes)?)
    }

    /// Reads the graph of the domain, and updates both sides. Returns when to do so again even if no graph changes.
    pub(crate) fn sync(&mut self, options: &Options, member: &Member) -> Result<Option<Time>> {
        if let Some(graph) = self.mirrors.participants.new_graph(now()) {
            with_queues(|queues| queues.type_filter.set_endpoints(&graph.endpoints, now()));
            self.graph = graph;
        }
        // Find the Zenoh bridges of the domain, and decide what to export.
        let entries = member.entries()?;
        self.proxies.handover.follow(&entries);
        let dds_sites = bridges(&self.graph).into_values().collect();
        self.exports = Exports::of(&entries, options, member.context.id(), &dds_sites);
        let mut others = entries.iter().filter(|entry| is_bridge_node(entry) && entry.ctx_id != member.context.id());
        self.exports.has_forwarder = others.any(|it| read_note(member.context.dir(), it.ctx_id, FORWARDS).is_some());
        self.routes.outward.hide(std::mem::take(&mut self.exports.hidden));
        self.humble_peers.review(now(), &self.graph, &self.mirrors.participants);
        self.review_failover();
        // Proxies come first: a new reader gets latched messages at once, and their proxy needs the reader's hash.
        let (graph, exports, before) = (&self.graph, &self.exports, &self.proxies.imports);
        let start = now();
        let (site, failover) = (member.site, &self.failover);
        let imports = Imports::of(&Inputs { now: start, options, site, graph, exports, failover, before });
        // Log the problems that are new since the previous decision.
        for (participant, excess) in imports.excesses.difference(&before.excesses) {
            self.rejections.exceed(&peer_name(*participant), *excess);
        }
        for peer in imports.unchecked.difference(&before.unchecked) {
            log::warn!("{}: {UNCHECKED_TYPES}", peer_name(*peer));
        }
        if !self.has_warned_of_forwarder
            && let Some(node) = imports.forwarded_twice(exports)
        {
            self.has_warned_of_forwarder = true;
            log::warn!(
                "this bridge forwards the node {node:?}, and another bridge shows it on DDS too. {TWO_FORWARDERS}"
            );
        }
        self.reconnection.report_interruptions(before, &imports, exports);
        let known = before.troubles();
        keys::learn(&member.context, &exports.wanted);
        for (name, trouble) in imports.troubles().into_iter().filter(|(name, _)| !known.contains_key(name)) {
            log::warn!("{name:?}: {trouble}");
        }
        // Apply the decisions to the domain, and then to DDS. The mirrors may need several calls (`unfinished`).
        self.proxies.update(imports, &mut self.routes);
        self.proxies.deliver_last_messages(&self.graph, &self.exports, &mut self.routes);
        self.announce_reachable();
        let in_use = self.proxies.imports.endpoints.values().map(|import| &*import.endpoint.name).collect();
        let unfinished = self.mirrors.update(std::mem::take(&mut self.exports.wanted), &in_use, &mut self.routes);
        self.mirror_departed_clients(&entries, options);
        self.proxies.replace_outdated(&mut self.routes);
        // Sync again when an endpoint has waited long enough for its node's announcement, or a handover ends.
        let Imports { unannounced, handovers, .. } = &self.proxies.imports;
        let waits = unannounced.values().map(|since| *since + ANNOUNCEMENT_DELAY).chain(handovers.values().copied());
        Ok(least([unfinished, waits.filter(|end| *end > start).min(), self.mirrors.participants.graph_due()]))
    }

    /// Sends the requests of clients that have left before the bridge saw them, through the bridge's own node. That is
    /// skipped if a rule might deny such a client's node, or if the client might have belonged to another bridge.
    fn mirror_departed_clients(&mut self, entries: &[Detail], options: &Options) {
        let outgoing_calls = &mut self.routes.outgoing_calls;
        for (gid, name) in outgoing_calls.clients_without_mirror() {
            let has_left = entries.iter().all(|entry| entry.gid != gid);
            if !has_left || options.dds.forward || options.view.rules.depend_on_node(&name) {
                continue;
            }
            let Some(guid) = outgoing_calls.service(&name) else { continue };
            let Some(service) = self.proxies.imports.endpoints.get(&guid).map(|it| &it.endpoint) else { continue };
            let client = Endpoint {
                kind: Kind::Client,
                name: options.view.to_network(Kind::Client, &name),
                qos: Qos { depth: CALL_DEPTH, ..service.qos },
                ..service.clone()
            };
            let node = self.mirrors.participants.own_node();
            match new_caller(gid, node, &client, guid.participant().is_cyclone(), self.inbox.clone()) {
                Ok(caller) => {
                    // The client has left, so the caller exists only for the requests that wait.
                    outgoing_calls.add_client(gid, caller);
                    outgoing_calls.remove_client(now(), &gid);
                }
                Err(reason) => log::warn!("cannot send a request to {name:?}: {reason}"),
            }
        }
    }

    /// Whether a request waits for a mirror that only a [`sync`](Self::sync) can create.
    pub(crate) fn has_client_without_mirror(&self) -> bool {
        !self.routes.outgoing_calls.clients_without_mirror().is_empty()
    }

    /// Makes DDS use a new network address of this computer. A [`sync`](Self::sync) has to follow.
    pub(crate) fn use_new_address(&mut self, address: Ipv4Addr) -> Result<()> {
        self.reconnection.use_new_address(address, &mut self.mirrors, &mut self.routes)
    }

    /// Tells DDS that an interface is gone, so that DDS joins its multicast group again if the adapter is replugged.
    /// Do not call this for an interface that is only down: peers would need a second longer to reach it again.
    pub(crate) fn forget_interface(&self) {
        // After a failure here, `use_new_address` fails too, and replaces the participants.
        let _ = self.mirrors.participants.update_addresses();
    }

    pub(crate) fn refused_by_rules(&self) -> impl Iterator<Item = &Refusal> {
        self.exports.refused.iter().chain(&self.proxies.imports.refused)
    }

    /// How many other participants there are on DDS.
    pub(crate) fn participants(&self) -> usize {
        self.graph.participants().len()
    }

    pub(crate) fn status(&mut self, options: &Options, caveats: Vec<String>) -> Status {
        let mut troubles = losses::recent_for(now(), |reader| self.graph.has(Guid(*reader)));
        troubles.extend(self.mirrors.troubles());
        troubles.extend(self.proxies.imports.troubles().into_iter().map(|(name, text)| (name.into(), text.into())));
        Status {
            dds: Some(DdsStatus {
                participants: self.participants(),
                humble: announces_for_humble(),
                humble_participants: self.humble_peers.count,
                loss_causes: losses::causes(&troubles),
                troubles,
                caveats,
                ..DdsStatus::new(options)
            }),
            not_namespaced: self.exports.not_namespaced.clone(),
            rejections: self.rejections.all(),
            remote_nodes: self.proxies.node_count(),
            ..Status::new(options, &mut self.routes.inward.counters, &mut self.routes.outward.counters)
        }
    }
}
