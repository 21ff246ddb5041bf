//! Only what is wanted crosses: by readers, filters, rules and limits.

use crate::common::*;
use crate::pair::{Computer, pair, until_matched, until_taken};
use crate::program::Process;
use crate::running::until;
use shoal_rmw::filter::{Element, Member, Portable, SampleFilter};
use shoal_rmw::{EventKind, Incoming, Kind, Node, Outcome, Qos, Reliability, Subscription, SubscriptionOptions, graph};
use shoal_test_support::patience;
use std::sync::Arc;

const LONG: usize = 1 << 20;

#[test]
fn one_copy_crosses_however_many_read_and_none_without_a_reader() {
    let pair = pair(&[], &[]);
    let [read, unread] = ["/read", "/unread"].map(|name| publisher(&pair.robot.node, name, latched(1)));
    let readers = [(); 3].map(|()| subscription(&pair.laptop.node, "/read", depth(10)));
    until_matched(&read, 3);
    send(&unread, vec![1; LONG]);
    send(&read, vec![2; LONG]);
    assert!(readers.iter().all(|reader| until_taken(reader, 1) == [vec![2; LONG]]));
    pair.robot.until_counted("/read", 1);
    assert_eq!(pair.cable.bytes() / LONG, 1);
}

/// Lets messages pass that begin with this byte.
#[derive(Debug)]
struct First(u8);

impl SampleFilter for First {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample)[0] == self.0
    }

    fn portable(&self) -> Option<Portable> {
        let types = vec![vec![Member { name: "first".into(), element: Element::Unsigned(1), count: 1 }]];
        Some(Portable { expression: "first = %0".into(), parameters: vec![self.0.to_string()], types })
    }
}

fn filtered(node: &Arc<Node>, topic: &str, qos: Qos, first: u8) -> Arc<Subscription> {
    let options = SubscriptionOptions { filter: Some(Arc::new(First(first))), ..SubscriptionOptions::default() };
    Subscription::new(node, topic, bytes_type(), qos, options).expect("a subscription")
}

#[test]
fn filters_of_far_readers_are_applied_before_the_link() {
    let pair = pair(&[], &[]);
    let readers = [3, 5].map(|first| filtered(&pair.laptop.node, "/t", depth(10), first));
    let publisher = publisher(&pair.robot.node, "/t", depth(10));
    until_matched(&publisher, 2);
    for first in 0..10 {
        send(&publisher, vec![first; LONG]);
    }
    assert_eq!(readers.each_ref().map(|reader| until_taken(reader, 1)[0][0]), [3, 5]);
    until("the flush", || {
        assert!(readers.iter().all(|reader| !reader.has_data()));
        publisher.stream().lag().expect("the graph").iter().all(|lag| lag.messages == Some(0)).then_some(())
    });
    assert_eq!((pair.cable.bytes() / LONG, pair.robot.until_counted("/t", 2).dropped), (2, 0));

    readers[0].set_filter(None).expect("it takes messages");
    until("a message that passed no filter", || {
        send(&publisher, [9]);
        take(&readers[0])
    });
}

#[test]
fn rejected_messages_replace_no_accepted_one_and_are_not_lost() {
    let pair = pair(&[], &[]);
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(1) };
    for (topic, qos) in [("/reliable", depth(1)), ("/best_effort", best_effort), ("/latched", latched(1))] {
        let readers = [3, 5].map(|first| filtered(&pair.laptop.node, topic, qos, first));
        let publisher = publisher(&pair.robot.node, topic, qos);
        until_matched(&publisher, 2);
        // The sending bridge knows the filters when messages have crossed.
        for (reader, first) in readers.iter().zip([3, 5]) {
            send(&publisher, [first]);
            assert_eq!(until_taken(reader, 1), [[first]]);
        }
        pair.robot.while_stopped(|| {
            for first in 0..200 {
                send(&publisher, [first]);
            }
        });
        assert_eq!(readers.each_ref().map(|reader| until_taken(reader, 1)), [[[3]], [[5]]], "{topic}");
        send(&publisher, [3]);
        assert_eq!(until_taken(&readers[0], 1), [[3]]);
        assert_eq!(readers[0].event(EventKind::MessageLost).happened(), 0, "{topic}");
    }
}

#[test]
fn a_limit_is_for_one_computer() {
    let pair = pair(&["--topic", "/t,rate=0.001,to=laptop"], &[]);
    let cloud = Computer::new("cloud", ["--connect", &pair.cable.endpoint], &[]);
    let (publisher, limited) = pair.topic("/t", depth(100));
    let unlimited = subscription(&cloud.node, "/t", depth(100));
    until_matched(&publisher, 2);
    send(&publisher, [0]);
    assert_eq!(until_taken(&limited, 1), [[0]]);
    for number in 1..20 {
        send(&publisher, [number]);
    }
    assert_eq!(until_taken(&unlimited, 20).concat(), (0..20).collect::<Vec<_>>());
    assert_eq!((pair.robot.until_counted("/t", 21).messages, limited.has_data()), (21, false));
}

