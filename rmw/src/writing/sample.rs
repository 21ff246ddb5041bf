//! One sample on its way into a ring buffer: it is serialized into reserved memory, and then committed.

use std::io;

use shoal_message::cdr::Progress;
use shoal_shm::arena::{AllocError, Cache};
use shoal_shm::ring::{HEADER, MAX_STRIDE, Reservation, SlotMeta, Writer};
use shoal_shm::sync::AtomicU64;

use crate::journal::format::RecordHead;
use crate::journal::writer::{Undo, Writer as Journal};
use crate::values::clock::{mono_ns, wall_at};
use crate::values::error::{Error, Result};
use crate::values::messages::{
    CDR_LITTLE_ENDIAN, Encapsulation, Outgoing, Related, Stamp, check_length, write_exactly,
};

/// The size of a ring's slots in bytes, for types whose size varies. Short strings and poses fit.
const DEFAULT_STRIDE: usize = 256;

/// The longest body that fits into a slot, in bytes.
const INLINE_MAX: usize = MAX_STRIDE - HEADER;

pub(crate) struct Sample<'a> {
    pub(crate) message: &'a dyn Outgoing,
    pub(crate) size: usize,
    related: u64,
    /// When the original publisher of a relayed message has sent it.
    original_timestamp: Option<i64>,
}

impl<'a> Sample<'a> {
    /// A message of a topic, or a request.
    #[inline]
    pub(crate) fn of(message: &'a dyn Outgoing, size: usize) -> Self {
        let Some(relayed) = message.relayed() else { return Self::with(message, size, Related::Nothing) };
        std::hint::cold_path();
        Self {
            original_timestamp: Some(relayed.source_timestamp),
            ..Self::with(message, size, Related::Relayed(relayed))
        }
    }

    #[inline(always)]
    pub(crate) fn with(message: &'a dyn Outgoing, size: usize, related: Related) -> Self {
        Sample { message, size, related: related.word(), original_timestamp: None }
    }

    /// The sample, once its body is in the reserved chunk or in the scratch buffer.
    #[inline(always)]
    pub(crate) fn written(&self, reserved: Reservation) -> Prepared<'a> {
        let encapsulation = self.message.encapsulation();
        Prepared {
            reserved,
            encapsulation,
            related: self.related,
            original_timestamp: self.original_timestamp,
            stamped: Stamped::Message(self.message),
            logged: None,
        }
    }

    /// Serializes the message into reserved memory. A body that goes into a slot is in `scratch` afterwards.
    #[inline(always)]
    pub(crate) fn prepare(
        &self,
        mut reserved: Reservation,
        cache: &mut Cache,
        writer: &mut Writer,
        scratch: &mut Scratch,
    ) -> Result<Prepared<'a>> {
        let written = match reserved.body(cache) {
            Some(mut chunk) => write_exactly(self.message, &mut chunk),
            None => write_exactly(self.message, scratch_of_size(scratch, self.size)),
        };
        if let Err(error) = written {
            writer.abandon(cache, reserved);
            return Err(error);
        }
        Ok(self.written(reserved))
    }

    /// Like [`prepare`](Self::prepare) for a body in a chunk, and reports the `progress` of its long array.
    pub(crate) fn prepare_reporting(
        &self,
        mut reserved: Reservation,
        cache: &mut Cache,
        writer: &mut Writer,
        progress: &mut dyn Progress,
    ) -> Result<Prepared<'a>> {
        let chunk = reserved.body(cache).ok_or_else(|| not_mapped(self.size));
        let written = chunk.and_then(|mut chunk| self.message.write_reporting(&mut chunk, progress));
        if let Err(error) = written.and_then(|written| check_length(written, self.size)) {
            writer.abandon(cache, reserved);
            return Err(error);
        }
        Ok(self.written(reserved))
    }

    /// Copies the body from `scratch` into a reserved chunk.
    #[inline(always)]
    pub(crate) fn copy(
        &self,
        mut reserved: Reservation,
        cache: &mut Cache,
        writer: &mut Writer,
        scratch: &Scratch,
    ) -> Result<Prepared<'a>> {
        let Some(mut chunk) = reserved.body(cache) else {
            writer.abandon(cache, reserved);
            return Err(not_mapped(self.size));
        };
        chunk.copy_from_slice(&scratch[..self.size]);
        Ok(self.written(reserved))
    }
}

#[cold]
pub(crate) fn not_mapped(size: usize) -> Error {
    Error::Other(format!("the memory for a message of {size} bytes is not mapped"))
}

#[cold]
pub(crate) fn no_memory(size: usize, source: AllocError) -> Error {
    Error::alloc(format!("a sample of {size} bytes"), source)
}

/// A serialized message that readers cannot see yet.
pub(crate) struct Prepared<'a> {
    reserved: Reservation,
    encapsulation: Encapsulation,
    related: u64,
    original_timestamp: Option<i64>,
    stamped: Stamped<'a>,
    /// The metadata with which the sample was written to the publisher's journal on disk, if there is one.
    logged: Option<SlotMeta>,
}

