//! [Joins](super::joined) the fragments that Fast DDS sends by itself: retransmissions, and histories for late joiners.
//!
//! A large message often overflows the reader's socket, so much of it is sent twice. But a link that loses packets
//! rarely delivers a long datagram. So a fragment is joined here only once, and goes alone if it is lost again.

use super::joined::Joined;
use super::rtps;
use crate::entity::Guid;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::time::Duration;

/// Nothing marks the end of a retransmission, so fragments wait this long for the next one.
const GATHER: Duration = Duration::from_micros(500);

/// A record of more messages than this is cleared.
const MAX_MESSAGES: usize = 256;

/// A writer, and the port to which it sends.
pub(super) type Route = (Guid, u16);

/// The state for one host.
#[derive(Default)]
pub(super) struct Repeated {
    joined: Joined,
    /// The route of the fragments that wait, and when the last of them came.
    waiting: Option<(Route, Time)>,
    /// The highest fragment that was joined, by the route and the number of its message.
    highest: HashMap<(Route, u64), u32>,
}

impl Repeated {
    /// Adds a datagram, and calls `send` with each datagram that is complete.
    pub(super) fn add(&mut self, route: Route, datagram: &[u8], now: Time, mut send: impl FnMut(Route, &[u8])) {
        let is_same_route = self.waiting.is_some_and(|(waiting, _)| waiting == route);
        if !self.note_fragment(route, datagram) {
            if is_same_route {
                self.flush(&mut send);
            }
            return send(route, datagram);
        }
        if !is_same_route {
            self.flush(&mut send);
        }
        self.joined.add(datagram, |bytes| send(route, bytes));
        self.waiting = Some((route, now));
    }

    /// Returns whether the datagram has a fragment that comes for the first time.
    fn note_fragment(&mut self, route: Route, datagram: &[u8]) -> bool {
        let Some((message, fragment)) = rtps::single_fragment(datagram).and_then(|it| it.numbers()) else {
            return false;
        };
        if self.highest.len() > MAX_MESSAGES {
            self.highest.clear();
        }
        let highest = self.highest.entry((route, message)).or_default();
        let is_first = fragment > *highest;
        *highest = fragment.max(*highest);
        is_first
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    pub(super) fn flush_if_due(&mut self, now: Time, send: impl FnMut(Route, &[u8])) {
        if self.waiting.is_some_and(|(_, last)| now - last >= GATHER) {
            self.flush(send);
        }
    }

    fn flush(&mut self, mut send: impl FnMut(Route, &[u8])) {
        if let Some((route, _)) = self.waiting.take() {
            self.joined.flush(|bytes| send(route, bytes));
        }
    }
}
