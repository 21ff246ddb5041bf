//! The state of the open links, which the gateway shares with the rest of the bridge, and the warnings about them. In
//! this file, a link's backlog is the bytes in its send queue.

use super::queue::Queue;
use super::tcp::Reading;
use crate::format::frame::{Release, Site};
use parking_lot::Mutex;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::rules::Refusal;
use shoal_bridge_feed::path::LinkState;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use zenoh::qos::Priority;
use zenoh::session::ZenohId;

/// A link is full for a priority while this many bytes are queued that belong to no feed. Feeds have their own flow
/// control.
pub(super) const FULL_BYTES: usize = 128 << 10;

/// At most this many different warnings are logged.
const MAX_WARNINGS: usize = 256;

/// At most this many routers are remembered for having sent no Zenoh declaration on their last link.
const MAX_UNDECLARED_ROUTERS: usize = 256;

/// At most this many bridges of other releases are remembered. Then the list is cleared.
const MAX_OTHER_RELEASES: usize = 1024;

/// The IP addresses of this side and of the peer.
pub(super) type Addresses = (Option<IpAddr>, IpAddr);

/// A connection whose handshake is done. Only standby connections, which wait to replace it, hold weak references.
pub(crate) struct Link {
    /// The other end, such as `tcp/192.168.1.5:7447`.
    pub(crate) address: String,
    /// The common name (CN) in the peer's TLS certificate. `None`: the link has no TLS, or the certificate has no
    /// readable common name.
    pub(crate) certificate: Option<String>,
    pub(crate) session: ZenohId,
    pub(super) addresses: Addresses,
    /// Zenoh has a route through this link. It computes the routes to a router a moment after the handshake.
    pub(super) is_routed: AtomicBool,
    pub(super) state: Mutex<LinkState>,
    /// The latest measurement of TCP's throughput and round trip.
    pub(super) reading: Mutex<Option<Reading>>,
    pub(super) silence: Mutex<Duration>,
    pub(super) queue: Arc<Mutex<Queue>>,
    /// The sites that the peer has announced.
    pub(super) sites: Arc<Mutex<HashSet<Site>>>,
}

impl Link {
    /// The bytes that wait, and how many packets were dropped because the link was congested.
    pub(crate) fn congestion(&self) -> (usize, u64) {
        let queue = self.queue.lock();
        (queue.bytes, queue.dropped)
    }

    pub(crate) fn state(&self) -> LinkState {
        *self.state.lock()
    }

    pub(crate) fn reading(&self) -> Option<Reading> {
        *self.reading.lock()
    }

    /// How long the peer has left TCP data unacknowledged.
    pub(crate) fn silence(&self) -> Duration {
        *self.silence.lock()
    }
}

/// What the rules have kept from crossing one link.
pub(crate) type Refusals = Mutex<BTreeSet<Refusal>>;

#[derive(Default)]
struct State {
    open: Vec<Arc<Link>>,
    sessions: HashSet<ZenohId>,
    /// The routers that declared nothing on their last link.
    undeclared: HashSet<ZenohId>,
    /// The bridges of other releases, by the peer's name and its session.
    other_releases: HashMap<(String, ZenohId), Release>,
    lost: Option<Instant>,
    warnings: HashSet<String>,
    /// Why peers cannot join at present, by the address or token concerned.
    obstacles: BTreeMap<String, String>,
    refusals: Vec<Weak<Refusals>>,
}

/// The links of one gateway.
pub(crate) struct Links {
    /// The site of this bridge.
    pub(super) own_site: Site,
    state: Mutex<State>,
    pub(crate) rejections: Arc<Rejections>,
    /// Zenoh has stopped trying to connect to one of the configured addresses.
    pub(super) is_abandoned: AtomicBool,
    /// How many links in a row were closed because Zenoh had found no route through them.
    pub(super) unrouted: AtomicU32,
    /// The bridge is ending.
    pub(super) is_closing: watch::Sender<bool>,
    /// Wakes the loop of the bridge.
    pub(super) wake: Box<dyn Fn() + Send + Sync>,
}

/// Reserves a remote Zenoh session for one link, so that no second link connects to the same session.
pub(super) struct Reservation<'a>(&'a Links, ZenohId);

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.0.state.lock().sessions.remove(&self.1);
    }
}

