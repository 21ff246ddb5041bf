//! Read-ahead: a reader copies a long array out of a chunk while the writer is still copying it in.
//!
//! The writer has four words, which it alone writes. In them it opens a [`Transfer`]: where the array is, and how many
//! of its bytes are written. A reader must not use its copy until the writer has confirmed that the transfer became a
//! sample.
//!
//! # Rules
//! 1. To open a transfer, the writer executes a fence, stores the array's range, and then a new number.
//! 2. The writer copies the array in blocks. After each block it stores how many bytes are written, with `Release`. A
//!    reader copies no further.
//! 3. To confirm the transfer, after the commit the writer stores the transfer's number together with the sample's
//!    sequence number. Then it closes the transfer, as it does if the sample fails. So a failed transfer is never
//!    confirmed, even if the next sample gets the same chunk and the same sequence number.
//! 4. A reader loads the number and the range, announces the chunk in a [hazard](crate::hazard) word, executes a fence,
//!    and checks that this transfer is still open. If it is, the range belongs to this transfer. The writer then also
//!    finds the hazard, because it closes the transfer before it retires the sample.
//! 5. A reader uses its copy only for the sample with which the transfer was confirmed.
//!
//! # When things go wrong
//! The writer never waits for a reader, and a reader may stop copying at any time. A writer that dies leaves a transfer
//! that is never confirmed, in words that the next owner of its slot clears. The chunk of a failed transfer is freed
//! without a check for hazards, so a reader might copy one block of unrelated bytes. That is harmless, because the
//! transfer is never confirmed.

use std::marker::PhantomData;
use std::ops::Range;

use crate::crash_point;
use crate::hazard::{Announcement, HazardSlot};
use crate::ring::ChunkRef;
use crate::sync::{AtomicU64, Ordering, fence};

/// How many words a writer needs. They start as zeros.
pub const WORDS: usize = 4;

/// `{number:32 | bytes written + 1:32}`. The low half is 0 while the transfer is closed.
const PROGRESS: usize = 0;
/// The [`ChunkRef`].
const CHUNK: usize = 1;
/// `{start in the body:32 | length:32}`.
const ARRAY_RANGE: usize = 2;
/// `{number:32 | low half of the sequence number:32}` of the last transfer that became a sample.
const CONFIRMED: usize = 3;

/// The fences and memory orders of the protocol. A loom model overrides one of them, to show that it is needed.
pub trait Strength {
    /// The order of each store to the progress of an open transfer.
    // ORDERING(ahead.block): Release: a reader that sees this progress sees the range and the bytes. Pairs with
    // `written_of`.
    const WRITTEN: Ordering = Ordering::Release;

    /// The writer calls this after closing one transfer, before it stores the range of the next.
    // ORDERING(ahead.open): pairs with `announced`: a reader that saw the new range sees that its transfer is closed.
    fn reopened() {
        fence(Ordering::Release);
    }

    /// A reader calls this after storing its hazard, before it checks that the transfer is still open.
    // ORDERING(ahead.open): pairs with `reopened`, and with the fence before the writer's check for hazards.
    fn announced() {
        fence(Ordering::SeqCst);
    }
}

/// All fences and orders, as the product needs them.
#[derive(Clone, Copy)]
pub struct Full;

impl Strength for Full {}

/// One array on its way into a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// Counts the transfers of one writer, and wraps around.
    number: u32,
    /// The chunk that the writer has reserved for the sample.
    pub chunk: ChunkRef,
    /// Where the array is in the sample's body, in bytes.
    pub array: Range<usize>,
}

/// The words of one writer.
pub struct Transfers<'a, S: Strength = Full> {
    words: &'a [AtomicU64; WORDS],
    strength: PhantomData<S>,
}

impl<'a, S: Strength> Transfers<'a, S> {
    /// The transfers in these words.
    pub fn of(words: &'a [AtomicU64; WORDS]) -> Self {
        Self { words, strength: PhantomData }
    }

