//! A cell of a work queue: several consumers share the items of one producer. Each item goes to one of them, which
//! acknowledges it once.
//!
//! A cell has two words and stands for one item at a time. The item's number is its sequence number in the producer's
//! ring. Consumers change a cell only by compare-and-swap, so of two that try the same change, one succeeds.
//!
//! # The words
//! - `claim`, from the high bit down: `{item:28 | attempt:12 | member:22 | state:2}`. The state is free, claimed or
//!   acknowledged. The member is the consumer that has claimed the item. Each claim increments the attempt, so no two
//!   claims of a cell are the same word, and every operation with an outdated claim fails. No valid state is 0. A cell
//!   of zeros is *lost*: somebody has truncated the file, and the item's state is unknown.
//! - `lease`: `{tag:16 | end:48}`: when a claim runs out, in µs of CLOCK_MONOTONIC. The tag says which claim it is: it
//!   is a hash of the whole `claim` word. 0: no claim has a lease. A consumer may stall before it writes the lease of
//!   its claim. When the consumer continues later, the tag keeps it from changing the lease of a newer claim.
//!
//! # Rules
//! 1. The producer [`open`](Cell::open)s a cell for item n before it commits sample n, and only after the cell's last
//!    item was acknowledged. So a consumer that sees n in the ring's head finds the cell open for n.
//! 2. A consumer checks an item's [`status`](Cell::status). It may take the item if nobody has claimed it, if the
//!    consumer that claimed it is dead, or if the lease has run out. It [`take`](Cell::take)s the item by replacing
//!    exactly the word that it saw, and then writes the lease.
//! 3. The consumer [`ack`](Cell::ack)nowledges the item, or [`give_back`](Cell::give_back)s it. Both fail if another
//!    consumer has claimed the item since.
//! 4. After an acknowledgement the consumer executes a fence, and then checks whether all items of a finished stream
//!    are acknowledged. If two consumers acknowledge the last two items at once, at least one of them sees both, and
//!    notifies the others.
//!
//! # When a consumer dies
//! - After claiming an item, before writing the lease: others see that the consumer is dead, and take the item. If the
//!   consumer is only stalled, the next consumer that checks the item writes the lease for it.
//! - After an acknowledgement, before notifying anybody: the producer and the other consumers notice when they next
//!   check for dead processes.
//!
//! All cells of a producer are in one file: `table.rs`.

use crate::crash_point;
use crate::sync::{AtomicU64, Ordering, fence};

#[cfg(test)]
mod models;
mod table;
#[cfg(all(test, not(loom)))]
mod tests;

pub use table::{MAX_ITEMS, Table, TableError};

/// How many words a cell has.
pub const CELL_WORDS: usize = 2;

const ITEM_BITS: u32 = 28;
const ATTEMPT_BITS: u32 = 12;
const MEMBER_BITS: u32 = 22;
const STATE_BITS: u32 = 2;
const MEMBER_SHIFT: u32 = STATE_BITS;
const ATTEMPT_SHIFT: u32 = MEMBER_SHIFT + MEMBER_BITS;
const ITEM_SHIFT: u32 = ATTEMPT_SHIFT + ATTEMPT_BITS;
const END_BITS: u32 = 48;

const FREE: u64 = 1;
const CLAIMED: u64 = 2;
const ACKED: u64 = 3;

const fn low(bits: u32) -> u64 {
    (1 << bits) - 1
}

/// Identifies a consumer by a number. The caller provides the check whether the consumer with a given number is alive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Member(u32);

impl Member {
    /// The consumer with this number. Only the low 22 bits are kept.
    pub fn new(number: u32) -> Member {
        Member(number & low(MEMBER_BITS) as u32)
    }

    /// The consumer's number.
    pub fn number(self) -> u32 {
        self.0
    }
}

/// The `claim` word of a cell.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Claim(u64);

impl Claim {
    fn new(item: u64, attempt: u64, member: Member, state: u64) -> Claim {
        let member = u64::from(member.0) << MEMBER_SHIFT;
        Claim((item & low(ITEM_BITS)) << ITEM_SHIFT | (attempt & low(ATTEMPT_BITS)) << ATTEMPT_SHIFT | member | state)
    }

    /// The word as it is stored in the cell.
    pub fn word(self) -> u64 {
        self.0
    }

