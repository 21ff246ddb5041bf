//! One topic in a real domain. The tests play the DDS readers.

use super::pause::{MAX_LAG, MAX_PAUSED_BYTES};
use super::topic::MAX_EARLY;
use super::*;
use crate::entity::SampleInfo;
use crate::payload::Payload;
use crate::testing::{at, checkpoint, endpoint, nodes, payload};
use shoal_rmw::{EventKind, GuardCondition, Subscription};
use shoal_test_fixtures::{depth, latched, subscription, take_all};
use shoal_test_support::{domain_root, mount, privileged};

const WRITER: Guid = Guid([9; 16]);
const READER: Gid = Gid([1; 16]);

/// The quota for one message, in bytes.
const MAX_MESSAGE_BYTES: usize = 100;

struct Bridge {
    inward: Inward,
    local: Arc<Node>,
    remote: Arc<Node>,
    subscription: Arc<Subscription>,
    checkpoint: Checkpoint,
    millis: u64,
}

fn new_inward(node: &Node, checkpoint: &Checkpoint, qos: Qos) -> Inward {
    let (inbox, _) = Inbox::new(GuardCondition::new(node.context()));
    let memory = MemoryQuotas::new(1 << 20, None, MAX_MESSAGE_BYTES, Arc::default());
    let mut inward = Inward::new(Vec::new(), memory, checkpoint.clone(), inbox);
    inward.topic("/t").lock().add_reader(READER, qos);
    inward
}

/// Passes a reader the message whose sequence number, timestamp and body are all `number`.
fn receive_numbered(topic: &Mutex<Topic>, now: Time, reader: Gid, number: u8) {
    let info =
        SampleInfo { writer: WRITER, sequence: number.into(), source_timestamp: number.into(), age: Duration::ZERO };
    topic.lock().receive(now, reader, info, payload(number));
}

impl Bridge {
    fn new(qos: Qos) -> Self {
        let (local, remote) = nodes();
        let checkpoint = checkpoint(&remote);
        Self {
            inward: new_inward(&remote, &checkpoint, qos),
            subscription: subscription(&local, "/t", qos),
            local,
            remote,
            checkpoint,
            millis: 0,
        }
    }

    fn restart(&mut self) {
        self.inward = new_inward(&self.remote, &self.checkpoint, *self.subscription.qos());
        self.discover_writer();
    }

    fn discover_writer(&mut self) {
        self.millis += 1;
        self.inward.remove_writer(WRITER, "/t");
        let writer = endpoint(Kind::Publisher, *self.subscription.qos());
        self.inward.add_writer(at(self.millis), WRITER, &self.remote, &writer, false, None).expect("a proxy");
    }

    fn receive_one(&mut self, sequence: u64, source_timestamp: i64, message: Payload) {
        let info = SampleInfo { writer: WRITER, sequence, source_timestamp, age: Duration::ZERO };
        self.inward.topic("/t").lock().receive(at(self.millis), READER, info, message);
    }

    /// Each message is a sequence number and a timestamp. Returns the timestamps of those that the subscription takes.
    fn receive(&mut self, messages: &[(u64, u8)]) -> Vec<u8> {
        for &(sequence, timestamp) in messages {
            self.receive_one(sequence, timestamp.into(), payload(timestamp));
        }
        take_all(&self.subscription).concat()
    }

    fn receive_too_long(&mut self, reader: Gid, sequences: impl IntoIterator<Item = u64>) {
        for sequence in sequences {
            let info = SampleInfo { writer: WRITER, sequence, source_timestamp: sequence as i64, age: Duration::ZERO };
            let message = Payload(vec![0; MAX_MESSAGE_BYTES + 1]);
            self.inward.topic("/t").lock().receive(at(self.millis), reader, info, message);
        }
    }

    fn has_reported(&mut self, millis: u64, warning: Warning) -> bool {
        self.inward.expire(at(millis));
        self.inward.renew_leases(at(millis));
        self.inward.topic("/t").lock().proxies[&WRITER].warnings.is_recent(at(millis), warning)
    }

