//! The file that `SHOAL_CONFIG` names. All contexts of a process read this variable, so each test has a process of its
//! own.

use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::common::queues::keep_all;
use crate::common::*;
use crate::memory::shortage::{film, in_small_memory};
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::tools::Relayed;
use shoal_rmw::{
    CDR_LITTLE_ENDIAN, Context, ContextOptions, Encapsulation, Fates, Incoming, Node, Outcome, Outgoing, Publisher,
    Qos, Subscription,
};
use shoal_test_support::{TempDir, isolated, until};

fn options(domain_id: usize) -> ContextOptions {
    ContextOptions::new(domain_id)
}

#[test]
fn subscriptions_get_the_bounds_of_the_file_and_contexts_refuse_a_faulty_one() {
    isolated(|| {
        let domain = domain();
        let folder = TempDir::on_disk();
        let path = folder.join("shoal.toml");
        std::fs::write(&path, "[topics.\"/t\"]\nmessages = 5\nwhen-behind = \"shed\"\n")
            .expect("a file can be written");
        // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_CONFIG", &path) };
        let (a, b) = (node(&context(domain), "p"), node(&context(domain), "s"));
        let [bounded, other] = ["/t", "/u"].map(|topic| {
            let (publisher, subscription) = (publisher(&a, topic, depth(1)), subscription(&b, topic, depth(10)));
            for number in 1..=5 {
                assert!(send(&publisher, [number]) > 0);
            }
            assert_eq!(take_all(&subscription).len(), 5);
            for number in 1..=6 {
                assert!(send(&publisher, [number]) > 0);
            }
            subscription
        });
        assert_eq!(take_all(&other).len(), 6);
        assert_eq!(take_all(&bounded).concat(), [2, 3, 4, 5, 6]);
        let event = bounded.streams().take_event().expect("the context lives").expect("it was shed");
        assert_eq!((event.outcome, event.last_sequence), (Outcome::Shed, 5));

        std::fs::write(&path, "[topics.\"/t\"]\nmessages = -5\n").expect("a file can be written");
        let error = Context::new(options(domain)).err().expect("it is refused").to_string();
        let name = path.display().to_string();
        assert!(error.contains(&name) && error.contains("line 2") && error.contains("-5"), "{error}");
    });
}

const SHED: &str = "when-behind = 'shed'";

/// Allows five unread messages, in the contexts that are created while the returned folder exists.
fn configure(policy: &str) -> TempDir {
    let folder = TempDir::on_disk();
    let path = folder.join("shoal.toml");
    std::fs::write(&path, format!("[topics.\"/t\"]\nmessages = 5\n{policy}\n")).expect("a file");
    // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
    unsafe { std::env::set_var("SHOAL_CONFIG", &path) };
    folder
}

/// A publisher, and a subscription of depth 10 whose configuration allows five unread messages.
fn configured(policy: &str, qos: Qos, filter: Option<Arc<dyn SampleFilter>>) -> (Arc<Publisher>, Arc<Subscription>) {
    let _folder = configure(policy);
    let domain = domain();
    let subscription = subscription(&node(&context(domain), "s"), "/t", Qos { depth: 10, ..qos });
    subscription.set_filter(filter).expect("the context lives");
    (publisher(&node(&context(domain), "p"), "/t", qos), subscription)
}

fn send_each(publisher: &Publisher, numbers: RangeInclusive<u8>) {
    for number in numbers {
        send(publisher, [number]);
    }
}

fn an_ordinary_node_goes_on_and_counts_the_gap(policy: &str, filter: Option<Arc<dyn SampleFilter>>) {
    logged::listen();
    let (publisher, subscription) = configured(policy, depth(1), None);
    send_each(&publisher, 1..=8);
    let first = (take_all(&subscription).concat(), subscription.fates().lost);
    assert_eq!(first, (vec![4, 5, 6, 7, 8], 3));
    let before = subscription.fates();
    subscription.set_filter(filter).expect("the context lives");
    // A node that is behind at every take still gets messages.
    for stall in 1..=3 {
        send_each(&publisher, 1..=8);
        assert_eq!(take_all(&subscription), [[4], [5], [6], [7], [8]]);
        send_each(&publisher, 9..=10);
        assert_eq!(take_all(&subscription), [[9], [10]]);
        let Fates { delivered, lost, .. } = subscription.fates();
        assert_eq!((delivered, lost), (before.delivered + stall * 7, before.lost + stall * 3));
    }
    let [line] = &logged::said()[..] else { panic!("{:?}", logged::said()) };
    assert!(line.contains("/t has lost messages") && line.contains("SHOAL_CONFIG"), "{line}");
}

#[test]
fn an_ordinary_node_goes_on_after_it_was_shed() {
    isolated(|| an_ordinary_node_goes_on_and_counts_the_gap(SHED, None));
}

#[test]
fn an_ordinary_node_goes_on_after_its_publisher_has_waited_in_vain() {
    isolated(|| an_ordinary_node_goes_on_and_counts_the_gap("when-behind = 'wait'", None));
}

#[derive(Debug)]
struct AcceptsAll;

