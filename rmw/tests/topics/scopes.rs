//! Nodes whose discovery is limited, beside bridges that reach further or not.

use crate::common::services::{echo, response};
use crate::common::*;
use shoal_rmw::{Context, ContextOptions, Kind, Node, Reach, Scope, graph};
use std::sync::Arc;

fn join(domain: usize, scope: Scope) -> Arc<Context> {
    Context::new(ContextOptions { scope, ..ContextOptions::new(domain) }).expect("the domain can be joined")
}

/// Whether `to` notices `from` in each way: by history, messages, matches, the graph and a call.
fn notices(to: &Arc<Node>, from: &Arc<Node>, name: &str) -> [bool; 8] {
    let (sender, server) = (publisher(from, name, latched(1)), service(from, name));
    send(&sender, [1]);
    let (reader, caller) = (subscription(to, name, latched(5)), client(to, name));
    let has_history = !take_all(&reader).is_empty();
    send(&sender, [2]);
    caller.send(&Bytes(vec![3])).expect("sending works");
    echo(&server);
    let listed = graph::entries(to.context()).expect("the graph");
    [
        has_history,
        !take_all(&reader).is_empty(),
        sender.matched_subscriptions().expect("a count") > 0,
        reader.matched_publishers().expect("a count") > 0,
        graph::count(to.context(), Kind::Publisher, name).expect("a count") > 0,
        listed.iter().any(|entry| entry.ctx_id == from.context().id()),
        caller.server_available().expect("an answer"),
        response(&caller).is_some(),
    ]
}

#[test]
fn a_node_meets_only_the_bridges_that_reach_no_further_than_it_allows() {
    use Reach::{Localhost, NamedPeers, Network};
    for (allowed, reach, do_meet) in [
        (Localhost, Localhost, true),
        (Localhost, NamedPeers, false),
        (Localhost, Network, false),
        (NamedPeers, NamedPeers, true),
        (NamedPeers, Network, false),
        (Network, Localhost, true),
        (Network, Network, true),
    ] {
        let domain = domain();
        let (local, bridge) = (node(&join(domain, Scope::Node(allowed)), "local"), join(domain, Scope::Bridge(reach)));
        let proxies = [Node::new_remote(&bridge, "remote", "/", 5), Node::new_forwarded(&bridge, "forwarded", "/")];
        for (index, proxy) in proxies.map(|proxy| proxy.expect("a node")).iter().enumerate() {
            assert_eq!(notices(&local, proxy, &format!("/in{index}")), [do_meet; 8], "{allowed:?} {reach:?}");
            assert_eq!(notices(proxy, &local, &format!("/out{index}")), [do_meet; 8], "{allowed:?} {reach:?}");
        }
    }
}

#[test]
fn the_nodes_of_one_computer_meet_whatever_their_limits() {
    let domain = domain();
    let [limited, open] = [Reach::Localhost, Reach::Network].map(|reach| node(&join(domain, Scope::Node(reach)), "n"));
    assert_eq!([notices(&limited, &open, "/in"), notices(&open, &limited, "/out")], [[true; 8]; 2]);
}
