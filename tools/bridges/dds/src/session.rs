//! The bridge's presence on DDS. It keeps the mirrors and proxies in step with the two graphs, and passes on calls.

use crate::calls::callers::new_caller;
use crate::calls::Calls;
use crate::discovery::Graph;
use crate::entity::{peer_name, Guid, ParticipantId, ANNOUNCEMENT_DELAY};
use crate::environment::has_interface_list;
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::exports::{Export, Exports, CALL_DEPTH};
use crate::fast_dds::{announces_for_humble, ParticipantFactory, ACKNOWLEDGEMENTS};
use crate::humble::HumblePeers;
use crate::imports::{bridges, Import, Imports, Situation};
use crate::interrupted::{loss_of, Interrupted};
use crate::inward::Inward;
use crate::keys;
use crate::ledger::Ledger;
use crate::mirrors::Mirrors;
use crate::outward::Outward;
use crate::owed::Owed;
use crate::participants::Participants;
use crate::proxies::Proxies;
use crate::relief::{self, Relief};
use crate::requests::Requests;
use crate::routes::Routes;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::graph::is_bridge_node;
use shoal_bridge_core::losses;
use shoal_bridge_core::member::Member;
use shoal_bridge_core::memory::MemoryQuotas;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::status::{DdsStatus, Status};
use shoal_bridge_core::time::{least, now, Time};
use shoal_rmw::tools::read_note;
use shoal_rmw::{Detail, Kind, LossCause, Qos};
use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The loop handles at most this many events before it checks the graphs again.
const EVENTS_AT_ONCE: usize = 1024;

/// A request waits this long after a new reader, so that the service's node has matched that reader if it publishes.
const READER_DISCOVERY: Duration = Duration::from_millis(10);

/// How often a session that has not shown itself yet checks whether the writers have their histories.
const STARTUP_POLL: Duration = Duration::from_millis(5);

/// A latched publisher that is faster than the bridge would otherwise keep it off DDS forever.
const LONGEST_STARTUP: Duration = Duration::from_secs(30);

const UNCHECKED_TYPES: &str = "its publishers have no type hashes, so the bridge takes their types for those of this \
                               computer. A type that has changed since ROS 2 Humble can give wrong values";

const TWO_FORWARDERS: &str = "If that is the same node, its messages arrive twice: give --forward to only one bridge";

/// The note of a bridge with `--forward`. The other DDS bridges of the domain then keep histories for it.
const FORWARDS: &str = "forwards";

/// A participant stays unknown on DDS until its latched writers have their histories. A reader that matched earlier would
/// get these old messages as new ones, even if it is volatile.
struct Startup {
    /// Lives until the histories are written. `None`: some writers do not exist yet.
    writing: Option<Weak<()>>,
    deadline: Time,
}

impl Startup {
    fn begin() -> Self {
        Self { writing: None, deadline: now() + LONGEST_STARTUP }
    }
}

/// The fields are dropped in this order: first the threads, then the endpoints, and then the nodes.
pub(crate) struct Session {
    startup: Option<Startup>,
    relief: Relief,
    relief_due: Time,
    has_warned_of_forwarder: bool,
    routes: Routes,
    mirrors: Mirrors,
    proxies: Proxies,
    graph: Graph,
    exports: Exports,
    humble_peers: HumblePeers,
    interrupted: Interrupted,
    ledger: Ledger,
    /// Until when the requests that are waiting now are held back for a new reader.
    hold_requests: Option<Time>,
    rejections: Arc<Rejections>,
    inbox: Inbox,
    events: Receiver<Event>,
}

