//! What the unit tests share. They use a real domain, but no DDS.

use crate::checkpoint::Checkpoint;
use crate::payload::Payload;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use shoal_rmw::{Kind, Node, Qos};
use shoal_test_fixtures::{bytes_type, context, domain, node};
use std::sync::Arc;
use std::time::Duration;

pub(crate) fn at(millis: u64) -> Time {
    Time::default() + Duration::from_millis(millis)
}

/// A local node, and a node of the bridge in another context.
pub(crate) fn nodes() -> (Arc<Node>, Arc<Node>) {
    let domain = domain();
    (node(&context(domain), "local"), Node::new_remote(&context(domain), "remote", "/", 5).expect("a node"))
}

pub(crate) fn checkpoint(node: &Node) -> Checkpoint {
    Checkpoint::new(node.context().dir().create_new("test-ledger").expect("a file"))
}

/// An endpoint with the name `/t`.
pub(crate) fn endpoint(kind: Kind, qos: Qos) -> Endpoint {
    let type_info = bytes_type();
    Endpoint { kind, name: "/t".into(), type_name: type_info.name, type_hash: type_info.hash, qos }
}

/// A message whose body is one byte.
pub(crate) fn payload(body: u8) -> Payload {
    Payload(vec![0, 1, 0, 0, body])
}
