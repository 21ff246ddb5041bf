//! Best-effort frames of feeds over UDP, beside the TCP connection of a link and on the same port.
//!
//! TCP holds everything back until it has repaired a lost packet. A datagram that is lost delays nothing else. Zenoh
//! gets the datagrams that arrive as if they were part of the stream, and discards those that are out of order.
//!
//! ```text
//! link (8 bytes) | counter (8 bytes) | sealed: flags (1 byte), then a piece of a batch or nothing
//! ```
//!
//! Both sides derive the keys from a secret of the connection. With TLS, no third party knows that secret. A side relies
//! on datagrams only while it knows that they arrive. So where UDP is blocked, everything goes through the stream.
//!
//! Some networks limit the rate of UDP. A side also uses the stream while the peer loses many datagrams and the stream
//! loses nearly nothing. If both lose packets, the link itself is bad, and datagrams are better.

use super::batch::{Batch, WHOLE_BATCH};
use super::udp_limit::{DatagramLosses, UdpLimit};
use parking_lot::Mutex;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use socket2::SockRef;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;

/// The most bytes of a batch in one datagram. It fits the minimum MTU of IPv6, since many networks drop IP fragments.
const PIECE: usize = 1180;

/// The flags of a datagram. `RECEIVES`: its sender has recently received a datagram from the peer. `FIRST`, `LAST`: the
/// datagram has the first or the last piece of a batch. `LOSES`: its sender keeps missing many of the peer's datagrams.
const RECEIVES: u8 = 1;
const FIRST: u8 = 2;
const LAST: u8 = 4;
const LOSES: u8 = 8;

const HEADER: usize = 16;

/// At most this many received datagrams of one link wait to be passed to Zenoh.
const MAX_WAITING: usize = 1024;

/// The datagrams of an image are sent at once. A socket of the default size holds about 110 kB of them.
const SOCKET_BUFFER: usize = 256 << 10;

/// A received datagram proves for this long that UDP works.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// While a link has messages that could be datagrams, each side sends a datagram at least this often.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

pub(super) type Received = (SocketAddr, Vec<u8>);

/// A UDP socket, and the links that use it.
pub(super) struct Port {
    socket: UdpSocket,
    links: Mutex<HashMap<[u8; 8], mpsc::Sender<Received>>>,
}

impl Port {
    /// Binds the UDP port. `None`: the address cannot be used, and its links use only TCP.
    pub(super) async fn bind(address: SocketAddr) -> Option<Arc<Self>> {
        let socket = UdpSocket::bind(address).await.ok()?;
        // Linux caps these sizes at its own limit. With smaller buffers, more datagrams are lost.
        let _ = SockRef::from(&socket).set_send_buffer_size(SOCKET_BUFFER);
        let _ = SockRef::from(&socket).set_recv_buffer_size(SOCKET_BUFFER);
        Some(Arc::new(Self { socket, links: Mutex::default() }))
    }

    /// Hands each datagram to its link, as long as this is polled.
    pub(super) async fn serve(port: Option<&Self>) -> ! {
        let Some(port) = port else { std::future::pending().await };
        let mut buffer = vec![0; 2 * PIECE];
        loop {
            let Ok((length, from)) = port.socket.recv_from(&mut buffer).await else { continue };
            let link = buffer[..length].first_chunk().and_then(|link| port.links.lock().get(link).cloned());
            // Drop the datagram if the link's queue is full: the protocol allows any datagram to be lost.
            if let Some(link) = link {
                let _ = link.try_send((from, buffer[..length].to_vec()));
            }
        }
    }
}

/// The datagrams of one link.
pub(super) struct Datagrams {
    port: Arc<Port>,
    /// The ID with which each datagram of this link begins.
    link: [u8; 8],
    sealing: LessSafeKey,
    opening: LessSafeKey,
    /// The peer's UDP address. The listening side learns the port from the first datagram.
    peer: SocketAddr,
    is_dialer: bool,
    /// The counters of the last datagram that was sent, and of the last one that was accepted. They are the nonces.
    sent: u64,
    received: u64,
    /// The pieces of a batch so far. `None`: one of them is missing.
    pieces: Option<Vec<u8>>,
    last_received: Option<Instant>,
    /// When the peer last confirmed that it receives this side's datagrams.
    confirmed: Option<Instant>,
    /// When a message that could be a datagram last went either way.
    wanted: Option<Instant>,
    last_sent: Option<Instant>,
    has_worked: bool,
    losses: DatagramLosses,
    pub(super) limit: UdpLimit,
}

