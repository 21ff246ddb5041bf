//! The 33 bytes that `rmw_zenoh_cpp` attaches to each message, request and response.

use shoal_rmw::Gid;
use zenoh::bytes::ZBytes;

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

pub(super) const LENGTH: usize = 33;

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
}
