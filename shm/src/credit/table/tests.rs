use super::*;
use crate::arena::Arena;

const OLD: u64 = 5;
const NEW: u64 = 3;

/// If the old table were indexed like the new one, a writer would get another writer's acknowledgement, and would
/// overwrite unread samples.
#[test]
fn a_table_that_cannot_be_replaced_stays_right() {
    let mut arena = Arena::heap_with_budget(64 << 10);
    let (mut acks, name) = (AckTable::default(), AtomicU64::new(0));
    acks.rebuild(&mut arena, &name, &[(OLD, 7)]).expect("there is room");
    let mut hog = 32 << 10;
    while hog >= 64 {
        hog = if arena.alloc(hog).is_ok() { hog } else { hog / 2 };
    }
    acks.rebuild(&mut arena, &name, &[(NEW, 0), (OLD, 7)]).expect_err("there is none left");
    assert!(acks.entry(&arena, NEW, 0).is_none(), "a writer that is not in the table waits");
    let entry = acks.entry(&arena, OLD, 1).expect("in its old place");
    assert_eq!(acked(entry), 7);
}

struct OneSegment(Vec<AtomicU64>);

impl Segments for OneSegment {
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]> {
        let from = usize::try_from(offset).ok().filter(|_| segment == 1)? / 8;
        self.0.get(from..from.checked_add(n)?)
    }

    fn bytes(&self, _: u16, _: u64, _: usize) -> Option<crate::ring::Payload<'_>> {
        None
    }
}

#[test]
fn a_table_longer_than_any_domain_needs_is_not_searched() {
    let entry = [OLD, 7];
    let memory = OneSegment(entry.into_iter().chain(std::iter::repeat_n(0, 1 << 18)).map(AtomicU64::new).collect());
    let read = |log2| {
        let desc = RingDesc::pack(1, 0, log2, LINE, 0).expect("it fits");
        read_by(&memory, &AtomicU64::new(desc.word()), OLD)
    };
    assert_eq!((read(0), read(14), read(15)), (Some(7), Some(7), None));
}

proptest::proptest! {
    #[test]
    fn a_damaged_table_of_a_reader_does_not_crash_the_writer(desc: u64, words in proptest::collection::vec(0..u64::MAX, 64)) {
        let memory = OneSegment(words.into_iter().map(AtomicU64::new).collect());
        for desc in [desc, desc & 0x0001_ffff_ffff_ffff | 1 << 48, 1 << 48 | 3 << 15 | 1 << 10] {
            let read = read_by(&memory, &AtomicU64::new(desc), u64::MAX);
            assert!(read.is_none_or(|read| read == 0), "no entry has this key");
        }
    }
}
