//! The modes of a data writer: stream, work queue or journal. They exclude each other, so a data writer has at most
//! one. This file has their state, and the extra steps of a commit in each mode or for a message type with key fields.

use shoal_registry::{HotCell, SampleKind};
use shoal_shm::work_cell::Table;

use crate::journal::writer::Writer as Journal;
use crate::values::error::{Error, Result};
use crate::writing::budget::RingMemory;
use crate::writing::key_table::{Depths, KeyTable, TableMemory};
use crate::writing::sample::{Prepared, Scratch};

/// What a data writer does in addition to sending samples.
#[repr(u8)]
pub(super) enum Mode {
    Plain,
    /// The samples are the chunks of a stream with flow control: at most a window of them may be unconsumed.
    Stream(Flow),
    /// The samples are the items of a work queue, each for one consumer. The table records which items are claimed or
    /// acknowledged.
    Queue(Table),
    /// The samples are also stored on disk.
    Journal(Box<Journaled>),
}

/// The rules of a [`Mode`] for keeping samples. They do not change while the mode lasts.
#[derive(Clone, Copy)]
pub(super) struct ModeRules {
    /// The most samples that stay for a reader, however deep the reader's queue is.
    pub(super) max_unread: u32,
    /// How many items of a work queue may be unacknowledged. The ring keeps that many, because an item that one
    /// consumer has read may still pass to another consumer.
    pub(super) queue_window: Option<u64>,
    /// Readers find older samples on disk. So the ring keeps only a limited number of bytes, and a send does not wait
    /// for reliable KEEP_ALL readers.
    pub(super) is_on_disk: bool,
}

impl Mode {
    /// What the mode changes about the samples that stay in the ring.
    pub(super) fn rules(&self) -> ModeRules {
        let plain = ModeRules { max_unread: u32::MAX, queue_window: None, is_on_disk: false };
        match self {
            Mode::Plain => plain,
            Mode::Stream(flow) => ModeRules { max_unread: flow.window, ..plain },
            Mode::Queue(table) => ModeRules { queue_window: Some(table.window()), ..plain },
            Mode::Journal(_) => ModeRules { is_on_disk: true, ..plain },
        }
    }

    /// What the ring of a publisher carries when the mode begins.
    pub(super) fn kind(&self) -> SampleKind {
        match self {
            Mode::Plain | Mode::Stream(_) => SampleKind::Messages,
            Mode::Queue(_) => SampleKind::Items(0),
            Mode::Journal(_) => SampleKind::Journaled,
        }
    }

    /// If threads wait until the stream may send again: the sample whose acknowledgement has to wake them.
    pub(super) fn wake_at(&self) -> Option<u64> {
        let Mode::Stream(flow) = self else { return None };
        flow.wake_at
    }

    pub(super) fn queue(&self) -> Option<&Table> {
        let Mode::Queue(table) = self else { return None };
        Some(table)
    }

    /// Commits a sample. Returns the number under which readers get the sample.
    fn commit(
        &mut self,
        sample: Prepared<'_>,
        memory: &mut RingMemory<'_>,
        scratch: &Scratch,
        hot: &HotCell,
    ) -> Result<u64> {
        if let Mode::Journal(journal) = self {
            return journal.commit(sample, memory, scratch, hot);
        }
        let sequence = memory.commit(sample, scratch, hot)?;
        if let Mode::Stream(flow) = self {
            flow.peak = flow.peak.max(sequence.saturating_sub(memory.readers.known_acknowledged()));
        }
        Ok(sequence)
    }

    /// Works like [`commit`](Self::commit), and then stores a copy of the sample with its key, if it has one.
    #[inline(never)]
    pub(super) fn commit_with_keys(
        &mut self,
        keys: Option<&mut KeyTable>,
        mut sample: Prepared<'_>,
        memory: &mut RingMemory<'_>,
        scratch: &Scratch,
        hot: &HotCell,
    ) -> Result<u64> {
        let Some(keys) = keys else { return self.commit(sample, memory, scratch, hot) };
        let (registry, info) = (memory.context.registry(), memory.info);
        let history = if memory.facts.kind == SampleKind::Messages { memory.facts.history } else { 0 };
        // This is read before the commit. A reader that has read everything by then needs no earlier sample.
        let is_all_read = memory.readers.deepest_unread(registry, info.bit()) == 0;
        let depths = Depths { history, readers: memory.readers.deepest_unread_by_key(registry, info.bit()) };
        sample.with_body(memory.cache, scratch, |encapsulation, body| keys.prepare(encapsulation, body));
        let sequence = self.commit(sample, memory, scratch, hot)?;
        // The commit has succeeded, so the copy that `prepare` was given goes into the key table.
        let meta = memory.writer.last_meta();
        let is_held = &mut |chunk| memory.readers.is_held(registry, info, chunk);
        let context = memory.context;
        let table_memory = &mut TableMemory { context, registry, slot: info.slot, cache: memory.cache, is_held };
        if is_all_read {
            keys.keep_only_history(history, table_memory);
        }
        keys.store(memory.writer.head(), meta, depths, table_memory);
        Ok(sequence)
    }
}

/// The state of a stream.
pub(super) struct Flow {
    /// The most chunks that may be in flight (sent and not yet consumed).
    pub(super) window: u32,
    /// The most chunks that were in flight so far.
    pub(super) peak: u64,
    pub(super) wake_at: Option<u64>,
    /// A consumer has joined.
    pub(super) joined: bool,
    /// The last consumer has gone.
    pub(super) is_abandoned: bool,
}

/// The journal of a data writer.
pub(super) struct Journaled {
    pub(super) journal: Journal,
    /// The journal's last message before the data writer's first sample.
    pub(super) base: u64,
}

impl Journaled {
    /// Writes a sample to disk and commits it, or does neither. Returns the sample's number in the journal.
    #[cold]
    #[inline(never)]
    fn commit(
        &mut self,
        mut sample: Prepared<'_>,
        memory: &mut RingMemory<'_>,
        scratch: &Scratch,
        hot: &HotCell,
    ) -> Result<u64> {
        let undo = match sample.log(&mut self.journal, memory.cache, scratch) {
            Ok(undo) => undo,
            Err(error) => {
                sample.abandon(memory.cache, memory.writer);
                // Remove expired files, which may be what has filled the disk.
                self.journal.keep_bounds();
                return Err(Error::Other(format!(
                    "the message was not sent, because its journal in {} cannot take it: {error}; make room there, or \
                     set journal-bytes",
                    self.journal.root().display()
                )));
            }
        };
        let sequence = memory.commit(sample, scratch, hot).inspect_err(|_| self.journal.undo(undo))?;
        self.journal.keep_bounds();
        Ok(self.base + sequence)
    }
}
