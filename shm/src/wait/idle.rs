//! Lets a wait skip an idle item of its wait set without examining it again. The item has a stamp that caches the
//! result of the last examination, and a revision counter invalidates all stamps at once.
//!
//! # Rules
//! 1. A thread that changes anything that a wait has to know about an item then [raises](Revision::raise) the revision.
//! 2. A waiting thread reads the revision, examines an item, and [writes](IdleStamp::write) the result with that
//!    revision into the item's stamp.
//! 3. A stamp is valid only while the revision is unchanged. A waiting thread compares the revision in each check.
//!
//! So a stamp with the newest revision was written by a thread that has seen every change. The caller may use the sum
//! of the revision and other increasing counters as the revision. None of this is in shared memory.

use crate::sync::{AtomicU32, AtomicU64, Ordering};

/// Counts the changes that invalidate stamps.
#[derive(Debug)]
pub struct Revision(AtomicU64);

impl Revision {
    /// `first` should be random, so that neither an empty stamp nor a stamp from another counter matches.
    pub fn new(first: u64) -> Revision {
        Revision(AtomicU64::new(first))
    }

    /// Invalidates all stamps. The caller has stored its change.
    pub fn raise(&self) {
        // ORDERING(wait.note): Release: the change comes before the new revision. Pairs with `get`.
        self.raise_with(Ordering::Release);
    }

    fn raise_with(&self, order: Ordering) {
        self.0.fetch_add(1, order);
    }

    /// The current revision.
    #[inline]
    pub fn get(&self) -> u64 {
        // ORDERING(wait.note): Acquire: a thread that reads a revision sees its changes. Pairs with `raise`.
        self.0.load(Ordering::Acquire)
    }
}

/// What a wait has found out about one item, and at which revision.
#[derive(Debug, Default)]
pub struct IdleStamp {
    revision: AtomicU64,
    value: AtomicU32,
}

impl IdleStamp {
    /// Writes the stamp. `value` must be the same in each call.
    pub fn write(&self, revision: u64, value: u32) {
        // ORDERING(wait.note): Release: the value, and the counters that this thread has read, come before the stamp's
        // revision. Pairs with `read`.
        self.write_with(revision, value, Ordering::Release);
    }

    fn write_with(&self, revision: u64, value: u32, order: Ordering) {
        self.value.store(value, Ordering::Relaxed);
        self.revision.store(revision, order);
    }

    /// The value, if the stamp was written at this revision.
    #[inline]
    pub fn read(&self, revision: u64) -> Option<u32> {
        // ORDERING(wait.note): Acquire; pairs with `write`.
        (self.revision.load(Ordering::Acquire) == revision).then(|| self.value.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::model;
    use crate::sync::{Arc, AtomicBool, thread};

    const OUTDATED: &str = "a note holds although its item has changed";
    const EMPTY: &str = "a note holds, but has no value";

    /// One thread changes an item while another thread examines it.
    fn change_while_examined(raised: Ordering) {
        let scene = Arc::new((Revision::new(1), AtomicBool::new(false)));
        let theirs = scene.clone();
        let changer = thread::spawn(move || {
            theirs.1.store(true, Ordering::Relaxed);
            theirs.0.raise_with(raised);
        });
        let note = IdleStamp::default();
        let revision = scene.0.get();
        if !scene.1.load(Ordering::Relaxed) {
            note.write(revision, 7);
        }
        changer.join().expect("the changer");
        assert!(note.read(scene.0.get()).is_none(), "{OUTDATED}");
    }

    fn read_while_written(written: Ordering) {
        let note = Arc::new(IdleStamp::default());
        let theirs = note.clone();
        let writer = thread::spawn(move || theirs.write_with(1, 7, written));
        assert!(note.read(1).is_none_or(|value| value == 7), "{EMPTY}");
        writer.join().expect("the writer");
    }

    model! {
        a_note_holds_only_until_its_item_changes {
            edges: ["wait.note"],
            claim: "a note with the newest revision has its value, and knows every change of its item",
            scenes: [|| change_while_examined(Ordering::Release), || read_while_written(Ordering::Release)],
            twins: [
                "the Release of the revision": || change_while_examined(Ordering::Relaxed) => OUTDATED,
                "the Release of the note": || read_while_written(Ordering::Relaxed) => EMPTY,
            ],
        }
    }
}