impl SampleFilter for AcceptsAll {
    fn accepts(&self, _: Incoming<'_>) -> bool {
        true
    }
}

#[test]
fn an_ordinary_node_with_a_filter_goes_on_after_it_was_shed() {
    isolated(|| an_ordinary_node_goes_on_and_counts_the_gap(SHED, Some(Arc::new(AcceptsAll))));
}

#[test]
fn the_count_of_a_node_with_a_filter_that_was_shed_is_logged_as_a_bound() {
    isolated(|| {
        logged::listen();
        let (publisher, subscription) =
            configured("when-behind = 'shed'\nage = 1e-9", depth(1), Some(Arc::new(AcceptsAll)));
        send_each(&publisher, 1..=1);
        assert_eq!(take(&subscription), None);
        until("the warning", || logged::said().iter().any(|line| line.contains("(at most 1 so far)")));
    });
}

#[test]
fn a_filter_warns_of_the_bounds_that_do_not_limit_its_queue() {
    isolated(|| {
        logged::listen();
        configured("", depth(1), Some(Arc::new(AcceptsAll)));
        assert_eq!(logged::said(), Vec::<String>::new());
        configured("age = 0.5", depth(1), Some(Arc::new(AcceptsAll)));
        assert!(logged::said()[0].contains("/t has a content filter"), "{:?}", logged::said());
    });
}

#[test]
fn keep_last_bounds_cause_no_loss_behind_a_filter_with_keep_all() {
    isolated(|| {
        let (publisher, subscription) = configured("", keep_all(), Some(Arc::new(AcceptsAll)));
        for number in 1..=8 {
            send(&publisher, [number]);
            // The filter sees each message, and queues it.
            assert!(subscription.has_data());
        }
        assert_eq!((take_all(&subscription).len(), subscription.fates().lost), (5, 0));
    });
}

/// An executor takes nothing if no message is left.
#[test]
fn a_wait_logs_a_loss_that_it_finds() {
    isolated(|| {
        logged::listen();
        let (publisher, subscription) = configured("when-behind = 'shed'\nage = 1e-9", depth(1), None);
        send_each(&publisher, 1..=8);
        assert!(!subscription.has_data());
        assert!(logged::said().iter().any(|line| line.contains("(8 so far)")), "{:?}", logged::said());
    });
}

#[test]
fn an_ordinary_node_that_was_shed_gets_the_latched_state() {
    isolated(|| {
        let (publisher, subscription) = configured("when-behind = 'shed'\nage = 1e-9", latched(2), None);
        send_each(&publisher, 1..=8);
        assert_eq!((take_all(&subscription), subscription.fates().lost), (vec![vec![7], vec![8]], 6));
    });
}

#[test]
fn the_history_beyond_the_bounds_of_a_late_joiner_is_no_loss() {
    isolated(|| {
        let (publisher, early) = configured("when-behind = 'shed'\nbytes = 2", latched(4), None);
        send_each(&publisher, 1..=4);
        let late = subscription(&node(early.context(), "late"), "/t", latched(4));
        assert_eq!((take_all(&late), late.fates().lost), (vec![vec![3], vec![4]], 0));
    });
}

/// A message that a bridge has marked as history, and its source timestamp.
struct MarkedAsHistory(u8, i64);

impl Outgoing for MarkedAsHistory {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(1)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        out[0] = self.0;
        Ok(1)
    }

    fn relayed(&self) -> Option<Relayed> {
        Some(Relayed {
            origin: 9,
            sequence: self.0.into(),
            is_history: true,
            is_early: false,
            source_timestamp: self.1,
        })
    }
}

#[test]
fn a_late_joiner_behind_a_bridge_counts_only_the_messages_since_it_joined() {
    isolated(|| {
        // The Zenoh bridge knows the publisher's depth. The DDS bridge does not, and also marks new messages.
        // It sends all messages again when another subscription joins.
        for (depth, history, new, rounds, lost) in
            [(200, 40, 0, 1, 0), (200, 40, 8, 1, 3), (0, 40, 0, 1, 0), (0, 0, 8, 1, 3), (200, 40, 20, 2, 15)]
        {
            let _folder = configure(SHED);
            let domain = domain();
            let subscription = subscription(&node(&context(domain), "s"), "/t", latched(200));
            let proxy =
                publisher(&Node::new_remote(&context(domain), "far", "/", 5).expect("a node"), "/t", latched(depth));
            let last = history + new;
            for number in (0..rounds).flat_map(|_| 1..=last) {
                let timestamp = if number <= history { 1 } else { i64::MAX };
                proxy.publish(&MarkedAsHistory(number, timestamp)).expect("publishing works");
            }
            let result = (take_all(&subscription).concat(), subscription.fates().lost);
            assert_eq!(result, (Vec::from_iter(last - 4..=last), lost), "depth {depth}, {history} old, {new} new");
        }
    });
}

#[test]
fn an_ordinary_node_gets_a_latched_message_that_is_older_than_its_bound() {
    isolated(|| {
        let (publisher, subscription) = configured("when-behind = 'shed'\nage = 0.000000001", latched(1), None);
        send_each(&publisher, 1..=2);
        assert_eq!((take_all(&subscription), subscription.fates().lost), (vec![vec![2]], 1));
    });
}