/// The callback that gets the number and the time of a sample, just before readers can find the sample.
enum Stamped<'a> {
    Message(&'a dyn Outgoing),
    OnLoan(&'a dyn Fn(Stamp)),
}

/// The buffer in which a short sample is serialized before it goes into its slot or chunk. An endpoint that sends
/// nothing has no buffer.
pub(crate) type Scratch = Vec<u8>;

/// Grows the buffer for the next messages of about `size` bytes, unless they exceed [`INLINE_MAX`]. Serializing such a
/// message into the buffer and copying it costs less than measuring it first.
#[inline]
pub(crate) fn grow_for(scratch: &mut Scratch, size: usize, slot_size: usize) {
    if size > slot_size {
        // Reserve the maximum now, so that a shorter message in a real-time loop does not allocate later.
        scratch.reserve_exact(INLINE_MAX - scratch.len());
    }
    scratch_of_size(scratch, if size > slot_size && size <= INLINE_MAX { INLINE_MAX } else { slot_size });
}

#[inline]
fn scratch_of_size(scratch: &mut Scratch, size: usize) -> &mut [u8] {
    if scratch.len() < size {
        scratch.resize(size, 0);
    }
    &mut scratch[..size]
}

impl<'a> Prepared<'a> {
    /// A message that the user has written into `reserved`.
    pub(crate) fn on_loan(reserved: Reservation, stamped: &'a dyn Fn(Stamp)) -> Self {
        Self {
            reserved,
            encapsulation: CDR_LITTLE_ENDIAN,
            related: Related::Nothing.word(),
            original_timestamp: None,
            stamped: Stamped::OnLoan(stamped),
            logged: None,
        }
    }

    /// Reads the clock, passes the sample's number and time to the callback, and returns the sample's metadata.
    #[inline(always)]
    fn stamp(&self, sequence: u64) -> SlotMeta {
        let sent_at = mono_ns();
        let source_timestamp = wall_at(sent_at);
        let stamp = Stamp { sequence, source_timestamp };
        match self.stamped {
            Stamped::Message(message) => message.stamped(stamp),
            Stamped::OnLoan(stamped) => stamped(stamp),
        }
        let encapsulation = u32::from_le_bytes(self.encapsulation);
        let (sent_at, source_timestamp) = match (self.original_timestamp, &self.stamped) {
            (Some(original), Stamped::Message(message)) => {
                let age = message.age().as_nanos().try_into().unwrap_or(u64::MAX);
                (sent_at.saturating_sub(age), original)
            }
            _ => (sent_at, source_timestamp),
        };
        SlotMeta { sent_at, source_timestamp, related: self.related, encapsulation }
    }

    /// Writes the sample to a journal. The sample gets its time and its journal number here. `scratch` is the buffer
    /// with which the sample was prepared.
    pub(crate) fn log(&mut self, journal: &mut Journal, cache: &Cache, scratch: &Scratch) -> io::Result<Undo> {
        let number = journal.last() + 1;
        let meta = SlotMeta { related: Related::JournalNumber(number).word(), ..self.stamp(number) };
        let size = self.reserved.size();
        let chunk = self.reserved.body(cache);
        let body = chunk.as_deref().unwrap_or_else(|| scratch.get(..size).unwrap_or_default());
        let SlotMeta { sent_at, source_timestamp, .. } = meta;
        let (size, encapsulation) = (size as u32, self.encapsulation);
        let undo = journal
            .append(RecordHead { size, encapsulation, number, source_timestamp, sent_at, body_checksum: 0 }, body)?;
        self.logged = Some(meta);
        Ok(undo)
    }

    /// Calls `read` with the serialized message. `scratch` is the buffer with which the sample was prepared.
    pub(crate) fn with_body(&mut self, cache: &Cache, scratch: &Scratch, read: impl FnOnce(Encapsulation, &[u8])) {
        let size = self.reserved.size();
        let chunk = self.reserved.body(cache);
        read(self.encapsulation, chunk.as_deref().unwrap_or_else(|| scratch.get(..size).unwrap_or_default()));
    }

    /// Makes the body end after `size` bytes. The other bytes stay in the chunk.
    pub(crate) fn shrink(&mut self, size: usize) {
        self.reserved.shrink(size);
    }

    /// Frees the memory of a sample that was not committed.
    pub(crate) fn abandon(self, cache: &mut Cache, writer: &mut Writer) {
        writer.abandon(cache, self.reserved);
    }

    /// Gives the sample the next sequence number of the ring, and makes it visible to readers. `scratch` is the buffer
    /// with which the sample was prepared.
    #[inline(always)]
    pub(crate) fn commit(
        self,
        cache: &mut Cache,
        writer: &mut Writer,
        scratch: &Scratch,
        head: &AtomicU64,
        ring: &AtomicU64,
        is_held: &mut dyn FnMut(u64) -> bool,
    ) -> Result<u64> {
        let meta = match self.logged {
            Some(meta) => meta,
            None => self.stamp(writer.head() + 1),
        };
        let size = self.reserved.size();
        let inline = scratch.get(..size).unwrap_or_default();
        writer.commit(cache, self.reserved, meta, inline, head, ring, is_held).map_err(|source| no_memory(size, source))
    }
}

/// The size of a ring's slots in bytes. For a small type of fixed size, the slots are just large enough.
pub(crate) fn stride_for(fixed_size: Option<usize>) -> usize {
    match fixed_size {
        Some(size) if size <= INLINE_MAX => (HEADER + size).next_multiple_of(64),
        _ => DEFAULT_STRIDE,
    }
}
