//! Runs one link, from its handshake to its end. `outward` and `inward` carry batches between Zenoh's local socket and
//! the network. `watch` checks the link periodically, and closes it with an error if it should be reconnected.
//!
//! A link has an *alternative* if a second connection to the same peer (a *standby*) waits in its handshake, or if a
//! new connection would use another network interface. Such a link fails over as soon as TCP stalls.

#[cfg(test)]
mod tests;

use super::batch::Batch;
use super::datagrams::{Datagrams, Port, Received};
use super::failure::{because, closed, explain};
use super::handshake::Handshake;
use super::inspector::{Filter, Inspector};
use super::links::{Link, Links};
use super::pacer::Pacer;
use super::peer::Peer;
use super::pieces::mask_of;
use super::queue::{Packet, Popped, Queue};
use super::tcp::{self, Meter};
use parking_lot::Mutex;
use shoal_bridge_core::options::{LinkOptions, Quotas};
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rule::Direction;
use socket2::SockRef;
use std::convert::Infallible;
use std::io::{self, ErrorKind, IoSlice};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, Notify};
use tokio::time::timeout;
use zenoh_protocol::core::Priority;
use zenoh_protocol::transport::close::reason::MAX_LINKS;

/// One write has about this many bytes at most, which bounds the wait of a packet with a higher priority.
const MAX_WRITE_BYTES: usize = 60 << 10;

/// How often a link checks its time limits.
const TICK: Duration = Duration::from_millis(250);

/// A link with an alternative is closed when TCP has received no acknowledgement for this time plus two round trips. It
/// is checked five times in this time, and sends keep-alives while idle, so that there is something to acknowledge.
const FAILOVER_TIMEOUT: Duration = Duration::from_millis(200);

/// Zenoh sends its declarations only to routers that are new since it last computed its routes. A router that
/// disconnects and reconnects between two computations gets none. The gateway assumes this case, and connects again, if
/// one side has declared nothing and the peer has sent no declaration for this long.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(3);

/// `ROUTE_TIMEOUT` doubles after each link that finds no route, at most this many times: Zenoh may merely be slow.
const MAX_DOUBLINGS: u32 = 4;

/// The peer's initial declarations count as complete once the link is older than this and the peer pauses.
const MIN_STARTUP_TIME: Duration = Duration::from_secs(30);

/// On a link older than this, the initial declarations count as complete even if the peer has not paused.
const MAX_STARTUP_TIME: Duration = Duration::from_secs(600);

/// The queue of a link may hold two messages of the maximum size, plus this many bytes.
const SPARE_QUEUE_BYTES: usize = 64 << 20;

/// How long the last messages may take when Zenoh closes the link.
const FLUSH_TIME: Duration = Duration::from_secs(2);

/// How long Zenoh has to notice that its writes fail, before its input ends too.
const WRITE_FAILURE_TIME: Duration = Duration::from_millis(100);

pub(super) struct Setup<'a> {
    pub(super) peer: Peer,
    pub(super) options: &'a LinkOptions,
    pub(super) links: &'a Links,
    pub(super) filter: Option<Filter>,
    pub(super) port: Option<Arc<Port>>,
}

struct State<'a> {
    inspector: Inspector,
    handshake: Handshake<'a>,
    /// The link. `None` during the handshake.
    link: Option<Arc<Link>>,
    datagrams: Option<Datagrams>,
    meter: Meter,
    has_alternative: bool,
    /// When the peer last declared something, or the handshake was done.
    last_declared: Instant,
    /// When a packet was last queued for the network stream.
    last_queued: Instant,
    /// Whether the peer has declared anything. `None`: not yet, but `ROUTE_TIMEOUT` has not passed.
    has_declared: Option<bool>,
    /// The peer has exceeded its quota of nodes and endpoints: when to connect again and count them from zero.
    recount_at: Option<Instant>,
}

