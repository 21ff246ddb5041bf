//! Local publishers in a real domain, and writers that only record what they get.

use super::*;
use crate::deliveries::Review;
use crate::entity::{ParticipantId, WRITER_DISCOVERY};
use crate::payload::Payload;
use crate::send_queue::{MAX_BURST_TIME, Recipients, SHORT_DATAGRAM};
use crate::testing::{at, checkpoint, endpoint, nodes, payload};
use crate::warnings::Warning;
use crate::writer::{Congestion, Route, Writer};
use parking_lot::Mutex;
use shoal_bridge_core::local::outbound::NOTABLE_WAIT;
use shoal_bridge_core::losses;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::now;
use shoal_bridge_core::traffic::Counter;
use shoal_rmw::tools::Relayed;
use shoal_rmw::{Kind, Publisher, Reliability};
use shoal_test_fixtures::callbacks::until;
use shoal_test_fixtures::{bytes_type, depth, latched, publisher, send};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

const READER: Guid = Guid([3; 16]);

#[derive(Default)]
struct Network {
    /// The first byte of each message.
    written: Vec<u8>,
    /// For each withheld message: how many were written before it, and the readers.
    withheld: Vec<(usize, Vec<Guid>)>,
    /// The only readers that still get messages.
    last_readers: Option<Vec<Guid>>,
    /// For each restricted message: how many were written before it, and its readers.
    restricted: Vec<(usize, Recipients)>,
    last_match: Option<Time>,
    route: Route,
    is_congested: bool,
    is_unacknowledged: bool,
    /// DDS has stopped waiting for the reader.
    has_lease_ended: bool,
    last_timestamp: i64,
    /// The name of the thread that has written last.
    thread: Option<String>,
}

type Recorder = Arc<Mutex<Network>>;

impl Writer for Recorder {
    fn write(&mut self, message: &Payload, timestamp: i64, _: &[Guid]) -> Result<()> {
        let mut network = self.lock();
        network.last_timestamp = timestamp;
        network.written.push(message.body()[0]);
        network.thread = std::thread::current().name().map(str::to_owned);
        Ok(())
    }

    fn route(&self, _: &Guid) -> Route {
        self.lock().route
    }

    fn host(&self, _: &Guid) -> Option<IpAddr> {
        None
    }

    fn skipped(&self) -> BTreeMap<IpAddr, u64> {
        BTreeMap::new()
    }

    fn review_deliveries(&mut self, _: Time, _: &[Guid]) -> Review {
        Review::default()
    }

    fn unacknowledged(&self, _: &Guid) -> Option<u64> {
        Some(self.lock().is_unacknowledged.into())
    }

    fn withhold_next(&mut self, readers: Vec<Guid>) {
        let network = &mut *self.lock();
        network.withheld.push((network.written.len(), readers));
    }

    fn withhold_from_others(&self, readers: Vec<Guid>) {
        self.lock().last_readers = Some(readers);
    }

    fn restrict_next(&mut self, recipients: Recipients) {
        let network = &mut *self.lock();
        network.restricted.push((network.written.len(), recipients));
    }

    fn add_to_restrictions(&self, reader: Guid, is_included: bool) {
        for (_, recipients) in &mut self.lock().restricted {
            recipients.add(reader, is_included);
        }
    }

    fn last_match(&self) -> Option<Time> {
        self.lock().last_match
    }

    fn assert_liveliness(&self) -> Result<()> {
        Ok(())
    }

    fn congestion(&mut self, _: Time) -> Option<Congestion> {
        self.lock().is_congested.then_some(Congestion::Backlog)
    }

    fn is_sending(&self) -> bool {
        false
    }

    fn is_acknowledged(&self) -> bool {
        let network = self.lock();
        !network.is_unacknowledged || network.has_lease_ended
    }
}

fn factory(network: &Recorder) -> WriterFactory {
    let network = network.clone();
    Arc::new(move |_| Ok(Box::new(network.clone())))
}

fn topic_state(topic: &str) -> mirror::TopicState {
    mirror::TopicState {
        topic: topic.to_owned(),
        budget: Budget::new(Policy::default()),
        counter: Counter::default(),
        buffer: Payload::default(),
        checkpoint: checkpoint(&nodes().1),
    }
}

