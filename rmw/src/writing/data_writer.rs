//! The data writer: the writing half of a publisher or a client. It writes samples into its ring, and notifies the
//! matched readers.
//!
//! A send has two phases. The slow `refresh` finds the readers, waits for room, and caches its [`Decisions`] until the
//! readers change. The fast `run` then serializes, commits and wakes. *Lossless* means reliable and KEEP_ALL.

mod extensions;
pub(crate) mod flow;
mod loans;
mod mode;
pub(crate) mod progress;

use std::sync::Arc;

use shoal_message::cdr::MIN_ARRAY_BYTES;
use shoal_registry::{
    Durability, HotCell, HotQos, Kind, KnownSlot, OwnSlot, ProxyLosses, Qos, ReaderFacts, SampleKind, SlotId,
    WriterFacts, retention,
};
use shoal_shm::arena::Cache;
use shoal_shm::crash_point;
use shoal_shm::read_ahead::OpenTransfer;
use shoal_shm::ring::Writer;

use crate::domain::context::Context;
use crate::domain::endpoint_lock::{EndpointLock, Invalidate};
use crate::domain::matching::{Channel, kept};
use crate::domain::memory::closed_writers::WriterMemory;
use crate::domain::wakeup::adaptive_spin;
use crate::values::error::{Error, Result};
use crate::values::messages::{Outgoing, Related, Stamp};
use crate::writing::attached::Attached;
use crate::writing::back_pressure::{BackPressure, in_flight};
use crate::writing::budget::{Budget, RingMemory};
use crate::writing::key_table::KeyTable;
use crate::writing::loan::{LoanedBuffer, PublisherLoans};
use crate::writing::read_ahead::Inviter;
use crate::writing::readers::{Readers, WriterInfo};
use crate::writing::sample::{Prepared, Sample, Scratch, grow_for, no_memory, stride_for};
use crate::writing::window::WindowRules;
use mode::{Mode, ModeRules};

/// Owns a ring in this context's memory, and a slot in the registry.
pub(crate) struct DataWriter {
    context: Arc<Context>,
    info: WriterInfo,
    own_slot: KnownSlot,
    state: EndpointLock<WriterState>,
}

struct WriterState {
    decisions: Decisions,
    writer: Writer,
    /// The shared memory of the ring and of the loans.
    cache: Cache,
    budget: Budget,
    readers: Readers,
    scratch: Scratch,
    loans: PublisherLoans,
    /// Replaced through [`set_mode`](Self::set_mode), which also sets `rules` and `facts`.
    mode: Mode,
    rules: ModeRules,
    /// The newest samples of each key, if the type has keys.
    keys: Option<Box<KeyTable>>,
    /// The inputs of [`retention`]. `decide` fills in the backlog and a work queue's count of items in a copy.
    facts: WriterFacts,
    /// A bridge has [limited the history](DataWriter::limit_history), so waiting for readers can free older samples.
    is_history_limited: bool,
    /// The user has ended the stream, so nothing can be sent any more.
    finished: bool,
    /// How many days (sessions within the stream) have ended.
    days: u64,
    /// The data writer has asked all its readers to report how far they have read.
    asks_progress: bool,
    /// In a work queue, all items up to this one are acknowledged.
    acknowledged: u64,
}

/// What the last [refresh](DataWriter::refresh) has decided, besides what each reader wants.
#[derive(Default)]
struct Decisions {
    /// The generation of the topic's readers for which the decisions are valid. `None`: they are valid for one sample.
    generation: Option<u64>,
    window: WindowRules,
    /// A stream, a work queue, a journal or keys take part in the commit, or the samples are relayed.
    has_hooks: bool,
}

impl Invalidate for WriterState {
    fn invalidate(&mut self) {
        self.decisions.generation = None;
    }
}

impl WriterState {
    fn set_mode(&mut self, mode: Mode) {
        debug_assert!(self.facts.kind != SampleKind::Calls, "only a publisher has modes");
        self.rules = mode.rules();
        self.facts.kind = mode.kind();
        self.mode = mode;
    }

    fn update_acknowledged(&mut self) {
        if let Some(queue) = self.mode.queue() {
            self.acknowledged = queue.done_up_to(self.acknowledged, self.writer.head());
        }
    }
}

struct SendState<'a> {
    scratch: &'a mut Scratch,
    mode: &'a mut Mode,
    keys: Option<&'a mut KeyTable>,
}

