//! What a bridge adds to a request, so that another bridge executes it at most once although it may be sent again.
//!
//! - The query has a parameter with the number of the client's oldest open call. The other bridge then keeps the
//!   response until a later query shows that it has arrived. Older bridges ignore the parameter.
//! - A *repeated* request has 8 more bytes in its attachment. Older bridges drop such a request, so they never execute
//!   it twice. `rmw_zenoh_cpp` gets no repeated request.

use super::attachment::{Attachment, LENGTH};
use shoal_rmw::action_names::{key_has_part, GET_RESULT};
use std::time::Duration;
use zenoh::bytes::ZBytes;
use zenoh::query::Query;

/// The name of the query's parameter.
const OLDEST_OPEN: &str = "shoal_open";

/// How long a service may take to answer. No request is sent after this time.
pub const LONGEST_CALL: Duration = Duration::from_secs(600);

/// The error reply to a repeated request whose response has arrived already.
pub const ALREADY_ANSWERED: &str = "it was answered before";

/// The error reply that a gateway puts in the place of a response beyond its quota.
pub const TOO_LONG: &str = "the response exceeds the quota `message` of a bridge; raise it with --quota message=...";

/// Whether a key is that of the service that returns the result of an action. Its requests change nothing, so they are
/// sent again as new ones, to any peer.
pub fn asks_for_result(key: &str) -> bool {
    key_has_part(key, GET_RESULT)
}

/// What a query says about its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallHeader {
    /// The client, and the number of the request.
    pub attachment: Attachment,
    /// The client's calls before this one are closed. `None`: the sender never repeats a request.
    pub oldest_open: Option<i64>,
    /// For a repeated request: how long ago it may have been sent first.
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
            let micros = rest.try_into().ok().filter(|_| oldest_open.is_some()).map(u64::from_le_bytes)?;
            repeated_after = Some(Duration::from_micros(micros));
        }
        Some(Self { attachment: Attachment::of(Some(&ZBytes::from(attachment)))?, oldest_open, repeated_after })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_rmw::Gid;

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
