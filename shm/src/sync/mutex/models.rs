//! The model of a mutex without contention. With contention the kernel passes the mutex to the next thread, which loom
//! cannot run.

use super::{acquire, release, Full, Strength, Word};
use crate::model;
use crate::sync::{thread, Arc, AtomicBool, AtomicU32, Ordering, Witness};

#[derive(Default)]
struct Scene {
    word: AtomicU32,
    value: Witness,
}

impl Word for Scene {
    fn replace(&self, old: u32, new: u32, order: Ordering) -> bool {
        self.word.compare_exchange(old, new, order, Ordering::Relaxed).is_ok()
    }
}

fn two_holders<S: Strength + 'static>() {
    let hold = |scene: &Scene, thread| {
        if acquire::<S>(scene, thread) {
            scene.value.write();
            assert!(release::<S>(scene, thread));
        }
    };
    let scene = Arc::new(Scene::default());
    let other = scene.clone();
    let second = thread::spawn(move || hold(&other, 2));
    hold(&scene, 1);
    second.join().expect("the second holder");
}

struct RelaxedLock;
impl Strength for RelaxedLock {
    const ACQUIRED: Ordering = Ordering::Relaxed;
}

struct RelaxedUnlock;
impl Strength for RelaxedUnlock {
    const RELEASED: Ordering = Ordering::Relaxed;
}

model! {
    a_holder_sees_what_the_last_one_did {
        edges: ["mutex.hand_over"],
        claim: "the value of a mutex is changed by one thread at a time",
        scenes: [two_holders::<Full>],
        twins: [
            "the Acquire of the lock": two_holders::<RelaxedLock> => Witness::RACE,
            "the Release of the unlock": two_holders::<RelaxedUnlock> => Witness::RACE,
        ],
    }
}

/// A call uses a value under the mutex, unless a flag is set. Another thread sets the flag, passes through the mutex,
/// and then gives the value away.
fn call_beside_a_shutdown(checks_under_the_lock: bool) {
    let shared = Arc::new((Scene::default(), AtomicBool::new(false)));
    let theirs = shared.clone();
    let shutdown = thread::spawn(move || {
        let (scene, is_shut_down) = &*theirs;
        is_shut_down.store(true, Ordering::Relaxed);
        if acquire::<Full>(scene, 2) {
            assert!(release::<Full>(scene, 2));
            scene.value.write();
        }
    });
    let (scene, is_shut_down) = &*shared;
    if !is_shut_down.load(Ordering::Relaxed) && acquire::<Full>(scene, 1) {
        if !checks_under_the_lock || !is_shut_down.load(Ordering::Relaxed) {
            scene.value.read();
        }
        assert!(release::<Full>(scene, 1));
    }
    shutdown.join().expect("the shutdown");
}

model! {
    no_call_runs_after_a_shutdown_has_passed_its_lock {
        edges: ["mutex.hand_over"],
        claim: "a call that checks a flag under a mutex has ended when the thread that set the flag has passed the mutex",
        scenes: [|| call_beside_a_shutdown(true)],
        twins: ["the check under the lock": || call_beside_a_shutdown(false) => Witness::RACE],
    }
}