struct Connection<'a> {
    setup: Setup<'a>,
    begun: Instant,
    state: Mutex<State<'a>>,
    queue: Arc<Mutex<Queue>>,
    queued: Notify,
    /// Part of a batch has arrived since Zenoh was last sent a batch or a keep-alive.
    is_receiving: AtomicBool,
    received: mpsc::Sender<Received>,
}

/// Carries batches until the link ends. Returns an error only if the handshake has failed.
pub(super) async fn run(
    network: impl AsyncRead + AsyncWrite,
    mut local: UnixStream,
    mut setup: Setup<'_>,
) -> io::Result<()> {
    let (received, datagrams) = Datagrams::channel();
    let connection = Connection::new(Inspector::new(setup.options.quotas, setup.filter.take()), setup, received);
    let (from_network, to_network) = tokio::io::split(network);
    let (from_zenoh, to_zenoh) = local.split();
    let to_zenoh = tokio::sync::Mutex::new(to_zenoh);
    let Err(end) = tokio::select! {
        end = connection.outward(from_zenoh, to_network) => end,
        end = connection.inward(from_network, &to_zenoh) => end,
        end = connection.datagrams(datagrams, &to_zenoh) => end,
        end = connection.keep_zenoh_alive(&to_zenoh) => end,
        end = connection.watch() => end,
    };
    let outcome = connection.end(end);
    tokio::spawn(close_local(local));
    outcome
}

/// Closes Zenoh's socket so that a write in progress fails before a read does.
///
/// If Zenoh 1.10 first sees the end of its input, it flushes its queue under a lock. A `put` of a long message holds
/// that lock while it waits for room in the same queue, and the two deadlock. After a failed write there is no flush.
async fn close_local(mut local: UnixStream) {
    let _ = SockRef::from(&local).shutdown(Shutdown::Read);
    // Emptying the socket wakes a write that waits for room.
    let _ = tokio::io::copy(&mut local, &mut tokio::io::sink()).await;
    tokio::time::sleep(WRITE_FAILURE_TIME).await;
}

type End = io::Result<Infallible>;

impl<'a> Connection<'a> {
    fn new(inspector: Inspector, setup: Setup<'a>, received: mpsc::Sender<Received>) -> Self {
        let begun = Instant::now();
        let state = State {
            inspector,
            handshake: Handshake::default(),
            link: None,
            datagrams: None,
            meter: Meter::default(),
            has_alternative: false,
            last_declared: begun,
            last_queued: begun,
            has_declared: None,
            recount_at: None,
        };
        Self {
            setup,
            begun,
            state: Mutex::new(state),
            queue: Arc::default(),
            queued: Notify::new(),
            is_receiving: false.into(),
            received,
        }
    }

    fn end(&self, reason: io::Error) -> io::Result<()> {
        let state = self.state.lock();
        if state.handshake.active_link.is_some() && !state.handshake.is_refused {
            // A standby normally ends by the time-out of its handshake, and is then reconnected. That is no error.
            return Ok(());
        }
        let Some(link) = &state.link else { return Err(state.handshake.closed.map_or(reason, closed)) };
        log::warn!("lost the connection with {}: {}", link.address, explain(&reason));
        self.setup.links.remove(link);
        Ok(())
    }

    async fn outward(&self, zenoh: impl AsyncRead + Unpin, mut network: impl AsyncWrite + Unpin) -> End {
        let has_closed = AtomicBool::new(false);
        let take = async {
            let mut zenoh = BufReader::new(zenoh);
            while let Ok(batch) = Batch::read(&mut zenoh, || ()).await {
                self.enqueue(&batch)?;
            }
            has_closed.store(true, Ordering::Relaxed);
            self.queued.notify_one();
            tokio::time::sleep(FLUSH_TIME).await;
            Err(ErrorKind::TimedOut.into())
        };
        let send = async {
            let mut pacer = Pacer::new(Instant::now());
            loop {
                let (batches, has_bulk) = self.dequeue(&mut pacer);
                match &batches[..] {
                    [] if !has_bulk && has_closed.load(Ordering::Relaxed) => {
                        return Err(because("Zenoh has closed it"))
                    }
                    [] if has_bulk || pacer.in_flight() > 0 => {
                        _ = timeout(pacer.pause(Instant::now(), has_bulk), self.queued.notified()).await;
                    }
                    [] => self.queued.notified().await,
                    batches => write_all(&mut network, batches).await?,
                }
            }
        };
        tokio::select! { biased; end = send => end, end = take => end }
    }