/// What goes into a sample.
#[derive(Clone, Copy)]
enum Content<'a> {
    /// A message that the send has to serialize.
    Message(&'a dyn Outgoing),
    /// A message that is serialized in the scratch buffer already.
    InScratch(&'a dyn Outgoing),
    /// A chunk on loan, the offset at which the user's message begins in it, and a function that works like
    /// [`Outgoing::stamped`].
    OnLoan(LoanedBuffer, u16, &'a dyn Fn(Stamp)),
    /// An attachment, with or without its message.
    Attached(&'a Attached<'a>),
}

impl DataWriter {
    /// `fixed_size` is the size of all messages of the type, if they have the same.
    pub(crate) fn new(context: &Arc<Context>, info: WriterInfo, fixed_size: Option<usize>) -> Self {
        let facts =
            WriterFacts::of(if info.readers == Kind::Service { Kind::Client } else { Kind::Publisher }, &info.qos);
        let state = WriterState {
            decisions: Decisions::default(),
            writer: Writer::new(context.registry().context_index(), stride_for(fixed_size), facts.history.max(1)),
            cache: context.new_cache(),
            budget: Budget::default(),
            readers: Readers::default(),
            scratch: Scratch::new(),
            loans: PublisherLoans::default(),
            mode: Mode::Plain,
            rules: Mode::Plain.rules(),
            keys: None,
            facts,
            is_history_limited: false,
            finished: false,
            days: 0,
            asks_progress: false,
            acknowledged: 0,
        };
        Self { context: context.clone(), own_slot: KnownSlot::new(info.slot), info, state: EndpointLock::new(state) }
    }

    pub(crate) fn context(&self) -> &Arc<Context> {
        &self.context
    }

    pub(crate) fn slot(&self) -> SlotId {
        self.info.slot
    }

    pub(crate) fn channel(&self) -> Channel {
        self.info.channel
    }

    pub(crate) fn qos(&self) -> &Qos {
        &self.info.qos
    }

    pub(crate) fn hot(&self) -> &HotCell {
        self.context.registry().slot_words().cell(self.own_slot.cell)
    }

    pub(crate) fn shared_state(&self) -> &shoal_registry::WriterState {
        self.context.registry().slot_words().writer(&self.own_slot)
    }

    /// See [`Readers::expect_followers`].
    pub(crate) fn expect_followers(&self, topic: &str) {
        self.state.lock().readers.expect_followers(self.context.registry(), &self.info, topic);
    }

    /// Writes one sample into the ring, and wakes the matched readers. Returns the sample's sequence number, which
    /// counts from 1. With a journal, that is the sample's number in the journal.
    ///
    /// # Errors
    /// The message cannot be serialized, there is no shared memory for it, or a reliable KEEP_ALL reader is still too
    /// far behind after the wait. Nothing was sent then.
    #[inline(always)]
    pub(crate) fn send(&self, message: &dyn Outgoing) -> Result<u64> {
        let state = &mut *self.context.lock_to_run(&self.state)?;
        let size = message.write_if_it_fits(&mut state.scratch)?;
        if size > state.scratch.len() {
            grow_for(&mut state.scratch, size, state.writer.inline_capacity());
            return self.send_locked(state, size, Content::Message(message));
        }
        self.send_inlined(state, size, Content::InScratch(message))
    }

    /// Works like [`send_locked`](Self::send_locked), but lets the compiler specialize `run` for the caller's content.
    #[inline(always)]
    fn send_inlined(&self, state: &mut WriterState, size: usize, content: Content<'_>) -> Result<u64> {
        if state.decisions.has_hooks || !self.has_valid_decisions(state) {
            return self.send_locked(state, size, content);
        }
        self.run(state, size, content, false)
    }

    #[inline]
    fn has_valid_decisions(&self, state: &WriterState) -> bool {
        state.decisions.generation == Some(self.context.registry().graph().readers_generation(self.info.channel.topic))
    }

    fn send_locked(&self, state: &mut WriterState, size: usize, content: Content<'_>) -> Result<u64> {
        if !self.has_valid_decisions(state) {
            self.refresh(state, size, content)?;
        }
        self.send_decided(state, size, content)
    }

    #[inline(never)]
    fn send_decided(&self, state: &mut WriterState, size: usize, content: Content<'_>) -> Result<u64> {
        self.run(state, size, content, state.decisions.has_hooks)
    }

    /// Finds the readers, waits until they have room for a sample of `size` bytes, and updates the [`Decisions`].
    #[inline(never)]
    fn refresh(&self, state: &mut WriterState, size: usize, content: Content<'_>) -> Result<()> {
        if state.finished {
            return Err(Error::Finished);
        }
        state.readers.refresh_if_changed(self.context.registry(), &self.info);
        if self.context.registry().shortage().check_ipc_namespaces() {
            self.memory(state, size).leave_system_v(self.hot().ring());
        }
        if self.info.is_lossless() && !state.rules.is_on_disk {
            self.wait_for_lossless(state, size, content)?;
        }
        if state.readers.any_waited_for() {
            self.back_pressure(state).wait_for_bounded(&mut state.readers);
        }
        self.decide(state, size);
        Ok(())
    }

    /// Waits until the unacknowledged samples leave room for one more, both in their number and in the share of memory.
    #[inline(never)]
    fn wait_for_lossless(&self, state: &mut WriterState, size: usize, content: Content<'_>) -> Result<()> {
        state.update_acknowledged();
        let window = match state.rules.queue_window {
            Some(window) => window,
            None => in_flight(state.readers.deepest().max(1).min(state.rules.max_unread), size).into(),
        };
        let has_chunk = matches!(content, Content::OnLoan(..));
        let more = if has_chunk || size <= state.writer.inline_capacity() { 0 } else { size as u64 };
        // Waiting frees no memory if the samples stay as history anyway.
        let frees_memory = state.facts.history == 0 || state.is_history_limited;
        let can_wait = frees_memory && (state.mode.queue().is_some() || state.readers.lossless().next().is_some());
        // The share may hold fewer samples than `window`. `affordable` is then that smaller number.
        let affordable = if can_wait { self.memory(state, size).affordable_window(more) } else { None };
        let affordable = affordable.map(u64::from).filter(|affordable| *affordable < window);
        let waited =
            self.back_pressure(state).wait(&mut state.readers, affordable.unwrap_or(window), state.mode.queue());
        state.update_acknowledged();
        match waited {
            Err(Error::Timeout(why)) if affordable.is_some() => Err(Error::Timeout(format!(
                "{why}. No more fit into the sender's share of {} bytes of shared memory; {}",
                state.budget.in_flight(),
                self.context.dir().advice_to_enlarge()
            ))),
            waited => waited,
        }
    }

    fn back_pressure(&self, state: &WriterState) -> BackPressure<'_> {
        BackPressure {
            context: &self.context,
            info: &self.info,
            request: self.shared_state().wake_at(),
            may_wait: self.info.readers == Kind::Subscription || !self.hot().qos().is_remote(),
            head: state.writer.head(),
            wake_at: state.mode.wake_at(),
            acknowledged: state.acknowledged,
        }
    }

    /// The memory for a sample of `size` bytes.
    #[inline(always)]
    fn memory<'a>(&'a self, state: &'a mut WriterState, size: usize) -> RingMemory<'a> {
        self.split(state, size).0
    }

    /// Splits the state into its [`memory`](Self::memory), and what else a commit needs.
    #[inline(always)]
    fn split<'a>(&'a self, state: &'a mut WriterState, size: usize) -> (RingMemory<'a>, SendState<'a>) {
        let acknowledged = state.acknowledged;
        let WriterState { facts, writer, cache, budget, readers, scratch, mode, keys, .. } = state;
        let (context, info) = (&*self.context, &self.info);
        (
            RingMemory { context, info, facts, acknowledged, size, writer, cache, readers, budget },
            SendState { scratch, mode, keys: keys.as_deref_mut() },
        )
    }

    /// Serializes a sample, commits it, and wakes the readers. The cached [`Decisions`] must be valid.
    #[inline(always)]
    fn run(&self, state: &mut WriterState, size: usize, content: Content<'_>, has_hooks: bool) -> Result<u64> {
        let (registry, info, hot) = (self.context.registry(), &self.info, self.hot());
        if let (true, Mode::Queue(queue)) = (has_hooks, &mut state.mode) {
            queue.open_item(state.writer.head() + 1)?;
        }
        let is_loan = matches!(content, Content::OnLoan(..));
        let window = state.decisions.window.window(registry, info.bit(), &state.readers, &state.writer, is_loan);
        // Retire the samples that no reader needs, and get a free slot.
        window.open(self.memory(state, size), hot.ring()).map_err(|source| no_memory(size, source))?;

        let mut transfer = None;
        let sample = self.serialize(state, size, content, has_hooks, &mut transfer)?;

        window.before_commit(&mut state.writer);
        let (mut memory, SendState { scratch, mode, keys }) = self.split(state, size);
        let sequence = if has_hooks {
            mode.commit_with_keys(keys, sample, &mut memory, scratch, hot)?
        } else {
            memory.commit(sample, scratch, hot)?
        };
        // Tell the subscriptions that have read ahead which sample their copy belongs to.
        if let Some(transfer) = transfer {
            transfer.confirm(state.writer.head());
        }

        registry.record_sent(&self.own_slot, state.writer.last_meta().sent_at);
        state.readers.notify(registry, info, state.writer.head());

        if let (true, Some(keys)) = (has_hooks, &mut state.keys) {
            keys.offer_newest(&state.cache, info.slot);
        }
        // Let other processes evict the new sample, and free what exceeds the window or the share.
        window.close(self.memory(state, size), hot.ring());
        Ok(sequence)
    }

    /// Serializes or copies a message into reserved memory, or ends the loan of the chunk that already contains it.
    /// Opens a `transfer` if subscriptions read ahead.
    #[inline(always)]
    fn serialize<'a, 'own>(
        &'own self,
        state: &mut WriterState,
        size: usize,
        content: Content<'a>,
        has_hooks: bool,
        transfer: &mut Option<OpenTransfer<'own>>,
    ) -> Result<Prepared<'a>> {
        let sample = |message: &'a dyn Outgoing| {
            if has_hooks { Sample::of(message, size) } else { Sample::with(message, size, Related::Nothing) }
        };
        match content {
            Content::InScratch(message) if size <= state.writer.inline_capacity() => {
                Ok(sample(message).written(state.writer.reserve_slot(size)))
            }
            Content::InScratch(message) => {
                let reserved = self.memory(state, size).reserve_chunk().map_err(|source| no_memory(size, source))?;
                sample(message).copy(reserved, &mut state.cache, &mut state.writer, &state.scratch)
            }
            Content::Message(message) => {
                adaptive_spin::record_copy(size);
                let reserved = self.memory(state, size).reserve().map_err(|source| no_memory(size, source))?;
                let WriterState { cache, writer, scratch, readers, .. } = state;
                let Some(chunk) = reserved.chunk().filter(|_| size >= MIN_ARRAY_BYTES) else {
                    return sample(message).prepare(reserved, cache, writer, scratch);
                };
                let mut inviter =
                    Inviter { registry: self.context.registry(), info: &self.info, readers, chunk, transfer };
                sample(message).prepare_reporting(reserved, cache, writer, &mut inviter)
            }
            Content::Attached(sample) => {
                let (mut memory, SendState { scratch, .. }) = self.split(state, size);
                sample.prepare(&mut memory, scratch)
            }
            Content::OnLoan(buffer, skip, stamped) => {
                let mut reserved = state.loans.end(buffer).ok_or_else(|| buffer.error())?;
                reserved.begin_at(skip);
                reserved.shrink(size);
                Ok(Prepared::on_loan(reserved, stamped))
            }
        }
    }

    /// Decides which samples stay, before a sample of `size` bytes is sent. If that depends on the sample, or on how
    /// far a reader has read, the decisions are valid for this sample only.
    fn decide(&self, state: &mut WriterState, size: usize) {
        let mut facts = state.facts;
        let WriterState { decisions, writer, readers, mode, keys, rules, budget, acknowledged, .. } = state;
        let (context, info) = (&self.context, &self.info);
        readers.count_backlog(&mut facts, context, info, writer, size, budget.share());
        self.shared_state().set_facts(&facts);
        if let Some(window) = rules.queue_window {
            facts.kind = SampleKind::Items(writer.head() - *acknowledged);
            readers.decide_wanted(&facts, 1);
            let window = WindowRules { min_samples: facts.backlog.max(window) as u32, ..WindowRules::default() };
            *decisions = Decisions { generation: None, window, has_hooks: true };
            return;
        }
        if info.readers == Kind::Service && readers.deepest() == 0 {
            // A service that restarts may ask for the requests that were sent while it was gone.
            facts.backlog = kept(info.qos.history, info.qos.depth).into();
        }
        // With a journal, readers find older samples on disk, so the ring keeps only a limited number of bytes.
        let limit = |window| if rules.is_on_disk { in_flight(window, size) } else { window };
        readers.count_unfiltered(context, info, writer, size, budget.share());
        readers.decide_wanted(&facts, limit(rules.max_unread));
        let without_readers = retention(&facts, &ReaderFacts::default()).wanted().max(1) as u32;
        let is_cacheable = matches!(mode, Mode::Plain) && !info.is_lossless();
        *decisions = Decisions {
            generation: if is_cacheable { readers.generation_if_steady() } else { None },
            window: WindowRules {
                min_samples: limit(without_readers),
                has_history: facts.history > 0 && !rules.is_on_disk,
                reuses_chunk: without_readers == 1 && facts.history == 0,
            },
            has_hooks: !matches!(mode, Mode::Plain) || keys.is_some() || info.relays,
        };
    }

    /// Whether the QoS word of any matched reader has this property.
    pub(crate) fn any_reader(&self, has_property: fn(HotQos) -> bool) -> bool {
        if !self.context.is_usable() {
            return false;
        }
        let (registry, readers) = (self.context.registry(), &mut self.state.lock_to_run().readers);
        readers.refresh_if_changed(registry, &self.info);
        readers.any_with(registry, has_property)
    }

    /// Ends the stream: nothing can be sent any more, and readers find the end after the last sample. A second call
    /// does nothing.
    pub(crate) fn finish(&self) -> Result<()> {
        self.end(|own| own.finish())
    }

    /// Works like [`finish`](Self::finish), but readers find the stream broken.
    pub(crate) fn mark_broken(&self) -> Result<()> {
        self.end(|own| own.mark_broken())
    }

    fn end(&self, how: fn(OwnSlot<'_>)) -> Result<()> {
        self.context.check()?;
        let (registry, state) = (self.context.registry(), &mut *self.state.lock());
        if !state.finished {
            state.finished = true;
            self.context.record_awaited_endpoint();
            how(registry.own(self.info.slot));
            crash_point!("stream.finished");
            state.readers.notify(registry, &self.info, state.writer.head());
            if matches!(state.mode, Mode::Stream(_)) {
                // Wake the threads that wait for credit, because it will never come now.
                registry.doorbell().wake();
            }
        }
        Ok(())
    }

    /// Lets `count` record remote messages that never reached this proxy, and marks the readers so that they read the
    /// count. If the process dies in between, the readers might stay unmarked, and never learn of these losses.
    pub(crate) fn count_lost_on_the_way(&self, count: impl FnOnce(&ProxyLosses)) -> Result<()> {
        self.context.check()?;
        let (registry, state) = (self.context.registry(), &mut *self.state.lock());
        count(self.shared_state().proxy_losses());
        state.readers.notify(registry, &self.info, state.writer.head());
        Ok(())
    }

    /// From the next sample on, keeps at most this many samples for late joiners.
    pub(crate) fn limit_history(&self, samples: u32) {
        if self.info.qos.durability == Durability::TransientLocal {
            let state = &mut *self.state.lock();
            state.facts.history = samples.min(kept(self.info.qos.history, self.info.qos.depth));
            state.is_history_limited = true;
            let (shared, history) = (self.shared_state(), state.facts.history);
            shared.set_facts(&WriterFacts { history, ..shared.facts(false) });
        }
    }

    /// From the next sample on, keeps `count` extra samples for lagging readers, to make up for skipped duplicates.
    pub(crate) fn keep_copies(&self, count: u32) {
        self.state.lock().readers.copies = count;
    }

    /// Ends a day after the samples that were sent so far. The stream continues.
    pub(crate) fn end_day(&self) -> Result<()> {
        self.context.check()?;
        let (registry, state) = (self.context.registry(), &mut *self.state.lock());
        if state.finished {
            return Err(Error::Finished);
        }
        state.days += 1;
        registry.own(self.info.slot).end_day(state.days, state.writer.head());
        state.readers.notify(registry, &self.info, state.writer.head());
        Ok(())
    }

    /// Ends all loans, and leaves the state without memory.
    fn take_memory(&self, state: &mut WriterState) -> WriterMemory {
        let endpoint = Some(self.hot().owner().1);
        let WriterState { writer, cache, loans, mode, keys, .. } = state;
        for reserved in loans.end_all() {
            writer.abandon(cache, reserved);
        }
        let (queue, journal) = match std::mem::replace(mode, Mode::Plain) {
            Mode::Queue(_) => (endpoint, None),
            Mode::Journal(_) => (None, endpoint),
            Mode::Plain | Mode::Stream(_) => (None, None),
        };
        let (rings, table) = keys.take().map(|keys| keys.into_memory()).unzip();
        let mut writers = vec![std::mem::replace(writer, Writer::new(0, 0, 0))];
        writers.extend(rings.unwrap_or_default());
        let cache = std::mem::replace(cache, self.context.new_cache());
        WriterMemory { cache, writers, table, queue, journal }
    }
}

impl Drop for DataWriter {
    fn drop(&mut self) {
        // In a forked child, the lock may be held for ever.
        if self.context.check_not_forked().is_err() {
            return;
        }
        let state = &mut *self.state.lock();
        if self.context.is_intact() {
            self.memory(state, 0).end_history();
        }
        // The context keeps the ring until the readers have read it.
        self.context.close_writer(self.info.slot, self.take_memory(state));
    }
}
