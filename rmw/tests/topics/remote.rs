//! Nodes of other computers: a process stands for them, and passes on what they send.

use crate::common::clock::in_simulated_time;
use crate::common::*;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::tools::{Relayed, remote_identity};
use shoal_rmw::{
    CDR_LITTLE_ENDIAN, Context, Encapsulation, Incoming, JournalOptions, LagBounds, Node, Outgoing, Publisher, Qos,
    Result, Subscription, SubscriptionOptions, WhenBehind, graph,
};
use std::sync::Arc;
use std::time::Duration;

/// A message that another computer has sent, and its age.
struct Passed(Relayed, Duration);

impl Outgoing for Passed {
    fn size(&self) -> Result<usize> {
        Ok(1)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out[0] = self.0.sequence as u8;
        Ok(1)
    }

    fn relayed(&self) -> Option<Relayed> {
        Some(self.0)
    }

    fn age(&self) -> Duration {
        self.1
    }
}

fn pass(publisher: &Publisher, origin: u32, sequence: u32, is_history: bool) {
    let relayed = Relayed { origin, sequence, is_history, is_early: false, source_timestamp: 77 };
    publisher.publish(&Passed(relayed, Duration::ZERO)).expect("publishing works");
}

#[derive(Debug)]
struct All;

impl SampleFilter for All {
    fn accepts(&self, _: Incoming) -> bool {
        true
    }
}

fn remote(context: &Arc<Context>) -> Arc<Node> {
    Node::new_remote(context, "far", "/", 5).expect("a node can be created")
}

fn numbers(subscription: &Subscription) -> Vec<u8> {
    take_all(subscription).concat()
}

#[test]
fn a_message_that_two_bridges_publish_takes_one_place_in_the_queue() {
    let domain = domain();
    let reader = subscription(&node(&context(domain), "r"), "/t", depth(10));
    let bridges = [(); 2].map(|()| publisher(&remote(&context(domain)), "/t", depth(10)));
    for number in 1..=10 {
        for bridge in &bridges {
            pass(bridge, 9, number, false);
        }
    }
    assert_eq!(numbers(&reader), Vec::from_iter(1..=10));
}

#[test]
fn a_subscription_that_rejoins_a_publisher_on_dds_logs_that_its_history_may_be_short() {
    shoal_test_support::isolated(|| {
        logged::listen();
        let domain = domain();
        let reader = subscription(&node(&context(domain), "r"), "/log", latched(5));
        // The proxy of a DDS writer has no depth.
        let proxy = publisher(&remote(&context(domain)), "/log", latched(0));
        pass(&proxy, 9, 1, false);
        assert_eq!(numbers(&reader), [1]);
        reader.bounds().rejoin(&proxy.gid()).expect("it matches");
        let is_logged = || logged::said().iter().any(|line| line.contains("/log has rejoined a publisher on DDS"));
        shoal_test_support::until("the warning", is_logged);
    });
}

#[test]
fn a_latched_message_that_is_passed_on_twice_comes_once() {
    let domain = domain();
    let reader = subscription(&node(&context(domain), "r"), "/map", latched(5));
    let first = context(domain);
    let publisher_1 = publisher(&remote(&first), "/map", latched(5));
    for number in 1..=3 {
        pass(&publisher_1, 9, number, true);
    }
    let (_, info) = take(&reader).expect("the first");
    assert_eq!(info.source_timestamp, 77, "the time of the original publisher");
    assert_eq!(numbers(&reader), [2, 3]);
    drop((publisher_1, first));

    let second = context(domain);
    let publisher_2 = publisher(&remote(&second), "/map", latched(5));
    for number in 2..=3 {
        pass(&publisher_2, 9, number, true);
    }
    assert!(!reader.has_data(), "it has these");
    pass(&publisher_2, 9, 4, false);
    pass(&publisher_2, 8, 1, false);
    assert_eq!(numbers(&reader), [4, 1], "a new one, and one of another publisher");
    let late = subscription(&node(&context(domain), "r"), "/map", latched(5));
    assert_eq!(numbers(&late), [2, 3, 4, 1]);
}

#[test]
fn a_filter_sees_a_message_once_that_is_passed_on_twice() {
    let domain = domain();
    let options = SubscriptionOptions { filter: Some(Arc::new(All)), ..SubscriptionOptions::default() };
    let reader = Subscription::new(&node(&context(domain), "r"), "/map", bytes_type(), latched(9), options);
    let reader = reader.expect("a subscription");
    let contexts = [context(domain), context(domain)];
    let publishers = contexts.each_ref().map(|context| publisher(&remote(context), "/map", latched(5)));
    for number in 1..=3 {
        pass(&publishers[0], 9, number, false);
    }
    assert!(reader.has_data(), "it has looked at them");
    for number in 2..=4 {
        pass(&publishers[1], 9, number, true);
    }
    assert_eq!(numbers(&reader), [1, 2, 3, 4]);
}

