//! Tracks Zenoh's handshake on one connection, and allows only one link to each remote Zenoh session.
//!
//! Zenoh abbreviates keys by numbers. With two links to the same session, a number declared on one link would be used
//! on both, but the gateway tracks the keys of each link separately.
//!
//! A second connection between other addresses, such as Wi-Fi in addition to a cable, becomes a standby: it pauses its
//! handshake once both sides know each other's session IDs, until the active link has ended.

use super::links::{Link, Links, Reservation};
use super::peer::Peer;
use crate::format::frame::Release;
use shoal_bridge_core::rule::Direction;
use std::sync::{Arc, Weak};
use zenoh_protocol::core::{Bits, Field, WhatAmI, ZenohIdProto};
use zenoh_protocol::transport::close::reason;
use zenoh_protocol::transport::{InitAck, InitSyn, TransportBody};

#[derive(Default)]
pub(super) struct Handshake<'a> {
    /// The link for which this connection is the standby.
    pub(super) active_link: Option<Weak<Link>>,
    /// The Zenoh session at the other end.
    pub(super) remote: Option<(ZenohIdProto, WhatAmI)>,
    /// Zenoh's random token for this handshake.
    pub(super) cookie: Vec<u8>,
    /// The reason, if one side has closed the connection.
    pub(super) closed: Option<u8>,
    /// The gateway itself has refused the connection.
    pub(super) is_refused: bool,
    /// The peer is a bridge of this other release.
    pub(super) other_release: Option<Release>,
    pub(super) is_done: bool,
    /// The width of the sequence numbers of frames and fragments.
    pub(super) resolution: Option<Bits>,
    reservation: Option<Reservation<'a>>,
}

impl<'a> Handshake<'a> {
    pub(super) fn is_router(&self) -> bool {
        self.remote.is_some_and(|(_, kind)| kind == WhatAmI::Router)
    }

    /// Reserves the remote session. Returns false if another connection has it.
    pub(super) fn reserve(&mut self, links: &'a Links) -> bool {
        self.active_link = None;
        self.reservation = self.remote.and_then(|(session, _)| links.reserve(session.into()));
        self.reservation.is_some()
    }

    /// Tracks one step of the handshake. If access rules apply (`has_rules`), refuses a peer whose Zenoh is too old to
    /// mark the first fragment of a long message. Rules can be enforced only if Zenoh and the gateway agree where a
    /// message begins.
    pub(super) fn on_step(
        &mut self,
        direction: Direction,
        step: TransportBody,
        links: &'a Links,
        peer: &Peer,
        has_rules: bool,
    ) {
        if let TransportBody::InitAck(InitAck { resolution, .. }) = &step {
            self.resolution = Some(resolution.get(Field::FrameSN));
        }
        // At these steps, both sides know each other's session ID. So both can name the reason for a refusal.
        let is_answer = matches!(step, TransportBody::InitAck(_) | TransportBody::OpenSyn(_));
        match step {
            TransportBody::InitSyn(InitSyn { zid, whatami, ext_patch, .. })
            | TransportBody::InitAck(InitAck { zid, whatami, ext_patch, .. })
                if direction == Direction::In && self.remote.is_none() =>
            {
                self.remote = Some((zid, whatami));
                self.other_release = links.other_release(peer.name(), zid.into());
                let other = links.all().into_iter().find(|it| it.session == zid.into() && peer.may_replace(it));
                self.active_link = other.as_ref().map(Arc::downgrade);
                if has_rules && !ext_patch.has_fragmentation_markers() {
                    self.closed = Some(reason::UNSUPPORTED);
                } else if self.active_link.is_none() && !self.reserve(links) {
                    self.closed = Some(reason::MAX_LINKS);
                }
                self.is_refused = self.closed.is_some();
            }
            TransportBody::OpenSyn(open) => self.cookie = open.cookie.to_vec(),
            TransportBody::OpenAck(_) => self.is_done = !self.is_refused && self.active_link.is_none(),
            TransportBody::Close(close) => _ = self.closed.get_or_insert(close.reason),
            _ => {}
        }
        if direction == Direction::In && is_answer && self.other_release.is_some() {
            self.closed = Some(reason::UNSUPPORTED);
            self.is_refused = true;
        }
    }
}
