//! The unread mask: which writers a reader still has to read from, and when a writer that leaves may free its memory.
//!
//! A reader may have thousands of writers. Checking all their rings after each wake-up would take too long. So writers
//! are grouped into 64 classes by their slot in the registry (slot index modulo 64), and a reader has a bit for each
//! class. Writers that share a class cost the reader a needless check now and then, but never a sample.
//!
//! # The two words of a reader
//! - `pending`: writers set bits, and only the reader clears them. A set bit means: a writer of this class has
//!   published something since the reader last took the bit.
//! - `draining`: only the reader writes it, and one thread at a time. A set bit means: the reader has taken the bit
//!   from `pending`, but has not read everything of that class yet.
//!
//! # The same two words of a writer
//! Every endpoint's hot cell has these two words, `HotCell::pending()` and `HotCell::draining()`. A writer has nothing
//! to read, so its cell reuses them for purposes outside this module:
//!
//! | word | in a reader's cell | in a writer's cell |
//! |---|---|---|
//! | first | `pending` | when the writer last asserted its liveliness |
//! | second | `draining` | `wanted` of [`credit`](crate::credit): the sample for whose acknowledgement it waits, or 0 |
//!
//! # Rules
//! 1. A writer commits a sample, executes a `SeqCst` fence, and then [`mark`]s its class at each reader. If the bit was
//!    set already, the writer must still check the reader's doorbell: the writer that set the bit may have died before
//!    it rang.
//! 2. A reader calls [`take_pending`]. The bits enter `draining` *before* they leave `pending`. So anybody who reads
//!    `pending` first and `draining` second finds each unread class in at least one of them.
//! 3. The reader then reads the heads of all writers in the classes that it got, and reads their samples. It calls
//!    [`finish`] with the classes that it has read to the end. A sample that was committed after the reader loaded the
//!    head has set a `pending` bit again.
//! 4. A writer that leaves publishes no more, and makes sure that its last sample is marked. It frees its memory only
//!    when [`is_drained`] for each of its readers.
//!
//! # When a process dies
//! If a writer dies between commit and mark, the process that cleans up after the writer marks its class. If a reader
//! dies, its words are freed with its slot in the registry, and no writer waits for them.

mod ready;
mod watermarks;

pub use ready::{GROUPS, Groups, READY_WORDS, ReadyMask, group_of};
pub use watermarks::Watermarks;

use crate::crash_point;
use crate::sync::{AtomicBool, AtomicU64, Ordering, fence};

/// The bit of a writer's class. `slot` is the index of its slot in the registry.
#[inline]
pub fn class_of(slot: u32) -> u64 {
    1 << (slot % 64)
}

/// Notifies a reader that a writer of class `bit` has committed a sample. Returns whether the bit was clear before. The
/// caller has executed a `fence(SeqCst)` since the commit, and must check the reader's doorbell in either case.
#[inline]
pub fn mark(pending: &AtomicU64, bit: u64) -> bool {
    // ORDERING(drain.mark): a bit that is set needs no second store. If the reader clears it after this load, it sees
    // the new head, because the fence after the commit pairs with the fence of `take_pending`.
    if pending.load(Ordering::Relaxed) & bit != 0 {
        return false;
    }
    pending.fetch_or(bit, Ordering::Release) & bit == 0
}

/// Like [`mark`], for a caller that has not executed the fence since the commit.
#[inline]
pub fn mark_after_commit(pending: &AtomicU64, bit: u64) -> bool {
    // ORDERING(drain.mark): the commit comes before the read of the bit. Pairs with the fence of `take_pending`.
    fence(Ordering::SeqCst);
    mark(pending, bit)
}

/// Whether a writer has marked a class since the reader last took the bits.
#[inline]
pub fn is_marked(pending: &AtomicU64) -> bool {
    pending.load(Ordering::Relaxed) != 0
}

/// Moves the bits from `pending` to `draining`. Returns all classes that the reader now has to read, including those
/// that were in `draining` before. The reader loads the heads of their writers after this.
#[inline]
pub fn take_pending(pending: &AtomicU64, draining: &AtomicU64) -> u64 {
    take_with::<Full>(pending, draining)
}

/// Called by the reader when it has read everything of the classes `bits`.
#[inline]
pub fn finish(draining: &AtomicU64, bits: u64) {
    finish_with::<Full>(draining, bits);
}

/// Makes the reader check the classes `bits` although no writer has marked them. The reader loads the heads of their
/// writers after this call.
#[inline]
pub fn keep(draining: &AtomicU64, bits: u64) {
    draining.fetch_or(bits, Ordering::AcqRel);
}

/// Whether a reader has read everything of the classes `bits`. This stays true until a writer marks one of them.
#[inline]
pub fn is_drained(pending: &AtomicU64, draining: &AtomicU64, bits: u64) -> bool {
    drained_with::<Full>(pending, draining, bits)
}

/// The classes that a reader has not read completely. Needs no lock, for the same reason as [`is_idle`].
#[inline]
pub fn classes(pending: &AtomicU64, draining: &AtomicU64) -> u64 {
    classes_with::<Full>(pending, draining)
}

