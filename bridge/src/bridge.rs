//! The bridge: one loop, which keeps both sides up to date and sends what the domain says.

mod entities;
mod events;

use crate::domain::member::Member;
use crate::error::{link, Error, Result};
use crate::format::{frame, token};
use crate::inward::arrivals::Arrivals;
use crate::inward::receptions::Receptions;
use crate::inward::requests::Requests;
use crate::link::clocks::{wall, Clocks};
use crate::link::failures::{self, Watchdog};
use crate::link::links::{links, Links};
use crate::link::post::Post;
use crate::link::session::{open, LinkOptions};
use crate::outward::calls::Calls;
use crate::outward::departures::Departures;
use crate::routes::entity::Entity;
use crate::routes::exports::Exports;
use crate::routes::inbox::{Event, Inbox};
use crate::routes::names::BridgeName;
use crate::routes::nodes::Nodes;
use crate::routes::policy::TopicSetting;
use crate::routes::rules::Refusal;
use crate::routes::sites::Sites;
use crate::routes::traffic::{Counters, Traffic};
use crate::routes::view::View;
use crate::status::{Status, Teller, TopicStatus};
use parking_lot::Mutex;
use shoal_rmw::{wait, GuardCondition, Waitable};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::sample::{Sample, SampleKind};
use zenoh::{Session, Wait};

/// While a large system starts, the graph changes all the time. Looking at it takes at most one part in this many of
/// the bridge's time, but is not put off for longer than [`TICK`].
const SHARE: u32 = 10;

/// How often the bridge writes its status, and removes what has gone from the network.
const TICK: Duration = Duration::from_secs(1);

/// How long a bridge that ends waits for a busy link.
const LAST_WORDS: Duration = Duration::from_secs(2);

/// What a bridge connects.
#[derive(Clone, Debug)]
pub struct Options {
    /// `ROS_DOMAIN_ID` on this computer.
    pub domain_id: usize,
    /// What other bridges call it.
    pub name: BridgeName,
    /// What crosses, and under which names.
    pub view: View,
    /// How much of a link topics may use.
    pub topics: Vec<TopicSetting>,
    /// How long publishers and subscriptions stay whose link is lost.
    pub patience: Duration,
    /// Whom it meets.
    pub link: LinkOptions,
}

/// Ends a bridge, from any thread.
#[derive(Clone)]
pub struct Stop {
    asked: Arc<AtomicBool>,
    called: Arc<GuardCondition>,
}

impl Stop {
    /// Whether [`stop`](Self::stop) was called.
    pub fn is_asked(&self) -> bool {
        self.asked.load(Ordering::Relaxed)
    }

    /// The bridge leaves both sides, and its loop returns.
    pub fn stop(&self) {
        self.asked.store(true, Ordering::Relaxed);
        self.called.trigger();
    }
}

/// What the bridge knows of the network's graph.
#[derive(Default)]
struct Network {
    sites: Sites,
    nodes: Nodes,
    /// These three are by token.
    entities: HashMap<String, Entity>,
    refused: HashMap<String, Refusal>,
    /// The entities whose tokens have gone, and when.
    absent: HashMap<String, Instant>,
    /// What is new, and since when it waits for routes.
    postponed: Vec<Event>,
    since: Option<Instant>,
    /// When to show what was left to another bridge.
    deferred: Option<Instant>,
}

/// Connects a domain with the network, until it is closed.
pub struct Bridge {
    options: Options,
    network: Network,
    exports: Exports,
    /// What the network may not see of the domain.
    hidden: Vec<Refusal>,
    departures: Departures,
    calls: Calls,
    arrivals: Arrivals,
    receptions: Receptions,
    /// What these two have brought.
    arrived: Counters,
    requests: Requests,
    events: Receiver<Event>,
    inbox: Inbox,
    member: Member,
    post: Post,
    links: Arc<Mutex<Links>>,
    clocks: Clocks,
    watchdog: Watchdog,
    teller: Teller,
    asked: Arc<AtomicBool>,
    /// The domain has changed since the last look.
    is_due: bool,
    /// Not before this.
    next_look: Instant,
    next_tick: Instant,
    _token: zenoh::liveliness::LivelinessToken,
}

