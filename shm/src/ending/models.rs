//! Models: a reader finds the end of a stream or of a day (a session within a stream) only after its last sample, and
//! does not miss it.

use super::{Full, Strength, WORDS, days, end_day_with, end_of, finish, last};
use crate::model;
use crate::sync::{Arc, AtomicU64, Ordering, fence, thread};
use crate::unread::{mark, take_pending};

const BIT: u64 = 4;
const EARLY: &str = "the end came before the last sample";

#[derive(Default)]
struct Scene {
    head: AtomicU64,
    word: AtomicU64,
    pending: AtomicU64,
    draining: AtomicU64,
}

fn mark_reader(scene: &Scene) {
    fence(Ordering::SeqCst);
    mark(&scene.pending, 1);
}

/// A writer publishes one sample and finishes. A reader checks twice: once concurrently, and once after the writer is
/// done.
fn read_against_finish(finish: fn(&Scene), last: fn(&Scene) -> Option<u64>) {
    let scene = Arc::new(Scene::default());
    let producer = {
        let scene = scene.clone();
        thread::spawn(move || {
            scene.head.store(1, Ordering::Release);
            finish(&scene);
            mark_reader(&scene);
        })
    };
    let early = last(&scene);
    assert!(matches!(early, None | Some(1)), "{EARLY}: {early:?}");
    let was_marked = take_pending(&scene.pending, &scene.draining) != 0;
    assert!(!was_marked || last(&scene) == Some(1), "the mark came before the end that it announces");
    producer.join().unwrap();
    let marked = was_marked || take_pending(&scene.pending, &scene.draining) != 0;
    assert!(marked && last(&scene) == Some(1), "the end was missed");
}

fn finished(scene: &Scene) {
    finish(&scene.word, BIT);
}

fn last_of(scene: &Scene) -> Option<u64> {
    last(&scene.word, BIT, &scene.head)
}

fn finished_without_release(scene: &Scene) {
    scene.word.fetch_or(BIT, Ordering::Relaxed);
}

fn head_before_bit(scene: &Scene) -> Option<u64> {
    let head = scene.head.load(Ordering::Acquire);
    (scene.word.load(Ordering::Acquire) & BIT != 0).then_some(head)
}

model! {
    the_end_comes_behind_the_last_sample_and_is_not_missed {
        edges: ["ending.last"],
        claim: "a reader finds the end of a stream only after its last sample, and does not miss it",
        scenes: [|| read_against_finish(finished, last_of)],
        twins: [
            "the load of the bit before the head": || read_against_finish(finished, head_before_bit) => EARLY,
            "the Release of the end": || read_against_finish(finished_without_release, last_of) => EARLY,
        ],
    }
}

const SHORT: &str = "the day ended before its last sample";

#[derive(Default)]
struct Session {
    head: AtomicU64,
    days: [AtomicU64; WORDS],
    pending: AtomicU64,
    draining: AtomicU64,
}

/// Reads how many days have ended, and the last sequence number of the first day.
type ReadDays = fn(&[AtomicU64; WORDS]) -> (u64, u64);

/// A writer publishes one sample and ends the day. A reader checks twice: once concurrently, and once after the writer
/// is done.
fn read_against_end_of_day<S: Strength>(read: ReadDays) {
    let scene = Arc::new(Session::default());
    let producer = {
        let scene = scene.clone();
        thread::spawn(move || {
            scene.head.store(1, Ordering::Release);
            end_day_with::<S>(&scene.days, 1, 1);
            fence(Ordering::SeqCst);
            mark(&scene.pending, 1);
        })
    };
    let (early, end) = read(&scene.days);
    assert!(early == 0 || end == 1 && scene.head.load(Ordering::Relaxed) == 1, "{SHORT}: {early} {end}");
    let was_marked = take_pending(&scene.pending, &scene.draining) != 0;
    assert!(!was_marked || read(&scene.days) == (1, 1), "the mark came before the end that it announces");
    producer.join().unwrap();
    let marked = was_marked || take_pending(&scene.pending, &scene.draining) != 0;
    assert!(marked && read(&scene.days) == (1, 1), "the end of the day was missed");
}

fn count_then_end(words: &[AtomicU64; WORDS]) -> (u64, u64) {
    (days(words), end_of(words, 1))
}

fn end_then_count(words: &[AtomicU64; WORDS]) -> (u64, u64) {
    let end = end_of(words, 1);
    (days(words), end)
}

struct Uncounted;
impl Strength for Uncounted {
    const COUNTED: Ordering = Ordering::Relaxed;
}

model! {
    a_day_ends_behind_its_last_sample_and_its_end_is_not_missed {
        edges: ["ending.day"],
        claim: "a reader finds the end of a day only after the last sample of that day, and does not miss it",
        scenes: [|| read_against_end_of_day::<Full>(count_then_end)],
        twins: [
            "the load of the count before the end": || read_against_end_of_day::<Full>(end_then_count) => SHORT,
            "the Release of the count": || read_against_end_of_day::<Uncounted>(count_then_end) => SHORT,
        ],
    }
}
