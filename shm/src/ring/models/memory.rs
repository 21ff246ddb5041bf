//! Models of chunks (the memory of large samples): when their memory is used again, when it goes back to the file
//! system, and the segments in which they are.

use super::super::grow::FIRST_LOG2;
use super::super::heads::newest;
use super::super::testing::{Bench, Cell, OWNER, body, id_of};
use super::super::{BlockAllocator, Full, Payload, ReadError, Segments, SlotMeta, Strength, Writer, retire_for_owner};
use super::{ModelReader, NOT_THERE, Unpublished, WeakAnnounced, WeakRetired};
use crate::arena::{AllocError, Arena, Block};
use crate::model;
use crate::segment::Segment;
use crate::sync::{AtomicU64, Ordering, Witness, thread};
use std::sync::{Arc, OnceLock};

/// A writer retires a sample (marks it as no longer readable) while a reader reads its chunk. The allocator overwrites
/// the chunk as soon as it is freed.
fn payload_reuse<W: Strength + Send + 'static, R: Strength>(cleared: Ordering) {
    const SIZE: usize = 56;
    let mut bench: Bench<W> = Bench::on_heap((64 << FIRST_LOG2) + 2 * 64, 64, 1);
    bench.cleared = cleared;
    bench.pool.scribble = true;
    bench.publish(1, SIZE).expect("room");
    let reader = ModelReader::of(&bench);
    let (segment, freed) = (bench.pool.segment.clone(), bench.pool.freed.clone());
    let writer = thread::spawn(move || {
        assert_eq!(bench.publish(2, SIZE).ok(), Some(2));
        bench.reclaim();
    });
    let base = segment.bytes_mut_ptr(0, 0).expect("the start") as usize;
    let found = reader.read::<R, _>(1, |_, at| {
        freed.read();
        let words = segment.words(at.as_ptr().addr() - base, SIZE / 8).expect("a chunk");
        let last = words[6].load(Ordering::Relaxed).to_ne_bytes();
        assert_eq!(last, body(1, SIZE)[48..], "the payload changed under its reader");
    });
    assert!(matches!(found, Ok(()) | Err(ReadError::Lapped)), "{found:?}");
    writer.join().expect("the writer");
}

model! {
    an_announced_payload_does_not_change {
        edges: ["hazard.reuse"],
        claim: "no chunk changes under a reader that has announced it in time; one that was late does not read it",
        scenes: [|| payload_reuse::<Full, Full>(Ordering::Acquire)],
        twins: [
            "the reader's full fence": || payload_reuse::<Full, WeakAnnounced>(Ordering::Acquire) => Witness::RACE,
            "the writer's full fence": || payload_reuse::<WeakRetired, Full>(Ordering::Acquire) => Witness::RACE,
        ],
    }
}

/// Another process evicts a sample while a reader reads its chunk, and while the writer may retire it too.
fn eviction<E: Strength>() {
    const SIZE: usize = 56;
    let mut bench: Bench = Bench::on_heap((64 << FIRST_LOG2) + 64, 64, 1);
    bench.publish(1, SIZE).expect("room");
    let reader = ModelReader::of(&bench);
    let (pages, ring) = (Arc::new(Witness::default()), bench.writer.region.as_ref().expect("a region").block);
    let (theirs, cell, segment) = (pages.clone(), bench.cell.clone(), bench.pool.segment.clone());
    let chunk = id_of(bench.writer.chunks().flatten().next().expect("a chunk"));
    let evictor = thread::spawn(move || {
        let slot = segment.words(ring.offset as usize + 64, 1).expect("the slot of sample 1");
        retire_for_owner::<E>(slot.first(), 1);
        if !cell.held(chunk, Ordering::Acquire) {
            theirs.write();
        }
    });
    let writer = thread::spawn(move || bench.writer.retire_all(&mut bench.pool, &mut |_| true));
    let found = reader.read::<Full, _>(1, |_, _| pages.read());
    assert!(matches!(found, Ok(()) | Err(ReadError::Lapped)), "{found:?}");
    evictor.join().expect("the evictor");
    writer.join().expect("the writer");
}

model! {
    an_announced_payload_is_not_evicted {
        edges: ["hazard.reuse"],
        claim: "no other process frees the pages of a chunk under a reader",
        scenes: [eviction::<Full>],
        twins: ["the evictor's full fence": eviction::<WeakRetired> => Witness::RACE],
    }
}

model! {
    a_payload_is_reused_after_its_reader_is_done {
        edges: ["hazard.clear"],
        claim: "a chunk that waited for a hazard is freed after its reader's last read",
        scenes: [|| payload_reuse::<Full, Full>(Ordering::Acquire)],
        twins: ["the Acquire of the scan": || payload_reuse::<Full, Full>(Ordering::Relaxed) => Witness::RACE],
    }
}

/// The segments whose files exist, so that a peer can map them. Each has a word that says whether it exists. Like the
/// kernel, the model always reads the newest value of that word.
#[derive(Default)]
struct Names {
    named: [AtomicU64; 3],
    segments: [OnceLock<Arc<Segment>>; 3],
}

impl Names {
    fn find(&self, number: u16) -> Option<&Segment> {
        let named = self.named.get(usize::from(number))?.fetch_or(0, Ordering::Relaxed) == 1;
        self.segments[usize::from(number)].get().filter(|_| named).map(Arc::as_ref)
    }
}