impl Links {
    /// `wake` is called when a link comes or goes, gets a route, or is no longer full.
    pub(crate) fn new(own_site: Site, wake: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            own_site,
            state: Mutex::default(),
            rejections: Arc::default(),
            is_abandoned: AtomicBool::new(false),
            unrouted: AtomicU32::new(0),
            is_closing: watch::Sender::default(),
            wake: Box::new(wake),
        })
    }

    pub(crate) fn all(&self) -> Vec<Arc<Link>> {
        self.state.lock().open.clone()
    }

    /// A link that leads to a site.
    pub(crate) fn to(&self, site: Site) -> Option<Arc<Link>> {
        self.all().into_iter().find(|link| link.sites.lock().contains(&site))
    }

    /// Sums `counts` over all sites that are reached through the same link as `site`. With several such links, returns
    /// the smallest sum; with none, the count of `site` alone.
    pub(crate) fn sum_over_link(&self, site: Site, counts: &HashMap<Site, usize>) -> usize {
        let sum = |link: &Arc<Link>| {
            let sites = link.sites.lock();
            let behind = counts.iter().filter(|(other, _)| sites.contains(other));
            sites.contains(&site).then(|| behind.map(|(_, count)| count).sum())
        };
        self.all().iter().filter_map(sum).min().or(counts.get(&site).copied()).unwrap_or(0)
    }

    /// An empty set for a new link. [`refusals`](Self::refusals) includes the set until it is dropped.
    pub(crate) fn new_refusals(&self) -> Arc<Refusals> {
        let (new, all) = (Arc::default(), &mut self.state.lock().refusals);
        all.retain(|set| set.strong_count() > 0);
        all.push(Arc::downgrade(&new));
        new
    }

    /// What the rules have kept from crossing the open links.
    pub(crate) fn refusals(&self) -> Vec<Refusal> {
        let sets = self.state.lock().refusals.clone();
        sets.iter().filter_map(Weak::upgrade).flat_map(|set| set.lock().clone()).collect()
    }

    /// When a link was last lost.
    pub(crate) fn lost(&self) -> Option<Instant> {
        self.state.lock().lost
    }

    /// Whether Zenoh has routes through all links. Until then, it drops what it should send there.
    pub(crate) fn are_routed(&self) -> bool {
        self.state.lock().open.iter().all(|link| link.is_routed.load(Ordering::Relaxed))
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Ordering::Relaxed)
    }

    /// The shortest and the longest backlog of a priority among the links, without what belongs to feeds.
    pub(crate) fn backlogs(&self, priority: Priority) -> (usize, usize) {
        let state = self.state.lock();
        let backlogs = state.open.iter().map(|link| link.queue.lock().backlog(priority.into()));
        let ranges = backlogs.map(|bytes| (bytes, bytes));
        ranges.reduce(|(min, max), (bytes, _)| (min.min(bytes), max.max(bytes))).unwrap_or_default()
    }

    /// Whether a backlog makes a link full. The bridge's main loop is woken when the link has room again.
    pub(crate) fn is_full(backlog: usize) -> bool {
        backlog >= FULL_BYTES
    }

    pub(super) fn add(&self, link: Arc<Link>) {
        log::info!("is connected with {}", link.address);
        self.state.lock().open.push(link);
        (self.wake)();
    }

    pub(super) fn remove(&self, link: &Arc<Link>) {
        let state = &mut *self.state.lock();
        state.open.retain(|open| !Arc::ptr_eq(open, link));
        state.lost = Some(Instant::now());
        (self.wake)();
    }

    /// Reserves a remote Zenoh session. `None`: another link is connected or connecting to it.
    pub(super) fn reserve(&self, session: ZenohId) -> Option<Reservation<'_>> {
        let is_new = self.state.lock().sessions.insert(session);
        is_new.then(|| Reservation(self, session))
    }

    /// Records that a router has declared nothing on its link. Returns false if that was known, or the set is full.
    pub(super) fn record_undeclared(&self, session: ZenohId) -> bool {
        let undeclared = &mut self.state.lock().undeclared;
        undeclared.len() < MAX_UNDECLARED_ROUTERS && undeclared.insert(session)
    }

    pub(super) fn forget_undeclared(&self, session: ZenohId) {
        self.state.lock().undeclared.remove(&session);
    }

    /// Records that a peer is a bridge of another release, so that its next connections end in their handshake.
    pub(super) fn record_other_release(&self, peer: String, session: ZenohId, release: Release) {
        let known = &mut self.state.lock().other_releases;
        if known.len() >= MAX_OTHER_RELEASES {
            known.clear();
        }
        known.insert((peer, session), release);
    }

    pub(super) fn other_release(&self, peer: String, session: ZenohId) -> Option<Release> {
        self.state.lock().other_releases.get(&(peer, session)).copied()
    }

    /// Logs why a peer cannot join, and shows that in the status until `remove_obstacle` is called.
    pub(crate) fn set_obstacle(&self, key: &impl ToString, text: String) {
        self.warn_once(text.clone());
        self.state.lock().obstacles.insert(key.to_string(), text);
    }

    pub(crate) fn remove_obstacle(&self, key: &impl ToString) {
        self.state.lock().obstacles.remove(&key.to_string());
    }

    /// The obstacles, without repetitions.
    pub(crate) fn obstacles(&self) -> Vec<String> {
        BTreeSet::from_iter(self.state.lock().obstacles.values()).into_iter().cloned().collect()
    }

    /// Logs a warning, unless the same one, or `MAX_WARNINGS` different ones, were logged before.
    pub(crate) fn warn_once(&self, warning: String) {
        let is_new = {
            let warnings = &mut self.state.lock().warnings;
            warnings.len() < MAX_WARNINGS && warnings.insert(warning.clone())
        };
        if is_new {
            log::warn!("{warning}");
        }
    }
}
