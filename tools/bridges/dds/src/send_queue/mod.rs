//! Queues the datagrams of Fast DDS for each host and writer, so that bulk data does not delay a command.
//!
//! A participant sends everything through one blocking socket, under one lock. So a camera on a slow link would stall
//! all other writers, also those whose readers are on another interface. Here no send blocks. A writer that is faster
//! than its links finds out with [`SendQueues::congestion`] that it should pause.
//!
//! Start at [`SendQueues::send`]. It passes a datagram through the [`filters`], and then to the [`path`] (queue and
//! socket) of its host. A host that falls too far behind skips whole messages. A GAP is the RTPS message by which a
//! writer declares messages irrelevant, so that a reader does not wait for them.

mod filters;
mod path;
mod rtps;
#[cfg(test)]
mod tests;
mod transmission;

pub(crate) use filters::{Recipients, described_readers};
pub(crate) use path::{Depth, Load, MAX_BURST_TIME, SHORT_DATAGRAM, Socket, Via};
pub(crate) use rtps::{Acknowledgement, acknowledgements, sender};
pub(crate) use transmission::{GoodLinks, Pace, Transmission};

use crate::entity::{Guid, ParticipantId};
use crate::writer::Congestion;
use filters::{AnnouncementFilter, BacklogFilter, HistoryFilter, TypeFilter, Verdict};
use path::{Backlog, Path, PathKey, Queued};
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;
use transmission::{Coalescer, Destination};

/// A writer pauses while it has more than this many bytes queued for each of its hosts.
const MAX_BACKLOG: usize = 16 << 10;

const ALL_READERS: Guid = Guid([0; 16]);

/// A path that has not been used for this long is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Each path to another computer has a socket. Further hosts get their datagrams directly from Fast DDS.
const MAX_PATHS: usize = 256;

/// The first count of an added heartbeat. It must exceed Fast DDS's own counts, which need over a year to get there.
const FIRST_COUNT: u32 = 1 << 30;

/// A count is a signed number, and readers ignore the heartbeats after it has wrapped. A writer that reaches this count
/// has to be replaced.
const LAST_COUNT: u32 = (1 << 31) - (1 << 26);

pub(crate) struct SendQueues<S> {
    paths: HashMap<PathKey, Path<S>>,
    pub(crate) history_filter: HistoryFilter,
    pub(crate) backlog_filter: BacklogFilter,
    pub(crate) type_filter: TypeFilter,
    pub(crate) heartbeats: Heartbeats,
    pub(crate) announcement_filter: AnnouncementFilter,
    /// The user's settings limit the size of datagrams, and the peers probably cannot receive longer ones.
    pub(crate) has_size_limit: bool,
    has_warned_of_host: bool,
}

impl<S> Default for SendQueues<S> {
    fn default() -> Self {
        Self {
            paths: HashMap::new(),
            history_filter: HistoryFilter::default(),
            backlog_filter: BacklogFilter::default(),
            type_filter: TypeFilter::default(),
            heartbeats: Heartbeats::default(),
            announcement_filter: AnnouncementFilter::default(),
            has_size_limit: false,
            has_warned_of_host: false,
        }
    }
}

/// A datagram that Fast DDS wants to send.
#[derive(Clone, Copy)]
pub(crate) struct Datagram<'a> {
    pub(crate) via: Via,
    pub(crate) to: SocketAddr,
    pub(crate) bytes: &'a [u8],
}