fn send_all(publisher: &Publisher, bodies: impl IntoIterator<Item = u8>) {
    for body in bodies {
        send(publisher, [body]);
    }
}

/// The outward side with its threads, and one publisher of `/t`.
struct Running {
    outward: Outward,
    checkpoint: Checkpoint,
    remote: Arc<Node>,
    publisher: Arc<Publisher>,
    network: Recorder,
}

impl Running {
    fn new(qos: Qos) -> Self {
        let ((local, remote), network) = (nodes(), Recorder::default());
        let checkpoint = checkpoint(&remote);
        let outward = Outward::new(&remote, factory(&network), Rules::default(), Vec::new(), checkpoint.clone())
            .expect("threads");
        Self { outward, checkpoint, remote, publisher: publisher(&local, "/t", qos), network }
    }

    fn add_writer(&mut self) {
        let endpoint = endpoint(Kind::Publisher, *self.publisher.qos());
        self.outward.add_writer(now(), self.publisher.gid(), "/t", &factory(&self.network), &endpoint).expect("added");
    }

    fn add_reader(&mut self, guid: Guid, qos: Qos) {
        self.outward
            .add_reader(guid, Some(&self.remote), &endpoint(Kind::Subscription, qos), "/t".into(), None)
            .expect("added");
    }

    /// What the writer has once it has caught up.
    fn written(&self) -> Vec<u8> {
        let token = self.outward.catch_up();
        until("the writer has caught up", || token.strong_count() == 0);
        self.network.lock().written.clone()
    }
}

#[test]
fn a_latched_history_is_written_before_any_reader_comes_and_never_again() {
    let mut running = Running::new(latched(2));
    send_all(&running.publisher, [1, 2, 3]);
    running.add_writer();
    assert_eq!(running.written(), [2, 3]);
    assert_eq!(running.publisher.matched_subscriptions().expect("a count"), 0);
    running.add_reader(READER, Qos::DEFAULT);
    running.add_reader(Guid([4; 16]), latched(10));
    assert_eq!(running.written(), [2, 3]);
    running.outward.remove_reader(READER, "/t");
    running.outward.remove_reader(Guid([4; 16]), "/t");
    send_all(&running.publisher, [4]);
    assert_eq!(running.written(), [2, 3, 4]);
    running.add_reader(READER, latched(10));
    assert_eq!(running.written(), [2, 3, 4]);
}

#[test]
fn the_writer_of_a_replaced_participant_gets_the_history_of_each_key_and_nothing_is_lost() {
    let idl = "module test { module msg { struct Bytes { @key uint32 key; }; }; };";
    let model = shoal_message::idl::parse_definition("test/msg/Bytes", idl).expect("a type");
    let keys = shoal_rmw::KeyFields::of(model).expect("a key");
    let mut running = Running::new(latched(1));
    running.publisher.keep_by_key(Arc::new(keys)).expect("nothing was sent");
    running.add_writer();
    running.add_reader(READER, latched(1));
    for key in [1_u32, 2, 2, 2] {
        send(&running.publisher, key.to_le_bytes());
        running.written();
    }
    let gid = running.publisher.gid();
    running.outward.remove_writer(&gid, "/t");
    running.outward.withdraw_writer(gid, "/t");
    running.add_writer();
    assert_eq!(running.written(), [1, 2, 2, 2, 1, 2]);
    assert_eq!(running.outward.counters.totals().map(|(_, traffic)| traffic.dropped).sum::<u64>(), 0);
}

#[test]
fn a_reader_that_has_matched_gets_messages_before_it_has_a_proxy() {
    let mut running = Running::new(depth(10));
    running.add_writer();
    send_all(&running.publisher, [1]);
    running.outward.expect_reader(at(0), running.publisher.gid(), "/t");
    send_all(&running.publisher, [2, 3]);
    running.add_reader(READER, Qos::DEFAULT);
    running.outward.expire(at(60_000));
    send_all(&running.publisher, [4]);
    assert_eq!(running.written(), [2, 3, 4]);
    running.outward.remove_reader(READER, "/t");
    assert!(running.outward.topics.is_empty());
}

