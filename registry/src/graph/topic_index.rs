//! A context's private index of the directory, so that a search for a topic's endpoints does not read every slot.
//!
//! Topics are hashed into buckets. Each bucket has one generation for its data writers, and one for its data readers.
//! For each generation counter, the index has a list of the slots that it covers, and the counter's value when the list
//! was made.
//!
//! # Why no search misses an endpoint
//! 1. An endpoint first makes its slot visible, and then increments its generation. Until then it
//!    neither reads its peers nor sends, so it does no harm if a search misses it. That includes an endpoint whose
//!    process was killed between the two steps, even after a reaper has announced it.
//! 2. A rebuild first loads all generations, and then reads the directory. So a list has each slot whose increment is
//!    part of the recorded value, unless that endpoint has left. A later increment makes the list stale.
//! 3. A search loads the generation, and rebuilds a stale index. So it finds each endpoint whose increment it can see.
//! 4. When this context increments a generation itself, it updates the list without a rebuild, but only if the list was
//!    valid just before that increment. Otherwise the increment of another context would be lost.
//!
//! A list may also have slots that are free by now, or that belong to another topic. The search reads each slot's word
//! again, and skips those.
//!
//! The index stores nothing in shared memory, so a killed process leaves nothing to repair. No thread waits for the
//! index, and it allocates only when it is created. A search that finds it locked scans the directory.
//!
//! The index takes 48 KiB, and 4 bytes for each node and endpoint: 304 KiB in a process that locks its memory.

use crate::layout::{GENERATIONS, MAX_SLOTS, Map, Word, generation_index};
use parking_lot::Mutex;
use shoal_shm::sync::{AtomicU64, Ordering};

/// The longest list that a search copies. For a longer one, a scan costs less than reading the slots that it finds.
pub(crate) const MAX_LIST: usize = 1024;

const _: () = assert!(MAX_SLOTS - 1 <= u16::MAX as usize);

/// The slots of each generation.
pub(crate) struct TopicIndex(Mutex<Lists>);

impl TopicIndex {
    pub(crate) fn new() -> TopicIndex {
        TopicIndex(Mutex::new(Lists::new(GENERATIONS, MAX_SLOTS)))
    }

    /// Copies the slots of one list into `buffer`, in ascending order. `None` if another thread uses the index, or if
    /// the list is too long.
    pub(crate) fn find<'b>(&self, map: &Map, list: usize, buffer: &'b mut [u16]) -> Option<&'b [u16]> {
        let mut lists = self.0.try_lock()?;
        lists.refresh::<Full>(map, list);
        let slots = lists.copy(list, buffer)?;
        slots.sort_unstable();
        Some(slots)
    }

    /// Records that this context has incremented the generation of a list from `before`, for a new slot if there is
    /// one.
    pub(crate) fn record_own_change(&self, list: usize, before: u64, new_slot: Option<u32>) {
        if let Some(mut lists) = self.0.try_lock() {
            lists.record_own_change::<Full>(list, before, new_slot);
        }
    }
}

/// The shared words from which the index is made. A loom model has them on the heap.
trait Directory {
    fn generations(&self) -> &[AtomicU64];
    fn blocks(&self) -> impl Iterator<Item = &[AtomicU64]>;
}

impl Directory for Map {
    fn generations(&self) -> &[AtomicU64] {
        Map::generations(self)
    }

    fn blocks(&self) -> impl Iterator<Item = &[AtomicU64]> {
        self.directory()
    }
}

/// The steps of the protocol. A loom model overrides one of them with a weaker one, to show that it is needed.
trait Strength {
    // ORDERING(registry.index): Acquire; pairs with `increment_generation`: the directory has each slot that this
    // generation counts.
    const GENERATION: Ordering = Ordering::Acquire;

    // ORDERING(registry.index): Acquire; pairs with the store that ends a slot. A search in another thread skips a slot
    // that is in no list without loading its word, but must still see what the slot's owner did before it left.
    const WORD: Ordering = Ordering::Acquire;

    fn rebuild(lists: &mut Lists, directory: &impl Directory) {
        // ORDERING(registry.index): the generations come first, so that a join during the pass makes its list stale.
        lists.load_generations(directory, Self::GENERATION);
        lists.link_slots(directory, Self::WORD);
    }

    fn was_valid(recorded: u64, before: u64) -> bool {
        recorded == before
    }
}