    /// The lost messages by the subscription's event, and by the status.
    fn lost(&mut self) -> [u64; 2] {
        self.subscription.has_data();
        let counted = self.inward.counters.totals().map(|(_, traffic)| traffic.dropped).sum();
        [self.subscription.event(EventKind::MessageLost).happened(), counted]
    }
}

#[test]
fn a_device_with_a_fixed_guid_is_received_after_each_restart() {
    for qos in [depth(10), latched(10)] {
        let mut bridge = Bridge::new(qos);
        bridge.discover_writer();
        assert_eq!(bridge.receive(&[(1, 11), (2, 12), (3, 13)]), [11, 12, 13]);
        bridge.discover_writer();
        assert_eq!(bridge.receive(&[(2, 22), (3, 23)]), [22, 23]);
        assert_eq!(bridge.receive(&[(1, 31), (2, 32)]), [31, 32], "the bridge has not seen the writer leave");
        assert_eq!(bridge.receive(&[(1, 1), (2, 2)]), [1, 2], "the device's clock starts at zero");
        bridge.restart();
        assert_eq!(bridge.receive(&[(1, 51)]), [51], "the device has restarted while the bridge was dead");
    }
}

#[test]
fn a_history_that_is_sent_again_is_not_taken_again() {
    let mut bridge = Bridge::new(latched(10));
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(1, 11), (2, 12)]), [11, 12]);
    let second_run = [(1, 21), (2, 25), (3, 23)];
    assert_eq!(bridge.receive(&second_run), [21, 25, 23]);
    bridge.discover_writer();
    assert!(bridge.receive(&second_run).is_empty());
    bridge.restart();
    assert!(bridge.receive(&second_run).is_empty());
    assert_eq!(bridge.receive(&[(4, 24)]), [24]);
}

#[test]
fn what_dds_skips_and_what_exceeds_a_quota_is_lost_for_the_subscription_and_in_the_status() {
    let mut bridge = Bridge::new(depth(10));
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(5, 5), (6, 6), (9, 9)]), [5, 6, 9]);
    assert_eq!(bridge.lost(), [2, 2]);
    bridge.receive_one(10, 10, Payload(vec![0; MAX_MESSAGE_BYTES + 1]));
    assert_eq!(bridge.lost(), [3, 3]);
}

#[test]
fn what_was_published_while_no_bridge_ran_is_lost() {
    let mut bridge = Bridge::new(depth(10));
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(1, 1)]), [1]);
    bridge.restart();
    assert_eq!(bridge.receive(&[(5, 5), (6, 6)]), [5, 6]);
    assert_eq!(bridge.lost(), [3, 3]);
}

#[test]
fn what_was_published_while_no_subscription_existed_is_not_lost() {
    let mut bridge = Bridge::new(depth(10));
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(1, 1)]), [1]);
    bridge.inward.remove_reader(&READER, "/t");
    bridge.inward.topic("/t").lock().add_reader(READER, depth(10));
    assert_eq!(bridge.receive(&[(50, 50)]), [50]);
    assert_eq!(bridge.lost(), [0, 0]);
}

#[test]
fn early_messages_that_find_no_room_or_no_proxy_are_counted() {
    let mut bridge = Bridge::new(depth(1));
    for sequence in 1..=MAX_EARLY as u64 + 3 {
        bridge.receive_one(sequence, 1, payload(0));
    }
    bridge.discover_writer();
    assert_eq!(bridge.lost(), [3, 3]);
    bridge.inward.remove_writer(WRITER, "/t");
    bridge.receive_one(20_000, 1, payload(0));
    bridge.inward.expire(at(60_000));
    assert_eq!(bridge.lost()[1], 4);
    for reader in [READER, Gid([2; 16])] {
        receive_numbered(&bridge.inward.topic("/t"), at(60_000), reader, 1);
    }
    bridge.inward.expire(at(120_000));
    assert_eq!(bridge.lost()[1], 5, "two readers have received the same message");
}

