use super::*;

/// A service that replaces its table while a client reads it.
struct Moving {
    name: AtomicU64,
    old: Vec<AtomicU64>,
    new: Vec<AtomicU64>,
    /// The old table's memory is gone already.
    unlinked: bool,
}

const CLIENT: [u8; 16] = [7; 16];

fn table(head: u64) -> Vec<AtomicU64> {
    let (low, high) = words_of(CLIENT);
    let entry = [low, high, head, 0, u64::from(head != 0), 0, 0, 0];
    entry.into_iter().chain([0; 24]).map(AtomicU64::new).collect()
}

fn descriptor(segment: u16) -> u64 {
    RingDesc::pack(segment, 0, 2, ENTRY_BYTES, u64::from(segment)).expect("it fits").word()
}

impl Segments for Moving {
    fn words(&self, segment: u16, _: u64, count: usize) -> Option<&[AtomicU64]> {
        if segment == 2 {
            return self.new.get(..count);
        }
        self.name.store(descriptor(2), Ordering::Release);
        if self.unlinked { None } else { self.old.get(..count) }
    }

    fn bytes(&self, _: u16, _: u64, _: usize) -> Option<crate::ring::Payload<'_>> {
        None
    }
}

/// If the client were not found, it would treat an announced response as already read.
#[test]
fn a_client_is_found_while_the_table_is_replaced() {
    for (old, unlinked) in [(0, false), (4, false), (4, true)] {
        let name = AtomicU64::new(descriptor(1));
        let moving = Moving { name, old: table(old), new: table(5), unlinked };
        let found = find_head(&moving, &moving.name, CLIENT, &mut 0);
        let (entry, head) = found.expect("the client is in the new table");
        assert_eq!(head, 5);
        assert!(entry.is_current(&moving.name));
    }
}
