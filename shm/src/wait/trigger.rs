//! A trigger: a flag that any thread or signal handler can set to end a wait of this process. A waiting thread parks at
//! a doorbell of its context.
//!
//! # Rules
//! 1. [`fire`](Trigger::fire) sets the flag, executes a fence, and then rings the doorbells that the trigger has
//!    recorded.
//! 2. A thread that waits first gives the trigger its context's index in the process's table of doorbells, and the bit
//!    of its own doorbell. Then it parks (which executes a fence), and then checks the flag.
//!
//! So the thread finds the flag, or the firing thread finds the thread's doorbell and rings it.
//!
//! The trigger owns nothing that belongs to a context. So it may be fired after the context has left.

use std::time::{Duration, Instant};

use super::doorbells::wake_for_trigger;
use crate::doorbell::DoorbellId;
use crate::sync::{AtomicBool, AtomicU32, AtomicUsize, Backoff, Ordering, fence};
use crate::timeline::Event;

/// The longest time that [`Trigger::wait_for_fire_calls`] waits for a call of `fire` to return.
const FIRE_TIMEOUT: Duration = Duration::from_millis(100);

/// The fence of the protocol. A loom model omits it, to show that it is needed.
trait Strength {
    /// The fence between setting the flag and reading the index and the mask.
    // ORDERING(park.ring): here the flag is the work, and the index locates the doorbells. Pairs with the fence of the
    // park.
    #[inline]
    fn marked() {
        fence(Ordering::SeqCst);
    }
}

struct Full;
impl Strength for Full {}

/// A flag, and the doorbells to ring when it is set.
#[derive(Debug, Default)]
pub struct Trigger {
    set: AtomicBool,
    /// How many calls of [`fire`](Self::fire) have begun.
    begun: AtomicU32,
    /// How many calls of [`fire`](Self::fire) have returned.
    ended: AtomicU32,
    /// The index of the doorbells in the table of the process.
    context_index: AtomicUsize,
    /// The doorbells of the threads that have waited for this trigger, one bit each.
    doorbell_mask: AtomicU32,
}

impl Trigger {
    /// Sets the flag and wakes waiting threads. Async-signal-safe: a few atomic operations, and one futex call for
    /// each doorbell at which a thread sleeps that has waited for this trigger.
    pub fn fire(&self) {
        self.fire_with::<Full>(|index, doorbell_mask| wake_for_trigger(index, doorbell_mask, Event::subject_of(self)));
    }

    fn fire_with<S: Strength>(&self, ring: impl FnOnce(usize, u16)) {
        self.begun.fetch_add(1, Ordering::Relaxed);
        self.set.store(true, Ordering::Release);
        S::marked();
        ring(self.context_index.load(Ordering::Relaxed), self.doorbell_mask.load(Ordering::Relaxed) as u16);
        self.ended.fetch_add(1, Ordering::Release);
    }

    /// From now on [`fire`](Self::fire) rings the doorbells at this [index](super::RegisteredDoorbells::place). Call
    /// this before parking there.
    pub fn ring_at(&self, context_index: usize) {
        self.context_index.store(context_index, Ordering::Relaxed);
    }

    /// From now on [`fire`](Self::fire) rings this doorbell. Call this before parking at it.
    #[inline]
    pub fn listen(&self, doorbell: DoorbellId) {
        let name = u32::from(doorbell.name());
        if self.doorbell_mask.load(Ordering::Relaxed) & name == 0 {
            self.doorbell_mask.fetch_or(name, Ordering::Relaxed);
        }
    }

    /// Whether the flag is set.
    #[inline]
    pub fn is_set(&self) -> bool {
        self.set.load(Ordering::Acquire)
    }

    /// Clears the flag, and forgets which doorbells to ring. No thread may be waiting for the trigger.
    pub fn clear(&self) {
        self.set.store(false, Ordering::Relaxed);
        self.doorbell_mask.store(0, Ordering::Relaxed);
    }

    /// Whether a call of [`fire`](Self::fire) is in progress.
    pub fn is_firing(&self) -> bool {
        !self.has_ended(self.begun.load(Ordering::Relaxed))
    }

