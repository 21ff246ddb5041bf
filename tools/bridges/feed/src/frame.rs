//! The protocol between two bridges, which extends the format of `rmw_zenoh_cpp`.
//!
//! A feed brings the stream of one publisher to one [`Site`], as numbered entries. A frame is one message of this
//! protocol.
//!
//! 1. The sender offers the feed. That begins a *round*: one attempt to run the feed.
//! 2. The receiver accepts, and reports its last entry. The sender continues after that entry.
//! 3. The receiver takes only the next entry, and answers with receipts. On any other entry, it asks for a new round.
//! 4. Offers and Asks are repeated until they are answered. If a receipt is overdue, the sender adds an empty entry.
//!
//! So any frame may be lost, and either bridge may be killed: the other one knows where the stream was.
//!
//! A restarted sender finds the messages in the publisher's backlog. After a restart of the receiver, the sender
//! continues from the last receipt, and may repeat messages. Each message carries its number and its *origin*, which
//! identifies the publisher's stream, so subscriptions skip the duplicates. But they may get the last end of day again,
//! or a message that they have just counted as lost. If both bridges are killed, the sender's checkpoint has the
//! position. Without a recent checkpoint, the feed starts as it would for a late joiner.
//!
//! A frame with impossible numbers can move the receiver's position too far ahead. The receiver then rejects the real
//! entries (except in a work queue), until the sender sees that position in a receipt. The sender then starts over from
//! the last good receipt under a new origin, which can repeat messages. Plausible wrong numbers cannot be detected.
//!
//! A frame is the attachment of a Zenoh sample, in the encoding of `postcard`. The payload has its messages.
//! An [`Extension`] may follow the frame. Bridges that know no extensions ignore it, and send none.

use serde::{Deserialize, Serialize};
pub use shoal_bridge_core::member::Site;
use shoal_bridge_core::time::Time;
pub use shoal_registry::Release;
use shoal_rmw::Gid;
use shoal_rmw::tools::Demand;
use std::ops::Range;
use std::time::Duration;

/// Followed by the number of a [`Release`], this marks the Zenoh keys and liveliness tokens of that release's bridges.
const MARK: &str = "shoal";

/// An [`Accept`] names at most this many readers.
pub const MAX_READERS: usize = 16;

/// Identifies an endpoint on the network.
pub type Id = u64;

/// To probe whether a site answers, a bridge sends an [`Ask`](FrameBody::Ask) for one of these feeds, which do not
/// exist. The answer is [`Closed`](FrameBody::Closed). With this ID, both frames go over TCP.
pub const TCP_PROBE: Id = 0;
/// With this ID, both frames go as datagrams.
pub const UDP_PROBE: Id = 1;

/// The ID of an endpoint: the first half of its GID on the network, which is a hash.
pub fn id(gid: &Gid) -> Id {
    u128::from_le_bytes(gid.0) as u64
}

/// The mark of this release in keys and tokens.
pub fn own_mark() -> String {
    format!("{MARK}{}", Release::OWN.0)
}

/// The release that a mark names. `None`: the text is no mark.
pub fn parse_mark(text: &str) -> Option<Release> {
    text.strip_prefix(MARK)?.parse().ok().map(Release)
}

/// The Zenoh key on which the bridges of a site receive frames.
pub fn address(domain: usize, site: Site) -> String {
    format!("@{}/{domain}/{site:x}", own_mark())
}

/// Whether a key is an [`address`].
pub fn is_address(key: &str) -> bool {
    key.strip_prefix('@').and_then(|key| parse_mark(key.split_once('/')?.0)) == Some(Release::OWN)
}

/// The liveliness token of a bridge.
pub fn bridge_token(domain: usize, site: Site, bridge: u64, name: &str) -> String {
    format!("{}/{bridge:x}/{name}", address(domain, site))
}

/// The tokens of the bridges of all domains.
pub fn bridge_tokens() -> String {
    format!("@{}/*/*/*/*", own_mark())
}

/// The domain, the site and the name in the token of a bridge.
pub fn parse_bridge_token(key: &str) -> Option<(usize, Site, &str)> {
    let mut parts = key.split('/');
    Some((parts.nth(1)?.parse().ok()?, Site::from_str_radix(parts.next()?, 16).ok()?, parts.nth(1)?))
}

/// One protocol message about a feed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Frame {
    /// The site of the bridge that sends the frame.
    pub from: Site,
    /// The ID of the feed's publisher.
    pub feed: Id,
    /// The latest round that the sending bridge knows.
    pub round: u32,
    /// The content of the frame.
    pub body: FrameBody,
    /// `None`: the sending bridge is too old to send extensions, or has nothing to add.
    #[serde(skip)]
    pub extension: Option<Extension>,
}