impl Bridge {
    /// Joins both sides. It connects in the background, so it does not matter who starts first.
    ///
    /// # Errors
    /// The domain cannot be joined, an endpoint cannot be used, or an address is in use.
    pub fn start(options: Options) -> Result<Self> {
        let member = Member::join(options.domain_id)?;
        failures::log_them();
        let session = open(&options.link)?;
        let (domain, site, called) = (options.view.domain_id, member.site, member.called.clone());
        let (inbox, events) = Inbox::new(called.clone());
        let receptions = Receptions::new(&session, frame::address(domain, site), &inbox)?;
        let own = frame::bridge_token(domain, site, member.context.id(), options.name.as_str());
        watch(&session, frame::bridge_tokens(), &inbox, |key, is_alive| Event::Bridge { key, is_alive })?;
        watch(&session, token::all(domain), &inbox, |key, is_alive| Event::Token { key, is_alive })?;
        let mut bridge = Self {
            network: Network::default(),
            exports: Exports::new(site, &options.view),
            hidden: Vec::new(),
            departures: Departures::new(member.context.clone(), options.topics.clone()),
            calls: Calls::default(),
            arrivals: Arrivals::default(),
            receptions,
            arrived: Counters::default(),
            requests: Requests::default(),
            events,
            inbox,
            member,
            post: Post::new(session.clone(), domain, site, called.clone())?,
            links: links(&session, move || called.trigger())?,
            clocks: Clocks::new(&session)?,
            watchdog: Watchdog::default(),
            teller: Teller::new(),
            asked: Arc::default(),
            is_due: true,
            next_look: Instant::now(),
            next_tick: Instant::now(),
            _token: session.liveliness().declare_token(own).wait().map_err(link("cannot show the bridge to others"))?,
            options,
        };
        bridge.look()?;
        let Options { domain_id, link: LinkOptions { listen, connect, .. }, .. } = &bridge.options;
        let listens = listen.iter().map(|endpoint| format!("listens on {endpoint}"));
        let connects = connect.iter().map(|endpoint| format!("connects to {endpoint}"));
        log::info!("domain {domain_id} {}", listens.chain(connects).collect::<Vec<_>>().join(", "));
        Ok(bridge)
    }

    /// Leaves both sides all at once, as a bridge that is killed does. So both wait for a successor.
    pub fn close(mut self) {
        self.post.drain(LAST_WORDS);
        if let Err(reason) = self.post.session.close().wait() {
            log::warn!("cannot close the Zenoh session: {reason}");
        }
        self.cut_off_publishers();
        // This fails only in a forked child.
        let _ = self.member.context.shutdown();
    }

    /// Ends it later.
    pub fn stopper(&self) -> Stop {
        Stop { asked: self.asked.clone(), called: self.member.called.clone() }
    }

    /// Works until it is [stopped](Stop::stop).
    ///
    /// # Errors
    /// The registry of the domain is damaged, or [`Error::Outlived`].
    pub fn run(&mut self) -> Result<()> {
        while !self.asked.load(Ordering::Relaxed) {
            if self.is_due && self.next_look <= Instant::now() {
                self.look()?;
            }
            let routes = self.handle_events();
            if self.network.deferred.take_if(|at| *at <= Instant::now()).is_some() {
                self.settle();
            }
            let sending = self.departures.forward(&mut self.post, &self.exports)?;
            if self.next_tick <= Instant::now() {
                self.tick()?;
            }
            self.calls.forward(&self.post, &self.exports, &self.inbox);
            self.is_due |= self.calls.are_early() && self.post.has_room_for_calls();
            self.requests.answer(&self.post.calls);
            let receiving = self.receptions.tick(&mut self.post, &self.network.sites);
            let moments = [routes, sending, receiving, self.network.deferred, self.is_due.then_some(self.next_look)];
            self.sleep(moments.into_iter().flatten().fold(self.next_tick, Instant::min))?;
        }
        Ok(())
    }

