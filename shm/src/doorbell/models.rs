//! Models of doorbells: no thread stays asleep when there is work for it.

use super::parking::{Full, Strength};
use super::{DOORBELLS, Doorbell, DoorbellId, Doorbells, PARKED, Parking};
use crate::model;
use crate::sync::{Arc, AtomicU32, Ordering, Witness, explore, fence, thread};

const ASLEEP: &str = "the waiter sleeps and nobody wakes it";

struct Scene {
    word: AtomicU32,
    work: AtomicU32,
    parking: Parking,
}

impl Scene {
    fn new() -> Arc<Scene> {
        Arc::new(Scene { word: AtomicU32::new(0), work: AtomicU32::new(0), parking: Parking::new() })
    }

    fn doorbell(&self) -> Doorbell<'_> {
        Doorbell(&self.word)
    }

    /// Whether the thread falls asleep. Like the kernel, this compares the newest value of the word.
    fn falls_asleep(&self, armed: u32) -> bool {
        self.word.fetch_or(0, Ordering::Relaxed) == armed
    }

    /// Parks, checks for work, and returns whether the thread sleeps now. It stays parked.
    fn wait_once(&self, fence: impl FnOnce()) -> bool {
        let parked = self.parking.park_with::<Full>(self.doorbell(), fence);
        let sleeps = self.work.load(Ordering::Relaxed) == 0 && self.falls_asleep(parked.armed());
        std::mem::forget(parked);
        sleeps
    }

    fn work_and_ring(&self, fence: impl FnOnce()) -> bool {
        self.work.store(1, Ordering::Relaxed);
        match self.doorbell().announce_with(fence) {
            Some(woken) => {
                self.doorbell().settle(woken);
                true
            }
            None => false,
        }
    }
}

fn seq_cst() {
    fence(Ordering::SeqCst);
}

fn nothing() {}

