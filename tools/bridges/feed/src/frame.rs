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

use serde::{Deserialize, Serialize};
pub use shoal_bridge_core::member::Site;
use shoal_bridge_core::time::Time;
pub use shoal_registry::Release;
use shoal_rmw::Gid;
use shoal_rmw::KeyFields;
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
    /// The losses that no entry reports.
    pub lost_upstream: UpstreamLosses,
}

/// Running counts of lost messages. Each range starts at the count that the receiver has confirmed (or that does not
/// concern it), and ends at the current count.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct UpstreamLosses {
    /// All subscriptions count these.
    pub live: Range<u64>,
    /// Only the subscriptions that ask for history count these.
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
    /// The sender transmits the next entries. They have no timing while the sender does not know the receiver's clock.
    Entries(Vec<Entry>, Option<Timing>),
    /// The sender has no such feed.
    Closed,
    /// The receiver wants an offer.
    Ask,
    /// The receiver accepts an offer.
    Accept(Accept, Feedback),
    /// The receiver's rules keep this publisher out.
    Refuse,
    /// The receiver reports its progress.
    Receipt(Receipt, Feedback),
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
    /// The key fields of the type, which the receiving computer may not have installed.
    pub keys: Option<KeyFields>,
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
    /// The sequence numbers of the messages whose bytes the receiver has already.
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

impl Frame {
    /// Encodes the frame as the attachment of a Zenoh sample.
    pub fn to_bytes(&self) -> Vec<u8> {
        // Nothing in a frame can fail to be written to a vector.
        postcard::to_vec(self).unwrap_or_default()
    }

    /// The opposite of [`to_bytes`](Self::to_bytes). `None`: it is no frame.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes_exact(bytes).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_frame_is_read() {
        let item = Item::Message { length: 300, source_timestamp: 4, is_history: true };
        let entry = Entry { position: Position { number: 4, sequence: 5, days: 6 }, dropped: 7, item };
        let history = HistoryLosses { lost: 3..4, missing_at_start: 5..6, missing_now: 7, counted_ago: None };
        let lost_upstream = UpstreamLosses { live: 1..2, history };
        let ages = vec![Duration::from_secs(1)];
        let timing = Timing { sent: Time(8), longest_delay: None, max_age: None, ages, may_skip: true, lost_upstream };
        let accept = Accept { receipt: None, readers: Vec::new(), demands: Vec::new(), held: vec![7] };
        let feedback = Feedback { now: Time(8), longest: 9, max_age: None, was_late: true };
        for body in [FrameBody::Entries(vec![entry], Some(timing)), FrameBody::Accept(accept, feedback)] {
            let frame = Frame { from: 1, feed: 2, round: 3, body };
            let bytes = frame.to_bytes();
            assert!((0..bytes.len()).all(|length| Frame::parse(&bytes[..length]).is_none()));
            assert_eq!(Frame::parse(&[&bytes[..], &[0]].concat()), None);
            assert_eq!(Frame::parse(&bytes), Some(frame));
        }
    }

    #[test]
    fn the_token_of_a_bridge_has_its_domain_site_and_name() {
        assert_eq!(parse_bridge_token(&bridge_token(3, 0xab, 9, "laptop")), Some((3, 0xab, "laptop")));
    }
}
