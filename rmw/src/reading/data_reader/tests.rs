use std::sync::atomic::AtomicUsize;
use std::time::Instant;

use shoal_registry::{Durability, History, HotCell, Kind, TypeHash, match_key};
use shoal_shm::sync::Ordering;
use shoal_test_support::{TempDir, domain_root, patience};

use super::*;
use crate::ContextOptions;
use crate::domain::callbacks::interface::Callback;
use crate::domain::wakeup::unread_marks::{class_bit, hot_cell, is_drained};
use crate::entities::client::Client;
use crate::entities::endpoint::{EndpointSpec, register};
use crate::entities::node::Node;
use crate::entities::publisher::Publisher;
use crate::entities::service::Service;
use crate::entities::subscription::{Subscription, SubscriptionOptions};
use crate::values::messages::{CDR_LITTLE_ENDIAN, Encapsulation, Outgoing, TypeInfo};
use crate::values::options::JournalOptions;
use crate::writing::data_writer::DataWriter;
use crate::writing::readers::WriterInfo;

/// A node in a domain of its own.
fn node() -> Arc<Node> {
    static DOMAIN: AtomicUsize = AtomicUsize::new(1);
    domain_root();
    let domain_id = DOMAIN.fetch_add(1, Ordering::Relaxed);
    let options = ContextOptions::new(domain_id);
    Node::new(&Context::new(options).expect("the domain can be joined"), "n", "/").expect("a node")
}

fn ty() -> TypeInfo {
    TypeInfo { name: "t".into(), hash: TypeHash { version: 1, value: [0; 32] }, fixed_size: None, loanable_size: None }
}

fn channel() -> Channel {
    let ty = ty();
    Channel { topic: shoal_registry::TopicHash::of("/t"), match_key: match_key("/t", &ty.name, &ty.hash) }
}

fn slot(node: &Arc<Node>, kind: Kind, qos: &Qos) -> SlotId {
    register(node, EndpointSpec { kind, name: "/t", ty: &ty(), qos, flags: 0 }).expect("a slot").slot
}

fn joined(node: &Arc<Node>, qos: Qos, depth: u32) -> DataReader {
    let setup = ReaderSetup::new(node.context(), slot(node, Kind::Subscription, &qos), channel(), qos);
    DataReader::join(ReaderSetup { depth, depth_per_writer: depth, ..setup }, None, None).expect("joined")
}

#[test]
fn a_head_that_always_runs_away_holds_no_reader() {
    let node = node();
    let context = node.context();
    let qos = Qos { depth: 5, ..Qos::default() };
    let (slot, channel, readers) = (slot(&node, Kind::Publisher, &qos), channel(), Kind::Subscription);
    let data_writer = DataWriter::new(context, WriterInfo { slot, channel, qos, readers, relays: false }, None);
    let data_reader = joined(&node, qos, 5);
    let head = data_writer.hot().head();
    head.store(1, Ordering::Relaxed);
    let hot = hot_cell(context.registry(), data_reader.slot()).expect("a cell");
    hot.pending().fetch_or(class_bit(data_writer.slot()), Ordering::Relaxed);
    let mut reads = 0;
    let taken = data_reader.take_with(&mut |location| {
        let Location::Source(.., sequence) = location else { panic!("there is no filter") };
        reads += 1;
        assert!(reads < 10_000, "a take that a peer keeps busy for ever");
        head.store(sequence + 1_000, Ordering::Relaxed);
        Ok(None)
    });
    assert!(taken.expect("no error").is_none());
    assert!(reads > 5 && data_reader.has_data(), "what is left counts as unread");
}

/// A message of some length.
struct Long;

impl Outgoing for Long {
    fn size(&self) -> Result<usize> {
        Ok(1000)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        Ok(out.len())
    }
}