#[test]
fn a_topic_has_a_thread_only_while_it_carries_messages() {
    let mut running = Running::new(depth(10));
    let threads = || std::fs::read_dir("/proc/self/task").expect("the threads").count();
    for number in 0..500_u16 {
        let reader = Endpoint { name: format!("/idle{number}"), ..endpoint(Kind::Subscription, Qos::DEFAULT) };
        let guid = Guid(u128::from(number).to_le_bytes());
        running.outward.add_reader(guid, Some(&running.remote), &reader, reader.name.clone(), None).expect("added");
    }
    running.add_writer();
    running.add_reader(READER, Qos::DEFAULT);
    send_all(&running.publisher, [1]);
    assert_eq!(running.written(), [1]);
    assert_eq!(running.network.lock().thread.as_deref(), Some("topic"));
    assert!(threads() < 500);
}

#[test]
fn the_message_of_a_publisher_that_has_left_unseen_is_written() {
    let mut running = Running::new(depth(10));
    running.add_reader(READER, Qos::DEFAULT);
    send_all(&running.publisher, [1]);
    drop(running.publisher);
    until("the message is written", || running.network.lock().written == [1]);
}

#[test]
fn what_was_published_while_no_bridge_ran_is_counted_and_not_sent() {
    let mut running = Running::new(depth(10));
    running.add_writer();
    running.add_reader(READER, Qos::DEFAULT);
    send_all(&running.publisher, [1]);
    assert_eq!(running.written(), [1]);
    let (writers, checkpoint) = (factory(&running.network), running.checkpoint.clone());
    running.outward =
        Outward::new(&running.remote, writers, Rules::default(), Vec::new(), checkpoint).expect("threads");
    send_all(&running.publisher, [2, 3]);
    running.add_writer();
    running.add_reader(READER, Qos::DEFAULT);
    send_all(&running.publisher, [4]);
    assert_eq!(running.written(), [1, 4]);
    assert_eq!(running.outward.counters.totals().map(|(_, traffic)| traffic.dropped).sum::<u64>(), 2);
}

/// One topic without threads, whose writer was created at the time zero.
struct Stepped {
    handle: TopicHandle,
    local: Arc<Node>,
    remote: Arc<Node>,
    topic: Topic,
    publisher: Arc<Publisher>,
    network: Recorder,
}

impl Stepped {
    fn new(reader: Guid, qos: Qos) -> Self {
        Self::with_nodes(nodes(), reader, qos)
    }

    /// The publisher is one that another bridge forwards.
    fn forwarded(reader: Guid, qos: Qos) -> Self {
        let (local, remote) = nodes();
        Self::with_nodes((Node::new_forwarded(local.context(), "forwarded", "/").expect("a node"), remote), reader, qos)
    }

    fn with_nodes((local, remote): (Arc<Node>, Arc<Node>), reader: Guid, qos: Qos) -> Self {
        let network = Recorder::default();
        let (publisher, policy) = (publisher(&local, "/t", qos), Policy::default());
        let mirrors = Arc::new(Mirrors::new(remote.context().id()));
        let mirror = Mirror::new(&factory(&network), endpoint(Kind::Publisher, qos), &policy, at(0));
        mirrors.insert(publisher.gid(), mirror.ok());
        let (mut handle, topic) =
            Topic::new("/t", remote.context(), mirrors, policy, Counter::default(), checkpoint(&remote));
        let relay = Relay::new(&remote, "/t", &bytes_type(), Qos { depth: RELAY_DEPTH, ..qos }).expect("a relay");
        handle.add(RelayId::Dds(reader), relay, None, None);
        Self { handle, local, remote, topic, publisher, network }
    }

    fn add_reader(&mut self, reader: Guid, qos: Qos) {
        let relay = Relay::new(&self.remote, "/t", &bytes_type(), qos).expect("a relay");
        self.handle.add(RelayId::Dds(reader), relay, None, None);
    }