#[test]
fn a_forwarded_history_is_kept_for_late_joiners_and_reaches_no_volatile_subscription() {
    const LATCHED_READER: Gid = Gid([2; 16]);
    let (local, remote) = nodes();
    let volatile = subscription(&local, "/t", depth(10));
    let mut inward = new_inward(&remote, &checkpoint(&remote), depth(10));
    inward.topic("/t").lock().add_reader(LATCHED_READER, latched(10));
    let node = Node::new_forwarded(remote.context(), "forwarded", "/").expect("a node");
    inward.add_writer(at(0), WRITER, &node, &endpoint(Kind::Publisher, latched(10)), true, None).expect("a proxy");
    for (reader, number) in
        [(LATCHED_READER, 1), (LATCHED_READER, 2), (LATCHED_READER, 3), (READER, 3), (LATCHED_READER, 4), (READER, 4)]
    {
        receive_numbered(&inward.topic("/t"), at(0), reader, number);
    }
    assert_eq!(take_all(&volatile).concat(), [3, 4]);
    assert_eq!(take_all(&subscription(&local, "/t", latched(10))).concat(), [1, 2, 3, 4]);
}

#[test]
fn subscriptions_that_join_together_count_a_gap_in_a_forwarded_history_once() {
    let (local, remote) = nodes();
    let mut inward = new_inward(&remote, &checkpoint(&remote), latched(150));
    let node = Node::new_forwarded(remote.context(), "forwarded", "/").expect("a node");
    inward.add_writer(at(0), WRITER, &node, &endpoint(Kind::Publisher, latched(150)), true, None).expect("a proxy");
    let topic = inward.topic("/t");
    for number in 1..=150 {
        receive_numbered(&topic, at(0), READER, number);
    }
    let joiners = [2, 3].map(|id| (Gid([id; 16]), subscription(&local, "/t", latched(150))));
    for (reader, _) in &joiners {
        topic.lock().add_reader(*reader, latched(150));
    }
    for (reader, _) in &joiners {
        for number in 1..=150 {
            receive_numbered(&topic, at(0), *reader, number);
        }
    }
    for (_, joiner) in &joiners {
        assert_eq!((take_all(joiner).len(), lost(joiner)), (100, 50));
    }
}

#[test]
fn a_latched_reader_that_is_served_first_costs_a_volatile_subscription_no_message() {
    let (mut bridge, visitor) = (Bridge::new(depth(10)), Gid([2; 16]));
    let writer = endpoint(Kind::Publisher, latched(10));
    bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
    bridge.inward.topic("/t").lock().add_reader(visitor, latched(10));
    assert_eq!(bridge.receive(&[(1, 1)]), [1]);
    for number in 2..=11_u8 {
        let info = SampleInfo {
            writer: WRITER,
            sequence: number.into(),
            source_timestamp: number.into(),
            age: Duration::ZERO,
        };
        for reader in [visitor, READER] {
            bridge.inward.topic("/t").lock().receive(at(0), reader, info, payload(number));
        }
    }
    assert_eq!(take_all(&bridge.subscription).concat(), Vec::from_iter(2..=11_u8));
}

#[test]
fn a_history_that_a_new_message_overtakes_is_counted() {
    let (mut bridge, joiner) = (Bridge::new(latched(10)), Gid([2; 16]));
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(1, 1), (2, 2)]), [1, 2]);
    bridge.inward.topic("/t").lock().add_reader(joiner, latched(10));
    assert_eq!(bridge.receive(&[(3, 3)]), [3]);
    for number in 1..=3 {
        receive_numbered(&bridge.inward.topic("/t"), at(1), joiner, number);
    }
    assert_eq!(bridge.lost(), [0, 2]);
}

