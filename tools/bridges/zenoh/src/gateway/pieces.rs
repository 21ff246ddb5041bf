//! Splits Zenoh's batches into smaller pieces, between which a short message can pass on a slow link.
//!
//! The pieces are ordinary frames and fragments, which every Zenoh reads. Zenoh numbers the frames and fragments of
//! each channel (a priority and a reliability), and the fragments of a message must have consecutive numbers. So each
//! added piece shifts the numbers of all later batches of its channel.
//!
//! Splitting long messages in Zenoh, with a small `batch_size`, would double the CPU time on fast links.

use super::batch::{Batch, Part};
use zenoh_buffers::ZSlice;
use zenoh_codec::{RCodec, WCodec, Zenoh080};
use zenoh_protocol::core::{Bits, Reliability};
use zenoh_protocol::transport::fragment::{self, FragmentHeader};
use zenoh_protocol::transport::frame::FrameHeader;

/// The bytes of a piece that are reserved for its header, including a sequence number whose encoding has grown.
const HEADERS: usize = 16;

/// The mask at which Zenoh's sequence numbers wrap, for the width that the handshake has chosen. `None`: the width is
/// unusual, and batches are not split.
pub(super) fn mask_of(resolution: Bits) -> Option<u32> {
    (resolution == Bits::U32).then_some(u32::MAX >> 4)
}

/// Splits the batches of one priority, in the order in which they are sent.
#[derive(Default)]
pub(super) struct Splitter {
    /// How many pieces were added to each of the priority's two channels.
    added_reliable: u32,
    added_best_effort: u32,
}

struct Pieces {
    done: Vec<Batch>,
    /// The number of the first piece.
    first: u32,
    mask: u32,
    /// The most bytes of a piece without its header.
    size: usize,
}

impl Pieces {
    fn next_number(&self) -> u32 {
        self.first.wrapping_add(self.done.len() as u32) & self.mask
    }

    fn add_frame(&mut self, header: FrameHeader, messages: &[u8]) {
        if !messages.is_empty() {
            self.done.push(Batch::of_message(&FrameHeader { sn: self.next_number(), ..header }, messages));
        }
    }

    /// `header` describes the bytes as a whole.
    fn add_fragments(&mut self, header: FragmentHeader, bytes: &[u8]) {
        let count = bytes.len().div_ceil(self.size).max(1);
        for index in 0..count {
            let is_last = index + 1 == count;
            let piece = FragmentHeader {
                sn: self.next_number(),
                more: header.more || !is_last,
                ext_first: header.ext_first.filter(|_| index == 0),
                ext_drop: header.ext_drop.filter(|_| is_last),
                ..header
            };
            let mut encoded = Vec::new();
            // Writing to a vector does not fail.
            let _ = Zenoh080::new().write(&mut &mut encoded, &piece);
            self.done
                .push(Batch::of([&encoded[..], &bytes[index * self.size..bytes.len().min((index + 1) * self.size)]]));
        }
    }

    /// Keeps short messages together in frames, and turns long ones into fragments.
    fn add_messages(&mut self, header: FrameHeader, batch: &Batch) {
        let mut short = Vec::new();
        for part in batch.parts().unwrap_or_default() {
            let Part::Frame { messages, .. } = part else { continue };
            for message in messages.into_iter().map(|(_, at)| batch.piece(at)) {
                if short.len() + message.len() > self.size {
                    self.add_frame(header, &std::mem::take(&mut short));
                }
                if message.len() <= self.size {
                    short.extend_from_slice(&message);
                    continue;
                }
                let FrameHeader { reliability, sn, ext_qos } = header;
                let ext_qos = fragment::ext::QoSType::new(ext_qos.priority());
                let ext_first = Some(fragment::ext::First::new());
                self.add_fragments(
                    FragmentHeader { reliability, more: false, sn, ext_qos, ext_first, ext_drop: None },
                    &message,
                );
            }
        }
        self.add_frame(header, &short);
    }
}

enum Header {
    Frame(FrameHeader),
    Fragment(FragmentHeader),
}

/// The header of a batch with one frame or fragment, and the bytes that follow it.
fn header_of(batch: &Batch) -> Option<(Header, ZSlice)> {
    let mut rest = batch.shared_content()?;
    if let Ok(header) = Zenoh080::new().read(&mut rest) {
        return Some((Header::Frame(header), rest));
    }
    let mut rest = batch.shared_content()?;
    Some((Header::Fragment(Zenoh080::new().read(&mut rest).ok()?), rest))
}