    /// Publishes, and returns all that was written after a step at the given millisecond.
    fn step(&mut self, millis: u64, bodies: &[u8]) -> Vec<u8> {
        send_all(&self.publisher, bodies.iter().copied());
        self.topic.update(at(millis)).expect("updated");
        self.topic.send(at(millis)).expect("sent");
        self.network.lock().written.clone()
    }
}

fn cyclone_reader() -> Guid {
    ParticipantId([1, 0x10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]).guid([0, 0, 1, 4])
}

#[test]
fn messages_that_are_sent_once_wait_until_cyclone_knows_the_new_writer() {
    let mut stepped = Stepped::new(cyclone_reader(), depth(10));
    assert!(stepped.step(0, &[1]).is_empty());
    assert!(stepped.step(10, &[2]).is_empty());
    assert!(stepped.step(150, &[]).is_empty());
    assert_eq!(stepped.step(WRITER_DISCOVERY.as_millis() as u64, &[]), [1, 2]);
}

#[test]
fn the_first_message_waits_for_a_best_effort_reader_but_not_for_a_reliable_one() {
    let mut best_effort = Stepped::new(READER, Qos { reliability: Reliability::BestEffort, ..depth(10) });
    assert!(best_effort.step(0, &[1]).is_empty());
    assert_eq!(Stepped::new(READER, depth(10)).step(0, &[1]), [1]);
}

#[test]
fn a_stream_of_commands_does_not_wait_for_cyclone() {
    let mut shallow = Stepped::new(cyclone_reader(), depth(1));
    assert!(shallow.step(0, &[1]).is_empty());
    assert_eq!(shallow.step(2, &[2]).last(), Some(&2));
    let mut deep = Stepped::new(cyclone_reader(), depth(10));
    assert!(deep.step(0, &[1]).is_empty());
    assert_eq!(deep.step(60, &[2]), [1, 2]);
}

#[test]
fn messages_wait_in_the_publisher_while_the_links_are_busy() {
    let mut stepped = Stepped::new(READER, depth(10));
    stepped.network.lock().is_congested = true;
    assert!(stepped.step(0, &[1, 2]).is_empty());
    stepped.network.lock().is_congested = false;
    assert_eq!(stepped.step(1, &[]), [1, 2]);
}

#[test]
fn after_a_loss_on_busy_links_only_the_newest_large_message_goes_until_none_has_to_wait() {
    let mut stepped = Stepped::new(READER, depth(3));
    let mut write = |bodies: &[u8], has_to_wait: bool, wait: Duration| {
        stepped.network.lock().is_congested = has_to_wait;
        for body in bodies {
            send(&stepped.publisher, vec![*body; 1 + usize::from(*body) * SHORT_DATAGRAM]);
        }
        let sent = now();
        stepped.step(1000, &[]);
        shoal_test_support::until("the messages have aged", || now() - sent >= wait);
        stepped.network.lock().is_congested = false;
        stepped.step(1000, &[]);
        std::mem::take(&mut stepped.network.lock().written)
    };
    assert_eq!(write(&[1, 2, 3], true, MAX_BURST_TIME), [1, 2, 3], "the depth keeps these");
    assert_eq!(write(&[4, 5, 6, 7], true, MAX_BURST_TIME), [7]);
    assert_eq!(write(&[8, 9], true, Duration::ZERO), [9]);
    assert_eq!(write(&[10], false, Duration::ZERO), [10]);
    assert_eq!(write(&[11, 12], true, Duration::ZERO), [11, 12]);
    assert_eq!(write(&[0], false, Duration::ZERO), [0]);
    assert_eq!(write(&[13, 14, 15, 16], true, MAX_BURST_TIME), [14, 15, 16], "one of these might be small too");
}

#[test]
fn a_skip_at_the_end_of_a_burst_begins_an_overload_too() {
    let mut stepped = Stepped::new(READER, depth(3));
    stepped.network.lock().is_congested = true;
    for body in 1..=4 {
        send(&stepped.publisher, vec![body; 2 * SHORT_DATAGRAM]);
    }
    stepped.step(1000, &[]);
    stepped.network.lock().is_congested = false;
    assert_eq!(stepped.step(1600, &[]), [2, 4]);
}