#[test]
fn the_old_message_of_a_rare_key_in_a_forwarded_history_is_not_lost() {
    const KEYED_WRITER: Guid = Guid([2; 16]);
    const JOINER: Gid = Gid([2; 16]);
    let idl = "module test { module msg { struct Bytes { @key uint32 key; }; }; };";
    let model = shoal_message::idl::parse_definition("test/msg/Bytes", idl).expect("a type");
    let keys = shoal_rmw::KeyFields::of(model).expect("a key");
    let (_local, remote) = nodes();
    remote.context().describe_keys(&keys).expect("described");
    let mut inward = new_inward(&remote, &checkpoint(&remote), latched(1));
    let node = Node::new_forwarded(remote.context(), "forwarded", "/").expect("a node");
    let writer = Endpoint { type_hash: keys.model().hash(), ..endpoint(Kind::Publisher, latched(1)) };
    inward.add_writer(at(0), KEYED_WRITER, &node, &writer, true, None).expect("a proxy");
    let topic = inward.topic("/t");
    let receive_history = |reader: Gid| {
        for key in [1_u8, 200] {
            let info = SampleInfo {
                writer: KEYED_WRITER,
                sequence: key.into(),
                source_timestamp: key.into(),
                age: Duration::ZERO,
            };
            topic.lock().receive(at(0), reader, info, Payload(vec![0, 1, 0, 0, key, 0, 0, 0]));
        }
    };
    receive_history(READER);
    topic.lock().add_reader(JOINER, latched(1));
    receive_history(JOINER);
    assert_eq!(inward.counters.totals().map(|(_, traffic)| traffic.dropped).sum::<u64>(), 0);
}

#[test]
fn a_volatile_subscription_counts_what_only_a_latched_one_has_got_after_a_restart() {
    let (mut bridge, visitor) = (Bridge::new(depth(10)), Gid([2; 16]));
    let writer = endpoint(Kind::Publisher, latched(10));
    bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
    assert_eq!(bridge.receive(&[(1, 1)]), [1]);
    bridge.inward = new_inward(&bridge.remote, &bridge.checkpoint, depth(10));
    bridge.inward.add_writer(at(1), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
    bridge.inward.topic("/t").lock().add_reader(visitor, latched(2));
    for number in [4, 5] {
        receive_numbered(&bridge.inward.topic("/t"), at(1), visitor, number);
    }
    assert_eq!(bridge.receive(&[(6, 6)]), [6]);
    assert_eq!(bridge.lost(), [2, 4]);
    bridge.inward.remove_reader(&visitor, "/t");
    assert_eq!(bridge.lost(), [4, 4]);
}

#[test]
fn a_late_joiner_gets_a_history_of_which_the_memory_quota_holds_one_message() {
    let (mut bridge, joiner) = (Bridge::new(latched(10)), Gid([2; 16]));
    bridge.inward.memory = MemoryQuotas::new(1 << 20, Some(8), MAX_MESSAGE_BYTES, Arc::default());
    bridge.discover_writer();
    assert_eq!(bridge.receive(&[(1, 1), (2, 2), (3, 3)]), [1, 2, 3]);
    let late = subscription(&bridge.local, "/t", latched(10));
    bridge.inward.topic("/t").lock().add_reader(joiner, latched(10));
    for number in 1..=3_u8 {
        receive_numbered(&bridge.inward.topic("/t"), at(1), joiner, number);
    }
    assert_eq!(take_all(&late).concat(), [1, 2, 3]);
}

#[test]
fn a_history_beyond_the_quota_is_lost_once_for_each_subscription() {
    let (mut bridge, joiner) = (Bridge::new(latched(10)), Gid([2; 16]));
    bridge.discover_writer();
    bridge.receive_one(1, 1, Payload(vec![0; MAX_MESSAGE_BYTES + 1]));
    assert_eq!(bridge.lost()[0], 1);
    let late = subscription(&bridge.local, "/t", latched(10));
    bridge.inward.topic("/t").lock().add_reader(joiner, latched(10));
    let info = SampleInfo { writer: WRITER, sequence: 1, source_timestamp: 1, age: Duration::ZERO };
    bridge.inward.topic("/t").lock().receive(at(1), joiner, info, Payload(vec![0; MAX_MESSAGE_BYTES + 1]));
    late.has_data();
    assert_eq!([bridge.lost()[0], late.event(EventKind::MessageLost).happened()], [1, 1]);
}

#[test]
fn the_history_for_a_late_joiner_replaces_no_unread_message_of_another_subscription() {
    for (qos, expected) in
        [(depth(1), &[4][..]), (depth(4), &[1, 2, 3, 4]), (latched(1), &[4]), (latched(3), &[2, 3, 4])]
    {
        let mut bridge = Bridge::new(qos);
        let topic = bridge.inward.topic("/t");
        let writer = endpoint(Kind::Publisher, latched(3));
        bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
        for number in 1..=4 {
            bridge.receive_one(number.into(), number.into(), payload(number));
        }
        for joiner in [Gid([2; 16]), Gid([3; 16])] {
            topic.lock().add_reader(joiner, latched(2));
            for number in 3..=4 {
                receive_numbered(&topic, at(1), joiner, number);
            }
        }
        assert_eq!(bridge.receive(&[]), expected, "{qos:?}");
        assert_eq!(bridge.lost(), [0, 0]);
    }
}

#[test]
fn early_copies_replace_no_unread_message_of_a_reliable_or_a_best_effort_subscription() {
    let mut bridge = Bridge::new(depth(5));
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(4) };
    let viewer = subscription(&bridge.local, "/t", best_effort);
    let topic = bridge.inward.topic("/t");
    topic.lock().add_reader(viewer.gid(), best_effort);
    bridge.discover_writer();
    assert_eq!((bridge.receive(&[(1, 1)]), take_all(&viewer).concat()), (vec![1], vec![1]));
    bridge.receive_one(2, 2, payload(2));
    for number in 4..=6 {
        receive_numbered(&topic, at(1), viewer.gid(), number);
    }
    assert_eq!(bridge.receive(&[(3, 3), (4, 4), (5, 5), (6, 6)]), [2, 3, 4, 5, 6]);
    assert_eq!(take_all(&viewer).concat(), [2, 4, 5, 6]);
}

