//! Counters that a whole domain shares: one atomic word each, in the registry file.
//!
//! Most bytes in shared memory have one writer. Counters are an exception: any member may add to a counter or set it. A
//! process that dies has either added its amount or has not. All counters are 0 when the first process joins the
//! domain.

use crate::layout::COUNTERS;
use crate::registry::Registry;
use shoal_shm::sync::{AtomicU64, Ordering};

/// How many counters a domain has.
pub const COUNTER_COUNT: usize = COUNTERS;

// ORDERING(counter.add): Release and Acquire: a process that gets a later value sees what earlier callers did before.
const ADDED: Ordering = Ordering::AcqRel;

fn add_with(counter: &AtomicU64, inc: u64, order: Ordering) -> u64 {
    counter.fetch_add(inc, order).wrapping_add(inc)
}

/// The counters of a domain. A forked child has none.
#[derive(Clone, Copy)]
pub struct Counters<'a>(&'a [AtomicU64]);

impl<'a> Counters<'a> {
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self(if registry.is_forked() { &[] } else { registry.map.counters() })
    }

    /// Adds to a counter, wrapping around, and returns the new value. `None` for an index of 1,024 or more, and in a
    /// forked child.
    pub fn tick(self, index: usize, inc: u64) -> Option<u64> {
        Some(add_with(self.0.get(index)?, inc, ADDED))
    }

    /// Sets a counter, and returns the old value. `None` as for [`tick`](Self::tick).
    pub fn tock(self, index: usize, value: u64) -> Option<u64> {
        // ORDERING(counter.add): as in `tick`.
        Some(self.0.get(index)?.swap(value, ADDED))
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::model;
    use shoal_shm::sync::{thread, Arc, Witness};

    /// One thread writes a witness (a cell at which loom reports unordered accesses) and then adds to a counter.
    /// Another thread sees the new count and reads the witness.
    fn two_count(order: Ordering) {
        let scene = Arc::new((AtomicU64::new(0), Witness::default()));
        let theirs = scene.clone();
        let first = thread::spawn(move || {
            theirs.1.write();
            add_with(&theirs.0, 1, order);
        });
        if add_with(&scene.0, 1, order) == 2 {
            scene.1.read();
        }
        first.join().expect("the first");
    }

    model! {
        a_value_shows_what_was_done_before_it {
            edges: ["counter.add"],
            claim: "a process that gets a later value of a counter sees what was done before the earlier ones",
            scenes: [|| two_count(ADDED)],
            twins: ["the Release and Acquire of the addition": || two_count(Ordering::Relaxed) => Witness::RACE],
        }
    }
}
