//! Finds out whether the peer of a link is a bridge, and of which release. Bridges of two releases refuse each other.
//!
//! After the handshake, a Zenoh router first sends its *link state*, which lists the addresses on which it listens. A
//! bridge's router listens on one local socket, and the name of that socket contains the release. All releases have to
//! keep that address in this form.
//!
//! Zenoh has no route through a link until it gets the peer's link state. So if the gateway withholds that message,
//! the peer learns nothing about the nodes of this side.

use crate::format::frame::Release;
use zenoh_buffers::reader::HasReader;
use zenoh_codec::{RCodec, Zenoh080};
use zenoh_protocol::common::ZExtBody;
use zenoh_protocol::core::{Locator, ZenohIdProto};
use zenoh_protocol::network::oam::{Oam, id::OAM_LINKSTATE};

/// The name of the socket on which a bridge's Zenoh listens, without the number of the release.
const SOCKET: &str = "zenoh";

/// The address of that socket begins like this. The number of a descriptor follows.
const ADDRESS_PREFIX: &str = "unixsock-stream//proc/self/fd/";

/// The flags of an entry in a link state that has a session ID, a kind of session, and addresses.
const FULL_ENTRY: u64 = 0b111;

/// The name of the socket on which this bridge's Zenoh listens.
pub(super) fn socket_name() -> String {
    format!("{SOCKET}{}", Release::OWN.0)
}

/// The release of the bridge that has sent this message. `None`: it is not the first link state of a bridge.
pub(super) fn of_sender(message: &Oam) -> Option<Release> {
    let addresses = addresses_of_sender(message)?;
    let (_, name) = addresses.first()?.as_str().strip_prefix(ADDRESS_PREFIX)?.split_once('/')?;
    Some(Release(name.strip_prefix(SOCKET)?.parse().unwrap_or(0)))
}

/// Decodes the first entry of a link state. Zenoh's own decoder is private.
fn addresses_of_sender(message: &Oam) -> Option<Vec<Locator>> {
    let Oam { id: OAM_LINKSTATE, body: ZExtBody::ZBuf(bytes), .. } = message else { return None };
    let (codec, rest) = (Zenoh080::new(), &mut bytes.reader());
    let mut number = || -> Option<u64> { codec.read(&mut *rest).ok() };
    let [_count, flags, index, _sequence] = [number()?, number()?, number()?, number()?];
    // Each router gives itself the index 0.
    if index != 0 || flags & FULL_ENTRY != FULL_ENTRY {
        return None;
    }
    let _session: ZenohIdProto = codec.read(&mut *rest).ok()?;
    let _kind: u8 = codec.read(&mut *rest).ok()?;
    codec.read(rest).ok()
}