impl Splitter {
    /// Returns the pieces of a batch that has one transport message. Each has about `size` bytes at most.
    pub(super) fn split(&mut self, batch: Batch, size: usize, mask: u32) -> Vec<Batch> {
        let Some((header, rest)) = header_of(&batch) else { return vec![batch] };
        let (Header::Frame(FrameHeader { reliability, sn, .. })
        | Header::Fragment(FragmentHeader { reliability, sn, .. })) = header;
        let added = match reliability {
            Reliability::Reliable => &mut self.added_reliable,
            Reliability::BestEffort => &mut self.added_best_effort,
        };
        if *added == 0 && batch.content().len() <= size {
            return vec![batch];
        }
        let mut pieces = Pieces { done: Vec::new(), first: sn.wrapping_add(*added), mask, size };
        // This batch may already have the maximum size that the peer accepts. If the shifted sequence number needs more
        // bytes, split the batch even though it fits `size`.
        let grows = varint_length(pieces.next_number()) > varint_length(sn);
        if (grows && rest.len() > 2 * HEADERS) || rest.len() > size {
            pieces.size = size.min(rest.len() - HEADERS);
        }
        match header {
            Header::Frame(header) if rest.len() <= pieces.size => pieces.add_frame(header, &rest),
            Header::Frame(header) => pieces.add_messages(header, &batch),
            Header::Fragment(header) => pieces.add_fragments(header, &rest),
        }
        *added = added.wrapping_add(pieces.done.len() as u32).wrapping_sub(1);
        pieces.done
    }
}

/// How many bytes Zenoh needs for a number.
fn varint_length(number: u32) -> u32 {
    number.checked_ilog2().unwrap_or(0) / 7 + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::batch::assemble;
    use zenoh_buffers::ZBuf;
    use zenoh_protocol::core::Priority;
    use zenoh_protocol::network::{NetworkBody, NetworkMessage, Push};
    use zenoh_protocol::transport::{TransportBody, frame};
    use zenoh_protocol::zenoh::{PushBody, Put};

    const MASK: u32 = u32::MAX >> 4;

    fn message(length: usize) -> NetworkMessage {
        let put = PushBody::Put(Put { payload: vec![length as u8; length].into(), ..Put::default() });
        NetworkBody::Push(Push { wire_expr: "map".into(), ..Push::from(put) }).into()
    }

    fn frame(sn: u32, lengths: &[usize]) -> Batch {
        let mut bytes = Vec::new();
        for length in lengths {
            Zenoh080::new().write(&mut &mut bytes, &message(*length)).expect("a vector has room");
        }
        let ext_qos = frame::ext::QoSType::new(Priority::DataLow);
        Batch::of_message(&FrameHeader { reliability: Reliability::Reliable, sn, ext_qos }, &bytes)
    }

    /// Reads batches as Zenoh does, and checks that their numbers are consecutive from `number` on.
    fn read(batches: &[Batch], mut number: u32) -> Vec<NetworkBody> {
        let (mut all, mut fragments) = (Vec::new(), None);
        for part in batches.iter().flat_map(|batch| batch.parts().expect("it is Zenoh")) {
            match part {
                Part::Frame { header, messages, .. } => {
                    assert_eq!(header.sn, number);
                    all.extend(messages.into_iter().map(|(message, _)| message.body));
                }
                Part::Other(TransportBody::Fragment(fragment), _) => {
                    assert_eq!((fragment.sn, fragment.ext_first.is_some()), (number, fragments.is_none()));
                    fragments.get_or_insert_with(ZBuf::empty).push_zslice(fragment.payload);
                    let whole = fragments.take_if(|_| !fragment.more);
                    all.extend(whole.map(|whole| assemble(&whole, Reliability::Reliable).expect("a message").body));
                }
                Part::Other(other, _) => panic!("{other:?}"),
            }
            number = (number + 1) & MASK;
        }
        all
    }

    #[test]
    fn pieces_carry_the_same_messages_under_consecutive_numbers() {
        let lengths: [&[usize]; 4] = [&[10], &[10, 20, 30_000, 30, 900, 900], &[10], &[5000]];
        for first in [0, 120, MASK - 5] {
            let mut batches: Vec<_> =
                (0..).zip(lengths).map(|(at, lengths)| frame((first + at) & MASK, lengths)).collect();
            // The second pass splits fragments, as a hub does.
            for size in [3000, 1000] {
                let mut splitter = Splitter::default();
                batches = batches.into_iter().flat_map(|batch| splitter.split(batch, size, MASK)).collect();
                assert!(batches.iter().all(|batch| batch.content().len() <= size + HEADERS));
                assert_eq!(
                    read(&batches, first),
                    Vec::from_iter(lengths.concat().into_iter().map(|it| message(it).body))
                );
            }
        }
    }

    #[test]
    fn a_longer_number_makes_no_batch_longer() {
        let mut splitter = Splitter { added_reliable: 1 << 20, ..Splitter::default() };
        let batch = frame(0, &[65_000]);
        let pieces = splitter.split(batch.clone(), 1 << 16, MASK);
        assert!(pieces.iter().all(|piece| piece.bytes().len() <= batch.bytes().len()));
        assert_eq!(read(&pieces, 1 << 20), [message(65_000).body]);
    }
}