    fn enqueue(&self, batch: &Batch) -> io::Result<()> {
        let state = &mut *self.state.lock();
        let packets = self.inspect(state, Direction::Out, batch)?;
        // A stopping bridge drops its control messages, so it withdraws no liveliness tokens, which announce its nodes
        // and endpoints. Its peers then see all tokens disappear with the link, and wait for the bridge to restart.
        let is_closing = *self.setup.links.is_closing.borrow();
        for packet in packets.into_iter().filter(|packet| !is_closing || packet.priority != Priority::Control) {
            let was_sent = packet.is_datagram && state.datagrams.as_mut().is_some_and(|udp| udp.send(&packet.batch));
            if !was_sent {
                self.push(state, packet);
            }
        }
        // A lower quota limits only what this bridge receives. The peer may accept larger messages.
        let (queue, longest) = (self.queue.lock(), self.setup.options.quotas.message.max(Quotas::default().message));
        if queue.bytes > longest.saturating_mul(2).saturating_add(SPARE_QUEUE_BYTES) {
            Err(because(format!("it is too slow: {} MiB wait that may not be dropped", queue.bytes >> 20)))
        } else {
            Ok(())
        }
    }

    fn push(&self, state: &mut State<'a>, packet: Packet) {
        state.last_queued = Instant::now();
        self.queue.lock().push(state.last_queued, packet);
        self.queued.notify_one();
    }

    /// Takes the batches for one write. Also returns whether bulk data (long messages) is left in the queue.
    fn dequeue(&self, pacer: &mut Pacer) -> (Vec<Batch>, bool) {
        let count_full_priorities = |queue: &Queue| {
            let priorities = (0..Priority::NUM as u8).filter_map(|priority| Priority::try_from(priority).ok());
            priorities.filter(|priority| Links::is_full(queue.backlog(*priority))).count()
        };
        let (mut queue, mut batches, mut bytes) = (self.queue.lock(), Vec::new(), 0);
        let before = count_full_priorities(&queue);
        let now = Instant::now();
        if queue.has_bulk() || pacer.in_flight() > 0 {
            // If the kernel reports no count, all bytes count as acknowledged, and bulk data is not paced.
            let unacknowledged = self.setup.peer.socket.as_ref().and_then(tcp::unacknowledged).unwrap_or(0);
            pacer.observe(now, unacknowledged, self.setup.peer.tcp().map_or(Duration::MAX, |tcp| tcp.round_trip));
        }
        while bytes < MAX_WRITE_BYTES && batches.len() < 64 {
            let Some(Popped { batch, is_bulk }) = queue.pop(pacer.piece(now)) else { break };
            bytes += batch.bytes().len();
            pacer.record_write(now, batch.bytes().len(), is_bulk);
            batches.push(batch);
        }
        if count_full_priorities(&queue) < before {
            (self.setup.links.wake)();
        }
        (batches, queue.has_bulk())
    }

    async fn inward(
        &self,
        network: impl AsyncRead + Unpin,
        zenoh: &tokio::sync::Mutex<impl AsyncWrite + Unpin>,
    ) -> End {
        let mut network = BufReader::new(network);
        loop {
            let batch = Batch::read(&mut network, || self.is_receiving.store(true, Ordering::Relaxed)).await?;
            self.is_receiving.store(false, Ordering::Relaxed);
            self.deliver(&batch, zenoh).await?;
        }
    }

