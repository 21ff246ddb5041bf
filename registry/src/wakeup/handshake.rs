//! How a process that wants to be notified of changes and a process that makes a change cannot miss each other.
//!
//! The process that wants to be notified sets its request bit, executes a fence, and then reads the generation counter.
//! The process that makes a change increments the generation, executes a fence, and then reads the request bits. One of
//! the two fences comes first. So either the first process sees the new generation, or the second process sees the
//! request and wakes the first process.

use shoal_shm::sync::{AtomicU64, Ordering, fence};

/// The fences and memory orders of the protocol. A loom model overrides one of them with a weaker one, to show that it
/// is needed.
pub(crate) trait Strength {
    // ORDERING(registry.generation): the Release half of the increment pairs with the Acquire load of the generation.
    // A process that sees the new generation also sees the change to the registry's table of nodes and endpoints.
    // ORDERING(registry.index): it also pairs with the loads of a rebuild of the index.
    const GENERATION: Ordering = Ordering::AcqRel;

    /// The fence between setting the bit and reading the generation.
    #[inline(always)]
    fn requested() {
        // ORDERING(registry.watch): pairs with `incremented`: this process sees the new generation, or the other
        // process sees the bit.
        // ORDERING(registry.interest): the same argument holds for the interest bits of an endpoint.
        fence(Ordering::SeqCst);
    }

    /// The fence between incrementing the generation and reading the bits.
    #[inline]
    fn incremented() {
        // ORDERING(registry.watch): pairs with `requested`.
        // ORDERING(registry.interest): pairs with `requested`.
        fence(Ordering::SeqCst);
    }
}

pub(crate) struct Full;
impl Strength for Full {}

/// Sets request bits in a word that every process reads after a change. The caller must check for changes after this
/// call.
#[inline]
pub(crate) fn set_request(word: &AtomicU64, bits: u64) {
    set_request_with::<Full>(word, bits);
}

fn set_request_with<S: Strength>(word: &AtomicU64, bits: u64) {
    word.fetch_or(bits, Ordering::Relaxed);
    S::requested();
}

/// Increments the generation of what has changed, and returns its previous value. The caller must then read the request
/// bits, for which relaxed loads are enough.
#[inline]
pub(crate) fn increment_generation(generation: &AtomicU64) -> u64 {
    increment_generation_with::<Full>(generation)
}

fn increment_generation_with<S: Strength>(generation: &AtomicU64) -> u64 {
    let before = generation.fetch_add(1, S::GENERATION);
    S::incremented();
    before
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, thread};

    const UNCHANGED: &str = "a generation without its change";
    const MISSED: &str = "the change is neither seen nor notified";

    #[derive(Default)]
    struct Scene {
        requests: AtomicU64,
        generation: AtomicU64,
        /// The change that the generation announces.
        change: AtomicU64,
    }

    fn request_races_with_change<S: Strength + 'static>() {
        let scene = Arc::new(Scene::default());
        let theirs = scene.clone();
        let changer = thread::spawn(move || {
            theirs.change.store(1, Ordering::Relaxed);
            increment_generation_with::<S>(&theirs.generation);
            theirs.requests.load(Ordering::Relaxed) != 0
        });
        set_request_with::<S>(&scene.requests, 4);
        let seen = scene.generation.load(Ordering::Acquire) != 0;
        if seen {
            assert_eq!(scene.change.load(Ordering::Relaxed), 1, "{UNCHANGED}");
        }
        let woken = changer.join().expect("the changer");
        assert!(seen || woken, "{MISSED}");
    }

    struct NoFenceAfterRequest;
    impl Strength for NoFenceAfterRequest {
        fn requested() {}
    }

    struct NoFenceAfterIncrement;
    impl Strength for NoFenceAfterIncrement {
        fn incremented() {}
    }

    struct WeakGeneration;
    impl Strength for WeakGeneration {
        const GENERATION: Ordering = Ordering::Relaxed;
    }

    model! {
        a_requester_sees_the_change_or_is_woken {
            edges: ["registry.watch", "registry.interest"],
            claim: "a process that asks for changes sees a change in its check, or is woken for it",
            scenes: [request_races_with_change::<Full>],
            twins: [
                "the fence after the request": request_races_with_change::<NoFenceAfterRequest> => MISSED,
                "the fence after the increment": request_races_with_change::<NoFenceAfterIncrement> => MISSED,
            ],
        }
    }

    model! {
        a_generation_comes_with_its_change {
            edges: ["registry.generation"],
            claim: "a process that sees a new generation finds the directory as it was changed",
            scenes: [request_races_with_change::<Full>],
            twins: ["the Release of the generation": request_races_with_change::<WeakGeneration> => UNCHANGED],
        }
    }
}
