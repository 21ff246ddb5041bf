//! The writing side of a [key table](crate::domain::extensions::keys). The table has an *entry* for each key, with a
//! small ring that holds copies of the key's newest samples. One special entry holds the count of dropped samples.
//!
//! A sample is copied into the table after it is published, so a failure here never undoes a publish. The table stays
//! within the publisher's [share](shares::share) of shared memory and within [`MAX_KEYS`]. Beyond that the oldest
//! samples are dropped, and the [`Drops`] show that to readers.
//!
//! An entry keeps its ring when it is reused for another key. That way a publisher in a steady state allocates no more
//! shared memory, and the numbers in an entry's ring never repeat.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use shoal_message::{Key, KeyFields};
use shoal_registry::{Rank, Registry, SlotId};
use shoal_shm::arena::{AllocError, Block, Cache};
use shoal_shm::offer::{LARGE, Route};
use shoal_shm::responses::ResponseTable;
use shoal_shm::ring::{HEADER, SlotMeta, Writer};
use shoal_shm::segment::Space;
use shoal_shm::sync::AtomicU64;

use crate::domain::context::Context;
use crate::domain::extensions::keys::{DROPS_ENTRY, Drops, MAX_KEYS};
use crate::domain::memory::shares;
use crate::values::messages::Encapsulation;
use crate::writing::quota::{Growth, Quota};

/// The bytes before the body of a copy, which hold its sequence number.
const PREFIX: usize = size_of::<u64>();

/// What the table borrows from its data writer for one call.
pub(crate) struct TableMemory<'a> {
    pub(crate) context: &'a Context,
    pub(crate) registry: &'a Registry,
    pub(crate) slot: SlotId,
    /// The data writer's memory, which also has its ring.
    pub(crate) cache: &'a mut Cache,
    /// Returns whether a reader is reading a chunk.
    pub(crate) is_held: &'a mut dyn FnMut(u64) -> bool,
}

impl<'a> TableMemory<'a> {
    /// The word in the registry that locates the table.
    fn location(&self) -> Result<&'a AtomicU64, AllocError> {
        self.registry.graph().key_table(self.slot).ok_or(AllocError::Unmapped)
    }
}

/// How many samples of each key are wanted.
#[derive(Clone, Copy)]
pub(crate) struct Depths {
    /// By late joiners.
    pub(crate) history: u32,
    /// By the deepest reader that has unread samples.
    pub(crate) readers: u32,
}

struct Entry {
    /// `None`: the entry is free, or is the special entry for [`Drops`].
    key: Option<Key>,
    ring: Writer,
    /// The sequence numbers of the samples in `ring`, oldest first.
    samples: VecDeque<u64>,
    /// The entry is listed in [`KeyTable::unread`].
    is_unread: bool,
}

impl Entry {
    fn bytes(&self) -> u64 {
        self.ring.region_bytes() + self.ring.kept_bytes()
    }
}

pub(crate) struct KeyTable {
    fields: Arc<KeyFields>,
    table: ResponseTable,
    stride: usize,
    entries: Vec<Entry>,
    by_key: HashMap<Key, usize>,
    /// The entry of each sample in the table, by its sequence number.
    by_sequence: BTreeMap<u64, usize>,
    free: Vec<usize>,
    /// The entries that have received samples since the last time that all readers had read everything.
    unread: Vec<usize>,
    drops: Drops,
    /// The bytes of all rings with their chunks, and of the chunks alone.
    bytes: u64,
    chunk_bytes: u64,
    quota: Quota,
    /// The sample that is being sent: first with its encapsulation header, and then with its sequence number.
    copy: Vec<u8>,
}