/// Whether a thread may skip a reader without taking the reader's lock, while other threads use that reader. The reader
/// is idle if it has no unread class, and none of the flags in `reasons` is set. Each flag is a reason to poll the
/// reader even without a mark.
///
/// A thread that holds the lock moves a mark from `pending` to `draining`. It may then set a reason, before it calls
/// [`finish`]. This function loads the words in the same order, so it finds the mark or the reason. If this returns
/// true, the caller also sees all other stores that preceded [`finish`].
#[inline]
pub fn is_idle<const N: usize>(pending: &AtomicU64, draining: &AtomicU64, reasons: [&AtomicBool; N]) -> bool {
    idle_with::<Full, N>(pending, draining, reasons)
}

/// The result of [`request_recheck`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Recheck {
    /// The reader has already read everything, so it need not check.
    HasReadAll,
    /// The class is now marked. The reader checks it once its doorbell rings.
    Marked,
    /// The class was already marked, and the reader will check it because of that mark.
    WasMarked,
}

/// Makes a reader check the class `bit` again. Does not mark a class that the reader has read completely, because the
/// class would then look unread. The caller must keep the writer from committing meanwhile.
pub fn request_recheck(pending: &AtomicU64, draining: &AtomicU64, bit: u64) -> Recheck {
    // ORDERING(drain.cover): Acquire: a bit that has left `pending` is in `draining` until its class has been read
    // completely.
    let had_taken_every_mark = pending.load(Ordering::Acquire) & bit == 0;
    let marked = !is_drained(pending, draining, bit) && mark(pending, bit);
    // ORDERING(drain.finish): Acquire: the reader has read what it finished.
    if had_taken_every_mark && draining.load(Ordering::Acquire) & bit == 0 {
        Recheck::HasReadAll
    } else if marked {
        Recheck::Marked
    } else {
        Recheck::WasMarked
    }
}

/// The steps of the protocol whose order matters. A model runs the protocol with one of them weakened.
pub(crate) trait Strength {
    /// The reader calls this after clearing `pending`, before it loads heads.
    // ORDERING(drain.mark): pairs with the fence between a writer's commit and its `mark`.
    #[inline]
    fn taken() {
        fence(Ordering::SeqCst);
    }

    // ORDERING(drain.finish): Release: the reads of the samples are over before the writer frees their memory. Pairs
    // with `is_drained`.
    // ORDERING(drain.idle): Release: the reasons to poll come before the cleared bit. Pairs with `is_idle`.
    const FINISHED: Ordering = Ordering::Release;

    /// Whether the bits enter `draining` before they leave `pending`.
    const COVERED: bool = true;

    // ORDERING(drain.idle): Acquire: a mark that has left `pending` is found in `draining`. Pairs with `take_pending`.
    const IDLE_PENDING: Ordering = Ordering::Acquire;

    // ORDERING(drain.idle): Acquire: a reason to poll that was set before `finish` is found. Pairs with `finish`.
    const IDLE_DRAINING: Ordering = Ordering::Acquire;
}

pub(crate) struct Full;
impl Strength for Full {}

#[inline]
pub(crate) fn take_with<S: Strength>(pending: &AtomicU64, draining: &AtomicU64) -> u64 {
    let old = draining.load(Ordering::Relaxed);
    let bits = pending.load(Ordering::Relaxed);
    if bits == 0 {
        return old;
    }
    if S::COVERED {
        // A writer may learn from this store, instead of the one in `finish`, that other classes are finished. So it
        // needs the same memory order.
        draining.store(old | bits, S::FINISHED);
    }
    crash_point!("drain.covered");
    // ORDERING(drain.cover): Release: a writer that sees the bits gone from here sees them in `draining`. Pairs with
    // `is_drained`. Acquire: the reader sees the heads of the writers that marked.
    // ORDERING(drain.idle): the same Release pairs with `is_idle`.
    pending.fetch_and(!bits, Ordering::AcqRel);
    crash_point!("drain.taken");
    if !S::COVERED {
        draining.store(old | bits, S::FINISHED);
    }
    S::taken();
    old | bits
}

#[inline]
pub(crate) fn finish_with<S: Strength>(draining: &AtomicU64, bits: u64) {
    draining.store(draining.load(Ordering::Relaxed) & !bits, S::FINISHED);
}

#[inline]
pub(crate) fn drained_with<S: Strength>(pending: &AtomicU64, draining: &AtomicU64, bits: u64) -> bool {
    // ORDERING(drain.cover): Acquire, and `pending` before `draining`: if the bit is gone from the first, the second is
    // at least as new as at that moment. ORDERING(drain.finish): Acquire: the reader's reads are over before the caller
    // frees the memory.
    pending.load(Ordering::Acquire) & bits == 0 && draining.load(Ordering::Acquire) & bits == 0
}

#[inline]
fn idle_with<S: Strength, const N: usize>(
    pending: &AtomicU64,
    draining: &AtomicU64,
    reasons: [&AtomicBool; N],
) -> bool {
    classes_with::<S>(pending, draining) == 0 && !reasons.iter().any(|reason| reason.load(Ordering::Relaxed))
}

#[inline]
fn classes_with<S: Strength>(pending: &AtomicU64, draining: &AtomicU64) -> u64 {
    pending.load(S::IDLE_PENDING) | draining.load(S::IDLE_DRAINING)
}

#[cfg(test)]
mod models;
#[cfg(all(test, not(loom)))]
mod tests;