    /// Sends Zenoh keep-alives while a batch is arriving. On a slow link one batch may take longer than the link
    /// timeout.
    async fn keep_zenoh_alive(&self, zenoh: &tokio::sync::Mutex<impl AsyncWrite + Unpin>) -> End {
        loop {
            tokio::time::sleep(TICK).await;
            if self.is_receiving.swap(false, Ordering::Relaxed) && self.record_progress() {
                write_all(&mut *zenoh.lock().await, &[Batch::keep_alive()]).await?;
            }
        }
    }

    /// Records that part of a batch has arrived. Returns whether the handshake is done.
    fn record_progress(&self) -> bool {
        let state = &mut *self.state.lock();
        if state.has_declared.is_none() {
            // The batch may have the peer's first declarations.
            state.last_declared = Instant::now();
        }
        state.link.is_some()
    }

    async fn datagrams(
        &self,
        mut all: mpsc::Receiver<Received>,
        zenoh: &tokio::sync::Mutex<impl AsyncWrite + Unpin>,
    ) -> End {
        while let Some(datagram) = all.recv().await {
            let batch = self.state.lock().datagrams.as_mut().and_then(|datagrams| datagrams.open(datagram));
            if let Some(batch) = batch {
                self.deliver(&batch, zenoh).await?;
            }
        }
        std::future::pending().await
    }

    async fn deliver(&self, batch: &Batch, zenoh: &tokio::sync::Mutex<impl AsyncWrite + Unpin>) -> io::Result<()> {
        let (batches, active_link) = {
            let state = &mut *self.state.lock();
            let mut batches = Vec::from_iter(self.inspect(state, Direction::In, batch)?.into_iter().map(|it| it.batch));
            // If the inspector has passed nothing on (it waits for more fragments, or has refused the messages), send
            // Zenoh a keep-alive instead, so that Zenoh does not time out on a working link.
            if batches.is_empty() && state.link.is_some() {
                batches.push(Batch::keep_alive());
            }
            // A listening standby must answer InitSyn before it waits, so that the dialer learns its session ID.
            let may_wait = self.setup.peer.was_dialed || !state.handshake.cookie.is_empty();
            (batches, if may_wait { state.handshake.active_link.clone() } else { None })
        };
        if let Some(active_link) = active_link {
            self.stand_by(active_link).await?;
        }
        write_all(&mut *zenoh.lock().await, &batches).await.map_err(|_| because("Zenoh has closed it"))
    }

    /// Waits as a standby until the active link to the same session has ended, and then reserves that session.
    async fn stand_by(&self, active_link: Weak<Link>) -> io::Result<()> {
        while active_link.strong_count() > 0 {
            tokio::time::sleep(FAILOVER_TIMEOUT / 10).await;
        }
        if !self.state.lock().handshake.reserve(self.setup.links) {
            return Err(closed(MAX_LINKS));
        }
        // Zenoh has to compute its routes without the peer first. See `ROUTE_TIMEOUT`.
        let since_end = self.setup.links.lost().map_or(TICK, |lost| lost.elapsed());
        tokio::time::sleep(TICK.saturating_sub(since_end)).await;
        Ok(())
    }