impl<S: Socket> SendQueues<S> {
    /// Sends or queues a datagram. `transmission` belongs to the message that the bridge is writing, if there is one.
    /// Returns false if there is no path, and `open` cannot make one.
    pub(crate) fn send(
        &mut self,
        datagram: Datagram<'_>,
        transmission: Option<&mut Transmission>,
        now: Time,
        open: impl FnOnce() -> Option<S>,
    ) -> bool {
        let Datagram { via, to, bytes } = datagram;
        let writer = rtps::writer(bytes);
        if self.announcement_filter.holds_back(&writer) {
            return true;
        }
        let port = to.port();
        let key = PathKey { via, host: to.ip(), local_port: to.ip().is_loopback().then_some(port) };
        if !self.paths.contains_key(&key) {
            self.add_path(key, now, open);
        }
        let Some(path) = self.paths.get_mut(&key) else { return false };
        let rewritten = self.heartbeats.rewrite(&writer, bytes);
        let bytes = rewritten.as_deref().unwrap_or(bytes);
        // Readers that must not get an old message (history) get GAPs. Its first transmission is dropped for all, and
        // the other reliable readers then request it. A retransmission is dropped only for an excluded reader.
        if let Some(Verdict { gaps, is_for_excluded_reader }) = self.history_filter.check(&writer, bytes) {
            path.send(writer, port, &gaps, now);
            if is_for_excluded_reader || transmission.is_some() {
                return true;
            }
        }
        let mut coalescer = None;
        if let Some(Transmission { destinations, sequence, depth, good_links, pace }) = transmission {
            // The first datagram of a message to an address decides which messages that address skips, and whether a
            // `Coalescer` joins the fragments into long datagrams. All ports of one path skip the same messages.
            let known = destinations.iter().position(|it| it.path == key && it.port == port);
            let index = known.unwrap_or(destinations.len());
            if known.is_none() {
                let skipped = match (destinations.iter().find(|it| it.path == key), *sequence) {
                    (Some(other_port), _) => other_port.skipped.clone(),
                    (None, Some(sequence)) => path.make_room(&writer, sequence, *depth, now),
                    (None, None) => Vec::new(),
                };
                let is_lossless = key.local_port.is_some() || good_links.lossless_hosts.contains(&key.host);
                let coalescer = (is_lossless && !path.is_slow(now) && !self.has_size_limit).then(Coalescer::default);
                destinations.push(Destination { path: key, port, writer, skipped, given_up: 0, coalescer });
            }
            if sequence.is_some_and(|sequence| destinations[index].skipped.contains(&sequence)) {
                return true;
            }
            // The path to a receiver on this computer sees how full its socket is, and needs no pacing.
            if let Some(burst) = pace.0.get(&key.host).filter(|_| key.local_port.is_none()) {
                path.pace(writer, burst * destinations.iter().filter(|it| it.path == key).count(), now);
            }
            coalescer = destinations[index].coalescer.as_mut();
        }
        // A message that only some readers may get is replaced by a copy for each of them, and GAPs for the others.
        let restricted = self.backlog_filter.replace(&writer, bytes, now);
        // A restriction includes only readers that have a matching relay, and so the right type.
        if let Some(replacements) = restricted.or_else(|| self.type_filter.replace(&writer, bytes)) {
            for replacement in replacements {
                path.send(writer, port, &replacement, now);
            }
        } else if let Some(coalescer) = coalescer {
            coalescer.add(bytes, |long| path.send_uncut(writer, port, long, now));
        } else {
            path.send(writer, port, bytes, now);
        }
        true
    }

    fn add_path(&mut self, key: PathKey, now: Time, open: impl FnOnce() -> Option<S>) {
        self.paths.retain(|_, path| !path.is_idle() || now - path.last_used < IDLE_TIMEOUT);
        let remote_paths = self.paths.keys().filter(|known| known.local_port.is_none()).count();
        let socket = if key.local_port.is_some() || remote_paths < MAX_PATHS { open() } else { None };
        if let Some(socket) = socket {
            self.paths.insert(key, Path::new(socket, now));
        } else if !self.has_warned_of_host {
            self.has_warned_of_host = true;
            log::warn!(
                "the bridge has no send queue for {}: it has one for at most {MAX_PATHS} addresses, and needs a socket \
                 for each. At such an address, volatile DDS readers may get a history, and commands may be late",
                key.host
            );
        }
    }

