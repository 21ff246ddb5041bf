//! Offers: how a context lets other processes free its large blocks, even while it is idle or stopped.
//!
//! The owner has an entry for each block of at least [`LARGE`] bytes, in a file that all processes may write. The owner
//! offers the block whenever it does not write to it: as a sample, which readers may still want, or as a spare. A
//! process that needs memory, the evictor, claims the entry, and gives the block's pages back to the file system. One
//! compare-and-swap decides whether the owner or the evictor gets the block, and neither waits.
//!
//! ```text
//!                    owner                        evictor
//!   OWNED ── offer ──> SAMPLE ── retired ──> SPARE        SAMPLE ── claim ──> CLAIMED_SAMPLE ─┬─> EMPTY
//!   OWNED ── offer ──> SPARE                              SPARE  ── claim ──> CLAIMED_SPARE  ─┴─> SPARE
//!   SAMPLE or SPARE ── withdraw ──> OWNED
//!   EMPTY ── take back ──> OWNED
//! ```
//!
//! # Rules
//! 1. The owner writes to a block, and to the other words of its entry, only in the state OWNED.
//! 2. If the owner cannot withdraw an offer, it treats the block's content as lost. The arena uses its range again only
//!    after the evictor has finished.
//! 3. The evictor retires a sample in its ring slot, fences, and checks the hazards, exactly as the owner would. So
//!    readers see no difference. If a reader has a hazard on the block, the evictor
//!    keeps the pages and sets the state to SPARE.
//! 4. Before the owner moves a ring, it withdraws the ring's samples, and retires those that it cannot withdraw. It
//!    frees the old region only while none of its entries is CLAIMED_SAMPLE. So an evictor that retires a sample never
//!    writes to memory that was reused.
//!
//! # When a process dies
//! The offers of a dead owner stay valid until its files are removed. A claim names its evictor, and the next evictor
//! repeats the work of a dead one. If it cannot empty the block, it restores the dead evictor's claim. A stopped
//! evictor ties up only the one block that it has claimed.

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;

use crate::sync::{AtomicU64, Ordering};

/// Blocks of at least this many bytes are offered.
pub const LARGE: u64 = 32 << 10;

pub(crate) const ENTRY_WORDS: usize = 8;

// The indices of an entry's words.
const STATE: usize = 0;
const BLOCK: usize = 1;
const LEN: usize = 2;
const USED_AT: usize = 3;
const SLOT: usize = 4;
const SEQUENCE: usize = 5;
const SENDER: usize = 6;
const ADDRESSEE: usize = 7;

// The tags of a `State`.
const OWNED: u64 = 0;
const SAMPLE: u64 = 1;
const SPARE: u64 = 2;
const CLAIMED_SAMPLE: u64 = 3;
const CLAIMED_SPARE: u64 = 4;
const EMPTY: u64 = 5;

/// The number that identifies an evictor has this many bits.
pub const EVICTOR_BITS: u32 = 29;

/// The length of that file in bytes. Each file has four times as many entries as the one before.
pub(crate) fn file_len(number: usize) -> usize {
    4096 << (2 * number)
}

/// How many files of entries a context may have.
pub(crate) const MAX_FILES: usize = 8;

/// The memory orders of an entry. A loom model overrides one of them with a weaker one, to show that it is needed.
pub(crate) trait Strength {
    // ORDERING(offer.block): Release: the owner's offer and the evictor's result come after everything that they did to
    // the block, the entry and the ring. Pairs with `TAKEN`.
    const GIVEN: Ordering = Ordering::Release;

    // ORDERING(offer.block): Acquire, wherever a process learns the state or takes the block. Pairs with `GIVEN`.
    const TAKEN: Ordering = Ordering::Acquire;
}

pub(crate) struct Full;
impl Strength for Full {}

/// The first word of an entry: `{generation:32 | evictor:29 | tag:3}`. Each offer has a new generation, so a claim
/// succeeds only for the offer that the evictor has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct State(u64);

impl State {
    fn tag(self) -> u64 {
        self.0 & 7
    }