#[test]
fn a_best_effort_subscription_counts_each_loss_once_whenever_it_takes_and_asks() {
    for schedule in 0..16 {
        let mut bridge = Bridge::new(depth(5));
        let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(10) };
        let viewer = subscription(&bridge.local, "/t", best_effort);
        let topic = bridge.inward.topic("/t");
        topic.lock().add_reader(viewer.gid(), best_effort);
        bridge.discover_writer();
        bridge.receive(&[(1, 1)]);
        let mut taken = take_all(&viewer).concat();
        let mut act = |bit: u8| match schedule & bit {
            0 => {}
            1 | 4 => taken.extend(take_all(&viewer).concat()),
            _ => drop(lost(&viewer)),
        };
        for number in [3, 6] {
            receive_numbered(&topic, at(1), viewer.gid(), number);
            act(1);
            bridge.receive(&[(number.into(), number)]);
            act(2);
            bridge.receive(&[(u64::from(number) + 1, number + 1)]);
            act(4);
            act(8);
        }
        taken.extend(take_all(&viewer).concat());
        assert_eq!((taken, lost(&viewer)), (vec![1, 3, 4, 6, 7], 2), "schedule {schedule:04b}");
    }
}

#[test]
fn a_restart_that_looks_like_a_repeated_history_is_reported() {
    let history = [(2, 12), (3, 13)];
    let cases: [(&[(u64, u8)], bool); 3] = [(&history, false), (&[(2, 2)], true), (&[(2, 2), (3, 3)], true)];
    for (messages, is_restart) in cases {
        let mut bridge = Bridge::new(latched(10));
        bridge.discover_writer();
        bridge.receive(&history);
        bridge.discover_writer();
        bridge.receive(messages);
        assert_eq!(bridge.has_reported(60_000, Warning::UnnoticedRestart), is_restart, "{messages:?}");
    }
}

