//! Models with one slot, one head (the last committed sequence number), one joining reader, and one move of the ring to
//! a larger region.

use super::super::grow::FIRST_LOG2;
use super::super::heads::{generation_with, head_with, newest};
use super::super::reader::preview_with;
use super::super::testing::Bench;
use super::super::{Full, ReadError, Strength};
use super::{
    ModelReader, NOT_THERE, NoMoved, NoSlotOpened, NoSlotRead, TORN, Unpublished, WeakPublished, WeakRegistered,
};
use crate::model;
use crate::sync::{AtomicU64, Ordering, thread};
use std::sync::Arc;

/// The sequence number of the sample that overwrites the slot of sample 1.
const LAST: u64 = 1 + (1 << FIRST_LOG2);

/// A writer overwrites sample `seq` while a reader reads it.
fn lapped_reader<W: Strength + Send + 'static, R: Strength>(seq: u64) {
    let mut bench: Bench<W> = Bench::on_heap(64 << FIRST_LOG2, 64, 1);
    bench.publish(1, 8).expect("room");
    let reader = ModelReader::of(&bench);
    let writer = thread::spawn(move || {
        for seq in 2..=LAST {
            assert_eq!(bench.publish(seq, 8).ok(), Some(seq));
        }
    });
    let found = reader.check::<R>(seq);
    let may_be = if seq == 1 { ReadError::Lapped } else { ReadError::NotYet };
    assert!(found.is_ok() || found == Err(may_be), "{found:?}");
    writer.join().expect("the writer");
}

model! {
    a_slot_is_read_whole_or_not_at_all {
        edges: ["ring.slot"],
        claim: "a reader gets all of a sample or nothing, while its slot is filled or overwritten",
        scenes: [|| lapped_reader::<Full, Full>(1), || lapped_reader::<Full, Full>(LAST)],
        twins: [
            "the writer's fence": || lapped_reader::<NoSlotOpened, Full>(1) => TORN,
            "the reader's fence": || lapped_reader::<Full, NoSlotRead>(1) => TORN,
            "the Release of the even state": || lapped_reader::<Unpublished, Full>(LAST) => TORN,
        ],
    }
}

/// A writer retires sample 1 (marks it as no longer readable) and then overwrites it, while an observer reads it.
fn lapped_observer<W: Strength + Send + 'static, R: Strength>() {
    let mut bench: Bench<W> = Bench::on_heap(64 << FIRST_LOG2, 64, 1);
    bench.publish(1, 8).expect("room");
    let reader = ModelReader::of(&bench);
    let peek = || preview_with::<R>(&reader.peer, &reader.cell.desc, 1).map(|seen| seen.meta);
    let whole = peek().expect("it is there");
    let writer = thread::spawn(move || {
        for seq in 2..=LAST {
            assert_eq!(bench.publish(seq, 8).ok(), Some(seq));
        }
    });
    assert!(peek().is_none_or(|meta| meta == whole), "{TORN}");
    writer.join().expect("the writer");
}

model! {
    a_retired_header_is_seen_whole_or_not_at_all {
        edges: ["ring.slot"],
        claim: "an observer gets all of a header or nothing, while its slot is retired and overwritten",
        scenes: [lapped_observer::<Full, Full>],
        twins: [
            "the writer's fence": lapped_observer::<NoSlotOpened, Full> => TORN,
            "the observer's fence": lapped_observer::<Full, NoSlotRead> => TORN,
        ],
    }
}

/// A reader that has joined earlier loads the head while the writer publishes.
fn head_and_sample<S: Strength + Send + 'static>() {
    let mut bench: Bench<S> = Bench::on_heap(64 << FIRST_LOG2, 64, 1);
    let reader = ModelReader::of(&bench);
    let writer = thread::spawn(move || bench.publish(1, 8).expect("room"));
    if newest(&reader.cell.head) == 1 {
        assert_eq!(reader.check::<Full>(1), Ok(()), "{NOT_THERE}");
    }
    writer.join().expect("the writer");
}

model! {
    what_the_head_names_is_committed {
        edges: ["ring.head"],
        claim: "a sample up to the head is in the ring",
        scenes: [head_and_sample::<Full>],
        twins: ["the Release of the head": head_and_sample::<Unpublished> => NOT_THERE],
    }
}

/// A reader joins, without history, while the writer publishes.
fn publisher_and_joiner<S: Strength + Send + 'static>() {
    let mut bench: Bench<S> = Bench::on_heap(64 << FIRST_LOG2, 64, 1);
    let reader = ModelReader::of(&bench);
    let generation = Arc::new(AtomicU64::new(0));
    let moved = generation.clone();
    let publisher = thread::spawn(move || {
        bench.publish(1, 8).expect("room");
        generation_with::<S>(&generation) == 1
    });
    moved.fetch_add(1, Ordering::Release);
    let start = head_with::<S>(&reader.cell.head);
    if start == 1 {
        assert!(reader.check::<Full>(1).is_ok(), "{NOT_THERE}");
    }
    let saw_joiner = publisher.join().expect("the publisher");
    assert!(start == 1 || saw_joiner, "neither saw the other");
}

model! {
    publisher_or_joiner_sees_the_other {
        edges: ["ring.join", "ring.head"],
        claim: "a reader that joins starts from a head that includes the sample, or the writer saw the reader",
        scenes: [publisher_and_joiner::<Full>],
        twins: [
            "the publisher's fence": publisher_and_joiner::<WeakPublished> => "neither saw the other",
            "the joiner's fence": publisher_and_joiner::<WeakRegistered> => "neither saw the other",
        ],
    }
}

/// A ring moves while a reader reads it, and its old region is used for something else at once. The reader checks for a
/// sample that comes `after` samples after the last one in the old region.
fn growing_ring<W: Strength + Send + 'static>(after: u64) {
    let full = 1 << FIRST_LOG2;
    let mut bench: Bench<W> = Bench::on_heap((3 * 64) << FIRST_LOG2, 64, full);
    bench.pool.scribble = true;
    let full = u64::from(full);
    for seq in 1..=full {
        assert_eq!(bench.publish(seq, 8).ok(), Some(seq));
    }
    let reader = ModelReader::of(&bench);
    let writer = thread::spawn(move || assert_eq!(bench.publish(full + 1, 8).ok(), Some(full + 1)));
    let seq = full + after;
    let found = reader.check::<Full>(seq);
    assert!(found.is_ok() || after == 1 && found == Err(ReadError::NotYet), "{found:?}");
    writer.join().expect("the writer");
    assert_eq!(reader.check::<Full>(seq), Ok(()), "a kept sample is not there");
}

model! {
    a_reader_across_growth_gets_the_right_sample {
        edges: ["ring.move"],
        claim: "while a ring moves, a reader finds a kept sample in the old or the new region",
        scenes: [|| growing_ring::<Full>(0), || growing_ring::<Full>(1)],
        twins: ["the fence after the move": || growing_ring::<NoMoved>(0) => TORN],
    }
}
