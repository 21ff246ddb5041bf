//! Notes: small files next to the segments of a context, in which the context publishes data that does not fit into the
//! registry.
//!
//! A note is replaced atomically, so a reader finds either the old or the new note. Notes are removed with the
//! segments, even if the process dies while it writes one.

use std::collections::HashMap;
use std::io::Read;

use shoal_registry::{Gid, Kind, Registry, SlotId, gid};
use shoal_shm::segment::{ContextFile, DomainDir};

use crate::values::options::Demand;

/// The name of the note with a subscription's [`Demand`]. The number of the endpoint is appended.
const DEMAND: &str = "wish";

/// The most bytes that are read of a note.
const MAX_NOTE_LEN: u64 = 16 << 20;

/// Reads a note of a context. `None` if the context has no note of this name.
pub fn read_note(dir: &DomainDir, context: u64, name: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    dir.open_to_read(&ContextFile::Note(name).name(context)).ok()?.take(MAX_NOTE_LEN).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

/// Reads the [`Demand`] of each subscription of the domain that has one.
pub(crate) fn read_demands(dir: &DomainDir) -> HashMap<Gid, Demand> {
    let read = |file: String| {
        let (context, name) = file.split_once('.')?;
        let endpoint = name.strip_prefix(DEMAND)?.parse().ok()?;
        let context = u64::from_str_radix(context, 16).ok()?;
        let demand = postcard::from_bytes(&read_note(dir, context, name)?).ok()?;
        Some((gid(context, Kind::Subscription, endpoint), demand))
    };
    dir.names().unwrap_or_default().into_iter().filter_map(read).collect()
}

/// Publishes for the bridges which samples a subscription of this context wants. `None` means every sample.
pub(crate) fn write_demand(registry: &Registry, slot: SlotId, demand: Option<&Demand>) {
    let Some(hot) = registry.graph().hot(slot.index) else { return };
    let file = ContextFile::Note(&format!("{DEMAND}{}", hot.owner().1)).name(registry.context_id());
    let bytes = demand.and_then(|demand| postcard::to_vec(demand).ok());
    if bytes.is_none_or(|bytes| registry.dir().replace(&file, &bytes).is_err()) {
        // Remove the old note. Its outdated filter would make bridges drop samples that the subscription wants now.
        let _ = registry.dir().unlink(&file);
    }
    registry.announcer().announce_graph_change(slot);
}
