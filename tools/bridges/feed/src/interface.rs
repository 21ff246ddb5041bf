//! The interfaces between a feed and the domain, and the frames that a feed hands to the network. The sender reads the
//! local publisher through a `Step`, and the receiver publishes through a `Sink`. Both produce `Transmit`s.

use crate::frame::{FrameBody, Id};
use crate::path::Path;
use shoal_bridge_core::local::cursor::Limits;
use shoal_bridge_core::local::outbound::JoinPoints;
use shoal_bridge_core::local::publisher::Unpublished;
use shoal_bridge_core::time::Time;
use shoal_rmw::tools::{Demand, Relayed};
use shoal_rmw::{Gid, Qos};
use std::ops::Range;
use std::time::Duration;

/// A message with more bytes counts as long. It fits no datagram, and would delay short messages on a slow link.
pub const MAX_SHORT_BYTES: usize = 8000;

/// A subscription of the domain.
#[derive(Clone, PartialEq)]
pub struct LocalSubscription {
    /// Identifies the subscription in the domain.
    pub gid: Gid,
    /// Identifies the subscription on the network.
    pub id: Id,
    /// The requested QoS profile.
    pub qos: Qos,
    /// `None`: the subscription wants every message.
    pub demand: Option<Demand>,
}

/// How far the earlier proxies of a remote publisher got. With it, a new proxy counts no loss twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watermark {
    /// They have published the messages up to this one, or have counted them as lost.
    pub sequence: u64,
    /// That holds for the subscriptions that existed at this time.
    pub at: Time,
    /// They have also counted the sender's running count of lost live messages up to this value.
    pub lost_live: u32,
    /// The same for the sender's running count of lost history.
    pub lost_history: u32,
}

/// The proxy: the local publisher that represents a remote publisher.
pub trait Sink {
    /// What carries the messages of a frame.
    type Payload: Clone;

    /// The bytes of a payload.
    fn length(payload: &Self::Payload) -> usize;
    /// Replaces the proxy with a new publisher that has sent nothing, which drops its latched messages.
    fn renew(&mut self);
    /// Records that a volatile subscription has joined. Older messages may still arrive for the other subscriptions.
    fn on_new_subscription(&mut self) {}
    /// Prepares for the first message. With a `lease` (how long a consumer's claim of a message lasts), the proxy
    /// becomes a work queue. Returns false if that fails.
    fn prepare(&mut self, lease: Option<Duration>) -> bool;
    /// A number that changes with each call of [`renew`](Self::renew).
    fn identity(&self) -> u32;
    /// Publishes these bytes of the payload, which are `age` old, and returns the proxy's sequence number for them.
    fn publish(
        &mut self,
        payload: &Self::Payload,
        at: Range<usize>,
        relayed: Relayed,
        age: Duration,
    ) -> Result<u64, Unpublished>;
    /// `count` messages before this source timestamp are missing. Returns how many of them a DDS bridge has not
    /// delivered either.
    fn missing_on_both_bridges(&mut self, count: u64, _before: i64) -> u64 {
        count
    }
    /// Counts `count` messages as lost for all subscriptions.
    fn count_lost(&mut self, count: u64);
    /// Counts messages as lost for the subscriptions that ask for history, except those that existed at the time
    /// `counted_at`.
    fn count_lost_history(&mut self, count: u64, counted_at: Option<Time>);
    /// Works like [`count_lost_history`](Self::count_lost_history), but subscriptions that join later count nothing.
    fn count_lost_for_joiner(&mut self, count: u64, counted_at: Option<Time>);
    /// Ends a day.
    fn end_day(&mut self);
    /// Ends the stream as finished.
    fn finish(&mut self);
    /// Ends the stream as broken, unless it is already finished.
    fn mark_broken(&mut self);
    /// The remote publisher was alive `age` ago.
    fn assert_liveliness(&mut self, age: Duration);
    /// The reliable subscriptions that have not taken everything, each with the last message that it has taken.
    fn behind(&self) -> Vec<(Gid, u64)>;
    /// Whether an item of the proxy's work queue is acknowledged.
    fn is_acknowledged(&self, item: u64) -> bool;
}

/// The arguments that each call of the sender needs.
pub struct Step<'a, S> {
    /// The current time.
    pub now: Time,
    /// The publisher's messages.
    pub stream: &'a S,
    /// The subscriptions of the site that match the publisher.
    pub join_points: &'a mut JoinPoints<Id>,
    /// The measured clock and round trip of the site.
    pub path: &'a mut Path,
    /// Which messages have to cross.
    pub limits: Limits,
}

/// A message that was not sent, because it exceeds the receiver's quota.
pub struct TooLong {
    /// The bytes of the message.
    pub length: usize,
    /// The most bytes that the receiver accepts.
    pub longest: u64,
}

/// How a frame travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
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
pub struct Transmit {
    /// The attempt to run the feed that the frame belongs to.
    pub round: u32,
    /// The content of the frame.
    pub body: FrameBody,
    /// The bytes of the messages.
    pub payload: Vec<u8>,
    /// How the frame travels.
    pub lane: Lane,
}

impl Transmit {
    /// A frame without messages.
    pub fn urgent(round: u32, body: FrameBody) -> Self {
        Self { round, body, payload: Vec::new(), lane: Lane::Urgent }
    }
}
