//! The free blocks (spares) of a [`Cache`](super::Cache), grouped by length. This file only does bookkeeping and
//! touches no shared memory.
//!
//! The cache divides time into periods. At the end of each, it returns to the arena the spares that it did not need in
//! that period.

use super::block::Block;

/// How many spares of a length are kept while that length is in use. A camera whose reader is sometimes late needs two:
/// one for the image that waits to be read, and one for the image that is being read.
const KEPT_WHILE_IN_DEMAND: usize = 2;

/// A spare of up to this many bytes may serve any smaller request.
const SMALL: u64 = 128;

/// The free blocks of a cache. Taking a block out and putting one back do not allocate.
#[derive(Debug, Default)]
pub(super) struct Spares {
    /// Sorted by length.
    stacks: Vec<Stack>,
    bytes: u64,
}

/// The spares of one length. The block that was freed last is on top of the stack, because it may still be in the CPU's
/// caches.
#[derive(Debug, Default)]
struct Stack {
    len: u64,
    blocks: Vec<Block>,
    /// How many blocks of this length the cache has, spare or in use.
    owned: usize,
    /// How many blocks at the bottom of the stack were not taken in the current period, which began at the last
    /// `end_period`.
    untouched: usize,
    /// Whether a block was taken in this period.
    in_demand: bool,
}

impl Spares {
    #[inline]
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Takes the shortest spare of at least `len` bytes, unless it is more than twice as long as needed.
    #[inline]
    pub(super) fn take(&mut self, len: u64) -> Option<Block> {
        let (first, most) = (self.first_at_least(len), len.saturating_mul(2).max(SMALL));
        let block = self.stacks[first..].iter_mut().take_while(|stack| stack.len <= most).find_map(Stack::pop)?;
        self.bytes -= block.len;
        Some(block)
    }

    /// Takes the longest spare that is too short for `len` bytes, if it has at least half that length.
    pub(super) fn take_outgrown(&mut self, len: u64) -> Option<Block> {
        let first = self.first_at_least(len);
        let shorter = self.stacks[..first].iter_mut().rev();
        let block = shorter.take_while(|stack| stack.len >= len / 2).find_map(Stack::pop)?;
        self.bytes -= block.len;
        Some(block)
    }

    /// Records that the cache got a block of `len` bytes from the arena. Reserves room in its stack, so that a later
    /// [`put`](Self::put) does not allocate.
    pub(super) fn expect(&mut self, len: u64) {
        let stack = self.stack(len);
        stack.owned += 1;
        stack.blocks.reserve(stack.owned - stack.blocks.len());
    }

    /// Records that the cache returns a block of `len` bytes to the arena. The block must not be in a stack.
    pub(super) fn forget(&mut self, len: u64) {
        self.stack(len).owned -= 1;
    }

    #[inline]
    pub(super) fn put(&mut self, block: Block) {
        self.stack(block.len).blocks.push(block);
        self.bytes += block.len;
    }

    #[inline]
    fn stack(&mut self, len: u64) -> &mut Stack {
        let at = self.first_at_least(len);
        if self.stacks.get(at).is_none_or(|stack| stack.len != len) {
            self.stacks.insert(at, Stack { len, ..Stack::default() });
        }
        &mut self.stacks[at]
    }

    /// Takes the longest spares, until at most `keep` bytes are left.
    pub(super) fn take_beyond(&mut self, keep: u64) -> Vec<Block> {
        let mut taken = Vec::new();
        for stack in self.stacks.iter_mut().rev() {
            let count = self.bytes.saturating_sub(keep).div_ceil(stack.len);
            self.bytes -= stack.take_bottom(usize::try_from(count).unwrap_or(usize::MAX), &mut taken);
        }
        taken
    }

    /// Takes the spares that were not needed in the period that ends, and begins the next period.
    pub(super) fn end_period(&mut self) -> Vec<Block> {
        let mut taken = Vec::new();
        for stack in &mut self.stacks {
            let keep = if stack.in_demand { KEPT_WHILE_IN_DEMAND } else { 0 };
            self.bytes -= stack.take_bottom(stack.untouched.saturating_sub(keep), &mut taken);
            stack.untouched = stack.blocks.len();
            stack.in_demand = false;
        }
        taken
    }

    /// The index of the first stack whose blocks have `len` bytes or more.
    #[inline]
    fn first_at_least(&self, len: u64) -> usize {
        // Most endpoints have blocks of one length.
        if self.stacks.first().is_none_or(|first| first.len >= len) {
            return 0;
        }
        self.stacks.partition_point(|stack| stack.len < len)
    }
}

impl Stack {
    #[inline]
    fn pop(&mut self) -> Option<Block> {
        let block = self.blocks.pop()?;
        self.untouched = self.untouched.min(self.blocks.len());
        self.in_demand = true;
        Some(block)
    }

    /// Moves up to `count` of the oldest blocks into `taken`, and returns their bytes.
    fn take_bottom(&mut self, count: usize, taken: &mut Vec<Block>) -> u64 {
        let count = count.min(self.blocks.len());
        taken.extend(self.blocks.drain(..count));
        self.untouched = self.untouched.saturating_sub(count);
        count as u64 * self.len
    }
}
