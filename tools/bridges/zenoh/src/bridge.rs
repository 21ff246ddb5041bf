//! The main loop of the bridge. It keeps the graphs of both sides up to date, sends the domain's messages, and forwards
//! service calls. Start at [`Bridge::run`]; `events` and `entities` handle what arrives from the network.
//!
//! Each bridge, node and endpoint announces itself with a Zenoh liveliness *token*, and a remote entity gets a proxy.

mod entities;
mod events;

use crate::error::{Error, Result, link};
use crate::format::{frame, token};
use crate::gateway::links::Links;
use crate::gateway::sockets::Gateway;
use crate::inward::calls::IncomingCalls;
use crate::inward::feed_receivers::FeedReceivers;
use crate::inward::sample_receivers::SampleReceivers;
use crate::link::clocks::Clocks;
use crate::link::outbox::Outbox;
use crate::link::session::{Callers, Router};
use crate::outward::calls::OutgoingCalls;
use crate::outward::senders::Senders;
use crate::outward::silence::SilenceDetector;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use crate::routes::nodes::Nodes;
use crate::routes::peer_rules::filters;
use crate::routes::sites::Sites;
use crate::routes::tokens;
use shoal_bridge_core::files::left_behind;
use shoal_bridge_core::handover::{BridgeKind, Handover, Key};
use shoal_bridge_core::local::graph::slots_for_proxies;
use shoal_bridge_core::local::leases::Leases;
use shoal_bridge_core::losses;
use shoal_bridge_core::member::{Member, Stop, ZENOH_NODE};
use shoal_bridge_core::memory::MemoryQuotas;
use shoal_bridge_core::options::{LinkOptions, Options};
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_core::status::{Status, StatusWriter};
use shoal_bridge_core::time::{Time, least, now};
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::{Waitable, wait};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};
use zenoh::sample::{Sample, SampleKind};
use zenoh::{Session, Wait};

/// While a large system starts, the graph changes constantly. After reading the graph, the bridge waits this many times
/// as long as the read took before it reads again, but no longer than [`TICK`].
const SYNC_PAUSE_FACTOR: u32 = 10;

/// How often the bridge writes its status, and removes the proxies of entities that have left the network.
const TICK: Duration = Duration::from_secs(1);

/// How long a bridge that is stopping waits for a busy link to send its last messages.
const FLUSH_TIME: Duration = Duration::from_secs(2);

const NODE_RULES: &str = "a rule names nodes, and a DDS bridge runs too. If a topic or service crosses Zenoh for some nodes \
                          of two robots, DDS does not carry it for their other nodes. Write rules for topics instead";

/// What the bridge knows of the network's graph.
#[derive(Default)]
struct Network {
    sites: Sites,
    nodes: Nodes,
    /// The remote entities. This map and the next two are keyed by liveliness token.
    entities: HashMap<String, Entity>,
    refused: HashMap<String, Refusal>,
    /// The entities whose tokens have been withdrawn, and when that happened.
    absent: HashMap<String, Instant>,
    /// The absent entities' tokens, by the ID of the probe that checks whether the link to their bridge still works.
    probed: HashMap<frame::Id, String>,
    /// The entities that have no proxy yet, because shared memory or the registry was full.
    pending: HashSet<String>,
    /// The endpoints that a DDS bridge of the domain reaches too.
    on_dds: HashSet<Key>,
    /// How many slots of the registry the other bridges of the domain leave to this one.
    slots: usize,
    entities_per_site: HashMap<frame::Site, usize>,
    /// Events that are postponed until Zenoh has computed its routes, and the time at which that wait began.
    postponed: Vec<Event>,
    since: Option<Instant>,
    /// When to call `reconcile_proxies` again: a proxy may be waiting for another bridge of this domain to create it,
    /// or for its messages to be sent before it is replaced.
    reconcile_at: Option<Instant>,
}

impl Network {
    fn is_on_dds(&self, entity: &Entity) -> bool {
        !self.on_dds.is_empty() && entity.handover_key().is_some_and(|key| self.on_dds.contains(&key))
    }
}

