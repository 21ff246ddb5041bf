//! The bridge as a member of the domain.

use shoal_rmw::{Context, ContextOptions, Detail, Discovery, Error, GuardCondition, Node, Result};
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

/// The name of a Zenoh bridge's own node. `ros2 node list` hides names that begin with `_`.
pub const ZENOH_NODE: &str = "_shoal_bridge";

/// Identifies a *site*: one domain on one computer. All bridges of that domain compute the same number.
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
    /// The context that owns all stand-ins.
    pub context: Arc<Context>,
    /// The identity of this domain on this computer.
    pub site: Site,
    /// The bridge's own node, by which tools and other bridges find the bridge.
    pub node: Arc<Node>,
    /// Other threads trigger this guard condition when the loop has work to do.
    pub wake_up: Arc<GuardCondition>,
    /// Stops the loop.
    pub stop: Stop,
}

/// Computes the site from the domain's registry file. The result stays the same while any process is in the domain.
fn site(context: &Context) -> Result<Site> {
    let path = context.dir().path_of("registry");
    let file = path.metadata().map_err(|reason| Error::Other(format!("{}: {reason}", path.display())))?;
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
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
        Ok(Self { site, context, node, wake_up, stop })
    }

    /// The nodes and endpoints of the domain.
    pub fn entries(&self) -> Result<Vec<Detail>> {
        shoal_rmw::graph::entries(&self.context)
    }
}