fn is_recent(moment: Option<Instant>, period: Duration) -> bool {
    moment.is_some_and(|moment| moment.elapsed() < period)
}

fn nonce(counter: u64) -> Nonce {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&counter.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

impl Datagrams {
    /// `peer`: the other end of the stream. `is_dialer`: this side has opened the stream.
    pub(super) fn new(
        port: Arc<Port>,
        secret: &[u8],
        (peer, is_dialer): (SocketAddr, bool),
        received: mpsc::Sender<Received>,
    ) -> Option<Self> {
        let derive = |purpose: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), purpose);
        let key = |from_dialer: bool| {
            UnboundKey::new(&CHACHA20_POLY1305, derive(&[from_dialer.into()]).as_ref()).ok().map(LessSafeKey::new)
        };
        let (link, sealing, opening) = (*derive(b"link").as_ref().first_chunk()?, key(is_dialer)?, key(!is_dialer)?);
        port.links.lock().insert(link, received);
        Some(Self {
            port,
            link,
            sealing,
            opening,
            peer,
            is_dialer,
            sent: 0,
            received: 0,
            pieces: None,
            last_received: None,
            confirmed: None,
            wanted: None,
            last_sent: None,
            has_worked: false,
            losses: DatagramLosses::default(),
            limit: UdpLimit::default(),
        })
    }

    pub(super) fn channel() -> (mpsc::Sender<Received>, mpsc::Receiver<Received>) {
        mpsc::channel(MAX_WAITING)
    }

    pub(super) fn record_demand(&mut self) {
        self.wanted = Some(Instant::now());
    }

    pub(super) fn are_used(&self) -> bool {
        is_recent(self.confirmed, RECEIVE_TIMEOUT) && !self.limit.is_limited
    }

    /// Sends a batch as datagrams, provided that UDP has ever worked on this link and is not limited. Returns false if
    /// the batch must go over TCP, as it does without a recent confirmation. Zenoh discards a second copy.
    pub(super) fn send(&mut self, batch: &Batch) -> bool {
        let last = batch.content().len().saturating_sub(1) / PIECE;
        if self.has_worked && !self.limit.is_limited {
            for (at, piece) in batch.content().chunks(PIECE).enumerate() {
                self.seal_and_send((u8::from(at == 0) * FIRST) | (u8::from(at == last) * LAST), piece);
            }
        }
        self.are_used()
    }

    /// Sends probes to find out whether datagrams arrive, as long as the link has messages that could use them.
    pub(super) fn probe(&mut self) {
        let knows_port = self.is_dialer || self.last_received.is_some();
        if knows_port && is_recent(self.wanted, 2 * RECEIVE_TIMEOUT) && !is_recent(self.last_sent, PROBE_INTERVAL) {
            self.seal_and_send(0, &[]);
        }
    }

    fn seal_and_send(&mut self, piece_flags: u8, content: &[u8]) {
        self.sent += 1;
        self.last_sent = Some(Instant::now());
        let receives = u8::from(is_recent(self.last_received, RECEIVE_TIMEOUT)) * RECEIVES;
        let flags = piece_flags | receives | (u8::from(self.losses.are_lasting()) * LOSES);
        let mut bytes = [&self.link[..], &self.sent.to_le_bytes(), &[flags], content].concat();
        let tag = self.sealing.seal_in_place_separate_tag(nonce(self.sent), Aad::empty(), &mut bytes[HEADER..]);
        let Ok(tag) = tag else { return };
        bytes.extend_from_slice(tag.as_ref());
        // Any datagram may be lost.
        if self.port.socket.try_send_to(&bytes, self.peer).is_err() && !content.is_empty() {
            self.limit.last_overflow = self.last_sent;
        }
    }

    /// Decrypts a datagram, and returns the batch that it completes. `None`: the batch is incomplete, or the datagram
    /// is out of order or forged.
    pub(super) fn open(&mut self, (from, mut bytes): Received) -> Option<Batch> {
        let (header, sealed) = bytes.split_first_chunk_mut::<HEADER>()?;
        let counter = u64::from_le_bytes(*header.last_chunk()?);
        if counter <= self.received {
            return None;
        }
        let (flags, content) = self.opening.open_in_place(nonce(counter), Aad::empty(), sealed).ok()?.split_first()?;
        if !self.is_dialer {
            // Only the port may change, so that a forged address cannot redirect the datagrams to another computer.
            self.peer = Some(from).filter(|from| from.ip() == self.peer.ip())?;
        }
        let is_next = self.received == counter - 1;
        self.losses.record_arrival(Instant::now(), counter - self.received - 1);
        self.limit.peer_loses = flags & LOSES != 0;
        self.received = counter;
        self.last_received = Some(Instant::now());
        self.confirmed = if flags & RECEIVES != 0 { self.last_received } else { None };
        self.has_worked |= self.confirmed.is_some();
        // Reassemble the batch. A gap in the counters discards the pieces so far.
        let earlier = self.pieces.take().filter(|pieces| is_next && pieces.len() < WHOLE_BATCH);
        let mut pieces = if flags & FIRST == 0 { earlier? } else { Vec::new() };
        pieces.extend_from_slice(content);
        if flags & LAST == 0 {
            self.pieces = Some(pieces);
            return None;
        }
        Some(Batch::of([&pieces[..]]))
    }
}

