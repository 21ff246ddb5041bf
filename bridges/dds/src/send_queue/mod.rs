//! Queues the datagrams of Fast DDS for each host and writer, so that bulk data does not delay a command.
//!
//! A participant sends everything through one blocking socket, under one lock. So a camera on a slow link would stall
//! all other writers, also those whose readers are on another interface. Here no send blocks. A writer that is faster
//! than its links asks with its [`Receipt`] whether to pause.
//!
//! - `rtps`: what a datagram contains, and where it can be cut
//! - `withheld`: the histories that volatile readers must not get
//! - `reserved`: the messages that are only for the readers of their time
//! - `joined`, `repeated`: long datagrams for fast links
//! - `path`: the queue for one host

mod joined;
mod path;
mod repeated;
mod reserved;
mod rtps;
#[cfg(test)]
mod tests;
mod withheld;

pub(crate) use path::{Socket, PIECE};
pub(crate) use reserved::Audience;
pub(crate) use rtps::{acknowledgements, sender, Acknowledgement};

use crate::entity::{Guid, ParticipantId};
use joined::Joined;
use path::{Backlog, Path};
use repeated::Repeated;
use reserved::Reserved;
use shoal_bridge_core::time::Time;
use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use withheld::{Verdict, Withheld};

/// A writer pauses while it has more than this many bytes queued for each of its hosts.
const MAX_BACKLOG: usize = 16 << 10;

/// A host for which a writer's datagrams have waited this long misses the writer's next messages.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// A path that has not been used for this long is closed.
const IDLE_PATH: Duration = Duration::from_secs(30);

/// Each path has a socket. Further hosts get their datagrams directly from Fast DDS.
const MAX_PATHS: usize = 256;

/// How Fast DDS wanted to send a datagram.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Via {
    /// From this local address. All participants share the path, because they share the link.
    Address(IpAddr),
    /// Through this socket. Only the socket knows the interface of a multicast.
    Socket(ParticipantId, i32),
}

type PathKey = (Via, IpAddr);

/// Where one message of a writer has gone.
#[derive(Default)]
pub(crate) struct Receipt {
    destinations: Vec<Destination>,
    may_skip: bool,
}

struct Destination {
    path: PathKey,
    writer: Guid,
    is_skipped: bool,
    /// By the ports of the host.
    joined: BTreeMap<u16, Joined>,
}

impl Receipt {
    /// For the message of a topic, which a host may miss if its link is far behind.
    pub(crate) fn for_topic() -> Self {
        Self { destinations: Vec::new(), may_skip: true }
    }

    /// Whether the queues have recognized the message as one of this writer. They cannot with TCP or encryption.
    pub(crate) fn names(&self, writer: &Guid) -> bool {
        self.destinations.iter().any(|destination| destination.writer == *writer)
    }

    /// Whether the message needs a call of [`SendQueues::finish`].
    pub(crate) fn is_unfinished(&self) -> bool {
        self.destinations.iter().any(|destination| !destination.joined.is_empty())
    }

    /// A host to which the message was not sent, because its link is much slower than those of the other readers.
    pub(crate) fn skipped_host(&self) -> Option<IpAddr> {
        self.destinations.iter().find(|destination| destination.is_skipped).map(|destination| destination.path.1)
    }
}

pub(crate) struct SendQueues<S> {
    paths: HashMap<PathKey, Path<S>>,
    repeated: HashMap<PathKey, Repeated>,
    pub(crate) withheld: Withheld,
    pub(crate) reserved: Reserved,
    /// The user has not limited the size of datagrams, so the peers accept long ones.
    pub(crate) may_join: bool,
}