impl KeyTable {
    /// Creates an empty table, and stores its location in the registry. `inline_capacity` is the longest
    /// body that fits into a slot of the publisher's ring.
    pub(crate) fn new(
        fields: Arc<KeyFields>,
        inline_capacity: usize,
        memory: &mut TableMemory<'_>,
    ) -> Result<Self, AllocError> {
        let mut ring = Writer::new(memory.registry.context_index(), HEADER, 1);
        let mut table = ResponseTable::create_or_grow(memory.cache, memory.location()?, None)?;
        table.next_index();
        table.assign(memory.cache, DROPS_ENTRY, [0; 16]);
        // Allocate the ring for the count of drops now, because drops happen when no memory is left.
        table.commit(memory.cache, DROPS_ENTRY, |cache, _, descriptor| ring.make_room(cache, descriptor))?;
        Ok(Self {
            fields,
            table,
            stride: HEADER + inline_capacity,
            entries: vec![Entry { key: None, ring, samples: VecDeque::new(), is_unread: false }],
            by_key: HashMap::new(),
            by_sequence: BTreeMap::new(),
            free: Vec::new(),
            unread: Vec::new(),
            drops: Drops::default(),
            bytes: 0,
            chunk_bytes: 0,
            quota: Quota::default(),
            copy: Vec::new(),
        })
    }

    /// Copies the sample that is about to be published.
    pub(crate) fn prepare(&mut self, encapsulation: Encapsulation, body: &[u8]) {
        self.copy.clear();
        self.copy.resize(PREFIX - encapsulation.len(), 0);
        self.copy.extend(encapsulation);
        self.copy.extend_from_slice(body);
    }

    /// All readers have read everything, so only the `history` newest samples of each key have to stay.
    pub(crate) fn keep_only_history(&mut self, history: u32, memory: &mut TableMemory<'_>) {
        while let Some(index) = self.unread.pop() {
            self.entries[index].is_unread = false;
            self.trim(index, history as usize, memory);
            self.free_if_empty(index, memory);
        }
    }

    /// Stores the [prepared](Self::prepare) sample, which was published with this number, and trims its key's samples.
    pub(crate) fn store(&mut self, sequence: u64, meta: SlotMeta, depths: Depths, memory: &mut TableMemory<'_>) {
        let key = self.fields.key(&self.copy[PREFIX - size_of::<Encapsulation>()..]);
        self.copy[..PREFIX].copy_from_slice(&sequence.to_le_bytes());
        let Some(index) = self.entry_for(key, memory) else {
            self.count_drop(sequence, memory);
            return;
        };
        self.trim(index, depths.readers.max(depths.history).max(1) as usize - 1, memory);
        self.make_room(index, depths.history, memory);
        if self.write(index, meta, memory).is_err() {
            self.count_drop(sequence, memory);
            self.free_if_empty(index, memory);
            return;
        }
        let entry = &mut self.entries[index];
        entry.samples.push_back(sequence);
        self.by_sequence.insert(sequence, index);
        if !entry.is_unread {
            entry.is_unread = true;
            self.unread.push(index);
        }
    }

    /// Lets other processes evict the newest copy once no reader needs the table. Call this after marking the readers.
    pub(crate) fn offer_newest(&mut self, cache: &Cache, publisher: SlotId) {
        if let Some((_, &index)) = self.by_sequence.last_key_value() {
            let route = Route { sender: publisher.word(), addressee: publisher.word() };
            // No chunk is exempt, because the table's copies are never on loan.
            self.entries[index].ring.offer(cache, route, |_| false);
        }
    }

    /// The rings and the table, for a data writer that is closed.
    pub(crate) fn into_memory(self) -> (Vec<Writer>, Block) {
        (self.entries.into_iter().map(|entry| entry.ring).collect(), self.table.block())
    }

    /// The entry of a key. A new key gets a free or new entry, or else that of the key with the oldest samples.
    fn entry_for(&mut self, key: Key, memory: &mut TableMemory<'_>) -> Option<usize> {
        if let Some(index) = self.by_key.get(&key) {
            return Some(*index);
        }
        if self.free.is_empty() {
            self.add_entry(memory);
        }
        while self.free.is_empty() && self.drop_oldest(None, memory) {}
        let index = self.free.pop()?;
        self.table.change_id(memory.cache, index, key.0);
        self.entries[index].key = Some(key);
        self.by_key.insert(key, index);
        Some(index)
    }

