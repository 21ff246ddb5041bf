//! The *ledger*: a file in the domain's folder that records the progress of the feeds to one site, for the next bridge.
//!
//! The next bridge needs the ledger only if the receiving bridge has restarted too, and so cannot report what has
//! arrived. The ledger may be a second out of date, because subscriptions skip messages that they already have. The
//! file is replaced atomically, and is removed with the domain.

use crate::format::frame::{Id, Position, Site};
use shoal_bridge_core::files;
use shoal_rmw::{Context, Gid};
use std::collections::HashMap;
use std::time::Duration;

/// An older ledger is ignored, because publishers do not keep their undelivered messages for longer.
pub(super) const OLDEST: Duration = Duration::from_secs(60);

/// The progress of one topic.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Page {
    /// The subscriptions of the site.
    pub(super) readers: Vec<Id>,
    /// How far each local publisher's feed has arrived, keyed by the publisher's GID.
    pub(super) arrived: HashMap<Gid, Position>,
}

/// The progress of all topics, by Zenoh key.
pub(super) type Ledger = HashMap<String, Page>;

fn name(site: Site) -> String {
    format!("ledger.{site:x}")
}

/// Reads the ledger that an earlier bridge has written, and logs the interruption.
pub(super) fn read(context: &Context, site: Site) -> Option<Ledger> {
    let (bytes, age) = files::read(context, &name(site))?;
    log::warn!(
        "this bridge continues the topics that another one has sent until about {} s ago. If a publisher has ended \
         meanwhile, its unsent messages are lost, and are not counted",
        age.as_secs() + 1
    );
    postcard::from_bytes(&bytes).ok().filter(|_| age < OLDEST)
}

/// Writes the ledger. Removes the file instead if the ledger is empty, or if there is no space for it.
pub(super) fn write(context: &Context, site: Site, ledger: &Ledger) {
    let _ =
        if ledger.is_empty() { context.dir().unlink(&name(site)) } else { files::save(context, &name(site), ledger) };
}
