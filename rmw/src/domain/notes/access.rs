//! Notes: small files next to the segments of a context, in which the context publishes data that does not fit into the
//! registry.
//!
//! A note is replaced atomically, so a reader finds either the old or the new note. Notes are removed with the
//! segments, even if the process dies while it writes one.

use std::collections::HashMap;
use std::io;

use shoal_registry::{gid, Gid, Kind, SlotId};
use shoal_shm::segment::DomainDir;

use crate::domain::context::Context;
use crate::domain::notes::file::{file, read_note};
use crate::values::options::demand::Demand;

/// The name of the note with a subscription's [`Demand`]. The number of the endpoint is appended.
const DEMAND: &str = "wish";

impl Context {
    /// The directory of the domain.
    pub fn dir(&self) -> &DomainDir {
        self.registry().dir()
    }

    /// Writes or replaces a note. `name` must consist of letters.
    ///
    /// # Errors
    /// An I/O error, usually because shared memory is full.
    pub fn write_note(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.dir().replace(&file(self.id(), name), bytes)
    }

    /// Which samples each subscription of the domain wants (its *demand*), by GID. The graph's change counter moves
    /// whenever a demand changes.
    pub fn demands(&self) -> HashMap<Gid, Demand> {
        let read = |file: String| {
            let (context, name) = file.split_once('.')?;
            let (endpoint, context) =
                (name.strip_prefix(DEMAND)?.parse().ok()?, u64::from_str_radix(context, 16).ok()?);
            let demand = postcard::from_bytes(&read_note(self.dir(), context, name)?).ok()?;
            Some((gid(context, Kind::Subscription, endpoint), demand))
        };
        self.dir().names().unwrap_or_default().into_iter().filter_map(read).collect()
    }

    /// Tells network bridges, through a note, which samples a subscription of this context wants. `None` means every
    /// sample.
    pub(crate) fn set_demand(&self, slot: SlotId, demand: Option<&Demand>) {
        let Some(hot) = self.registry().graph().hot(slot.index).filter(|_| self.is_usable()) else { return };
        let name = format!("{DEMAND}{}", hot.owner().1);
        let bytes = demand.and_then(|demand| postcard::to_extend(demand, Vec::new()).ok());
        if bytes.is_none_or(|bytes| self.write_note(&name, &bytes).is_err()) {
            // Remove the old note. Its outdated filter would make bridges drop samples that the subscription wants now.
            let _ = self.dir().unlink(&file(self.id(), &name));
        }
        self.registry().announcer().announce_graph_change(slot);
    }
}
