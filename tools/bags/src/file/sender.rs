//! The private MCAP record that tells the publishers of a latched topic apart.
//!
//! A channel for each publisher would do that too, but other readers expect one channel for each topic.

use super::records::{HEAD, PRIVATE};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Other programs may use the same opcode, so the record begins with these bytes.
const MAGIC: &[u8] = b"shoal";

/// The publisher of the message that follows the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Sender {
    pub(crate) id: u64,
    /// How many messages the publisher keeps for late joiners. 0: the publisher is VOLATILE.
    pub(crate) depth: u32,
    /// The age in ns at which the publisher's messages expire.
    pub(crate) lifespan: i64,
}

impl Sender {
    pub(crate) const OPCODE: u8 = PRIVATE + 1;
    pub(crate) const BODY_SIZE: u64 = MAGIC.len() as u64 + 8 + 4 + 8;
    pub(super) const RECORD_SIZE: usize = HEAD + Self::BODY_SIZE as usize;

    /// An ID for the publisher with this GID or journal.
    pub(crate) fn id_of(identity: impl Hash) -> u64 {
        let mut hasher = DefaultHasher::new();
        identity.hash(&mut hasher);
        hasher.finish()
    }

    pub(super) fn record(self) -> Vec<u8> {
        let mut out = vec![Self::OPCODE];
        out.extend(Self::BODY_SIZE.to_le_bytes());
        out.extend(MAGIC);
        out.extend(self.id.to_le_bytes());
        out.extend(self.depth.to_le_bytes());
        out.extend(self.lifespan.to_le_bytes());
        out
    }

    /// `None`: another program has written the record.
    pub(crate) fn parse(body: &[u8]) -> Option<Sender> {
        let (id, rest) = body.strip_prefix(MAGIC)?.split_first_chunk()?;
        let (depth, rest) = rest.split_first_chunk()?;
        let lifespan = i64::from_le_bytes(rest.try_into().ok()?);
        (lifespan > 0).then_some(Sender { id: u64::from_le_bytes(*id), depth: u32::from_le_bytes(*depth), lifespan })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_has_these_bytes_in_stored_bags() {
        let stored = b"\x81\x19\0\0\0\0\0\0\0shoal\x01\0\0\0\0\0\0\0\x02\0\0\0\x03\0\0\0\0\0\0\0";
        let sender = Sender { id: 1, depth: 2, lifespan: 3 };
        assert_eq!(sender.record(), stored);
        assert_eq!(Sender::parse(&stored[HEAD..]), Some(sender));
    }
}
