//! The model of an entry: the owner and an evictor never use a block, or a ring's region, at the same time.

use super::*;
use crate::model;
use crate::sync::{Arc, Witness, thread};

struct NotGiven;
impl Strength for NotGiven {
    const GIVEN: Ordering = Ordering::Relaxed;
}

struct NotTaken;
impl Strength for NotTaken {
    const TAKEN: Ordering = Ordering::Relaxed;
}

struct Scene {
    words: [AtomicU64; ENTRY_WORDS],
    block: Witness,
    region: Witness,
}

fn sample(sequence: u64) -> Sample {
    Sample { slot: Location { segment: 0, offset: 64 }, sequence, route: Route { sender: 1, addressee: 0 } }
}

/// The owner writes a block, offers it, wants it back for the next sample, and then frees the ring's region. Meanwhile
/// an evictor retires the sample and empties the block.
fn reuse_or_eviction<Owner: Strength, Evictor: Strength>() {
    let words = std::array::from_fn(|_| AtomicU64::new(0));
    let scene = Arc::new(Scene { words, block: Witness::default(), region: Witness::default() });
    let theirs = scene.clone();
    let evictor = thread::spawn(move || {
        let entry = Entry(&theirs.words);
        let Some(offer) = entry.read::<Evictor>() else { return };
        if entry.claim::<Evictor>(&offer, 7) {
            theirs.block.write();
            theirs.region.write();
            assert_eq!(offer.sample, Some(sample(1)));
            entry.finish::<Evictor>(&offer, true);
        }
    });
    let entry = Entry(&scene.words);
    scene.block.write();
    entry.offer_sample::<Owner>(sample(1), 0);
    thread::yield_now();
    if entry.take_back::<Owner>() != TakenBack::Claimed {
        scene.block.write();
    }
    if !entry.may_touch_a_ring::<Owner>() {
        scene.region.write();
    }
    evictor.join().expect("the evictor");
}

model! {
    a_block_has_one_user_at_a_time {
        edges: ["offer.block"],
        claim: "an evictor empties a block after its owner's last write, and the owner reuses it after the evictor",
        scenes: [reuse_or_eviction::<Full, Full>],
        twins: [
            "the Release of the offer": reuse_or_eviction::<NotGiven, Full> => Witness::RACE,
            "the evictor's Acquire": reuse_or_eviction::<Full, NotTaken> => Witness::RACE,
            "the Release of the result": reuse_or_eviction::<Full, NotGiven> => Witness::RACE,
            "the owner's Acquire": reuse_or_eviction::<NotTaken, Full> => Witness::RACE,
        ],
    }
}
