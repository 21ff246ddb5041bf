//! Graph queries follow each change at once, although a context caches them.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use shoal_rmw::{Context, Kind, Node, graph};
use shoal_test_support::{Rng, listen, say, sized, until};

use crate::common::*;

const NODE_NAMES: [&str; 3] = ["a", "b", "c"];
const KINDS: [Kind; 4] = [Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];

/// A node with the endpoints that the test has given it.
struct Member {
    name: &'static str,
    endpoints: Vec<(Kind, String, Arc<dyn Any>)>,
    node: Arc<Node>,
}

impl Member {
    fn add(&mut self, kind: Kind, name: String) {
        let endpoint: Arc<dyn Any> = match kind {
            Kind::Publisher => publisher(&self.node, &name, depth(1)),
            Kind::Subscription => subscription(&self.node, &name, depth(1)),
            Kind::Service => service(&self.node, &name),
            _ => client(&self.node, &name),
        };
        self.endpoints.push((kind, name, endpoint));
    }
}

fn names(list: &graph::NamesAndTypes) -> Vec<&str> {
    list.iter().map(|(name, _)| name.as_str()).collect()
}

fn expected<'a>(members: impl Iterator<Item = &'a Member>, kinds: &[Kind]) -> Vec<&'a str> {
    let endpoints = members.flat_map(|member| &member.endpoints).filter(|(kind, ..)| kinds.contains(kind));
    endpoints.map(|(_, name, _)| name.as_str()).collect::<BTreeSet<_>>().into_iter().collect()
}

fn check(asker: &Context, members: &[Member]) {
    let (topics, services) = (graph::topic_names_and_types(asker), graph::service_names_and_types(asker));
    assert_eq!(names(&topics.expect("it lives")), expected(members.iter(), &KINDS[..2]));
    assert_eq!(names(&services.expect("it lives")), expected(members.iter(), &KINDS[2..]));
    let mut nodes: Vec<_> = members.iter().map(|member| member.name).collect();
    nodes.sort_unstable();
    assert!(graph::node_names(asker).expect("it lives").iter().map(|node| &node.name).eq(nodes));
    for name in NODE_NAMES {
        let named = || members.iter().filter(|member| member.name == name);
        for kind in KINDS {
            let found = graph::by_node(asker, name, "/", kind).ok();
            assert_eq!(found.as_ref().map(names), named().next().map(|_| expected(named(), &[kind])), "{name}");
        }
    }
}

#[test]
fn queries_follow_random_changes_of_nodes_that_share_their_names() {
    let domain = domain();
    let contexts = [context(domain), context(domain)];
    let mut members: Vec<Member> = Vec::new();
    let mut random = Rng::with_seed(1);
    for _ in 0..sized(500, 5000) {
        let chosen = random.usize(..members.len().max(1));
        match (random.usize(..10), members.get_mut(chosen)) {
            (0, Some(_)) => drop(members.remove(chosen)),
            (1..=3, Some(member)) => drop(member.endpoints.pop()),
            (4..=8, Some(member)) => member.add(KINDS[random.usize(..4)], format!("/e{}", random.usize(..8))),
            _ => {
                let name = NODE_NAMES[random.usize(..3)];
                members.push(Member { name, endpoints: Vec::new(), node: node(&contexts[random.usize(..2)], name) });
            }
        }
        check(&contexts[0], &members);
    }
}

#[test]
#[ignore = "role"]
fn talker() {
    let _publisher = publisher(&node(&context(parent_domain()), "a"), "/t", depth(1));
    say("joined");
    listen();
}

#[test]
fn a_killed_node_leaves_all_queries_together() {
    let domain = domain();
    let asker = context(domain);
    let mut talker = start_child("graph_queries::talker", domain);
    talker.hears("joined");
    assert_eq!(names(&graph::by_node(&asker, "a", "/", Kind::Publisher).expect("the node")), ["/t"]);
    assert_eq!(names(&graph::topic_names_and_types(&asker).expect("it lives")), ["/t"]);
    talker.kill();
    until("the publisher to be gone", || graph::count(&asker, Kind::Publisher, "/t").expect("it lives") == 0);
    check(&asker, &[]);
}