#[test]
fn assertions_that_no_subscription_with_a_lease_would_show_are_reported() {
    for liveliness in [Liveliness::Automatic, Liveliness::ManualByTopic] {
        let mut bridge = Bridge::new(depth(1));
        let writer = endpoint(Kind::Publisher, Qos { liveliness, lease: 1_000_000_000, ..depth(1) });
        bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
        assert_eq!(bridge.has_reported(1, Warning::UnseenAssertions), liveliness != Liveliness::Automatic);
    }
}

#[test]
fn the_message_of_a_writer_that_has_left_unseen_reaches_subscriptions_of_each_qos() {
    let (local, remote) = nodes();
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(10) };
    let readers = [(READER, depth(10)), (Gid([2; 16]), latched(10)), (Gid([3; 16]), best_effort)];
    let subscriptions = readers.map(|(_, qos)| subscription(&local, "/t", qos));
    let mut inward = new_inward(&remote, &checkpoint(&remote), depth(10));
    let topic = inward.topic("/t");
    for (reader, qos) in &readers[1..] {
        topic.lock().add_reader(*reader, *qos);
    }
    let info = SampleInfo { writer: WRITER, sequence: 1, source_timestamp: 1, age: Duration::ZERO };
    for (reader, _) in readers {
        topic.lock().receive(at(0), reader, info, payload(1));
    }
    let (_, qos) = topic.lock().waiting_writers(at(1))[&WRITER];
    inward.add_writer(at(1), WRITER, &remote, &endpoint(Kind::Publisher, qos), false, None).expect("a proxy");
    inward.remove_writer(WRITER, "/t");
    for subscription in &subscriptions {
        assert_eq!(take_all(subscription).concat(), [1]);
    }
}

#[test]
fn a_best_effort_subscription_that_waits_for_a_reliable_reader_is_reported() {
    const BEST_EFFORT_READER: Gid = Gid([2; 16]);
    for (millis, is_late) in [(10, false), (1000, true)] {
        let mut bridge = Bridge::new(depth(10));
        bridge.discover_writer();
        let topic = bridge.inward.topic("/t");
        topic.lock().add_reader(BEST_EFFORT_READER, Qos { reliability: Reliability::BestEffort, ..depth(10) });
        let info = SampleInfo { writer: WRITER, sequence: 2, source_timestamp: 2, age: Duration::ZERO };
        topic.lock().receive(at(1), BEST_EFFORT_READER, info, payload(2));
        bridge.millis = millis;
        assert_eq!(bridge.receive(&[(1, 1), (2, 2)]), [1, 2]);
        assert_eq!(bridge.has_reported(millis, Warning::DelayedBestEffort), is_late);
    }
}

fn lost(subscription: &Subscription) -> u64 {
    subscription.has_data();
    subscription.event(EventKind::MessageLost).happened()
}

#[test]
fn a_history_that_is_sent_again_is_not_lost_again() {
    for interrupt in [Bridge::restart, Bridge::discover_writer] {
        let mut bridge = Bridge::new(latched(10));
        bridge.discover_writer();
        bridge.receive_too_long(READER, 1..=3);
        assert_eq!(lost(&bridge.subscription), 3);
        let meanwhile = subscription(&bridge.local, "/t", latched(10));
        interrupt(&mut bridge);
        // The gap has a message that was counted before, and a new one.
        bridge.receive_too_long(READER, [1, 2, 5]);
        assert_eq!([lost(&bridge.subscription), lost(&meanwhile)], [5, 5]);
        interrupt(&mut bridge);
        bridge.receive_too_long(READER, 1..=5);
        assert_eq!([lost(&bridge.subscription), lost(&meanwhile)], [5, 5]);
    }
}

#[test]
fn a_late_joiner_hides_no_loss_from_a_subscription_that_has_not_checked_yet() {
    let (mut bridge, joiner) = (Bridge::new(latched(10)), Gid([2; 16]));
    bridge.discover_writer();
    bridge.receive_too_long(READER, 1..=2);
    let late = subscription(&bridge.local, "/t", latched(10));
    bridge.inward.topic("/t").lock().add_reader(joiner, latched(10));
    bridge.receive_too_long(joiner, 1..=2);
    assert_eq!([lost(&bridge.subscription), lost(&late)], [2, 2]);
}

