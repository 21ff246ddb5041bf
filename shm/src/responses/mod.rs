//! A table of rings, each under a 16-byte ID. A service has one response ring for each client, and a client searches
//! the table for its own ID, which is unique in the domain. A publisher with keys uses the same table as its key table,
//! with a ring for each key, and the key as the ID. The comments here speak of services and clients for both uses.
//!
//! The table is in the service's memory. An entry has 64 bytes, `{ID: 2 words | head | ring descriptor | in use |
//! 0 0 0}`. A descriptor in the service's hot cell locates the table. It has the format of a ring's descriptor, with
//! entries for slots. To grow, the table is replaced with a larger copy, in which each entry keeps its index.
//!
//! With a ring for each client, a response neither wakes other processes nor overwrites other clients' responses.
//!
//! Only the service writes the table. If it dies between any two stores, a client sees an entry that is not in use, or
//! a head from before the response. In the names of the crash points, `named` means published to clients.

use crate::arena::{AllocError, Block};
use crate::crash_point;
use crate::ring::{BlockAllocator, RingDesc, Segments, clamp_head};
use crate::sync::{AtomicU64, Ordering, fence};

const ENTRY_BYTES: usize = 64;
const ENTRY_WORDS: usize = ENTRY_BYTES / 8;
const HEAD: usize = 2;
const RING: usize = 3;
const IN_USE: usize = 4;
/// How often a client retries because the table was replaced. No table is replaced that often, because each replacement
/// doubles the table.
const MAX_RETRIES: usize = 32;
/// The most entries that a client searches. A larger table is a sign of a broken peer.
const MAX_ENTRIES: u64 = 1 << 16;

/// The memory orders of the table. They are in a trait so that a loom model can override one of them with a weaker one,
/// to show that it is needed.
trait Strength {
    // ORDERING(responses.entry): Release. A client that finds its own ID in an entry sees the head that belongs to that
    // ID, even if the entry is still marked in use from the previous client. The ID is also stored before the entry is
    // marked in use. Pairs with `find_entry`.
    const PUBLISH_ENTRY: Ordering = Ordering::Release;

    // ORDERING(responses.table): Release: the copied entries are stored before the table's location is. Pairs with
    // `find_entry`.
    const PUBLISH_TABLE: Ordering = Ordering::Release;

    /// The fence between storing the location of a new table and reusing the old table's memory.
    /// ORDERING(responses.table): pairs with `READ_ENTRY`: a client that read a word written after this sees the new
    /// table's location.
    fn fence_before_reuse() {
        fence(Ordering::Release);
    }

    // ORDERING(responses.table): Acquire; pairs with `fence_before_reuse`: a client that read reused memory of an old
    // table sees that it was replaced.
    // ORDERING(responses.entry): Acquire: a client that sees an entry in use sees its ID, and one that sees the ID
    // sees its head. Pairs with ResponseTable::assign.
    // ORDERING(ring.head): Acquire: a client that sees the head sees the responses. Pairs with ResponseTable::commit.
    const READ_ENTRY: Ordering = Ordering::Acquire;
}

/// The orders at full strength, which all code but those models uses.
struct Full;
impl Strength for Full {}

/// The service's own handle to its table of response rings.
#[derive(Debug)]
pub struct ResponseTable {
    block: Block,
    log2_capacity: u32,
    generation: u64,
    used: usize,
}

impl ResponseTable {
    /// Creates a table of twice the size of `old` with the same entries, or with four entries if there is no `old`.
    /// Stores the new table's location in `desc_word`. The caller may free the old table later.
    ///
    /// # Errors
    /// There is no memory. Nothing has changed.
    pub fn create_or_grow(
        arena: &mut impl BlockAllocator,
        desc_word: &AtomicU64,
        old: Option<&ResponseTable>,
    ) -> Result<ResponseTable, AllocError> {
        ResponseTable::create_or_grow_with::<Full>(arena, desc_word, old)
    }

    fn create_or_grow_with<S: Strength>(
        arena: &mut impl BlockAllocator,
        desc_word: &AtomicU64,
        old: Option<&ResponseTable>,
    ) -> Result<ResponseTable, AllocError> {
        let larger = ResponseTable::alloc_doubled(arena, old)?;
        crash_point!("responses.table_copied");
        if let Some(desc) = larger.descriptor() {
            desc_word.store(desc.word(), S::PUBLISH_TABLE);
        }
        crash_point!("responses.table_named");
        S::fence_before_reuse();
        Ok(larger)
    }

    /// The block that holds the table, so that the caller can free it.
    pub fn block(&self) -> Block {
        self.block
    }

    /// The index of an entry that was never used. `None` if the table is full: the caller must replace it.
    pub fn next_index(&mut self) -> Option<usize> {
        let index = (self.used < 1 << self.log2_capacity).then_some(self.used)?;
        self.used += 1;
        Some(index)
    }

