//! Models of turns, which the player of a lock-step run gives to one context at a time: each side sees what the other
//! side did before, neither side sleeps through the other's store, and a context that leaves a dead player's run does
//! not leave the next run.

use super::{Full, Strength, Turn, TurnCell, TurnEnd};
use crate::doorbell::Doorbell;
use crate::model;
use crate::sync::{Arc, AtomicU32, AtomicU64, Ordering, Witness, thread};

#[derive(Default)]
struct Scene {
    given: AtomicU64,
    finished: AtomicU64,
    doorbell: AtomicU32,
    /// Stands for messages and unread marks, which only the holder of the turn may touch.
    messages: Witness,
}

impl Scene {
    fn cell(&self) -> TurnCell<'_> {
        TurnCell::new(&self.given, &self.finished)
    }
}

/// The player publishes and gives a turn. The context works if it finds the turn. The player publishes again if it
/// finds the turn finished.
fn one_step<S: Strength + 'static>() {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let context = thread::spawn(move || {
        if let Some(turn) = theirs.cell().given().turn() {
            theirs.messages.write();
            theirs.cell().finish_with::<S>(turn, TurnEnd::Idle);
        }
    });
    let turn = Turn::first(7, 3);
    scene.messages.write();
    scene.cell().give_with::<S>(turn);
    thread::yield_now();
    if scene.cell().end_of(turn).is_some() {
        scene.messages.write();
    }
    context.join().expect("the context");
}

struct WeakGive;
impl Strength for WeakGive {
    const GIVE: Ordering = Ordering::Relaxed;
}

struct WeakFinish;
impl Strength for WeakFinish {
    const FINISH: Ordering = Ordering::Relaxed;
}

model! {
    turns_form_one_sequence {
        edges: ["turn.give", "turn.finish"],
        claim: "a context sees all that came before its turn, and the player sees all that the context did in it",
        scenes: [one_step::<Full>],
        twins: [
            "the Release of the turn": one_step::<WeakGive> => Witness::RACE,
            "the Release of the turn's end": one_step::<WeakFinish> => Witness::RACE,
        ],
    }
}

const ASLEEP: &str = "one side sleeps, and the other side does not wake it";

/// One side stores a word and wakes the other side, while the other side prepares to sleep and checks for that store.
fn store_against_sleep(store: fn(TurnCell<'_>), is_seen: fn(TurnCell<'_>) -> bool, ring: fn(&Doorbell<'_>) -> bool) {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let storer = thread::spawn(move || {
        store(theirs.cell());
        ring(&Doorbell(&theirs.doorbell))
    });
    let armed = Doorbell(&scene.doorbell).arm();
    let sleeps = !is_seen(scene.cell()) && scene.doorbell.fetch_or(0, Ordering::Relaxed) == armed;
    let rang = storer.join().expect("the storer");
    assert!(!sleeps || rang, "{ASLEEP}");
}

fn give_against_sleep(ring: fn(&Doorbell<'_>) -> bool) {
    store_against_sleep(|cell| cell.give(Turn::first(7, 3)), |cell| cell.is_set(), ring);
}

fn finish_against_sleep(ring: fn(&Doorbell<'_>) -> bool) {
    let finish = |cell: TurnCell<'_>| cell.finish(Turn::first(7, 3), TurnEnd::Blocked);
    store_against_sleep(finish, |cell| cell.end_of(Turn::first(7, 3)) == Some(TurnEnd::Blocked), ring);
}

model! {
    no_side_sleeps_through_a_turn {
        edges: ["park.ring"],
        claim: "a context that sleeps is woken for its turn, and a player that sleeps is woken at the turn's end",
        scenes: [|| give_against_sleep(|bell| bell.wake()), || finish_against_sleep(|bell| bell.wake())],
        twins: [
            "the fence after the turn": || give_against_sleep(|bell| bell.wake_after_fence()) => ASLEEP,
            "the fence after the turn's end": || finish_against_sleep(|bell| bell.wake_after_fence()) => ASLEEP,
        ],
    }
}

const ERASED: &str = "the context has erased the turn of the new player";

/// A context leaves the run of a dead player, while a new player gives it a turn.
fn leave_against_next_player<S: Strength + 'static>() {
    let (scene, next) = (Arc::new(Scene::default()), Turn::first(8, 4));
    scene.cell().give(Turn::first(7, 3));
    let seen = scene.cell().given();
    let theirs = scene.clone();
    let context = thread::spawn(move || S::clear(&theirs.given, seen.0));
    // loom orders a plain store only against stores that its thread has seen. A swap is ordered against all stores, as
    // every store is on a real machine.
    scene.given.swap(next.0, Full::GIVE);
    context.join().expect("the context");
    assert_eq!(scene.cell().given().turn(), Some(next), "{ERASED}");
}

struct PlainStore;
impl Strength for PlainStore {
    fn clear(given: &AtomicU64, _: u64) {
        given.swap(0, Ordering::Relaxed);
    }
}

model! {
    leaving_a_dead_run_keeps_the_next_run {
        edges: ["turn.give"],
        claim: "a context that leaves the run of a dead player keeps a turn that the next player has given",
        scenes: [leave_against_next_player::<Full>],
        twins: ["the comparison before clearing": leave_against_next_player::<PlainStore> => ERASED],
    }
}
