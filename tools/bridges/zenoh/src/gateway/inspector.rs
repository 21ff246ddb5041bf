//! Checks each Zenoh message of one link against the quotas and the allow and deny rules. What passes becomes packets
//! for the send queue, each marked with its priority and with whether it may be dropped or sent over UDP.
//!
//! Zenoh writes [batches](super::batch). A batch has frames with short messages, or fragments of a long message.
//! [`Inspector::inspect`] takes a batch apart, and [`Inspector::admit`] decides on a whole message. The messages of a
//! *feed*, the stream of one publisher between two bridges, are marked: feeds have their own flow control, and may use
//! UDP.
//!
//! A hub (a bridge through which other computers connect) drops a message that exceeds the `message` quota together
//! with the short messages in the same frame. A link can reach twice its `entities` quota if remote publishers offer
//! messages before they are announced.

use super::batch::{Batch, Head, Part, assemble, error_reply, unanswerable, without_payload};
use super::keys::{Keys, site_of_token};
use super::queue::{Loss, Packet};
use super::release;
use crate::format::attachment::TOO_LONG;
use crate::format::frame::{Frame, Release, Site, is_address};
use shoal_bridge_core::options::Quotas;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rule::Direction;
use std::collections::HashMap;
use zenoh_buffers::buffer::SplitBuffer;
use zenoh_buffers::{ZBuf, ZSlice};
use zenoh_protocol::core::{Priority, Reliability, WireExpr};
use zenoh_protocol::network::interest::InterestMode;
use zenoh_protocol::network::{DeclareBody, NetworkBody, NetworkMessage, NetworkMessageExt};
use zenoh_protocol::transport::frame::FrameHeader;
use zenoh_protocol::transport::{Fragment, TransportBody};
use zenoh_protocol::zenoh::PushBody;

/// A long message may exceed the size quota by this many bytes, which allow for its key and attachment.
const ENVELOPE: usize = 64 << 10;