    /// Gives a free entry to a client.
    pub fn assign(&self, arena: &impl BlockAllocator, index: usize, client: [u8; 16]) {
        self.assign_with::<Full>(arena, index, client);
    }

    fn assign_with<S: Strength>(&self, arena: &impl BlockAllocator, index: usize, client: [u8; 16]) {
        let entry = self.entry(arena, index);
        let (low, high) = words_of(client);
        entry[HEAD].store(0, Ordering::Relaxed);
        entry[RING].store(0, Ordering::Relaxed);
        entry[0].store(low, S::PUBLISH_ENTRY);
        entry[1].store(high, S::PUBLISH_ENTRY);
        crash_point!("responses.entry_filled");
        entry[IN_USE].store(1, S::PUBLISH_ENTRY);
        crash_point!("responses.entry_named");
    }

    /// Gives an entry another ID, and leaves its ring as it is. The caller has retired all samples of that ring.
    pub fn change_id(&self, arena: &impl BlockAllocator, index: usize, id: [u8; 16]) {
        self.change_id_with::<Full>(arena, index, id);
    }

    fn change_id_with<S: Strength>(&self, arena: &impl BlockAllocator, index: usize, id: [u8; 16]) {
        let entry = self.entry(arena, index);
        let (low, high) = words_of(id);
        // ORDERING(responses.entry): Release: a reader that sees the new ID sees that the samples of the old ID are
        // retired. Pairs with `Entry::id`.
        entry[0].store(low, S::PUBLISH_ENTRY);
        entry[1].store(high, S::PUBLISH_ENTRY);
    }

    /// Frees a client's entry.
    pub fn release(&self, arena: &impl BlockAllocator, index: usize) {
        self.entry(arena, index)[IN_USE].store(0, Ordering::Release);
    }

    /// Calls `commit` to publish a response in a client's ring. `commit` gets the head and the descriptor of that ring.
    ///
    /// The head and the descriptor are in the arena that `commit` borrows mutably. So `commit` gets copies, and this
    /// function then stores them in the order that a commit needs.
    pub fn commit<M: BlockAllocator, R>(
        &self,
        arena: &mut M,
        index: usize,
        commit: impl FnOnce(&mut M, &AtomicU64, &AtomicU64) -> R,
    ) -> R {
        let entry = self.entry(arena, index);
        let [head, ring] = [HEAD, RING].map(|word| AtomicU64::new(entry[word].load(Ordering::Relaxed)));
        let committed = commit(arena, &head, &ring);
        let entry = self.entry(arena, index);
        entry[RING].store(ring.load(Ordering::Relaxed), Ordering::Release);
        crash_point!("responses.ring_named");
        // ORDERING(ring.head): Release: the committed slot comes before the head. Pairs with `find_head`.
        entry[HEAD].store(head.load(Ordering::Relaxed), Ordering::Release);
        crash_point!("responses.head_moved");
        committed
    }

    fn alloc_doubled(
        arena: &mut impl BlockAllocator,
        old: Option<&ResponseTable>,
    ) -> Result<ResponseTable, AllocError> {
        let log2_capacity = old.map_or(2, |old| old.log2_capacity + 1);
        let block = arena.alloc(ENTRY_BYTES << log2_capacity)?;
        let table = ResponseTable {
            block,
            log2_capacity,
            generation: old.map_or(0, |old| old.generation + 1),
            used: old.map_or(0, |old| old.used),
        };
        let copied: Vec<u64> = old
            .map(|old| arena.words(old.block).iter().map(|word| word.load(Ordering::Relaxed)).collect())
            .unwrap_or_default();
        for (index, word) in arena.words(block).iter().enumerate() {
            word.store(copied.get(index).copied().unwrap_or(0), Ordering::Relaxed);
        }
        Ok(table)
    }

    fn descriptor(&self) -> Option<RingDesc> {
        let Block { segment, offset, .. } = self.block;
        RingDesc::pack(segment, offset, self.log2_capacity, ENTRY_BYTES, self.generation)
    }

    fn entry<'a>(&self, arena: &'a impl BlockAllocator, index: usize) -> &'a [AtomicU64] {
        &arena.words(self.block)[index * ENTRY_WORDS..(index + 1) * ENTRY_WORDS]
    }
}

fn words_of(id: [u8; 16]) -> (u64, u64) {
    let whole = u128::from_le_bytes(id);
    (whole as u64, (whole >> 64) as u64)
}

/// A client's entry in a service's table.
pub struct Entry<'a> {
    words: &'a [AtomicU64],
    /// The table's descriptor when the entry was found.
    table: u64,
}