#[test]
fn an_ordinary_node_gets_the_latched_state_of_a_dds_writer_whose_depth_is_not_known() {
    isolated(|| {
        // The bound on the age leaves only the history.
        for (bound, within) in
            [("", Some(&[4, 5, 6, 7, 8][..])), ("bytes = 4", Some(&[5, 6, 7, 8])), ("age = 1e-9", None)]
        {
            for (qos, history) in [(latched(1), &[8][..]), (latched(3), &[6, 7, 8]), (depth(3), &[])] {
                let expected = within.unwrap_or(history);
                let _folder = configure(&format!("{SHED}\n{bound}"));
                let domain = domain();
                let subscription = subscription(&node(&context(domain), "s"), "/t", qos);
                let writer = Node::new_remote(&context(domain), "far", "/", 5).expect("a node");
                let proxy = publisher(&writer, "/t", latched(0));
                send_each(&proxy, 1..=8);
                assert_eq!(take_all(&subscription).concat(), expected, "{bound:?}, {qos:?}");
                assert_eq!(subscription.fates().lost, 8 - expected.len() as u64, "{bound:?}, {qos:?}");
            }
        }
    });
}

#[test]
fn a_subscription_that_rejoins_a_dds_writer_gets_its_newest_message() {
    isolated(|| {
        for length in [1, 2_000, 1_000_000] {
            for (qos, expected) in [(latched(1), &[8, 9][..]), (latched(3), &[8, 9]), (depth(3), &[9])] {
                let _folder = configure(SHED);
                let domain = domain();
                let subscription = subscription(&node(&context(domain), "s"), "/t", qos);
                assert_eq!(subscription.streams().take_event().expect("the context lives"), None);
                let writer = Node::new_remote(&context(domain), "far", "/", 5).expect("a node");
                let proxy = publisher(&writer, "/t", latched(0));
                for number in 1..=8 {
                    send(&proxy, vec![number; length]);
                    // The subscription is shed in one of these calls, and the last messages come afterwards.
                    subscription.has_data();
                }
                assert_eq!(take(&subscription), None);
                subscription.bounds().rejoin(&proxy.gid()).expect("the proxy exists");
                let mut taken = take_all(&subscription);
                send(&proxy, vec![9; length]);
                taken.extend(take_all(&subscription));
                assert_eq!(Vec::from_iter(taken.iter().map(|message| message[0])), expected, "{length}, {qos:?}");
            }
        }
    });
}

#[test]
fn a_program_that_asks_for_stream_events_stays_shed_until_it_rejoins() {
    isolated(|| {
        let (publisher, subscription) = configured(SHED, depth(1), None);
        assert_eq!(subscription.streams().take_event().expect("the context lives"), None);
        send_each(&publisher, 1..=8);
        assert_eq!(take(&subscription), None);
        send_each(&publisher, 9..=9);
        assert_eq!((take(&subscription), subscription.fates().lost), (None, 0));
        subscription.bounds().rejoin(&publisher.gid()).expect("the publisher exists");
        send_each(&publisher, 10..=10);
        assert_eq!(take_all(&subscription), [[10]]);
    });
}

/// The program asks only when its subscription has gone on by itself.
fn a_late_question_finds_the_first_gap(filter: Option<Arc<dyn SampleFilter>>) {
    let (publisher, subscription) = configured(SHED, depth(1), filter);
    send_each(&publisher, 1..=2);
    assert_eq!(take_all(&subscription), [[1], [2]]);
    for _ in 0..2 {
        for number in 1..=8 {
            send(&publisher, [number]);
            // A filter keeps up, so that the messages wait in its queue.
            subscription.has_data();
        }
        take_all(&subscription);
    }
    let next_event = || subscription.streams().take_event().expect("the context lives");
    assert_eq!(next_event().map(|event| (event.outcome, event.last_sequence)), Some((Outcome::Shed, 2)));
    send_each(&publisher, 9..=9);
    assert_eq!((take(&subscription), next_event()), (None, None));
    assert!(subscription.bounds().lag().expect("the context lives")[0].shed);
    subscription.bounds().rejoin(&publisher.gid()).expect("the publisher exists");
    send_each(&publisher, 10..=10);
    assert_eq!(take_all(&subscription), [[10]]);
}

#[test]
fn a_program_that_asks_late_learns_that_it_was_shed_and_stays_so() {
    isolated(|| a_late_question_finds_the_first_gap(None));
}

#[test]
fn a_program_with_a_filter_that_asks_late_learns_that_it_was_shed() {
    isolated(|| a_late_question_finds_the_first_gap(Some(Arc::new(AcceptsAll))));
}

#[test]
fn a_program_that_asks_late_learns_that_a_shortage_has_shed_it() {
    in_small_memory(|_| {
        let (publisher, subscription) = configured(SHED, depth(1), None);
        film(&publisher, 1..=5);
        take_all(&subscription);
        let event = subscription.streams().take_event().expect("the context lives");
        assert_eq!(event.map(|event| (event.outcome, event.last_sequence)), Some((Outcome::Shed, 0)));
    });
}
