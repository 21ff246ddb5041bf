//! The subscription to one recorded topic.

use super::latched::LatchedHistory;
use crate::file::chunk::{Chunk, Stamp};
use shoal_rmw::{
    graph, Durability, Error, Kind, LagBounds, MessageInfo, Node, Qos, Reliability, Result, Start, Subscription,
    SubscriptionOptions, TypeInfo,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most messages that a publisher keeps for one subscription.
const DEEPEST: u32 = 65_536;

/// How many messages a publisher keeps for the recorder: `FIRST` until their size is known, and never under `LEAST`.
const FIRST: u32 = 1024;
const LEAST: u32 = 16;

/// The recorder's subscription to a topic. It receives from all publishers, and no publisher waits for it.
pub(super) struct RecordedTopic {
    pub(super) topic: String,
    channel: u16,
    pub(super) subscription: Arc<Subscription>,
    start: Start,
    /// By GID. A topic has few publishers, so comparing GIDs is cheaper than hashing one for each message.
    publishers: BTreeMap<u128, Publisher>,
    pub(super) latched: LatchedHistory,
    /// Messages that their publishers overwrote before the recorder took them.
    pub(super) dropped: u64,
    /// The bytes that each publisher may keep for the recorder. `None`: no limit.
    buffer: Option<u64>,
    /// The size of the largest message so far.
    largest: usize,
    /// How many messages each publisher keeps. `None` while history is being taken, because a limit would cut it short.
    kept: Option<u32>,
    /// The last take failed.
    in_trouble: bool,
}

/// What the recorder knows of a publisher.
struct Publisher {
    /// The publisher's last sequence number when the recorder subscribed, or 0 if unknown. Later messages are live.
    bound: u64,
    /// Messages up to this sequence number were taken, counted as dropped, or are not expected.
    last: u64,
}

/// The destination of a taken message.
pub(super) struct Target<'a> {
    pub(super) chunk: &'a mut Chunk,
    /// Whether the message stays in the chunk. During a pause it is removed again, and kept only if it is latched.
    pub(super) is_written: bool,
    /// Converts a wall-clock time to a log time. A message for which this returns `None` is treated as during a pause.
    pub(super) log_time: &'a dyn Fn(u64) -> Option<u64>,
}

/// A requested QoS that is compatible with every publisher, so the recorder never causes an incompatible-QoS warning.
pub(super) fn any_offer() -> Qos {
    Qos { depth: DEEPEST, reliability: Reliability::BestEffort, durability: Durability::Volatile, ..Qos::default() }
}

impl RecordedTopic {
    /// Subscribes to a topic.
    pub(super) fn join(
        node: &Arc<Node>,
        topic: &str,
        ty: TypeInfo,
        start: Start,
        channel: u16,
        buffer: Option<u64>,
    ) -> Result<RecordedTopic> {
        Ok(RecordedTopic {
            topic: topic.to_owned(),
            channel,
            subscription: Subscription::starting(node, topic, ty, any_offer(), SubscriptionOptions::default(), start)?,
            start,
            publishers: BTreeMap::new(),
            latched: LatchedHistory::default(),
            dropped: 0,
            buffer,
            largest: 0,
            kept: None,
            in_trouble: false,
        })
    }

    /// Takes the next message, and returns the wall-clock time of its receipt. `None`: no message is pending.
    pub(super) fn take(&mut self, Target { chunk, is_written, log_time }: Target<'_>) -> Result<Option<u64>> {
        let mut taken = None;
        let stamp = chunk.add(|out| {
            taken = self.subscription.take_serialized(out)?.map(|info| (info, log_time(time(info.received_timestamp))));
            Ok::<_, Error>(taken.map(|(info, logged)| stamp(self.channel, &info, logged.unwrap_or(0))))
        })?;
        self.in_trouble = false;
        let Some(((info, logged), stamp)) = taken.zip(stamp) else { return self.divide_buffer().map(|()| None) };
        let (is_written, is_live) = (is_written && logged.is_some(), self.count(&info));
        self.latched.note(&info.gid, stamp, chunk.newest(), is_written);
        self.largest = self.largest.max(chunk.newest().len().next_power_of_two());
        if !is_written {
            chunk.drop_newest();
        }
        if is_live {
            self.divide_buffer()?;
        }
        Ok(Some(time(info.received_timestamp)))
    }

    /// Counts the messages that were lost before this message. Returns true if it was sent after the recorder
    /// subscribed.
    fn count(&mut self, info: &MessageInfo) -> bool {
        let (sequence, gid) = (info.publication_sequence, u128::from_ne_bytes(info.gid));
        if !self.publishers.contains_key(&gid) {
            let publisher = self.track_publisher(info);
            self.publishers.insert(gid, publisher);
        }
        let Some(Publisher { bound, last }) = self.publishers.get_mut(&gid) else { return true };
        self.dropped += sequence.saturating_sub(*last + 1);
        *last = sequence.max(*last);
        sequence > *bound
    }

    /// Sets up the tracking of a publisher, at its first message.
    fn track_publisher(&mut self, info: &MessageInfo) -> Publisher {
        // Reading the graph fails only after a shutdown, which the next take reports.
        let living = graph::endpoints(self.subscription.context(), Kind::Publisher, &self.topic).unwrap_or_default();
        let qos = living.iter().find(|publisher| publisher.gid == info.gid).map(|publisher| publisher.qos);
        qos.iter().for_each(|qos| self.latched.know(info.gid, qos, &living));
        match self.subscription.bounds().join_bound(&info.gid) {
            // The publisher started after the recorder, so every message that it did not keep counts as lost.
            Ok(bound)
                if self.start == Start::Oldest && qos.is_some_and(|qos| qos.durability == Durability::Volatile) =>
            {
                Publisher { bound, last: 0 }
            }
            // Latched history may have gaps where a lifespan has expired. Such gaps are not losses.
            Ok(bound) => Publisher { bound, last: bound },
            // The publisher has already left, so it is unknown what it sent before this message.
            Err(_) => Publisher { bound: 0, last: info.publication_sequence.saturating_sub(1) },
        }
    }

    /// Records that a take failed. Returns the reason only for the first of consecutive failures.
    pub(super) fn new_trouble(&mut self, reason: Error) -> Option<Error> {
        (!std::mem::replace(&mut self.in_trouble, true)).then_some(reason)
    }

    /// Converts the byte limit into a message count, so publishers keep fewer messages if the messages are large.
    fn divide_buffer(&mut self) -> Result<()> {
        let Some(buffer) = self.buffer else { return Ok(()) };
        let fitting = buffer.checked_div(self.largest as u64);
        let messages = Some(fitting.map_or(FIRST, |count| count.clamp(LEAST.into(), DEEPEST.into()) as u32));
        if self.kept != messages {
            self.subscription.bounds().set(LagBounds { messages, ..LagBounds::default() })?;
            self.kept = messages;
        }
        Ok(())
    }
}

fn time(timestamp: i64) -> u64 {
    u64::try_from(timestamp).unwrap_or(0)
}

fn stamp(channel: u16, info: &MessageInfo, logged: u64) -> Stamp {
    // MCAP has room for the lower half of the sequence number.
    Stamp {
        channel,
        sequence: info.publication_sequence as u32,
        received: logged,
        published: time(info.source_timestamp),
    }
}
