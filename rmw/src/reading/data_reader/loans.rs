//! Two special kinds of take, which do not copy a message into the user's memory.
//!
//! - [`lend`] is the zero-copy take: the user keeps the publisher's bytes, and does not copy them.
//! - [`read_attachment`] reads an [`Attachment`], the extra bytes that a publisher can send with or instead of a
//!   message.
//!
//! Both announce the sample's memory (its *chunk*) in a hazard word, as with hazard pointers, so that the publisher
//! does not reuse the chunk meanwhile. Both fall back to an ordinary take if they cannot read the sample in this way.

use shoal_shm::ring::{self, Payload, Segments};

use super::samples::{ReadResult, Samples, is_wanted_sample};
use super::sources::{Source, Sources};
use super::take::Location;
use crate::reading::hazard::hazard;
use crate::reading::loan::{Held, Holder};
use crate::values::messages::{Attachment, AttachmentHeader, AttachmentSink, CDR_LITTLE_ENDIAN, Incoming};

/// Passes one sample to `holder`. The holder may keep it zero-copy if the sample has its own chunk, the native byte
/// order and at least `min_size` bytes, a hazard word is free, and the publisher does not request copies. With `None`
/// for `min_size` the holder always has to copy.
pub(super) fn lend(location: Location<'_>, min_size: Option<usize>, holder: Holder<'_>) -> ReadResult {
    let (samples, sources, source, sequence) = match location {
        Location::Source(samples, sources, source, sequence) => (samples, sources, source, sequence),
        Location::Copy(meta, message) => return Ok(Some(holder(message, None).map(|()| meta))),
    };
    // An ordinary read reports why a sample cannot be read, and also searches the key table and the journal.
    let mut copy = |samples: &mut Samples| samples.read(sources, source, sequence, &mut |body| holder(body, None));
    let cell = sources.cell(source).filter(|cell| !cell.qos().asks_for_copies());
    let (Some(cell), Some(min_size)) = (cell, min_size) else { return copy(samples) };
    let Some(hazard) = sources.registry.hazards().acquire_for_loan() else { return copy(samples) };
    let context = &sources.setup.context;
    let memory = samples.views.memory(source.context_id, context.peers());
    let Ok(loan) = ring::read_loan(&memory, cell.ring(), source.context, source.in_ring(sequence), hazard) else {
        return copy(samples);
    };
    let meta = loan.meta();
    if !is_wanted_sample(sources, source, &meta, sequence) {
        return Ok(None);
    }

    let is_native = meta.encapsulation.to_le_bytes() == CDR_LITTLE_ENDIAN;
    let chunk = loan.location().filter(|(_, _, len)| is_native && *len >= min_size);
    // The user gets the sample in a private mapping of the subscription, so that a write into it harms nobody else.
    let mapped = chunk.and_then(|(segment, offset, len)| {
        let view = samples.loan_views.view(context.peers(), source.context_id, segment)?;
        let offset = offset as usize;
        Some((view, offset, Payload::in_view(view, offset, len)?))
    });
    let result = match mapped {
        // The ticket keeps the hazard word set for as long as the user holds the message.
        Some((view, offset, body)) => loan.into_ticket().map(|ticket| {
            let held = Held::new(context, ticket, view.clone(), offset..offset + body.len());
            holder(Incoming::of(&meta, body), Some(held))
        }),
        // The loan's hazard word protects the sample until the holder has copied it.
        None => memory.body_of(&loan).map(|body| holder(Incoming::of(&meta, body), None)),
    };
    Ok(result.map(|result| result.map(|()| meta)))
}

/// Passes the attachment of a sample to `sink`. `Ok(None)`: the caller has to take the sample in the ordinary way.
pub(super) fn read_attachment(
    samples: &mut Samples,
    sources: &Sources,
    source: &Source,
    sequence: u64,
    sink: AttachmentSink<'_>,
) -> ReadResult {
    let Some(cell) = sources.cell(source) else { return Ok(None) };
    // An attachment is only for the local readers that existed when it was sent, so history has none.
    if source.is_remote || sequence <= source.join_bound {
        return Ok(None);
    }
    let Some(meta) = samples.meta(sources, source, sequence)? else { return Ok(None) };
    let Some(AttachmentHeader { len, has_message }) = AttachmentHeader::of(&meta) else { return Ok(None) };
    let memory = samples.views.memory(source.context_id, sources.setup.context.peers());
    let loan = ring::read_loan(&memory, cell.ring(), source.context, sequence, hazard(&sources.registry)?);
    let bytes = loan.ok().and_then(|loan| {
        let (segment, offset, size) = loan.location()?;
        // The attachment is stored after the message, if there is a message.
        let start = if has_message { offset + size as u64 } else { offset };
        memory.bytes(segment, start, len as usize).map(Payload::to_vec)
    });
    // Check after the copy that the publisher's registry slot has not passed to another publisher meanwhile.
    let Some(bytes) = bytes.filter(|_| sources.head(source).is_some()) else {
        return memory.check_mapped().map(|()| None);
    };
    // How many newer samples the publisher has sent by now.
    let newer = || {
        let head = ring::head_after_registering(cell.head());
        sources.head(source).map_or(u64::MAX, |_| head.saturating_sub(sequence))
    };
    match sink(Attachment { publisher: source.gid(), bytes, has_message, newer: &newer }) {
        Ok(true) => Ok(Some(Ok(meta))),
        // The sink wants the message instead.
        Ok(false) => Ok(None),
        // Newer samples have replaced this one meanwhile, so it is no loss.
        Err(_) if newer() >= sources.window.size => Ok(None),
        Err(error) => Ok(Some(Err(error))),
    }
}
