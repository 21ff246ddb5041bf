//! The offsets and bit fields of the registry file, as numbers. Nodes of other releases rely on each of them, so add
//! to these tests, and change nothing. `rmw/tests/domain/layout.rs` does the same for the other files of a domain.

use super::sizes::{BUCKETS_AT, CONTEXTS, COUNTERS_AT, DETAILS, DIRECTORY, HOT};
use super::*;
use crate::graph::identity::TypeHash;
use crate::matching::hot_qos::{
    ARRAYS, ASKS_PROGRESS, BOUNDED, COPY, DAYS, FINISHED, HotQos, INTEREST, JOURNALED, REMOTE, WAITS,
};
use crate::matching::qos::{Durability, History, Liveliness, Qos, Reliability};
use crate::membership::capability::{Capabilities, Capability};
use crate::{FLAG_REMOTE, Interest, Kind, Registration, SlotId, TakeCounts, TopicHash, gid};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::segment::{Access, DomainDir, Segment};
use shoal_shm::sync::{AtomicU64, Ordering};
use shoal_shm::turn::{Concern, Concerns, Turn, TurnEnd};
use shoal_test_support::TempDir;

const QOS: Qos = Qos {
    history: History::KeepAll,
    depth: 7,
    reliability: Reliability::Reliable,
    is_lenient: false,
    durability: Durability::TransientLocal,
    liveliness: Liveliness::ManualByTopic,
    deadline: 11,
    lifespan: 12,
    lease: 13,
};

fn zeros(bytes: usize) -> Vec<AtomicU64> {
    (0..bytes / 8).map(|_| AtomicU64::new(0)).collect()
}

/// How many bytes `field` is after `start`.
fn offset<T>(start: &AtomicU64, field: &T) -> usize {
    std::ptr::from_ref(field).addr() - std::ptr::from_ref(start).addr()
}

/// The words that are not zero, each with its offset in bytes.
fn written(words: &[AtomicU64]) -> Vec<(usize, u64)> {
    let words = words.iter().enumerate().map(|(index, word)| (index * 8, word.load(Ordering::Relaxed)));
    words.filter(|(_, word)| *word != 0).collect()
}

#[test]
fn the_tables() {
    assert_eq!((FILE, BUCKETS_AT, COUNTERS_AT, COUNTERS, SLOT_BATCH), ("registry", 4096, 36_864, 1024, 64));
    let places = |table: &sizes::Table, per_block| [0, 1, per_block].map(|index| table.offset(index));
    assert_eq!(places(&DIRECTORY, 512), [45_056, 45_064, 638_976]);
    assert_eq!(places(&CONTEXTS, 32), [49_152, 50_176, 643_072]);
    assert_eq!(places(&HOT, 512), [81_920, 81_984, 675_840]);
    assert_eq!(places(&DETAILS, 512), [114_688, 115_712, 708_608]);
}

#[test]
fn the_buckets_and_the_words_that_follow_a_detail() {
    let root = TempDir::in_shared_memory();
    let dir = DomainDir::open_or_create(&root, Access::Owner, "0").expect("a domain");
    let map = Map::create(Segment::create_growing(&dir, FILE, REGISTRY_LEN).expect("a file")).expect("a registry");
    let (generation, topic) = (map.header().graph_generation(), TopicHash(2048 + 3));
    let buckets = [map.writers_gen(topic), map.readers_gen(topic)].map(|word| 64 + offset(generation, word));
    assert_eq!(buckets, [4096 + 48, 4096 + 56]);
    let detail = &map.detail(0).expect("a slot")[0];
    assert_eq!(map.closed_at(0).map(|word| offset(detail, word)), Some(632));
    assert_eq!(map.last_sent(0).map(|word| offset(detail, word)), Some(776));
    assert_eq!(map.day_words(0).map(|words| (offset(detail, words), words.len())), Some((640, 8)));
}