#[test]
fn young_messages_beyond_the_depth_are_no_burst_while_an_old_backlog_lasts() {
    let mut stepped = Stepped::new(READER, depth(1));
    let mut step = |millis: u64, bodies: &[u8], is_congested: bool| {
        stepped.network.lock().is_congested = is_congested;
        stepped.step(millis, bodies);
        std::mem::take(&mut stepped.network.lock().written)
    };
    assert!(step(1000, &[1], true).is_empty());
    assert_eq!(step(1300, &[2], false), [1, 2]);
    assert!(step(2000, &[3], true).is_empty());
    assert_eq!(step(2600, &[4, 5], false), [5]);
    assert_eq!(step(60_000, &[6, 7], false), [6, 7], "the backlog has ended with its last message");
}

#[test]
fn a_slow_link_does_not_pause_a_writer_that_has_a_reader_in_shared_memory() {
    let mut stepped = Stepped::new(READER, depth(10));
    *stepped.network.lock() = Network { is_congested: true, route: Route::SharedMemory, ..Network::default() };
    assert_eq!(stepped.step(0, &[1, 2]), [1, 2]);
}

#[test]
fn a_publisher_sees_a_message_as_taken_only_when_the_reader_has_acknowledged_it() {
    let mut stepped = Stepped::new(READER, depth(10));
    stepped.network.lock().is_unacknowledged = true;
    let lag = |stepped: &Stepped| stepped.publisher.stream().lag().expect("a lag")[0].messages;
    assert_eq!((stepped.step(0, &[1, 2]), lag(&stepped)), (vec![1, 2], Some(1)));
    stepped.network.lock().is_unacknowledged = false;
    stepped.step(1, &[]);
    assert_eq!(lag(&stepped), Some(0));
}

#[test]
fn the_history_of_a_forwarded_publisher_is_withheld_from_volatile_readers() {
    let mut stepped = Stepped::forwarded(READER, latched(10));
    let volatile = Guid([4; 16]);
    stepped.add_reader(volatile, depth(10));
    for (sequence, is_history) in [(1, true), (2, false)] {
        let relayed = Relayed { origin: 1, sequence, is_history, is_early: false, source_timestamp: 0 };
        stepped.publisher.publish(&payload(sequence as u8).outgoing(Some(relayed))).expect("published");
    }
    assert_eq!(stepped.step(0, &[]), [1, 2]);
    assert_eq!(stepped.network.lock().withheld, [(0, vec![volatile])]);
}

#[test]
fn the_writer_of_an_ended_publisher_stays_until_its_messages_are_acknowledged() {
    let network = Recorder::default();
    let mut lingering = lingering::LingeringWriters::default();
    let mut writers_at = |millis, is_new| {
        if is_new {
            let mirror =
                Mirror::new(&factory(&network), endpoint(Kind::Publisher, depth(1)), &Policy::default(), at(millis));
            lingering.add(at(millis), mirror.expect("a writer"), &[READER], None);
        }
        lingering.expire(at(millis), &topic_state("/ended"));
        (!lingering.is_empty(), losses::recent(at(millis)).contains_key("/ended"))
    };
    network.lock().is_unacknowledged = true;
    assert_eq!([writers_at(0, true), writers_at(8000, false)], [(true, false); 2]);
    network.lock().is_unacknowledged = false;
    assert_eq!(writers_at(8020, false), (false, false));
    network.lock().is_unacknowledged = true;
    assert_eq!([writers_at(10_000, true), writers_at(40_000, false)], [(true, false), (false, true)]);
}

#[test]
fn a_prefetch_relay_that_comes_after_its_publisher_has_left_repeats_no_message() {
    let mut stepped = Stepped::new(READER, latched(10));
    assert_eq!(stepped.step(0, &[1]), [1]);
    let prefetch = Relay::hidden(&stepped.remote, "/t", &bytes_type(), latched(10)).expect("a relay");
    // This ends the publisher of `/t`.
    stepped.publisher = publisher(&stepped.local, "/other", depth(1));
    stepped.step(1, &[]);
    stepped.handle.add(RelayId::Prefetch(1), prefetch, None, None);
    assert_eq!(stepped.step(2, &[]), [1]);
}