/// A message to which the rules apply.
pub(crate) enum Subject<'a> {
    Token(&'a str),
    Sample(&'a str),
    Frame(Box<Frame>),
    Query(&'a str),
    Reply(&'a str),
}

/// Applies the rules for one link, and returns whether a message may pass.
pub(crate) type Filter = Box<dyn FnMut(Direction, Subject<'_>) -> bool + Send + Sync>;

/// The result of checking one batch.
#[derive(Default)]
pub(super) struct Inspection {
    pub(super) packets: Vec<Packet>,
    /// Zenoh's own messages that manage the link: the handshake, keep-alives and the close.
    pub(super) link_control: Vec<TransportBody>,
    /// The quotas that the peer has exceeded.
    pub(super) excesses: Vec<Excess>,
    pub(super) has_declaration: bool,
    /// The sites of the bridges whose liveliness tokens the batch declares.
    pub(super) sites: Vec<Site>,
    /// The batch shows that the peer is a bridge of this other release.
    pub(super) other_release: Option<Release>,
}

/// The verdict that a message may pass. `is_feed`: its key is a bridge's address, to which frames of feeds are sent.
#[derive(Clone, Copy)]
struct Admitted {
    is_feed: bool,
}

/// What happens to the fragments of a message.
enum Handling {
    /// Each fragment passes as it arrives.
    Passes(Admitted),
    /// The fragments are held until the whole message can be checked.
    Waits(Vec<Batch>, ZBuf),
    Dropped,
}

/// A message of which only some fragments have arrived.
struct Unfinished {
    handling: Handling,
    head: Option<Head>,
    first_payload: ZSlice,
    bytes: usize,
    last_sequence: u32,
}

impl Unfinished {
    /// Whether `fragment` is the next one of this message. Zenoh's sequence numbers wrap around to 0.
    fn continues_with(&self, fragment: &Fragment) -> bool {
        fragment.ext_first.is_none() && (fragment.sn == self.last_sequence.wrapping_add(1) || fragment.sn == 0)
    }
}

pub(super) struct Inspector {
    pub(super) keys: Keys,
    /// The most bytes that a message from the peer may take on the wire.
    longest: usize,
    filter: Option<Filter>,
    /// By Zenoh channel: the direction, the priority, and whether it is reliable.
    unfinished: HashMap<(Direction, Priority, bool), Unfinished>,
}

impl Inspector {
    pub(super) fn new(quotas: Quotas, filter: Option<Filter>) -> Self {
        let longest = quotas.message.saturating_add(quotas.message / 1024 + ENVELOPE);
        Self { keys: Keys::new(quotas), longest, filter, unfinished: HashMap::new() }
    }

    /// Checks a batch. `None`: the bytes are not valid Zenoh.
    pub(super) fn inspect(&mut self, direction: Direction, batch: &Batch) -> Option<Inspection> {
        let mut out = Inspection::default();
        for part in batch.parts()? {
            match part {
                Part::Frame { header, at, messages } => {
                    let mut kept = vec![batch.piece(at)];
                    // These describe the frame, so they hold only if they hold for each of its messages.
                    let mut is_feed = true;
                    let mut is_droppable = true;
                    for (message, at) in messages {
                        let admitted = self.admit(direction, &message, &mut out);
                        if admitted.is_some() {
                            kept.push(batch.piece(at));
                        } else if let NetworkBody::Request(request) = &message.body {
                            kept.push(unanswerable(request.id).into());
                        } else {
                            continue;
                        }
                        is_droppable &= matches!(message.body, NetworkBody::Push(_)) && message.is_droppable();
                        is_feed &= admitted.is_some_and(|admitted| admitted.is_feed);
                    }
                    // The first piece is only the frame's header.
                    if kept.len() > 1 {
                        out.packets.push(Packet {
                            batch: batch.select(&kept),
                            priority: header.ext_qos.priority(),
                            loss: Loss::of_whole(is_droppable),
                            is_feed,
                            is_datagram: is_feed && header.reliability == Reliability::BestEffort,
                        });
                    }
                }
                Part::Other(TransportBody::Fragment(fragment), at) => {
                    self.inspect_fragment(direction, fragment, batch.select(&[batch.piece(at)]), &mut out);
                }
                Part::Other(control, at) => {
                    // The close message gets the lowest priority, so that it cannot overtake the last messages.
                    let is_end = matches!(control, TransportBody::Close(_));
                    let priority = if is_end { Priority::Background } else { Priority::Control };
                    out.packets.push(Packet::plain(batch.select(&[batch.piece(at)]), priority));
                    out.link_control.push(control);
                }
            }
        }
        Some(out)
    }

    /// Checks one fragment of a long message. `batch` contains only that fragment.
    fn inspect_fragment(&mut self, direction: Direction, fragment: Fragment, batch: Batch, out: &mut Inspection) {
        let priority = fragment.ext_qos.priority();
        let channel = (direction, priority, fragment.reliability == Reliability::Reliable);
        let begun = self.unfinished.remove(&channel).filter(|message| message.continues_with(&fragment));
        let is_first = begun.is_none();
        let may_be_datagram = priority == Priority::RealTime && fragment.reliability == Reliability::BestEffort;
        if is_first && may_be_datagram && fragment.ext_first.is_none() {
            // An earlier fragment was lost.
            return;
        }
        let mut message = begun.unwrap_or_else(|| self.begin(direction, &fragment, out));
        message.bytes += batch.bytes().len();
        message.last_sequence = fragment.sn;
        let is_too_long = direction == Direction::In && message.bytes > self.longest;
        if is_too_long && !matches!(message.handling, Handling::Dropped) {
            out.excesses.push(Excess::Message);
            message.handling = Handling::Dropped;
        }

        // Pass the fragment on, or hold it until the last fragment allows a check of the whole message.
        let first_loss = Loss::of_whole(message.head.as_ref().is_some_and(|head| head.is_droppable));
        let packet = |batch, is_first, Admitted { is_feed }| {
            let loss = if is_first { first_loss } else { Loss::WithFirstFragment };
            Packet { batch, priority, loss, is_feed, is_datagram: is_feed && may_be_datagram }
        };
        let packets_before = out.packets.len();
        match &mut message.handling {
            Handling::Passes(admitted) => out.packets.push(packet(batch, is_first, *admitted)),
            Handling::Waits(batches, bytes) => {
                batches.push(batch);
                bytes.push_zslice(fragment.payload);
                let whole = if fragment.more { None } else { assemble(bytes, fragment.reliability) };
                if let Some(admitted) = whole.and_then(|whole| self.admit(direction, &whole, out)) {
                    for (index, batch) in batches.drain(..).enumerate() {
                        out.packets.push(packet(batch, index == 0, admitted));
                    }
                }
            }
            Handling::Dropped => {}
        }

        // Keep the state for the next fragment. If the message ends here and is refused, a substitute may pass instead.
        let has_ended = !fragment.more || fragment.ext_drop.is_some();
        let has_passed = out.packets.len() > packets_before;
        if !has_ended {
            self.unfinished.insert(channel, message);
        } else if !has_passed {
            let header = FrameHeader { reliability: fragment.reliability, sn: fragment.sn, ext_qos: fragment.ext_qos };
            if let Some(bytes) = self.substitute(direction, &message, header, out) {
                out.packets.push(Packet::plain(Batch::of_message(&header, &bytes), priority));
            }
        }
    }

    /// Encodes a replacement for a fragmented message that was refused. A query becomes one that nobody answers. A
    /// feed's frame that is too long passes without its payload, so that the receiver counts the messages as dropped
    /// instead of requesting them forever. For the same reason, a reply that is too long becomes an error reply.
    fn substitute(
        &mut self,
        direction: Direction,
        message: &Unfinished,
        header: FrameHeader,
        out: &mut Inspection,
    ) -> Option<Vec<u8>> {
        let head = message.head.as_ref()?;
        if let Some(request) = head.request {
            return Some(unanswerable(request));
        }
        if direction == Direction::Out || message.bytes <= self.longest {
            return None;
        }
        let bytes = match head.reply_to {
            Some(request) => error_reply(request, head.key.clone(), header.ext_qos.priority(), TOO_LONG),
            None => without_payload(&message.first_payload)?,
        };
        let replacement = assemble(&bytes.clone().into(), header.reliability)?;
        let admitted = self.admit(direction, &replacement, out)?;
        (admitted.is_feed || head.reply_to.is_some()).then_some(bytes)
    }

    /// Decides at the first fragment what happens to a long message. Without rules, only the key of a sample, query or
    /// reply has to be checked, so its fragments need not be held.
    fn begin(&self, direction: Direction, first: &Fragment, out: &mut Inspection) -> Unfinished {
        let head = Head::of(&first.payload);
        let handling = match &head {
            Some(head) if !self.has_rules() => match resolve_key(&self.keys, direction, &head.key, out) {
                Some(key) => Handling::Passes(Admitted { is_feed: is_address(&key) }),
                None => Handling::Dropped,
            },
            _ => Handling::Waits(Vec::new(), ZBuf::empty()),
        };
        Unfinished { handling, head, first_payload: first.payload.clone(), bytes: 0, last_sequence: 0 }
    }

    pub(super) fn has_rules(&self) -> bool {
        self.filter.is_some()
    }

    /// Checks a message against the rules and the quotas. `None`: the message does not pass.
    fn admit(&mut self, direction: Direction, message: &NetworkMessage, out: &mut Inspection) -> Option<Admitted> {
        if let (NetworkBody::OAM(oam), Direction::In) = (&message.body, direction)
            && let Some(theirs) = release::of_sender(oam).filter(|theirs| *theirs != Release::OWN)
        {
            out.other_release = Some(theirs);
        }
        let Some(key) = key_of(&message.body) else { return self.count(direction, &message.body, "", out) };
        let key = resolve_key(&self.keys, direction, key, out)?;
        if let Some(filter) = &mut self.filter
            && subject_of(&message.body, &key).is_some_and(|subject| !filter(direction, subject))
        {
            return None;
        }
        match message.body {
            NetworkBody::Declare(_) | NetworkBody::Interest(_) => {
                let key = key.into_owned();
                self.count(direction, &message.body, &key, out)
            }
            _ => Some(Admitted { is_feed: is_address(&key) }),
        }
    }

    /// Counts a declaration or interest against the quotas. `None`: it exceeds one.
    fn count(&mut self, direction: Direction, body: &NetworkBody, key: &str, out: &mut Inspection) -> Option<Admitted> {
        let verdict = match (body, direction) {
            (NetworkBody::Declare(declare), _) => {
                out.has_declaration = true;
                if matches!(declare.body, DeclareBody::DeclareToken(_)) {
                    out.sites.extend(site_of_token(key));
                }
                self.keys.record(direction, &declare.body, key)
            }
            (NetworkBody::Interest(interest), Direction::In) if interest.mode != InterestMode::Current => {
                self.keys.record_interest(interest.mode != InterestMode::Final)
            }
            _ => Ok(()),
        };
        if let Err(excess) = verdict {
            out.excesses.push(excess);
            return None;
        }
        Some(Admitted { is_feed: false })
    }
}

/// Expands a key that is abbreviated by a number. `None`: the number is unknown, or the peer's key exceeds the limits.
fn resolve_key<'a>(
    keys: &'a Keys,
    direction: Direction,
    key: &'a WireExpr<'_>,
    out: &mut Inspection,
) -> Option<std::borrow::Cow<'a, str>> {
    let key = keys.resolve(direction, key)?;
    if direction == Direction::In
        && let Err(excess) = keys.check(&key)
    {
        out.excesses.push(excess);
        return None;
    }
    Some(key)
}

fn key_of(body: &NetworkBody) -> Option<&WireExpr<'static>> {
    match body {
        NetworkBody::Push(push) => Some(&push.wire_expr),
        NetworkBody::Request(request) => Some(&request.wire_expr),
        NetworkBody::Response(response) => Some(&response.wire_expr),
        NetworkBody::Interest(interest) => interest.wire_expr.as_ref(),
        NetworkBody::Declare(declare) => match &declare.body {
            DeclareBody::DeclareKeyExpr(new) => Some(&new.wire_expr),
            DeclareBody::DeclareSubscriber(new) => Some(&new.wire_expr),
            DeclareBody::DeclareQueryable(new) => Some(&new.wire_expr),
            DeclareBody::DeclareToken(new) => Some(&new.wire_expr),
            DeclareBody::UndeclareSubscriber(old) => Some(&old.ext_wire_expr.wire_expr),
            DeclareBody::UndeclareQueryable(old) => Some(&old.ext_wire_expr.wire_expr),
            DeclareBody::UndeclareToken(old) => Some(&old.ext_wire_expr.wire_expr),
            DeclareBody::UndeclareKeyExpr(_) | DeclareBody::DeclareFinal(_) => None,
        },
        NetworkBody::ResponseFinal(_) | NetworkBody::OAM(_) => None,
    }
}

/// Converts a message for the rules. `None`: no rule applies to this kind of message.
fn subject_of<'a>(body: &NetworkBody, key: &'a str) -> Option<Subject<'a>> {
    match body {
        NetworkBody::Push(push) => {
            let attachment = match &push.payload {
                PushBody::Put(put) if is_address(key) => put.ext_attachment.as_ref(),
                _ => None,
            };
            let frame = attachment.and_then(|attachment| Frame::parse(&attachment.buffer.contiguous()));
            Some(frame.map(Box::new).map_or(Subject::Sample(key), Subject::Frame))
        }
        NetworkBody::Request(_) => Some(Subject::Query(key)),
        NetworkBody::Response(_) => Some(Subject::Reply(key)),
        NetworkBody::Declare(declare) => {
            matches!(declare.body, DeclareBody::DeclareToken(_)).then_some(Subject::Token(key))
        }
        _ => None,
    }
}
