//! The state of a ring that its writer keeps on the ordinary heap.

use super::desc::{ChunkRef, LINE, MAX_STRIDE};
use super::region::Region;
use super::slot::{HEADER, Header, Slot, SlotMeta};
use super::strength::{Full, Strength};
use crate::arena::{AllocError, Block};
use std::collections::VecDeque;
use std::marker::PhantomData;

/// The most samples that a writer keeps.
pub const MAX_WINDOW: u32 = (1 << 24) - 1;

/// The writer's state of one ring. The caller protects it with a lock. Readers never see this state.
#[derive(Debug)]
pub struct Writer<S = Full> {
    pub(super) owner_ctx: u16,
    pub(super) stride: usize,
    pub(super) window: u32,
    pub(super) head: u64,
    pub(super) last_meta: SlotMeta,
    /// Counts the ring's regions. It is part of the descriptor.
    pub(super) generation: u64,
    pub(super) region: Option<Region>,
    /// How many samples are kept. The last one is sample `head`.
    pub(super) kept: usize,
    /// The kept samples that have a chunk, oldest first.
    pub(super) chunks: VecDeque<(u64, Block)>,
    /// The total length of the blocks in `chunks`, in bytes.
    pub(super) kept_bytes: u64,
    /// Chunks of retired samples that a reader may still be reading.
    pub(super) limbo: Vec<Block>,
    /// The samples up to this one need no further call of [`offer`](Writer::offer).
    pub(super) offered: u64,
    strength: PhantomData<S>,
}

impl Writer {
    /// Creates a ring. The ring allocates no memory before the first commit.
    ///
    /// `owner_ctx` is the index of the owner's context. `stride` is the size of a slot in bytes, rounded up to a
    /// multiple of 64 and at most [`MAX_STRIDE`]. `window` is how many samples the writer keeps, at least one.
    pub fn new(owner_ctx: u16, stride: usize, window: u32) -> Writer {
        Writer::with_strength(owner_ctx, stride, window)
    }
}

impl<S: Strength> Writer<S> {
    pub(super) fn with_strength(owner_ctx: u16, stride: usize, window: u32) -> Writer<S> {
        Writer {
            owner_ctx,
            stride: stride.clamp(LINE as usize, MAX_STRIDE).next_multiple_of(LINE as usize),
            window: window.clamp(1, MAX_WINDOW),
            head: 0,
            last_meta: SlotMeta::default(),
            generation: 0,
            region: None,
            kept: 0,
            chunks: VecDeque::new(),
            kept_bytes: 0,
            limbo: Vec::new(),
            offered: 0,
            strength: PhantomData,
        }
    }

    /// Keeps `window` samples from the next commit on. A larger window brings no retired sample back.
    pub fn set_window(&mut self, window: u32) {
        self.window = window.clamp(1, MAX_WINDOW);
    }

    /// How many samples the writer keeps.
    pub fn window(&self) -> u32 {
        self.window
    }

    /// How many samples are not retired.
    pub fn kept(&self) -> usize {
        self.kept
    }

    /// How many bytes the chunks of the samples that are not retired take.
    pub fn kept_bytes(&self) -> u64 {
        self.kept_bytes
    }

    /// The chunk of each sample that is not retired, oldest first. `None` for an inline sample.
    pub fn chunks(&self) -> impl Iterator<Item = Option<Block>> + '_ {
        let mut chunks = self.chunks.iter().peekable();
        (self.oldest()..=self.head).map(move |seq| chunks.next_if(|(of, _)| *of == seq).map(|(_, block)| *block))
    }

    /// The oldest sample that is kept, or the next one if none is.
    pub(super) fn oldest(&self) -> u64 {
        self.head + 1 - self.kept as u64
    }

    /// How many bytes the slots take.
    pub fn region_bytes(&self) -> u64 {
        self.region.as_ref().map_or(0, |region| region.block.len)
    }

    /// The last committed sequence number. 0 before the first one.
    pub fn head(&self) -> u64 {
        self.head
    }

    /// The metadata of the last sample. All zero before the first commit.
    pub fn last_meta(&self) -> SlotMeta {
        self.last_meta
    }

    /// When a sample was sent, in ns of CLOCK_MONOTONIC. `None` if the writer does not keep the sample.
    pub fn sent_at(&self, seq: u64) -> Option<u64> {
        if self.head.checked_sub(seq)? >= self.kept as u64 {
            return None;
        }
        self.slot(seq).map(|slot| Header::load(slot.header).meta.sent_at)
    }

    /// The longest inline body, in bytes.
    pub fn inline_capacity(&self) -> usize {
        self.stride - HEADER
    }

    /// The slot of a sequence number. `None` before the first commit.
    #[inline(always)]
    pub(super) fn slot(&self, seq: u64) -> Option<Slot<'_>> {
        Some(self.region.as_ref()?.slot(seq))
    }
}

/// The word with which a slot names a chunk.
#[inline]
pub(super) fn chunk_ref(block: Block) -> Option<ChunkRef> {
    ChunkRef::pack(block.segment, block.offset)
}

#[cold]
pub(super) fn too_large(asked: usize, most: u64) -> AllocError {
    AllocError::TooLarge { asked: asked as u64, most }
}
