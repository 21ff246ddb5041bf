//! Limits how many destroyed data writers and exited processes a domain keeps for the sake of their unread samples.
//!
//! Each of them keeps slots, a context entry and files, and makes every search and sweep longer. Data writers
//! beyond the budget are dropped: their readers count the samples as lost. The newest data writer of every topic
//! is kept first, then the second newest of every topic, and so on. So a topic with many ended processes does not
//! displace the few of another topic.
//!
//! A reader's count of such losses is never too low for a local data writer. It may include samples that the reader's
//! depth would have replaced. If dozens of data writers are dropped between two takes, it may also include samples that
//! were taken.

use crate::graph::entity::SlotId;
use crate::graph::lookup::Graph;
use crate::layout::{MAX_CONTEXTS, SlotState};
use crate::memory::shortage::SMALL_FILES;
use shoal_shm::segment::DomainDir;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

/// The budget allows one ended process per this many bytes of the file system. A small process uses a tenth of that.
const BYTES_PER_CONTEXT: u64 = 640 << 10;
pub(crate) const MIN_CONTEXTS: usize = 16;
const SLOTS_PER_CONTEXT: usize = 4;

/// How many ended contexts, slots and bytes may stay.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    contexts: usize,
    pub(crate) slots: usize,
    /// Once the files have this many bytes, no further process with large files stays. The last one may exceed the
    /// limit.
    bytes: u64,
}

impl Budget {
    pub(crate) fn of_domain(dir: &DomainDir) -> Self {
        Self::of(dir.space().map_or(u64::MAX, |space| space.total))
    }

    /// The budget in a file system of `total` bytes.
    fn of(total: u64) -> Self {
        let contexts = ((total / BYTES_PER_CONTEXT) as usize).clamp(MIN_CONTEXTS, MAX_CONTEXTS / 4);
        Self { contexts, slots: contexts * SLOTS_PER_CONTEXT, bytes: total / 4 }
    }

    /// The data writers to drop, so that the others are within the budget and have at most `max_kept` ended contexts.
    pub(crate) fn choose(self, ended: Vec<Ended>, max_kept: usize) -> Vec<Excess> {
        let budget = Self { contexts: self.contexts.min(max_kept), ..self };
        let excess = budget.excess(ended.clone());
        if excess.is_empty() {
            return Vec::new();
        }
        let beyond = |budget: Budget| budget.excess(ended.clone()).iter().map(|writer| writer.slot.index).collect();
        let twice = Self { contexts: (2 * self.contexts).min(max_kept), slots: 2 * self.slots, bytes: self.bytes };
        let beyond_twice_the_budget: HashSet<u32> = beyond(twice);
        let beyond_the_counts: HashSet<u32> = beyond(Self { bytes: u64::MAX, ..budget });
        let describe = |Ended { slot, context, .. }| Excess {
            slot,
            context,
            must_go: beyond_twice_the_budget.contains(&slot.index),
            is_for_bytes: !beyond_the_counts.contains(&slot.index),
        };
        excess.into_iter().map(describe).collect()
    }

    fn excess(self, mut ended: Vec<Ended>) -> Vec<Ended> {
        // Give each data writer its position within its topic, 0 for the newest, and admit them by position.
        ended.sort_unstable_by_key(|writer| (writer.match_key, Reverse(writer.closed_at)));
        let of_each_topic = ended.chunk_by(|one, next| one.match_key == next.match_key);
        let mut ranked: Vec<(usize, &Ended)> = of_each_topic.flat_map(|writers| writers.iter().enumerate()).collect();
        ranked.sort_unstable_by_key(|(position, writer)| (*position, Reverse(writer.closed_at)));
        // For each ended context that stays: the position of its first data writer, and the bytes of its files.
        let mut contexts = HashMap::new();
        let (mut staying, mut excess) = (Vec::new(), Vec::new());
        for (position, writer) in ranked {
            let adds_context = writer.file_bytes.is_some() && !contexts.contains_key(&writer.context);
            if staying.len() >= self.slots || (adds_context && contexts.len() >= self.contexts) {
                excess.push(*writer);
                continue;
            }
            if let Some(file_bytes) = writer.file_bytes {
                contexts.entry(writer.context).or_insert((position, file_bytes));
            }
            staying.push(*writer);
        }
        let too_large = self.too_large(contexts);
        excess.extend(staying.into_iter().filter(|writer| too_large.contains(&writer.context)));
        excess
    }

