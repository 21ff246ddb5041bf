//! A *path* queues the DDS datagrams on their way to one host. It has one queue, a *flow*, for each DDS writer.
//!
//! The kernel sends in order, so a command cannot overtake what the socket already holds. A path therefore gives the
//! socket only what the link carries in [`WINDOW_TIME`], and queues the rest. The writers share the link equally by
//! bytes (fair queuing), so the few bytes of a command come before the next datagram of a camera. And a long datagram
//! is cut into [short ones](SHORT_DATAGRAM), unless the link is known to be good.
//!
//! On a fast link, the receiver's socket is the bottleneck. It holds less than one image. So if no retransmission would
//! repair an image, its flow is *paced*: it sends a limited burst in each millisecond.

use super::rtps::{self, Part};
use crate::entity::{Guid, ParticipantId};
use shoal_bridge_core::time::Time;
use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

const WINDOW_TIME: Duration = Duration::from_millis(10);

/// The socket may always hold this many bytes, and one more datagram.
const MIN_WINDOW: usize = 4 << 10;

/// The size into which datagrams are cut. A link of 1 Mbit/s needs 65 ms for that. A longer datagram would also
/// be lost more often, and its IP fragments would soon fill the receiver's table, which then drops all others.
pub(crate) const SHORT_DATAGRAM: usize = 8000;

/// The longest datagram that Fast DDS receives by default.
pub(super) const MAX_DATAGRAM: usize = 65_500;

/// A burst is sent completely, even beyond the publisher's depth, if its backlog lasts no longer than this. A backlog
/// that lasts longer means that the stream is too fast for the link, even if no single message has waited long.
pub(crate) const MAX_BURST_TIME: Duration = Duration::from_millis(500);

/// If the socket has sent nothing for this long, the path lets the kernel queue or drop the datagrams.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// A link counts as slow for this long after it has carried less than the longest datagram in [`WINDOW_TIME`].
const SLOW_TIME: Duration = Duration::from_secs(30);

/// A flow drops what exceeds this, as a network would.
const MAX_QUEUED_BYTES: usize = 1 << 30;

/// The local side of a path, which identifies the link that Fast DDS chose for a datagram.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Via {
    /// From this local address. All participants share the path, because they share the link.
    Address(IpAddr),
    /// Through this socket. Only the socket knows the interface of a multicast.
    Socket(ParticipantId, i32),
}

/// The datagrams with the same key share a path.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct PathKey {
    pub(super) via: Via,
    pub(super) host: IpAddr,
    /// On this computer each port has its own path, because each has its own receive buffer.
    pub(super) local_port: Option<u16>,
}

/// A UDP socket that sends to one host.
pub(crate) trait Socket {
    /// Never blocks. Returns false if the socket's buffer is full.
    fn send(&self, port: u16, datagram: &[u8]) -> bool;
    fn load(&self) -> Load;
}

/// What the kernel holds of a socket's datagrams.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    /// The bytes that the link has not carried, or that a receiver on this computer has not taken.
    pub(crate) waiting: usize,
    /// The size of that receiver's buffer.
    pub(crate) capacity: Option<usize>,
}

/// How many of a writer's newest messages are still wanted.
#[derive(Clone, Copy)]
pub(crate) struct Depth {
    pub(crate) of_writer: u64,
    /// The depth that applies instead while the [`Flow`] to a host is overloaded.
    pub(crate) in_overload: u64,
}

/// The queued datagrams of one writer.
#[derive(Clone, Copy, Default)]
pub(super) struct Backlog {
    pub(super) bytes: usize,
    /// How long the next datagram has waited.
    pub(super) age: Duration,
    /// Otherwise the datagrams wait only for their pace, or for the thread that sends them.
    pub(super) is_link_full: bool,
}

pub(super) struct Path<S> {
    pub(super) socket: S,
    /// By their writers. A flow ends with its last datagram.
    pub(super) flows: BTreeMap<Guid, Flow>,
    /// The `virtual_time` of the flow that has sent last. A new flow starts there, so it gets no credit for idle time.
    virtual_time: u64,
    /// How many bytes the link has recently carried in [`WINDOW_TIME`].
    window: usize,
    /// When the socket was last filled, and its unsent bytes after that.
    filled: (Time, usize),
    last_progress: Time,
    slow_until: Time,
    pub(super) last_used: Time,
    /// The socket has refused a datagram that was within the window.
    pub(super) is_socket_full: bool,
    /// The socket still had unsent bytes when it was last filled.
    is_link_full: bool,
}

