//! The bridge as a member of the domain.

use shoal_rmw::tools::neighbours::localhost;
use shoal_rmw::{Context, ContextOptions, Detail, Discovery, Error, Gid, GuardCondition, Kind, Node, Result};
use std::collections::HashSet;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

pub use localhost::{DDS_NODE, ZENOH_NODE};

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
    let path = context.dir().path_of("registry");
    let file = path.metadata().map_err(|reason| Error::Other(format!("{}: {reason}", path.display())))?;
    let boot = shoal_rmw::machine::boot_id().unwrap_or_default();
    let made = file.created().ok().and_then(|made| made.duration_since(std::time::UNIX_EPOCH).ok()).unwrap_or_default();
    Ok(xxhash_rust::xxh3::xxh3_64(format!("{boot} {} {} {}", file.dev(), file.ino(), made.as_nanos()).as_bytes()))
}

impl Member {
    /// Joins the domain, and adds the bridge's own node to the graph.
    pub fn join(domain_id: usize, node_name: &str) -> Result<Self> {
        let options = ContextOptions {
            domain_id,
            enclave: "/".into(),
            discovery: Discovery::SystemDefault,
            security_enforced: false,
        };
        let context = Context::new(options)?;
        let site = site(&context)?;
        // Bridges export no node that is marked as remote, so this node stays on this computer.
        let node = Node::new_remote(&context, node_name, "/", context.id())?;
        let wake_up = GuardCondition::new(&context);
        let stop = Stop { is_requested: Arc::default(), wake_up: wake_up.clone() };
        Ok(Self { site, context, node, wake_up, stop, has_met_limited_node: AtomicBool::new(false) })
    }

    /// The nodes and endpoints of the domain.
    pub fn entries(&self) -> Result<Vec<Detail>> {
        let entries = with_their_nodes(|| shoal_rmw::graph::entries(&self.context))?;
        if let Some(node) = entries.iter().find(|entry| localhost::is_limited(entry)) {
            let is_first = !self.has_met_limited_node.swap(true, Ordering::Relaxed);
            if is_first && localhost::reaches_other_computers(self.context.dir(), self.context.id()) {
                let nodes = format!("nodes such as {}", node.full_name().escape_debug());
                log::warn!("{}: {}", localhost::warning(&nodes), localhost::HOW_TO_ISOLATE);
            }
        }
        Ok(entries)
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
