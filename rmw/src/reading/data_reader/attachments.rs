//! Reading the [attachment](crate::values::messages::attachment) of a sample.

use shoal_shm::ring::{self, Payload, Segments};

use super::samples::{ReadResult, Samples};
use super::sources::{Source, Sources};
use crate::reading::hazard::hazard;
use crate::values::messages::attachment::{Attachment, AttachmentHeader, AttachmentSink};

/// Gives the attachment of a sample to `sink`. `Ok(None)`: the sample is not taken yet.
pub(super) fn read(
    samples: &mut Samples,
    sources: &Sources,
    source: &Source,
    sequence: u64,
    sink: AttachmentSink<'_>,
) -> ReadResult {
    // An attachment is for the readers that its publisher knew, so history has none.
    let Some(cell) = sources.cell(source).filter(|_| !source.is_remote && sequence > source.bound) else {
        return Ok(None);
    };
    let Some(meta) = samples.meta(sources, source, sequence)? else { return Ok(None) };
    let Some(AttachmentHeader { len, has_message }) = AttachmentHeader::of(&meta) else { return Ok(None) };
    let memory = samples.views.memory(source.context_id, sources.setup.context.peers());
    let loan = ring::read_loan(&memory, cell.ring(), source.context, sequence, hazard(&sources.registry)?);
    let bytes = loan.ok().and_then(|loan| {
        let (segment, offset, size) = loan.location()?;
        let start = if has_message { offset + size as u64 } else { offset };
        memory.bytes(segment, start, len as usize).map(Payload::to_vec)
    });
    // Without a head, the registry slot belongs to another data writer by now.
    let Some(bytes) = bytes.filter(|_| sources.head(source).is_some()) else { return memory.granted().map(|()| None) };
    let newer = || {
        let head = ring::head_after_registering(cell.head());
        sources.head(source).map_or(u64::MAX, |_| head.saturating_sub(sequence))
    };
    Ok(match sink(Attachment { publisher: source.gid(), bytes, has_message, newer: &newer }) {
        Ok(is_taken) => is_taken.then_some(Ok(meta)),
        // Newer samples have replaced this one meanwhile, so it is no loss.
        Err(_) if newer() >= sources.window.size => None,
        Err(error) => Some(Err(error)),
    })
}