impl Session {
    pub(crate) fn open(
        factory: ParticipantFactory,
        options: &Options,
        member: &Member,
        ledger: Ledger,
        had_predecessor: bool,
    ) -> Result<Self> {
        let (inbox, events) = Inbox::new(member.wake_up.clone());
        if options.dds.forward {
            member.context.write_note(FORWARDS, &[1])?;
        }
        let exports = Exports::of(&member.entries()?, options, member.context.id(), &HashSet::new());
        let nodes = exports.wanted.iter().filter(|(_, export)| matches!(export, Export::Node { .. })).count();
        let mut interrupted = Interrupted::default();
        if had_predecessor {
            let ended = ledger.downtime(now()).map(|time| format!(" about {} s ago", time.as_secs() + 1));
            log::warn!(
                "the previous bridge has ended{}. Nothing has crossed since then, and the messages of publishers that \
                 have ended meanwhile are not counted",
                ended.unwrap_or_default()
            );
            interrupted.add(now(), &exports.wanted);
        }
        let participants = Participants::open(factory, member.site, inbox.clone(), nodes)?;
        let (rejections, quotas) = (Arc::<Rejections>::default(), options.link.quotas);
        let space = member.context.dir().space().map_or(u64::MAX, |space| space.total);
        let memory = MemoryQuotas::new(space, quotas.memory, quotas.message, rejections.clone());
        let (rules, settings) = (options.view.rules.clone(), options.topics.clone());
        let owed = Owed::open(member.context.clone(), options.view.domain_id, now());
        Ok(Self {
            startup: Some(Startup::begin()),
            relief: Relief::default(),
            relief_due: Time::default(),
            has_warned_of_forwarder: false,
            routes: Routes {
                outward: Outward::new(
                    &member.node,
                    participants.own_writers(),
                    rules,
                    settings.clone(),
                    ledger.clone(),
                )?,
                inward: Inward::new(settings, memory, ledger.clone()),
                requests: Requests::new(owed, inbox.clone(), quotas.message, rejections.clone()),
                calls: Calls::new(
                    now(),
                    &member.context,
                    options.view.domain_id,
                    ledger.clone(),
                    inbox.clone(),
                    quotas.message,
                    rejections.clone(),
                ),
            },
            mirrors: Mirrors::new(participants, inbox.clone()),
            proxies: Proxies::new(&member.context, options.view.clone(), options.dds.forward),
            graph: Graph::empty(),
            exports: Exports::default(),
            humble_peers: HumblePeers::default(),
            interrupted,
            ledger,
            hold_requests: None,
            rejections,
            inbox,
            events,
        })
    }