struct Full;
impl Strength for Full {}

/// Circular linked lists in one array. The first nodes are the heads, one for each list, and the nodes of the slots
/// follow. A head without slots, and a slot that is in no list, link to themselves. So swapping the
/// links of a head and of such a slot adds the slot to the list.
struct Lists {
    /// The generation at which each list was complete. At generation 0, no endpoint has joined.
    generations: Vec<u64>,
    next: Vec<u32>,
}

impl Lists {
    fn new(lists: usize, max_slots: usize) -> Lists {
        let mut next = Vec::with_capacity(lists + max_slots);
        next.extend(0..lists as u32);
        Lists { generations: vec![0; lists], next }
    }

    fn refresh<S: Strength>(&mut self, directory: &impl Directory, list: usize) {
        if directory.generations()[list].load(Ordering::Relaxed) != self.generations[list] {
            S::rebuild(self, directory);
        }
    }

    fn load_generations(&mut self, directory: &impl Directory, order: Ordering) {
        for (recorded, generation) in self.generations.iter_mut().zip(directory.generations()) {
            *recorded = generation.load(order);
        }
    }

    fn link_slots(&mut self, directory: &impl Directory, order: Ordering) {
        let lists = self.generations.len();
        self.next.clear();
        self.next.extend(0..lists as u32);
        for block in directory.blocks() {
            let first = self.next.len() as u32;
            self.next.extend(first..first + block.len() as u32);
            let (heads, slots) = self.next.split_at_mut(first as usize);
            for (link, cell) in slots.iter_mut().zip(block) {
                let word = Word(cell.load(order));
                let list = word.kind().and_then(|kind| generation_index(kind, word.topic()));
                if let Some(list) = list.filter(|_| word.is_readable()) {
                    std::mem::swap(&mut heads[list], link);
                }
            }
        }
    }

    fn unlink(&mut self, node: usize) {
        let mut previous = node;
        while self.next[previous] as usize != node {
            previous = self.next[previous] as usize;
        }
        self.next.swap(previous, node);
    }

    fn record_own_change<S: Strength>(&mut self, list: usize, before: u64, new_slot: Option<u32>) {
        if !S::was_valid(self.generations[list], before) {
            return;
        }
        self.generations[list] = before.wrapping_add(1);
        if let Some(slot) = new_slot {
            let node = self.generations.len() + slot as usize;
            self.next.extend(self.next.len() as u32..=node as u32);
            // The slot may already be linked: for its previous owner, or by a rebuild just before the increment.
            self.unlink(node);
            self.next.swap(list, node);
        }
    }

