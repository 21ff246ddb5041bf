//! Zenoh's messages on the wire.
//!
//! A stream is a sequence of batches, each with a two-byte length prefix. A batch contains transport messages: frames
//! (Zenoh's, not a feed's) with whole network messages, fragments of a long message, or handshake messages. Zenoh
//! numbers the frames and fragments of each priority, and accepts gaps, so the gateway may reorder priorities and drop
//! messages.

use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::ops::Range;
use tokio::io::{AsyncRead, AsyncReadExt};
use zenoh_buffers::{ZBuf, ZSlice};
use zenoh_codec::common::extension::skip_all;
use zenoh_codec::{RCodec, WCodec, Zenoh080, Zenoh080Condition, Zenoh080Header, Zenoh080Reliability};
use zenoh_protocol::common::{iext, imsg};
use zenoh_protocol::core::{CongestionControl, Encoding, Priority, Reliability, Timestamp, WireExpr};
use zenoh_protocol::network::{Mapping, NetworkMessage, Response, id, push, response};
use zenoh_protocol::transport::frame::FrameHeader;
use zenoh_protocol::transport::{self, TransportBody, TransportMessage};
use zenoh_protocol::zenoh::{self, put};

/// A size that exceeds that of any batch.
pub(super) const WHOLE_BATCH: usize = 1 << 16;

/// The size of the length prefix of a batch.
const PREFIX: usize = 2;

/// A batch, with the two bytes of its length.
#[derive(Clone)]
pub(super) struct Batch(ZSlice);

/// A transport message, and where it is in its batch.
pub(super) enum Part {
    Frame { header: FrameHeader, at: Range<usize>, messages: Vec<(NetworkMessage, Range<usize>)> },
    Other(TransportBody, Range<usize>),
}

impl Batch {
    /// Joins pieces of other batches.
    pub(super) fn of<'a>(pieces: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut bytes = vec![0; PREFIX];
        for piece in pieces {
            bytes.extend_from_slice(piece);
        }
        bytes.truncate(PREFIX + usize::from(u16::MAX));
        let length = (bytes.len() - PREFIX) as u16;
        bytes[..PREFIX].copy_from_slice(&length.to_le_bytes());
        Self(bytes.into())
    }

    /// A batch that only keeps the link alive, so that the other side does not time out.
    pub(super) fn keep_alive() -> Self {
        Self::of([&[transport::id::KEEP_ALIVE][..]])
    }

    /// A batch that ends a handshake, with a reason from `zenoh_protocol::transport::close::reason`.
    pub(super) fn close(reason: u8) -> Self {
        Self::of([&[transport::id::CLOSE, reason][..]])
    }

    /// A frame with one encoded message.
    pub(super) fn of_message(header: &FrameHeader, message: &[u8]) -> Self {
        let mut bytes = Vec::new();
        // Writing to a vector does not fail.
        let _ = Zenoh080::new().write(&mut &mut bytes, header);
        Self::of([&bytes[..], message])
    }

    /// Reads the next batch. Calls `on_progress` whenever a part of it has arrived, and more is to come.
    pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin), on_progress: impl Fn()) -> io::Result<Self> {
        let length = stream.read_u16_le().await?;
        let mut bytes = Vec::with_capacity(PREFIX + usize::from(length));
        bytes.extend(length.to_le_bytes());
        let mut rest = stream.take(length.into());
        while rest.limit() > 0 {
            if rest.read_buf(&mut bytes).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if rest.limit() > 0 {
                on_progress();
            }
        }
        Ok(Self(bytes.into()))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }

    pub(super) fn content(&self) -> &[u8] {
        &self.0[PREFIX..]
    }

    /// Works like [`content`](Self::content), in the form that Zenoh's decoders read.
    pub(super) fn shared_content(&self) -> Option<ZSlice> {
        self.0.subslice(PREFIX..)
    }

    pub(super) fn piece(&self, at: Range<usize>) -> Cow<'_, [u8]> {
        Cow::Borrowed(&self.0[at])
    }

    /// A batch that consists of these pieces. If they make up this whole batch, it is shared and not copied.
    pub(super) fn select(&self, pieces: &[Cow<'_, [u8]>]) -> Self {
        let own = pieces.iter().filter(|piece| matches!(piece, Cow::Borrowed(_))).map(|piece| piece.len());
        if own.sum::<usize>() == self.content().len() {
            self.clone()
        } else {
            Self::of(pieces.iter().map(|piece| &**piece))
        }
    }

    /// Splits the batch into its transport messages. `None`: the bytes are not valid Zenoh.
    pub(super) fn parts(&self) -> Option<Vec<Part>> {
        let (mut rest, mut parts) = (self.shared_content()?, Vec::new());
        while !rest.is_empty() {
            parts.push(match self.next(&mut rest, |bytes| Zenoh080::new().read(bytes).ok()) {
                Some((header @ FrameHeader { reliability, .. }, at)) => {
                    let message = |bytes: &mut ZSlice| Zenoh080Reliability::new(reliability).read(bytes).ok();
                    let messages = std::iter::from_fn(|| self.next(&mut rest, message));
                    Part::Frame { header, at, messages: messages.collect() }
                }
                None => {
                    let (TransportMessage { body }, at) =
                        self.next(&mut rest, |bytes| Zenoh080::new().read(bytes).ok())?;
                    Part::Other(body, at)
                }
            });
        }
        Some(parts)
    }

    /// Decodes what comes next. `rest` stays as it is if that fails.
    fn next<T>(&self, rest: &mut ZSlice, decode: impl FnOnce(&mut ZSlice) -> Option<T>) -> Option<(T, Range<usize>)> {
        let mut after = rest.clone();
        let decoded = decode(&mut after)?;
        let at = self.0.len() - rest.len()..self.0.len() - after.len();
        *rest = after;
        Some((decoded, at))
    }
}

