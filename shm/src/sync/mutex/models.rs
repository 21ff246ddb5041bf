//! The model of a mutex without contention. With contention the kernel passes the mutex to the next thread, which loom
//! cannot run.

use super::{Full, Strength, Word, acquire, release};
use crate::model;
use crate::sync::{Arc, AtomicU32, Ordering, Witness, thread};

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