#[test]
fn the_header() {
    let words = zeros(4096);
    let header = Header::of(&words).expect("a page");
    header.seal();
    header.raise_slots(64);
    header.raise_contexts(3);
    let (magic, sizes) = (u64::from_le_bytes(*b"SHOALREG"), 4096 << 32 | 65_536);
    assert_eq!(written(&words), [(0, magic), (8, 11), (16, 76_066_816), (24, sizes), (128, 64), (136, 3)]);
    let counters = [header.graph_generation(), header.last_sweep(), header.departures(), header.shortages()];
    assert_eq!(counters.map(|word| offset(&words[0], word)), [64, 192, 256, 264]);
    assert_eq!(offset(&words[0], header.deaths()), 272);
    assert_eq!(offset(&words[0], header.alert()), 448);
    assert_eq!(offset(&words[0], header.unlink_alerted()), 456);
    let bitmaps = [header.watch(), header.leavers(), header.taken(), header.holders()];
    let places = bitmaps.map(|bitmap| (offset(&words[0], &bitmap[0]), bitmap.len()));
    assert_eq!(places, [(512, 64), (1024, 64), (1536, 64), (2048, 64)]);
}

#[test]
fn directory_words_and_identifiers() {
    use SlotState::*;
    assert_eq!(Word::of(Live, Kind::Client, 0x1122_3344, TopicHash(0xab_cdef)).0, 0xabcd_ef11_2233_4453);
    assert_eq!(Word::claimed(Kind::Node, 2, 0xfff).0, 0x000f_ff00_0000_0211);
    assert_eq!([Free, Claimed, Joining, Live, Closed, Dying].map(|state| state as u8), [0, 1, 2, 3, 4, 5]);
    let kinds = [Kind::Node, Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];
    assert_eq!(kinds.map(|kind| kind as u8), [1, 2, 3, 4, 5]);
    assert_eq!(SlotId { index: 0xabcd, incarnation: 0x1122_3344 }.word(), 0x8011_2233_4400_abcd);
    assert_eq!(gid(0x0201, Kind::Service, 0x0403).0, [1, 2, 0, 0, 0, 0, 0, 0, 3, 4, 0, 0, 0, 0, 0, 4]);
}

#[test]
fn a_context_entry() {
    use ContextState::*;
    assert_eq!([Free, Claimed, Live, Left, Dead].map(|state| state as u8), [0, 1, 2, 3, 4]);
    let words = zeros(1024);
    let entry = ContextEntry::of(&words).expect("an entry");
    entry.fill(0xaaaa_bbbb_cccc_dddd, 5, 6, "/e");
    entry.set(Live, 0x1234);
    let turn = Turn::first(9, 0xabc);
    entry.turn_cell().give(turn);
    entry.turn_cell().finish(turn, TurnEnd::Blocked);
    let mut concerns = Concerns::default();
    concerns.insert(Concern::OwnThread);
    entry.report_cell().report(turn, concerns);
    entry.report_cell().ask_for_inspection(turn);
    let capabilities = 0xcccc_dddd << 32 | Capabilities::OWN.word(0);
    let head = [(0, 0x12_3402), (8, 0xaaaa_bbbb_cccc_dddd), (16, 6 << 32 | 5)];
    let rest = [(24, 0x9_abc0_0002), (32, 0x9_abc0_0003), (40, capabilities)];
    let last = [(48, 9 << 32 | 4), (56, 0x9_abc0_0002), (640, 0x652f), (896, 0xaaaa_bbbb_cccc_dddd)];
    assert_eq!(written(&words), [&head[..], &rest, &last, &[(912, crate::Version::OWN.word())]].concat());
    let doorbells = entry.doorbells().expect("doorbells").0;
    assert_eq!((offset(&words[0], &doorbells[0]), doorbells.len()), (64, 16));
    assert_eq!((offset(&words[0], &entry.hazards()[0]), entry.hazards().len()), (128, 64));
}

#[test]
fn the_capabilities() {
    use Capability::*;
    assert_eq!(
        [LockStep, MemoryShortage, Ages, ProxyLiveliness, Losses, Keys, Version, Dropped, Timeline]
            .map(|capability| capability as u8),
        [0, 1, 2, 3, 4, 5, 6, 7, 8]
    );
    assert_eq!(Capabilities::OWN.word(0), 0b1_1111_1111);
}

