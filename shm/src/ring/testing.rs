//! What the tests and models of the ring share: a segment with a simple allocator, a peer's view of it, a ring, and the
//! hazard words in which a reader announces the chunks (long bodies) that it reads.

use super::desc::ChunkRef;
use super::slot::SlotMeta;
use super::{BlockAllocator, InlineBuf, Payload, ReadError, Segments, Writer, read};
use crate::arena::{AllocError, Block};
use crate::hazard::{HazardTable, scan, scan_with};
use crate::segment::{DomainDir, Segment, View};
use crate::sync::{AtomicU64, Ordering, Witness};
use std::sync::Arc;

/// The number of the only segment. Not 0, so that code which forgets the number fails.
pub(super) const SEGMENT: u16 = 3;
/// The context index of the ring's owner.
pub(super) const OWNER: u16 = 7;
const LINE: usize = 64;

/// An allocator over one segment that takes the first place that fits. So freed memory is used again at once.
pub(super) struct Pool {
    pub segment: Arc<Segment>,
    used: Vec<bool>,
    /// How many more allocations succeed.
    pub grants: usize,
    /// Whether to overwrite the seventh word of each freed line, as its next user would. The body of a slot starts
    /// there.
    pub scribble: bool,
    /// Represents the freed memory in loom models, which report an unordered access to it.
    pub freed: Arc<Witness>,
}

impl Pool {
    pub(super) fn new(segment: Arc<Segment>) -> Pool {
        let lines = segment.len() / LINE;
        Pool { segment, used: vec![false; lines], grants: usize::MAX, scribble: false, freed: Arc::default() }
    }

    pub(super) fn in_use(&self) -> usize {
        self.used.iter().filter(|&&used| used).count() * LINE
    }

    /// Writes a body into a chunk, word by word.
    pub(super) fn write(&self, block: Block, body: &[u8]) {
        for (word, bytes) in self.words(block).iter().zip(body.chunks(8)) {
            let mut eight = [0; 8];
            eight[..bytes.len()].copy_from_slice(bytes);
            word.store(u64::from_ne_bytes(eight), Ordering::Relaxed);
        }
    }
}

fn range(block: Block) -> std::ops::Range<usize> {
    let start = block.offset as usize / LINE;
    start..start + (block.len as usize).div_ceil(LINE)
}

impl BlockAllocator for Pool {
    fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        let lines = len.div_ceil(LINE);
        let fits = |start: &usize| self.used[*start..*start + lines].iter().all(|used| !used);
        let start = (0..(self.used.len() + 1).saturating_sub(lines)).find(fits);
        let (Some(start), true) = (start, self.grants > 0) else {
            return Err(AllocError::TooLarge { asked: len as u64, most: 0 });
        };
        self.grants -= 1;
        let block = Block { segment: SEGMENT, offset: (start * LINE) as u64, len: len as u64 };
        self.used[range(block)].fill(true);
        Ok(block)
    }

    fn free(&mut self, block: Block) {
        assert!(self.used[range(block)].iter().all(|&used| used), "freed twice: {block:?}");
        self.used[range(block)].fill(false);
        self.freed.write();
        let scribbled = self.words(block).iter().skip(6).step_by(LINE / 8).filter(|_| self.scribble);
        for word in scribbled {
            word.store(u64::MAX, Ordering::Relaxed);
        }
    }

    fn words(&self, block: Block) -> &[AtomicU64] {
        self.segment.words(block.offset as usize, (block.len as usize).div_ceil(8)).expect("a block of this pool")
    }

    fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        (number == SEGMENT).then_some(&self.segment)
    }
}

/// The memory of the ring as a reader sees it: the owner's heap, or a read-only mapping of the owner's file.
pub(super) enum Peer {
    Heap(Arc<Segment>),
    Mapped(View),
}

impl Segments for Peer {
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]> {
        let offset = (segment == SEGMENT).then_some(offset as usize)?;
        match self {
            Peer::Heap(heap) => heap.words(offset, n),
            Peer::Mapped(view) => view.words(offset, n),
        }
    }

    fn bytes(&self, segment: u16, offset: u64, len: usize) -> Option<Payload<'_>> {
        let offset = (segment == SEGMENT).then_some(offset as usize)?;
        match self {
            Peer::Heap(heap) => Payload::in_segment(heap, offset, len),
            Peer::Mapped(view) => Payload::in_view(view, offset, len),
        }
    }
}

