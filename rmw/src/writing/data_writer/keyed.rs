//! Publishers of a type with keys, which keep the newest samples of each key in a [`KeyTable`].

use std::sync::Arc;

use shoal_message::KeyFields;

use super::mode::Mode;
use super::DataWriter;
use crate::values::error::{Error, Result};
use crate::writing::key_table::{KeyTable, TableMemory};

impl DataWriter {
    /// From now on the depth of the history, and of each subscription, counts for each key.
    pub(crate) fn keep_by_key(&self, fields: Arc<KeyFields>) -> Result<()> {
        self.context.check()?;
        let registry = self.context.registry();
        let state = &mut *self.state.lock();
        if state.writer.head() > 0 || state.keys.is_some() {
            return Err(Error::InvalidArgument("a publisher gets its keys once, before its first message".into()));
        }
        let slot = self.info.slot;
        let context = &*self.context;
        let memory = &mut TableMemory { context, registry, slot, cache: &mut state.cache, hold: &mut |_| false };
        let table = KeyTable::new(fields, state.writer.inline_capacity(), memory)
            .map_err(|source| Error::alloc("the table of a publisher's keys", source))?;
        state.keys = Some(Box::new(table));
        // Readers that know the publisher already scan again before they read its first sample.
        registry.own(slot).announce_keys();
        if matches!(state.mode, Mode::Journal(_)) {
            self.warn_of_keyed_journal();
        }
        Ok(())
    }

    pub(super) fn warn_of_keyed_journal(&self) {
        let topic =
            self.context.registry().graph().detail(self.info.slot).map(|detail| detail.name).unwrap_or_default();
        log::warn!(
            "{topic} has keys and a journal. A late joiner gets the newest messages of the journal whatever their keys \
             are; subscribe with KEEP_ALL to get every key"
        );
    }
}
