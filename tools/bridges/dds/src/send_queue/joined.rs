//! Joins the fragments of one message into long datagrams.
//!
//! The fragments have to be short, because another reader of the same message may be behind a bad link. But each
//! datagram costs system calls on both sides, and a wake-up.

use super::rtps;

/// The longest datagram that Fast DDS receives by default.
pub(super) const MAX_DATAGRAM: usize = 65_500;

/// The fragments that wait for one port of a host.
#[derive(Default)]
pub(super) struct Joined {
    datagram: Vec<u8>,
    /// The length of the [preamble](rtps::split_preamble) that all its fragments share.
    preamble: usize,
}

impl Joined {
    /// Adds the next datagram of a writer, and calls `send` with each datagram that is complete.
    pub(super) fn add(&mut self, datagram: &[u8], mut send: impl FnMut(&[u8])) {
        let Some((preamble, fragments)) = rtps::split_preamble(datagram) else {
            self.flush(&mut send);
            return send(datagram);
        };
        let has_room = self.datagram.len() + fragments.len() <= MAX_DATAGRAM;
        if !has_room || self.datagram.get(..self.preamble) != Some(preamble) {
            self.flush(send);
            self.datagram.reserve(MAX_DATAGRAM);
            self.datagram.extend_from_slice(preamble);
            self.preamble = preamble.len();
        }
        self.datagram.extend_from_slice(fragments);
    }

    pub(super) fn flush(&mut self, mut send: impl FnMut(&[u8])) {
        if !self.datagram.is_empty() {
            send(&self.datagram);
            self.datagram.clear();
        }
    }
}
