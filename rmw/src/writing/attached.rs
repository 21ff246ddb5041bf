//! A sample with an [attachment](crate::Attachment) on its way into a ring. Its chunk has the message, and then the
//! attachment. The message is omitted if all current readers need only the attachment.

use std::cell::Cell;

use shoal_registry::SampleKind;

use crate::values::error::{Error, Result};
use crate::values::messages::{AttachmentHeader, Encapsulation, Outgoing, Related, Stamp};
use crate::writing::budget::RingMemory;
use crate::writing::sample::{Prepared, Sample, Scratch, no_memory};

pub(crate) struct Attached<'a> {
    pub(crate) message: &'a dyn Outgoing,
    /// 0 if the message is omitted.
    pub(crate) message_size: usize,
    pub(crate) attachment: &'a [u8],
    /// If set, the message is omitted, and the sample is valid only for the readers of this generation of the topic.
    pub(crate) only_for: Option<u64>,
    /// The sample was not sent, because the readers or the publisher's mode have changed.
    pub(crate) is_outdated: Cell<bool>,
}

impl Attached<'_> {
    /// Writes the sample into a chunk, and checks the readers once more. A reader that joins between this check and the
    /// commit counts a sample without a message as lost.
    #[cold]
    #[inline(never)]
    pub(crate) fn prepare(&self, memory: &mut RingMemory<'_>, scratch: &mut Scratch) -> Result<Prepared<'_>> {
        let size = memory.size;
        let reserved = memory.reserve_chunk().map_err(|source| no_memory(size, source))?;
        let header = AttachmentHeader { len: self.attachment.len() as u32, has_message: self.only_for.is_none() };
        let sample = Sample::with(self, size, Related::Attachment(header));
        let mut prepared = sample.prepare(reserved, memory.cache, memory.writer, scratch)?;
        if header.has_message {
            prepared.shrink(self.message_size);
        }
        let now = memory.context.registry().graph().readers_generation(memory.info.channel.topic);
        if self.only_for.is_some_and(|known| known != now) || memory.facts.kind != SampleKind::Messages {
            prepared.abandon(memory.cache, memory.writer);
            self.is_outdated.set(true);
            return Err(Error::Other("the readers have changed".into()));
        }
        Ok(prepared)
    }
}

impl Outgoing for Attached<'_> {
    fn size(&self) -> Result<usize> {
        Ok(self.message_size + self.attachment.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        self.message.encapsulation()
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        let (message, attachment) = out.split_at_mut(self.message_size);
        attachment.copy_from_slice(self.attachment);
        let written = if self.only_for.is_none() { self.message.write(message)? } else { 0 };
        Ok(written + attachment.len())
    }

    fn stamped(&self, stamp: Stamp) {
        self.message.stamped(stamp);
    }
}