    fn evictor(self) -> u32 {
        self.0 as u32 >> 3
    }

    fn with(self, tag: u64, evictor: u32) -> State {
        State(self.0 >> 32 << 32 | u64::from(evictor << 3) | tag)
    }

    fn next(self, tag: u64) -> State {
        State(self.0.wrapping_add(1 << 32)).with(tag, 0)
    }
}

/// A position in the owner's arena.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Location {
    /// The number of the segment.
    pub segment: u16,
    /// Bytes from the start of the segment.
    pub offset: u64,
}

impl Location {
    fn word(self) -> u64 {
        u64::from(self.segment) << 48 | self.offset
    }

    fn of_word(word: u64) -> Location {
        Location { segment: (word >> 48) as u16, offset: word & ((1 << 48) - 1) }
    }
}

/// Who has sent a sample, and to whom. The layer above gives these words their meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Route {
    /// The endpoint that has sent the sample.
    pub sender: u64,
    /// The only endpoint that reads the sample, or 0. For a copy in a key table, this is the sender.
    pub addressee: u64,
}

/// The sample that an offered block holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// Where the sample's ring slot is.
    pub slot: Location,
    /// The sample's number in its ring.
    pub sequence: u64,
    /// Who has sent it, and to whom.
    pub route: Route,
}

/// An entry as an evictor has read it. Another process wrote it, so nothing in it is trusted.
#[derive(Clone, Copy, Debug)]
pub struct EvictableBlock {
    state: State,
    /// Where the block starts.
    pub block: Location,
    /// The length of the block in bytes.
    pub len: u64,
    /// When the owner last used the block, in ns of CLOCK_MONOTONIC. A time in the future forbids eviction until then.
    pub used_at: u64,
    /// `None`: the block is a spare.
    pub sample: Option<Sample>,
}

impl EvictableBlock {
    /// The evictor that has claimed the block, and has not finished.
    pub fn evictor(&self) -> Option<u32> {
        matches!(self.state.tag(), CLAIMED_SAMPLE | CLAIMED_SPARE).then(|| self.state.evictor())
    }
}

/// The result of [`Entry::take_back`], which the owner calls before it frees a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TakenBack {
    /// The block with its pages.
    Whole,
    /// The block without the pages that are entirely inside it.
    Empty,
    /// Nothing yet, because an evictor has claimed the block.
    Claimed,
}

/// The shared words of one block.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'a>(pub(crate) &'a [AtomicU64; ENTRY_WORDS]);

impl Entry<'_> {
    fn state<S: Strength>(self) -> State {
        State(self.0[STATE].load(S::TAKEN))
    }

    fn compare_and_swap(self, from: State, to: State, order: Ordering) -> bool {
        self.0[STATE].compare_exchange(from.0, to.0, order, Ordering::Relaxed).is_ok()
    }

    fn store(self, word: usize, value: u64) {
        self.0[word].store(value, Ordering::Relaxed);
    }

    fn load(self, word: usize) -> u64 {
        self.0[word].load(Ordering::Relaxed)
    }
}

