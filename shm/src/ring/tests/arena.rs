//! The ring over the real arena, on heap memory and on files.

use super::super::testing::{OWNER, body};
use super::super::{BlockAllocator, InlineBuf, RingDesc, Segments, SlotMeta, Writer, preview, read, read_loan};
use crate::arena::{AllocError, Arena, Block};
use crate::hazard::{HazardSlot, HazardTable, scan};
use crate::segment::{Access, DomainDir};
use crate::sync::{AtomicU64, Ordering};
use shoal_test_support::TempDir;
use std::sync::Arc;
use std::time::Duration;

struct Ring {
    arena: Arena,
    writer: Writer,
    head: AtomicU64,
    desc: AtomicU64,
    table: Vec<AtomicU64>,
}

impl Ring {
    fn over(arena: Arena, window: u32) -> Ring {
        let table = (0..64).map(|_| AtomicU64::new(0)).collect();
        let writer = Writer::new(OWNER, 512, window);
        Ring { arena, writer, head: AtomicU64::new(0), desc: AtomicU64::new(0), table }
    }

    fn fill(&self, block: Block, bytes: &[u8]) {
        for (word, eight) in BlockAllocator::words(&self.arena, block).iter().zip(bytes.chunks(8)) {
            let mut padded = [0; 8];
            padded[..eight.len()].copy_from_slice(eight);
            word.store(u64::from_ne_bytes(padded), Ordering::Relaxed);
        }
    }

    fn publish(&mut self, seed: u64, size: usize) -> Result<u64, AllocError> {
        let bytes = body(seed, size);
        let room = self.writer.reserve(&mut self.arena, size)?;
        if let Some(block) = room.block() {
            self.fill(block, &bytes);
        }
        let Ring { arena, writer, head, desc, table } = self;
        writer.commit(arena, room, SlotMeta::default(), &bytes, head, desc, &mut |id| scan(table, id))
    }

    fn read(&self, seq: u64, hazard: &HazardSlot<'_>) -> Vec<u8> {
        let own: &dyn Segments = &self.arena;
        read(own, &self.desc, OWNER, seq, hazard, &mut InlineBuf::new(), |_, at| at.to_vec()).unwrap()
    }
}

#[test]
fn a_body_can_begin_at_any_byte_of_its_chunk_and_a_hazard_keeps_that_chunk() {
    for skip in [0, 1, 4, 7, 8, 1020, u16::MAX] {
        let mut ring = Ring::over(Arena::heap(), 1);
        let bytes = body(3, 600);
        let mut room = ring.writer.reserve_chunk(&mut ring.arena, usize::from(skip) + bytes.len()).unwrap();
        room.body(&ring.arena).unwrap()[usize::from(skip)..].copy_from_slice(&bytes);
        room.begin_at(skip);
        assert_eq!(*room.body(&ring.arena).unwrap(), bytes);
        let Ring { arena, writer, head, desc, table } = &mut ring;
        writer.commit(arena, room, SlotMeta::default(), &[], head, desc, &mut |_| false).unwrap();
        assert_eq!(preview(arena, desc, 1).unwrap().start.as_ref(), bytes.first_chunk());
        assert_eq!(crate::ring::copy_start(arena, desc, 1, 99).unwrap(), bytes[..bytes.len().min(99)]);
        let hazards = HazardTable::new(table);
        let loan = read_loan(arena, desc, OWNER, 1, hazards.acquire().unwrap()).unwrap();
        writer.retire_all(arena, &mut |id| scan(table, id));
        assert_eq!((writer.in_limbo(), arena.body_of(&loan).unwrap().to_vec()), (1, bytes), "from byte {skip} on");
    }
}