#[test]
fn a_hot_cell() {
    let words = zeros(64);
    let cell = HotCell::of(&words).expect("a cell");
    let of_readers = [cell.pending(), cell.draining(), cell.take_counts(), cell.ack_table(), cell.response_table()];
    assert_eq!(of_readers.map(|word| offset(&words[0], word)), [0, 8, 16, 24, 24]);
    let of_writers = [cell.asserted(), cell.wake_at(), cell.head(), cell.ring()];
    assert_eq!(of_writers.map(|word| offset(&words[0], word)), [0, 8, 16, 24]);
    cell.reset(0x77, HotQos::pack(&QOS), (0xabc, 0x1122_3344), 0x99);
    cell.add_doorbell(DoorbellId::CALLBACKS);
    cell.store_take_counts(TakeCounts { taken: 1, missed: 2 });
    cell.mark_broken();
    let owner = 0x1122_3344_8000_0abc;
    assert_eq!(
        written(&words),
        [(0, 1 << 63), (16, 2 << 32 | 1), (32, 0x77), (40, 0x7_0000_0e95), (48, owner), (56, 0x99)]
    );
}

#[test]
fn the_flags_of_a_hot_cell() {
    let flags = [FINISHED, ASKS_PROGRESS, BOUNDED, WAITS, DAYS, JOURNALED, REMOTE, COPY];
    assert_eq!(flags, [16, 17, 18, 19, 20, 23, 24, 25].map(|bit| 1 << bit));
    assert_eq!((INTEREST, ARRAYS, FLAG_REMOTE), (12, 21, 2));
    let interests = [Interest::MATCHED, Interest::INCOMPATIBLE_QOS, Interest::INCOMPATIBLE_TYPE, Interest::ENDINGS];
    assert_eq!(interests.map(|interest| interest.0), [1, 2, 4, 8]);
    let finite = [Qos { deadline: 1, ..Qos::default() }, Qos { lifespan: 1, ..Qos::default() }];
    assert_eq!(finite.map(|qos| HotQos::pack(&qos).0 & 0xffff), [1 | 1 << 9, 1 | 1 << 10]);
}

#[test]
fn a_detail() {
    let node = Some(SlotId { index: 1, incarnation: 0 });
    let (kind, type_hash) = (Kind::Publisher, TypeHash { version: 9, value: [3; 32] });
    let detail = Registration { kind, name: "/t", type_name: "T", node, type_hash, qos: QOS, endpoint: 0, flags: 5 };
    let words = pack_detail(&detail).expect("it fits").0.map(AtomicU64::new);
    let names = [(0, 0x742f), (256, 0x54), (512, 1 << 63 | 1), (520, 9)];
    let hash = [528, 536, 544, 552].map(|at| (at, 0x0303_0303_0303_0303));
    let qos = [(560, 1), (568, 7), (576, 1), (584, 1), (592, 2), (600, 11), (608, 12), (616, 13), (624, 5)];
    assert_eq!(written(&words), [&names[..], &hash, &qos].concat());
}

#[test]
fn the_flag_of_a_passive_subscription() {
    assert_eq!(crate::matching::hot_qos::FLAG_PASSIVE, 8);
}

#[test]
fn the_key_table_of_a_publisher() {
    assert_eq!((super::detail::KEY_TABLE * 8, crate::matching::hot_qos::KEYED), (768, 1 << 28));
}

#[test]
fn a_record() {
    let words = zeros(1024);
    let record = Record::of(&words).expect("a detail");
    record.begin(5);
    record.died(3_000_000, false);
    record.end(Some(Kind::Publisher), 0);
    record.took(9, 5009);
    record.rejected(2);
    record.dropped();
    record.lost(3);
    let expected = [(704, 5), (712, 0x3_0102), (720, 9), (728, 2), (736, 1), (744, 5000), (752, 5 << 24 | 1), (760, 3)];
    assert_eq!(written(&words), expected);
    assert_eq!((super::detail::LOSS_CAUSES * 8, super::detail::SKIPS), (640, 81..83));
}

