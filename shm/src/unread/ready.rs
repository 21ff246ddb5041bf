//! The ready mask: which readers of a context have got a sample since its callback thread last checked.
//!
//! A context may have thousands of readers with callbacks, and checking all their unread masks after each wake-up would
//! take too long. So the readers are in [`GROUPS`] groups by their slot in the registry, and the context has a bit for
//! each group.
//!
//! # Rules
//! 1. A writer marks the reader, sets the bit of the reader's group, executes a fence, and rings the thread's doorbell.
//! 2. The thread arms its doorbell, which executes a fence. It takes the bits, and checks the readers of those groups.
//!
//! So the thread finds the bit and with it the mark, or the writer finds the thread parked. If a writer dies before it
//! has set the bit, the process that cleans up after the writer sets it.

use std::ops::BitOr;

use crate::bits::bits;
use crate::sync::{AtomicU64, Ordering, fence};

/// The words of a ready mask. They fill a cache line.
pub const READY_WORDS: usize = 8;

/// How many groups of readers there are.
pub const GROUPS: usize = 64 * READY_WORDS;

/// The group of the reader in the registry's slot with this index.
#[inline]
pub fn group_of(slot: u32) -> usize {
    slot as usize % GROUPS
}

/// A set of groups, in private memory.
#[derive(Clone, Copy, Default)]
pub struct Groups([u64; READY_WORDS]);

impl Groups {
    /// Adds a group, which must be below [`GROUPS`].
    #[inline]
    pub fn insert(&mut self, group: usize) {
        self.0[group / 64] |= 1 << (group % 64);
    }

    /// Removes a group, which must be below [`GROUPS`].
    #[inline]
    pub fn remove(&mut self, group: usize) {
        self.0[group / 64] &= !(1 << (group % 64));
    }

    /// Calls `f` for each group, in ascending order.
    #[inline]
    pub fn for_each(self, mut f: impl FnMut(usize)) {
        for (index, word) in self.0.into_iter().enumerate() {
            for bit in bits(word) {
                f(64 * index + bit.trailing_zeros() as usize);
            }
        }
    }
}

impl BitOr for Groups {
    type Output = Groups;

    #[inline]
    fn bitor(self, other: Groups) -> Groups {
        Groups(std::array::from_fn(|index| self.0[index] | other.0[index]))
    }
}

/// The fences and memory orders of the mask. A loom model overrides one of them with a weaker one, to show that it is
/// needed.
trait Strength {
    // ORDERING(ready.mark): Release: the reader's mark comes before the bit. Pairs with `take`.
    const SET: Ordering = Ordering::Release;
    // ORDERING(ready.mark): Acquire: the thread sees the marks of the writers that set the bits. Pairs with `set`.
    const TAKEN: Ordering = Ordering::Acquire;

    // ORDERING(ready.mark): the bit is set before the writer loads PARKED. Pairs with the fence of `Doorbell::arm`.
    #[inline]
    fn after_set() {
        fence(Ordering::SeqCst);
    }
}

struct Full;
impl Strength for Full {}

/// Refers to the ready mask of a context.
#[derive(Clone, Copy)]
pub struct ReadyMask<'a>(pub &'a [AtomicU64; READY_WORDS]);

impl ReadyMask<'_> {
    /// Makes the callback thread check the reader in this slot. The caller then rings the thread's doorbell, and needs
    /// no further fence for that.
    #[inline]
    pub fn set(self, slot: u32) {
        self.set_with::<Full>(slot);
    }

    #[inline]
    fn set_with<S: Strength>(self, slot: u32) {
        let group = group_of(slot);
        self.0[group / 64].fetch_or(1 << (group % 64), S::SET);
        S::after_set();
    }

    /// Like [`set`](Self::set), for all readers.
    pub fn set_all(self) {
        for word in self.0 {
            word.fetch_or(u64::MAX, Full::SET);
        }
        Full::after_set();
    }

    /// Clears the bits, and returns the groups that the caller now has to check.
    #[inline]
    pub fn take(self) -> Groups {
        self.take_with::<Full>()
    }

    #[inline]
    fn take_with<S: Strength>(self) -> Groups {
        let take = |word: &AtomicU64| if word.load(Ordering::Relaxed) == 0 { 0 } else { word.swap(0, S::TAKEN) };
        Groups(self.0.each_ref().map(take))
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::doorbell::Doorbell;
    use crate::model;
    use crate::sync::{Arc, AtomicU32, thread};
    use crate::unread::{is_marked, mark};

    const SLOT: u32 = 700;
    const UNMARKED: &str = "a bit without its mark";
    const MISSED: &str = "the thread sleeps through a sample";

    #[derive(Default)]
    struct Scene {
        pending: AtomicU64,
        ready: [AtomicU64; READY_WORDS],
        doorbell: AtomicU32,
    }

    fn a_writer_sends_while_the_thread_parks<S: Strength + 'static>() {
        let scene = Arc::new(Scene::default());
        let theirs = scene.clone();
        let writer = thread::spawn(move || {
            mark(&theirs.pending, 1);
            ReadyMask(&theirs.ready).set_with::<S>(SLOT);
            Doorbell(&theirs.doorbell).is_parked()
        });
        let _armed = Doorbell(&scene.doorbell).arm();
        let mut is_found = false;
        ReadyMask(&scene.ready).take_with::<S>().for_each(|group| {
            assert!(group == group_of(SLOT) && is_marked(&scene.pending), "{UNMARKED}");
            is_found = true;
        });
        let is_woken = writer.join().expect("the writer");
        assert!(is_found || is_woken, "{MISSED}");
    }

    struct RelaxedSet;
    impl Strength for RelaxedSet {
        const SET: Ordering = Ordering::Relaxed;
    }

    struct RelaxedTake;
    impl Strength for RelaxedTake {
        const TAKEN: Ordering = Ordering::Relaxed;
    }

    struct NoFence;
    impl Strength for NoFence {
        fn after_set() {}
    }

    model! {
        the_callback_thread_finds_a_marked_reader_or_is_woken {
            edges: ["ready.mark"],
            claim: "the callback thread finds the bit and the mark of a reader, or the writer finds the thread parked",
            scenes: [a_writer_sends_while_the_thread_parks::<Full>],
            twins: [
                "the Release of the bit": a_writer_sends_while_the_thread_parks::<RelaxedSet> => UNMARKED,
                "the Acquire of the bit": a_writer_sends_while_the_thread_parks::<RelaxedTake> => UNMARKED,
                "the fence after the bit": a_writer_sends_while_the_thread_parks::<NoFence> => MISSED,
            ],
        }
    }
}