impl Segments for Arc<Names> {
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]> {
        self.find(segment)?.words(offset as usize, n)
    }

    fn bytes(&self, segment: u16, offset: u64, len: usize) -> Option<Payload<'_>> {
        Payload::in_segment(self.find(segment)?, offset as usize, len)
    }
}

/// A real arena that gives free memory back at once, and the files of its segments.
struct Files {
    arena: Arena,
    names: Arc<Names>,
}

impl BlockAllocator for Files {
    fn alloc(&mut self, len: usize) -> Result<Block, AllocError> {
        let block = self.arena.alloc(len)?;
        let number = usize::from(block.segment);
        self.names.segments[number].get_or_init(|| self.arena.segment(block.segment).expect("its own").clone());
        self.names.named[number].fetch_or(1, Ordering::Relaxed);
        Ok(block)
    }

    fn free(&mut self, block: Block) {
        self.arena.free(block);
        self.arena.trim();
        if self.arena.segment(block.segment).is_none() {
            self.names.named[usize::from(block.segment)].fetch_and(0, Ordering::Relaxed);
        }
    }

    fn words(&self, block: Block) -> &[AtomicU64] {
        self.arena.words(block)
    }

    fn segment(&self, number: u16) -> Option<&Arc<Segment>> {
        self.arena.segment(number)
    }
}

/// A publisher with an arena.
struct Publisher<S> {
    files: Files,
    cell: Arc<Cell>,
    writer: Writer<S>,
}

/// The size of a large sample. Two of them do not fit into one segment of a model.
const LARGE: usize = 512;

impl<S: Strength> Publisher<S> {
    fn new() -> Publisher<S> {
        let files = Files { arena: Arena::heap(), names: Arc::default() };
        Publisher { files, cell: Arc::new(Cell::new(3)), writer: Writer::with_strength(OWNER, 64, 1) }
    }

    fn publish(&mut self) {
        let reservation = self.writer.reserve(&mut self.files, LARGE).expect("room");
        let seq = self.writer.head() + 1;
        self.files.words(reservation.block().expect("a chunk"))[0].store(seq, Ordering::Relaxed);
        let (cell, files) = (self.cell.clone(), &mut self.files);
        let held = &mut |id| cell.held(id, Ordering::Acquire);
        self.writer.commit(files, reservation, SlotMeta::default(), &[], &cell.head, &cell.desc, held).expect("room");
    }
}

/// Reads the first word of a large sample.
fn first_word<S: Strength>(reader: &ModelReader<Arc<Names>>, seq: u64) -> Result<u64, ReadError> {
    reader.read::<S, _>(seq, |_, at| {
        let segments = reader.peer.segments.iter().filter_map(OnceLock::get);
        let found = segments.filter_map(|segment| {
            let start = segment.bytes_mut_ptr(0, 0)? as usize;
            segment.words(at.as_ptr().addr().checked_sub(start)?, 1)
        });
        let words = found.into_iter().next().expect("it lies in a segment");
        words[0].load(Ordering::Relaxed)
    })
}

/// The arena grows for the second sample, while a reader checks for it.
fn growing_arena<S: Strength + Send + 'static>() {
    let mut publisher: Publisher<S> = Publisher::new();
    publisher.publish();
    let reader = ModelReader { cell: publisher.cell.clone(), peer: publisher.files.names.clone() };
    let writer = thread::spawn(move || publisher.publish());
    if newest(&reader.cell.head) == 2 {
        assert_eq!(first_word::<Full>(&reader, 2), Ok(2), "{NOT_THERE}");
    }
    writer.join().expect("the writer");
}

model! {
    a_chunk_in_a_new_segment_is_there_when_it_is_named {
        edges: ["ring.head", "ring.slot"],
        claim: "a new segment of an arena is complete before a sample names a chunk in it",
        scenes: [growing_arena::<Full>],
        twins: ["the Release of state and head": growing_arena::<Unpublished> => NOT_THERE],
    }
}

/// The second sample is alone in its segment. The writer overwrites it while a reader reads it, and gives the segment
/// back.
fn arena_that_gives_back<W: Strength + Send + 'static, R: Strength>() {
    let mut publisher: Publisher<W> = Publisher::new();
    for _ in 1..=2 {
        publisher.publish();
    }
    let reader = ModelReader { cell: publisher.cell.clone(), peer: publisher.files.names.clone() };
    let writer = thread::spawn(move || publisher.publish());
    let found = first_word::<R>(&reader, 2);
    assert!(matches!(found, Ok(2) | Err(ReadError::Lapped)), "{GONE}: {found:?}");
    writer.join().expect("the writer");
}

const GONE: &str = "a payload was given back under its reader";

model! {
    an_announced_chunk_is_not_given_back {
        edges: ["hazard.reuse"],
        claim: "a reader that has announced a chunk in time finds its segment; the arena unlinks that later",
        scenes: [arena_that_gives_back::<Full, Full>],
        twins: [
            "the reader's full fence": arena_that_gives_back::<Full, WeakAnnounced> => GONE,
            "the writer's full fence": arena_that_gives_back::<WeakRetired, Full> => GONE,
        ],
    }
}
