//! Data writers whose samples are kept in a journal on disk, too. `docs/internals/journal-protocol.md` explains the
//! protocol.

use shoal_registry::{Durability, Reliability};

use super::mode::{Journaled, Mode};
use super::DataWriter;
use crate::domain::extensions::journal_notice::Notice;
use crate::journal::format::TopicInfo;
use crate::journal::writer::Writer as Journal;
use crate::values::error::{Error, Result};
use crate::values::options::journal::JournalOptions;

impl DataWriter {
    /// Stores all samples of this data writer in a journal. The data writer must not have sent anything yet.
    pub(crate) fn begin_journal(&self, options: &JournalOptions) -> Result<()> {
        if self.info.qos.durability != Durability::TransientLocal {
            return Err(Error::InvalidArgument(
                "a journal needs a publisher that is TRANSIENT_LOCAL; this one is VOLATILE".into(),
            ));
        }
        self.context.check()?;
        if self.hot().qos().is_remote() {
            return Err(Error::InvalidArgument(
                "this publisher represents one on another computer; a journal belongs to the original publisher".into(),
            ));
        }
        let registry = self.context.registry();
        let detail = registry.graph().detail(self.info.slot).ok_or(Error::ShutDown)?;
        let state = &mut *self.state.lock();
        let head = state.writer.head();
        if head > 0 || !matches!(state.mode, Mode::Plain) {
            let what = if head > 0 { format!("has sent {head} samples") } else { "has a journal already".into() };
            return Err(Error::InvalidArgument(format!("this publisher {what}; create another one for the journal")));
        }
        let reliable = self.info.qos.reliability == Reliability::Reliable;
        let (topic, type_name, type_hash) = (detail.name, detail.type_name, detail.type_hash);
        let journal =
            Journal::open(options, self.context.home(), &TopicInfo { topic, type_name, type_hash, reliable })?;
        let (base, folder) = (journal.last(), journal.root().to_owned());
        let (_, endpoint) = self.hot().owner();
        Notice { journal: journal.journal(), base, folder }.write(registry.dir(), registry.context_id(), endpoint)?;
        self.context.note_awaited_endpoint();
        state.set_mode(Mode::Journal(Box::new(Journaled { journal, base })));
        if state.keys.is_some() {
            self.warn_of_keyed_journal();
        }
        // Set the journal flag and alert the readers before the first sample. So a reader that finds the sample knows
        // that it has to read the notice, the file that says where the journal is.
        registry.own(self.info.slot).announce_journal();
        registry.consumers().mark_readers(self.info.slot);
        Ok(())
    }

    /// Releases the journal as the death of the process would.
    #[cfg(test)]
    pub(crate) fn end_journal(&self) {
        self.state.lock().set_mode(Mode::Plain);
    }
}