    fn inspect(&self, state: &mut State<'a>, direction: Direction, batch: &Batch) -> io::Result<Vec<Packet>> {
        let not_zenoh = || because("it does not speak Zenoh; if it uses TLS, write tls/ before the address");
        let inspection = state.inspector.inspect(direction, batch).ok_or_else(not_zenoh)?;
        let (was_refused, has_rules) = (state.handshake.is_refused, state.inspector.has_rules());
        for step in inspection.steps {
            state.handshake.on_step(direction, step, self.setup.links, |it| self.setup.peer.may_replace(it), has_rules);
        }
        if let Some(reason) = state.handshake.closed.filter(|_| state.handshake.is_refused) {
            if !was_refused {
                self.push(state, Packet::plain(Batch::close(reason), Priority::Control));
            }
            return Ok(Vec::new());
        } else if state.handshake.is_done && state.link.is_none() {
            self.open(state);
        }
        match (direction, &state.link) {
            (Direction::In, Some(link)) if inspection.has_declaration => {
                state.last_declared = Instant::now();
                if state.has_declared != Some(true) {
                    state.has_declared = Some(true);
                    self.setup.links.forget_undeclared(link.session);
                }
            }
            (Direction::Out, Some(link)) if inspection.has_token && !link.is_routed.swap(true, Ordering::Relaxed) => {
                self.setup.links.unrouted.store(0, Ordering::Relaxed);
                (self.setup.links.wake)();
            }
            _ => {}
        }
        match &mut state.datagrams {
            Some(datagrams) if inspection.packets.iter().any(|packet| packet.is_feed) => datagrams.record_demand(),
            _ => {}
        }
        for excess in inspection.excesses {
            // When a router beyond the peer disconnects, its nodes and endpoints are not withdrawn. So this link's
            // count of entities may be too high by now: connect again to count from zero.
            if excess == Excess::Entities && state.handshake.is_router() {
                let wait = if state.inspector.keys.is_past_startup() { Duration::ZERO } else { MAX_STARTUP_TIME };
                state.recount_at.get_or_insert(Instant::now() + wait);
            }
            self.setup.links.rejections.exceed(&self.setup.peer.name(), excess);
        }
        Ok(inspection.packets)
    }

    fn open(&self, state: &mut State<'a>) {
        let (Some((session, _)), Setup { peer, links, port, .. }) = (state.handshake.remote, &self.setup) else {
            return;
        };
        self.queue.lock().number_mask = state.handshake.resolution.and_then(mask_of);
        let link = Arc::new(Link {
            address: peer.endpoint.clone(),
            certificate: peer.tls_info.as_ref().and_then(|tls_info| tls_info.name.clone()),
            session: session.into(),
            is_routed: (!state.handshake.is_router()).into(),
            addresses: peer.addresses(),
            state: Mutex::default(),
            reading: Mutex::default(),
            silence: Mutex::default(),
            queue: self.queue.clone(),
            sites: state.inspector.keys.sites.clone(),
        });
        let secret = peer.tls_info.as_ref().map_or(&state.handshake.cookie[..], |tls_info| &tls_info.secret);
        let datagrams = |port| Datagrams::new(port, secret, (peer.address, peer.was_dialed), self.received.clone());
        state.datagrams = port.clone().and_then(datagrams);
        state.last_declared = Instant::now();
        links.add(state.link.insert(link).clone());
    }

    async fn watch(&self) -> End {
        loop {
            let has_alternative = self.state.lock().has_alternative;
            tokio::time::sleep(if has_alternative { FAILOVER_TIMEOUT / 5 } else { TICK }).await;
            self.check(&mut self.state.lock(), Instant::now())?;
        }
    }

    /// Updates what the rest of the bridge knows of the link.
    fn measure(&self, state: &mut State<'a>, link: &Link, now: Instant) {
        if let Some((socket, tcp)) = self.setup.peer.socket.as_ref().zip(self.setup.peer.tcp()) {
            tcp::limit_pauses(socket, tcp.round_trip);
            link.state.lock().round_trip = tcp.round_trip;
            *link.silence.lock() = state.meter.silence(now, tcp, tcp::unacknowledged(socket).unwrap_or(0));
            let has_bbr = SockRef::from(socket).tcp_congestion().is_ok_and(|name| name.starts_with(b"bbr"));
            if let Some(reading) = state.meter.check(now, tcp, has_bbr, link.congestion().0 > 0) {
                *link.reading.lock() = Some(reading);
            }
        }
        if let Some(datagrams) = &mut state.datagrams {
            datagrams.probe();
            link.state.lock().has_datagrams = datagrams.are_used();
        }
    }

