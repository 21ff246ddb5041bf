//! Models of a service's table of response rings: a client finds its own responses while entries change hands and the
//! table grows.

use super::*;
use crate::model;
use crate::sync::{Arc, thread};
use crate::testing::memory::FixedArena;

const LAST: [u8; 16] = [7; 16];
const NEXT: [u8; 16] = [9; 16];

/// A service whose first client has four responses.
fn service() -> (FixedArena, Arc<AtomicU64>, ResponseTable) {
    let mut memory = FixedArena::new(1024);
    let name = Arc::new(AtomicU64::new(0));
    let table = ResponseTable::create_or_grow(&mut memory.arena, &name, None).expect("room");
    table.assign(&memory.arena, 0, LAST);
    table.entry(&memory.arena, 0)[HEAD].store(4, Ordering::Release);
    (memory, name, table)
}

/// The entry of a client that is gone is given to the next one, which has no response yet.
fn next_client<S: Strength + 'static>() {
    let (memory, name, table) = service();
    let peer = memory.peer();
    let service = thread::spawn(move || {
        table.release(&memory.arena, 0);
        table.assign_with::<S>(&memory.arena, 0, NEXT);
    });
    let head = find_head_with::<S>(&peer, &name, NEXT, &mut 0).map(|(_, head)| head);
    assert!(matches!(head, None | Some(0)), "{FOREIGN}: {head:?}");
    service.join().expect("the service");
}

/// The table grows under a client that checks for its responses, and the old one's memory is used again at once.
fn growing_table<S: Strength + 'static>(word: usize) {
    let (mut memory, name, table) = service();
    let (peer, names) = (memory.peer(), name.clone());
    let service = thread::spawn(move || {
        let _larger = ResponseTable::create_or_grow_with::<S>(&mut memory.arena, &names, Some(&table)).expect("room");
        memory.scribble(table.block, word);
    });
    let head = find_head_with::<S>(&peer, &name, LAST, &mut 0).map(|(_, head)| head);
    assert_eq!(head, Some(4), "{ASTRAY}");
    service.join().expect("the service");
}

/// An entry passes to another key after its sample was retired. One word stands for the state of that sample's slot.
fn next_key<S: Strength + 'static>() {
    let (memory, name, table) = service();
    let (peer, retired) = (memory.peer(), Arc::new(AtomicU64::new(0)));
    let state = retired.clone();
    let publisher = thread::spawn(move || {
        state.store(1, Ordering::Relaxed);
        table.change_id_with::<S>(&memory.arena, 0, NEXT);
    });
    let entry = TableView::open(&peer, &name).and_then(|view| view.entry(0)).expect("an entry");
    assert!(entry.id() == LAST || retired.load(Ordering::Relaxed) == 1, "{OTHER_KEY}");
    publisher.join().expect("the publisher");
}

const OTHER_KEY: &str = "a sample under another key";
const FOREIGN: &str = "another client's head";
const ASTRAY: &str = "a client does not find its responses";

struct WeakEntry;
impl Strength for WeakEntry {
    const PUBLISH_ENTRY: Ordering = Ordering::Relaxed;
}

struct WeakName;
impl Strength for WeakName {
    const PUBLISH_TABLE: Ordering = Ordering::Relaxed;
}

struct NoFenceOfTheService;
impl Strength for NoFenceOfTheService {
    fn fence_before_reuse() {}
}

struct WeakLoad;
impl Strength for WeakLoad {
    const READ_ENTRY: Ordering = Ordering::Relaxed;
}

model! {
    a_client_never_sees_the_head_of_another {
        edges: ["responses.entry"],
        claim: "a client that gets the entry of one that is gone finds its own head there, or nothing",
        scenes: [next_client::<Full>],
        twins: ["the Releases of the entry": next_client::<WeakEntry> => FOREIGN],
    }
}

model! {
    a_client_finds_its_responses_while_the_table_grows {
        edges: ["responses.table"],
        claim: "a client is found, with its own head, in the old table or in the new one",
        scenes: [|| growing_table::<Full>(HEAD), || growing_table::<Full>(0)],
        twins: [
            "the Release of the table's name": || growing_table::<WeakName>(HEAD) => ASTRAY,
            "the fence before the old table's memory is used again": || growing_table::<NoFenceOfTheService>(HEAD) => ASTRAY,
            "the Acquire of the load of an entry": || growing_table::<WeakLoad>(HEAD) => ASTRAY,
        ],
    }
}

model! {
    a_sample_is_never_found_under_the_next_key_of_its_entry {
        edges: ["responses.entry"],
        claim: "a reader that sees the new name of an entry sees that the samples of the old name are retired",
        scenes: [next_key::<Full>],
        twins: ["the Releases of the name": next_key::<WeakEntry> => OTHER_KEY],
    }
}