fn waiter_against_ringer(waiter_fence: fn(), ringer_fence: fn()) {
    let scene = Scene::new();
    let ringer = {
        let scene = scene.clone();
        thread::spawn(move || scene.work_and_ring(ringer_fence))
    };
    let sleeps = scene.wait_once(waiter_fence);
    let rang = ringer.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

model! {
    a_parking_waiter_is_never_missed {
        edges: ["park.ring"],
        claim: "a waiter that sleeps is woken by the process that has made work for it",
        scenes: [|| waiter_against_ringer(seq_cst, seq_cst)],
        twins: [
            "the waiter's fence": || waiter_against_ringer(nothing, seq_cst) => ASLEEP,
            "the ringer's fence": || waiter_against_ringer(seq_cst, nothing) => ASLEEP,
        ],
    }
}

/// A context with one endpoint: the context's doorbells, the doorbells to ring for the endpoint, and the endpoint's
/// work.
struct Context {
    words: [AtomicU32; DOORBELLS],
    parking: Parking,
    names: AtomicU32,
    work: AtomicU32,
}

/// A process makes work for an endpoint for which a thread waits. `late`: the thread registers its doorbell at the
/// endpoint only after it has parked.
fn waiter_that_names_its_doorbell(late: bool) {
    let (words, zero) = (Default::default(), || AtomicU32::new(0));
    let context = Arc::new(Context { words, parking: Parking::new(), names: zero(), work: zero() });
    let theirs = context.clone();
    let ringer = thread::spawn(move || {
        theirs.work.store(1, Ordering::Relaxed);
        seq_cst();
        Doorbells(&theirs.words).wake_mask(theirs.names.load(Ordering::Relaxed) as u16)
    });
    let (own, name) =
        (DoorbellId::CALLBACKS, || context.names.fetch_or(DoorbellId::CALLBACKS.name().into(), Ordering::Relaxed));
    let named = (!late).then(name);
    let parked = context.parking.park(Doorbells(&context.words).at(own));
    named.unwrap_or_else(name);
    let (word, armed) = parked.word();
    let sleeps = context.work.load(Ordering::Relaxed) == 0 && word.fetch_or(0, Ordering::Relaxed) == armed;
    std::mem::forget(parked);
    let rang = ringer.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

model! {
    who_names_its_doorbell_is_rung_there {
        edges: ["park.ring"],
        claim: "a waiter that names its doorbell at an endpoint before it parks sleeps through no work there",
        scenes: [|| waiter_that_names_its_doorbell(false)],
        twins: ["the name before the park": || waiter_that_names_its_doorbell(true) => ASLEEP],
    }
}

fn leaver_beside_waiter(leave: fn(&Scene)) {
    let scene = Scene::new();
    let leaver = {
        let scene = scene.clone();
        thread::spawn(move || leave(&scene))
    };
    let ringer = {
        let scene = scene.clone();
        thread::spawn(move || scene.work_and_ring(seq_cst))
    };
    let sleeps = scene.wait_once(seq_cst);
    leaver.join().unwrap();
    let rang = ringer.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

model! {
    a_thread_that_leaves_keeps_the_others_parked {
        edges: ["park.ring"],
        claim: "a thread that stops waiting takes no wake-up from the others of its process",
        scenes: [|| leaver_beside_waiter(|scene| drop(scene.parking.park(scene.doorbell())))],
        twins: ["the count of parked threads": || leaver_beside_waiter(leave_uncounted) => ASLEEP],
    }
}

fn leave_uncounted(scene: &Scene) {
    let _armed = scene.doorbell().arm();
    scene.doorbell().disarm();
}

/// A thread whose wait has timed out leaves, while another thread parks.
///
/// loom never reorders two read-modify-writes of the doorbell. So with `witness`, the disarming writes a cell that the
/// arming reads, and loom reports a race unless the two are ordered.
fn parking_beside_disarming<S: Strength + 'static>(witness: bool) {
    let scene = Scene::new();
    let cell = Arc::new(Witness::default());
    std::mem::forget(scene.parking.park(scene.doorbell()));
    let leaver = {
        let (scene, cell) = (scene.clone(), cell.clone());
        thread::spawn(move || {
            scene.parking.leave::<S>(scene.doorbell(), |doorbell| {
                doorbell.disarm();
                if witness {
                    cell.write();
                }
            });
        })
    };
    std::mem::forget(scene.parking.park_with::<S>(scene.doorbell(), || {
        cell.read();
        seq_cst();
    }));
    leaver.join().unwrap();
    assert!(scene.doorbell().is_parked(), "{ASLEEP}");
}

struct RelaxedCount;
impl Strength for RelaxedCount {
    const COUNTED: Ordering = Ordering::Relaxed;
}

struct RelaxedEnd;
impl Strength for RelaxedEnd {
    const DISARMED: Ordering = Ordering::Relaxed;
}

struct NeverWaits;
impl Strength for NeverWaits {
    const WAITS: bool = false;
}

model! {
    a_thread_that_parks_during_a_disarming_stays_parked {
        edges: ["park.leave"],
        claim: "the last thread to leave a doorbell does not clear the PARKED of a thread that comes meanwhile",
        scenes: [|| parking_beside_disarming::<Full>(true)],
        twins: [
            "the wait for the lock": || parking_beside_disarming::<NeverWaits>(false) => ASLEEP,
            "the Acquire of the count": || parking_beside_disarming::<RelaxedCount>(true) => Witness::RACE,
            "the Release after the disarming": || parking_beside_disarming::<RelaxedEnd>(true) => Witness::RACE,
        ],
    }
}

/// A ringer has announced its ring and woken the sleepers. While it settles (clears PARKED), a woken thread arms the
/// doorbell again (sets PARKED), and another ringer comes.
fn settling_beside_arming(arm: fn(&Scene) -> u32) {
    let scene = Scene::new();
    let _armed = scene.doorbell().arm();
    let woken = scene.doorbell().announce_with(seq_cst).unwrap();
    let settler = {
        let scene = scene.clone();
        thread::spawn(move || scene.doorbell().settle(woken))
    };
    let ringer = {
        let scene = scene.clone();
        thread::spawn(move || scene.work_and_ring(seq_cst))
    };
    let armed = arm(&scene);
    let sleeps = scene.work.load(Ordering::Relaxed) == 0 && scene.falls_asleep(armed);
    settler.join().unwrap();
    let rang = ringer.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

fn arm_beside_a_ring(scene: &Scene) -> u32 {
    let before = scene.word.fetch_or(PARKED, Ordering::Relaxed);
    seq_cst();
    before | PARKED
}

model! {
    settling_spares_a_thread_that_armed_again {
        edges: ["park.ring"],
        claim: "the end of a ring does not unpark a thread that parked after the ring began",
        scenes: [|| settling_beside_arming(|scene| scene.doorbell().arm())],
        twins: ["the clearing of RUNG": || settling_beside_arming(arm_beside_a_ring) => ASLEEP],
    }
}

/// A ringer dies before it wakes the sleepers, and a second ringer comes. `dying` does the steps that the first ringer
/// completes.
fn ringer_after_a_dead_one(dying: fn(Doorbell<'_>)) {
    let scene = Scene::new();
    let dead = {
        let scene = scene.clone();
        thread::spawn(move || dying(scene.doorbell()))
    };
    let ringer = {
        let scene = scene.clone();
        thread::spawn(move || scene.work_and_ring(seq_cst))
    };
    let sleeps = scene.wait_once(seq_cst);
    dead.join().unwrap();
    let rang = ringer.join().unwrap();
    assert!(!sleeps || rang, "{ASLEEP}");
}

fn announce(doorbell: Doorbell<'_>) {
    let _rung = doorbell.announce_with(seq_cst);
}

fn announce_and_settle(doorbell: Doorbell<'_>) {
    if let Some(woken) = doorbell.announce_with(seq_cst) {
        doorbell.settle(woken);
    }
}

model! {
    the_next_ringer_wakes_whom_a_dead_one_left_asleep {
        edges: ["park.ring"],
        claim: "a ringer that dies before its wake leaves the sleeper to the next one",
        scenes: [|| ringer_after_a_dead_one(announce)],
        twins: ["the wake before PARKED is cleared": || ringer_after_a_dead_one(announce_and_settle) => ASLEEP],
    }
}

#[test]
fn two_ringers_leave_the_bell_settled() {
    explore(|| {
        let scene = Scene::new();
        let armed = scene.doorbell().arm();
        let other = {
            let scene = scene.clone();
            thread::spawn(move || scene.work_and_ring(seq_cst))
        };
        let here = scene.work_and_ring(seq_cst);
        let there = other.join().unwrap();
        assert!(here || there);
        assert!(!scene.falls_asleep(armed) && !scene.doorbell().is_parked());
    });
}