impl Drop for Datagrams {
    fn drop(&mut self) {
        self.port.links.lock().remove(&self.link);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn next(port: &Port) -> Received {
        let mut buffer = vec![0; 1 << 16];
        let (length, from) = port.socket.recv_from(&mut buffer).await.expect("a datagram");
        (from, buffer[..length].to_vec())
    }

    #[tokio::test]
    async fn a_batch_goes_in_sealed_pieces_that_fit_any_mtu_and_arrives_whole_or_not_at_all() {
        let bind = || Port::bind(([127, 0, 0, 1], 0).into());
        let (near, far) = (bind().await.expect("loopback"), bind().await.expect("loopback"));
        let address = far.socket.local_addr().expect("it is bound");
        let end = |port: &Arc<Port>, is_dialer| {
            Datagrams::new(port.clone(), b"secret", (address, is_dialer), Datagrams::channel().0).expect("keys")
        };
        let (mut sender, mut receiver, batch) = (end(&near, true), end(&far, false), Batch::of([&[7; 3000][..]]));
        assert!(!sender.send(&batch), "it is not known yet that datagrams arrive");
        sender.confirmed = Some(Instant::now());
        sender.has_worked = true;
        near.socket.writable().await.expect("a socket");
        let mut sent = Vec::new();
        for _ in 0..3 {
            assert!(sender.send(&batch));
            sent.extend([next(&far).await, next(&far).await, next(&far).await]);
        }
        assert!(sent.iter().all(|(_, bytes)| bytes.len() <= 1232 && !bytes.windows(8).any(|bytes| bytes == [7; 8])));
        // One piece of the first batch is lost, one of the second is changed, and the third comes twice.
        sent.remove(1);
        sent[3].1[100] ^= 1;
        sent.extend(sent[5..].to_vec());
        let arrived: Vec<_> = sent.into_iter().filter_map(|datagram| receiver.open(datagram)).collect();
        assert_eq!(arrived.iter().map(Batch::content).collect::<Vec<_>>(), [batch.content()]);

        sender.confirmed = None;
        assert!(!sender.send(&batch), "after a long silence, the batch goes both ways");
        let sent = [next(&far).await, next(&far).await, next(&far).await];
        assert_eq!(sent.into_iter().filter_map(|datagram| receiver.open(datagram)).count(), 1);
    }
}