/// What follows a frame.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Extension {
    /// After an offer: the sender reports the liveliness of the publisher.
    Offer,
    /// After entries, if the sender knows the receiver's clock.
    Entries(Timing),
    /// After each frame of a receiver.
    Receiver(Feedback),
}

/// The ages of the entries in a frame, and the limits for these ages.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Timing {
    /// When the frame was sent, by the receiver's clock.
    pub sent: Time,
    /// If the frame takes longer than this to arrive, newer messages may have replaced its messages, and the receiver
    /// asks for a new round. `None`: every message has to arrive.
    pub longest_delay: Option<Duration>,
    /// The sender's limit for the age of a message when it arrives.
    pub max_age: Option<Duration>,
    /// How old each message was at `sent`.
    pub ages: Vec<Duration>,
    /// The receiver may take these entries although earlier ones are missing.
    pub may_skip: bool,
    /// The losses that no entry reports. They follow the frame's extension.
    #[serde(skip)]
    pub lost_upstream: UpstreamLosses,
}

/// Running counts of lost messages. Each range starts at the count that the receiver has confirmed (or that does not
/// concern it), and ends at the current count.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UpstreamLosses {
    /// All subscriptions count these.
    pub live: Range<u64>,
    /// Only the subscriptions that ask for history count these. Bridges of release 0.5.0 ignore them.
    pub history: HistoryLosses,
}

/// The messages that the history of a publisher lacks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryLosses {
    /// A forwarding bridge has lost these while the feed ran.
    pub lost: Range<u64>,
    /// These were missing when the feed began. The subscriptions of an earlier feed have received or counted them.
    pub missing_at_start: Range<u64>,
    /// How many of the forwarding bridge's losses any later joiner misses too. That bridge counts the others again for
    /// each late joiner.
    pub missing_now: u64,
    /// Subscriptions that already existed this long ago have counted these losses.
    pub counted_ago: Option<Duration>,
}

impl UpstreamLosses {
    fn append_to(&self, bytes: &mut Vec<u8>) {
        if !self.history.lost.is_empty() || !self.history.missing_at_start.is_empty() {
            append(&(&self.live, &self.history), bytes);
        } else if !self.live.is_empty() {
            append(&self.live, bytes);
        }
    }

    fn parse(bytes: &[u8]) -> Self {
        let (live, rest) = postcard::take_from_bytes(bytes).unwrap_or_default();
        Self { live, history: postcard::from_bytes(rest).unwrap_or_default() }
    }
}

/// The clock and the limits of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Feedback {
    /// The receiver's clock.
    pub now: Time,
    /// The receiver refuses messages with more bytes.
    pub longest: u64,
    /// The receiver refuses older messages.
    pub max_age: Option<Duration>,
    /// The receiver has refused the last entries because they arrived too late.
    pub was_late: bool,
}

/// The content of a frame.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FrameBody {
    /// The sender begins a round.
    Offer(Offer),
    /// The sender transmits the next entries.
    Entries(Vec<Entry>),
    /// The sender has no such feed.
    Closed,
    /// The receiver wants an offer.
    Ask,
    /// The receiver accepts an offer.
    Accept(Accept),
    /// The receiver's rules keep this publisher out.
    Refuse,
    /// The receiver reports its progress.
    Receipt(Receipt),
    /// The sender reports when the publisher was last alive, by the receiver's clock.
    Alive(Time),
}

/// Describes a publisher.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Offer {
    /// The publisher's liveliness token. The token itself may not have arrived yet, or may already be withdrawn.
    pub token: String,
    /// Subscriptions recognize duplicates by this number. Successive publishers of one journal have the same origin.
    pub origin: u32,
    /// How long a consumer's claim of an item lasts, if the publisher is a work queue.
    pub lease: Option<Duration>,
}

/// Describes the readers of a site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Accept {
    /// `None`: the receiver has nothing, and expects entry 1.
    pub receipt: Option<Receipt>,
    /// The subscriptions that match, but at most [`MAX_READERS`] of them.
    pub readers: Vec<Id>,
    /// The subscriptions that do not want every message.
    pub demands: Vec<(Id, Demand)>,
    /// The sequence numbers of the messages whose bytes the receiver has already. They follow the frame's extension.
    #[serde(skip)]
    pub held: Vec<u64>,
}

/// A position in a feed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The number of the last entry. Entries are numbered from 1.
    pub number: u64,
    /// The sequence number of the publisher's last message that was sent or skipped.
    pub sequence: u64,
    /// How many days the publisher has ended.
    pub days: u64,
}

/// One numbered element of a feed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The position of the feed after this entry.
    pub position: Position,
    /// How many messages the sender has dropped since the entry before.
    pub dropped: u64,
    /// What has happened.
    pub item: Item,
}

