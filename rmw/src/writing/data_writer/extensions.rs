//! The calls that give a data writer a work queue, a journal or keys, and that send attachments.
//!
//! In a work queue, one consumer claims each item, and the data writer keeps the item until it is acknowledged.
//! Readers find a journal through a [`Notice`], a file in the domain. [`KeyTable`] has the newest samples of each key.
//! Other processes wait until a queue's or journal's data writer is destroyed: see `Context::has_awaited_endpoints`.

use std::sync::Arc;
use std::time::Duration;

use shoal_message::KeyFields;
use shoal_registry::{Durability, Reliability};

use super::mode::{Journaled, Mode};
use super::{Content, DataWriter};
use crate::domain::extensions::journal_notice::Notice;
use crate::domain::extensions::work_queue;
use crate::journal::format::TopicInfo;
use crate::journal::writer::Writer as Journal;
use crate::values::error::{Error, Result};
use crate::values::messages::{Audience, Outgoing};
use crate::values::options::JournalOptions;
use crate::writing::attached::Attached;
use crate::writing::key_table::{KeyTable, TableMemory};

impl DataWriter {
    pub(crate) fn is_acknowledged(&self, item: u64) -> bool {
        self.state.lock().mode.queue().is_some_and(|queue| queue.is_done(item))
    }

    /// Makes this data writer send the items of a work queue. It must not have sent anything yet.
    pub(crate) fn begin_queue(&self, window: usize, lease: Duration) -> Result<()> {
        let qos = &self.info.qos;
        if !self.info.is_lossless() || qos.durability != Durability::Volatile || qos.lifespan != i64::MAX {
            let lifespan = match qos.lifespan {
                i64::MAX => "without a lifespan".into(),
                ns => format!("with a lifespan of {:?}", Duration::from_nanos(ns.unsigned_abs())),
            };
            return Err(Error::InvalidArgument(format!(
                "a queue needs a publisher that is reliable, KEEP_ALL and VOLATILE, without a lifespan; this one is {:?}, \
                 {:?} and {:?}, {}",
                qos.reliability, qos.history, qos.durability, lifespan
            )));
        }
        self.context.check()?;
        let state = &mut *self.state.lock();
        let head = state.writer.head();
        let has_other_mode = !matches!(state.mode, Mode::Plain);
        if head > 0 || has_other_mode {
            let what = if has_other_mode {
                "carries a queue or a stream already".into()
            } else {
                format!("has sent {head} samples")
            };
            return Err(Error::InvalidArgument(format!("this publisher {what}; create another one for the queue")));
        }
        let registry = self.context.registry();
        let (_, endpoint) = self.hot().owner();
        self.context.record_awaited_endpoint();
        let table = work_queue::create(registry.dir(), registry.context_id(), endpoint, window, lease)?;
        state.set_mode(Mode::Queue(table));
        Ok(())
    }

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
            Journal::open(options, self.context.journal_scope(), &TopicInfo { topic, type_name, type_hash, reliable })?;
        let (base, folder) = (journal.last(), journal.root().to_owned());
        let (_, endpoint) = self.hot().owner();
        Notice { journal: journal.journal(), base, folder }.write(registry.dir(), registry.context_id(), endpoint)?;
        self.context.record_awaited_endpoint();
        state.set_mode(Mode::Journal(Box::new(Journaled { journal, base })));
        if state.keys.is_some() {
            self.warn_of_keyed_journal();
        }
        // Set the flag and mark the readers before the first sample, so that they read the notice before that sample.
        registry.own(self.info.slot).announce_journal();
        registry.consumers().mark_readers(self.info.slot);
        Ok(())
    }

    /// Releases the journal as the death of the process would.
    #[cfg(test)]
    pub(crate) fn end_journal(&self) {
        self.state.lock().set_mode(Mode::Plain);
    }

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
        // No reader can hold a chunk of a table that does not exist yet.
        let memory = &mut TableMemory { context, registry, slot, cache: &mut state.cache, is_held: &mut |_| false };
        let table = KeyTable::new(fields, state.writer.inline_capacity(), memory)
            .map_err(|source| Error::alloc("the table of a publisher's keys", source))?;
        state.keys = Some(Box::new(table));
        // This makes existing readers scan again before they read the first sample.
        registry.own(slot).announce_keys();
        if matches!(state.mode, Mode::Journal(_)) {
            self.warn_of_keyed_journal();
        }
        Ok(())
    }

    fn warn_of_keyed_journal(&self) {
        let topic =
            self.context.registry().graph().detail(self.info.slot).map(|detail| detail.name).unwrap_or_default();
        log::warn!(
            "{topic} has keys and a journal. A late joiner gets the newest messages of the journal whatever their keys \
             are; subscribe with KEEP_ALL to get every key"
        );
    }

    /// The matched readers, and whether the next sample may have an attachment.
    pub(crate) fn audience(&self) -> Result<Audience> {
        self.context.check()?;
        let (registry, state) = (self.context.registry(), &mut *self.state.lock());
        let generation = registry.graph().readers_generation(self.info.channel.topic);
        state.readers.refresh_if_changed(registry, &self.info);
        Ok(Audience {
            generation,
            members: state.readers.members(registry, self.info.bit()),
            expects_more: state.facts.history > 0 || state.readers.expects_more(),
            allows_attachments: matches!(state.mode, Mode::Plain) && state.keys.is_none(),
        })
    }

    pub(crate) fn send_attached(&self, sample: &Attached<'_>) -> Result<u64> {
        self.send_locked(&mut *self.context.lock_to_run(&self.state)?, sample.size()?, Content::Attached(sample))
    }
}