impl Entry<'_> {
    /// The descriptor word of the client's ring.
    pub fn ring(&self) -> &AtomicU64 {
        &self.words[RING]
    }

    /// The number of the ring's last sample.
    pub fn head(&self) -> u64 {
        clamp_head(self.words[HEAD].load(Full::READ_ENTRY))
    }

    /// The entry's ID. It is a mixture of two IDs during [`ResponseTable::change_id`].
    pub fn id(&self) -> [u8; 16] {
        let [low, high] = [0, 1].map(|word| u128::from(self.words[word].load(Full::READ_ENTRY)));
        (high << 64 | low).to_le_bytes()
    }

    /// Whether the table has not been replaced since this entry was found, so that what was read through the entry is
    /// valid. `desc_word` is the word that locates the service's table.
    pub fn is_current(&self, desc_word: &AtomicU64) -> bool {
        // ORDERING(responses.table): a client that has read reused memory of an old table also sees the new table's
        // location.
        fence(Ordering::Acquire);
        desc_word.load(Ordering::Relaxed) == self.table
    }
}

/// A peer's table, as its descriptor located it at one moment.
pub struct TableView<'a> {
    words: &'a [AtomicU64],
    table: u64,
}

impl<'a> TableView<'a> {
    /// `None`: there is no valid table, or it has just been replaced. Checks every size, because a peer wrote the
    /// table.
    #[inline(always)]
    pub fn open(segments: &'a (impl Segments + ?Sized), desc_word: &AtomicU64) -> Option<Self> {
        // ORDERING(responses.table): Acquire: a new table's entries come before its location in `desc_word`. Pairs with
        // ResponseTable::create_or_grow.
        let table = desc_word.load(Ordering::Acquire);
        let desc = RingDesc::checked(table)?;
        if desc.stride() != ENTRY_BYTES || desc.capacity() > MAX_ENTRIES {
            return None;
        }
        let entries = usize::try_from(desc.capacity()).ok()?;
        Some(Self { words: segments.words(desc.segment(), desc.offset(), entries * ENTRY_WORDS)?, table })
    }

    /// The number of entries, used or not.
    pub fn capacity(&self) -> usize {
        self.words.len() / ENTRY_WORDS
    }

    /// One entry, used or not.
    pub fn entry(&self, index: usize) -> Option<Entry<'a>> {
        Some(Entry { words: self.words.get(index * ENTRY_WORDS..(index + 1) * ENTRY_WORDS)?, table: self.table })
    }

    /// Works like [`Entry::is_current`].
    pub fn is_current(&self, desc_word: &AtomicU64) -> bool {
        Entry { words: &[], table: self.table }.is_current(desc_word)
    }
}

/// Finds the entry of `client` in the table that `desc_word` locates, and loads the head of the client's ring. `hint`
/// is the index at which the entry was found last time.
///
/// The search is repeated if the table was replaced meanwhile. An old table may be gone or overwritten, so it cannot
/// show whether the client has an entry.
#[inline(always)]
pub fn find_head<'a>(
    segments: &'a (impl Segments + ?Sized),
    desc_word: &AtomicU64,
    client: [u8; 16],
    hint: &mut usize,
) -> Option<(Entry<'a>, u64)> {
    find_head_with::<Full>(segments, desc_word, client, hint)
}

#[inline(always)]
fn find_head_with<'a, S: Strength>(
    segments: &'a (impl Segments + ?Sized),
    desc_word: &AtomicU64,
    client: [u8; 16],
    hint: &mut usize,
) -> Option<(Entry<'a>, u64)> {
    for _ in 0..MAX_RETRIES {
        let table = desc_word.load(Ordering::Relaxed);
        let found = find_entry::<S>(segments, desc_word, client, hint)
            .map(|entry| (entry.words[HEAD].load(S::READ_ENTRY), entry));
        if desc_word.load(Ordering::Relaxed) == table {
            return found.map(|(head, entry)| (entry, clamp_head(head)));
        }
    }
    None
}

#[inline(always)]
fn find_entry<'a, S: Strength>(
    segments: &'a (impl Segments + ?Sized),
    desc_word: &AtomicU64,
    client: [u8; 16],
    hint: &mut usize,
) -> Option<Entry<'a>> {
    let view = TableView::open(segments, desc_word)?;
    let wanted = words_of(client);
    let is_own = |Entry { words, .. }: &Entry<'_>| {
        words[IN_USE].load(S::READ_ENTRY) == 1 && (words[0].load(S::READ_ENTRY), words[1].load(S::READ_ENTRY)) == wanted
    };
    view.entry(*hint).filter(is_own).or_else(|| {
        *hint = (0..view.capacity()).find(|index| view.entry(*index).filter(is_own).is_some())?;
        view.entry(*hint)
    })
}

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;