    fn tick(&mut self) -> Result<()> {
        self.next_tick = Instant::now() + TICK;
        if self.member.context.dir().is_removed() {
            return Err(Error::Outlived("the files of the domain were removed"));
        }
        if self.watchdog.has_given_up(&self.post.session, &self.options.link) {
            return Err(Error::Outlived("Zenoh no longer tries to connect"));
        }
        self.expire();
        self.departures.write_ledgers();
        self.tell();
        Ok(())
    }

    /// Waits until there is something to do.
    fn sleep(&mut self, until: Instant) -> Result<()> {
        let guards = [Waitable::Guard(self.member.node.graph_guard()), Waitable::Guard(&self.member.called)];
        let items = guards.into_iter().chain(self.departures.waitables()).chain(self.requests.waitables());
        let items: Vec<_> = items.collect();
        let mut ready = vec![false; items.len()];
        wait(&self.member.context, &items, &mut ready, Some(until.saturating_duration_since(Instant::now())))?;
        self.is_due |= ready[0];
        Ok(())
    }

    /// Brings both sides up to date with the domain.
    fn look(&mut self) -> Result<()> {
        let begun = Instant::now();
        self.is_due = false;
        let (entries, session) = (self.member.entries()?, &self.post.session);
        self.hidden.clear();
        let own = self.options.view.outwards(self.member.site, &entries, &mut self.hidden);
        self.exports.survey(&self.options.view, &entries, &own, &self.member.context.wishes());
        // A client that sees a service may ask at once, and a publisher that sees a subscription may send at once.
        self.requests.follow(session, &self.exports.served, &self.inbox);
        let fed = self.receptions.follow(&self.exports);
        self.arrivals.follow(session, &self.exports, &fed, &self.inbox);
        self.exports.show(session, &own);
        self.network.nodes.refresh(self.member.context.id(), &entries);
        self.settle();
        self.next_look = Instant::now() + TICK.min(begun.elapsed() * SHARE);
        Ok(())
    }

    /// Writes the status.
    fn tell(&mut self) {
        let topic = |direction: &str, (name, traffic): (&str, Traffic)| TopicStatus {
            name: name.to_owned(),
            direction: direction.to_owned(),
            traffic,
            per_second: Traffic::default(),
        };
        let arriving = self.arrived.totals().map(|crossing| topic("in", crossing));
        let departing = self.departures.counters.totals().map(|crossing| topic("out", crossing));
        let mut topics: Vec<_> = arriving.chain(departing).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        let status = Status {
            pid: std::process::id(),
            time: wall(),
            name: self.options.name.as_str().to_owned(),
            listen: self.options.link.listen.clone(),
            connect: self.options.link.connect.clone(),
            links: self.clocks.measure(&self.post.session),
            remotes: self.network.sites.names(),
            remote_nodes: self.network.nodes.count(),
            topics,
            ..Status::default()
        };
        self.teller.tell_refused(&self.member.context, self.hidden.iter().chain(self.network.refused.values()));
        self.teller.tell(&self.member.context, status);
    }
}

/// Tells the loop of the tokens under a key that are there, come and go.
fn watch(session: &Session, key: String, inbox: &Inbox, event: fn(String, bool) -> Event) -> Result<()> {
    let inbox = inbox.clone();
    let tell = move |token: Sample| inbox.tell(event(token.key_expr().to_string(), token.kind() == SampleKind::Put));
    let tokens = session.liveliness().declare_subscriber(key).history(true).callback(tell);
    tokens.background().wait().map_err(link("cannot listen for nodes on the network"))
}
