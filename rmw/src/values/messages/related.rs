//! The word of a sample's slot that relates the sample to something else.

use shoal_shm::ring::SlotMeta;

use crate::values::messages::attachment::AttachmentHeader;
use crate::values::messages::relayed::{Relayed, ORIGIN};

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
