//! The *ledger*: a file in the domain's folder that records the progress of the feeds to one site, for the next bridge.
//!
//! The next bridge needs the ledger only if the receiving bridge has restarted too, and so cannot report what has
//! arrived. The ledger may be a second out of date, because subscriptions skip messages that they already have. The
//! file is replaced atomically, and is removed with the domain.

use crate::format::frame::{Id, Position, Site};
use shoal_rmw::{Context, Gid};
use std::collections::HashMap;
use std::io::Read;
use std::time::Duration;

/// An older ledger is ignored, because publishers do not keep their undelivered messages for longer.
pub(super) const OLDEST: Duration = Duration::from_secs(60);

/// Longer files are not read.
const MAX_FILE_BYTES: u64 = 16 << 20;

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
    let (file, mut bytes) = (context.dir().open_to_read(&name(site)).ok()?, Vec::new());
    let age = file.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
    log::warn!(
        "this bridge continues the topics that another one has sent until about {} s ago. If a publisher has ended \
         meanwhile, its unsent messages are lost, and are not counted",
        age.as_secs() + 1
    );
    file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok().filter(|_| age < OLDEST)?;
    postcard::from_bytes(&bytes).ok()
}

/// Writes the ledger. Removes the file instead if the ledger is empty, or if there is no space for it.
pub(super) fn write(context: &Context, site: Site, ledger: &Ledger) {
    let bytes = postcard::to_extend(ledger, Vec::new()).ok().filter(|_| !ledger.is_empty());
    if bytes.is_none_or(|bytes| context.dir().replace(&name(site), &bytes).is_err()) {
        let _ = context.dir().unlink(&name(site));
    }
}