impl<S: Socket> Path<S> {
    pub(super) fn new(socket: S, now: Time) -> Self {
        Self {
            socket,
            flows: BTreeMap::new(),
            virtual_time: 0,
            window: 0,
            filled: (now, 0),
            last_progress: now,
            slow_until: Time::default(),
            last_used: now,
            is_socket_full: false,
            is_link_full: false,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.flows.is_empty()
    }

    /// Whether a long datagram would delay the other writers.
    pub(super) fn is_slow(&self, now: Time) -> bool {
        now < self.slow_until
    }

    fn has_room(&self, load: Load) -> bool {
        let limit = load.capacity.map_or(MIN_WINDOW + self.window, |capacity| capacity.saturating_sub(MAX_DATAGRAM));
        load.waiting == 0 || load.waiting < limit
    }

    pub(super) fn backlog(&self, writer: &Guid, now: Time) -> Backlog {
        let Some(flow) = self.flows.get(writer) else { return Backlog::default() };
        let age = flow.next().map_or(Duration::ZERO, |next| now - next.since);
        Backlog { bytes: flow.bytes, age, is_link_full: self.is_link_full }
    }

    /// Call this before the first datagram of a topic's message. Returns the messages that the host skips because its
    /// link is behind. Without a depth, the new message itself is skipped, and a reliable reader gets it on request.
    pub(super) fn make_room(&mut self, writer: &Guid, message: u64, depth: Option<Depth>, now: Time) -> Vec<u64> {
        let is_far_behind = self.backlog(writer, now).age > 2 * MAX_BURST_TIME;
        match (self.flows.get_mut(writer), depth) {
            (Some(flow), Some(depth)) => flow.make_room(message, depth, now),
            (Some(_), None) if is_far_behind => vec![message],
            _ => Vec::new(),
        }
    }

    /// Makes the writer's next datagram wait in its flow, which then sends about `burst` bytes in each millisecond.
    pub(super) fn pace(&mut self, writer: Guid, burst: usize, now: Time) {
        self.flow(writer, now).burst = Some(burst);
    }

    fn flow(&mut self, writer: Guid, now: Time) -> &mut Flow {
        if self.is_idle() {
            self.filled = (now, self.socket.load().waiting);
            self.is_link_full = self.filled.1 > 0;
            self.last_progress = now;
        }
        self.flows.entry(writer).or_insert_with(|| Flow::new(self.virtual_time))
    }

    /// Sends a datagram, or queues it.
    pub(super) fn send(&mut self, writer: Guid, port: u16, datagram: &[u8], now: Time) {
        if datagram.len() <= SHORT_DATAGRAM {
            return self.send_uncut(writer, port, datagram, now);
        }
        for piece in rtps::cut(datagram, SHORT_DATAGRAM) {
            self.send_uncut(writer, port, &piece, now);
        }
    }

    pub(super) fn send_uncut(&mut self, writer: Guid, port: u16, datagram: &[u8], now: Time) {
        self.last_used = now;
        let may_overtake = self.flows.iter().all(|(other, flow)| *other != writer && flow.burst.is_some());
        if may_overtake && self.has_room(self.socket.load()) && self.socket.send(port, datagram) {
            self.filled.1 += datagram.len();
            return;
        }
        let message = rtps::messages(datagram).into_iter().map(|(sequence, _)| sequence).max().unwrap_or(0);
        let flow = self.flow(writer, now);
        if flow.bytes < MAX_QUEUED_BYTES {
            flow.push(Queued { port, datagram: datagram.to_vec(), since: now, message });
        }
    }

    /// Moves datagrams from the queue into the socket. Call this each millisecond while the path is not idle.
    pub(super) fn fill_socket(&mut self, now: Time) {
        let mut load = self.socket.load();
        self.measure_link(load, now);
        self.is_link_full = load.waiting > 0;
        let is_stalled = now - self.last_progress > STALL_TIMEOUT;
        self.is_socket_full = false;
        for flow in self.flows.values_mut() {
            flow.sent_in_burst = 0;
        }
        while is_stalled || self.has_room(load) {
            // Fair queuing: choose the flow that will have sent the fewest bytes after its next datagram.
            let finish_time =
                |flow: &Flow| flow.virtual_time + flow.next().map_or(0, |next| next.datagram.len() as u64);
            let ready = self.flows.iter_mut().filter(|(_, it)| it.burst.is_none_or(|burst| it.sent_in_burst < burst));
            let Some((&writer, flow)) = ready.min_by_key(|(_, flow)| finish_time(flow)) else { break };
            if flow.next().is_some_and(|next| !self.socket.send(next.port, &next.datagram)) {
                self.is_socket_full = true;
                break;
            }
            flow.pop();
            self.virtual_time = flow.virtual_time;
            if flow.next().is_none() {
                self.flows.remove(&writer);
            }
            load = self.socket.load();
        }
        self.filled = (now, load.waiting);
    }

    /// Updates the window, as a moving average over [`WINDOW_TIME`]. A window below `MAX_DATAGRAM` means a slow link.
    fn measure_link(&mut self, load: Load, now: Time) {
        let unsent = load.waiting;
        let (filled_at, unsent_then) = self.filled;
        let carried = unsent_then.saturating_sub(unsent);
        if carried > 0 || unsent == 0 {
            self.last_progress = now;
        }
        // The old value fades by the elapsed part of `WINDOW_TIME`. `carried` is scaled down if more time has passed.
        let windows = (now - filled_at).div_duration_f64(WINDOW_TIME);
        self.window = (self.window as f64 * (1.0 - windows).max(0.0) + carried as f64 / windows.max(1.0)) as usize;
        if self.window >= MAX_DATAGRAM {
            self.slow_until = now;
        } else if unsent > 0 && load.capacity.is_none() {
            // A `capacity` would mean a receiver on this computer, whose backlog shows nothing about a link.
            self.slow_until = now + SLOW_TIME;
        }
    }
}

pub(super) struct Queued {
    pub(super) port: u16,
    pub(super) datagram: Vec<u8>,
    pub(super) since: Time,
    /// The number of the newest message that the datagram is about. Zero: none.
    pub(super) message: u64,
}

impl Queued {
    fn parts(&self) -> impl Iterator<Item = (u16, Part)> + '_ {
        rtps::parts(&self.datagram).into_iter().map(|part| (self.port, part))
    }
}

