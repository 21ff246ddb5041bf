//! Reads the files of a domain byte by byte, as `docs/internals/formats.md` describes them. Nodes of other releases
//! rely on each number here, so add to these tests, and change nothing. `registry/src/layout/pinned.rs` has the
//! registry file.

use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::filter::{Element, Member, Portable};
use shoal_rmw::tools::{Demand, Relayed, read_note};
use shoal_rmw::{CDR_LITTLE_ENDIAN, Context, Deadline, Encapsulation, Outgoing};
use shoal_shm::ring::ChunkRef;

use crate::common::queues::{acknowledge, claim, keep_all, queue, worker};
use crate::common::{
    Bytes, HOT_AT, client, context, domain, latched, node, publisher, send, service, subscription, take,
};

/// The files of a domain with one context.
struct Files(Arc<Context>);

/// A place in a segment.
#[derive(Clone, Copy)]
struct Place {
    segment: u64,
    offset: u64,
}

impl Files {
    fn word(&self, file: &str, at: u64) -> u64 {
        let mut bytes = [0; 8];
        let file = std::fs::File::open(self.0.dir().path().join(file)).expect("a file of the domain");
        file.read_exact_at(&mut bytes, at).expect("a word");
        u64::from_le_bytes(bytes)
    }

    /// The name of the context's file with this ending.
    fn own(&self, ending: &str) -> String {
        format!("{:016x}.{ending}", self.0.id())
    }

    /// The index of the only slot of this kind.
    fn slot(&self, kind: u64) -> u64 {
        (0..64).find(|index| self.word("registry", 45_056 + index * 8) >> 4 & 15 == kind).expect("such a slot")
    }

    fn hot(&self, kind: u64, word: u64) -> u64 {
        self.word("registry", HOT_AT + self.slot(kind) * 64 + word * 8)
    }

    fn at(&self, place: Place, byte: u64) -> u64 {
        self.word(&self.own(&place.segment.to_string()), place.offset + byte)
    }
}

/// The slot with this sequence number in the ring that a descriptor names.
fn ring_slot(descriptor: u64, sequence: u64) -> Place {
    let (capacity, stride) = (1 << (descriptor >> 15 & 31), (descriptor >> 10 & 31) * 64);
    Place { segment: descriptor >> 48, offset: (descriptor >> 20 & 0xfff_ffff) * 64 + sequence % capacity * stride }
}

const PUBLISHER: u64 = 2;
const SUBSCRIPTION: u64 = 3;
const SERVICE: u64 = 4;

/// Word 2 of a slot for a body of this size in little-endian CDR.
fn sized(size: u64) -> u64 {
    0x0100 << 32 | size
}

#[test]
fn a_ring_with_its_slots_and_chunks() {
    let files = Files(context(domain()));
    let publisher = publisher(&node(&files.0, "n"), "/t", latched(2));
    let before = Deadline::now().nanos();
    for body in [vec![1; 8], vec![2; 8], vec![3; 5000]] {
        send(&publisher, body);
    }
    let [retired, small, large] = [1, 2, 3].map(|sequence| ring_slot(files.hot(PUBLISHER, 3), sequence));
    assert_eq!((files.hot(PUBLISHER, 2), files.at(retired, 0) & !1), (3, 1 << 63 | 1 << 1));
    assert_eq!([0, 16, 24, 32, 48].map(|byte| files.at(small, byte)), [2 << 1, sized(8), 0, 0, 0x0202_0202_0202_0202]);
    assert!(files.at(small, 8) > 1_600_000_000_000_000_000, "ns since 1970");
    assert!((before..=Deadline::now().nanos()).contains(&files.at(small, 40)));
    let reference = files.at(large, 24);
    assert_eq!((files.at(large, 16), reference >> 48, reference >> 31 & 1), (sized(5000), 0, 1));
    let chunk = Place { segment: reference >> 32 & 0xffff, offset: (reference & 0x7fff_ffff) * 64 };
    assert_eq!([0, 4992].map(|byte| files.at(chunk, byte)), [0x0303_0303_0303_0303; 2]);
}

#[test]
fn chunk_references_and_hazard_words() {
    let chunk = ChunkRef::pack(0x1234, 5 * 64).expect("it fits").skipping(0xab);
    assert_eq!((chunk.word(), chunk.id(0xfed)), (0x00ab_1234_8000_0005, 0x0fed_1234_8000_0005));
}

/// An empty message from another computer.
struct Remote(Relayed);

impl Outgoing for Remote {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(0)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, _: &mut [u8]) -> shoal_rmw::Result<usize> {
        Ok(0)
    }

    fn relayed(&self) -> Option<Relayed> {
        Some(self.0)
    }
}

