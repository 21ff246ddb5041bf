//! Models: what a reader has copied ahead is the array of the sample for which it uses the copy.

use super::*;
use crate::hazard::{scan, HazardTable};
use crate::model;
use crate::sync::{thread, Arc, Witness};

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
    /// Two chunks with an array of one word each.
    chunks: [AtomicU64; 2],
    block: Witness,
}

impl Scene {
    fn transfers<S: Strength>(&self) -> Transfers<'_, S> {
        Transfers::of(&self.words)
    }

    fn write<S: Strength>(&self, index: u16, value: u64) -> OpenTransfer<'_, S> {
        let open = self.transfers().open(chunk(index), 0..8);
        self.chunks[usize::from(index)].store(value, Ordering::Relaxed);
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

/// A reader copies while `writer` sends samples. The array of each sample is its sequence number.
fn copy_against<S: Strength>(writer: fn(&Scene), became_sample: fn(&Scene, &Transfer, u64) -> bool) {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let writer = thread::spawn(move || writer(&theirs));
    let copy = scene.read::<S, _>(|transfer| {
        (transfer.clone(), scene.chunks[usize::from(transfer.chunk.segment())].load(Ordering::Relaxed))
    });
    writer.join().expect("the writer");
    let Some((transfer, value)) = copy else { return };
    assert!(!became_sample(&scene, &transfer, 1) || value == 1, "{WRONG}");
}

fn confirmed(scene: &Scene, transfer: &Transfer, sequence: u64) -> bool {
    scene.transfers::<Full>().became_sample(transfer, sequence)
}

fn one_sample<S: Strength>(scene: &Scene) {
    scene.write::<S>(0, 1).confirm(1);
}

fn failure_then_sample(scene: &Scene) {
    drop(scene.write::<Full>(0, 9));
    scene.write::<Full>(0, 1).confirm(1);
}

model! {
    a_copy_is_used_only_for_its_own_sample {
        edges: ["ahead.block"],
        claim: "a confirmed copy has the bytes of its sample, also if a failed sample had the same chunk and number",
        scenes: [
            || copy_against::<Full>(one_sample::<Full>, confirmed),
            || copy_against::<Full>(failure_then_sample, confirmed),
        ],
        twins: [
            "the Release of the progress": || copy_against::<Full>(
                |scene| {
                    // The place is known already, so that the reader gets as far as the bytes.
                    scene.words[CHUNK].store(chunk(0).word(), Ordering::Relaxed);
                    one_sample::<NotReleased>(scene);
                },
                confirmed,
            ) => WRONG,
            "the confirmation": || copy_against::<Full>(failure_then_sample, |_, transfer, _| transfer.chunk == chunk(0))
                => WRONG,
        ],
    }
}

const MIXED: &str = "the place is that of another transfer";

/// The writer ends one transfer and opens the next, in another chunk.
fn hold_against_reopening<Writer: Strength + 'static, Reader: Strength>() {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let writer = thread::spawn(move || {
        drop(theirs.transfers::<Writer>().open(chunk(1), 0..8));
        drop(theirs.transfers::<Writer>().open(chunk(2), 0..8));
    });
    let table = HazardTable::new(&scene.hazards);
    let hazard = table.acquire().expect("a free word");
    if let Some(held) = scene.transfers::<Reader>().hold(OWNER, &hazard) {
        assert_eq!(held.transfer().chunk, chunk(held.transfer().number as u16), "{MIXED}");
    }
    writer.join().expect("the writer");
}

/// The writer commits a sample, retires it, and reuses its chunk unless it finds a hazard.
fn copy_against_reuse<Reader: Strength>() {
    let scene = Arc::new(Scene::default());
    let theirs = scene.clone();
    let writer = thread::spawn(move || {
        theirs.write::<Full>(0, 1).confirm(1);
        fence(Ordering::SeqCst);
        if !scan(&theirs.hazards, chunk(0).id(OWNER)) {
            theirs.block.write();
        }
    });
    scene.read::<Reader, _>(|_| scene.block.read());
    writer.join().expect("the writer");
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