    /// Closes the link if it has an alternative and TCP has stalled. Only a link to a bridge fails over: a Zenoh router
    /// would refuse the new connection until its own lease of the old link has expired.
    fn check_failover(&self, state: &mut State<'a>, link: &Arc<Link>) -> io::Result<()> {
        let leads_to_bridge = !link.sites.lock().is_empty();
        let has_standby = Arc::weak_count(link) > 0;
        state.has_alternative = leads_to_bridge && (has_standby || self.setup.peer.has_new_route());
        let Some(tcp) = self.setup.peer.tcp() else { return Ok(()) };
        if !state.has_alternative {
            return Ok(());
        }
        let silence = link.silence();
        if silence > FAILOVER_TIMEOUT + 2 * tcp.round_trip {
            let millis = silence.as_millis();
            return Err(because(format!("it has not answered for {millis} ms, and there is another way")));
        }
        if tcp.since_acknowledgement > FAILOVER_TIMEOUT / 5 {
            self.push(state, Packet::plain(Batch::keep_alive(), Priority::Control));
        }
        Ok(())
    }

    fn check(&self, state: &mut State<'a>, now: Instant) -> io::Result<()> {
        let Some(link) = state.link.clone() else {
            let is_late = now - self.begun > self.setup.options.timeout;
            return if is_late { Err(ErrorKind::TimedOut.into()) } else { Ok(()) };
        };
        self.measure(state, &link, now);
        self.check_failover(state, &link)?;
        // Send a keep-alive. Zenoh sends none while it has other traffic, but that traffic may not reach this stream:
        // the gateway may send it as UDP datagrams, hold it until it can be checked, or drop it as not allowed.
        if now - state.last_queued > self.setup.options.timeout / 3 {
            self.push(state, Packet::plain(Batch::keep_alive(), Priority::Control));
        }
        let has_paused = now - state.last_declared > ROUTE_TIMEOUT;
        let startup_time = if has_paused { MIN_STARTUP_TIME } else { MAX_STARTUP_TIME };
        if now - self.begun > startup_time {
            state.inspector.keys.end_startup();
        }
        let declares_nothing = state.has_declared.is_none() && state.handshake.is_router() && has_paused;
        if declares_nothing {
            state.has_declared = Some(false);
        }
        let unrouted = &self.setup.links.unrouted;
        let longest_unrouted = ROUTE_TIMEOUT * (1 << unrouted.load(Ordering::Relaxed).min(MAX_DOUBLINGS));
        if self.setup.peer.tls_info.as_ref().is_some_and(|tls_info| tls_info.expiry < SystemTime::now()) {
            Err(because("a certificate has expired"))
        } else if !link.is_routed.load(Ordering::Relaxed) && now - state.last_declared > longest_unrouted {
            unrouted.fetch_add(1, Ordering::Relaxed);
            Err(because("Zenoh has found no route through it, so the bridge connects again"))
        } else if declares_nothing && self.setup.links.record_undeclared(link.session) {
            Err(because("it has declared nothing, so the bridge connects once more"))
        } else if state.recount_at.is_some_and(|at| at <= now) {
            Err(because("its entities have to be counted again, so the bridge connects again"))
        } else if state.inspector.keys.has_room_again() {
            Err(because("there is room for the entities that were refused, so the bridge connects again"))
        } else if state.inspector.keys.has_too_many_keys() {
            Err(because("many endpoints have come and gone, so the bridge connects again to free their memory"))
        } else {
            Ok(())
        }
    }
}

async fn write_all(stream: &mut (impl AsyncWrite + Unpin), batches: &[Batch]) -> io::Result<()> {
    let mut slices: Vec<_> = batches.iter().map(|batch| IoSlice::new(batch.bytes())).collect();
    let mut rest = &mut slices[..];
    while !rest.is_empty() {
        match stream.write_vectored(rest).await? {
            0 => return Err(ErrorKind::WriteZero.into()),
            written => IoSlice::advance_slices(&mut rest, written),
        }
    }
    stream.flush().await
}
