//! Measures one link, and decides when it has to be closed and connected again.
//!
//! A link has an *alternative* if a second connection to the same peer (a *standby*) waits in its handshake, or if a
//! new connection would use another network interface. Such a link fails over as soon as TCP stalls.
//!
//! A Zenoh peer *declares* its keys, subscriptions and liveliness tokens, and `Keys` counts them for the quotas.

use super::failure::because;
use super::keys::Keys;
use super::links::{Link, Links};
use super::peer::Peer;
use super::tcp::{self, Meter};
use socket2::SockRef;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime};

/// A link with an alternative is closed when TCP has received no acknowledgement for this time plus two round trips. It
/// is checked five times in this time, and sends keep-alives while idle, so that there is something to acknowledge.
pub(super) const FAILOVER_TIMEOUT: Duration = Duration::from_millis(200);

/// Zenoh sends its existing declarations only to routers that are new since it last computed its routes. A router that
/// reconnects or replaces another between two computations gets only later declarations. The gateway assumes this case,
/// and connects again, if the peer has sent no declaration for this long, and either the peer has declared nothing or
/// Zenoh has not sent it this bridge's own liveliness token.
pub(super) const ROUTE_TIMEOUT: Duration = Duration::from_secs(3);

/// `ROUTE_TIMEOUT` doubles after each link that finds no route, at most this many times: Zenoh may merely be slow.
const MAX_DOUBLINGS: u32 = 4;

/// The peer's initial declarations count as complete once the link is older than this and the peer pauses.
const MIN_STARTUP_TIME: Duration = Duration::from_secs(30);

/// On a link older than this, the initial declarations count as complete even if the peer has not paused.
pub(super) const MAX_STARTUP_TIME: Duration = Duration::from_mins(10);

pub(super) struct Watchdog<'a> {
    links: &'a Links,
    begun: Instant,
    meter: Meter,
    is_router: bool,
    pub(super) has_alternative: bool,
    /// When the peer last declared something, or the handshake was done.
    last_declared: Instant,
    /// Whether the peer has declared anything. `None`: not yet, but `ROUTE_TIMEOUT` has not passed.
    has_declared: Option<bool>,
    /// The peer has exceeded its quota of nodes and endpoints: when to connect again and count them from zero.
    recount_at: Option<Instant>,
}

impl<'a> Watchdog<'a> {
    pub(super) fn new(links: &'a Links, begun: Instant) -> Self {
        Self {
            links,
            begun,
            meter: Meter::default(),
            is_router: false,
            has_alternative: false,
            last_declared: begun,
            has_declared: None,
            recount_at: None,
        }
    }

    pub(super) fn record_handshake(&mut self, is_router: bool) {
        self.is_router = is_router;
        self.last_declared = Instant::now();
    }

    /// Records that part of a batch has arrived. The batch may have the peer's first declarations.
    pub(super) fn record_progress(&mut self) {
        if self.has_declared.is_none() {
            self.last_declared = Instant::now();
        }
    }

    pub(super) fn record_declaration(&mut self, link: &Link) {
        self.last_declared = Instant::now();
        if self.has_declared != Some(true) {
            self.has_declared = Some(true);
            self.links.forget_undeclared(link.session);
        }
    }

    /// Records that Zenoh has a route through the link: it has sent this bridge's own token, and so all existing ones.
    pub(super) fn record_route(&self, link: &Link) {
        let was_routed = link.is_routed.swap(true, Ordering::Relaxed);
        if !was_routed {
            self.links.unrouted.store(0, Ordering::Relaxed);
            (self.links.wake)();
        }
    }

    /// When a router beyond the peer disconnects, its nodes and endpoints are not withdrawn. So a count of entities
    /// that exceeds the quota may be too high: connect again to count from zero.
    pub(super) fn schedule_recount(&mut self, keys: &Keys) {
        let wait = if keys.is_past_startup() { Duration::ZERO } else { MAX_STARTUP_TIME };
        self.recount_at.get_or_insert(Instant::now() + wait);
    }