#[test]
fn a_repeated_history_counts_towards_no_bound() {
    let by_count = LagBounds { messages: Some(3), ..LagBounds::default() };
    let by_size = LagBounds { bytes: Some(3), ..LagBounds::default() };
    for bounds in [by_count, by_size] {
        for when_behind in [WhenBehind::KeepLast, WhenBehind::Shed] {
            for has_filter in [false, true] {
                let domain = domain();
                let reader = subscription(&node(&context(domain), "r"), "/log", depth(20));
                reader.bounds().set(LagBounds { when_behind, ..bounds }).expect("a bound");
                if has_filter {
                    reader.set_filter(Some(Arc::new(All))).expect("a filter");
                }
                let proxy = publisher(&remote(&context(domain)), "/log", latched(0));
                proxy.as_proxy().keep_copies(10);
                for number in 9..=10 {
                    pass(&proxy, 9, number, false);
                }
                for number in 1..=10 {
                    pass(&proxy, 9, number, true);
                }
                pass(&proxy, 9, 11, false);
                assert_eq!(numbers(&reader), [9, 10, 11], "{bounds:?}, {when_behind:?}, with a filter: {has_filter}");
            }
        }
    }
}

#[test]
fn a_publisher_of_this_computer_may_pass_messages_on() {
    let context = context(domain());
    let node = node(&context, "n");
    let reader = subscription(&node, "/map", depth(5));
    pass(&publisher(&node, "/map", depth(5)), 9, 7, false);
    assert_eq!(numbers(&reader), [7]);
}

#[test]
fn a_publisher_of_another_computer_has_no_journal_here() {
    let context = context(domain());
    let publisher = publisher(&remote(&context), "/map", latched(5));
    let options = JournalOptions { folder: std::env::temp_dir().join("unused"), ..JournalOptions::default() };
    let refused = publisher.stream().make_journal(&options).expect_err("it is refused").to_string();
    assert!(refused.contains("another computer"), "{refused}");
}

#[test]
fn history_from_another_computer_comes_only_to_those_who_ask_for_it() {
    let domain = domain();
    let readers = context(domain);
    let live = subscription(&node(&readers, "r"), "/map", depth(5));
    let far = context(domain);
    let publisher = publisher(&remote(&far), "/map", latched(5));
    pass(&publisher, 9, 1, true);
    assert!(!live.has_data());
    pass(&publisher, 9, 2, false);
    assert_eq!(numbers(&live), [2]);
}

#[test]
fn endpoints_of_other_computers_do_not_meet_here() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let near = subscription(&node(&a, "near"), "/t", depth(5));
    let far = [&a, &b].map(|context| subscription(&remote(context), "/t", depth(5)));
    send(&publisher(&remote(&a), "/t", depth(5)), [1]);
    assert_eq!((numbers(&near), far.each_ref().map(|reader| numbers(reader))), (vec![1], [vec![], vec![]]));
    send(&publisher(&node(&a, "p"), "/t", depth(5)), [2]);
    assert_eq!((numbers(&near), far.each_ref().map(|reader| numbers(reader))), (vec![2], [vec![2], vec![2]]));

    let entries = graph::entries(&a).expect("the graph");
    let identities: Vec<_> = entries.iter().filter(|entry| entry.name == "far").map(remote_identity).collect();
    assert_eq!(identities, [Some(5); 2]);
    assert!(entries.iter().filter(|entry| entry.name == "near").all(|entry| remote_identity(entry).is_none()));
}

#[test]
fn a_message_that_arrives_expired_does_not_hide_the_history_before_it() {
    in_simulated_time(|| {
        const LIFESPAN: Duration = Duration::from_secs(20);
        let context = context(domain());
        let qos = Qos { lifespan: LIFESPAN.as_nanos() as i64, ..latched(7) };
        let writer = publisher(&remote(&context), "/map", qos);
        let reader = subscription(&node(&context, "r"), "/map", latched(7));
        for sequence in 1..=10 {
            let relayed = Relayed { origin: 9, sequence, is_history: false, is_early: false, source_timestamp: 77 };
            let age = if sequence == 6 { LIFESPAN } else { Duration::ZERO };
            writer.publish(&Passed(relayed, age)).expect("publishing works");
        }
        assert_eq!(numbers(&reader), [4, 5, 7, 8, 9, 10]);
    });
}
