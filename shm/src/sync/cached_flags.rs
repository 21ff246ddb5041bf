//! A cache for flags that are expensive to compute. The flags stay valid until a generation counter changes.

use super::atomics::{AtomicU32, AtomicU64, Ordering};

/// The generation before any thread has computed the flags.
const NEVER: u64 = u64::MAX;

/// Flags, and the generation for which they were computed.
///
/// A thread that finds a new generation computes the flags, stores them, and then stores the generation. Other threads
/// that find this generation stored only read the flags.
#[derive(Debug)]
pub struct CachedFlags {
    generation: AtomicU64,
    flags: AtomicU32,
}

impl Default for CachedFlags {
    fn default() -> CachedFlags {
        CachedFlags { generation: AtomicU64::new(NEVER), flags: AtomicU32::new(0) }
    }
}

impl CachedFlags {
    /// Whether one of these flags is set, as of the last [`refresh`](Self::refresh).
    pub fn has(&self, flags: u32) -> bool {
        self.flags.load(Ordering::Relaxed) & flags != 0
    }

    /// Replaces the flags. The caller holds the lock under which they are computed.
    pub fn set(&self, flags: u32) {
        self.flags.store(flags, Ordering::Relaxed);
    }

    /// Clears some flags. The caller holds the lock under which they are computed.
    pub fn clear(&self, flags: u32) {
        self.flags.fetch_and(!flags, Ordering::Relaxed);
    }

    /// Brings the flags up to date with a `generation` that the caller has read. If the generation is new, calls
    /// `recompute`, which must compute the flags and [`set`](Self::set) them.
    pub fn refresh(&self, generation: u64, recompute: impl FnOnce()) {
        self.refresh_with(generation, recompute, Ordering::Release);
    }

    fn refresh_with(&self, generation: u64, recompute: impl FnOnce(), seen: Ordering) {
        // ORDERING(flags.seen): Acquire; pairs with the store below: the flags are those computed for that generation,
        // or newer.
        if self.generation.load(Ordering::Acquire) != generation {
            recompute();
            // ORDERING(flags.seen): Release; after the flags were stored.
            self.generation.store(generation, seen);
        }
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::model;
    use crate::sync::{Arc, Mutex, thread};

    /// A flag is set as of generation 1. Two threads refresh and read it at once.
    fn two_that_refresh(seen: Ordering) {
        let scene = Arc::new((CachedFlags::default(), Mutex::new(())));
        let is_set = move |(flags, lock): &(CachedFlags, Mutex<()>)| {
            let recompute = || {
                let _held = lock.lock();
                flags.set(4);
            };
            flags.refresh_with(1, recompute, seen);
            flags.has(4)
        };
        let theirs = scene.clone();
        let other = thread::spawn(move || is_set(&theirs));
        assert!(is_set(&scene) && other.join().expect("the other"), "{MISSED}");
    }

    const MISSED: &str = "a change is seen, and what it means is not";

    model! {
        flags_are_as_new_as_their_generation {
            edges: ["flags.seen"],
            claim: "a thread that finds a generation seen finds the flags that it brought",
            scenes: [|| two_that_refresh(Ordering::Release)],
            twins: ["the Release of the generation": || two_that_refresh(Ordering::Relaxed) => MISSED],
        }
    }
}