/// Encodes a query with the number `request` for a key that nobody serves, to replace a query that the gateway has
/// refused. The next Zenoh router ends it at once, so the caller does not wait for a timeout.
pub(super) fn unanswerable(request: u32) -> Vec<u8> {
    let mut bytes = vec![id::REQUEST | push::flag::N];
    // Writing to a vector does not fail.
    let _ = Zenoh080::new().write(&mut &mut bytes, request);
    bytes.extend([0, 1, b'@', zenoh::id::QUERY]);
    bytes
}

/// An error reply to the query with the number `request`. It replaces a reply that the gateway has refused.
pub(super) fn error_reply(request: u32, key: WireExpr<'static>, priority: Priority, reason: &str) -> Vec<u8> {
    let payload = reason.as_bytes().to_vec().into();
    let error = zenoh::Err { encoding: Encoding::default(), ext_sinfo: None, ext_unknown: Vec::new(), payload };
    let response = Response {
        rid: request,
        wire_expr: key,
        payload: zenoh::ResponseBody::Err(error),
        ext_qos: response::ext::QoSType::new(priority, CongestionControl::Block, false),
        ext_tstamp: None,
        ext_respid: None,
        ext_ts_stack: None,
    };
    let mut bytes = Vec::new();
    // Writing to a vector does not fail.
    let _ = Zenoh080::new().write(&mut &mut bytes, &response);
    bytes
}

/// Encodes the sample that begins with this fragment, with its key and attachment but an empty payload. `None`: the
/// message is no sample, or its payload begins in a later fragment.
pub(super) fn without_payload(first: &ZSlice) -> Option<Vec<u8>> {
    let (codec, rest) = (Zenoh080::new(), &mut first.clone());
    let header: u8 = codec.read(&mut *rest).ok().filter(|header| imsg::mid(*header) == id::PUSH)?;
    let _: WireExpr<'static> = Zenoh080Condition::new(imsg::has_flag(header, push::flag::N)).read(&mut *rest).ok()?;
    if imsg::has_flag(header, push::flag::Z) {
        skip_all(rest, "Push").ok()?;
    }
    let header: u8 = codec.read(&mut *rest).ok().filter(|header| imsg::mid(*header) == zenoh::id::PUT)?;
    if imsg::has_flag(header, put::flag::T) {
        let _: Timestamp = codec.read(&mut *rest).ok()?;
    }
    if imsg::has_flag(header, put::flag::E) {
        let _: Encoding = codec.read(&mut *rest).ok()?;
    }
    if imsg::has_flag(header, put::flag::Z) {
        skip_all(rest, "Put").ok()?;
    }
    // The length of the payload comes next: write it as zero.
    Some([&first[..first.len() - rest.len()], &[0]].concat())
}

pub(super) fn assemble(fragments: &ZBuf, reliability: Reliability) -> Option<NetworkMessage> {
    Zenoh080Reliability::new(reliability).read(&mut zenoh_buffers::reader::HasReader::reader(fragments)).ok()
}

/// The fields at the start of a sample, query or reply, which its first fragment is enough to decode.
pub(super) struct Head {
    pub(super) key: WireExpr<'static>,
    /// The message is a sample that may be dropped on a congested link.
    pub(super) is_droppable: bool,
    /// The request number, if the message is a query.
    pub(super) request: Option<u32>,
    /// The number of the query, if the message is a reply.
    pub(super) reply_to: Option<u32>,
}

impl Head {
    /// Reads the first fragment of a message. `None`: the message is of another kind, or its key is cut off.
    pub(super) fn of(fragment: &ZSlice) -> Option<Self> {
        let (codec, bytes) = (Zenoh080::new(), &mut fragment.clone());
        let header: u8 = codec.read(&mut *bytes).ok()?;
        let number: Option<u32> = match imsg::mid(header) {
            id::PUSH => None,
            id::REQUEST | id::RESPONSE => Some(codec.read(&mut *bytes).ok()?),
            _ => return None,
        };
        // Samples, queries and replies use the same flags.
        let has = |flag| imsg::has_flag(header, flag);
        let mut key: WireExpr<'static> = Zenoh080Condition::new(has(push::flag::N)).read(&mut *bytes).ok()?;
        key.mapping = if has(push::flag::M) { Mapping::Sender } else { Mapping::Receiver };
        let mut qos = push::ext::QoSType::DEFAULT;
        if has(push::flag::Z) {
            // Zenoh writes the QoS before all other extensions.
            let extension: u8 = codec.read(&mut *bytes).ok()?;
            if iext::eid(extension) == push::ext::QoS::ID {
                let (stated, _) =
                    RCodec::<(push::ext::QoSType, bool), _>::read(Zenoh080Header::new(extension), bytes).ok()?;
                qos = stated;
            }
        }
        let is_droppable = imsg::mid(header) == id::PUSH && qos.get_congestion_control() == CongestionControl::Drop;
        let number_of = |kind| number.filter(|_| imsg::mid(header) == kind);
        Some(Self { key, is_droppable, request: number_of(id::REQUEST), reply_to: number_of(id::RESPONSE) })
    }
}