    /// Adds a free entry, if there is room for it.
    fn add_entry(&mut self, memory: &mut TableMemory<'_>) {
        let ring = Writer::new(memory.registry.context_index(), self.stride, u32::MAX);
        let is_first = self.by_key.is_empty();
        if self.by_key.len() >= MAX_KEYS || !(is_first || self.affords(ring.growth(), memory)) {
            return;
        }
        if self.table.next_index().is_none() {
            let larger =
                memory.location().and_then(|word| ResponseTable::create_or_grow(memory.cache, word, Some(&self.table)));
            let Ok(larger) = larger else { return };
            memory.cache.free_later(std::mem::replace(&mut self.table, larger).block());
            self.table.next_index();
        }
        self.free.push(self.entries.len());
        self.entries.push(Entry { key: None, ring, samples: VecDeque::new(), is_unread: false });
    }

    /// Drops old samples until the next sample of an entry fits into the share. The sample is stored in any case. The
    /// entry's own samples beyond `history` go first, so that a frequent key does not displace the rare ones.
    fn make_room(&mut self, index: usize, history: u32, memory: &mut TableMemory<'_>) {
        let ring = &self.entries[index].ring;
        let chunk = if self.copy.len() > ring.inline_capacity() { self.copy.len() as u64 } else { 0 };
        // Samples beyond the history are only for slow readers. They must leave a 25 % margin for new keys.
        while history > 0 && self.entries[index].samples.len() >= history as usize {
            let more = self.entries[index].ring.growth() + chunk;
            if more == 0 || self.affords(more + self.bytes / 4, memory) {
                break;
            }
            self.drop_oldest_of(index, memory);
        }
        let growth = self.entries[index].ring.growth();
        if growth > 0 && !self.affords(growth, memory) {
            self.drop_oldest_of(index, memory);
        }
        while chunk > 0 && self.chunk_bytes > 0 && !self.affords(chunk, memory) {
            if self.entries[index].samples.len() >= history.max(1) as usize {
                self.drop_oldest_of(index, memory);
            } else if !self.drop_oldest(Some(index), memory) {
                break;
            }
        }
    }

    /// Whether the table stays within its share if it grows by `more` bytes.
    fn affords(&mut self, more: u64, memory: &TableMemory<'_>) -> bool {
        let (owned, needed) = (self.bytes, self.bytes + self.table.block().len + more);
        let is_small = (self.copy.len() as u64) < LARGE;
        // The last quarter is left to the publisher's ring.
        let rule: fn(Space, u64) -> u64 = if is_small {
            |space, owned| shares::share_of_small(space, owned) / 4 * 3
        } else {
            |space, owned| shares::share(space, owned) / 4 * 3
        };
        // Once memory is scarce, the table also has to stay within the limit of memory that cannot be evicted.
        let ceiling = &|space| {
            let is_limited = if is_small { shares::is_tight(space) } else { shares::is_short(space) };
            let excess = if is_limited {
                memory.context.excess_of_pinned(shares::limit_of_pinned, space, owned, needed)
            } else {
                0
            };
            if excess > 0 {
                return needed - excess;
            }
            u64::MAX
        };
        let growth = Growth { owned, needed, rule, ceiling, at_risk: Some(Rank::Queued), ring_of: None };
        needed <= self.quota.share_for(memory.context, &growth)
    }

    fn write(&mut self, index: usize, meta: SlotMeta, memory: &mut TableMemory<'_>) -> Result<(), AllocError> {
        let entry = &mut self.entries[index];
        let (bytes, chunk_bytes) = (entry.bytes(), entry.ring.kept_bytes());
        let context = memory.context;
        let mut reclaimer = context.reclaimer_for(self.copy.len() as u64);
        let mut written = append(&self.table, index, &mut entry.ring, meta, &self.copy, memory);
        while matches!(written, Err(AllocError::NoSpace { .. })) && reclaimer.make_room() {
            written = append(&self.table, index, &mut entry.ring, meta, &self.copy, memory);
        }
        self.bytes += entry.bytes() - bytes;
        self.chunk_bytes += entry.ring.kept_bytes() - chunk_bytes;
        written
    }

