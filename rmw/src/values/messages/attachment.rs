//! Attachments: bytes that a sample has after its message, or instead of its message, for the readers that ask for them.
//!
//! The word [`SlotMeta::related`] announces an attachment. Its values make every other reader do the right thing, also
//! a reader of an older release:
//! - With a message, the word looks like that of a relayed sample, which readers ignore unless the publisher is a
//!   bridge. The attachment is beyond the size in the slot, so they get exactly the message.
//! - Without a message, the word looks like a number in a journal that does not exist. They count the sample as lost.

use shoal_registry::Gid;
use shoal_shm::ring::SlotMeta;

use crate::values::error::Result;

const AFTER_MESSAGE: u32 = 1 << 31;
const ALONE: u32 = 1 << 30;

/// What the slot of a sample says about its attachment.
#[derive(Clone, Copy)]
pub(crate) struct AttachmentHeader {
    pub(crate) len: u32,
    pub(crate) has_message: bool,
}

impl AttachmentHeader {
    pub(crate) fn word(self) -> u64 {
        u64::from(if self.has_message { AFTER_MESSAGE } else { ALONE }) << 32 | u64::from(self.len)
    }

    /// Decodes the word of a sample whose publisher is no bridge.
    pub(crate) fn of(meta: &SlotMeta) -> Option<Self> {
        let kind = (meta.related >> 32) as u32;
        let header = Self { len: meta.related as u32, has_message: kind == AFTER_MESSAGE };
        matches!(kind, AFTER_MESSAGE | ALONE).then_some(header)
    }
}

/// The attachment of a sample that is being taken.
pub struct Attachment<'a> {
    /// The publisher of the sample.
    pub publisher: Gid,
    /// A copy of the attachment.
    pub bytes: Vec<u8>,
    /// The sample also has its message.
    pub has_message: bool,
    /// Returns how many samples the publisher has sent since, or `u64::MAX` if its ring is gone. When the publisher has
    /// sent a sample that this count leaves out, it sees all that the caller has stored before the call.
    pub newer: &'a dyn Fn() -> u64,
}

/// Receives an attachment. Returns true if the sample is taken with that, and false to get the sample's message.
pub type AttachmentSink<'a> = &'a mut dyn FnMut(Attachment<'_>) -> Result<bool>;

/// The readers of a publisher at one moment.
pub struct Audience {
    /// Changes when a reader joins, leaves, or replaces its note.
    pub generation: u64,
    /// The matched readers.
    pub members: Vec<AudienceMember>,
    /// The publisher keeps samples for readers that may join later.
    pub expects_more: bool,
    /// The publisher has no journal, keys, stream or work queue, so its samples can have attachments.
    pub allows_attachments: bool,
}

/// A reader of a publisher.
pub struct AudienceMember {
    /// The reader's GID.
    pub gid: Gid,
    /// The reader's depth. `None`: the reader wants every sample.
    pub depth: Option<u32>,
    /// The reader may have unread samples of the publisher.
    pub has_unread: bool,
}
