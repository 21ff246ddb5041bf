//! Models of interruptions: no thread stays asleep, and nobody touches a doorbell that was taken out of the process's
//! table of doorbells.

use super::DoorbellTable;
use super::doorbells::{Full, Strength};
use crate::doorbell::Doorbell;
use crate::model;
use crate::sync::{Arc, AtomicU32, Ordering, Witness, fence, thread};

const HANDLE: u64 = 7;
const ASLEEP: &str = "the waiter sleeps through the interruption";

struct Scene {
    doorbells: DoorbellTable,
    word: AtomicU32,
    /// Stands for the mapping in which the doorbell is.
    mapping: Witness,
}

impl Scene {
    fn new() -> Arc<Scene> {
        Arc::new(Scene { doorbells: DoorbellTable::new(1), word: AtomicU32::new(0), mapping: Witness::default() })
    }

    /// Interrupts, and returns whether that woke a thread.
    fn interrupt<S: Strength>(&self) -> bool {
        let mut rang = false;
        self.doorbells.interrupt_with::<S>(|handle| rang |= self.wake(handle));
        rang
    }

    /// Rings the one doorbell, and returns whether that woke a thread.
    fn call<S: Strength>(&self, slot: usize) -> bool {
        let mut rang = false;
        self.doorbells.call_with::<S>(slot, |handle| rang |= self.wake(handle));
        rang
    }

    fn wake(&self, handle: u64) -> bool {
        assert_eq!(handle, HANDLE);
        self.mapping.read();
        let woken = Doorbell(&self.word).announce_with(|| ());
        if let Some(woken) = woken {
            Doorbell(&self.word).settle(woken);
        }
        woken.is_some()
    }
}

fn seq_cst() {
    fence(Ordering::SeqCst);
}

fn nothing() {}

/// A thread adds its doorbell to the table, prepares to sleep and reads the interrupt flag, while another interrupts.
fn park_against_interrupt<S: Strength + 'static>(park_fence: fn()) {
    let scene = Scene::new();
    let interrupter = {
        let scene = scene.clone();
        thread::spawn(move || scene.interrupt::<S>())
    };
    let _slot = scene.doorbells.enter(HANDLE);
    let armed = Doorbell(&scene.word).arm_with(park_fence);
    let sleeps = !scene.doorbells.interruption().raised && scene.word.fetch_or(0, Ordering::Relaxed) == armed;
    let rang = interrupter.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

/// A thread parks and checks for a mark, while another one stores the mark and rings the doorbell by its index in the
/// table.
fn park_against_call<S: Strength + 'static>(park_fence: fn()) {
    let scene = Scene::new();
    let mark = Arc::new(AtomicU32::new(0));
    let slot = scene.doorbells.enter(HANDLE).unwrap();
    let caller = {
        let (scene, mark) = (scene.clone(), mark.clone());
        thread::spawn(move || {
            mark.store(1, Ordering::Relaxed);
            scene.call::<S>(slot)
        })
    };
    let armed = Doorbell(&scene.word).arm_with(park_fence);
    let sleeps = mark.load(Ordering::Relaxed) == 0 && scene.word.fetch_or(0, Ordering::Relaxed) == armed;
    let rang = caller.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

model! {
    no_waiter_sleeps_through_a_call {
        edges: ["park.ring"],
        claim: "a ring by the place of a doorbell wakes the waiter, or the waiter finds the mark before it sleeps",
        scenes: [|| park_against_call::<Full>(seq_cst)],
        twins: [
            "the waiter's fence": || park_against_call::<Full>(nothing) => ASLEEP,
            "the caller's fence": || park_against_call::<NoPinFence>(seq_cst) => ASLEEP,
        ],
    }
}

struct NoInterruptFences;
impl Strength for NoInterruptFences {
    fn raised() {}
    fn pinned() {}
}

model! {
    no_waiter_sleeps_through_an_interruption {
        edges: ["interrupt.enlist"],
        claim: "a waiter that sleeps is woken by an interruption, or finds it raised before it sleeps",
        scenes: [|| park_against_interrupt::<Full>(seq_cst)],
        twins: [
            "the waiter's fence": || park_against_interrupt::<Full>(nothing) => ASLEEP,
            "the interrupter's fences": || park_against_interrupt::<NoInterruptFences>(seq_cst) => ASLEEP,
        ],
    }
}

/// A context leaves and unmaps its doorbell, while another thread finds the doorbell in the table and rings it.
fn leave_against<S: Strength + 'static>(visit: fn(&Scene, usize) -> bool) {
    let scene = Scene::new();
    let slot = scene.doorbells.enter(HANDLE).unwrap();
    let visitor = {
        let scene = scene.clone();
        thread::spawn(move || visit(&scene, slot))
    };
    scene.doorbells.leave_with::<S>(slot);
    scene.mapping.write();
    let _rang = visitor.join().unwrap();
}

fn leave_against_interrupt<S: Strength + 'static>() {
    leave_against::<S>(|scene, _| scene.interrupt::<S>());
}

fn leave_against_call<S: Strength + 'static>() {
    leave_against::<S>(Scene::call::<S>);
}

struct NoLeaveFence;
impl Strength for NoLeaveFence {
    fn taken_out() {}
}

struct NoPinFence;
impl Strength for NoPinFence {
    fn pinned() {}
}

struct RelaxedVisit;
impl Strength for RelaxedVisit {
    const VISITED: Ordering = Ordering::Relaxed;
}

model! {
    a_doorbell_that_was_taken_out_is_never_touched {
        edges: ["interrupt.visit"],
        claim: "no interruption touches a doorbell that its context has taken out and unmapped",
        scenes: [leave_against_interrupt::<Full>, leave_against_call::<Full>],
        twins: [
            "the leaver's fence": leave_against_interrupt::<NoLeaveFence> => Witness::RACE,
            "the visitor's fence": leave_against_interrupt::<NoPinFence> => Witness::RACE,
            "the Release at the end of a visit": leave_against_interrupt::<RelaxedVisit> => Witness::RACE,
        ],
    }
}
