//! Models: what a reader has copied ahead is the array of the sample for which it uses the copy.
//!
//! The writer is the first thread. A reader that ran first would find nothing open, and loom would try no other order.

use super::*;
use crate::hazard::{HazardTable, scan};
use crate::model;
use crate::sync::{Arc, Witness, thread};

const OWNER: u16 = 7;
const WRONG: &str = "the copy is not the array of its sample";

struct NotReleased;
impl Strength for NotReleased {
    const WRITTEN: Ordering = Ordering::Relaxed;
}

struct NoFenceOfWriter;
impl Strength for NoFenceOfWriter {
    fn reopened() {}
}

struct NoFenceOfReader;
impl Strength for NoFenceOfReader {
    fn announced() {}
}

#[derive(Default)]
struct Scene {
    words: [AtomicU64; WORDS],
    hazards: [AtomicU64; 2],
    /// The array in chunk 0.
    array: AtomicU64,
    block: Witness,
}

impl Scene {
    fn transfers<S: Strength>(&self) -> Transfers<'_, S> {
        Transfers::of(&self.words)
    }

    fn write<S: Strength>(&self, value: u64) -> OpenTransfer<'_, S> {
        let open = self.transfers().open(chunk(0), 0..8);
        self.array.store(value, Ordering::Relaxed);
        open.advance(8);
        open
    }

    /// Calls `copy` if the whole array of a transfer can be read.
    fn read<S: Strength, R>(&self, copy: impl FnOnce(&Transfer) -> R) -> Option<R> {
        let table = HazardTable::new(&self.hazards);
        let hazard = table.acquire()?;
        let held = self.transfers::<S>().hold(OWNER, &hazard)?;
        (held.written() == 8).then(|| copy(held.transfer()))
    }
}

fn chunk(index: u16) -> ChunkRef {
    ChunkRef::pack(index, 0).expect("an aligned chunk")
}

/// A reader copies while `write` sends samples. The array of each sample is its sequence number.
fn copy_against(write: fn(&Scene), became_sample: fn(&Scene, &Transfer, u64) -> bool) {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let reader = thread::spawn(move || {
        theirs.read::<Full, _>(|transfer| (transfer.clone(), theirs.array.load(Ordering::Relaxed)))
    });
    write(&scene);
    let Some((transfer, value)) = reader.join().expect("the reader") else { return };
    assert!(!became_sample(&scene, &transfer, 1) || value == 1, "{WRONG}");
}

fn confirmed(scene: &Scene, transfer: &Transfer, sequence: u64) -> bool {
    scene.transfers::<Full>().became_sample(transfer, sequence)
}

fn one_sample<S: Strength>(scene: &Scene) {
    scene.write::<S>(1).confirm(1);
}

fn failure_then_sample(scene: &Scene) {
    drop(scene.write::<Full>(9));
    scene.write::<Full>(1).confirm(1);
}

model! {
    a_copy_is_used_only_for_its_own_sample {
        edges: ["ahead.block"],
        claim: "a confirmed copy has the bytes of its sample, also if a failed sample had the same chunk and number",
        scenes: [
            || copy_against(one_sample::<Full>, confirmed),
            || copy_against(failure_then_sample, confirmed),
        ],
        twins: [
            "the Release of the progress": || copy_against(
                |scene| {
                    // The place is known already, so that the reader gets as far as the bytes.
                    scene.words[CHUNK].store(chunk(0).word(), Ordering::Relaxed);
                    one_sample::<NotReleased>(scene);
                },
                confirmed,
            ) => WRONG,
            "the confirmation": || copy_against(failure_then_sample, |_, transfer, _| transfer.chunk == chunk(0))
                => WRONG,
        ],
    }
}

const MIXED: &str = "the place is that of another transfer";

/// The writer ends one transfer and opens the next, in another chunk.
fn hold_against_reopening<Writer: Strength, Reader: Strength>() {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let reader = thread::spawn(move || {
        let table = HazardTable::new(&theirs.hazards);
        let hazard = table.acquire().expect("a free word");
        let held = theirs.transfers::<Reader>().hold(OWNER, &hazard);
        held.map(|held| held.transfer().clone())
    });
    for number in 1..=2 {
        drop(scene.transfers::<Writer>().open(chunk(number), 0..8));
    }
    if let Some(transfer) = reader.join().expect("the reader") {
        assert_eq!(transfer.chunk, chunk(transfer.number as u16), "{MIXED}");
    }
}

/// The writer commits a sample, retires it, and reuses its chunk unless it finds a hazard.
fn copy_against_reuse<Reader: Strength>() {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let reader = thread::spawn(move || theirs.read::<Reader, _>(|_| theirs.block.read()));
    scene.write::<Full>(1).confirm(1);
    fence(Ordering::SeqCst);
    if !scan(&scene.hazards, chunk(0).id(OWNER)) {
        scene.block.write();
    }
    reader.join().expect("the reader");
}

model! {
    a_held_transfer_has_its_own_place_and_keeps_its_chunk {
        edges: ["ahead.open"],
        claim: "a reader that holds a transfer has its place, and the writer does not reuse the chunk of its sample",
        scenes: [hold_against_reopening::<Full, Full>, copy_against_reuse::<Full>],
        twins: [
            "the writer's fence": hold_against_reopening::<NoFenceOfWriter, Full> => MIXED,
            "the reader's fence after the place": hold_against_reopening::<Full, NoFenceOfReader> => MIXED,
            "the reader's fence after the hazard": copy_against_reuse::<NoFenceOfReader> => Witness::RACE,
        ],
    }
}
