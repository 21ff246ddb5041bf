//! Sending samples with [attachments](crate::values::messages::attachment).

use super::mode::Mode;
use super::{Content, DataWriter};
use crate::values::error::Result;
use crate::values::messages::attachment::Audience;
use crate::values::messages::message::Outgoing;
use crate::writing::attached::Attached;

impl DataWriter {
    pub(crate) fn audience(&self) -> Result<Audience> {
        self.context.check()?;
        let (registry, state) = (self.context.registry(), &mut *self.state.lock());
        let generation = registry.graph().readers_generation(self.info.channel.topic);
        state.readers.refresh_if_moved(registry, &self.info);
        Ok(Audience {
            generation,
            members: state.readers.members(registry, self.info.bit()),
            expects_more: state.facts.history > 0 || state.readers.expects_more(),
            allows_attachments: matches!(state.mode, Mode::Plain) && state.keys.is_none(),
        })
    }

    /// Works like [`send`](Self::send).
    pub(crate) fn send_attached(&self, sample: &Attached<'_>) -> Result<u64> {
        self.send_locked(&mut *self.context.lock_to_run(&self.state)?, sample.size()?, Content::Attached(sample))
    }
}
