//! The bridge as a member of the domain.

use crate::format::frame::Site;
use shoal_rmw::{Context, ContextOptions, Detail, Discovery, Error, GuardCondition, Node, Result};
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

/// The name of the bridge's own node. `ros2 node list` hides names that begin with `_`.
const NAME: &str = "_shoal_bridge";

/// The context of the bridge, and what wakes its loop.
pub(crate) struct Member {
    pub(crate) context: Arc<Context>,
    pub(crate) site: Site,
    /// Shows people who it is.
    pub(crate) node: Arc<Node>,
    /// Set when something came from the network.
    pub(crate) called: Arc<GuardCondition>,
}

/// The same for all bridges of a domain, as long as any process is in it: it is made from the domain's registry file.
fn site(context: &Context) -> Result<Site> {
    let path = context.dir().path_of("registry");
    let file = path.metadata().map_err(|reason| Error::Other(format!("{}: {reason}", path.display())))?;
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let made = file.created().ok().and_then(|made| made.duration_since(std::time::UNIX_EPOCH).ok()).unwrap_or_default();
    Ok(xxhash_rust::xxh3::xxh3_64(format!("{boot} {} {} {}", file.dev(), file.ino(), made.as_nanos()).as_bytes()))
}

impl Member {
    pub(crate) fn join(domain_id: usize) -> Result<Self> {
        let options = ContextOptions {
            domain_id,
            enclave: "/".into(),
            discovery: Discovery::SystemDefault,
            security_enforced: false,
        };
        let context = Context::new(options)?;
        // The other side sees its own bridge, and not this one: so this node counts as one of another computer.
        let node = Node::new_remote(&context, NAME, "/", context.id())?;
        let called = GuardCondition::new(&context);
        Ok(Self { site: site(&context)?, context, node, called })
    }

    /// The nodes and endpoints of the domain.
    pub(crate) fn entries(&self) -> Result<Vec<Detail>> {
        shoal_rmw::graph::entries(&self.context)
    }
}