    /// The claim that this word stands for.
    pub fn from_word(word: u64) -> Claim {
        Claim(word)
    }

    fn is_lost(self) -> bool {
        self.state() == 0
    }

    fn state(self) -> u64 {
        self.0 & low(STATE_BITS)
    }

    fn attempt(self) -> u64 {
        self.0 >> ATTEMPT_SHIFT & low(ATTEMPT_BITS)
    }

    fn is_done(self, item: u64) -> bool {
        // If the cell holds another item, it is a later item, which the producer opened after `item` was acknowledged.
        let is_same_item = self.0 >> ITEM_SHIFT == item & low(ITEM_BITS);
        !self.is_lost() && (!is_same_item || self.state() == ACKED)
    }

    /// The `claim` word that the cell has when this claim is given back. The word stays the same until a consumer
    /// claims the item again.
    pub fn offer(self) -> u64 {
        self.with_state(FREE).0
    }

    /// The consumer that has claimed the item.
    pub fn member(self) -> Member {
        Member((self.0 >> MEMBER_SHIFT & low(MEMBER_BITS)) as u32)
    }

    fn with_state(self, state: u64) -> Claim {
        Claim(self.0 & !low(STATE_BITS) | state)
    }

    fn tag(self) -> u64 {
        (self.0 >> STATE_BITS).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> END_BITS
    }
}

/// The present time, and how long a new claim lasts, in µs.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The current time of CLOCK_MONOTONIC.
    pub now: u64,
    /// How long a claim lasts.
    pub lease: u64,
}

impl Clock {
    /// When a claim that is made now runs out.
    fn end(self) -> u64 {
        self.now.saturating_add(self.lease).min(low(END_BITS))
    }
}

/// Whether an item can be claimed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ItemStatus {
    /// The item can be claimed. Pass this word to [`Cell::take`].
    Open(Claim),
    /// A live consumer has claimed the item until this time, in µs of CLOCK_MONOTONIC.
    Busy(u64),
    /// No consumer can take the item any more: it is acknowledged, or its cell [is lost](Cell::is_lost).
    Done,
}

/// The fences, memory orders and checks of the protocol. A loom model overrides one of them with a weaker one, to show
/// that it is needed.
trait Strength {
    // ORDERING(claim.done): Release: the consumer's reads of the sample are over before the producer uses its memory
    // again. Pairs with `load_claim`.
    const DONE: Ordering = Ordering::Release;

    /// Whether a change compares the word in the cell with the expected one.
    const COMPARED: bool = true;

    /// The tag of a claim's lease.
    // ORDERING(claim.lease): the two words of a cell are written in no order. None is needed, because the tag says to
    // which claim a lease belongs. Pairs with `lease_end`.
    fn tag(claim: Claim) -> u64 {
        claim.tag()
    }

    // ORDERING(claim.last): the consumer acknowledges before it reads the other items and the end of the stream.
    // Pairs with this fence of a consumer that acknowledges another item, and the fence of the producer that ends the
    // stream.
    #[inline]
    fn acked() {
        fence(Ordering::SeqCst);
    }
}

struct Full;
impl Strength for Full {}

/// The cell of an item.
#[derive(Clone, Copy)]
pub struct Cell<'a> {
    claim: &'a AtomicU64,
    lease: &'a AtomicU64,
}