    /// Retires all but the `newest` samples of an entry. No reader needs them, so they do not count as dropped.
    fn trim(&mut self, index: usize, newest: usize, memory: &mut TableMemory<'_>) {
        while self.entries[index].samples.len() > newest {
            self.retire_oldest(index, memory);
        }
    }

    /// Drops the oldest sample of the table, and returns whether there was one. The entry `in_use` keeps its key.
    fn drop_oldest(&mut self, in_use: Option<usize>, memory: &mut TableMemory<'_>) -> bool {
        let Some((_, &index)) = self.by_sequence.first_key_value() else { return false };
        self.drop_oldest_of(index, memory);
        if in_use != Some(index) {
            self.free_if_empty(index, memory);
        }
        true
    }

    fn drop_oldest_of(&mut self, index: usize, memory: &mut TableMemory<'_>) {
        if let Some(&sequence) = self.entries[index].samples.front() {
            self.count_drop(sequence, memory);
            self.retire_oldest(index, memory);
        }
    }

    fn retire_oldest(&mut self, index: usize, memory: &mut TableMemory<'_>) {
        let entry = &mut self.entries[index];
        let Some(sequence) = entry.samples.pop_front() else { return };
        self.by_sequence.remove(&sequence);
        let before = entry.ring.kept_bytes();
        entry.ring.retire_oldest(memory.cache, memory.is_held);
        let freed = before - entry.ring.kept_bytes();
        self.bytes -= freed;
        self.chunk_bytes -= freed;
    }

    fn free_if_empty(&mut self, index: usize, memory: &mut TableMemory<'_>) {
        let entry = &mut self.entries[index];
        if let Some(key) = entry.key.take_if(|_| entry.samples.is_empty()) {
            entry.ring.reclaim(memory.cache, memory.is_held);
            self.by_key.remove(&key);
            self.free.push(index);
        }
    }

    /// Records a drop. The caller retires the sample afterwards, so a reader that misses the sample finds the record,
    /// also if this process dies in between.
    fn count_drop(&mut self, sequence: u64, memory: &mut TableMemory<'_>) {
        self.drops = Drops { count: self.drops.count + 1, newest: self.drops.newest.max(sequence) };
        // This needs no memory, so it cannot fail.
        let _ = append(&self.table, DROPS_ENTRY, &mut self.entries[DROPS_ENTRY].ring, self.drops.meta(), &[], memory);
        if let Some(state) = memory.registry.graph().writer(memory.slot.index) {
            state.count_drop();
        }
        if self.drops.count == 1 {
            let topic = memory.registry.graph().detail(memory.slot).map(|detail| detail.name).unwrap_or_default();
            log::warn!(
                "{topic}: the publisher drops the messages of its oldest keys, and subscriptions that miss them count \
                 them as lost. It has {} keys in {} bytes; the limits are {MAX_KEYS} keys and its share of the \
                 shared memory. Use fewer keys, or {}",
                self.by_key.len(),
                self.bytes,
                memory.registry.dir().advice_to_enlarge()
            );
        }
    }
}

/// Appends a sample to the ring of an entry.
fn append(
    table: &ResponseTable,
    index: usize,
    ring: &mut Writer,
    meta: SlotMeta,
    body: &[u8],
    memory: &mut TableMemory<'_>,
) -> Result<(), AllocError> {
    let mut reserved = ring.reserve(memory.cache, body.len())?;
    if let Some(mut chunk) = reserved.body(memory.cache) {
        chunk.copy_from_slice(body);
    }
    let is_held = &mut *memory.is_held;
    let committed = table.commit(memory.cache, index, |cache, head, descriptor| {
        ring.commit(cache, reserved, meta, body, head, descriptor, is_held)
    });
    committed.map(drop)
}
