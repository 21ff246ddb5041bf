//! The file of a note, in which a context publishes data that does not fit into the registry.

use std::io::Read;

use shoal_shm::segment::DomainDir;

/// The most bytes that are read of a note.
const MAX_NOTE_LEN: u64 = 16 << 20;

pub(crate) fn file(context: u64, name: &str) -> String {
    format!("{context:016x}.{name}")
}

/// Reads a note of a context. `None` if the context has no note of this name.
pub fn read_note(dir: &DomainDir, context: u64, name: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    dir.open_to_read(&file(context, name)).ok()?.take(MAX_NOTE_LEN).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
