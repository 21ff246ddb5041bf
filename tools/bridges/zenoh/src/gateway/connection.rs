//! Runs one link, from its handshake to its end. `outward` and `inward` carry batches between Zenoh's local socket and
//! the network. `watch` closes the link with an error when its `Watchdog` finds that it should be reconnected.
//!
//! A *batch* is Zenoh's unit on the wire. The `Inspector` checks each batch against the quotas and rules, and turns it
//! into *packets*, which have a priority. Outgoing packets wait in the `Queue`, and the `Pacer` limits how much of the
//! long messages is in flight. A *standby* is a second connection to a peer, such as Wi-Fi in addition to a cable. It
//! pauses its handshake until the active link has ended.

#[cfg(test)]
mod tests;

use super::batch::Batch;
use super::datagrams::{Datagrams, Port, Received};
use super::failure::{because, closed, explain, other_release};
use super::handshake::Handshake;
use super::inspector::{Filter, Inspector};
use super::links::{Link, Links};
use super::pacer::Pacer;
use super::peer::Peer;
use super::pieces::mask_of;
use super::queue::{Packet, Popped, Queue};
use super::tcp;
use super::watchdog::{FAILOVER_TIMEOUT, Watchdog};
use parking_lot::Mutex;
use shoal_bridge_core::options::{LinkOptions, Quotas};
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rule::Direction;
use socket2::SockRef;
use std::io::{self, ErrorKind, IoSlice};
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{UnixStream, unix};
use tokio::sync::{Notify, mpsc};
use tokio::time::timeout;
use zenoh_protocol::core::Priority;
use zenoh_protocol::transport::close::reason::MAX_LINKS;

/// One write has about this many bytes at most, which bounds the wait of a packet with a higher priority.
const MAX_WRITE_BYTES: usize = 60 << 10;

/// How often a link checks its time limits.
const TICK: Duration = Duration::from_millis(250);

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
    watchdog: Watchdog<'a>,
    /// When a packet was last queued for the network stream.
    last_queued: Instant,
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