    /// `None` if the buffer is too short.
    fn copy<'b>(&self, list: usize, buffer: &'b mut [u16]) -> Option<&'b mut [u16]> {
        let mut count = 0;
        let mut node = self.next[list] as usize;
        while node != list {
            *buffer.get_mut(count)? = (node - self.generations.len()) as u16;
            count += 1;
            node = self.next[node] as usize;
        }
        Some(&mut buffer[..count])
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::graph::entity::Kind;
    use crate::layout::{SlotState, seqlock};
    use crate::matching::hash::TopicHash;
    use crate::wakeup::handshake::increment_generation;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, Mutex, thread};

    const MISSED: &str = "an endpoint has joined, and the search misses it";
    const UNSEEN: &str = "an endpoint is gone, and its last store is not seen";
    /// The list of the publishers of the first bucket.
    const LIST: usize = 0;
    const SLOTS: usize = 3;

    #[derive(Default)]
    struct Domain {
        generations: [AtomicU64; 1],
        directory: [AtomicU64; SLOTS],
    }

    impl Directory for Domain {
        fn generations(&self) -> &[AtomicU64] {
            &self.generations
        }

        fn blocks(&self) -> impl Iterator<Item = &[AtomicU64]> {
            std::iter::once(&self.directory[..])
        }
    }

    impl Domain {
        /// A domain whose first slot has joined, and an index that is stale.
        fn with_stale_index() -> (Arc<Domain>, Lists) {
            let domain = Arc::new(Domain::default());
            domain.join(0);
            (domain, Lists::new(1, SLOTS))
        }

        /// Returns the generation before the join.
        fn join(&self, slot: usize) -> u64 {
            seqlock::store(&self.directory[slot], Word::of(SlotState::Joining, Kind::Publisher, 0, TopicHash(0)));
            increment_generation(&self.generations[LIST])
        }

        fn search<S: Strength>(&self, lists: &mut Lists) -> Vec<u16> {
            lists.refresh::<S>(self, LIST);
            let mut slots = lists.copy(LIST, &mut [0; SLOTS]).expect("no slot is listed twice").to_vec();
            slots.sort_unstable();
            slots
        }
    }

    fn another_context_joins_during_a_rebuild<S: Strength + 'static>() {
        let (domain, mut lists) = Domain::with_stale_index();
        let theirs = domain.clone();
        let other = thread::spawn(move || theirs.join(1));
        assert!(domain.search::<S>(&mut lists).contains(&0), "{MISSED}");
        other.join().expect("the other context");
        assert_eq!(domain.search::<S>(&mut lists), [0, 1], "{MISSED}");
    }

    /// This context and another one join at once, while a second thread of this context searches.
    fn two_contexts_join<S: Strength + 'static>() {
        let (domain, lists) = Domain::with_stale_index();
        let lists = Arc::new(Mutex::new(lists));
        let theirs = domain.clone();
        let other = thread::spawn(move || theirs.join(1));
        let (ours, our_lists) = (domain.clone(), lists.clone());
        let searcher = thread::spawn(move || ours.search::<S>(&mut our_lists.lock()));
        let before = domain.join(2);
        lists.lock().record_own_change::<S>(LIST, before, Some(2));
        other.join().expect("the other context");
        searcher.join().expect("the second thread");
        assert_eq!(domain.search::<S>(&mut lists.lock()), [0, 1, 2], "{MISSED}");
    }

    /// An endpoint stores a word and leaves, while one thread of this context rebuilds the index and another one uses
    /// it.
    fn an_endpoint_leaves<S: Strength + 'static>() {
        let (domain, lists) = Domain::with_stale_index();
        let (lists, last_word) = (Arc::new(Mutex::new(lists)), Arc::new(AtomicU64::new(0)));
        let (theirs, their_word) = (domain.clone(), last_word.clone());
        let leaver = thread::spawn(move || {
            their_word.store(1, Ordering::Relaxed);
            seqlock::store(&theirs.directory[0], Word::free(1));
        });
        let (ours, our_lists) = (domain.clone(), lists.clone());
        let rebuilder = thread::spawn(move || ours.search::<S>(&mut our_lists.lock()));
        if domain.search::<S>(&mut lists.lock()).is_empty() {
            assert_eq!(last_word.load(Ordering::Relaxed), 1, "{UNSEEN}");
        }
        leaver.join().expect("the other context");
        rebuilder.join().expect("the second thread");
    }

    struct RelaxedWords;
    impl Strength for RelaxedWords {
        const WORD: Ordering = Ordering::Relaxed;
    }

    struct RelaxedGenerations;
    impl Strength for RelaxedGenerations {
        const GENERATION: Ordering = Ordering::Relaxed;
    }

    struct DirectoryFirst;
    impl Strength for DirectoryFirst {
        fn rebuild(lists: &mut Lists, directory: &impl Directory) {
            lists.link_slots(directory, Self::WORD);
            lists.load_generations(directory, Self::GENERATION);
        }
    }

    struct AlwaysValid;
    impl Strength for AlwaysValid {
        fn was_valid(_: u64, _: u64) -> bool {
            true
        }
    }

    model! {
        a_search_finds_every_endpoint_that_has_joined {
            edges: ["registry.index"],
            claim: "a search through the index finds every endpoint whose increment of the generation it can see",
            scenes: [another_context_joins_during_a_rebuild::<Full>, two_contexts_join::<Full>],
            twins: [
                "the Acquire of a generation": another_context_joins_during_a_rebuild::<RelaxedGenerations> => MISSED,
                "the generations before the slots": another_context_joins_during_a_rebuild::<DirectoryFirst> => MISSED,
                "the check before an own change": two_contexts_join::<AlwaysValid> => MISSED,
            ],
        }
    }

    model! {
        an_endpoint_that_a_search_leaves_out_has_left_with_all_its_stores {
            edges: ["registry.index"],
            claim: "a thread whose search leaves out an endpoint sees what that endpoint stored before it left",
            scenes: [an_endpoint_leaves::<Full>],
            twins: ["the Acquire of the directory words": an_endpoint_leaves::<RelaxedWords> => UNSEEN],
        }
    }
}
