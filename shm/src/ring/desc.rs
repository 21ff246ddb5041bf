//! Two packed words that locate memory of another process: the location of a ring, and the location of a sample's body.

/// The size of a cache line in bytes. Regions and chunks start at multiples of it.
pub const LINE: u64 = 64;

/// The longest slot that a descriptor can name, in bytes.
pub const MAX_STRIDE: usize = 31 * LINE as usize;

/// Where a ring is in its owner's arena, and its shape. From the high bit down:
/// `{segment:16 | offset/64:28 | log2 capacity:5 | stride/64:5 | generation:10}`
///
/// The word 0 means "no ring yet". It cannot be a valid descriptor, because a descriptor's stride is at least 64 bytes.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct RingDesc(u64);

impl RingDesc {
    /// Describes a region at `offset` of `segment` with `2^log2_capacity` slots of `stride` bytes. `None` if a field
    /// does not fit. Only the low ten bits of `generation` are kept.
    pub fn pack(segment: u16, offset: u64, log2_capacity: u32, stride: usize, generation: u64) -> Option<RingDesc> {
        let (line, lines) = (offset / LINE, stride as u64 / LINE);
        let aligned = offset.is_multiple_of(LINE) && (stride as u64).is_multiple_of(LINE);
        if !aligned || line >= 1 << 28 || log2_capacity > 31 || !(1..=31).contains(&lines) {
            return None;
        }
        let shape = u64::from(log2_capacity) << 15 | lines << 10 | generation & 0x3ff;
        Some(RingDesc(u64::from(segment) << 48 | line << 20 | shape))
    }

    /// Checks a descriptor word that a peer wrote. `None` if the word means "no ring", or if its stride is 0.
    #[inline]
    pub fn checked(word: u64) -> Option<RingDesc> {
        let desc = RingDesc(word);
        (desc.stride() != 0).then_some(desc)
    }

    /// The word as it is stored in shared memory.
    #[inline]
    pub fn word(self) -> u64 {
        self.0
    }

    /// The number of the segment in the owner's arena.
    #[inline]
    pub fn segment(self) -> u16 {
        (self.0 >> 48) as u16
    }

    /// Where the region starts in its segment, in bytes. Less than 2^34.
    #[inline]
    pub fn offset(self) -> u64 {
        (self.0 >> 20 & 0xfff_ffff) * LINE
    }

    /// How many slots the ring has: a power of two, at most 2^31.
    #[inline]
    pub fn capacity(self) -> u64 {
        1 << (self.0 >> 15 & 0x1f)
    }

    /// The size of a slot in bytes, at most [`MAX_STRIDE`].
    #[inline]
    pub fn stride(self) -> usize {
        ((self.0 >> 10 & 0x1f) * LINE) as usize
    }

    /// A counter that distinguishes this region from an earlier region at the same offset.
    pub fn generation(self) -> u64 {
        self.0 & 0x3ff
    }

    /// Where the slot of sample `seq` starts in the segment, in bytes. The sum cannot overflow. If a peer wrote an
    /// invalid descriptor, the offset may be outside the segment, and the access to the segment then fails.
    #[inline]
    pub fn slot_offset(self, seq: u64) -> u64 {
        self.offset() + (seq & (self.capacity() - 1)) * self.stride() as u64
    }
}

/// Where the chunk of a long body is in its owner's arena. From the high bit down: `{skip:16 | segment:16 | valid:1
/// | offset/64:31}`
///
/// The body begins `skip` bytes after the start of the chunk.
///
/// The valid bit is always set. So neither this word nor a hazard word, in which a reader announces that it reads the
/// chunk, is ever 0.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct ChunkRef(u64);

const CHUNK_VALID: u64 = 1 << 31;

/// The bits that identify the chunk: all except `skip`.
const CHUNK: u64 = (1 << 48) - 1;

impl ChunkRef {
    /// Names the chunk at `offset` of `segment`. `None` if the offset is not a multiple of 64, or beyond 128 GiB.
    #[inline]
    pub fn pack(segment: u16, offset: u64) -> Option<ChunkRef> {
        let line = offset / LINE;
        let fits = offset.is_multiple_of(LINE) && line < CHUNK_VALID;
        fits.then_some(ChunkRef(u64::from(segment) << 32 | CHUNK_VALID | line))
    }

    /// The same chunk, with a body that begins `skip` bytes after its start.
    #[inline]
    pub fn skipping(self, skip: u16) -> ChunkRef {
        ChunkRef(u64::from(skip) << 48 | self.0 & CHUNK)
    }

    /// Checks a chunk reference that a peer wrote. `None` if the valid bit is not set.
    #[inline]
    pub fn checked(word: u64) -> Option<ChunkRef> {
        (word & CHUNK_VALID != 0).then_some(ChunkRef(word))
    }

    /// The word as it is stored in the slot.
    #[inline]
    pub fn word(self) -> u64 {
        self.0
    }

    /// The number of the segment in the owner's arena.
    #[inline]
    pub fn segment(self) -> u16 {
        (self.0 >> 32) as u16
    }

    /// Where the chunk starts in its segment, in bytes.
    #[inline]
    pub fn offset(self) -> u64 {
        (self.0 & (CHUNK_VALID - 1)) * LINE
    }

    /// Where the body starts in the segment, in bytes.
    #[inline]
    pub fn body(self) -> u64 {
        self.offset() + (self.0 >> 48)
    }

    /// The id that a reader writes into its hazard word for this chunk, whose owner is the context with index
    /// `owner_ctx`. The id is unique in the domain, and never 0.
    #[inline]
    pub fn id(self, owner_ctx: u16) -> u64 {
        u64::from(owner_ctx) << 48 | self.0 & CHUNK
    }

    /// Whether a hazard word has the [`id`](Self::id) of a chunk of this context.
    pub fn is_id_of(id: u64, owner_ctx: u16) -> bool {
        ChunkRef::checked(id).is_some_and(|chunk| chunk.id(owner_ctx) == id)
    }

    /// Whether a hazard word has the [`id`](Self::id) of a chunk in this segment of this context.
    pub fn is_id_in(id: u64, owner_ctx: u16, segment: u16) -> bool {
        ChunkRef::checked(id).is_some_and(|chunk| chunk.segment() == segment && chunk.id(owner_ctx) == id)
    }
}
