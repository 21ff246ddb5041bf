//! The memory policy of one send: which samples stay in the ring, and when the others are retired. A send computes its
//! [`Window`], and calls `open`, `before_commit` and `close` in that order.

use shoal_registry::Registry;
use shoal_shm::arena::AllocError;
use shoal_shm::ring::Writer;
use shoal_shm::sync::AtomicU64;

use crate::writing::budget::RingMemory;
use crate::writing::readers::Readers;

/// What the last refresh has decided about the windows of the next sends, besides what each reader wants.
#[derive(Default)]
pub(super) struct WindowRules {
    /// How many samples stay when all readers have read everything, including the next sample.
    pub(super) min_samples: u32,
    /// Late joiners read their history from the ring.
    pub(super) has_history: bool,
    /// A sample that all readers have read may be retired before the next one is written.
    pub(super) reuses_chunk: bool,
}

/// The newest samples that have to stay in the ring, including the one that is being sent. Those are the history for
/// late joiners, and the samples that a matched reader has not read, up to that reader's depth.
#[derive(Clone, Copy)]
pub(super) struct Window {
    samples: u32,
    retire: Retire,
    /// The largest depth of a reader before the send.
    deepest: u32,
}

/// When a send retires the sample that leaves the window.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Retire {
    WithCommit,
    /// The new sample is written into the old one's chunk, which is still in the CPU's caches.
    First,
    /// The new sample is a loan and has its own chunk. The readers are woken first, and then the old chunk is freed.
    AfterWakeUp,
    /// The old sample is history, and a reader that joins during the send may start at it. Only the check for readers
    /// after the commit is sure to find that reader. The sample is therefore retired after that check, and only if no
    /// reader is joining and the readers still have this [generation](Readers::generation_if_joined).
    UnlessJoined(Option<u64>),
}

impl WindowRules {
    /// The window of the next send. `bit` is the data writer's bit in the marks of its readers.
    #[inline(always)]
    pub(super) fn window(
        &self,
        registry: &Registry,
        bit: u64,
        readers: &Readers,
        ring: &Writer,
        is_loan: bool,
    ) -> Window {
        let unread = readers.wanted(registry, bit);
        let retire = if self.has_history {
            Retire::UnlessJoined(readers.generation_if_joined())
        } else if ring.kept_bytes() == 0 || unread > 0 || !self.reuses_chunk || !ring.last_is_chunk() {
            Retire::WithCommit
        } else if is_loan {
            Retire::AfterWakeUp
        } else {
            Retire::First
        };
        Window { samples: unread.max(self.min_samples), retire, deepest: readers.deepest() }
    }
}

impl Window {
    /// Before the sample is serialized: retires what is not needed, and gives the ring a free slot. `descriptor` is the
    /// word that tells readers where the ring is.
    #[inline(always)]
    pub(super) fn open(self, mut memory: RingMemory<'_>, descriptor: &AtomicU64) -> Result<(), AllocError> {
        memory.writer.set_window(self.samples);
        if matches!(self.retire, Retire::First) {
            memory.retire_all();
        }
        memory.retire_surplus();
        if memory.writer.is_full() {
            memory.grow_ring(descriptor)?;
        }
        Ok(())
    }

    /// Keeps the commit from retiring a sample that has to outlast the wake-up.
    #[inline]
    pub(super) fn before_commit(self, ring: &mut Writer) {
        if matches!(self.retire, Retire::AfterWakeUp | Retire::UnlessJoined(_)) {
            ring.set_window(self.samples.saturating_add(1));
        }
    }

    /// After the readers were woken: offers the new sample to evictors, and frees what exceeds the window or the share.
    #[inline(always)]
    pub(super) fn close(self, mut memory: RingMemory<'_>, descriptor: &AtomicU64) {
        memory.offer_samples();
        let is_retired_now = match self.retire {
            Retire::WithCommit | Retire::First => false,
            Retire::AfterWakeUp => true,
            Retire::UnlessJoined(before) => before.is_some() && before == memory.readers.generation_if_joined(),
        };
        if is_retired_now {
            memory.writer.set_window(self.samples);
            memory.retire_surplus();
        }
        if memory.budget.is_exceeded_by(memory.cache) {
            memory.trim(descriptor, self.deepest);
        }
    }
}
