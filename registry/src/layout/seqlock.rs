//! How a slot is reused while other processes read it: the directory word is a seqlock over the slot's data (hot cell
//! and detail slot).
//!
//! A new tenant claims the slot (the word changes), fills it, and publishes it (the word changes again). A reader loads
//! the word, reads the slot, and loads the word again. The reader trusts what it read only if the second word has the
//! same tenant, in a readable state. No process waits for another: if a tenant dies or is stopped while it fills the
//! slot, the word stays CLAIMED, and readers skip it.

use super::word::{SlotState, Word};
use shoal_shm::sync::{AtomicU64, Ordering, fence};

/// How often a state change is tried again when another thread of the owner changes the same slot.
const MAX_TRIES: usize = 64;

/// The steps of the protocol. A loom model overrides one of them with a weaker one, to show that it is needed.
pub(crate) trait Strength {
    /// The fence between the claim and the first write of the new tenant.
    #[inline]
    fn claimed() {
        // ORDERING(registry.slot): Release; pairs with `after_read`: a reader that read a word written after this sees
        // the claim.
        fence(Ordering::Release);
    }

    /// The fence between a reader's last read of the slot and its second load of the directory word.
    #[inline]
    fn after_read() {
        // ORDERING(registry.slot): Acquire; pairs with `claimed`.
        fence(Ordering::Acquire);
    }

    /// Changes the directory word from `from` to `to`, unless another thread has changed it first.
    // ORDERING(registry.slot): Release; pairs with `load`. Acquire: what the last tenant wrote comes before what we
    // write.
    #[inline]
    fn exchange(cell: &AtomicU64, from: Word, to: Word) -> bool {
        cell.compare_exchange(from.0, to.0, Ordering::AcqRel, Ordering::Relaxed).is_ok()
    }

    #[inline]
    fn next(incarnation: u32) -> u32 {
        incarnation.wrapping_add(1)
    }

    /// Whether an endpoint in this state has chosen its starting sample for each peer.
    #[inline]
    fn has_joined(state: SlotState) -> bool {
        state == SlotState::Live
    }
}

pub(crate) struct Full;
impl Strength for Full {}

/// Loads the word, and makes visible what the slot's tenant wrote before it.
#[inline]
pub(crate) fn load(cell: &AtomicU64) -> Word {
    // ORDERING(registry.slot): Acquire; pairs with `store` and `exchange`.
    Word(cell.load(Ordering::Acquire))
}

/// Changes the word. The caller is the owner or its only reaper.
#[inline]
pub(crate) fn store(cell: &AtomicU64, word: Word) {
    // ORDERING(registry.slot): Release; pairs with `load`.
    cell.store(word.0, Ordering::Release);
}

/// Makes a slot free for the next tenant. The caller is the last tenant, or its only reaper.
#[inline]
pub(crate) fn release(cell: &AtomicU64, last: Word) {
    release_with::<Full>(cell, last);
}

fn release_with<S: Strength>(cell: &AtomicU64, last: Word) {
    store(cell, Word::free(S::next(last.incarnation())));
}

/// Changes the state of a tenant's slot if it is one of `from`. Returns the new word on success. Two threads may do
/// this at once: each then starts from the state that the other one left.
pub(crate) fn advance(cell: &AtomicU64, incarnation: u32, from: &[SlotState], to: SlotState) -> Option<Word> {
    advance_with::<Full>(cell, incarnation, from, to)
}

fn advance_with<S: Strength>(cell: &AtomicU64, incarnation: u32, from: &[SlotState], to: SlotState) -> Option<Word> {
    for _ in 0..MAX_TRIES {
        let seen = load(cell);
        if seen.incarnation() != incarnation || !from.contains(&seen.state()?) {
            return None;
        }
        let next = seen.with_state(to);
        if S::exchange(cell, seen, next) {
            return Some(next);
        }
    }
    None
}

/// Whether an endpoint in this `state` receives every sample that is sent from now on.
#[inline]
pub(crate) fn has_joined(state: SlotState) -> bool {
    // ORDERING(registry.joined): LIVE was loaded with Acquire; pairs with `Slots::publish`. The endpoint read its
    // peers' last sequence numbers before it became LIVE, so its starting point is before any sample that is committed
    // from now on.
    Full::has_joined(state)
}

/// Claims a free slot. If this returns true, the caller may write the hot cell and the detail.
#[inline]
#[must_use]
pub(crate) fn claim(cell: &AtomicU64, free: Word, claimed: Word) -> bool {
    claim_with::<Full>(cell, free, claimed)
}

#[inline]
pub(crate) fn claim_with<S: Strength>(cell: &AtomicU64, free: Word, claimed: Word) -> bool {
    let won = S::exchange(cell, free, claimed);
    if won {
        S::claimed();
    }
    won
}

/// Runs `f` on a readable slot, and returns the word after it and the result. `None` when the slot is not readable, or
/// when it was reused meanwhile. `f` must read with relaxed loads only.
#[inline]
pub(crate) fn read<T>(cell: &AtomicU64, f: impl FnOnce(Word) -> Option<T>) -> Option<(Word, T)> {
    read_with::<Full, T>(cell, f)
}

#[inline]
pub(crate) fn read_with<S: Strength, T>(cell: &AtomicU64, f: impl FnOnce(Word) -> Option<T>) -> Option<(Word, T)> {
    let before = load(cell);
    if !before.is_readable() {
        return None;
    }
    let answer = f(before)?;
    S::after_read();
    let after = Word(cell.load(Ordering::Relaxed));
    (after.same_tenant(before) && after.is_readable()).then_some((after, answer))
}

#[cfg(test)]
mod models;
