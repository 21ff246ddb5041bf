//! What a message from another computer says of its origin.

use shoal_shm::ring::SlotMeta;

use crate::values::messages::attachment::AttachmentHeader;

/// Says that a publisher only passes a message on, and from whom. A subscription takes each message of an original
/// publisher once, even if a second publisher passes it on again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relayed {
    /// Tells the original publishers of a topic apart. The lower 30 bits count.
    pub origin: u32,
    /// The original publisher's number for the message. It grows, and wraps around.
    pub sequence: u32,
    /// Only subscriptions that ask for history get the message.
    pub is_history: bool,
    /// When the original publisher sent it, in nanoseconds since 1970.
    pub source_timestamp: i64,
}

impl Relayed {
    /// Marks an early copy of a message that reliable subscriptions get later, after a lost one. Only the best-effort
    /// subscriptions take it that have got a message of this origin before.
    ///
    /// The copy looks like the history of another origin, so the volatile subscriptions of older releases skip it.
    #[must_use]
    pub fn ahead(self) -> Self {
        Self { origin: !self.origin & ORIGIN, is_history: true, ..self }
    }

    /// The message of which this would be the [early copy](Self::ahead).
    pub(crate) fn original(self) -> Option<Self> {
        self.is_history.then_some(Self { origin: !self.origin & ORIGIN, is_history: false, ..self })
    }
}

/// What a sample carries in the word [`SlotMeta::related`] of its slot.
#[derive(Clone, Copy)]
pub(crate) enum Related {
    Nothing,
    /// The sample's number in its publisher's journal, from 1.
    JournalNumber(u64),
    /// The sample came from another computer.
    Relayed(Relayed),
    /// The sample is a response, and answers the request with this number.
    Request(i64),
    /// The sample has an attachment. Only [`AttachmentHeader::of`] decodes that.
    Attachment(AttachmentHeader),
}

const RELAYED: u64 = 1 << 63;
const HISTORY: u64 = 1 << 62;
const ORIGIN: u32 = (1 << 30) - 1;

impl Related {
    #[inline(always)]
    pub(crate) fn word(self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::JournalNumber(number) => number,
            Self::Relayed(Relayed { origin, sequence, is_history, .. }) => {
                RELAYED | if is_history { HISTORY } else { 0 } | u64::from(origin & ORIGIN) << 32 | u64::from(sequence)
            }
            Self::Request(sequence) => sequence as u64,
            Self::Attachment(header) => header.word(),
        }
    }

    /// Decodes the word of a sample that a publisher or a client has sent.
    #[inline]
    pub(crate) fn of_sample(meta: &SlotMeta) -> Self {
        match meta.related {
            0 => Self::Nothing,
            number @ 1..RELAYED => Self::JournalNumber(number),
            word => Self::Relayed(Relayed {
                origin: (word >> 32) as u32 & ORIGIN,
                sequence: word as u32,
                is_history: word & HISTORY != 0,
                source_timestamp: meta.source_timestamp,
            }),
        }
    }

    /// Decodes the word of a response: the number of its request.
    pub(crate) fn request_of(response: &SlotMeta) -> i64 {
        response.related as i64
    }
}