/// Connects a domain with the network, until it is closed.
pub struct Bridge {
    options: Options,
    network: Network,
    exports: Exports,
    /// The local entities that the rules hide from the network.
    hidden: Vec<Refusal>,
    senders: Senders,
    outgoing: OutgoingCalls,
    /// `samples` receives the messages of `rmw_zenoh_cpp` publishers, and `feeds` those that other bridges send.
    samples: SampleReceivers,
    feeds: FeedReceivers,
    /// The traffic that `samples` and `feeds` have received.
    arrived: Counters,
    incoming: IncomingCalls,
    events: Receiver<Event>,
    inbox: Inbox,
    handover: Handover,
    silence: SilenceDetector,
    member: Member,
    outbox: Outbox,
    callers: Callers,
    memory: Arc<MemoryQuotas>,
    /// The remote publishers with AUTOMATIC liveliness, by token. `rmw_zenoh_cpp` reports only that such a publisher
    /// exists, and so does a bridge until the feed runs. So this bridge renews the lease while the token exists.
    leases: Leases<String>,
    clocks: Clocks,
    status: StatusWriter,
    /// The graph of the domain has changed since the bridge last read it.
    needs_sync: bool,
    /// The earliest time at which the bridge reads the graph again.
    next_sync: Instant,
    /// Like `next_sync`, but earlier. It applies while a request or response waits for the graph to be read.
    next_urgent_sync: Instant,
    next_tick: Instant,
    _token: zenoh::liveliness::LivelinessToken,
    router: Router,
    gateway: Gateway,
}

impl Bridge {
    /// Joins the domain and the network. The bridge connects in the background, so the order in which peers start does
    /// not matter.
    ///
    /// # Errors
    /// The domain cannot be joined, an endpoint cannot be used, or an address is in use.
    pub fn start(options: Options) -> Result<Self> {
        let member = Member::join(options.domain_id, ZENOH_NODE, options.link.reach())?;
        let (domain, site, wake_up) = (options.view.domain_id, member.site, member.wake_up.clone());
        let (inbox, events) = Inbox::new(wake_up.clone());
        let links = Links::new(site, move || wake_up.trigger());
        let open = |endpoints| Router::open(&options.link, endpoints);
        let (gateway, router) = Gateway::start(&options.link, links.clone(), filters(&options.view, &links), open)?;
        let (session, quotas) = (router.session.clone(), options.link.quotas);
        let space = member.context.dir().space().map_or(u64::MAX, |space| space.total);
        let feeds = FeedReceivers::new(member.context.clone(), &session, frame::address(domain, site), &inbox)?;
        let own = frame::bridge_token(domain, site, member.context.id(), options.name.as_str());
        watch(&session, frame::bridge_tokens(), &inbox, |key, is_alive| Event::Bridge { key, is_alive })?;
        watch(&session, token::all(domain), &inbox, |key, is_alive| Event::Token { key, is_alive })?;
        let mut bridge = Self {
            network: Network::default(),
            exports: Exports::new(site, &options.view),
            hidden: Vec::new(),
            senders: Senders::new(member.context.clone(), options.topics.clone()),
            outgoing: OutgoingCalls::new(member.context.clone(), options.patience),
            samples: SampleReceivers::default(),
            feeds,
            arrived: Counters::default(),
            incoming: IncomingCalls::new(
                member.context.clone(),
                now(),
                options.patience.saturating_add(options.link.timeout),
            ),
            events,
            inbox,
            handover: Handover::new(&member.context, BridgeKind::Zenoh),
            silence: SilenceDetector::default(),
            member,
            memory: MemoryQuotas::new(space, quotas.memory, quotas.message, links.rejections.clone()),
            outbox: Outbox { session: session.clone(), links, domain, site },
            callers: Callers::new(router.runtime.clone()),
            leases: Leases::default(),
            clocks: Clocks::new(&session)?,
            status: StatusWriter::default(),
            needs_sync: true,
            next_sync: Instant::now(),
            next_urgent_sync: Instant::now(),
            next_tick: Instant::now(),
            _token: session.liveliness().declare_token(own).wait().map_err(link("cannot show the bridge to others"))?,
            options,
            router,
            gateway,
        };
        bridge.sync_graph()?;
        let Options { domain_id, link: LinkOptions { listen, connect, .. }, .. } = &bridge.options;
        let listens = listen.iter().map(|endpoint| format!("listens on {endpoint}"));
        let connects = connect.iter().map(|endpoint| format!("connects to {endpoint}"));
        log::info!("domain {domain_id} {}", listens.chain(connects).collect::<Vec<_>>().join(", "));
        Ok(bridge)
    }