    /// The contexts that exceed the byte limit. The smallest stay, so that a camera does not displace the others. Among
    /// contexts whose sizes have the same power of two, the lower position stays.
    fn too_large(self, contexts: HashMap<u16, (usize, u64)>) -> HashSet<u16> {
        let mut contexts: Vec<_> = contexts.into_iter().collect();
        contexts.sort_unstable_by_key(|&(context, (position, file_bytes))| {
            (file_bytes.checked_ilog2(), position, file_bytes, context)
        });
        let (mut too_large, mut bytes) = (HashSet::new(), 0u64);
        for (context, (_, file_bytes)) in contexts {
            if file_bytes > SMALL_FILES && bytes >= self.bytes {
                too_large.insert(context);
            } else {
                bytes = bytes.saturating_add(file_bytes);
            }
        }
        too_large
    }
}

/// A closed data writer beyond the budget.
pub(crate) struct Excess {
    pub(crate) slot: SlotId,
    pub(crate) context: u16,
    /// It exceeds even twice the budget, so it is dropped even if a reader cannot count its lost samples exactly.
    pub(crate) must_go: bool,
    /// It exceeds the budget only because the files of its context are too large.
    pub(crate) is_for_bytes: bool,
}

/// A closed data writer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ended {
    pub(crate) slot: SlotId,
    pub(crate) context: u16,
    /// The bytes in the files of its context, if that has ended too.
    file_bytes: Option<u64>,
    /// The hash of its topic and type.
    match_key: u64,
    closed_at: u64,
}

impl Ended {
    /// All closed data writers of the domain.
    pub(crate) fn all(graph: Graph<'_>) -> Vec<Ended> {
        let describe = |index: u32| {
            let word = graph.word(index).filter(|word| word.state() == Some(SlotState::Closed))?;
            let hot = graph.map.hot(index)?;
            let (context, _) = hot.owner();
            Some(Ended {
                slot: SlotId { index, incarnation: word.incarnation() },
                context,
                file_bytes: graph.map.context(context.into())?.reaped_bytes(),
                match_key: hot.match_key(),
                closed_at: graph.closing_order(index),
            })
        };
        (0..graph.map.slots() as u32).filter_map(describe).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUDGET: Budget = Budget { contexts: 3, slots: 5, bytes: 1 << 20 };

    /// The positions of the excess among data writers that ended in this order. Each has a context, a topic and files.
    fn excess(writers: &[(u16, u64, Option<u64>)]) -> Vec<u32> {
        let ended = writers.iter().zip(0..).map(|(&(context, match_key, file_bytes), index)| Ended {
            slot: SlotId { index, incarnation: 0 },
            context,
            file_bytes,
            match_key,
            closed_at: index.into(),
        });
        let mut excess: Vec<u32> = BUDGET.excess(ended.collect()).iter().map(|writer| writer.slot.index).collect();
        excess.sort_unstable();
        excess
    }

    #[test]
    fn the_oldest_data_writers_of_the_topic_with_the_most_go_first() {
        let (small, large) = (Some(4096), Some(2 << 20));
        assert_eq!(excess(&[(1, 7, small), (2, 7, small), (3, 7, small)]), []);
        assert_eq!(excess(&[(1, 7, small), (2, 7, small), (3, 7, small), (4, 7, small)]), [0]);
        assert_eq!(excess(&[(1, 8, small), (2, 7, small), (3, 7, small), (4, 7, small)]), [1], "another topic");
        assert_eq!(excess(&[(1, 7, small), (1, 8, small), (2, 7, small), (2, 8, small)]), [], "an entry counts once");
        assert_eq!(excess(&[(1, 7, None); 7]), [0, 1], "a live context keeps only slots");
        assert_eq!(excess(&[(1, 7, small), (2, 7, large), (3, 7, large)]), [1], "one may exceed the bytes");
        assert_eq!(excess(&[(1, 7, Some(200_000)), (2, 8, large)]), [], "and leaves the smaller ones");
        assert_eq!(excess(&[(1, 7, Some(200_000)), (2, 7, Some(200_000)), (3, 8, large)]), [], "also older ones");
    }

    #[test]
    fn the_budget_leaves_most_of_any_file_system_and_of_the_registry() {
        let of = |mib: u64| Budget::of(mib << 20);
        assert_eq!([1, 64, 640, 1 << 20].map(|mib| of(mib).contexts), [16, 102, 1024, 1024]);
        assert_eq!((of(64).slots, of(64).bytes), (408, 16 << 20));
    }
}