#[test]
fn the_record_of_a_proxy_publisher() {
    let words = zeros(1024);
    let record = Record::of(&words).expect("a detail");
    record.count_lost_on_the_way(2);
    record.count_lost_history(3, 9);
    record.set_lost_before_history(4);
    assert_eq!(written(&words), [(720, 9), (728, 2), (744, 4), (752, 3)]);
}

#[test]
fn what_has_ended() {
    let words = zeros(1024);
    let dropped = Dropped(&words[dropped::DROPPED]);
    dropped.ignore_closed_by(4);
    dropped.record_found(9);
    dropped.report(SlotId { index: 0xabcd, incarnation: 0x1122_3344 }, 9, 7);
    dropped.report(SlotId { index: 1, incarnation: 0 }, 10, 5);
    assert_eq!(written(&words), [(784, 4), (792, 9), (800, 5), (808, 0xabcd_3344_0000_0007)]);

    let words = zeros(1024);
    let entry = ContextEntry::of(&words).expect("an entry");
    entry.fill(0xaaaa_bbbb_cccc_dddd, 5, 6, "/e");
    entry.set_reaped_bytes(Some(3 << 10));
    assert_eq!(written(&words).last(), Some(&(920, 0xcccc_dddd_0000_0003)));
}

#[test]
fn the_pid_namespace_of_a_context() {
    let words = zeros(1024);
    let entry = ContextEntry::of(&words).expect("an entry");
    entry.fill(0xaaaa_bbbb_cccc_dddd, 5, 6, "/e");
    entry.set_pid_namespace(3);
    assert_eq!(written(&words).last(), Some(&(936, 0xcccc_dddd_0000_0003)));
    assert_eq!((entry.pid_namespace(0xaaaa_bbbb_cccc_dddd), entry.pid_namespace(78)), (Some(3), None));
}

#[test]
fn an_exit_with_status_0() {
    let words = zeros(1024);
    let entry = ContextEntry::of(&words).expect("an entry");
    entry.fill(77, 5, 6, "/e");
    entry.set_succeeded();
    assert_eq!((written(&words).last(), entry.has_succeeded()), (Some(&(928, 77)), true));
    entry.fill(78, 5, 6, "/e");
    assert!(!entry.has_succeeded(), "the word is that of the previous owner");

    let words = zeros(1024);
    Record::of(&words).expect("a detail").died(3_000_000, true);
    assert_eq!(written(&words), [(712, 0x3_0300)]);
}

#[test]
fn filters_and_limited_histories() {
    use crate::matching::hot_qos::{FILTER, LIMITED};
    assert_eq!((FILTER, LIMITED, detail::HISTORY * 8), (1 << 29, 1 << 30, 784));
}

#[test]
fn the_words_of_read_ahead() {
    let words = zeros(1024);
    assert_eq!(offset(&words[0], ContextEntry::of(&words).expect("an entry").invitation()), 944);
    let publisher = SlotId { index: 0xabcd, incarnation: 0x1122_3344 };
    assert_eq!(crate::Invitation { publisher, subscription: 7 }.word(), 0x0007_abcd_1122_3344);
    assert_eq!((READ_AHEAD_REQUEST * 8, TRANSFERS.start * 8), (664, 832));
    let transfers = shoal_shm::read_ahead::Transfers::<shoal_shm::read_ahead::Full>::of(words[..4].try_into().unwrap());
    let open = transfers.open(shoal_shm::ring::ChunkRef::pack(2, 64).expect("a chunk"), 3..8);
    open.advance(4);
    assert_eq!(written(&words), [(0, 1 << 32 | 5), (8, 0x2_8000_0001), (16, 3 << 32 | 5)]);
    open.confirm(9);
    assert_eq!([0, 3].map(|word| words[word].load(Ordering::Relaxed)), [1 << 32, 1 << 32 | 9]);
}
