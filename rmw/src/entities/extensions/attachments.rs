//! Samples with [attachments](crate::Attachment), and the notes in which endpoints negotiate them. The plugin sends the
//! descriptors of device buffers this way.

use std::cell::Cell;
use std::sync::Arc;

use shoal_registry::Gid;
use shoal_shm::segment::{ContextFile, DomainDir};

use crate::domain::context::Context;
use crate::domain::notes::read_note;
use crate::entities::publisher::Publisher;
use crate::entities::subscription::Subscription;
use crate::reading::loan::Holder;
use crate::values::error::Result;
use crate::values::messages::{AttachmentSink, Audience, MessageInfo, Outgoing};
use crate::writing::attached::Attached;

impl Publisher {
    /// The context that the publisher belongs to.
    pub fn context(&self) -> &Arc<Context> {
        self.data_writer().context()
    }

    /// The readers that a sample would reach now.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn audience(&self) -> Result<Audience> {
        self.data_writer().audience()
    }

    /// Works like [`publish`](Self::publish), if the audience allows attachments. If `only_for` has the generation of
    /// an audience, only the attachment is sent. `Ok(None)`: that audience has changed, and nothing was sent.
    ///
    /// # Errors
    /// As [`publish`](Self::publish).
    pub fn publish_attached(
        &self,
        message: &dyn Outgoing,
        attachment: &[u8],
        only_for: Option<u64>,
    ) -> Result<Option<u64>> {
        let message_size = if only_for.is_none() { message.size()? } else { 0 };
        let sample = Attached { message, message_size, attachment, only_for, is_outdated: Cell::new(false) };
        match self.send_with(|| self.data_writer().send_attached(&sample)) {
            Err(_) if sample.is_outdated.get() => Ok(None),
            sent => sent.map(Some),
        }
    }

    /// Returns a function that checks whether the publisher has ended, and no reader can take its samples any more. The
    /// function returns false once the context is dropped, because it cannot know then.
    pub fn watch_end(&self) -> Box<dyn Fn() -> bool + Send + Sync> {
        let (context, slot) = (Arc::downgrade(self.context()), self.data_writer().slot());
        Box::new(move || context.upgrade().is_some_and(|context| context.registry().graph().slot_state(slot).is_none()))
    }
}

impl Subscription {
    /// Works like [`take_held`](Self::take_held), but first offers the sample's attachment to `sink`. With `None` for
    /// `min_size`, the holder has to copy. A sample without its message passes any content filter, so the caller has to
    /// filter it.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn take_attached(
        &self,
        sink: AttachmentSink<'_>,
        min_size: Option<usize>,
        holder: Holder<'_>,
    ) -> Result<Option<MessageInfo>> {
        if min_size.is_some() {
            self.registry().keep_payloads();
        }
        Ok(self.data_reader().take_attached(sink, min_size, holder)?.map(|taken| self.info(&taken)))
    }

    /// Changes the generation of each audience that the subscription belongs to. Call this after its note has changed.
    pub fn announce_note(&self) {
        if self.context().is_usable() {
            self.registry().announcer().announce_graph_change(self.data_reader().slot());
        }
    }
}

impl Context {
    /// Replaces or removes the note of an endpoint of this context. If shared memory is full, the note is removed.
    /// Returns whether a note was written.
    pub fn set_endpoint_note(&self, endpoint: Gid, note: Option<&[u8]>) -> bool {
        if !self.is_usable() {
            return false;
        }
        let (_, name) = location_of_note(endpoint);
        let is_written = note.is_some_and(|note| self.write_note(&name, note).is_ok());
        if !is_written {
            let _ = self.dir().unlink(&ContextFile::Note(&name).name(self.id()));
        }
        is_written
    }
}

/// Reads what [`Context::set_endpoint_note`] has written.
pub fn read_endpoint_note(dir: &DomainDir, endpoint: Gid) -> Option<Vec<u8>> {
    let (context, name) = location_of_note(endpoint);
    read_note(dir, context, &name)
}

/// The context ID (the GID's first 8 bytes) and the name of the endpoint's note, which has its number (the next 4).
fn location_of_note(Gid(gid): Gid) -> (u64, String) {
    let gid = u128::from_le_bytes(gid);
    (gid as u64, format!("attach{}", (gid >> 64) as u32))
}
