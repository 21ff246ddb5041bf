//! Queues the datagrams of Fast DDS for each host and writer, so that bulk data does not delay a command.
//!
//! A participant sends everything through one blocking socket, under one lock. So a camera on a slow link would stall
//! all other writers, also those whose readers are on another interface. Here no send blocks. A writer that is faster
//! than its links asks with its [`Receipt`] whether to pause.
//!
//! - `rtps`: what a datagram contains, and where it can be cut
//! - `withheld`: the histories that volatile readers must not get
//! - `reserved`: the messages that are only for the readers of their time
//! - `path`: the queue for one host

mod path;
mod reserved;
mod rtps;
#[cfg(test)]
mod tests;
mod withheld;

pub(crate) use path::{Socket, PIECE};
pub(crate) use reserved::Audience;
pub(crate) use rtps::{acknowledgements, sender, Acknowledgement};

use crate::entity::{Guid, ParticipantId};
use path::{Backlog, Path};
use reserved::Reserved;
use shoal_bridge_core::time::Time;
use std::collections::{HashMap, HashSet};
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
}

impl Receipt {
    /// For the message of a topic, which a host may miss if its link is far behind.
    pub(crate) fn for_topic() -> Self {
        Self { destinations: Vec::new(), may_skip: true }
    }

    /// One of the addresses of a peer, if the message was sent to none of them, because their links are far behind. If
    /// the addresses are not known, any host that was skipped.
    pub(crate) fn skipped_host(&self, addresses: Option<&HashSet<IpAddr>>) -> Option<IpAddr> {
        let hosts = |is_skipped| {
            self.destinations.iter().filter(move |it| it.is_skipped == is_skipped).map(|destination| destination.path.1)
        };
        let Some(addresses) = addresses else { return hosts(true).next() };
        if hosts(false).any(|host| addresses.contains(&host)) {
            return None;
        }
        hosts(true).find(|host| addresses.contains(host))
    }
}

pub(crate) struct SendQueues<S> {
    paths: HashMap<PathKey, Path<S>>,
    pub(crate) withheld: Withheld,
    pub(crate) reserved: Reserved,
}

impl<S> Default for SendQueues<S> {
    fn default() -> Self {
        Self { paths: HashMap::new(), withheld: Withheld::default(), reserved: Reserved::default() }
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
        if let Some(Receipt { destinations, may_skip }) = receipt {
            // The first datagram decides for the whole message.
            if destinations.iter().all(|known| known.path != key) {
                let is_skipped = *may_skip && path.backlog(&writer, now).age > MAX_DELAY;
                destinations.push(Destination { path: key, writer, is_skipped });
            }
            if destinations.iter().any(|known| known.path == key && known.is_skipped) {
                return true;
            }
        }
        if let Some(replacements) = self.reserved.replace(&writer, datagram.bytes, now) {
            for replacement in replacements {
                path.send(writer, port, &replacement, now);
            }
        } else {
            path.send(writer, port, datagram.bytes, now);
        }
        true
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
