//! Nodes that are limited to localhost, in a domain with a bridge. On DDS, their messages would stay on this computer.
//! Here the bridge passes them on, and existing setups rely on that. Since it may surprise, the node, the bridge and
//! `shoal doctor` warn of it.

use shoal_registry::{Detail, FLAG_REMOTE, Kind, Registry, TopicHash};
use shoal_shm::segment::DomainDir;

use crate::domain::notes::read_note;

/// The name of a Zenoh bridge's own node. `ros2 node list` hides names that begin with `_`.
pub const ZENOH_NODE: &str = "_shoal_bridge";

/// The name of a DDS bridge's own node.
pub const DDS_NODE: &str = "_shoal_bridge_dds";

/// The name of the empty note that a bridge writes if it reaches only this computer.
pub const LOCAL_BRIDGE: &str = "localhost";

/// The registration flag of a node that is limited to localhost. It has this meaning only without [`FLAG_REMOTE`].
pub(crate) const FLAG_LOCALHOST: u64 = 32;

/// Advice for the user of such a node.
pub const HOW_TO_ISOLATE: &str =
    "to keep the messages on this computer, use another ROS_DOMAIN_ID, or start the bridge with --deny node:NAME";

/// Whether a node was started with `ROS_LOCALHOST_ONLY=1` or the discovery range LOCALHOST.
pub fn is_limited(node: &Detail) -> bool {
    node.flags & (FLAG_LOCALHOST | FLAG_REMOTE) == FLAG_LOCALHOST
}

/// Whether the bridge with this context may reach other computers.
pub fn reaches_other_computers(dir: &DomainDir, bridge: u64) -> bool {
    read_note(dir, bridge, LOCAL_BRIDGE).is_none()
}

/// The text of the warning about `nodes`.
pub fn warning(nodes: &str) -> String {
    format!(
        "a bridge passes the messages of {nodes} on to other computers, in spite of ROS_LOCALHOST_ONLY or \
         ROS_AUTOMATIC_DISCOVERY_RANGE=LOCALHOST, unless its rules deny that"
    )
}

/// Logs the warning for a new limited node, if a bridge runs. A bridge that starts later logs it itself.
pub(crate) fn warn_of_bridge(registry: &Registry, node: &str) {
    let mut has_bridge = false;
    for name in [ZENOH_NODE, DDS_NODE] {
        registry.graph().for_each_matching(Kind::Node, TopicHash::of(name), 0, &mut |found| {
            let (index, id) = (found.hot.owner().0, found.hot.ctx_id());
            let is_bridge = found.hot.qos().is_remote() && registry.context_alive(index, id);
            has_bridge |= is_bridge && reaches_other_computers(registry.dir(), id);
        });
    }
    if has_bridge {
        log::warn!("{}: {HOW_TO_ISOLATE}", warning(node));
    }
}
