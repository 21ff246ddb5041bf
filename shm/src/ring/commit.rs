//! Publishing a sample: reserve room for it, write it, commit it.
//!
//! A slot's state word is a seqlock: it is odd while the slot is written. The sample is published when the head moves.

use super::memory::BlockAllocator;
use super::reservation::Reservation;
use super::slot::{Header, Slot, SlotMeta, committed, writing};
use super::strength::Strength;
use super::writer::{Writer, chunk_ref, too_large};
use crate::arena::AllocError;
use crate::crash_point;
use crate::sync::{AtomicU64, Ordering};

impl<S: Strength> Writer<S> {
    /// Reserves room for a sample whose body has `size` bytes. A body that is too long for a slot gets a chunk.
    #[inline]
    pub fn reserve(&mut self, arena: &mut impl BlockAllocator, size: usize) -> Result<Reservation, AllocError> {
        if size <= self.inline_capacity() {
            return Ok(self.reserve_slot(size));
        }
        self.reserve_chunk(arena, size)
    }

    /// Like [`reserve`](Writer::reserve), for a body that fits into a slot.
    #[inline]
    pub fn reserve_slot(&self, size: usize) -> Reservation {
        assert!(size <= self.inline_capacity(), "the body is longer than a slot");
        Reservation { size: size as u32, skip: 0, block: None }
    }

    /// Like [`reserve`](Writer::reserve), but always with a chunk, so that the caller can write the body directly into
    /// shared memory.
    #[inline(always)]
    pub fn reserve_chunk(&mut self, arena: &mut impl BlockAllocator, size: usize) -> Result<Reservation, AllocError> {
        let Ok(size_u32) = u32::try_from(size) else {
            return Err(too_large(size, u64::from(u32::MAX)));
        };
        // `limbo` lists the chunks of old samples that readers still hold. Reserve room in it now, so that a later
        // publish does not allocate for its first entry.
        self.limbo.reserve(1);
        let block = arena.alloc(size.max(1))?;
        if chunk_ref(block).is_none() {
            arena.free(block);
            return Err(too_large(size, u64::from(u32::MAX)));
        }
        Ok(Reservation { size: size_u32, skip: 0, block: Some(block) })
    }

    /// Publishes a sample and returns its sequence number.
    ///
    /// `inline` is the body, if the reservation has no chunk. If it has a chunk, the caller must have written the body
    /// into the chunk. `head` and `desc` are the ring's words in the registry. `hazard_held` returns whether a reader
    /// announces the chunk with the given [`ChunkRef::id`](super::ChunkRef::id).
    ///
    /// # Errors
    /// There is no memory for the ring to grow. Then the reservation is abandoned, and no sequence number is used up.
    ///
    /// # Panics
    /// When `inline` is shorter than was reserved.
    #[expect(clippy::too_many_arguments, reason = "the hot cell's words and the hazards belong to the layer above")]
    #[inline(always)]
    pub fn commit(
        &mut self,
        arena: &mut impl BlockAllocator,
        reservation: Reservation,
        meta: SlotMeta,
        inline: &[u8],
        head: &AtomicU64,
        desc: &AtomicU64,
        hazard_held: &mut dyn FnMut(u64) -> bool,
    ) -> Result<u64, AllocError> {
        self.retire_surplus(arena, hazard_held);
        let seq = self.head + 1;
        if let Err(why) = self.make_room(arena, desc) {
            self.abandon(arena, reservation);
            return Err(why);
        }
        self.fill(seq, &reservation, meta, inline);
        crash_point!("ring.slot_committed");
        self.head = seq;
        self.last_meta = meta;
        self.kept += 1;
        if let Some(block) = reservation.block {
            self.chunks.push_back((seq, block));
            self.kept_bytes += block.len;
        }
        head.store(seq, S::HEAD);
        crash_point!("ring.head_moved");
        self.retire_surplus(arena, hazard_held);
        Ok(seq)
    }

    #[inline(always)]
    fn fill(&self, seq: u64, reservation: &Reservation, meta: SlotMeta, inline: &[u8]) {
        let (chunk, body) = match reservation.block.and_then(chunk_ref) {
            Some(chunk) => (chunk.skipping(reservation.skip).word(), &[][..]),
            None => (0, &inline[..reservation.size()]),
        };
        let header = Header { meta, size: reservation.size, chunk };
        self.slot(seq).expect("the ring has made room").write::<S>(seq, &header, body);
    }

    /// Gives a reservation back without publishing anything.
    #[inline(always)]
    pub fn abandon(&mut self, arena: &mut impl BlockAllocator, reservation: Reservation) {
        if let Some(block) = reservation.block {
            arena.free(block);
        }
    }
}

impl Slot<'_> {
    /// Writes sample `seq` into the slot, whose previous sample is retired (no longer readable). If the process dies in
    /// here, the state stays odd ("being written"), and nobody reads the slot.
    #[inline(always)]
    pub(super) fn write<S: Strength>(&self, seq: u64, header: &Header, inline: &[u8]) {
        self.state().store(writing(seq), Ordering::Relaxed);
        S::slot_opened();
        crash_point!("ring.slot_opened");
        header.store(self.header);
        store_bytes(self.body, inline);
        crash_point!("ring.slot_filled");
        self.state().store(committed(seq), S::COMMITTED);
    }
}

/// Stores bytes as words, and pads the last word with zeros. Bytes that do not fit into `words` are dropped.
#[inline(always)]
fn store_bytes(words: &[AtomicU64], bytes: &[u8]) {
    let (whole, rest) = bytes.as_chunks();
    for (word, eight) in words.iter().zip(whole) {
        word.store(u64::from_ne_bytes(*eight), Ordering::Relaxed);
    }
    if rest.is_empty() {
        return;
    }
    if let Some(word) = words.get(bytes.len() / 8) {
        // If there are 8 bytes or more, load the last 8 at once and shift out those that are stored already.
        let last = match bytes.last_chunk() {
            Some(end) => u64::from_le_bytes(*end) >> (64 - 8 * rest.len()),
            None => rest.iter().rev().fold(0, |last, byte| last << 8 | u64::from(*byte)),
        };
        word.store(last.to_le(), Ordering::Relaxed);
    }
}