fn lives_and_closes(arena: Arena) {
    let mut ring = Ring::over(arena, 5);
    let sizes = [0, 464, 465, 4096, 70_000, 13];
    for seq in 1..=60 {
        assert_eq!(ring.publish(seq, sizes[seq as usize % 6]).unwrap(), seq);
        let hazards = HazardTable::new(&ring.table);
        let hazard = hazards.acquire().unwrap();
        for kept in seq.saturating_sub(4).max(1)..=seq {
            assert_eq!(ring.read(kept, &hazard), body(kept, sizes[kept as usize % 6]));
        }
    }
    let Ring { arena, writer, desc, .. } = &mut ring;
    arena.set_grace(Duration::ZERO);
    assert!(writer.close(arena, desc, &mut |_| false));
    arena.trim();
    assert_eq!(arena.in_use(), 0, "everything was given back");
}

#[test]
fn a_ring_on_an_arena_lives_and_closes() {
    lives_and_closes(Arena::heap());
    let scratch = TempDir::on_disk();
    let dir = DomainDir::open_or_create(&scratch, Access::Owner, "1").unwrap();
    lives_and_closes(Arena::new(Arc::new(dir), 0xaa));
}

/// A reader reads slots without announcing them in a hazard word. If their pages had been released, and the file system
/// were full, the read would end in SIGBUS.
#[test]
fn a_region_keeps_its_pages_for_readers_in_the_middle_of_a_read() {
    let mut ring = Ring::over(Arena::heap(), 64);
    ring.arena.set_grace(Duration::MAX);
    for seq in 1..=16 {
        ring.publish(seq, 400).unwrap();
    }
    let peek = |ring: &Ring, region: RingDesc| {
        let own: &dyn Segments = &ring.arena;
        let slot = own.words(region.segment(), region.slot_offset(3), 64).unwrap();
        slot.iter().map(|word| word.load(Ordering::Relaxed)).collect::<Vec<_>>()
    };
    let old = RingDesc::checked(ring.desc.load(Ordering::Relaxed)).unwrap();
    let before = peek(&ring, old);
    for seq in 17..=40 {
        ring.publish(seq, 400).unwrap();
    }
    let last = RingDesc::checked(ring.desc.load(Ordering::Relaxed)).unwrap();
    assert_ne!(old, last, "the ring has moved");
    ring.arena.trim();
    assert_eq!(peek(&ring, old), before, "outgrown");
    let Ring { arena, writer, desc, .. } = &mut ring;
    assert!(writer.close(arena, desc, &mut |_| false));
    arena.trim();
    assert_eq!(peek(&ring, last)[1..], before[1..], "closed");
}

#[test]
fn a_full_arena_is_an_error_and_the_ring_goes_on_when_there_is_room() {
    let mut ring = Ring::over(Arena::heap_with_budget(256 * 1024), 8);
    let mut last = 0;
    while let Ok(seq) = ring.publish(last + 1, 50_000) {
        last = seq;
        assert!(last < 8, "the budget holds no eight of them");
    }
    assert!(last > 0);
    let hazards = HazardTable::new(&ring.table);
    let hazard = hazards.acquire().unwrap();
    assert!((1..=last).all(|seq| ring.read(seq, &hazard) == body(seq, 50_000)), "nothing is lost");
    drop(hazard);
    ring.writer.set_window(1);
    assert_eq!(ring.publish(last + 1, 8).unwrap(), last + 1);
    assert_eq!(ring.publish(last + 2, 50_000).unwrap(), last + 2);
}

#[test]
fn a_chunk_reserved_for_a_loan_may_be_shortened_and_empty() {
    let mut ring = Ring::over(Arena::heap(), 2);
    for (reserved, used) in [(0, 0), (16, 16), (1000, 10), (1000, 0)] {
        let mut room = ring.writer.reserve_chunk(&mut ring.arena, reserved).unwrap();
        ring.fill(room.block().unwrap(), &body(1, used));
        room.shrink(used);
        room.shrink(5000);
        let Ring { arena, writer, head, desc, table } = &mut ring;
        let seq = writer.commit(arena, room, SlotMeta::default(), &[], head, desc, &mut |id| scan(table, id)).unwrap();
        let hazards = HazardTable::new(&ring.table);
        let hazard = hazards.acquire().unwrap();
        assert_eq!(ring.read(seq, &hazard), body(1, used));
    }
}
