//! A model of the table: the reader replaces it while a writer reads it.

use super::*;
use crate::model;
use crate::sync::{Arc, thread};
use crate::testing::memory::FixedArena;

const OTHER: u64 = 5;
const OWN: u64 = 3;

/// A reader has acknowledged sample 4 of a writer. The reader replaces its table with a new one, which acknowledges
/// sample 6 and has another writer in the first entry. Word `word` of the old table's memory is overwritten at once.
fn table_rebuilt<S: Strength + 'static>(word: usize) {
    let mut memory = FixedArena::new(1024);
    let (mut acks, name) = (AckTable::default(), Arc::new(AtomicU64::new(0)));
    acks.rebuild_with::<S>(&mut memory.arena, &name, &[(OWN, 4)]).expect("room");
    let (writer, names) = (memory.peer(), name.clone());
    let reader = thread::spawn(move || {
        let old = acks.block.expect("a table");
        acks.rebuild_with::<S>(&mut memory.arena, &names, &[(OTHER, 9), (OWN, 6)]).expect("room");
        memory.scribble(old, word);
    });
    let read = read_by_with::<S>(&writer, &name, OWN);
    assert!(matches!(read, None | Some(4 | 6)), "{NOT_READ}: {read:?}");
    reader.join().expect("the reader");
}

const NOT_READ: &str = "a writer finds what its reader never acknowledged";

struct WeakName;
impl Strength for WeakName {
    const NAMED: Ordering = Ordering::Relaxed;
}

struct NoFenceOfTheReader;
impl Strength for NoFenceOfTheReader {
    fn replaced() {}
}

struct NoFence;
impl Strength for NoFence {
    fn after_read() {}
}

model! {
    a_table_of_acknowledgements_is_read_whole {
        edges: ["acks.table"],
        claim: "a writer finds in a rebuilt table what its reader acknowledged, or nothing",
        scenes: [|| table_rebuilt::<Full>(0), || table_rebuilt::<Full>(1)],
        twins: [
            "the Release of the table's name": || table_rebuilt::<WeakName>(0) => NOT_READ,
            "the fence before the old table's memory is used again": || table_rebuilt::<NoFenceOfTheReader>(1) => NOT_READ,
            "the fence before the second load of the descriptor": || table_rebuilt::<NoFence>(0) => NOT_READ,
        ],
    }
}