#[test]
fn behind_a_limit_the_newest_message_crosses_or_with_block_all() {
    let pair = pair(&["--topic", "/*,bytes=100,priority=low", "--topic", "/all,congestion=block"], &[]);
    let [newest, all] = ["/newest", "/all"].map(|name| pair.topic(name, depth(100)));
    pair.cable.pull();
    for number in 0..10 {
        send(&newest.0, [number]);
        send(&all.0, [number]);
    }
    pair.cable.plug_in();
    assert_eq!(until_taken(&all.1, 10).concat(), (0..10).collect::<Vec<_>>());
    assert_eq!(until_taken(&newest.1, 1), [[9]]);
    assert_eq!(pair.robot.until_counted("/newest", 10).dropped, 9);
}

#[test]
fn rules_hold_both_ways_and_say_what_they_refuse() {
    let mut pair = pair(&["--allow", "/open/**", "--deny", "/open/s*"], &["--deny", "node:/stranger"]);
    let _out = publisher(&node(pair.robot.node.context(), "hidden"), "/open/secret", depth(1));
    let _in = publisher(&pair.laptop.node, "/cmd_vel", depth(1));
    let (allowed, subscription) = pair.topic("/open/t", depth(10));
    let stranger = publisher(&node(pair.robot.node.context(), "stranger"), "/open/t", depth(10));
    send(&stranger, [1]);
    assert_eq!(stranger.stream().flush(Some(patience())).expect("the context lives").0, Outcome::Ready);
    send(&allowed, [2]);
    assert_eq!(until_taken(&subscription, 1), [[2]]);

    let refused = until("two refusals", || Some(pair.robot.status().refused).filter(|refused| refused.len() == 2));
    let said =
        ["topic:/cmd_vel does not cross: no --allow names it", "topic:/open/secret does not cross: --deny /open/s*"];
    assert_eq!(refused.iter().map(ToString::to_string).collect::<Vec<_>>(), said);
    assert_eq!(pair.robot.bridge.as_ref().expect("it runs").until_said(said[1]), 1);
    assert_eq!(graph::count(pair.robot.node.context(), Kind::Publisher, "/cmd_vel").expect("the graph"), 0);
    let nodes = graph::node_names(pair.laptop.node.context()).expect("the graph");
    assert!(nodes.iter().all(|node| !["hidden", "stranger"].contains(&node.name.as_str())), "{nodes:?}");

    pair.laptop.bridge = None;
    pair.laptop.bridge = Some(Process::start(pair.laptop.domain, &["--connect", &pair.cable.endpoint]));
    let (first, _) = until("a message without the rule", || {
        send(&stranger, [3]);
        take(&subscription)
    });
    assert_eq!(first, [3]);
}

#[test]
fn a_namespace_stands_before_what_goes_out() {
    let pair = pair(&["--namespace", "/r1", "--no-namespace", "/clock"], &[]);
    let clock = publisher(&pair.laptop.node, "/clock", latched(1));
    send(&clock, [3]);
    assert_eq!(until_taken(&subscription(&pair.robot.node, "/clock", latched(1)), 1), [[3]]);
    let (up, down) =
        (publisher(&pair.robot.node, "/up", latched(1)), publisher(&pair.laptop.node, "/r1/down", latched(1)));
    send(&up, [1]);
    send(&down, [2]);
    assert_eq!(until_taken(&subscription(&pair.laptop.node, "/r1/up", latched(1)), 1), [[1]]);
    assert_eq!(until_taken(&subscription(&pair.robot.node, "/down", latched(1)), 1), [[2]]);
}

#[test]
fn denied_parameters_stay_hidden_if_their_node_leaves_before_the_bridge_sees_it() {
    let pair = pair(&["--deny", "/arm/get_parameters"], &[]);
    let topics = ["/parameter_events", "/other"];
    let [(allowed, events), (_publisher, other)] = topics.map(|name| pair.topic(name, depth(10)));
    pair.robot.while_stopped(|| {
        let arm = node(pair.robot.node.context(), "arm");
        for name in &topics {
            send(&publisher(&arm, name, depth(10)), [1]);
        }
    });
    assert_eq!(until_taken(&other, 1), [[1]]);
    send(&allowed, [2]);
    assert_eq!(until_taken(&events, 1), [[2]]);
    pair.robot.bridge.as_ref().expect("it runs").until_said("a rule may deny its unknown node");
}
