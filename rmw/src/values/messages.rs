//! The types through which a publish and a take pass a message and its metadata.
//!
//! A publish gets its message through [`Outgoing`], and a take passes it to a [`Sink`]. Besides its message, a sample
//! has one word in its slot ([`Related`]) for its number in a journal, its origin on another computer, its request, or
//! its [`Attachment`].

pub(crate) use shoal_message::{CDR_LITTLE_ENDIAN, Encapsulation, Incoming};

use std::any::Any;
use std::sync::Arc;

use shoal_message::cdr::{ArrayBuffer, Progress};
use shoal_registry::{Gid, TypeHash};
use shoal_shm::ring::SlotMeta;

use crate::values::error::{Error, Result};

/// The message or service type of an endpoint. The graph shows only its name and hash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypeInfo {
    /// For example `std_msgs/msg/String`.
    pub name: String,
    /// The hash of REP 2011.
    pub hash: TypeHash,
    /// Size of the CDR body in bytes, if it is the same for all messages of the type.
    pub fixed_size: Option<usize>,
    /// Size of the message in memory, if its bytes are its CDR body.
    pub loanable_size: Option<usize>,
}

/// A message that is being sent. Its endpoint is locked meanwhile, so no method may use the endpoint.
pub trait Outgoing {
    /// Bytes of the CDR body, without the encapsulation header.
    ///
    /// # Errors
    /// The message cannot be serialized (a bound exceeded, say).
    fn size(&self) -> Result<usize>;
    /// The encapsulation header that describes the body.
    fn encapsulation(&self) -> Encapsulation;
    /// Writes the body into `out`, which has [`size`](Self::size) bytes. Returns how many were written.
    ///
    /// # Errors
    /// The same as for [`size`](Self::size).
    fn write(&self, out: &mut [u8]) -> Result<usize>;
    /// Like [`write`](Self::write). If the message has a long array, an implementation may report its progress, so that
    /// subscriptions read ahead.
    ///
    /// # Errors
    /// The same as for [`size`](Self::size).
    fn write_reporting(&self, out: &mut [u8], _progress: &mut dyn Progress) -> Result<usize> {
        self.write(out)
    }
    /// Returns the [`size`](Self::size), and writes the body to the start of `out` if it fits. An implementation may do
    /// both in one pass.
    ///
    /// # Errors
    /// The same as for [`size`](Self::size).
    fn write_if_it_fits(&self, out: &mut [u8]) -> Result<usize> {
        let size = self.size()?;
        if let Some(body) = out.get_mut(..size) {
            write_exactly(self, body)?;
        }
        Ok(size)
    }
    /// Called after the message is written, and before any reader can find it.
    fn stamped(&self, _stamp: Stamp) {}
    /// The origin of the message, if its publisher only relays it. `None` if the publisher is the origin.
    /// Subscriptions use the origin only if the publisher's node is remote or forwarded.
    fn relayed(&self) -> Option<Relayed> {
        None
    }

    /// How old a [relayed](Self::relayed) message is already. Its send time is backdated by this much, so that it
    /// expires on time, and volatile subscriptions that have joined since skip it.
    fn age(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }
}

/// Writes a body into `out`, which has the size that the message has announced.
#[inline(always)]
pub(crate) fn write_exactly(message: &(impl Outgoing + ?Sized), out: &mut [u8]) -> Result<()> {
    check_length(message.write(out)?, out.len())
}

#[inline(always)]
pub(crate) fn check_length(written: usize, announced: usize) -> Result<()> {
    if written != announced {
        return Err(has_changed(written, announced));
    }
    Ok(())
}

#[cold]
fn has_changed(written: usize, announced: usize) -> Error {
    Error::Other(format!("the message changed while it was serialized: {written} bytes written, {announced} announced"))
}

/// Identifies a sample among all samples of its endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The sample's sequence number at its endpoint, from 1.
    pub sequence: u64,
    /// When the sample is published, in wall-clock nanoseconds since 1970.
    pub source_timestamp: i64,
}

/// Receives a message that is taken. The sample is consumed even if the sink fails.
///
/// A sink cannot keep the message after it has returned:
/// ```compile_fail,E0521
/// fn keep(subscription: &shoal_rmw::Subscription) {
///     let mut kept = None;
///     let _ = subscription.take(&mut |message| Ok(kept = Some(message)));
/// }
/// ```
pub type Sink<'a> = &'a mut dyn FnMut(Incoming<'_>) -> Result<()>;

/// Like a [`Sink`] that deserializes. For a long message it may get a buffer with what was read ahead.
pub type BufferSink<'a> = &'a mut dyn FnMut(Incoming<'_>, Option<&mut ArrayBuffer>) -> Result<()>;

/// The origin and metadata of a taken message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageInfo {
    /// When the message was published, in wall-clock nanoseconds since 1970.
    pub source_timestamp: i64,
    /// The earliest time at which this subscription could have taken the message, in nanoseconds since 1970. The time
    /// uses the setting of the wall clock at the take.
    pub received_timestamp: i64,
    /// The message's sequence number at its publisher, from 1.
    pub publication_sequence: u64,
    /// The message's sequence number at the subscription, from 1.
    pub reception_sequence: u64,
    /// The GID of the publisher.
    pub gid: Gid,
    /// Whether the publisher belongs to the same context as the subscription.
    pub from_this_context: bool,
}

/// The origin and metadata of a taken request or response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceInfo {
    /// When the request or response was sent, in wall-clock nanoseconds since 1970.
    pub source_timestamp: i64,
    /// The earliest time at which the request or response could have been taken, in nanoseconds since 1970. The time
    /// uses the setting of the wall clock at the take.
    pub received_timestamp: i64,
    /// The GID of the client that sent the request.
    pub client: Gid,
    /// The client's number for the request.
    pub sequence: i64,
}