#[test]
fn subscriptions_that_join_together_both_count_a_lost_history() {
    let mut bridge = Bridge::new(latched(10));
    bridge.discover_writer();
    bridge.receive_too_long(READER, 1..=2);
    let joiners = [2, 3].map(|id| (Gid([id; 16]), subscription(&bridge.local, "/t", latched(10))));
    for (reader, _) in &joiners {
        bridge.inward.topic("/t").lock().add_reader(*reader, latched(10));
    }
    bridge.receive_too_long(joiners[0].0, 1..=2);
    assert_eq!([lost(&bridge.subscription), lost(&joiners[0].1), lost(&joiners[1].1)], [2, 2, 2]);
}

#[test]
fn a_history_that_a_best_effort_reader_has_overtaken_is_counted_after_a_restart() {
    let mut bridge = Bridge::new(latched(10));
    let live = Gid([2; 16]);
    bridge
        .inward
        .topic("/t")
        .lock()
        .add_reader(live, Qos { reliability: shoal_rmw::Reliability::BestEffort, ..depth(10) });
    bridge.discover_writer();
    bridge.receive_too_long(live, [3]);
    bridge.restart();
    bridge.receive_too_long(READER, 1..=3);
    assert_eq!(lost(&bridge.subscription), 3);
}

#[test]
fn a_volatile_and_a_latched_subscription_count_each_loss_once_across_a_restart() {
    let (mut bridge, live) = (Bridge::new(latched(10)), Gid([2; 16]));
    let volatile = subscription(&bridge.local, "/t", depth(10));
    bridge.inward.topic("/t").lock().add_reader(live, depth(10));
    bridge.discover_writer();
    bridge.receive_too_long(live, [1]);
    assert_eq!([lost(&bridge.subscription), lost(&volatile)], [1, 1]);
    bridge.restart();
    bridge.inward.topic("/t").lock().add_reader(live, depth(10));
    bridge.receive_too_long(READER, 1..=4);
    bridge.receive_too_long(live, 4..=5);
    assert_eq!(lost(&bridge.subscription), 5);
    bridge.inward.remove_reader(&READER, "/t");
    assert_eq!(lost(&volatile), 5);
}

#[test]
fn as_many_messages_wait_for_memory_as_the_deepest_subscription_keeps() {
    privileged(|| {
        mount("tmpfs", domain_root(), 0, "size=32m").expect("a small file system");
        for (writer, reader) in [(depth(10), depth(20)), (latched(10), latched(20))] {
            let mut bridge = Bridge::new(reader);
            let quotas = MemoryQuotas::new(32 << 20, None, 1 << 20, Arc::default());
            bridge.inward = Inward::new(Vec::new(), quotas, bridge.checkpoint.clone(), bridge.inward.inbox.clone());
            let topic = bridge.inward.topic("/t");
            topic.lock().add_reader(READER, reader);
            let writer = endpoint(Kind::Publisher, writer);
            bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
            let filler = domain_root().join("filler");
            assert!(std::fs::write(&filler, vec![0; 32 << 20]).is_err(), "the file system is full");
            for number in 1..=22 {
                let mut message = payload(number);
                message.0.resize(200_000, 0);
                bridge.receive_one(number.into(), number.into(), message);
            }
            std::fs::remove_file(filler).expect("it is there");
            topic.lock().proxies.get_mut(&WRITER).expect("a proxy").retry(at(1));
            let numbers: Vec<_> = take_all(&bridge.subscription).iter().map(|body| body[0]).collect();
            assert_eq!((numbers, bridge.lost()), ((3..=22).collect(), [2, 2]));
        }
    });
}