    /// Handles the events of other threads. Returns whether a [`sync`](Self::sync) is due, and when there is more to do.
    pub(crate) fn handle_events(&mut self) -> (bool, Option<Time>) {
        let Routes { outward, inward, requests, calls } = &mut self.routes;
        let (mut has_new_graph, mut handled) = (false, 0);
        for event in self.events.try_iter().take(EVENTS_AT_ONCE) {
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
                Event::DdsRequest(service, id, request) => requests.forward_request(now(), service, id, request),
                Event::LocalResponses(client) => requests.forward_responses(now(), client),
                Event::LocalRequests(service) => calls.take_requests(now(), &service),
                Event::DdsResponse(client, sequence, response) => {
                    calls.forward_response(now(), client, sequence, response)
                }
            }
        }
        let more = (handled == EVENTS_AT_ONCE).then(now);
        let due = least([more, calls.retry_responses(now()), inward.renew_leases(now())]);
        let Imports { left_to_zenoh, in_both, .. } = &self.proxies.imports;
        let is_beside_zenoh = !left_to_zenoh.is_empty() || !in_both.is_empty();
        if is_beside_zenoh && self.relief_due <= now() {
            has_new_graph |= self.review_relief();
        }
        (has_new_graph, least([due, self.finish_startup(), is_beside_zenoh.then_some(self.relief_due)]))
    }

    /// Returns whether the relief has changed.
    fn review_relief(&mut self) -> bool {
        self.relief_due = now() + relief::INTERVAL;
        let relief = Relief::find(now(), &self.proxies.handover, &self.proxies.imports.in_both, &self.routes.inward);
        std::mem::replace(&mut self.relief, relief) != self.relief
    }

    /// Shows the bridge on DDS as soon as that is safe. Returns when to check again.
    fn finish_startup(&mut self) -> Option<Time> {
        let startup = self.startup.as_mut()?;
        if startup.writing.is_none() && self.mirrors.has_latched_writers {
            startup.writing = Some(self.routes.outward.catch_up());
        }
        if startup.writing.as_ref().is_none_or(|token| token.strong_count() > 0) {
            if now() < startup.deadline {
                return Some(now() + STARTUP_POLL);
            }
            log::warn!("the latched histories are not written yet, so volatile DDS readers may get old messages");
        }
        self.startup = None;
        self.mirrors.participants.reveal();
        None
    }

    pub(crate) fn has_unsent_requests(&self) -> bool {
        self.routes.calls.has_unsent()
    }

    /// Sends the requests of local clients, and returns when there is more to do. The caller has mirrored the
    /// subscriptions that were created before these requests.
    pub(crate) fn send_requests(&mut self) -> Option<Time> {
        least([self.send_unless_held(), self.routes.calls.save_if_due(now())])
    }

    fn send_unless_held(&mut self) -> Option<Time> {
        if !self.has_unsent_requests() {
            return None;
        }
        let end = *self.hold_requests.get_or_insert(self.mirrors.newest_reader + READER_DISCOVERY);
        if now() < end {
            return Some(end);
        }
        self.hold_requests = None;
        self.routes.calls.send_requests(now())
    }

    /// Retries what has failed, and drops what has outlived its time. Call this each second.
    pub(crate) fn tick(&mut self) {
        self.ledger.note_running(now());
        self.proxies.retry(&mut self.routes);
        self.proxies.deliver_last_requests(now(), &self.graph, &self.exports, &mut self.routes);
        let Routes { outward, inward, requests, calls } = &mut self.routes;
        outward.expire(now());
        inward.expire(now());
        requests.expire(now());
        calls.expire(now());
        requests.find_missed(now(), |client| ACKNOWLEDGEMENTS.lock().take_passed(client));
        // Another bridge repeats its requests itself, and a server on DDS may have got the request.
        requests.continue_interrupted(now(), |client, service| {
            self.proxies.imports.bridges.contains_key(&client.participant()) || calls.service(service).is_some()
        });
        self.announce_reachable();
        self.humble_peers.review(now(), &self.graph, &self.mirrors.participants);
    }

    fn announce_reachable(&mut self) {
        let keys = self.proxies.imports.keys_behind(|peer| ACKNOWLEDGEMENTS.lock().is_heard(now(), peer));
        self.proxies.handover.announce(keys);
    }

    /// Handles the interruptions that the graph does not show. Returns whether a [`sync`](Self::sync) has to follow.
    pub(crate) fn review_rediscoveries(&mut self) -> Result<bool> {
        let present = self.graph.participants();
        ACKNOWLEDGEMENTS.lock().expire(now(), &present);
        let pairs = ACKNOWLEDGEMENTS.lock().take_rediscovering();
        self.resume_calls(&pairs.keys().map(|(peer, _)| *peer).collect());
        let mut is_news = false;
        for ((_, own), last_confirmed) in pairs.into_iter().filter(|((peer, _), _)| peer.is_discovery_server()) {
            let Some(place) = self.mirrors.participants.note_forgotten(own) else { continue };
            log::warn!(
                "a discovery server has forgotten the bridge, as after a restart. If the server was killed, nodes that \
                 ran before may miss new ones until they are restarted, as on Fast DDS"
            );
            // The server has passed no later node on to any peer.
            self.mirrors.move_new_nodes(place, last_confirmed, &mut self.routes);
            is_news = true;
        }
        let mut unused = self.mirrors.participants.forgotten();
        unused.retain(|place| !self.mirrors.is_in_use(*place));
        for place in &unused {
            self.replace_participant(*place)?;
        }
        self.mirrors.participants.keep_one_open()?;
        Ok(is_news || !unused.is_empty())
    }

    /// The lease of the bridge has ended only at these peers.
    fn resume_calls(&mut self, peers: &HashSet<ParticipantId>) {
        let imports = self.proxies.imports.endpoints.iter();
        for (_, Import { endpoint, .. }) in imports.filter(|(guid, _)| peers.contains(&guid.participant())) {
            let Some(loss) = loss_of(endpoint, self.mirrors.exports()) else { continue };
            losses::warn_of(LossCause::Interruption, now(), &endpoint.name, loss);
            if endpoint.kind == Kind::Service {
                self.routes.calls.resume(now(), &endpoint.name);
            }
        }
    }

    /// Reads the graph of the domain, and updates both sides. Returns when to do so again even if no graph changes.
    pub(crate) fn sync(&mut self, options: &Options, member: &Member) -> Result<Option<Time>> {
        if let Some(graph) = self.mirrors.participants.new_graph(now()) {
            self.graph = graph;
        }
        let entries = member.entries()?;
        self.proxies.handover.follow(&entries);
        let dds_sites = bridges(&self.graph).into_values().collect();
        self.exports = Exports::of(&entries, options, member.context.id(), &dds_sites);
        let mut others = entries.iter().filter(|entry| is_bridge_node(entry) && entry.ctx_id != member.context.id());
        self.exports.has_forwarder = others.any(|it| read_note(member.context.dir(), it.ctx_id, FORWARDS).is_some());
        self.routes.outward.hide(std::mem::take(&mut self.exports.hidden));
        self.humble_peers.review(now(), &self.graph, &self.mirrors.participants);
        self.review_relief();
        // Proxies come first: a new reader gets latched messages at once, and their proxy needs the reader's hash.
        let (graph, exports, before) = (&self.graph, &self.exports, &self.proxies.imports);
        let start = now();
        let (site, relief) = (member.site, &self.relief);
        let imports = Imports::of(&Situation { now: start, options, site, graph, exports, relief, before });
        for (participant, excess) in imports.excesses.difference(&before.excesses) {
            self.rejections.exceed(&peer_name(*participant), *excess);
        }
        for peer in imports.unchecked.difference(&before.unchecked) {
            log::warn!("{}: {UNCHECKED_TYPES}", peer_name(*peer));
        }
        if let Some(node) = imports.forwarded_twice(exports).filter(|_| !self.has_warned_of_forwarder) {
            self.has_warned_of_forwarder = true;
            log::warn!(
                "this bridge forwards the node {node:?}, and another bridge shows it on DDS too. {TWO_FORWARDERS}"
            );
        }
        report_interruptions(&mut self.interrupted, before, &imports, exports);
        let known = before.troubles();
        keys::learn(&member.context, &exports.wanted);
        for (name, trouble) in imports.troubles().into_iter().filter(|(name, _)| !known.contains_key(name)) {
            log::warn!("{name:?}: {trouble}");
        }
        self.proxies.update(imports, &mut self.routes);
        self.proxies.deliver_last_messages(&self.graph, &self.exports, &mut self.routes);
        self.announce_reachable();
        let in_use = self.proxies.imports.endpoints.values().map(|import| &*import.endpoint.name).collect();
        let unfinished = self.mirrors.update(std::mem::take(&mut self.exports.wanted), &in_use, &mut self.routes);
        self.mirror_departed_clients(&entries, options);
        self.proxies.replace_outdated(&mut self.routes);
        let Imports { unannounced, handovers, .. } = &self.proxies.imports;
        let waits = unannounced.values().map(|since| *since + ANNOUNCEMENT_DELAY).chain(handovers.values().copied());
        Ok(least([unfinished, waits.filter(|end| *end > start).min(), self.mirrors.participants.graph_due()]))
    }

    /// Sends the requests of clients that have left before the bridge saw them, through the bridge's own node. That is
    /// left out if a rule might deny such a client's node, or if the client might have belonged to another bridge.
    fn mirror_departed_clients(&mut self, entries: &[Detail], options: &Options) {
        let calls = &mut self.routes.calls;
        for (gid, name) in calls.clients_without_mirror() {
            let has_left = entries.iter().all(|entry| entry.gid != gid);
            if !has_left || options.dds.forward || options.view.rules.depend_on_node(&name) {
                continue;
            }
            let Some(guid) = calls.service(&name) else { continue };
            let Some(service) = self.proxies.imports.endpoints.get(&guid).map(|it| &it.endpoint) else { continue };
            let client = Endpoint {
                kind: Kind::Client,
                name: options.view.to_network(Kind::Client, &name),
                qos: Qos { depth: CALL_DEPTH, ..service.qos },
                ..service.clone()
            };
            match new_caller(
                gid,
                self.mirrors.participants.own_node(),
                &client,
                guid.participant().is_cyclone(),
                self.inbox.clone(),
            ) {
                Ok(caller) => {
                    calls.add_client(gid, caller);
                    calls.remove_client(now(), &gid);
                }
                Err(reason) => log::warn!("cannot send a request to {name:?}: {reason}"),
            }
        }
    }

    /// Whether a request waits for a mirror that only a [`sync`](Self::sync) can create.
    pub(crate) fn has_client_without_mirror(&self) -> bool {
        !self.routes.calls.clients_without_mirror().is_empty()
    }

    /// Makes DDS use a network address that this computer has got. A [`sync`](Self::sync) has to follow.
    pub(crate) fn use_new_address(&mut self, address: Ipv4Addr) -> Result<()> {
        // A new participant needs the update too, because Fast DDS keeps one list of interfaces for the process.
        if self.mirrors.participants.update_addresses().is_ok() && !has_interface_list() {
            log::info!("DDS now also uses the address {address}");
            return Ok(());
        }
        log::warn!("the DDS participants are replaced, because they cannot use the new address {address}");
        (0..self.mirrors.participants.count()).try_for_each(|place| self.replace_participant(place))
    }

    /// Tells DDS that an interface is gone, so that DDS joins its multicast group again if the adapter is replugged.
    /// That is not done for an interface that is only down, because peers would not reach it for a second longer.
    pub(crate) fn forget_interface(&self) {
        // After a failure here, `use_new_address` fails too, and replaces the participants.
        let _ = self.mirrors.participants.update_addresses();
    }

    /// Replaces a participant that misses a peer. Returns whether it has, and a [`sync`](Self::sync) has to follow.
    pub(crate) fn replace_blind_participant(&mut self) -> Result<bool> {
        // A forgotten participant may miss new peers, and keep those that have left.
        if !self.mirrors.participants.forgotten().is_empty() {
            return Ok(false);
        }
        let Some((place, peer)) = self.mirrors.participants.take_blind_view(now()) else { return Ok(false) };
        log::warn!("one DDS participant is replaced, because only the others reach {}", peer_name(peer));
        self.replace_participant(place)?;
        Ok(true)
    }

    fn replace_participant(&mut self, place: usize) -> Result<()> {
        let moved = self.mirrors.replace_participant(place, &mut self.routes)?;
        self.interrupted.add(now(), &moved);
        self.startup = Some(Startup::begin());
        Ok(())
    }

    pub(crate) fn refusals(&self) -> impl Iterator<Item = &Refusal> {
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

fn report_interruptions(interrupted: &mut Interrupted, before: &Imports, imports: &Imports, exports: &Exports) {
    let is_gone = |guid| !imports.endpoints.contains_key(guid) && !imports.left_to_zenoh.contains_key(guid);
    let gone = before.endpoints.iter().filter(|(guid, _)| is_gone(*guid));
    interrupted.note_absent(&Vec::from_iter(gone.map(|(guid, import)| (*guid, &import.endpoint))), &exports.wanted);
    for (guid, Import { endpoint, .. }) in &imports.endpoints {
        let is_new = !before.endpoints.contains_key(guid);
        let returned = is_new.then(|| interrupted.take_returned(*guid, endpoint)).flatten();
        if let Some(loss) = interrupted.take(now(), endpoint).or(returned) {
            losses::warn_of(LossCause::Interruption, now(), &endpoint.name, loss);
        }
    }
}