impl<S> Default for SendQueues<S> {
    fn default() -> Self {
        Self {
            paths: HashMap::new(),
            repeated: HashMap::new(),
            withheld: Withheld::default(),
            reserved: Reserved::default(),
            may_join: false,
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
    /// Sends or queues a datagram. `receipt` belongs to the message that the bridge is writing, if there is one. Returns
    /// false if there is no path, and `open` cannot make one.
    pub(crate) fn send(
        &mut self,
        datagram: Datagram<'_>,
        receipt: Option<&mut Receipt>,
        now: Time,
        open: impl FnOnce() -> Option<S>,
    ) -> bool {
        let key = (datagram.via, datagram.to.ip());
        if !self.paths.contains_key(&key) {
            self.paths.retain(|_, path| !path.is_idle() || now - path.last_used < IDLE_PATH);
            self.repeated.retain(|key, _| self.paths.contains_key(key));
            if self.paths.len() < MAX_PATHS {
                self.paths.extend(open().map(|socket| (key, Path::new(socket, now))));
            }
        }
        let Some(path) = self.paths.get_mut(&key) else { return false };
        let writer = rtps::writer(datagram.bytes);
        if let Some(Verdict { gaps, is_for_excluded_reader }) = self.withheld.judge(&writer, datagram.bytes) {
            path.send(writer, datagram.to.port(), &gaps, now);
            if is_for_excluded_reader || receipt.is_some() {
                return true;
            }
        }
        let port = datagram.to.port();
        let is_repeated = receipt.is_none();
        let mut joined = None;
        if let Some(Receipt { destinations, may_skip }) = receipt {
            // The first datagram decides for the whole message.
            if destinations.iter().all(|known| known.path != key) {
                let is_skipped = *may_skip && path.backlog(&writer, now).age > MAX_DELAY;
                destinations.push(Destination { path: key, writer, is_skipped, joined: BTreeMap::new() });
            }
            if destinations.iter().any(|known| known.path == key && known.is_skipped) {
                return true;
            }
            if let Some(known) = destinations.iter_mut().find(|known| known.path == key && known.writer == writer) {
                if self.may_join && path.is_idle() && rtps::single_fragment(datagram.bytes).is_some() {
                    known.joined.entry(port).or_default();
                }
                joined = known.joined.get_mut(&port);
            }
        }
        if let Some(replacements) = self.reserved.replace(&writer, datagram.bytes, now) {
            for replacement in replacements {
                path.send(writer, port, &replacement, now);
            }
        } else if let Some(joined) = joined {
            joined.add(datagram.bytes, |bytes| path.send(writer, port, bytes, now));
        } else if is_repeated && self.may_join {
            let send = |(writer, port), bytes: &[u8]| path.send(writer, port, bytes, now);
            self.repeated.entry(key).or_default().add((writer, port), datagram.bytes, now, send);
        } else {
            path.send(writer, port, datagram.bytes, now);
        }
        true
    }

    /// Sends the fragments that have waited for further ones. Call this when the message is written.
    pub(crate) fn finish(&mut self, receipt: &mut Receipt, now: Time) {
        for Destination { path, writer, joined, .. } in &mut receipt.destinations {
            let Some(path) = self.paths.get_mut(path) else { continue };
            for (port, mut rest) in std::mem::take(joined) {
                rest.flush(|bytes| path.send(*writer, port, bytes, now));
            }
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.paths.values().all(Path::is_idle) && !self.repeated.values().any(Repeated::is_waiting)
    }

    /// Moves queued datagrams into the sockets. Call this each millisecond until all is [idle](Self::is_idle), and when
    /// one of the [full sockets](Self::full_sockets) has room.
    pub(crate) fn fill_sockets(&mut self, now: Time) {
        for (key, repeated) in &mut self.repeated {
            if let Some(path) = self.paths.get_mut(key) {
                repeated.flush_if_due(now, |(writer, port), bytes| path.send(writer, port, bytes, now));
            }
        }
        for path in self.paths.values_mut().filter(|path| !path.is_idle()) {
            path.fill_socket(now);
        }
    }

    /// A host for which a short datagram has waited too long behind a long one.
    pub(crate) fn delayed_host(&self) -> Option<IpAddr> {
        self.paths.iter().find(|(_, path)| path.has_delayed).map(|((_, host), _)| *host)
    }

    pub(crate) fn full_sockets(&self) -> impl Iterator<Item = &S> {
        self.paths.values().filter(|path| path.is_socket_full).map(|path| &path.socket)
    }

    /// Whether the writer of this message should pause. One slow host does not make the other hosts wait.
    pub(crate) fn is_congested(&self, receipt: &Receipt, now: Time) -> bool {
        let is_long = |backlog: Backlog| backlog.bytes > MAX_BACKLOG || backlog.age > MAX_DELAY / 2;
        !receipt.destinations.is_empty() && self.backlogs(receipt, now).all(is_long)
    }

    /// Whether datagrams of the writer of this message are still queued.
    pub(crate) fn is_queued(&self, receipt: &Receipt, now: Time) -> bool {
        self.backlogs(receipt, now).any(|backlog| backlog.bytes > 0)
    }

    fn backlogs<'a>(&'a self, receipt: &'a Receipt, now: Time) -> impl Iterator<Item = Backlog> + 'a {
        receipt.destinations.iter().map(move |Destination { path, writer, .. }| {
            self.paths.get(path).map(|path| path.backlog(writer, now)).unwrap_or_default()
        })
    }
}
