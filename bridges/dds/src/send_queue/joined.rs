//! Joins the fragments of a message into long datagrams.
//!
//! The fragments have to be short, because the next reader of the same message may be behind a slow link. But Fast DDS
//! sends a datagram for each fragment of a reliable writer, which costs a system call on each side and a wake-up. The
//! [path](super::path) cuts a joined datagram again unless its link is fast.

use super::path::PIECE;
use super::rtps::{self, Fragment};

/// The longest datagram that Fast DDS receives by default.
const MAX_DATAGRAM: usize = 65_500;

/// A shorter fragment is the last one of its message.
const MIN_FULL_FRAGMENT: usize = PIECE - 500;

/// The fragments that wait for one port of a host.
#[derive(Default)]
pub(super) struct Joined {
    datagram: Vec<u8>,
    /// The length of the [preamble](Fragment::preamble) that all its fragments share.
    preamble: usize,
    /// Only the newest heartbeat is sent, after the fragments.
    heartbeat: Vec<u8>,
}

impl Joined {
    /// Adds the next datagram of a writer, and calls `send` with each datagram that is complete.
    pub(super) fn add(&mut self, datagram: &[u8], mut send: impl FnMut(&[u8])) {
        let fragment = rtps::single_fragment(datagram).filter(|_| datagram.len() <= PIECE);
        let Some(Fragment { preamble, submessage, heartbeat }) = fragment else {
            self.flush(&mut send);
            return send(datagram);
        };
        if self.datagram.get(..self.preamble) != Some(preamble) {
            self.flush(&mut send);
            self.datagram.reserve(MAX_DATAGRAM);
            self.datagram.extend_from_slice(preamble);
            self.preamble = preamble.len();
        }
        self.datagram.extend_from_slice(submessage);
        if let Some(heartbeat) = heartbeat {
            heartbeat.clone_into(&mut self.heartbeat);
        }
        if submessage.len() < MIN_FULL_FRAGMENT || self.datagram.len() + self.heartbeat.len() + PIECE > MAX_DATAGRAM {
            self.flush(send);
        }
    }

    pub(super) fn flush(&mut self, mut send: impl FnMut(&[u8])) {
        if !self.datagram.is_empty() {
            self.datagram.append(&mut self.heartbeat);
            send(&self.datagram);
            self.datagram.clear();
        }
    }
}