/// Takes once for each arrival that the callback reports, as an events executor does, while the first of two senders
/// pauses between its commit and its mark. Returns how many messages were taken.
fn taken_around_a_late_mark(
    reader: &HotCell,
    set_callback: impl FnOnce(Callback),
    send: impl Fn(usize),
    take: impl Fn() -> bool,
) -> usize {
    let reported = Arc::new(AtomicUsize::new(0));
    let take_reported = || (0..reported.swap(0, Ordering::Relaxed)).filter(|_| take()).count();
    send(0);
    let mark = reader.pending().swap(0, Ordering::Relaxed);
    let sum = reported.clone();
    set_callback(Arc::new(move |count| _ = sum.fetch_add(count, Ordering::Relaxed)));
    let early = take_reported();
    reader.pending().fetch_or(mark, Ordering::Relaxed);
    send(1);
    let deadline = Instant::now() + patience();
    let mut taken = early + take_reported();
    while taken < 2 && Instant::now() < deadline {
        std::thread::yield_now();
        taken += take_reported();
    }
    taken
}

#[test]
fn a_message_is_not_reported_before_a_take_can_find_it() {
    let node = node();
    let publishers = [(); 2].map(|()| Publisher::new(&node, "/t", ty(), Qos::default()).expect("a publisher"));
    let subscription = Subscription::new(&node, "/t", ty(), Qos::default(), SubscriptionOptions::default());
    let subscription = subscription.expect("a subscription");
    let taken = taken_around_a_late_mark(
        hot_cell(node.context().registry(), subscription.data_reader().slot()).expect("a cell"),
        |callback| subscription.on_new_message(Some(callback)).expect("it is set"),
        |index| _ = publishers[index].publish(&Long).expect("it is sent"),
        || subscription.take(&mut |_| Ok(())).expect("no error").is_some(),
    );
    assert_eq!(taken, 2);
}

#[test]
fn a_response_is_not_reported_before_a_take_can_find_it() {
    let node = node();
    let services = [(); 2].map(|()| Service::new(&node, "/s", ty(), Qos::default()).expect("a service"));
    let client = Client::new(&node, "/s", ty(), Qos::default()).expect("a client");
    let request = client.send(&Long).expect("it is sent");
    assert!(services.iter().all(|service| service.take(&mut |_| Ok(())).expect("no error").is_some()));
    let respond = |index: usize| services[index].respond(client.gid(), request, &Long).expect("it is sent");
    let take = || client.take(&mut |_| Ok(())).expect("no error").is_some();
    // The client finds the services with its first response.
    respond(0);
    assert!(take());
    let taken = taken_around_a_late_mark(
        hot_cell(node.context().registry(), client.slot()).expect("a cell"),
        |callback| client.on_new_response(Some(callback)).expect("it is set"),
        respond,
        take,
    );
    assert_eq!(taken, 2);
}

/// The reaper of a killed sender sets such a mark, and keeps the sender's memory until the mark is cleared.
#[test]
fn a_callback_clears_a_mark_that_brings_no_message() {
    let node = node();
    let subscription = Subscription::new(&node, "/t", ty(), Qos::default(), SubscriptionOptions::default());
    let subscription = subscription.expect("a subscription");
    let client = Client::new(&node, "/s", ty(), Qos::default()).expect("a client");
    let cells = [subscription.data_reader().slot(), client.slot()]
        .map(|slot| hot_cell(node.context().registry(), slot).expect("a cell"));
    for cell in cells {
        cell.pending().fetch_or(1, Ordering::Relaxed);
    }
    subscription.on_new_message(Some(Arc::new(|_| ()))).expect("it is set");
    client.on_new_response(Some(Arc::new(|_| ()))).expect("it is set");
    assert_eq!(cells.map(|cell| is_drained(cell, u64::MAX)), [true, true]);
}

fn everything() -> Qos {
    Qos { history: History::KeepAll, durability: Durability::TransientLocal, ..Qos::default() }
}