/// The owner's operations.
impl Entry<'_> {
    /// Stores which block the entry describes. The entry must be OWNED.
    pub(crate) fn describe(self, block: Location, len: u64) {
        self.store(BLOCK, block.word());
        self.store(LEN, len);
    }

    /// Offers a block that holds a sample. Does nothing unless the entry is OWNED.
    pub(crate) fn offer_sample<S: Strength>(self, sample: Sample, sent_at: u64) {
        let state = self.state::<S>();
        if state.tag() != OWNED {
            return;
        }
        self.store(USED_AT, sent_at);
        self.store(SLOT, sample.slot.word());
        self.store(SEQUENCE, sample.sequence);
        self.store(SENDER, sample.route.sender);
        self.store(ADDRESSEE, sample.route.addressee);
        self.0[STATE].store(state.next(SAMPLE).0, S::GIVEN);
    }

    /// Offers a block that the owner no longer uses. If the entry is OWNED and `used_at` is given, the block must not
    /// be evicted before that time.
    pub(crate) fn offer_spare<S: Strength>(self, used_at: Option<u64>) {
        let state = self.state::<S>();
        if state.tag() != OWNED {
            return self.retired::<S>();
        }
        if let Some(used_at) = used_at {
            self.store(USED_AT, used_at);
        }
        self.0[STATE].store(state.next(SPARE).0, S::GIVEN);
    }

    /// Turns an offered sample that the owner has retired into a spare.
    pub(crate) fn retired<S: Strength>(self) {
        let state = self.state::<S>();
        if state.tag() == SAMPLE {
            // If an evictor is faster, the block is gone, and the next `withdraw` finds that out.
            self.compare_and_swap(state, state.next(SPARE), S::GIVEN);
        }
    }

    /// Ends the offer. Returns false if an evictor was faster.
    pub(crate) fn withdraw<S: Strength>(self) -> bool {
        let state = self.state::<S>();
        match state.tag() {
            OWNED => true,
            SAMPLE | SPARE => self.compare_and_swap(state, state.with(OWNED, 0), S::TAKEN),
            _ => false,
        }
    }

    /// Makes the entry OWNED, unless an evictor is at work on the block.
    pub(crate) fn take_back<S: Strength>(self) -> TakenBack {
        if self.withdraw::<S>() {
            return TakenBack::Whole;
        }
        let state = self.state::<S>();
        if state.tag() != EMPTY {
            return TakenBack::Claimed;
        }
        self.store(STATE, state.with(OWNED, 0).0);
        TakenBack::Empty
    }

    pub(crate) fn is_evicted(self) -> bool {
        !matches!(self.state::<Full>().tag(), OWNED | SAMPLE | SPARE)
    }

    /// Whether an evictor may still store into a ring slot because of this entry.
    pub(crate) fn may_touch_a_ring<S: Strength>(self) -> bool {
        self.state::<S>().tag() == CLAIMED_SAMPLE
    }
}

/// The evictor's operations.
impl Entry<'_> {
    /// The offer, if the block is offered or claimed. The words may belong to different offers, but then
    /// [`claim`](Self::claim) fails.
    pub(crate) fn read<S: Strength>(self) -> Option<EvictableBlock> {
        let state = self.state::<S>();
        let sample = match state.tag() {
            SAMPLE | CLAIMED_SAMPLE => Some(Sample {
                slot: Location::of_word(self.load(SLOT)),
                sequence: self.load(SEQUENCE),
                route: Route { sender: self.load(SENDER), addressee: self.load(ADDRESSEE) },
            }),
            SPARE | CLAIMED_SPARE => None,
            _ => return None,
        };
        let block = Location::of_word(self.load(BLOCK));
        Some(EvictableBlock { state, block, len: self.load(LEN), used_at: self.load(USED_AT), sample })
    }

    /// Takes the block, if the entry has not changed since `offer` was read. If the offer names an evictor, that
    /// evictor's process must be dead.
    pub(crate) fn claim<S: Strength>(self, offer: &EvictableBlock, evictor: u32) -> bool {
        let tag = if offer.sample.is_some() { CLAIMED_SAMPLE } else { CLAIMED_SPARE };
        self.compare_and_swap(offer.state, offer.state.with(tag, evictor), S::TAKEN)
    }

    /// Ends a claim. The sample is retired by now.
    pub(crate) fn finish<S: Strength>(self, offer: &EvictableBlock, is_empty: bool) {
        let state = if is_empty {
            offer.state.next(EMPTY)
        } else if offer.evictor().is_some() {
            // The dead evictor may have freed pages, so the owner must not get the block back as a whole one.
            offer.state
        } else {
            offer.state.next(SPARE)
        };
        self.0[STATE].store(state.0, S::GIVEN);
    }
}

pub(crate) fn entry_at(words: &[AtomicU64], index: usize) -> Option<Entry<'_>> {
    words.get(index * ENTRY_WORDS..)?.first_chunk().map(Entry)
}