    /// Leaves the domain and the network without withdrawing the tokens one by one. As after a killed bridge, both
    /// sides then wait for the next bridge.
    pub fn close(mut self) {
        self.gateway.close(FLUSH_TIME, || {
            self.callers.close();
            self.router.close();
        });
        self.outgoing.save();
        self.cut_off_publishers();
        // This fails only in a forked child.
        let _ = self.member.context.shutdown();
    }

    /// Returns the handle that makes [`run`](Self::run) return.
    pub fn stopper(&self) -> Stop {
        self.member.stop.clone()
    }

    /// Runs until the bridge is [stopped](Stop::stop). Calls `is_alive` once a second as a heartbeat.
    ///
    /// # Errors
    /// The registry of the domain is damaged, or [`Error::Outlived`].
    pub fn run(&mut self, mut is_alive: impl FnMut()) -> Result<()> {
        while !self.member.stop.is_requested() {
            if self.needs_sync && self.next_sync <= Instant::now() {
                self.sync_graph()?;
            }
            // Most steps return the time of their next run. The loop sleeps until the earliest of these times.
            let routes = self.handle_events();
            if self.network.reconcile_at.take_if(|at| *at <= Instant::now()).is_some() {
                self.reconcile_proxies();
            }
            let sending = self.senders.forward(&self.outbox, &self.exports)?;
            if self.next_tick <= Instant::now() {
                self.tick()?;
                is_alive();
            }
            let calling = self.forward_calls()?;
            let receiving = self.feeds.poll(&self.outbox, &self.network.sites);
            let watching = self.probe_sites();
            let timers = least([sending, calling, receiving, watching, self.renew_leases(), self.samples.retry(now())]);
            let timers = timers.map(|due| Instant::now() + TICK.min(due - now()));
            let moments = [routes, timers, self.network.reconcile_at, self.needs_sync.then_some(self.next_sync)];
            self.sleep(moments.into_iter().flatten().fold(self.next_tick, Instant::min))?;
        }
        Ok(())
    }

    /// Forwards requests and responses, and returns the time at which to call again.
    ///
    /// A request or response is sent only after the tokens of all entities that were created before it. If a node
    /// subscribes and then calls a service, the remote bridge thus has the subscription when the service publishes.
    fn forward_calls(&mut self) -> Result<Option<Time>> {
        let taken = now();
        let has_requests = self.outgoing.take(taken);
        if self.incoming.take_responses(taken) || has_requests {
            self.check_graph()?;
            if self.needs_sync {
                self.outgoing.save_if_due(taken);
            }
            if self.needs_sync && self.next_urgent_sync > Instant::now() {
                let pause = self.next_urgent_sync.saturating_duration_since(Instant::now());
                return Ok(Some(now() + pause));
            } else if self.needs_sync {
                self.sync_graph()?;
            }
            self.incoming.send_responses();
        }
        if has_requests {
            self.announce_departed_clients(taken);
            self.outgoing.send(taken, self.outbox.has_room_for_calls(), &mut self.callers, &self.exports, &self.inbox);
        }
        self.outgoing.save_if_due(taken);
        Ok(self.outgoing.due())
    }

    /// Probes the sites that do not answer, and reports them to the domain's DDS bridge. Returns when to call again.
    fn probe_sites(&mut self) -> Option<Time> {
        if now() < self.silence.next {
            return Some(self.silence.next);
        }
        let ask = |site, feed, round| self.outbox.answer(site, feed, round, frame::FrameBody::Ask);
        let silent = self.silence.poll(now(), &self.senders.awaited_sites(), ask);
        if self.handover.has_others() {
            self.handover.announce(silent);
        }
        self.silence.is_waiting().then_some(self.silence.next)
    }

    fn check_graph(&mut self) -> Result<()> {
        let mut ready = [false];
        wait(
            &self.member.context,
            &[Waitable::Guard(self.member.node.graph_guard())],
            &mut ready,
            Some(Duration::ZERO),
        )?;
        self.needs_sync |= ready[0];
        Ok(())
    }

    fn tick(&mut self) -> Result<()> {
        self.next_tick = Instant::now() + TICK;
        if self.member.context.dir().is_lost() {
            return Err(Error::Outlived("the files of the domain were removed"));
        }
        if self.outbox.links.is_abandoned() {
            return Err(Error::Outlived("Zenoh no longer tries to connect"));
        }
        self.expire();
        self.retry_pending_proxies();
        self.senders.write_checkpoints();
        self.senders.tidy();
        self.senders.update_links(&self.outbox);
        if let Some(lost) = self.outbox.links.lost() {
            self.outgoing.on_link_lost(now(), now() - lost.elapsed());
        }
        self.exports.tidy(now());
        self.outgoing.tidy(now(), &self.exports);
        self.feeds.tidy(now(), self.samples.streams());
        self.incoming.tidy(now());
        self.write_status();
        Ok(())
    }

