//! How far the feeds to a site have come, in a file of the domain that outlives the bridge.
//!
//! A successor needs it only if the receiving bridge has ended, too. It may be a second behind: subscriptions pass over
//! messages that they have. The file is replaced in one step. If no successor comes, it goes with the domain.

use crate::format::attachment::Gid;
use crate::format::frame::{Id, Position, Site};
use shoal_rmw::Context;
use std::collections::HashMap;
use std::io::Read;
use std::time::Duration;

/// Publishers do not keep their backlog for longer.
pub(super) const OLDEST: Duration = Duration::from_secs(60);

/// Longer files are not read.
const MOST: u64 = 16 << 20;

/// One topic.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Page {
    /// The subscriptions of the site.
    pub(super) readers: Vec<Id>,
    /// What has arrived, by the GID of its publisher in the domain.
    pub(super) arrived: HashMap<Gid, Position>,
}

/// By the keys of the topics.
pub(super) type Ledger = HashMap<String, Page>;

fn name(site: Site) -> String {
    format!("ledger.{site:x}")
}

/// What an earlier bridge has left.
pub(super) fn read(context: &Context, site: Site) -> Option<Ledger> {
    let (file, mut bytes) = (context.dir().open_to_read(&name(site)).ok()?, Vec::new());
    let age = file.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
    file.take(MOST).read_to_end(&mut bytes).ok().filter(|_| age < OLDEST)?;
    postcard::from_bytes(&bytes).ok()
}

/// Removes the file of an empty ledger, or of one for which there is no room.
pub(super) fn write(context: &Context, site: Site, ledger: &Ledger) {
    let bytes = postcard::to_extend(ledger, Vec::new()).ok().filter(|_| !ledger.is_empty());
    if bytes.is_none_or(|bytes| context.dir().replace(&name(site), &bytes).is_err()) {
        let _ = context.dir().unlink(&name(site));
    }
}
