//! The bridge as a member of the domain.

use shoal_rmw::discovery::{HOW_TO_CROSS, limit};
use shoal_rmw::{Context, ContextOptions, Detail, Error, Gid, GuardCondition, Kind, Node, Reach, Result, Scope};
use std::collections::HashSet;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The name of a Zenoh bridge's own node. `ros2 node list` hides names that begin with `_`.
pub const ZENOH_NODE: &str = "_shoal_bridge";

/// The name of a DDS bridge's own node.
pub const DDS_NODE: &str = "_shoal_bridge_dds";

/// Identifies a site: one domain on one computer. All bridges of that domain compute the same number.
pub type Site = u64;

/// Stops a bridge, from any thread.
#[derive(Clone)]
pub struct Stop {
    is_requested: Arc<AtomicBool>,
    wake_up: Arc<GuardCondition>,
}

impl Stop {
    /// Makes the loop of the bridge return.
    pub fn stop(&self) {
        self.is_requested.store(true, Ordering::Relaxed);
        self.wake_up.trigger();
    }

    /// Whether [`stop`](Self::stop) was called.
    pub fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Relaxed)
    }
}

/// The bridge's context and node in the domain, and the handles that wake its loop.
pub struct Member {
    /// The context that owns all proxies.
    pub context: Arc<Context>,
    /// The identity of this domain on this computer.
    pub site: Site,
    /// The bridge's own node, by which tools and other bridges find the bridge.
    pub node: Arc<Node>,
    /// Other threads trigger this guard condition when the loop has work to do.
    pub wake_up: Arc<GuardCondition>,
    /// Stops the loop.
    pub stop: Stop,
    has_met_limited_node: AtomicBool,
}

/// Computes the site from the domain's registry file. The result stays the same while any process is in the domain.
fn site(context: &Context) -> Result<Site> {
    let file = context.registry().file_metadata().ok_or_else(|| Error::Other("the registry has no file".into()))?;
    let boot = shoal_rmw::machine::boot_id().unwrap_or_default();
    let made = file.created().ok().and_then(|made| made.duration_since(std::time::UNIX_EPOCH).ok()).unwrap_or_default();
    Ok(xxhash_rust::xxh3::xxh3_64(format!("{boot} {} {} {}", file.dev(), file.ino(), made.as_nanos()).as_bytes()))
}

impl Member {
    /// Joins the domain, and adds the bridge's own node to the graph. The bridge sees only the nodes that allow its
    /// `reach`.
    pub fn join(domain_id: usize, node_name: &str, reach: Reach) -> Result<Self> {
        let context = Context::new(ContextOptions { scope: Scope::Bridge(reach), ..ContextOptions::new(domain_id) })?;
        let site = site(&context)?;
        // Bridges export no node that is marked as remote, so this node stays on this computer.
        let node = Node::new_remote(&context, node_name, "/", context.id())?;
        let wake_up = GuardCondition::new(&context);
        let stop = Stop { is_requested: Arc::default(), wake_up: wake_up.clone() };
        Ok(Self { site, context, node, wake_up, stop, has_met_limited_node: AtomicBool::new(false) })
    }

    /// The nodes and endpoints of the domain that the bridge sees.
    pub fn entries(&self) -> Result<Vec<Detail>> {
        let entries = with_their_nodes(|| shoal_rmw::graph::entries(&self.context))?;
        if !self.has_met_limited_node.load(Ordering::Relaxed) {
            self.warn_of_limited_node();
        }
        Ok(entries)
    }

    fn warn_of_limited_node(&self) {
        let registry = self.context.registry();
        let mut nodes = registry.graph().entries_of(&[Kind::Node]);
        if let Some(node) = nodes.find(|node| !registry.scope().sees(node.scope))
            && let Scope::Node(reach) = node.scope
        {
            self.has_met_limited_node.store(true, Ordering::Relaxed);
            log::warn!(
                "the bridge does not carry nodes such as {}, which are limited to {}. To carry one, {HOW_TO_CROSS}",
                node.full_name().escape_debug(),
                limit(reach)
            );
        }
    }
}

/// Reads the graph consistently. The registry is read slot by slot, so an endpoint may appear without its node (an
/// orphan). A bridge would treat such a publisher as denied, and drop its messages for good.
fn with_their_nodes(mut read: impl FnMut() -> Result<Vec<Detail>>) -> Result<Vec<Detail>> {
    let entries = read()?;
    let before = orphans(&entries);
    if before.is_empty() {
        return Ok(entries);
    }
    // Omit new orphans. They mean that the graph has changed again, so the bridge will soon read it once more.
    let mut entries = read()?;
    let new = &orphans(&entries) - &before;
    entries.retain(|entry| !new.contains(&entry.gid));
    Ok(entries)
}

/// The endpoints whose nodes are not listed.
fn orphans(entries: &[Detail]) -> HashSet<Gid> {
    let nodes: HashSet<_> = entries.iter().filter(|entry| entry.kind == Kind::Node).map(|node| node.slot).collect();
    entries.iter().filter(|entry| entry.node.is_some_and(|node| !nodes.contains(&node))).map(|it| it.gid).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_fixtures::{context, depth, domain, node, publisher};

    #[test]
    fn a_publisher_is_not_listed_before_its_node() {
        let context = context(domain());
        let nodes = ["first", "second"].map(|name| node(&context, name));
        let _publishers = nodes.each_ref().map(|node| publisher(node, "/t", depth(1)));
        let mut overlooked = ["first", "second"].into_iter();
        let read = || {
            let name = overlooked.next().expect("two readings are enough");
            Ok(shoal_rmw::graph::entries(&context)?.into_iter().filter(|entry| entry.name != name).collect())
        };
        let entries = with_their_nodes(read).expect("the context is open");
        assert_eq!((entries.len(), orphans(&entries).len()), (2, 0));
    }
}