/// Carries batches until the link ends. Returns an error only if the handshake has failed, or the peer is refused.
pub(super) async fn run(
    network: impl AsyncRead + AsyncWrite,
    mut local: UnixStream,
    mut setup: Setup<'_>,
) -> io::Result<()> {
    let (received, datagrams) = Datagrams::channel();
    let connection = Connection::new(Inspector::new(setup.options.quotas, setup.filter.take()), setup, received);
    let (from_network, to_network) = tokio::io::split(network);
    let (from_zenoh, to_zenoh) = local.split();
    let to_zenoh = ToZenoh::new(to_zenoh);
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

/// The tasks of a link run until one of them fails. Its error is the reason why the link ends.
type End = io::Result<!>;
type ToZenoh<'a> = tokio::sync::Mutex<unix::WriteHalf<'a>>;

impl<'a> Connection<'a> {
    fn new(inspector: Inspector, setup: Setup<'a>, received: mpsc::Sender<Received>) -> Self {
        let begun = Instant::now();
        let state = State {
            inspector,
            handshake: Handshake::default(),
            link: None,
            datagrams: None,
            watchdog: Watchdog::new(setup.links, begun),
            last_queued: begun,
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
        if let Some(theirs) = state.handshake.other_release {
            if let Some(link) = &state.link {
                self.setup.links.remove(link);
            }
            return Err(other_release(theirs));
        }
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
                        return Err(because("Zenoh has closed it"));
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

    async fn inward(&self, network: impl AsyncRead + Unpin, zenoh: &ToZenoh<'_>) -> End {
        let mut network = BufReader::new(network);
        loop {
            let batch = Batch::read(&mut network, || self.is_receiving.store(true, Ordering::Relaxed)).await?;
            self.is_receiving.store(false, Ordering::Relaxed);
            self.deliver(&batch, zenoh).await?;
        }
    }

    /// Sends Zenoh keep-alives while a batch is arriving. On a slow link one batch may take longer than the link
    /// timeout.
    async fn keep_zenoh_alive(&self, zenoh: &ToZenoh<'_>) -> End {
        loop {
            tokio::time::sleep(TICK).await;
            let is_receiving = self.is_receiving.swap(false, Ordering::Relaxed);
            if !is_receiving {
                continue;
            }
            let is_open = self.record_progress();
            if is_open {
                write_all(&mut *zenoh.lock().await, &[Batch::keep_alive()]).await?;
            }
        }
    }

    /// Records that part of a batch has arrived. Returns whether the handshake is done.
    fn record_progress(&self) -> bool {
        let state = &mut *self.state.lock();
        state.watchdog.record_progress();
        state.link.is_some()
    }

    async fn datagrams(&self, mut all: mpsc::Receiver<Received>, zenoh: &ToZenoh<'_>) -> End {
        while let Some(datagram) = all.recv().await {
            let batch = self.state.lock().datagrams.as_mut().and_then(|datagrams| datagrams.open(datagram));
            if let Some(batch) = batch {
                self.deliver(&batch, zenoh).await?;
            }
        }
        std::future::pending().await
    }

    async fn deliver(&self, batch: &Batch, zenoh: &ToZenoh<'_>) -> io::Result<()> {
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
        let is_reserved = self.state.lock().handshake.reserve(self.setup.links);
        if !is_reserved {
            return Err(closed(MAX_LINKS));
        }
        // Zenoh has to compute its routes without the peer first. See `watchdog::ROUTE_TIMEOUT`.
        let since_end = self.setup.links.lost().map_or(TICK, |lost| lost.elapsed());
        tokio::time::sleep(TICK.saturating_sub(since_end)).await;
        Ok(())
    }

    /// Checks a batch, and updates the handshake and the watchdog with its content. Returns the packets that may pass.
    fn inspect(&self, state: &mut State<'a>, direction: Direction, batch: &Batch) -> io::Result<Vec<Packet>> {
        let not_zenoh = || because("it does not speak Zenoh; if it uses TLS, write tls/ before the address");
        let inspection = state.inspector.inspect(direction, batch).ok_or_else(not_zenoh)?;
        let (was_refused, has_rules) = (state.handshake.is_refused, state.inspector.has_rules());
        for step in inspection.link_control {
            state.handshake.on_step(direction, step, self.setup.links, &self.setup.peer, has_rules);
        }
        if let Some(reason) = state.handshake.closed.filter(|_| state.handshake.is_refused) {
            if !was_refused {
                self.push(state, Packet::plain(Batch::close(reason), Priority::Control));
            }
            return Ok(Vec::new());
        } else if state.handshake.is_done && state.link.is_none() {
            self.open(state);
        }
        if let (Some(theirs), Some((session, _))) = (inspection.other_release, state.handshake.remote) {
            state.handshake.other_release = Some(theirs);
            self.setup.links.record_other_release(self.setup.peer.name(), session.into(), theirs);
        }
        if direction == Direction::In && state.handshake.is_done && state.handshake.other_release.is_some() {
            // The next `check` ends the link. Until then, this side's link state can still tell the peer the reason.
            return Ok(Vec::new());
        }
        let has_own_token = inspection.sites.contains(&self.setup.links.own_site);
        match (direction, &state.link) {
            (Direction::In, Some(link)) if inspection.has_declaration => state.watchdog.record_declaration(link),
            (Direction::Out, Some(link)) if has_own_token => state.watchdog.record_route(link),
            _ => {}
        }
        match &mut state.datagrams {
            Some(datagrams) if inspection.packets.iter().any(|packet| packet.is_feed) => datagrams.record_demand(),
            _ => {}
        }
        for excess in inspection.excesses {
            if excess == Excess::Entities && state.handshake.is_router() {
                state.watchdog.schedule_recount(&state.inspector.keys);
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
        state.watchdog.record_handshake(state.handshake.is_router());
        links.add(state.link.insert(link).clone());
    }

    async fn watch(&self) -> End {
        loop {
            let has_alternative = self.state.lock().watchdog.has_alternative;
            tokio::time::sleep(if has_alternative { FAILOVER_TIMEOUT / 5 } else { TICK }).await;
            self.check(&mut self.state.lock(), Instant::now())?;
        }
    }

    fn check(&self, state: &mut State<'a>, now: Instant) -> io::Result<()> {
        let Some(link) = state.link.clone() else {
            let is_late = now - self.begun > self.setup.options.timeout;
            return if is_late { Err(ErrorKind::TimedOut.into()) } else { Ok(()) };
        };
        if let Some(theirs) = state.handshake.other_release {
            return Err(other_release(theirs));
        }
        let peer = &self.setup.peer;
        state.watchdog.measure(peer, &link, now);
        if let Some(datagrams) = &mut state.datagrams {
            datagrams.probe();
            if peer.tcp().is_some_and(|tcp| datagrams.limit.review(now, tcp.segments, tcp.retransmitted_segments)) {
                self.setup.links.warn_once(format!(
                    "the network to {} loses many UDP packets but few of TCP, so best-effort messages now use TCP",
                    link.address
                ));
            }
            link.state.lock().has_datagrams = datagrams.are_used();
        }
        let needs_keep_alive = state.watchdog.check_failover(peer, &link)?;
        // Send a keep-alive. Zenoh sends none while it has other traffic, but that traffic may not reach this stream:
        // the gateway may send it as UDP datagrams, hold it until it can be checked, or drop it as not allowed.
        if needs_keep_alive || now - state.last_queued > self.setup.options.timeout / 3 {
            self.push(state, Packet::plain(Batch::keep_alive(), Priority::Control));
        }
        state.watchdog.check(peer, &link, &mut state.inspector.keys, now)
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
