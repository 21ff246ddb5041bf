//! The 33 bytes that `rmw_zenoh_cpp` attaches to each message, request and response, and what a bridge adds to a
//! request, so that another bridge executes it at most once although it may be sent again.
//!
//! - The query has a parameter with the number of the client's oldest open call. The other bridge then keeps the
//!   response until a later query shows that it has arrived. `rmw_zenoh_cpp` ignores the parameter.
//! - A repeated request has 8 more bytes in its attachment. `rmw_zenoh_cpp` gets no repeated request.

use shoal_rmw::Gid;
use shoal_rmw::action_names::{GET_RESULT, key_has_part};
use std::time::Duration;
use zenoh::bytes::ZBytes;
use zenoh::query::Query;

const LENGTH: usize = 33;

/// The name of the query's parameter.
const OLDEST_OPEN: &str = "shoal_open";

/// How long a service may take to answer. No request is sent after this time.
pub const LONGEST_CALL: Duration = Duration::from_mins(10);

/// The error reply to a repeated request whose response has arrived already.
pub const ALREADY_ANSWERED: &str = "it was answered before";

/// The error reply that a gateway puts in the place of a response beyond its quota.
pub const TOO_LONG: &str = "the response exceeds the quota `message` of a bridge; raise it with --quota message=...";

/// Whether this is the key of an action's `get_result` service. Its requests are idempotent, so they can be sent again
/// as new requests, to any peer.
pub fn asks_for_result(key: &str) -> bool {
    key_has_part(key, GET_RESULT)
}

/// The sequence number, timestamp and sender of a message. A response repeats the number and the GID of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attachment {
    /// The sequence number, which starts at 1.
    pub sequence: i64,
    /// Nanoseconds since 1970.
    pub source_timestamp: i64,
    /// The publisher or client.
    pub gid: Gid,
}

impl Attachment {
    /// Encodes both numbers in little endian, followed by the length of the GID and the GID.
    pub fn to_bytes(&self) -> [u8; LENGTH] {
        let mut bytes = [0; LENGTH];
        bytes[..8].copy_from_slice(&self.sequence.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.source_timestamp.to_le_bytes());
        bytes[16] = self.gid.0.len() as u8;
        bytes[17..].copy_from_slice(&self.gid.0);
        bytes
    }

    /// The opposite of [`to_bytes`](Self::to_bytes). `None`: something else is attached, or nothing.
    pub fn of(attached: Option<&ZBytes>) -> Option<Self> {
        let bytes = attached?.to_bytes();
        let bytes: &[u8; LENGTH] = bytes.as_ref().try_into().ok()?;
        let number = |at: usize| Some(i64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
        let gid = Gid(*bytes[17..].first_chunk()?);
        (bytes[16] == 16).then_some(Self { sequence: number(0)?, source_timestamp: number(8)?, gid })
    }
}

/// The metadata of a request in a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallHeader {
    /// The client, and the number of the request.
    pub attachment: Attachment,
    /// The client's calls before this one are closed. `None`: the sender never repeats a request.
    pub oldest_open: Option<i64>,
    /// For a repeated request: an upper bound for the time since it was first sent.
    pub repeated_after: Option<Duration>,
}

impl CallHeader {
    /// The key and the parameters of the query.
    pub fn selector(&self, key: &str) -> String {
        self.oldest_open.map_or_else(|| key.to_owned(), |oldest| format!("{key}?{OLDEST_OPEN}={oldest}"))
    }

    /// The attachment of the query.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = self.attachment.to_bytes().to_vec();
        if let Some(age) = self.repeated_after {
            bytes.extend((age.as_micros() as u64).to_le_bytes());
        }
        bytes
    }

    /// Reads the header of a query. `None`: the query is no request.
    pub fn of(query: &Query) -> Option<Self> {
        Self::parse(&query.attachment()?.to_bytes(), query.parameters().get(OLDEST_OPEN))
    }

    fn parse(attached: &[u8], parameter: Option<&str>) -> Option<Self> {
        let (attachment, rest) = attached.split_at_checked(LENGTH)?;
        let oldest_open: Option<i64> = parameter.and_then(|number| number.parse().ok());
        let mut repeated_after = None;
        if !rest.is_empty() {
            // Only a request with the parameter can be a repeated one.
            let micros = oldest_open.and(rest.try_into().ok()).map(u64::from_le_bytes)?;
            repeated_after = Some(Duration::from_micros(micros));
        }
        Some(Self { attachment: Attachment::of(Some(&ZBytes::from(attachment)))?, oldest_open, repeated_after })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attachment_has_33_bytes() {
        let attachment = Attachment { sequence: 1, source_timestamp: 0x0102, gid: Gid(*b"0123456789abcdef") };
        let bytes = attachment.to_bytes();
        assert_eq!(&bytes[..], b"\x01\0\0\0\0\0\0\0\x02\x01\0\0\0\0\0\0\x100123456789abcdef");
        assert_eq!(Attachment::of(Some(&ZBytes::from(bytes))), Some(attachment));
        assert_eq!(Attachment::of(Some(&ZBytes::from(&bytes[..32]))), None);
        assert_eq!(Attachment::of(None), None);
    }

    #[test]
    fn only_a_bridge_that_recognizes_duplicates_reads_a_repeated_request() {
        let attachment = Attachment { sequence: 5, source_timestamp: 6, gid: Gid([7; 16]) };
        for repeated_after in [None, Some(Duration::from_secs(3))] {
            let header = CallHeader { attachment, oldest_open: Some(4), repeated_after };
            assert_eq!(header.selector("key"), "key?shoal_open=4");
            assert_eq!(CallHeader::parse(&header.to_bytes(), Some("4")), Some(header));
            assert_eq!(Attachment::of(Some(&header.to_bytes().into())).is_none(), repeated_after.is_some());
        }
    }
}
