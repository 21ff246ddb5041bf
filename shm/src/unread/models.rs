//! Models of the unread mask: a writer that leaves never frees a sample that a reader has not read, and a reader misses
//! none. The mask has one bit for each class (group of writers), which a writer sets to mark a new sample.

use super::{Full, Strength, drained_with, finish_with, idle_with, mark, take_with};
use crate::model;
use crate::sync::{AtomicBool, AtomicU64, Ordering, Witness, fence, thread};
use std::sync::Arc;

/// Two writers of one class, and one reader. A witness is a word that represents a sample's memory: it is 1 when its
/// sample is written, and 9 when its memory is freed.
struct World {
    pending: AtomicU64,
    draining: AtomicU64,
    heads: [AtomicU64; 2],
    witnesses: [AtomicU64; 2],
    memory: [Witness; 2],
}

impl World {
    fn new() -> Arc<World> {
        let word = || AtomicU64::new(0);
        let (pending, draining) = (word(), word());
        Arc::new(World {
            pending,
            draining,
            heads: [word(), word()],
            witnesses: [word(), word()],
            memory: Default::default(),
        })
    }

    fn publish(&self, data_writer: usize) {
        self.memory[data_writer].write();
        self.witnesses[data_writer].store(1, Ordering::Relaxed);
        self.heads[data_writer].store(1, Ordering::Release);
        fence(Ordering::SeqCst);
        mark(&self.pending, 1);
    }

    fn close<S: Strength>(&self, data_writer: usize) {
        if drained_with::<S>(&self.pending, &self.draining, 1) {
            self.memory[data_writer].write();
            self.witnesses[data_writer].store(9, Ordering::Relaxed);
        }
    }

    /// One round of the reader. `seen` is how far it has read each writer.
    fn take<S: Strength>(&self, seen: &mut [u64; 2]) {
        let bits = take_with::<S>(&self.pending, &self.draining);
        if bits == 0 {
            return;
        }
        for (data_writer, seen) in seen.iter_mut().enumerate() {
            let head = self.heads[data_writer].load(Ordering::Acquire);
            if head > *seen {
                let witness = self.witnesses[data_writer].load(Ordering::Relaxed);
                assert_eq!(witness, 1, "read what was given back");
                self.memory[data_writer].read();
                *seen = head;
            }
        }
        finish_with::<S>(&self.draining, bits);
    }
}

/// Runs a reader for one round concurrently with `peer`, and for another round afterwards. The reader must then have
/// read both samples, and no freed memory.
fn beside<S: Strength + 'static>(world: &Arc<World>, peer: impl FnOnce(&World) + 'static + Send) {
    let (at_peer, at_reader) = (world.clone(), world.clone());
    let peer = thread::spawn(move || peer(&at_peer));
    let reader = thread::spawn(move || {
        let mut seen = [0; 2];
        at_reader.take::<S>(&mut seen);
        seen
    });
    let mut seen = reader.join().expect("the reader");
    peer.join().expect("the peer");
    world.take::<S>(&mut seen);
    assert_eq!(seen, [1, 1], "a commit was missed");
}

/// A writer commits and leaves while a reader reads.
fn closing<S: Strength + 'static>() {
    let world = World::new();
    world.publish(1);
    beside::<S>(&world, |world| {
        world.publish(0);
        world.close::<S>(0);
    });
}

/// A writer commits, and its class is marked already.
fn marking<S: Strength + 'static>() {
    let world = World::new();
    world.publish(1);
    beside::<S>(&world, |world| world.publish(0));
}

/// Two writers of a class commit, and one of them leaves, while a reader reads.
fn crowd() {
    let world = World::new();
    let other = world.clone();
    let marker = thread::spawn(move || other.publish(1));
    beside::<Full>(&world, move |world| {
        world.publish(0);
        world.close::<Full>(0);
        marker.join().expect("the marker");
    });
}

const SKIPPED: &str = "a reader with work was taken for idle";

/// One thread checks whether a reader is idle, while another thread takes the reader's mark. The second thread then
/// leaves the sample unread, or reads it and sets a reason to poll the reader again.
fn checking<S: Strength + 'static>(reads_the_sample: bool) {
    let (world, reasons) = (World::new(), Arc::new([AtomicBool::new(false), AtomicBool::new(false)]));
    world.publish(0);
    let (at_taker, reasons_at_taker) = (world.clone(), reasons.clone());
    let taker = thread::spawn(move || {
        let bits = take_with::<S>(&at_taker.pending, &at_taker.draining);
        if reads_the_sample {
            reasons_at_taker[1].store(true, Ordering::Relaxed);
            finish_with::<S>(&at_taker.draining, bits);
        }
    });
    let checker = thread::spawn(move || idle_with::<S, 2>(&world.pending, &world.draining, reasons.each_ref()));
    taker.join().expect("the taker");
    assert!(!checker.join().expect("the checker"), "{SKIPPED}");
}

struct WeakIdlePending;
impl Strength for WeakIdlePending {
    const IDLE_PENDING: Ordering = Ordering::Relaxed;
}

struct WeakIdleDraining;
impl Strength for WeakIdleDraining {
    const IDLE_DRAINING: Ordering = Ordering::Relaxed;
}

struct Uncovered;
impl Strength for Uncovered {
    const COVERED: bool = false;
}

struct WeakTaken;
impl Strength for WeakTaken {
    fn taken() {
        fence(Ordering::AcqRel);
    }
}

struct Unordered;
impl Strength for Unordered {
    const FINISHED: Ordering = Ordering::Relaxed;
}

model! {
    a_closer_frees_only_what_was_read {
        edges: ["drain.cover"],
        claim: "a writer that leaves finds its class drained only after its last sample was read",
        scenes: [closing::<Full>, crowd],
        twins: ["the bits in draining before they leave pending": closing::<Uncovered> => Witness::RACE],
    }
}

model! {
    reads_end_before_memory_is_given_back {
        edges: ["drain.finish"],
        claim: "a reader's last read of a sample comes before the writer uses its memory again",
        scenes: [closing::<Full>],
        twins: ["the Release at the end of the reads": closing::<Unordered> => Witness::RACE],
    }
}

model! {
    marking_a_marked_class_loses_nothing {
        edges: ["drain.mark"],
        claim: "a sample is read although its class was marked already, or the reader had just looked at its writer",
        scenes: [marking::<Full>],
        twins: ["the fence after taking": marking::<WeakTaken> => "a commit was missed"],
    }
}

model! {
    a_reader_with_work_is_never_idle {
        edges: ["drain.idle"],
        claim: "a lock-free check finds an unread sample or a reason to poll, while another thread takes",
        scenes: [|| checking::<Full>(false), || checking::<Full>(true)],
        twins: [
            "the bits in draining before they leave pending": || checking::<Uncovered>(false) => SKIPPED,
            "the Acquire of pending": || checking::<WeakIdlePending>(false) => SKIPPED,
            "the Acquire of draining": || checking::<WeakIdleDraining>(true) => SKIPPED,
            "the Release at the end of the reads": || checking::<Unordered>(true) => SKIPPED,
        ],
    }
}