#[test]
fn the_history_of_a_publisher_that_has_left_gets_no_second_writer() {
    let mut stepped = Stepped::new(READER, latched(10));
    let unmirrored = publisher(&stepped.local, "/t", latched(10));
    stepped.handle.remove(RelayId::Dds(READER));
    stepped.step(0, &[]);
    send_all(&unmirrored, [1]);
    let relay = Relay::new(&stepped.remote, "/t", &bytes_type(), latched(10)).expect("a relay");
    let fallback = Fallback { factory: factory(&stepped.network), reader: endpoint(Kind::Subscription, latched(10)) };
    stepped.handle.add(RelayId::Dds(READER), relay, Some(Box::new(fallback)), None);
    send_all(&unmirrored, [2]);
    drop(unmirrored);
    assert_eq!(stepped.step(1, &[]), [2]);
}

#[test]
fn a_reader_that_zenoh_has_served_gets_the_messages_that_the_publisher_has_kept_for_zenoh() {
    let mut stepped = Stepped::new(READER, depth(3));
    stepped.handle.remove(RelayId::Dds(READER));
    stepped.step(0, &[]);
    let _zenoh = Relay::new(&stepped.remote, "/t", &bytes_type(), depth(3)).expect("a relay");
    send_all(&stepped.publisher, 1..=5);
    let relay = Relay::new(&stepped.remote, "/t", &bytes_type(), depth(3)).expect("a relay");
    stepped.handle.add(RelayId::Dds(READER), relay, None, Some(at(0)));
    assert_eq!(stepped.step(3_600_000, &[]), [3, 4, 5]);
    let relay = Relay::new(&stepped.remote, "/t", &bytes_type(), depth(3)).expect("a relay");
    stepped.handle.add(RelayId::Dds(Guid([4; 16])), relay, None, Some(at(0)));
    assert_eq!(stepped.step(3_600_000, &[6]), [3, 4, 5, 6], "the writer has sent them to all readers");
    for reader in [READER, Guid([4; 16])] {
        stepped.handle.remove(RelayId::Dds(reader));
    }
    stepped.step(3_600_000, &[]);
    send_all(&stepped.publisher, [7]);
    let relay = Relay::new(&stepped.remote, "/t", &bytes_type(), depth(3)).expect("a relay");
    stepped.handle.add(RelayId::Dds(READER), relay, None, Some(at(0)));
    assert_eq!(stepped.step(3_600_000, &[]), [3, 4, 5, 6, 7], "an earlier relay has read the others");
}

#[test]
fn a_message_keeps_its_timestamp_unless_another_clock_would_end_its_lifespan() {
    let timestamp_on_dds = |lifespan| {
        let mut stepped = Stepped::forwarded(READER, Qos { lifespan, ..depth(1) });
        let relayed = shoal_rmw::tools::Relayed {
            origin: 1,
            sequence: 1,
            is_history: false,
            is_early: false,
            source_timestamp: 77,
        };
        stepped.publisher.publish(&Payload(vec![0, 1, 0, 0, 5]).outgoing(Some(relayed))).expect("published");
        assert_eq!(stepped.step(0, &[]), [5]);

        stepped.network.lock().last_timestamp
    };
    let start = shoal_bridge_core::time::wall();
    assert_eq!(timestamp_on_dds(Qos::INFINITE), 77);
    assert!(timestamp_on_dds(3_600_000_000_000) as f64 / 1e9 > start - 1.0);
}

