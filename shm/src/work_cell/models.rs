//! Models of a work queue's cells (the two words with the state of one item): one consumer gets an item, one
//! acknowledges it, and somebody notices the last acknowledgement.

use super::{CELL_WORDS, Cell, Claim, Clock, FREE, Full, ITEM_SHIFT, ItemStatus, Member, Strength};
use crate::model;
use crate::sync::{Arc, AtomicU64, Ordering, Witness, thread};

const ITEMS: usize = 2;

struct Scene {
    words: Vec<AtomicU64>,
    sample: Witness,
}

impl Scene {
    fn new() -> Arc<Scene> {
        let words = (0..ITEMS * CELL_WORDS).map(|_| AtomicU64::new(0)).collect();
        let scene = Scene { words, sample: Witness::default() };
        for item in 1..=ITEMS as u64 {
            scene.cell(item).open(item);
        }
        Arc::new(scene)
    }

    fn cell(&self, item: u64) -> Cell<'_> {
        Cell::of(&self.words, item).expect("a cell for each")
    }

    /// Claims an item at this time, if it may be taken.
    fn claim<S: Strength>(&self, item: u64, me: u32, now: u64) -> Option<Claim> {
        let clock = Clock { now, lease: 10 };
        match self.cell(item).status(item, clock, |_| true) {
            ItemStatus::Open(seen) => self.cell(item).take_with::<S>(seen, item, Member::new(me), clock),
            ItemStatus::Busy(_) | ItemStatus::Done => None,
        }
    }
}

const TWICE: &str = "two have it";

fn two_claim<S: Strength + 'static>() {
    let scene = Scene::new();
    let theirs = scene.clone();
    let other = thread::spawn(move || theirs.claim::<S>(1, 2, 0).is_some());
    let mine = scene.claim::<S>(1, 1, 0).is_some();
    let their = other.join().expect("the other consumer");
    assert!(!(mine && their), "{TWICE}");
    assert!(mine || their, "nobody has it");
}

/// A consumer is so slow that its lease expires and another consumer claims the item. Both then acknowledge.
fn slow_against_next<S: Strength + 'static>() {
    let scene = Scene::new();
    let slow = scene.claim::<Full>(1, 1, 0).expect("it is free");
    let theirs = scene.clone();
    let next =
        thread::spawn(move || theirs.claim::<Full>(1, 2, 20).is_some_and(|claim| theirs.cell(1).ack_with::<S>(claim)));
    let mine = scene.cell(1).ack_with::<S>(slow);
    let their = next.join().expect("the other consumer");
    assert!(!(mine && their), "{TWICE}");
    assert!((mine || their) && scene.cell(1).is_done(1), "nobody has acknowledged it");
}

/// A consumer reads a sample and acknowledges it; its producer uses the memory again.
fn reuse<S: Strength + 'static>() {
    let scene = Scene::new();
    let claim = scene.claim::<Full>(1, 1, 0).expect("it is free");
    let theirs = scene.clone();
    let consumer = thread::spawn(move || {
        theirs.sample.read();
        assert!(theirs.cell(1).ack_with::<S>(claim));
    });
    if scene.cell(1).is_done(1) {
        scene.sample.write();
    }
    consumer.join().expect("the consumer");
}

const UNREPORTED: &str = "no consumer reports the last item";

/// Two consumers acknowledge the last two items, and then check whether all are acknowledged.
fn last_two<S: Strength + 'static>() {
    let scene = Scene::new();
    let claims = [1, 2].map(|item| scene.claim::<Full>(item, item as u32, 0).expect("it is free"));
    let finish = |scene: &Scene, item: u64, claim| {
        assert!(scene.cell(item).ack_with::<S>(claim));
        (1..=2).all(|item| scene.cell(item).is_done(item))
    };
    let theirs = scene.clone();
    let other = thread::spawn(move || finish(&theirs, 2, claims[1]));
    let mine = finish(&scene, 1, claims[0]);
    assert!(other.join().expect("the other consumer") || mine, "{UNREPORTED}");
}

const CUT_SHORT: &str = "a claim runs out before its lease is over";

/// A slow consumer reads a claim that has no lease (expiry time) yet. Meanwhile the item is acknowledged, and the
/// cell's next item is claimed.
fn slow_status_check<S: Strength + 'static>() {
    let words: Arc<Vec<AtomicU64>> = Arc::new((0..CELL_WORDS).map(|_| AtomicU64::new(0)).collect());
    // The low bits of `item` and `next` are equal, as they are for all items that share a cell.
    let (item, next, lease) = (1, 17, 10);
    let cell = Cell::of(&words, item).expect("a cell");
    let claim = |item, now| {
        cell.open(item);
        let seen = Claim::new(item, 0, Member(0), FREE);
        cell.take_with::<S>(seen, item, Member::new(1), Clock { now, lease }).expect("nobody else claims")
    };
    let theirs = words.clone();
    let slow = thread::spawn(move || {
        let cell = Cell::of(&theirs, item).expect("a cell");
        cell.status_with::<S>(item, Clock { now: 0, lease }, |_| true);
    });
    assert!(cell.ack(claim(item, 0)));
    claim(next, 100);
    let seen = cell.status_with::<S>(next, Clock { now: 105, lease }, |_| true);
    assert!(matches!(seen, ItemStatus::Busy(_)), "{CUT_SHORT}");
    slow.join().expect("the slow consumer");
}

struct SomeBits;
impl Strength for SomeBits {
    fn tag(claim: Claim) -> u64 {
        claim.attempt() << 4 | claim.0 >> ITEM_SHIFT & 0xf
    }
}

struct NotCompared;
impl Strength for NotCompared {
    const COMPARED: bool = false;
}

struct Relaxed;
impl Strength for Relaxed {
    const DONE: Ordering = Ordering::Relaxed;
}

struct NoFence;
impl Strength for NoFence {
    fn acked() {}
}

model! {
    an_item_is_claimed_by_one_and_acknowledged_once {
        edges: ["claim.done"],
        claim: "of the consumers that claim an item one gets it, and one claim of it is acknowledged",
        scenes: [two_claim::<Full>, slow_against_next::<Full>],
        twins: [
            "the comparison of a claim": two_claim::<NotCompared> => TWICE,
            "the comparison of an acknowledgement": slow_against_next::<NotCompared> => TWICE,
        ],
    }
}

model! {
    a_claim_holds_for_its_lease_whoever_looked_at_the_one_before {
        edges: ["claim.lease"],
        claim: "no check of an earlier claim of a cell, however slow, cuts the lease of a later one short",
        scenes: [slow_status_check::<Full>],
        twins: ["the whole claim in its tag": slow_status_check::<SomeBits> => CUT_SHORT],
    }
}

model! {
    memory_of_an_item_is_used_again_after_its_consumer_is_done {
        edges: ["claim.done"],
        claim: "what a producer does after an acknowledgement comes after the consumer's reads",
        scenes: [reuse::<Full>],
        twins: ["the Release of the acknowledgement": reuse::<Relaxed> => Witness::RACE],
    }
}

model! {
    somebody_sees_the_last_acknowledgement {
        edges: ["claim.last"],
        claim: "of two that acknowledge the last two items one sees that all are done",
        scenes: [last_two::<Full>],
        twins: ["the fence after an acknowledgement": last_two::<NoFence> => UNREPORTED],
    }
}