fn with_journal(root: &TempDir, node: &Arc<Node>) -> Arc<Publisher> {
    let publisher = Publisher::new(node, "/t", ty(), everything()).expect("a publisher");
    let options = JournalOptions { folder: root.join("journals"), bytes: Some(10_000), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("the folder can be written");
    publisher
}

fn numbers(data_reader: &DataReader) -> Vec<u64> {
    let take = || data_reader.take(&mut |_| Ok(())).expect("no error");
    std::iter::from_fn(take).map(|taken| taken.sequence).collect()
}

#[test]
fn a_publisher_that_comes_while_a_reader_searches_for_journals_is_read_once() {
    let root = TempDir::in_shared_memory();
    let node = node();
    let data_reader = joined(&node, everything(), 100);
    // The reader has scanned the registry, so it does not know this publisher.
    let publisher = with_journal(&root, &node);
    for number in 1..=6 {
        assert_eq!(publisher.publish(&Long).expect("it is sent"), number);
    }
    {
        let queue = &mut data_reader.state.lock().queue;
        queue.samples.journals.folders.push(root.join("journals"));
        orphaned_journals::add_all(queue).expect("there are descriptors");
    }
    assert_eq!(numbers(&data_reader), [1, 2, 3, 4, 5, 6]);
}

#[test]
fn a_message_that_comes_before_the_reader_knows_of_the_journal_is_read_once() {
    let root = TempDir::in_shared_memory();
    let node = node();
    let data_reader = joined(&node, everything(), 100);
    let publisher = Publisher::new(&node, "/t", ty(), everything()).expect("a publisher");
    data_reader.state.lock().queue.scan().if_changed();
    let options = JournalOptions { folder: root.join("journals"), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("the folder can be written");
    publisher.publish(&Long).expect("it is sent");
    let hot = hot_cell(node.context().registry(), data_reader.slot()).expect("a cell");
    // As if another publisher that shares this publisher's unread bit had sent something, and this publisher set the
    // bit a moment later.
    let marks = hot.pending().swap(0, Ordering::Relaxed);
    data_reader.state.lock().queue.sources.activate(0);
    let mut found = numbers(&data_reader);
    hot.pending().fetch_or(marks, Ordering::Relaxed);
    found.extend(numbers(&data_reader));
    assert_eq!((found, data_reader.lost()), (vec![1], 0));
}

#[test]
fn the_last_message_of_a_killed_publisher_comes_before_those_of_its_successor() {
    let root = TempDir::in_shared_memory();
    let node = node();
    let data_reader = joined(&node, everything(), 100);
    let killed = with_journal(&root, &node);
    killed.publish(&Long).expect("it is sent");
    assert_eq!(numbers(&data_reader), [1]);
    killed.publish(&Long).expect("it is sent");
    // As if the publisher had died before it announced the message to the reader, and nobody had noticed yet.
    hot_cell(node.context().registry(), data_reader.slot()).expect("a cell").pending().store(0, Ordering::Relaxed);
    killed.data_writer().end_journal();
    let successor = with_journal(&root, &node);
    successor.publish(&Long).expect("it is sent");
    assert_eq!(numbers(&data_reader), [2, 3]);
}

#[test]
fn an_attachment_is_no_message_although_its_publisher_seems_to_have_a_journal() {
    let node = node();
    let publisher = Publisher::new(&node, "/t", ty(), Qos::default()).expect("a publisher");
    // The flag of a journal without its notice.
    node.context().registry().own(publisher.data_writer().slot()).announce_journal();
    let data_reader = joined(&node, Qos::default(), 10);
    let generation = publisher.audience().expect("an audience").generation;
    assert_eq!(publisher.publish_attached(&Long, b"alone", Some(generation)).expect("sent"), Some(1));
    assert!(data_reader.take(&mut |_| Ok(())).expect("no error").is_none());
    assert!(data_reader.state.lock().queue.sources[0].journal == sources::JournalLink::Damaged);
    assert_eq!(data_reader.lost(), 1);
}