    /// Updates what the rest of the bridge knows of the link's TCP connection.
    pub(super) fn measure(&mut self, peer: &Peer, link: &Link, now: Instant) {
        let Some((socket, tcp)) = peer.socket.as_ref().zip(peer.tcp()) else { return };
        tcp::limit_pauses(socket, tcp.round_trip);
        link.state.lock().round_trip = tcp.round_trip;
        *link.silence.lock() = self.meter.silence(now, tcp, tcp::unacknowledged(socket).unwrap_or(0));
        let has_bbr = SockRef::from(socket).tcp_congestion().is_ok_and(|name| name.starts_with(b"bbr"));
        if let Some(reading) = self.meter.check(now, tcp, has_bbr, link.congestion().0 > 0) {
            *link.reading.lock() = Some(reading);
        }
    }

    /// Fails if the link has an alternative and TCP has stalled. Otherwise returns whether the link needs a keep-alive.
    /// Only a link to a bridge fails over: a Zenoh router would refuse the new connection until its own lease of the
    /// old link has expired.
    pub(super) fn check_failover(&mut self, peer: &Peer, link: &Arc<Link>) -> io::Result<bool> {
        let leads_to_bridge = !link.sites.lock().is_empty();
        // A standby holds a weak reference to the link for which it waits.
        let has_standby = Arc::weak_count(link) > 0;
        self.has_alternative = leads_to_bridge && (has_standby || peer.has_new_route());
        let Some(tcp) = peer.tcp() else { return Ok(false) };
        if !self.has_alternative {
            return Ok(false);
        }
        let silence = link.silence();
        if silence > FAILOVER_TIMEOUT + 2 * tcp.round_trip {
            let millis = silence.as_millis();
            return Err(because(format!("it has not answered for {millis} ms, and there is another way")));
        }
        Ok(tcp.since_acknowledgement > FAILOVER_TIMEOUT / 5)
    }

    /// Fails if the link has to be closed because of its certificates, its routes or the peer's declarations.
    pub(super) fn check(&mut self, peer: &Peer, link: &Link, keys: &mut Keys, now: Instant) -> io::Result<()> {
        let has_paused = now - self.last_declared > ROUTE_TIMEOUT;
        let startup_time = if has_paused { MIN_STARTUP_TIME } else { MAX_STARTUP_TIME };
        if now - self.begun > startup_time {
            keys.end_startup();
        }
        let declares_nothing = self.has_declared.is_none() && self.is_router && has_paused;
        if declares_nothing {
            self.has_declared = Some(false);
        }
        // `unrouted` counts the links in a row that were closed for lack of a route.
        let longest_unrouted = ROUTE_TIMEOUT * (1 << self.links.unrouted.load(Ordering::Relaxed).min(MAX_DOUBLINGS));
        if peer.tls_info.as_ref().is_some_and(|tls_info| tls_info.expiry < SystemTime::now()) {
            return Err(because("a certificate has expired"));
        }
        if !link.is_routed.load(Ordering::Relaxed) && now - self.last_declared > longest_unrouted {
            self.links.unrouted.fetch_add(1, Ordering::Relaxed);
            return Err(because("Zenoh has found no route through it, so the bridge connects again"));
        }
        if declares_nothing {
            let is_first_time = self.links.record_undeclared(link.session);
            if is_first_time {
                return Err(because("it has declared nothing, so the bridge connects once more"));
            }
        }
        if self.recount_at.is_some_and(|at| at <= now) {
            Err(because("its entities have to be counted again, so the bridge connects again"))
        } else if keys.has_room_again() {
            Err(because("there is room for the entities that were refused, so the bridge connects again"))
        } else if keys.has_too_many_keys() {
            Err(because("many endpoints have come and gone, so the bridge connects again to free their memory"))
        } else {
            Ok(())
        }
    }
}
