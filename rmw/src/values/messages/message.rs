//! Messages on their way into and out of the ring buffers in shared memory, behind two small interfaces.

pub(crate) use shoal_message::{Encapsulation, Incoming, CDR_LITTLE_ENDIAN};

use shoal_message::cdr::{ArrayBuffer, Progress};
use shoal_registry::{Gid, TypeHash};

use crate::values::error::{Error, Result};
use crate::values::messages::relayed::Relayed;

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
        if let Some(room) = out.get_mut(..size) {
            write_exactly(self, room)?;
        }
        Ok(size)
    }
    /// Called after the message is written, and before any reader can find it.
    fn stamped(&self, _stamp: Stamp) {}
    /// The origin of the message, if its publisher only relays it. `None` if the publisher is the origin.
    fn relayed(&self) -> Option<Relayed> {
        None
    }

    /// How old a [relayed](Self::relayed) message is already. It counts as sent so long ago, so that its lifespan ends in
    /// time, and volatile subscriptions that have joined since skip it.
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

/// Receives a message that is taken. If it fails, the sample is used up all the same.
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