/// The words that are in the registry: head and descriptor of the ring, and the hazards of readers.
pub(super) struct Cell {
    pub head: AtomicU64,
    pub desc: AtomicU64,
    /// The hazard words of the reader under test.
    pub table: Vec<AtomicU64>,
    /// The hazard words that [`Bench::read`] uses, as if it ran in another context.
    other_table: Vec<AtomicU64>,
}

impl Cell {
    pub(super) fn new(hazards: usize) -> Cell {
        let words = |n| (0..n).map(|_| AtomicU64::new(0)).collect();
        Cell { head: AtomicU64::new(0), desc: AtomicU64::new(0), table: words(hazards + 1), other_table: words(2) }
    }

    /// Whether a reader announces a chunk. `cleared` is the order of the loads.
    pub(super) fn held(&self, id: u64, cleared: Ordering) -> bool {
        scan_with(&self.table, id, cleared) || scan(&self.other_table, id)
    }
}

/// A writer, and everything that it needs.
pub(super) struct Bench<S = super::Full> {
    pub pool: Pool,
    pub peer: Peer,
    pub cell: Arc<Cell>,
    pub writer: Writer<S>,
    pub cleared: Ordering,
}

impl<S: super::Strength> Bench<S> {
    pub(super) fn on_heap(len: usize, stride: usize, window: u32) -> Bench<S> {
        let segment = Arc::new(Segment::heap(len));
        Bench::with(segment.clone(), Peer::Heap(segment), stride, window)
    }

    fn with(segment: Arc<Segment>, peer: Peer, stride: usize, window: u32) -> Bench<S> {
        let writer = Writer::with_strength(OWNER, stride, window);
        Bench { pool: Pool::new(segment), peer, cell: Arc::new(Cell::new(63)), writer, cleared: Ordering::Acquire }
    }

    pub(super) fn on_file(dir: &DomainDir, len: usize, stride: usize, window: u32) -> Bench<S> {
        let segment = Segment::create(dir, "ring", len).expect("a segment");
        let view = View::open(dir, "ring").expect("a view");
        dir.unlink("ring").expect("unlink");
        Bench::with(Arc::new(segment), Peer::Mapped(view), stride, window)
    }

    /// Publishes `body(seed, size)`.
    pub(super) fn publish(&mut self, seed: u64, size: usize) -> Result<u64, AllocError> {
        let body = body(seed, size);
        let reservation = self.writer.reserve(&mut self.pool, size)?;
        if let Some(block) = reservation.block() {
            self.pool.write(block, &body);
        }
        let meta =
            SlotMeta { sent_at: seed << 32, source_timestamp: seed as i64, related: !seed, encapsulation: seed as u32 };
        let (cell, pool, cleared) = (self.cell.clone(), &mut self.pool, self.cleared);
        let held = &mut |id| cell.held(id, cleared);
        self.writer.commit(pool, reservation, meta, &body, &self.cell.head, &self.cell.desc, held)
    }

    /// Reads a sample with a hazard of its own.
    pub(super) fn read(&self, seq: u64) -> Result<(SlotMeta, Vec<u8>), ReadError> {
        let hazards = HazardTable::new(&self.cell.other_table);
        let hazard = hazards.acquire().expect("a hazard");
        read(&self.peer, &self.cell.desc, OWNER, seq, &hazard, &mut InlineBuf::new(), |meta, at| (meta, at.to_vec()))
    }

    pub(super) fn reclaim(&mut self) {
        let (cell, cleared) = (self.cell.clone(), self.cleared);
        self.writer.reclaim(&mut self.pool, &mut |id| cell.held(id, cleared));
    }

    pub(super) fn close(&mut self) -> bool {
        let (cell, cleared) = (self.cell.clone(), self.cleared);
        self.writer.close(&mut self.pool, &cell.desc, &mut |id| cell.held(id, cleared))
    }
}

/// A body whose every byte depends on the seed. So a mix of two bodies, or a part of one, does not go unnoticed.
pub(super) fn body(seed: u64, size: usize) -> Vec<u8> {
    let word = |index: u64| (seed ^ index << 40).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29).to_ne_bytes();
    (0..size.div_ceil(8) as u64).flat_map(word).take(size).collect()
}

/// Runs a test on heap memory and on a mapped file.
pub(super) fn on_both(len: usize, stride: usize, window: u32, test: impl Fn(Bench)) {
    test(Bench::on_heap(len, stride, window));
    let root = shoal_test_support::TempDir::on_disk();
    test(Bench::on_file(&crate::testing::domain(&root), len, stride, window));
}

/// The hazard id of a chunk.
pub(super) fn id_of(block: Block) -> u64 {
    ChunkRef::pack(block.segment, block.offset).expect("a line").id(OWNER)
}