#[test]
fn the_origin_of_a_sample_from_another_computer() {
    let files = Files(context(domain()));
    let publisher = publisher(&node(&files.0, "n"), "/t", latched(1));
    let origin = Relayed { origin: 0x123, sequence: 0x456, is_history: true, source_timestamp: 77 };
    publisher.publish(&Remote(origin)).expect("publishing works");
    let slot = ring_slot(files.hot(PUBLISHER, 3), 1);
    assert_eq!([8, 32].map(|byte| files.at(slot, byte)), [77, 0xc000_0123_0000_0456]);
}

#[test]
fn the_unread_mask_acknowledgements_and_ends_of_days() {
    let files = Files(context(domain()));
    let node = node(&files.0, "n");
    let (publisher, subscription) = (publisher(&node, "/t", keep_all()), subscription(&node, "/t", keep_all()));
    for _ in 0..3 {
        send(&publisher, "x");
    }
    assert_eq!(files.hot(SUBSCRIPTION, 0) | files.hot(SUBSCRIPTION, 1), 1 << files.slot(PUBLISHER));
    for _ in 0..3 {
        take(&subscription).expect("a message");
    }
    let table = ring_slot(files.hot(SUBSCRIPTION, 3), 0);
    assert_eq!([0, 8].map(|byte| files.at(table, byte)), [1 << 63 | files.slot(PUBLISHER), 3]);
    publisher.stream().end_of_day().expect("a day ends");
    let days = 114_688 + files.slot(PUBLISHER) * 1024 + 640;
    assert_eq!([0, 16].map(|byte| files.word("registry", days + byte)), [1, 3]);
}

#[test]
fn a_response_table() {
    let files = Files(context(domain()));
    let node = node(&files.0, "n");
    let (service, client) = (service(&node, "/s"), client(&node, "/s"));
    client.send(&Bytes(vec![1])).expect("sending works");
    let request = service.take(&mut |_| Ok(())).expect("taking works").expect("a request");
    service.respond(request.client, 42, &Bytes(vec![2; 8])).expect("responding works");
    let entry = ring_slot(files.hot(SERVICE, 3), 0);
    assert_eq!([0, 8].map(|byte| files.at(entry, byte).to_le_bytes()).concat(), client.gid().0);
    assert_eq!([16, 32].map(|byte| files.at(entry, byte)), [1, 1]);
    let response = ring_slot(files.at(entry, 24), 1);
    assert_eq!([0, 32, 48].map(|byte| files.at(response, byte)), [1 << 1, 42, 0x0202_0202_0202_0202]);
}

#[test]
fn a_work_queue_and_the_note_of_its_worker() {
    let files = Files(context(domain()));
    let (queue, worker) = (queue(&files.0, Duration::from_secs(3600)), worker(&files.0));
    let file = files.own(&format!("queue{}", files.hot(PUBLISHER, 6) >> 32));
    assert_eq!(files.word(&file, 0), 3_600_000 << 32 | 16 << 15 | 0x5155);
    for _ in 0..2 {
        send(&queue, "x");
    }
    assert_eq!([64, 80].map(|byte| files.word(&file, byte)), [1 << 36 | 1, 2 << 36 | 1]);
    let (_, item) = claim(&worker).expect("an item");
    let (claimed, lease) = (1_u64 << 36 | 1 << 24 | 2, files.word(&file, 72));
    assert_eq!(
        (files.word(&file, 64), lease >> 48),
        (claimed, (claimed >> 2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48)
    );
    assert!((1..=3_600_000_000).contains(&((lease & 0xffff_ffff_ffff) - Deadline::now().nanos() / 1000)));
    assert!(acknowledge(&worker, &item));
    assert_eq!(files.word(&file, 64), claimed | 3);
    let note = format!("wish{}", files.hot(SUBSCRIPTION, 6) >> 32);
    assert_eq!(read_note(files.0.dir(), files.0.id(), &note), Some(vec![1]));
}

#[test]
fn the_note_of_a_filter() {
    use Element::*;
    let elements = [Bool, Signed(1), Unsigned(2), Character(1), Float(8), Text, WideText, Message(3)];
    let types = vec![elements.map(|element| Member { name: String::new(), element, count: 9 }).to_vec()];
    let demand = Demand::Filter(Portable { expression: "e".into(), parameters: vec!["p".into()], types });
    let members = [0, 0, 9, 0, 1, 1, 9, 0, 2, 2, 9, 0, 3, 1, 9, 0, 4, 8, 9, 0, 5, 9, 0, 6, 9, 0, 7, 3, 9];
    let bytes = postcard::to_vec(&demand).expect("it has an encoding");
    assert_eq!(bytes, [&[0, 1, b'e', 1, 1, b'p', 1, 8][..], &members].concat());
}