#[test]
fn a_best_effort_subscription_keeps_its_messages_while_the_writer_discovers_a_reliable_one() {
    const RELIABLE: Gid = Gid([2; 16]);
    let mut bridge = Bridge::new(Qos { reliability: Reliability::BestEffort, ..depth(10) });
    let writer = endpoint(Kind::Publisher, depth(10));
    bridge.inward.add_writer(at(0), WRITER, &bridge.remote, &writer, false, None).expect("a proxy");
    let topic = bridge.inward.topic("/t");
    topic.lock().add_reader(RELIABLE, depth(10));
    let logger = subscription(&bridge.local, "/t", depth(10));
    assert_eq!(bridge.receive(&[(1, 1), (2, 2), (4, 4)]), [1, 2, 4]);
    assert_eq!(take_all(&logger).concat(), [1, 2], "the reliable reader may still get 3");
    for number in 2..=4 {
        receive_numbered(&topic, at(5000), RELIABLE, number);
    }
    assert_eq!((bridge.receive(&[]), lost(&bridge.subscription)), (vec![], 1));
    assert_eq!((take_all(&logger).concat(), lost(&logger)), (vec![3, 4], 0));
    assert!(!bridge.has_reported(5000, Warning::DelayedBestEffort));
    // After a dropout, the writer no longer has 5 and 6.
    assert_eq!(bridge.receive(&[(8, 8)]), [8]);
    for number in 7..=8 {
        receive_numbered(&topic, at(6000), RELIABLE, number);
    }
    assert_eq!((bridge.receive(&[]), lost(&bridge.subscription)), (vec![], 4));
    assert_eq!((take_all(&logger).concat(), lost(&logger)), (vec![7, 8], 2));
}

#[test]
fn a_lifespan_that_begins_again_for_an_old_message_is_reported() {
    for (age, is_reported) in [(0.0, false), (900.0, true)] {
        let mut bridge = Bridge::new(Qos { lifespan: 1_000_000_000_000, ..depth(10) });
        bridge.discover_writer();
        bridge.receive_one(1, ((shoal_bridge_core::time::wall() - age) * 1e9) as i64, payload(1));
        assert_eq!(bridge.has_reported(1, Warning::LongerLocalLifespan), is_reported);
    }
}

#[test]
fn a_topic_pauses_for_a_keep_all_subscription_unless_another_one_prefers_new_messages() {
    let mut bridge = Bridge::new(Qos { history: History::KeepAll, depth: KEEP_ALL_DEPTH, ..Qos::DEFAULT });
    bridge
        .inward
        .add_writer(at(0), WRITER, &bridge.remote, &endpoint(Kind::Publisher, depth(10)), false, None)
        .unwrap();
    let topic = bridge.inward.topic("/t");
    for sequence in 1..=MAX_LAG as u64 {
        assert!(!topic.lock().is_full(0));
        bridge.receive_one(sequence, sequence as i64, payload(1));
    }
    assert!(topic.lock().is_full(0) && !topic.lock().is_full(MAX_PAUSED_BYTES));
    topic.lock().add_reader(Gid([2; 16]), depth(10));
    assert!(!topic.lock().is_full(0));
    topic.lock().remove_reader(&Gid([2; 16]));

    // The proxy of a writer that leaves during the pause stays for the messages in the reader.
    assert!(topic.lock().pause.begin());
    bridge.inward.paused.insert("/t".into());
    bridge.inward.remove_writer(WRITER, "/t");
    assert!(bridge.inward.resume(at(1)).is_some() && topic.lock().proxies.len() == 1);
    assert_eq!(take_all(&bridge.subscription).len(), MAX_LAG);
    assert!(bridge.inward.resume(at(2)).is_none() && topic.lock().proxies.is_empty());
}

#[test]
fn a_subscription_skips_what_has_waited_in_a_reader_since_before_it_joined() {
    let mut bridge = Bridge::new(depth(10));
    bridge.discover_writer();
    for (number, age) in [(1, Duration::from_secs(30)), (2, Duration::ZERO)] {
        let info = SampleInfo { writer: WRITER, sequence: number.into(), source_timestamp: number.into(), age };
        bridge.inward.topic("/t").lock().receive(at(1), READER, info, payload(number));
    }
    assert_eq!(take_all(&bridge.subscription).concat(), [2]);
}