#[test]
fn the_publishers_of_a_topic_share_its_rate_limit() {
    let (local, remote) = nodes();
    let network = Recorder::default();
    let setting: TopicSetting = "/t,rate=1".parse().expect("a setting");
    let policy = Policy::of(&[setting], "/t", None);
    let mirrors = Arc::new(Mirrors::new(remote.context().id()));
    let publishers = [publisher(&local, "/t", depth(10)), publisher(&local, "/t", depth(10))];
    for publisher in &publishers {
        let mirror = Mirror::new(&factory(&network), endpoint(Kind::Publisher, depth(10)), &policy, at(0));
        mirrors.insert(publisher.gid(), mirror.ok());
    }
    let (mut handle, mut topic) =
        Topic::new("/t", remote.context(), mirrors, policy, Counter::default(), checkpoint(&remote));
    let relay = Relay::new(&remote, "/t", &bytes_type(), depth(10)).expect("a relay");
    handle.add(RelayId::Dds(READER), relay, None, None);
    for millis in [0, 1000, 2000, 3000] {
        send_all(&publishers[0], [1]);
        send_all(&publishers[1], [2]);
        topic.update(at(millis)).expect("updated");
        topic.send(at(millis)).expect("sent");
    }
    let mut written = network.lock().written.clone();
    written.sort_unstable();
    assert_eq!(written, [1, 1, 2, 2]);
}

#[test]
fn the_history_of_an_ended_publisher_is_only_for_the_readers_of_its_time() {
    let mut stepped = Stepped::new(READER, latched(1));
    assert_eq!(stepped.step(0, &[1]), [1]);
    stepped.network.lock().is_unacknowledged = true;
    // This ends the publisher of `/t`.
    stepped.publisher = publisher(&stepped.local, "/other", depth(1));
    stepped.step(1, &[]);
    assert_eq!(stepped.network.lock().last_readers, None, "a matched reader may have no proxy yet");
    stepped.step(1 + ANNOUNCEMENT_DELAY.as_millis() as u64, &[]);
    assert_eq!(stepped.network.lock().last_readers, Some(vec![READER]));
}

#[test]
fn a_backlog_is_kept_from_new_volatile_readers_or_is_reported() {
    let [volatile, late_volatile, late_latched] = [4, 5, 6].map(|byte| Guid([byte; 16]));
    for route in [Route::Visible, Route::Opaque] {
        let mut stepped = Stepped::new(READER, latched(10));
        stepped.network.lock().is_congested = true;
        assert!(stepped.step(0, &[1]).is_empty());
        let sent = now();
        shoal_test_support::until("the message has aged", || now() - sent > 2 * NOTABLE_WAIT);
        *stepped.network.lock() = Network { last_match: Some(at(1000)), route, ..Network::default() };
        stepped.add_reader(volatile, depth(10));
        assert_eq!(stepped.step(1000, &[]), [1]);
        stepped.add_reader(late_volatile, depth(10));
        stepped.add_reader(late_latched, latched(10));
        assert_eq!(stepped.step(100_000, &[2]), [1, 2]);
        let recipients = Recipients { included: vec![READER, late_latched], excluded: vec![volatile, late_volatile] };
        assert_eq!(stepped.network.lock().restricted, [(0, recipients)]);
        let warnings = &stepped.topic.outbound.publications[&stepped.publisher.gid()].warnings;
        assert_eq!(warnings.is_recent(at(1000), Warning::BacklogForNewReader), route == Route::Opaque);
        assert!(!warnings.is_recent(at(1000), Warning::WithheldFromNewReader));
    }
}

#[test]
fn a_backlog_that_is_kept_from_a_reader_which_may_have_matched_in_time_is_reported() {
    let (mut network, mut backlog) = (Recorder::default(), backlog::Backlog::default());
    for matched in [1000, 1500] {
        network.lock().last_match = Some(at(matched));
        backlog.record_matches(&network);
    }
    let join_points = [(RelayId::Dds(READER), 5)].into();
    for published in [900, 1100] {
        let age = at(2000) - at(published);
        let message = shoal_rmw::tools::Peeked { sequence: 1, source_timestamp: 0, age, is_history: false };
        backlog.restrict(at(2000), &mut network, &message, &join_points, &[].into());
        assert_eq!(backlog.may_have_withheld_wrongly(at(2000)), published > 1000);
    }
}

/// A test of `losses` makes all losses before this time expire.
const AFTER_OTHER_TESTS: u64 = 100_000;

