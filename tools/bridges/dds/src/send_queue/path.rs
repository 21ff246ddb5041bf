//! The datagrams on their way to one host.
//!
//! The kernel sends in order, so a command cannot overtake what the socket already holds. A path therefore gives the
//! socket only what the link carries in [`WINDOW_TIME`], and queues the rest. The writers share the link equally, by
//! bytes, so the few bytes of a command come before the next datagram of a camera. And a long datagram is cut into
//! [pieces](PIECE), unless the link is known to be good.

use super::joined::MAX_DATAGRAM;
use super::rtps::{self, Part};
use crate::entity::Guid;
use shoal_bridge_core::time::Time;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::time::Duration;

const WINDOW_TIME: Duration = Duration::from_millis(10);

/// The socket may always hold this many bytes, and one more datagram.
const MIN_WINDOW: usize = 4 << 10;

/// The size into which datagrams are cut. A link of 1 Mbit/s needs 65 ms for that. A longer datagram would also
/// be lost more often, and its IP fragments would soon fill the receiver's table, which then drops all others.
pub(crate) const PIECE: usize = 8000;

/// If the socket has sent nothing for this long, the path lets the kernel queue or drop the datagrams.
const STALL: Duration = Duration::from_secs(1);

/// A link counts as slow for this long after it has carried less than the longest datagram in [`WINDOW_TIME`].
const SLOW_TIME: Duration = Duration::from_secs(30);

/// A path drops what exceeds this, as a network would.
const MAX_QUEUED_BYTES: usize = 1 << 30;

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

struct Queued {
    writer: Guid,
    port: u16,
    datagram: Vec<u8>,
}

/// The queued datagrams of one writer.
#[derive(Default)]
struct Flow {
    /// The turn of the newest datagram.
    last_turn: u64,
    bytes: usize,
    /// When each datagram was queued, oldest first.
    times: VecDeque<Time>,
    /// With the port to which each is sent.
    parts: HashSet<(u16, Part)>,
}

/// What waits for one writer.
#[derive(Clone, Copy, Default)]
pub(super) struct Backlog {
    pub(super) bytes: usize,
    /// How long the oldest datagram has waited.
    pub(super) age: Duration,
}

pub(super) struct Path<S> {
    pub(super) socket: S,
    /// By turn and writer. A datagram's turn is that of its writer's previous datagram, plus its own length.
    queue: BTreeMap<(u64, Guid), Queued>,
    flows: HashMap<Guid, Flow>,
    queued_bytes: usize,
    /// The turn of the last datagram that has left the queue.
    turn: u64,
    /// How many bytes the link has recently carried in [`WINDOW_TIME`].
    window: usize,
    /// When the socket was last filled, and its unsent bytes after that.
    filled: (Time, usize),
    last_progress: Time,
    slow_until: Time,
    pub(super) last_used: Time,
    /// The socket has refused a datagram that was within the window.
    pub(super) is_socket_full: bool,
}

impl<S: Socket> Path<S> {
    pub(super) fn new(socket: S, now: Time) -> Self {
        Self {
            socket,
            queue: BTreeMap::new(),
            flows: HashMap::new(),
            queued_bytes: 0,
            turn: 0,
            window: 0,
            filled: (now, 0),
            last_progress: now,
            slow_until: Time::default(),
            last_used: now,
            is_socket_full: false,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.queue.is_empty()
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
        Backlog { bytes: flow.bytes, age: flow.times.front().map_or(Duration::ZERO, |oldest| now - *oldest) }
    }

    /// Sends a datagram, or queues it.
    pub(super) fn send(&mut self, writer: Guid, port: u16, datagram: &[u8], now: Time) {
        if datagram.len() <= PIECE {
            return self.send_uncut(writer, port, datagram, now);
        }
        for piece in rtps::cut(datagram, PIECE) {
            self.send_uncut(writer, port, &piece, now);
        }
    }

    pub(super) fn send_uncut(&mut self, writer: Guid, port: u16, datagram: &[u8], now: Time) {
        self.last_used = now;
        if self.is_idle() {
            let load = self.socket.load();
            if self.has_room(load) && self.socket.send(port, datagram) {
                return;
            }
            self.filled = (now, load.waiting);
            self.last_progress = now;
        }
        if self.queued_bytes + datagram.len() > MAX_QUEUED_BYTES {
            return;
        }
        let flow = self.flows.entry(writer).or_default();
        // A heartbeat makes a reader ask for all that it lacks, which includes what is still queued here.
        let parts: Vec<_> = rtps::parts(datagram).into_iter().map(|part| (port, part)).collect();
        let is_queued = |&(port, part): &(u16, Part)| {
            flow.parts.contains(&(port, part)) || flow.parts.contains(&(port, part.for_all_participants()))
        };
        if !parts.is_empty() && parts.iter().all(is_queued) {
            return;
        }
        flow.parts.extend(parts);
        flow.last_turn = flow.last_turn.max(self.turn) + datagram.len() as u64;
        flow.bytes += datagram.len();
        flow.times.push_back(now);
        self.queued_bytes += datagram.len();
        self.queue.insert((flow.last_turn, writer), Queued { writer, port, datagram: datagram.to_vec() });
    }

    /// Moves datagrams from the queue into the socket. Call this each millisecond while the path is not idle.
    pub(super) fn fill_socket(&mut self, now: Time) {
        let mut load = self.socket.load();
        self.measure_link(load, now);
        let is_stalled = now - self.last_progress > STALL;
        self.is_socket_full = false;
        while is_stalled || self.has_room(load) {
            let Some(next) = self.queue.first_entry() else { break };
            if !self.socket.send(next.get().port, &next.get().datagram) {
                self.is_socket_full = true;
                break;
            }
            self.turn = next.key().0;
            let sent = next.remove();
            self.forget(&sent);
            load = self.socket.load();
        }
        self.filled = (now, load.waiting);
    }

    /// Updates the window, as a moving average over [`WINDOW_TIME`].
    fn measure_link(&mut self, load: Load, now: Time) {
        let unsent = load.waiting;
        let (filled_at, unsent_then) = self.filled;
        let carried = unsent_then.saturating_sub(unsent);
        if carried > 0 || unsent == 0 {
            self.last_progress = now;
        }
        let windows = (now - filled_at).div_duration_f64(WINDOW_TIME);
        self.window = (self.window as f64 * (1.0 - windows).max(0.0) + carried as f64 / windows.max(1.0)) as usize;
        if self.window >= MAX_DATAGRAM {
            self.slow_until = now;
        } else if unsent > 0 && load.capacity.is_none() {
            self.slow_until = now + SLOW_TIME;
        }
    }

    fn forget(&mut self, sent: &Queued) {
        self.queued_bytes -= sent.datagram.len();
        let Some(flow) = self.flows.get_mut(&sent.writer) else { return };
        flow.bytes -= sent.datagram.len();
        flow.times.pop_front();
        for part in rtps::parts(&sent.datagram) {
            flow.parts.remove(&(sent.port, part));
        }
        if flow.times.is_empty() {
            self.flows.remove(&sent.writer);
        }
    }
}
