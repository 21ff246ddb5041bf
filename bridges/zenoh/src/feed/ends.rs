//! The interfaces between a feed and the domain, and the frames that a feed hands to the network. A *feed* brings one
//! publisher's stream to another bridge. A *frame* is one protocol message of a feed.

use crate::format::attachment::Gid;
use crate::format::frame::{Extension, FrameBody};
use shoal_rmw::{Ending, Peeked, Relayed, Result};
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

/// The stream of a publisher. Its messages can be read again as long as the publisher keeps them.
pub(crate) trait Stream {
    /// The sequence number of the publisher's last message.
    fn head(&self) -> u64;
    /// The last message before this bridge began to read.
    fn start(&self) -> u64;
    /// The last message of a day (a session within the stream). Days count from 1. `None`: the day has not ended.
    fn end_of_day(&self, day: u64) -> Option<u64>;
    fn ending(&self) -> Option<Ending>;
    fn has_left(&self) -> bool;
    /// How long ago a publisher with manual liveliness has asserted its liveliness.
    fn asserted_ago(&self) -> Option<Duration>;
    /// Appends the first of these messages that the publisher still has.
    fn peek(&self, messages: RangeInclusive<u64>, out: &mut Vec<u8>) -> Result<Option<Peeked>>;
    /// The publisher's work queue, if it has one.
    fn queue(&self) -> Result<Option<Box<dyn Queue>>>;
}

/// A publisher's work queue, from which the bridge claims items for remote consumers. See [`shoal_rmw::RelayedQueue`].
pub(crate) trait Queue: Send {
    fn lease(&self) -> Duration;
    fn floor(&mut self, head: u64) -> u64;
    fn claim(&mut self, head: u64) -> Option<u64>;
    fn acknowledge(&mut self, item: u64);
    fn give_back(&mut self, item: u64);
}

/// Why a message was not published.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unpublished {
    /// There is no room for the message now.
    NoRoom,
    /// Another try would fail, too.
    Refused,
}

/// The *stand-in*: the local publisher that represents a remote publisher.
pub(crate) trait Sink {
    /// What carries the messages of a frame.
    type Payload: ?Sized;

    /// Replaces the stand-in with a new publisher that has sent nothing, which drops its latched messages.
    fn renew(&mut self);
    /// Prepares for the first message. With a `lease` (how long a consumer's claim of a message lasts), the stand-in
    /// becomes a work queue. Returns false if that fails.
    fn prepare(&mut self, lease: Option<Duration>) -> bool;
    /// A number that changes with each call of [`renew`](Self::renew).
    fn identity(&self) -> u32;
    /// Publishes these bytes of the payload, and returns the stand-in's sequence number for the message.
    fn publish(
        &mut self,
        payload: &Self::Payload,
        at: Range<usize>,
        relayed: Relayed,
    ) -> std::result::Result<u64, Unpublished>;
    fn end_day(&mut self);
    fn finish(&mut self);
    /// Ends the stream as broken, unless it is already finished.
    fn break_off(&mut self);
    /// The remote publisher was alive `age` ago.
    fn was_alive(&mut self, age: Duration);
    /// The reliable subscriptions that have not taken everything, each with the last message that it has taken.
    fn behind(&self) -> Vec<(Gid, u64)>;
    /// Whether an item of the stand-in's work queue is acknowledged.
    fn is_acknowledged(&self, item: u64) -> bool;
}

/// How a frame travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// With the priority of the publisher's short messages.
    Short,
    /// With the priority of a publisher that has sent a long message.
    Long,
    /// Before all messages.
    Urgent,
    /// Before all messages, and best effort: the link does not resend the frame if it is lost.
    Datagram,
}

/// A frame for the other end.
#[derive(Clone, Debug)]
pub(crate) struct Transmit {
    pub(crate) round: u32,
    pub(crate) says: FrameBody,
    pub(crate) extension: Option<Extension>,
    pub(crate) payload: Vec<u8>,
    pub(crate) lane: Lane,
}

impl Transmit {
    /// A frame without messages.
    pub(crate) fn urgent(round: u32, says: FrameBody) -> Self {
        Self { round, says, extension: None, payload: Vec::new(), lane: Lane::Urgent }
    }
}