/// A message of which no datagram has left.
struct Waiting {
    message: u64,
    depth: Depth,
}

/// The queued datagrams of one writer for one host.
///
/// A writer waits only for its fastest host, so the flow to a slower host falls behind. The flow becomes *overloaded*
/// when its backlog has lasted for [`MAX_BURST_TIME`] and exceeds the writer's depth, and stays so until it is empty.
/// In an overload, each new message replaces those of which nothing was sent yet. A partly sent message is finished,
/// and retransmissions go first.
#[derive(Default)]
pub(super) struct Flow {
    /// The virtual time of fair queuing: it advances by each byte that the flow sends. All flows of a path share the
    /// scale.
    virtual_time: u64,
    bytes: usize,
    /// How many bytes the flow may send each time that the socket is filled, and how many it has sent. `None`: the flow
    /// is not paced.
    burst: Option<usize>,
    sent_in_burst: usize,
    queue: VecDeque<Queued>,
    /// The messages and fragments in `queue`, for finding duplicates.
    parts: HashSet<(u16, Part)>,
    /// The messages of which nothing was sent yet, oldest first. Only these can be skipped.
    waiting: VecDeque<Waiting>,
    /// When `waiting` was last empty.
    waiting_since: Time,
    is_overloaded: bool,
    /// The recent messages that were skipped. A reliable reader requests them, but those retransmissions are dropped.
    skipped: BTreeSet<u64>,
}

impl Flow {
    fn new(virtual_time: u64) -> Self {
        Self { virtual_time, ..Self::default() }
    }

    fn next(&self) -> Option<&Queued> {
        self.queue.front()
    }

    /// Call this before the first datagram of a new message. Returns the messages that the host now misses.
    fn make_room(&mut self, message: u64, depth: Depth, now: Time) -> Vec<u64> {
        if let Some(oldest) = self.waiting.front() {
            self.is_overloaded |=
                message - oldest.message >= depth.of_writer && now - self.waiting_since > MAX_BURST_TIME;
        } else {
            self.waiting_since = now;
        }
        let mut skipped = Vec::new();
        if self.is_overloaded {
            let is_replaced = |it: &&Waiting| message - it.message >= depth.in_overload.max(it.depth.in_overload);
            let count = self.waiting.iter().take_while(is_replaced).count();
            skipped.extend(self.waiting.drain(..count).map(|it| it.message));
            self.skipped.retain(|number| message - number <= depth.of_writer);
            self.skipped.extend(&skipped);
            for queued in std::mem::take(&mut self.queue) {
                if skipped.binary_search(&queued.message).is_ok() {
                    self.forget(&queued);
                } else {
                    self.queue.push_back(queued);
                }
            }
        }
        self.waiting.push_back(Waiting { message, depth });
        skipped
    }

    /// The first message for which the readers should still wait when this one has arrived. `None`: no overload.
    pub(super) fn first_wanted(&self, message: u64, depth: Depth) -> Option<u64> {
        let oldest_waiting = self.waiting.front().map_or(message, |oldest| oldest.message);
        self.is_overloaded.then_some(oldest_waiting.min(message.saturating_sub(depth.in_overload) + 1))
    }

    pub(super) fn push(&mut self, queued: Queued) {
        // Drop needless retransmissions: after a heartbeat, a reader also requests what is still queued here.
        let parts: Vec<_> = queued.parts().collect();
        let is_queued = |&(port, part): &(u16, Part)| {
            self.parts.contains(&(port, part)) || self.parts.contains(&(port, part.for_all_participants()))
        };
        if !parts.is_empty() && (parts.iter().all(is_queued) || self.skipped.contains(&queued.message)) {
            return;
        }
        let is_repair = !parts.is_empty() && self.waiting.front().is_some_and(|oldest| queued.message < oldest.message);
        self.parts.extend(parts);
        self.bytes += queued.datagram.len();
        if is_repair && self.is_overloaded {
            self.queue.push_front(queued);
        } else {
            self.queue.push_back(queued);
        }
    }

    fn pop(&mut self) {
        let Some(sent) = self.queue.pop_front() else { return };
        self.forget(&sent);
        self.virtual_time += sent.datagram.len() as u64;
        self.sent_in_burst += sent.datagram.len();
        while self.waiting.front().is_some_and(|oldest| oldest.message <= sent.message) {
            self.waiting.pop_front();
        }
    }

    fn forget(&mut self, queued: &Queued) {
        self.bytes -= queued.datagram.len();
        for part in queued.parts() {
            self.parts.remove(&part);
        }
    }
}
