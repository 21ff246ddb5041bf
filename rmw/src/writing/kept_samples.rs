//! Which of its kept samples a data writer may drop when memory is short. A drop is counted and logged here.
//!
//! The oldest sample always goes first, if its [`Rank`] allows that. The [budget](super::budget) drops unread samples
//! when it reaches its share, and history only at a higher limit. A *promised* sample, which QoS guarantees to a
//! reader, is never dropped.

use shoal_registry::{Qos, Rank, ReaderFacts, Registry, SampleKind, SlotId, WriterFacts, retention};
use shoal_shm::arena::Cache;
use shoal_shm::ring::Writer;

use crate::domain::context::Context;
use crate::values::clock::mono_ns;
use crate::writing::readers::{Readers, WriterInfo};

/// The samples in a data writer's ring, borrowed from its [`RingMemory`](super::budget::RingMemory).
pub(super) struct KeptSamples<'a> {
    pub(super) context: &'a Context,
    pub(super) info: &'a WriterInfo,
    pub(super) facts: &'a mut WriterFacts,
    /// In a work queue, all items up to this one are acknowledged.
    pub(super) acknowledged: u64,
    pub(super) writer: &'a mut Writer,
    pub(super) cache: &'a mut Cache,
    pub(super) readers: &'a mut Readers,
    pub(super) warnings: &'a mut Warnings,
}

impl KeptSamples<'_> {
    /// Drops the oldest sample, unless that sample is promised, is history or is one of the `newest` samples. Returns
    /// whether a sample was dropped.
    pub(super) fn drop_oldest(&mut self, newest: usize) -> bool {
        let is_expired = self.has_expired_history();
        let guaranteed = if is_expired { 0 } else { self.guaranteed() };
        if self.writer.kept() <= guaranteed.max(newest) {
            return false;
        }
        let is_plain = matches!(self.facts.kind, SampleKind::Messages | SampleKind::Calls);
        if !is_expired && is_plain && self.readers.any_lossy() {
            count_drop_of_oldest(self.context.registry(), self.info.slot, self.writer, self.cache);
            if self.readers.non_expendable_depth().is_some_and(|depth| depth < self.writer.kept()) {
                self.warnings.drops_backlog(self.context, self.info.slot, self.writer.kept(), self.cache.in_use());
            }
        }
        self.retire_oldest();
        true
    }

    /// Drops the oldest sample, unless it is promised. Returns whether a sample was dropped.
    pub(super) fn drop_oldest_of_history(&mut self) -> bool {
        if self.writer.kept() <= self.kept_at_least(Rank::Promised) {
            return false;
        }
        count_drop_of_oldest(self.context.registry(), self.info.slot, self.writer, self.cache);
        self.warnings.drops_history(self.context, self.info.slot, self.facts.history);
        self.retire_oldest();
        true
    }

    fn retire_oldest(&mut self) {
        self.writer
            .retire_oldest(self.cache, &mut |chunk| self.readers.is_held(self.context.registry(), self.info, chunk));
    }

    /// Warns once if another process has evicted history. Checks only the oldest sample, which is evicted first.
    pub(super) fn warn_of_evicted_history(&mut self) {
        if self.warnings.of_history || self.facts.history <= 1 || !self.facts.has_history() {
            return;
        }
        let before_history = self.writer.kept().saturating_sub(self.facts.history as usize);
        let oldest = self.writer.chunks().nth(before_history).flatten();
        let sequence = self.writer.head() + 1 - (self.writer.kept() - before_history) as u64;
        if oldest.is_some_and(|block| self.cache.is_evicted(block)) && !self.is_expired(sequence) {
            self.warnings.drops_history(self.context, self.info.slot, self.facts.history);
        }
    }

    pub(super) fn history_can_expire(&self) -> bool {
        self.info.qos.lifespan != Qos::INFINITE && self.facts.has_history()
    }

    /// Whether the lifespan of the two oldest samples of a history has ended. One expired sample has to stay: readers
    /// conclude from it that the earlier samples have expired too, and are no loss.
    fn has_expired_history(&self) -> bool {
        // The user may backdate samples, so the second one may expire first.
        let oldest = self.writer.head() + 1 - self.writer.kept() as u64;
        self.is_expired(oldest) && self.is_expired(oldest + 1)
    }

    /// Whether the lifespan of a sample of the history has ended.
    fn is_expired(&self, sequence: u64) -> bool {
        let has_ended = |sent_at: u64| sent_at.saturating_add(self.info.qos.lifespan as u64) <= mono_ns();
        self.history_can_expire() && self.writer.sent_at(sequence).is_some_and(has_ended)
    }

    /// How many of the newest samples stay even beyond the share: the history, and the promised ones.
    pub(super) fn guaranteed(&mut self) -> usize {
        self.kept_at_least(Rank::History)
    }

    /// How many of the newest samples have this rank or a higher one, apart from the queues of readers.
    fn kept_at_least(&mut self, rank: Rank) -> usize {
        let head = self.writer.head();
        let unread = head.saturating_sub(self.readers.min_acknowledged(self.context, self.info, head));
        let slowest = ReaderFacts { unread, is_lossless: true, ..ReaderFacts::default() };
        if let SampleKind::Items(unacknowledged) = &mut self.facts.kind {
            *unacknowledged = head - self.acknowledged;
        }
        usize::try_from(retention(self.facts, &slowest).at_least(rank)).unwrap_or(usize::MAX)
    }
}

/// Counts the oldest sample of a ring as dropped, unless a process that has evicted the sample has done so.
pub(crate) fn count_drop_of_oldest(registry: &Registry, sender: SlotId, writer: &Writer, cache: &Cache) {
    let is_evicted = writer.chunks().next().flatten().is_some_and(|block| cache.is_evicted(block));
    match registry.graph().writer(sender.index) {
        Some(state) if !is_evicted => state.count_drop(),
        _ => {}
    }
}

/// The warnings that a publisher has logged about messages that it drops for lack of memory. It logs each of them once.
#[derive(Default)]
pub(super) struct Warnings {
    of_history: bool,
    of_backlog: bool,
}

impl Warnings {
    #[cold]
    fn drops_history(&mut self, context: &Context, publisher: SlotId, depth: u32) {
        if !self.of_history {
            self.of_history = true;
            let what = format!(
                "drops the oldest of its {depth} latched messages, because shared memory is short. Subscriptions that \
                 join later count them as lost. Use a smaller depth"
            );
            warn(context, publisher, &what);
        }
    }

    #[cold]
    fn drops_backlog(&mut self, context: &Context, publisher: SlotId, count: usize, bytes: u64) {
        if !self.of_backlog {
            self.of_backlog = true;
            let what = format!(
                "keeps {count} messages ({} MiB) for a subscription that has asked for all of them and is behind. It \
                 now drops the oldest. Find that subscription with `shoal why`",
                bytes.div_ceil(1 << 20)
            );
            warn(context, publisher, &what);
        }
    }
}

fn warn(context: &Context, publisher: SlotId, what: &str) {
    let registry = context.registry();
    if let Some(own) = registry.graph().detail(publisher) {
        let line = format!("a publisher of {} {what}, or {}", own.name, registry.dir().advice_to_enlarge());
        context.loss_log().warn_later(line);
    }
}