    /// Call this after Fast DDS has written a message. Flushes the joined fragments, and adds a heartbeat if useful.
    pub(crate) fn finish(&mut self, transmission: &mut Transmission, now: Time) {
        for destination in &mut transmission.destinations {
            let Destination { path: key, port, writer, .. } = *destination;
            let Some(path) = self.paths.get_mut(&key) else { continue };
            if let Some(mut coalescer) = destination.coalescer.take() {
                coalescer.flush(|long| path.send_uncut(writer, port, long, now));
            }
            let Some(message) = transmission.sequence else { continue };
            let flow = path.flows.get_mut(&writer);
            let first_wanted = flow.as_ref().and_then(|flow| flow.first_wanted(message, transmission.depth?));
            let heartbeat_readers = &transmission.good_links.heartbeat_readers;
            if let (Some(first), Some(flow)) = (first_wanted, flow) {
                // The host is overloaded. Queue a heartbeat after the message, which ends the host's wait for the
                // skipped messages. Until it arrives, the previous message can still be repaired. A GAP instead could
                // hang Fast DDS, if another link has brought a fragment.
                let datagram = self.heartbeats.add(&writer, &[ALL_READERS], &(first..=message));
                flow.push(Queued { port, datagram, since: now, message });
                destination.given_up = first - 1;
            } else if !heartbeat_readers.is_empty() && destination.skipped.is_empty() {
                path.send(writer, port, &self.heartbeats.add(&writer, heartbeat_readers, &(1..=message)), now);
            }
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.paths.values().all(Path::is_idle)
    }

    /// Moves queued datagrams into the sockets. Call this each millisecond until all is [idle](Self::is_idle), and when
    /// one of the [full sockets](Self::full_sockets) has room.
    pub(crate) fn fill_sockets(&mut self, now: Time) {
        for path in self.paths.values_mut().filter(|path| !path.is_idle()) {
            path.fill_socket(now);
        }
    }

    pub(crate) fn full_sockets(&self) -> impl Iterator<Item = &S> {
        self.paths.values().filter(|path| path.is_socket_full).map(|path| &path.socket)
    }

    /// Why the writer of this message should pause. It should if each of its hosts has a backlog or is refused by
    /// `can_take`. So one slow host does not make the other hosts wait.
    pub(crate) fn congestion(
        &self,
        transmission: &Transmission,
        can_take: impl Fn(IpAddr) -> bool,
        now: Time,
    ) -> Option<Congestion> {
        let mut congestion = None;
        for destination in &transmission.destinations {
            let backlog = self.backlog(destination, now);
            if backlog.bytes <= MAX_BACKLOG && backlog.age <= MAX_BURST_TIME && can_take(destination.path.host) {
                return None;
            }
            if backlog.is_link_full {
                congestion.get_or_insert(Congestion::Backlog);
            } else {
                congestion = Some(Congestion::Sending);
            }
        }
        congestion
    }

    /// Call this after the writer was destroyed.
    pub(crate) fn remove_writer(&mut self, writer: &Guid) {
        self.history_filter.remove(writer);
        self.backlog_filter.remove(writer);
        self.type_filter.remove(writer);
        self.heartbeats.0.remove(writer);
    }

    /// Whether datagrams of the writer of this message are still queued.
    pub(crate) fn is_queued(&self, transmission: &Transmission, now: Time) -> bool {
        transmission.destinations.iter().any(|destination| self.backlog(destination, now).bytes > 0)
    }

    fn backlog(&self, Destination { path, writer, .. }: &Destination, now: Time) -> Backlog {
        self.paths.get(path).map(|path| path.backlog(writer, now)).unwrap_or_default()
    }
}

struct HeartbeatState {
    count: u32,
    /// The readers need not wait for the messages before this one.
    first_wanted: u64,
}

/// Adds heartbeats to those of Fast DDS, which sends them either periodically, or with nearly every fragment.
///
/// A reader ignores a heartbeat unless its count is higher than the last one. So once a heartbeat was added, all
/// heartbeats of that writer get their counts here.
#[derive(Default)]
pub(crate) struct Heartbeats(HashMap<Guid, HeartbeatState>);

impl Heartbeats {
    fn writer(&mut self, guid: &Guid) -> &mut HeartbeatState {
        self.0.entry(*guid).or_insert(HeartbeatState { count: FIRST_COUNT, first_wanted: 1 })
    }

    /// A datagram that makes these readers report which of the messages they lack, and stop waiting for earlier ones.
    fn add(&mut self, writer: &Guid, readers: &[Guid], messages: &RangeInclusive<u64>) -> Vec<u8> {
        let known = self.writer(writer);
        known.count = known.count.wrapping_add(1);
        rtps::heartbeats(writer, readers, messages, known.count)
    }

    /// Makes the writer's own heartbeats end the wait for the messages before this one.
    pub(crate) fn give_up_before(&mut self, writer: &Guid, message: u64) {
        self.writer(writer).first_wanted = message;
    }

    /// The datagram to send in place of one from Fast DDS. `None`: it needs no change.
    fn rewrite(&mut self, writer: &Guid, datagram: &[u8]) -> Option<Vec<u8>> {
        let known = self.0.get_mut(writer)?;
        rtps::with_heartbeats(datagram, known.first_wanted, || {
            known.count = known.count.wrapping_add(1);
            known.count
        })
    }

    /// The participants that have a writer whose count will soon wrap.
    pub(crate) fn exhausted(&self) -> impl Iterator<Item = ParticipantId> {
        self.0.iter().filter(|(_, state)| state.count >= LAST_COUNT).map(|(writer, _)| writer.participant())
    }
}
