//! Streams: bytes in chunks. No more chunks are in flight than a window allows, and the producer never waits. Credit
//! is how many more chunks the producer may send before its consumers have consumed some.

use std::sync::Arc;

use crate::domain::callbacks::on_send::CallbackGuard;
use crate::entities::guard_condition::GuardCondition;
use crate::entities::publisher::Publisher;
use crate::values::error::{Error, Result};
use crate::values::messages::{CDR_LITTLE_ENDIAN, Encapsulation, Outgoing};
use crate::writing::data_writer::flow::{Offered, StreamState};

const LENGTH_FIELD_BYTES: usize = 4;

/// The sending side of a stream. The stream uses a reliable KEEP_ALL publisher, and each chunk is one sample of that
/// publisher.
///
/// The consumers are the publisher's reliable KEEP_ALL subscriptions. A subscription that [holds
/// credit](crate::StreamReader::hold_credit) returns it with [`consumed`](crate::StreamReader::consumed). Any other
/// subscription returns credit when it takes a chunk. The slowest living consumer determines the credit. There is no
/// credit before the first consumer has joined. The stream is over when the last consumer has gone.
pub struct Stream {
    publisher: Arc<Publisher>,
    credit: Arc<GuardCondition>,
    /// The beginning of each message's body, before the bytes of the chunk. The last four bytes are replaced by the
    /// length of the chunk. If `head` is empty, the body is the chunk alone.
    head: Box<[u8]>,
    chunk_bytes: usize,
}

impl Stream {
    /// Makes the publisher carry a stream, with at most `window` chunks in flight and at most `chunk_bytes` bytes in
    /// each. So its shared memory is bounded by `window` + 1 chunks.
    ///
    /// `head` is how the body of each message begins, up to and including the length of the bytes. If `head` is empty,
    /// the bytes of a chunk are the whole body.
    ///
    /// # Errors
    /// The window is not 1 to 65,536, or `chunk_bytes` not 1 to about 4 GiB; the publisher is not reliable, KEEP_ALL
    /// and VOLATILE, or carries a stream already; its context was shut down or belongs to a parent process.
    pub fn new(publisher: &Arc<Publisher>, window: usize, chunk_bytes: usize, head: &[u8]) -> Result<Self> {
        let most = u32::MAX as usize - head.len();
        if !(1..=most).contains(&chunk_bytes) {
            return Err(Error::InvalidArgument(format!("chunks of {chunk_bytes} bytes; they have 1 to {most}")));
        }
        publisher.data_writer().begin_stream(window)?;
        let sender = publisher.clone();
        let has_credit = move || sender.data_writer().has_credit();
        let credit = GuardCondition::credit(publisher.data_writer().context(), has_credit);
        Ok(Self { publisher: publisher.clone(), credit, head: head.into(), chunk_bytes })
    }

    /// Sends one chunk if there is credit for it. Never waits.
    ///
    /// # Errors
    /// `data` is longer than the stream's chunks, there is no shared memory for it, or the context was shut down:
    /// nothing was sent then.
    pub fn offer(&self, data: &[u8]) -> Result<Offered> {
        let (length, most) = (data.len(), self.chunk_bytes);
        if length > most {
            return Err(Error::InvalidArgument(format!("a chunk of {length} bytes in a stream of {most} bytes each")));
        }
        self.send(&Chunk { head: &self.head, data })
    }

    fn send(&self, chunk: &Chunk<'_>) -> Result<Offered> {
        let (data_writer, events) = (self.publisher.data_writer(), &self.publisher.events);
        let _calls = CallbackGuard(data_writer.context());
        data_writer.context().check()?;
        let revived = events.assert_liveliness();
        let offered = data_writer.try_send(chunk)?;
        if offered == Offered::Sent {
            events.published(revived);
        } else if revived {
            data_writer.context().registry().doorbell().wake();
        }
        Ok(offered)
    }

    /// Sends the bytes of `data` from `at` on, in chunks of `chunk` bytes, as many as there is credit for. The last
    /// chunk may be shorter. With 0 for `chunk`, chunks are as long as the stream allows.
    ///
    /// Returns the position of the first byte that was not sent. That is `at` if there is no credit or the stream is
    /// over, and the length of `data` if all was sent.
    ///
    /// # Errors
    /// `at` is beyond `data`, or `chunk` is more than the stream allows. Or [`offer`](Self::offer) failed for the first
    /// chunk. Nothing was sent then.
    pub fn write(&self, data: &[u8], at: usize, chunk: usize) -> Result<usize> {
        let length = data.len();
        let most = self.chunk_bytes;
        let chunk = if chunk == 0 { most } else { chunk };
        if at > length || chunk > most {
            let what = format!("byte {at} of {length}, in chunks of {chunk} bytes where the stream's have {most}");
            return Err(Error::InvalidArgument(format!("cannot write from {what}")));
        }
        let mut reached = at;
        while reached < length {
            let piece = &data[reached..reached.saturating_add(chunk).min(length)];
            match self.offer(piece) {
                Ok(Offered::Sent) => reached += piece.len(),
                Ok(Offered::Full | Offered::Finished) => break,
                // The next call reports the error again. This call has to return how many bytes it has sent.
                Err(_) if reached > at => break,
                Err(error) => return Err(error),
            }
        }
        Ok(reached)
    }

    /// Ends the stream, as [`StreamWriter::finish`](crate::StreamWriter::finish) does. Consumers find the end after the
    /// last chunk.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn finish(&self) -> Result<()> {
        self.publisher.stream().finish()
    }

    /// The credit, the number of chunks in flight, and whether the stream is over.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn state(&self) -> Result<StreamState> {
        self.publisher.data_writer().stream_state()
    }

    /// A condition to wait for. It is set as long as there is credit, and when the stream is over. A wait does not
    /// clear it, so wait for it only when there is something to send.
    pub fn credit(&self) -> &Arc<GuardCondition> {
        &self.credit
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.publisher.data_writer().end_stream();
    }
}

/// One chunk of bytes, as a message that a publisher can send.
struct Chunk<'a> {
    head: &'a [u8],
    data: &'a [u8],
}

impl Outgoing for Chunk<'_> {
    fn size(&self) -> Result<usize> {
        Ok(self.head.len() + self.data.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        let (head, body) = out.split_at_mut(self.head.len());
        head.copy_from_slice(self.head);
        if let Some(length) = head.last_chunk_mut::<LENGTH_FIELD_BYTES>() {
            // `Stream::new` has limited the size of chunks, so the length fits into 32 bits.
            *length = (self.data.len() as u32).to_le_bytes();
        }
        body.copy_from_slice(self.data);
        Ok(out.len())
    }
}