    fn sleep(&mut self, until: Instant) -> Result<()> {
        let guards = [Waitable::Guard(self.member.node.graph_guard()), Waitable::Guard(&self.member.wake_up)];
        let items = guards.into_iter().chain(self.senders.waitables()).chain(self.incoming.waitables());
        let items: Vec<_> = items.collect();
        let mut ready = vec![false; items.len()];
        wait(&self.member.context, &items, &mut ready, Some(until.saturating_duration_since(Instant::now())))?;
        self.needs_sync |= ready[0];
        Ok(())
    }

    /// Reads the graph of the domain, and updates the tokens and the proxies.
    fn sync_graph(&mut self) -> Result<()> {
        let begun = Instant::now();
        self.needs_sync = false;
        let (entries, session) = (self.member.entries()?, &self.outbox.session);
        self.network.slots = slots_for_proxies(&entries, self.member.context.id());
        self.hidden.clear();
        let own = tokens::outwards(&self.options.view, self.member.site, &entries, &mut self.hidden);
        self.exports.update(&self.options.view, &entries, &own, &self.member.context.demands());
        let living = entries.iter().map(|entry| entry.ctx_id).collect();
        let files = self.member.context.dir().names().unwrap_or_default();
        // Load the watermarks of earlier bridges before any message can arrive, so that no loss is counted twice.
        self.feeds.inherit(now(), left_behind(&files, &living));
        // Listen before the tokens are declared: a remote client or publisher may send as soon as it sees a token.
        self.incoming.set_services(now(), session, &self.exports.served, &self.inbox);
        let fed = self.feeds.update(&self.exports);
        self.samples.update(session, &self.exports, &fed, &self.inbox);
        self.exports.announce(session, &own);
        self.network.nodes.refresh(self.member.context.id(), &entries);
        self.outgoing.inherit(now(), left_behind(&files, &living));
        // Find the domain's DDS bridges, which may carry the same topics.
        self.handover.follow(&entries);
        if self.handover.has_others() {
            self.expire();
            if self.options.view.rules.are_about_nodes() {
                self.outbox.links.warn_once(NODE_RULES.into());
            }
        }
        self.reconcile_proxies();
        self.next_urgent_sync = Instant::now() + TICK.min(begun.elapsed());
        self.next_sync = Instant::now() + TICK.min(begun.elapsed() * SYNC_PAUSE_FACTOR);
        Ok(())
    }

    /// Writes the small files in the domain's directory that `--status` and `shoal top` read.
    fn write_status(&mut self) {
        let mut status = Status {
            listen: self.options.link.listen.iter().map(ToString::to_string).collect(),
            connect: self.options.link.connect.iter().map(ToString::to_string).collect(),
            not_namespaced: self.exports.not_namespaced.clone(),
            rejections: self.outbox.links.rejections.all(),
            links: self.clocks.measure(&self.outbox.session, &self.outbox.links),
            troubles: losses::recent(now()),
            remotes: self.network.sites.names(),
            lost_sites: self.network.sites.lost().collect(),
            remote_nodes: self.network.nodes.count(),
            ..Status::new(&self.options, &mut self.arrived, &mut self.senders.counters)
        };
        status.obstacles.extend(self.outbox.links.obstacles());
        let of_peers = self.outbox.links.refusals();
        let refused = self.hidden.iter().chain(self.network.refused.values()).chain(&of_peers);
        self.status.write_refused(&self.member.context, refused);
        self.status.write(&self.member.context, status);
    }
}

/// Sends the loop an event for each token under `key` that exists, appears or disappears.
fn watch(session: &Session, key: String, inbox: &Inbox, event: fn(String, bool) -> Event) -> Result<()> {
    let inbox = inbox.clone();
    let callback =
        move |token: Sample| inbox.send(event(token.key_expr().to_string(), token.kind() == SampleKind::Put));
    let tokens = session.liveliness().declare_subscriber(key).history(true).callback(callback);
    tokens.background().wait().map_err(link("cannot listen for nodes on the network"))
}