/// The bytes of a message in shared memory, and a value that keeps them mapped.
#[derive(Clone)]
pub struct SharedBytes {
    /// Where the message is.
    pub bytes: *const [u8],
    /// Dropping this may unmap the bytes.
    pub mapping: Arc<dyn Any>,
}

/// The error of a caller that sends or returns a message that it does not have on loan.
pub(crate) fn not_on_loan(at: *const u8, owner: &str) -> Error {
    Error::Other(format!(
        "the message at {at:p} is not on loan from this {owner}: it comes from elsewhere, or was given back already"
    ))
}

/// Refuses types whose messages cannot be loaned.
///
/// # Errors
/// [`Error::Unsupported`], with the reason.
pub fn check_loanable(ty: &TypeInfo) -> Result<()> {
    Loanable::of(ty).size().map(drop)
}

/// Whether messages of a type can be loaned, and how long they are. Their memory layout must equal their CDR body.
pub(crate) struct Loanable {
    size: Option<usize>,
    type_name: String,
}

impl Loanable {
    pub(crate) fn of(ty: &TypeInfo) -> Self {
        Self { size: ty.loanable_size, type_name: ty.name.clone() }
    }

    /// The size of a loaned message in bytes.
    ///
    /// # Errors
    /// The type cannot be loaned.
    pub(crate) fn size(&self) -> Result<usize> {
        self.size.ok_or_else(|| {
            Error::Unsupported(format!(
                "a message can be loaned only if it lies in memory as it is sent, which those of '{}' do not (they have a \
                 string, a sequence, or padding after the last field); publish and take copies",
                self.type_name
            ))
        })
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
    /// The sample has an attachment.
    Attachment(AttachmentHeader),
}

// The highest bits of a sample's word are its tag. A word without a tag is a number in a journal, or 0.
const ATTACHED: u64 = 1 << 61;
const ATTACHED_ALONE: u64 = ATTACHED | 1 << 60;
// Below these tags, the word is `{origin:30 | sequence:32}`.
const RELAYED: u64 = 1 << 62;
const HISTORY: u64 = 2 << 62;
const EARLY: u64 = 3 << 62;

const _: () = assert!(shoal_shm::ring::MAX_SEQUENCE <= ATTACHED);

impl Related {
    #[inline(always)]
    pub(crate) fn word(self) -> u64 {
        match self {
            Self::Nothing => 0,
            Self::JournalNumber(number) => number,
            Self::Relayed(Relayed { origin, sequence, is_history, is_early, .. }) => {
                let tag = match (is_early, is_history) {
                    (true, _) => EARLY,
                    (false, true) => HISTORY,
                    (false, false) => RELAYED,
                };
                tag | u64::from(origin & ORIGIN_MASK) << 32 | u64::from(sequence)
            }
            Self::Request(sequence) => sequence as u64,
            Self::Attachment(AttachmentHeader { len, has_message }) => {
                u64::from(len) | if has_message { ATTACHED } else { ATTACHED_ALONE }
            }
        }
    }

    /// Decodes the word of a sample that a publisher or a client has sent.
    #[inline]
    pub(crate) fn of_sample(meta: &SlotMeta) -> Self {
        match meta.related {
            0 => Self::Nothing,
            number @ 1..ATTACHED => Self::JournalNumber(number),
            word @ ATTACHED..RELAYED => {
                Self::Attachment(AttachmentHeader { len: word as u32, has_message: word < ATTACHED_ALONE })
            }
            word => Self::Relayed(Relayed {
                origin: (word >> 32) as u32 & ORIGIN_MASK,
                sequence: word as u32,
                is_history: (HISTORY..EARLY).contains(&word),
                is_early: word >= EARLY,
                source_timestamp: meta.source_timestamp,
            }),
        }
    }

    /// Decodes the word of a response: the number of its request.
    pub(crate) fn request_of(response: &SlotMeta) -> i64 {
        response.related as i64
    }
}

/// The significant bits of an [origin](Relayed::origin).
const ORIGIN_MASK: u32 = (1 << 30) - 1;

/// The origin of a message that a publisher only passes on. A subscription takes each message of an original
/// publisher once, even if a second publisher passes it on again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relayed {
    /// Distinguishes the original publishers of a topic. Only the lower 30 bits are used.
    pub origin: u32,
    /// The original publisher's number for the message. It grows, and wraps around.
    pub sequence: u32,
    /// Only subscriptions that ask for history get the message.
    pub is_history: bool,
    /// This is an early copy. When the network has lost a message, reliable subscriptions get the following ones only
    /// after it. Best-effort subscriptions take the early copy instead, if they already know this origin.
    pub is_early: bool,
    /// When the original publisher sent it, in nanoseconds since 1970.
    pub source_timestamp: i64,
}

/// Describes the attachment of a sample: bytes after its message, or instead of its message, for the readers that ask
/// for them. The attachment is beyond the size in the slot, so other readers get exactly the message. They count a
/// sample without a message as lost.
#[derive(Clone, Copy)]
pub(crate) struct AttachmentHeader {
    pub(crate) len: u32,
    pub(crate) has_message: bool,
}

impl AttachmentHeader {
    pub(crate) fn of(meta: &SlotMeta) -> Option<Self> {
        let Related::Attachment(header) = Related::of_sample(meta) else { return None };
        Some(header)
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
    /// Returns how many samples the publisher has sent since, or `u64::MAX` if its ring is gone. This also orders
    /// memory: once the publisher has sent a sample beyond this count, it sees the caller's earlier stores.
    pub newer: &'a dyn Fn() -> u64,
}

/// Receives an attachment. Returns true if that completes the take, and false to get the sample's message instead.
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