#[test]
fn a_latched_reader_that_matches_the_writer_of_an_ended_publisher_is_reported() {
    let ended = at(AFTER_OTHER_TESTS);
    let network = Recorder::default();
    let mut lingering = lingering::LingeringWriters::default();
    let mirror = Mirror::new(&factory(&network), endpoint(Kind::Publisher, latched(1)), &Policy::default(), ended);
    lingering.add(ended, mirror.expect("a writer"), &[READER], None);
    for matched in [at(0), at(AFTER_OTHER_TESTS + 1)] {
        network.lock().last_match = Some(matched);
        lingering.has_new_reader = true;
        lingering.expire(at(AFTER_OTHER_TESTS + 2), &topic_state("/late"));
        assert_eq!(losses::recent(ended).contains_key("/late"), matched > ended);
    }
}

#[test]
fn a_reader_that_leaves_without_the_last_message_of_an_ended_publisher_is_reported() {
    let journal = Some(lingering::JournalPosition { journal: 1, sequence: 1 });
    let cases = [("/left", true, None), ("/journal", true, journal), ("/done", false, None), ("/opaque", true, None)];
    for (topic, is_lost, position) in cases {
        let later = |millis| at(AFTER_OTHER_TESTS + millis);
        let network = Recorder::default();
        let mut lingering = lingering::LingeringWriters::default();
        let mirror = Mirror::new(&factory(&network), endpoint(Kind::Publisher, depth(1)), &Policy::default(), later(0));
        let is_opaque = topic == "/opaque";
        network.lock().route = if is_opaque { Route::Opaque } else { Route::Visible };
        network.lock().is_unacknowledged = true;
        lingering.add(later(0), mirror.expect("a writer"), &[READER], position);
        lingering.expire(later(3000), &topic_state(topic));
        *network.lock() =
            Network { is_unacknowledged: is_lost && !is_opaque, has_lease_ended: true, ..Network::default() };
        lingering.expire(later(3020), &topic_state(topic));
        network.lock().last_match = Some(later(3021));
        lingering.expire(later(if position.is_some() { 30_000 } else { 3300 }), &topic_state(topic));
        assert!(lingering.is_empty(), "{topic}");
        assert_eq!(losses::recent(later(0)).contains_key(topic), is_lost, "{topic}");
    }
}

#[test]
fn the_last_reader_of_a_topic_that_leaves_without_the_last_message_is_reported() {
    // The second reader ends by itself, before the next heartbeat.
    for (is_unacknowledged, waited, is_lost) in [(false, 2000, false), (true, 30, false), (true, 2000, true)] {
        let mut stepped = Stepped::new(READER, depth(1));
        stepped.network.lock().is_unacknowledged = is_unacknowledged;
        stepped.step(AFTER_OTHER_TESTS, &[1]);
        // This ends the publisher of `/t`.
        stepped.publisher = publisher(&stepped.local, "/other", depth(1));
        stepped.step(AFTER_OTHER_TESTS + 1, &[]);
        drop(stepped.handle);
        stepped.topic.update(at(AFTER_OTHER_TESTS + waited)).expect("updated");
        let losses = losses::recent(at(AFTER_OTHER_TESTS));
        assert_eq!(losses.get("/t").is_some_and(|text| text.contains("the last messages")), is_lost);
    }
}

#[test]
fn with_a_rule_about_nodes_the_message_of_a_publisher_that_has_left_unseen_is_reported_and_not_written() {
    let (local, remote) = nodes();
    let network = Recorder::default();
    let rules = Rules { allow: Vec::new(), deny: vec!["node:/planner,direction=out".parse().expect("a rule")] };
    let mut outward =
        Outward::new(&remote, factory(&network), rules, Vec::new(), checkpoint(&remote)).expect("threads");
    let reader = Endpoint { name: "/unseen".into(), ..endpoint(Kind::Subscription, Qos::DEFAULT) };
    outward.add_reader(READER, Some(&remote), &reader, reader.name.clone(), None).expect("added");
    send_all(&publisher(&local, "/unseen", depth(1)), [1]);
    let is_reported = || losses::recent(at(0)).get("/unseen").is_some_and(|text| text.contains("a rule may deny"));
    until("the loss is reported", is_reported);
    assert!(network.lock().written.is_empty());
}
