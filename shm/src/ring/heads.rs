//! Loading the heads of rings, in such a way that a joining reader misses no sample that is published meanwhile.
//!
//! The generation of a topic changes when a reader joins. The writer commits a sample, executes a fence, and then loads
//! the generation. The reader changes the generation, executes a fence, and then loads the head. So at least one of the
//! two sees the other. Either the head that the reader starts from includes the sample, or the writer sees that there
//! is a new reader and notifies it of the sample.

use super::slot::MAX_SEQUENCE;
use super::strength::{Full, Strength};
use crate::sync::{AtomicU64, Ordering};

/// Loads the generation of a topic's readers. A writer calls this after a commit and before it reads the list of
/// readers. The fence in here is also the one that [`unread::mark`](crate::unread::mark) needs.
#[inline]
pub fn generation_after_commit(generation: &AtomicU64) -> u64 {
    generation_with::<Full>(generation)
}

/// Loads a ring's head, for a reader that has just registered itself and changed the generation.
#[inline]
pub fn head_after_registering(head: &AtomicU64) -> u64 {
    head_with::<Full>(head)
}

/// Loads a ring's head, for a reader that the writer knows already.
#[inline]
pub fn newest(head: &AtomicU64) -> u64 {
    // ORDERING(ring.head): Acquire: the samples up to the head are seen with it. Pairs with `Writer::commit`.
    clamp_head(head.load(Ordering::Acquire))
}

/// Clamps a head that a peer wrote to the highest possible sequence number, so that adding 1 cannot overflow.
#[inline]
pub fn clamp_head(head: u64) -> u64 {
    head.min(MAX_SEQUENCE)
}

/// Loads the heads of several rings of one writer as they were at one moment. The caller has registered itself as a
/// reader of each ring. `None` if the writer published meanwhile: the caller should try again.
///
/// This loads all heads once, and then all of them again. Heads only grow, so a head that is the same in both rounds
/// did not change in between. If that holds for all of them, they all had these values at the moment between the
/// rounds. So the result is a consistent snapshot: if it includes a sample, it includes all earlier samples of the
/// writer in every ring.
pub fn heads_at_once(heads: &[&AtomicU64]) -> Option<Vec<u64>> {
    heads_with::<Full>(heads)
}

pub(super) fn heads_with<S: Strength>(heads: &[&AtomicU64]) -> Option<Vec<u64>> {
    S::registered();
    // ORDERING(ring.cut): Acquire: say the writer commits to ring A and then to ring B. If the first round sees B's new
    // head, the second round sees A's. Pairs with `Writer::commit`.
    let first: Vec<u64> = heads.iter().map(|head| head.load(S::FIRST_ROUND)).collect();
    let same = |(head, first): (&&AtomicU64, &u64)| head.load(Ordering::Acquire) == *first;
    let is_unchanged = !S::SECOND_ROUND || heads.iter().zip(&first).all(same);
    is_unchanged.then(|| first.into_iter().map(clamp_head).collect())
}

#[inline]
pub(super) fn generation_with<S: Strength>(generation: &AtomicU64) -> u64 {
    S::published();
    // ORDERING(ring.join): Acquire: what the joiner wrote before it changed the generation is seen with the change.
    generation.load(Ordering::Acquire)
}

#[inline]
pub(super) fn head_with<S: Strength>(head: &AtomicU64) -> u64 {
    S::registered();
    newest(head)
}