/// What happens in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Item {
    /// Nothing that readers see.
    Nothing,
    /// The publisher has sent a message.
    Message {
        /// The size of the message in bytes. The payload may lack the last message of a frame, if the receiver
        /// [holds](Accept::held) the message or its quota refuses it.
        length: usize,
        /// Nanoseconds since 1970.
        source_timestamp: i64,
        /// Only subscriptions that ask for history get it.
        is_history: bool,
    },
    /// The publisher has ended a day.
    EndOfDay,
    /// The publisher has finished its stream.
    Finished,
    /// The publisher's process has died.
    Broken,
    /// The publisher has left the graph.
    Left,
}

/// The progress of a site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Receipt {
    /// The position of the last entry that has arrived.
    pub position: Position,
    /// The reliable subscriptions that have not taken all arrived messages, each with the last message that it has
    /// taken.
    pub behind: Vec<(Id, u64)>,
    /// The items of a work queue that have arrived, and are not acknowledged.
    pub open: Vec<u64>,
}

fn append(part: &impl Serialize, bytes: &mut Vec<u8>) {
    // Nothing in a frame can fail to be written to a vector.
    let _ = postcard::to_extend(part, bytes);
}

impl Frame {
    /// Encodes the frame as the attachment of a Zenoh sample.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        append(self, &mut bytes);
        let Some(extension) = &self.extension else { return bytes };
        append(extension, &mut bytes);
        match (&self.body, extension) {
            (FrameBody::Accept(Accept { held, .. }), _) if !held.is_empty() => append(held, &mut bytes),
            (_, Extension::Entries(timing)) => timing.lost_upstream.append_to(&mut bytes),
            _ => {}
        }
        bytes
    }

    /// The opposite of [`to_bytes`](Self::to_bytes). `None`: it is no frame.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let (mut frame, rest): (Self, _) = postcard::take_from_bytes(bytes).ok()?;
        if let Ok((extension, rest)) = postcard::take_from_bytes(rest) {
            match (&mut frame.body, frame.extension.insert(extension)) {
                (FrameBody::Accept(accept), _) => accept.held = postcard::from_bytes(rest).unwrap_or_default(),
                (_, Extension::Entries(timing)) => timing.lost_upstream = UpstreamLosses::parse(rest),
                _ => {}
            }
        }
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_has_these_bytes() {
        let item = Item::Message { length: 300, source_timestamp: 4, is_history: true };
        let entry = Entry { position: Position { number: 4, sequence: 5, days: 6 }, dropped: 7, item };
        let frame = Frame { from: 1, feed: 2, round: 3, body: FrameBody::Entries(vec![entry]), extension: None };
        let bytes = frame.to_bytes();
        assert_eq!(bytes, [1, 2, 3, 1, 1, 4, 5, 6, 7, 1, 0xac, 2, 8, 1]);
        assert!((0..bytes.len()).all(|length| Frame::parse(&bytes[..length]).is_none()));
        assert_eq!(Frame::parse(&bytes), Some(frame.clone()));

        let feedback = Feedback { now: Time(8), longest: 9, max_age: None, was_late: true };
        let extended = Frame { extension: Some(Extension::Receiver(feedback)), ..frame.clone() };
        assert_eq!(extended.to_bytes(), [&bytes[..], &[2, 8, 9, 0, 1]].concat());
        let accept = Accept { receipt: None, readers: Vec::new(), demands: Vec::new(), held: vec![7] };
        let holding = Frame { body: FrameBody::Accept(accept), ..extended.clone() };
        assert_eq!(holding.to_bytes(), [1, 2, 3, 4, 0, 0, 0, 2, 8, 9, 0, 1, 1, 7]);
        assert_eq!(Frame::parse(&holding.to_bytes()), Some(holding));
        assert_eq!(Frame::parse(&extended.to_bytes()), Some(extended));
        assert_eq!(Frame::parse(&[&bytes[..], &[99]].concat()), Some(frame), "an extension of a later release");
        assert_eq!(parse_bridge_token(&bridge_token(3, 0xab, 9, "laptop")), Some((3, 0xab, "laptop")));
    }

    #[test]
    fn lost_history_follows_the_count_that_older_bridges_read() {
        let history = HistoryLosses { lost: 3..4, missing_at_start: 5..6, missing_now: 7, counted_ago: None };
        let cases: [(_, &[u8]); 3] = [
            (UpstreamLosses::default(), &[]),
            (UpstreamLosses { live: 1..2, ..UpstreamLosses::default() }, &[1, 2]),
            (UpstreamLosses { live: 1..2, history }, &[1, 2, 3, 4, 5, 6, 7, 0]),
        ];
        for (losses, bytes) in cases {
            let mut appended = Vec::new();
            losses.append_to(&mut appended);
            assert_eq!(appended, bytes);
            assert_eq!(UpstreamLosses::parse(bytes), losses);
            assert_eq!(postcard::from_bytes::<Range<u64>>(bytes).unwrap_or_default(), losses.live);
        }
    }
}