    /// Called by the writer, which has no open transfer. `array` is within a body, and so within 32 bits.
    pub fn open(self, chunk: ChunkRef, array: Range<usize>) -> OpenTransfer<'a, S> {
        let number = high(self.words[PROGRESS].load(Ordering::Relaxed)).wrapping_add(1);
        S::reopened();
        self.words[CHUNK].store(chunk.word(), Ordering::Relaxed);
        self.words[ARRAY_RANGE].store(pack(array.start as u32, array.len() as u32), Ordering::Relaxed);
        self.words[PROGRESS].store(pack(number, 1), S::WRITTEN);
        crash_point!("ahead.opened");
        OpenTransfer { transfers: self, number }
    }

    /// Called by a reader: protects the chunk of the open transfer, if there is one. `owner_ctx` is the index of the
    /// writer's context.
    pub fn hold(self, owner_ctx: u16, hazard: &'a HazardSlot<'_>) -> Option<HeldTransfer<'a, S>> {
        let number = high(self.words[PROGRESS].load(Ordering::Relaxed));
        self.written_of(number)?;
        let chunk = ChunkRef::checked(self.words[CHUNK].load(Ordering::Relaxed))?;
        let range = self.words[ARRAY_RANGE].load(Ordering::Relaxed);
        let announcement = hazard.announce(chunk.id(owner_ctx))?;
        S::announced();
        self.written_of(number)?;
        let start = high(range) as usize;
        let transfer = Transfer { number, chunk, array: start..start + range as u32 as usize };
        Some(HeldTransfer { transfers: self, transfer, _announcement: announcement })
    }

    /// Whether the writer has confirmed that `transfer` became this sample. The answer may be false for a moment after
    /// the commit, and is false again once a later transfer is confirmed.
    pub fn became_sample(&self, transfer: &Transfer, sequence: u64) -> bool {
        self.words[CONFIRMED].load(Ordering::Relaxed) == pack(transfer.number, sequence as u32)
    }

    /// How many bytes of a transfer are written. `None`: it is not open.
    fn written_of(&self, number: u32) -> Option<usize> {
        // ORDERING(ahead.block): Acquire; pairs with `WRITTEN`.
        let progress = self.words[PROGRESS].load(Ordering::Acquire);
        (progress as u32 as usize).checked_sub(1).filter(|_| high(progress) == number)
    }
}

/// The writer's transfer. Dropping this closes it.
pub struct OpenTransfer<'a, S: Strength = Full> {
    transfers: Transfers<'a, S>,
    number: u32,
}

impl<S: Strength> OpenTransfer<'_, S> {
    /// Lets readers copy the first `written` bytes of the array.
    pub fn advance(&self, written: usize) {
        self.transfers.words[PROGRESS].store(pack(self.number, written as u32 + 1), S::WRITTEN);
        crash_point!("ahead.advanced");
    }

    /// Call this after the commit of the sample, and before its readers are woken.
    pub fn confirm(self, sequence: u64) {
        self.transfers.words[CONFIRMED].store(pack(self.number, sequence as u32), Ordering::Relaxed);
    }
}

impl<S: Strength> Drop for OpenTransfer<'_, S> {
    fn drop(&mut self) {
        self.transfers.words[PROGRESS].store(pack(self.number, 0), Ordering::Relaxed);
    }
}

/// A transfer whose chunk a reader protects.
pub struct HeldTransfer<'a, S: Strength = Full> {
    transfers: Transfers<'a, S>,
    transfer: Transfer,
    _announcement: Announcement<'a>,
}

impl<S: Strength> HeldTransfer<'_, S> {
    /// The transfer, as the writer has described it. The reader has to check the range against its mapping.
    pub fn transfer(&self) -> &Transfer {
        &self.transfer
    }

    /// How many bytes of the array the reader may copy. 0 once the transfer is closed.
    pub fn written(&self) -> usize {
        self.transfers.written_of(self.transfer.number).unwrap_or(0)
    }
}

fn pack(high: u32, low: u32) -> u64 {
    u64::from(high) << 32 | u64::from(low)
}

fn high(word: u64) -> u32 {
    (word >> 32) as u32
}

#[cfg(test)]
mod models;