impl<'a> Cell<'a> {
    /// The cell of `item` (from 1) in the table `words`. `None` if the table is empty.
    pub fn of(words: &'a [AtomicU64], item: u64) -> Option<Cell<'a>> {
        let count = (words.len() / CELL_WORDS) as u64;
        let at = (item.checked_sub(1)?.checked_rem(count)?) as usize * CELL_WORDS;
        Some(Cell { claim: words.get(at)?, lease: words.get(at + 1)? })
    }

    /// Assigns the cell to `item`, as unclaimed. Only the producer calls this, after the cell's previous item was
    /// acknowledged and before it commits the sample. The commit also publishes the cell.
    pub fn open(&self, item: u64) {
        // Clear the previous item's lease: its tag could match a new claim.
        self.lease.store(0, Ordering::Relaxed);
        self.claim.store(Claim::new(item, 0, Member(0), FREE).0, Ordering::Relaxed);
        crash_point!("claim.opened");
    }

    /// Whether `item`, which was published, is acknowledged.
    pub fn is_done(&self, item: u64) -> bool {
        self.load_claim().is_done(item)
    }

    fn load_claim(&self) -> Claim {
        // ORDERING(claim.done): Acquire: the consumer's reads are over before the producer uses the memory again.
        // ORDERING(claim.last): this load comes after the fence of an acknowledgement. So of two consumers one sees
        // both.
        Claim(self.claim.load(Ordering::Acquire))
    }

    /// Whether an opened cell reads as zeros, because its file was truncated.
    pub fn is_lost(&self) -> bool {
        Claim(self.claim.load(Ordering::Relaxed)).is_lost()
    }

    /// The status of `item`, which must have been published. `is_alive` returns whether a consumer is alive.
    pub fn status(&self, item: u64, clock: Clock, is_alive: impl FnOnce(Member) -> bool) -> ItemStatus {
        self.status_with::<Full>(item, clock, is_alive)
    }

    fn status_with<S: Strength>(&self, item: u64, clock: Clock, is_alive: impl FnOnce(Member) -> bool) -> ItemStatus {
        let found = self.load_claim();
        if found.is_lost() || found.is_done(item) {
            return ItemStatus::Done;
        }
        if found.state() != CLAIMED || !is_alive(found.member()) {
            return ItemStatus::Open(found);
        }
        match self.lease_end::<S>(found, clock) {
            end if end <= clock.now => ItemStatus::Open(found),
            end => ItemStatus::Busy(end),
        }
    }

    /// When this claim expires. Writes the lease if the claim has none yet, because the consumer that made the claim
    /// may be stalled.
    fn lease_end<S: Strength>(&self, claim: Claim, clock: Clock) -> u64 {
        // ORDERING(claim.lease): a lease counts only for the claim whose tag it has. Pairs with the store below, of any
        // consumer.
        let lease = self.lease.load(Ordering::Relaxed);
        if lease != 0 && lease >> END_BITS == S::tag(claim) {
            return lease & low(END_BITS);
        }
        // If this fails, another consumer has just written a lease.
        let new = S::tag(claim) << END_BITS | clock.end();
        let _ = self.lease.compare_exchange(lease, new, Ordering::Relaxed, Ordering::Relaxed);
        clock.end()
    }

    /// Claims an item with the word that [`status`](Self::status) returned. `None` if another consumer claimed it
    /// first.
    pub fn take(&self, seen: Claim, item: u64, me: Member, clock: Clock) -> Option<Claim> {
        self.take_with::<Full>(seen, item, me, clock)
    }

    fn take_with<S: Strength>(&self, seen: Claim, item: u64, me: Member, clock: Clock) -> Option<Claim> {
        let claim = Claim::new(item, seen.attempt().wrapping_add(1), me, CLAIMED);
        let taken = self.swap::<S>(seen, claim, Ordering::Relaxed);
        crash_point!("claim.claimed");
        if taken {
            self.lease_end::<S>(claim, clock);
        }
        taken.then_some(claim)
    }

    /// Acknowledges the item of this claim. Returns false if another consumer has claimed the item since. After a
    /// success the consumer checks whether this was the last item, and needs no further fence for that.
    #[must_use = "the item may have been given to another consumer"]
    pub fn ack(&self, claim: Claim) -> bool {
        self.ack_with::<Full>(claim)
    }

    fn ack_with<S: Strength>(&self, claim: Claim) -> bool {
        let acked = self.swap::<S>(claim, claim.with_state(ACKED), S::DONE);
        crash_point!("claim.acked");
        S::acked();
        acked
    }

    /// Gives the item of this claim back, so that any consumer may take it. False: another consumer has claimed it
    /// since.
    #[must_use = "the item may have been given to another consumer"]
    pub fn give_back(&self, claim: Claim) -> bool {
        self.swap::<Full>(claim, claim.with_state(FREE), Ordering::Relaxed)
    }

    /// Changes the `claim` word, if it is still `from`.
    fn swap<S: Strength>(&self, from: Claim, to: Claim, success: Ordering) -> bool {
        if !S::COMPARED {
            self.claim.store(to.0, success);
            return true;
        }
        self.claim.compare_exchange(from.0, to.0, success, Ordering::Relaxed).is_ok()
    }
}
