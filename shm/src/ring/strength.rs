//! The fences and memory orders of the ring, each with a name.
//!
//! The code of the ring takes them from a [`Strength`]. The product uses [`Full`]. A model runs the same code with one
//! of them missing, and shows that the protocol then fails. That proves that each of them is needed.
//!
//! A slot's state word is a seqlock, which is odd while the writer changes the slot's other words.

use crate::sync::{Ordering, fence};

/// The fences and memory orders of the ring. The defaults are the correct ones, and only loom models override them.
pub trait Strength {
    /// The writer calls this after making a slot's state odd, before it changes the words.
    // ORDERING(ring.slot): pairs with `slot_read`: a reader that saw one of the new words also sees the odd state, or a
    // later one.
    #[inline]
    fn slot_opened() {
        fence(Ordering::Release);
    }

    /// The order of the store that makes a slot's state even.
    // ORDERING(ring.slot): Release: a reader that sees the even state sees the words. Pairs with
    // `reader::SlotLookup::open`.
    const COMMITTED: Ordering = Ordering::Release;

    /// The order of the store to the head.
    // ORDERING(ring.cut): Release: a reader that sees this head sees what the writer committed to other rings before.
    // Pairs with `heads_at_once`.
    // ORDERING(ring.head): Release: a reader that sees this head sees the committed slot, and the region in which it
    // is. Pairs with each load of a head by which a reader decides what to read.
    const HEAD: Ordering = Ordering::Release;

    /// `heads_at_once` loads the heads of several rings in two rounds. This is the order of the loads in the first
    /// round.
    const FIRST_ROUND: Ordering = Ordering::Acquire;
    /// `heads_at_once`: whether there is a second round.
    const SECOND_ROUND: bool = true;

    /// A reader calls this after copying a slot's words, before it reads state and descriptor again.
    // ORDERING(ring.slot): pairs with `slot_opened`. ORDERING(ring.move): pairs with `moved`.
    #[inline]
    fn slot_read() {
        fence(Ordering::Acquire);
    }

    /// The writer calls this after storing a new descriptor, before it uses the old region for anything else.
    // ORDERING(ring.move): pairs with `slot_read`: a reader that saw other data in the old region sees the new
    // descriptor.
    #[inline]
    fn moved() {
        fence(Ordering::SeqCst);
    }

    /// The writer calls this after a commit, before it loads the generation of the topic's readers.
    // ORDERING(ring.join): pairs with `registered`. Each side stores, fences and loads what the other stored. So the
    // writer sees the joiner, or the joiner sees the head.
    #[inline]
    fn published() {
        fence(Ordering::SeqCst);
    }

    /// A reader calls this after it has registered itself, before it loads heads.
    // ORDERING(ring.join): pairs with `published`.
    #[inline]
    fn registered() {
        fence(Ordering::SeqCst);
    }

    /// A reader calls this after storing a hazard, before it reads the slot's state again.
    // ORDERING(hazard.reuse): pairs with `retired`. Each side stores, fences and loads what the other stored. So the
    // reader sees that the slot is retired, or the writer sees the hazard, or both.
    #[inline]
    fn announced() {
        fence(Ordering::SeqCst);
    }

    /// The writer calls this after retiring a slot, before it checks for hazards.
    // ORDERING(hazard.reuse): pairs with `announced`.
    #[inline]
    fn retired() {
        fence(Ordering::SeqCst);
    }
}

/// All fences and orders, as the product needs them.
#[derive(Copy, Clone, Debug, Default)]
pub struct Full;

impl Strength for Full {}