    /// Whether at least `begun` calls of `fire` have returned.
    fn has_ended(&self, begun: u32) -> bool {
        // Compare the difference of the counts, which stays correct when they wrap around.
        self.ended.load(Ordering::Acquire).wrapping_sub(begun) as i32 >= 0
    }

    /// Clears the flag, and returns whether it was set. The call of [`fire`](Self::fire) that set the flag may still be
    /// running, because a woken thread often preempts the one that woke it. This does not wait for that call.
    #[inline]
    pub fn take(&self) -> bool {
        // Most flags are not set. Loading first avoids a write, which would take the cache line away from other waiting
        // threads.
        self.set.load(Ordering::Relaxed) && self.set.swap(false, Ordering::AcqRel)
    }

    /// Sleeps until the calls of [`fire`](Self::fire) that have begun are over, for a limited time.
    ///
    /// The firing thread does not wake this thread, because the wake-up could preempt the firing thread inside `fire`
    /// again.
    pub fn wait_for_fire_calls(&self) {
        let begun = self.begun.load(Ordering::Relaxed);
        let (since, mut backoff) = (Instant::now(), Backoff::default());
        while !self.has_ended(begun) && since.elapsed() < FIRE_TIMEOUT {
            backoff.pause();
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    /// A trigger on which a call of `fire` has set the flag, but has not returned yet.
    fn still_firing() -> Trigger {
        let trigger = Trigger::default();
        trigger.begun.fetch_add(1, Ordering::Relaxed);
        trigger.set.store(true, Ordering::Release);
        trigger
    }

    #[test]
    fn firing_rings_only_the_doorbells_of_threads_that_have_waited() {
        let (trigger, own) = (Trigger::default(), DoorbellId::of_thread());
        trigger.fire_with::<Full>(|_, doorbell_mask| assert_eq!(doorbell_mask, 0));
        trigger.listen(own);
        trigger.fire_with::<Full>(|_, doorbell_mask| assert_eq!(doorbell_mask, own.name()));
    }

    #[test]
    fn a_call_is_outlasted_until_it_is_over_or_the_time_is() {
        let (trigger, since) = (still_firing(), Instant::now());
        std::thread::scope(|scope| {
            scope.spawn(|| trigger.ended.fetch_add(1, Ordering::Release));
            trigger.wait_for_fire_calls();
            assert!(!trigger.is_firing() || since.elapsed() >= FIRE_TIMEOUT);
        });
    }

    #[test]
    fn a_call_that_never_returns_holds_nobody_up_for_ever() {
        let trigger = still_firing();
        assert!(trigger.take());
        trigger.wait_for_fire_calls();
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use crate::doorbell::Doorbell;
    use crate::model;
    use crate::sync::{Arc, thread};

    /// A thread waits in another context than the one that the trigger knew, while the trigger is fired.
    fn fire_against_move<S: Strength + 'static>() {
        let scene = Arc::new((Trigger::default(), [AtomicU32::new(0), AtomicU32::new(0)]));
        let theirs = scene.clone();
        let firing = thread::spawn(move || {
            let (trigger, doorbells) = &*theirs;
            let mut rang = false;
            trigger
                .fire_with::<S>(|place, doorbell_mask| rang = doorbell_mask != 0 && Doorbell(&doorbells[place]).wake());
            rang
        });
        let (trigger, doorbells) = &*scene;
        trigger.ring_at(1);
        trigger.listen(DoorbellId::CALLBACKS);
        let armed = Doorbell(&doorbells[1]).arm();
        let sleeps = !trigger.is_set() && doorbells[1].fetch_or(0, Ordering::Relaxed) == armed;
        let rang = firing.join().expect("the firing thread");
        assert!(!sleeps || rang, "{ASLEEP}");
    }

    const ASLEEP: &str = "the waiter sleeps, and the firing thread rings elsewhere";

    struct NoFence;
    impl Strength for NoFence {
        fn marked() {}
    }

    model! {
        a_trigger_rings_where_its_waiter_sleeps {
            edges: ["park.ring"],
            claim: "a thread that gives a trigger its place and sleeps there is woken when it fires next",
            scenes: [fire_against_move::<Full>],
            twins: ["the fence between the mark and the look at the place": fire_against_move::<NoFence> => ASLEEP],
        }
    }
}
