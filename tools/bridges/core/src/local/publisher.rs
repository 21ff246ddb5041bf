//! The proxy of a remote publisher, which publishes its messages in the domain.
//!
//! Each message is checked against the peer's quotas. If shared memory or a KEEP_ALL subscription is full, a reliable
//! or latched message waits in a queue. A message that is given up is added to the subscriptions' lost counts.

use crate::endpoint::{Endpoint, HEADER, Serialized};
use crate::memory::{Account, Room, history};
use crate::rejections::Excess;
use crate::time::{self, Time, span};
use crate::traffic::Traffic;
use shoal_rmw::tools::{MAX_KEYS, Relayed, kept};
use shoal_rmw::{
    Durability, Error, Gid, KEEP_ALL_DEPTH, Liveliness, Node, Outgoing, Publisher, Qos, Reliability, Result,
};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// After a publish has timed out, the proxy refuses messages without waiting until a subscription takes one, but at
/// most for this time. The shorter time holds if no subscription reports its progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const UNEXPLAINED_STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// The messages that wait for room may have this many bytes, not counting the newest one.
const MAX_WAITING_BYTES: usize = 64 << 20;

/// Why a message was not published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unpublished {
    /// Shared memory is full, or a KEEP_ALL subscription is too far behind. A later try may succeed.
    NoRoom,
    /// Another try would fail too, usually because the message exceeds a quota.
    Refused,
}

/// The subscriptions that count a message as lost if it is not published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affected {
    /// All subscriptions.
    All,
    /// The transient-local subscriptions that joined after this time. The others received or counted the message.
    JoinedAfter(Time),
}

impl Affected {
    /// All transient-local subscriptions.
    pub const LATCHED: Self = Self::JoinedAfter(Time(0));
}

/// A publish that has waited in vain for a KEEP_ALL subscription.
struct Stall {
    since: Time,
    /// How far the subscriptions had read then.
    behind: Vec<(Gid, u64)>,
}

/// A message that has found no room.
struct Waiting {
    since: Time,
    bytes: Vec<u8>,
    relayed: Option<Relayed>,
    affected: Affected,
}

/// The local publisher that represents a remote one.
pub struct ProxyPublisher {
    node: Arc<Node>,
    endpoint: Endpoint,
    publisher: Arc<Publisher>,
    /// The shared memory that this proxy holds, which counts against the peer's quotas.
    account: Account,
    /// The quota `memory` has forced the proxy to keep fewer messages than its QoS asks for.
    is_history_limited: bool,
    gaps: Gaps,
    /// The publisher keeps its messages by key. `None`: no message has arrived yet.
    is_keyed: Option<bool>,
    max_age: Option<Duration>,
    /// A failure to publish was logged, and no message has been published since.
    has_warned: bool,
    stall: Option<Stall>,
    /// Oldest first.
    waiting: VecDeque<Waiting>,
    waiting_bytes: usize,
    /// How many messages of a topic without keys may wait.
    pub(super) max_waiting: u32,
}

impl ProxyPublisher {
    /// `endpoint` has its name in the domain. `max_age` is the user's age limit. The proxy has it as its lifespan, so
    /// that it also holds for late joiners and for slow subscriptions.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(node: &Arc<Node>, endpoint: Endpoint, account: Account, max_age: Option<Duration>) -> Result<Self> {
        let longest = max_age.and_then(|max_age| max_age.as_nanos().try_into().ok()).unwrap_or(Qos::INFINITE);
        let qos = Qos { lifespan: endpoint.qos.lifespan.min(longest), ..endpoint.qos };
        let publisher = Publisher::new(node, &endpoint.name, endpoint.type_info(), qos)?;
        if qos.liveliness == Liveliness::Automatic {
            publisher.assert_liveliness()?;
        }
        let depth = if qos.durability == Durability::TransientLocal { kept(qos.history, qos.depth) } else { 0 };
        Ok(Self {
            node: node.clone(),
            endpoint,
            publisher,
            account,
            is_history_limited: false,
            gaps: Gaps::new(depth.into()),
            is_keyed: None,
            max_age,
            has_warned: false,
            stall: None,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            max_waiting: kept(qos.history, qos.depth),
        })
    }

    /// The remote publisher, with its name in the domain.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The publisher in the domain. [`renew`](Self::renew) replaces it.
    pub fn publisher(&self) -> &Publisher {
        &self.publisher
    }

    /// Replaces the publisher with one that has sent nothing, which drops its latched messages.
    pub fn renew(&mut self) {
        match Self::new(&self.node, self.endpoint.clone(), self.account.renewed(), self.max_age) {
            Ok(renewed) => *self = renewed,
            Err(reason) => log::warn!("{:?}: old latched messages stay: {reason}", self.endpoint.name),
        }
    }

    /// Replaces the publisher with one that lacks the user's age limit, if it has one.
    pub fn remove_max_age(&mut self) {
        if self.max_age.take().is_some() {
            self.renew();
        }
    }

    /// Logs and records a message whose bytes have not arrived, because it exceeds the quota `message`.
    pub fn report_too_long(&self, length: usize) {
        self.account.report(Excess::Message, &self.endpoint.name, length);
    }

    /// Checks a message of `length` bytes against the quotas. `None`: it is refused. If necessary, the oldest history
    /// is dropped for it, which late joiners count as lost. Both cases are logged, and shown in the status.
    fn admit(&mut self, length: usize) -> Option<Room> {
        let room = match self.account.room_for(length) {
            Ok(room) => room,
            Err(excess) => {
                self.account.report(excess, &self.endpoint.name, length);
                return None;
            }
        };
        if room.is_short {
            self.account.report(Excess::Memory, &self.endpoint.name, length);
            self.is_history_limited = true;
        }
        if self.is_history_limited {
            self.publisher.as_proxy().limit_history(room.messages as u32);
        }
        Some(room)
    }

    /// Finds the key fields of the type when the first message arrives. A subscription exists by then, and has
    /// described them.
    fn find_keys(&mut self) {
        if self.is_keyed.is_some() {
            return;
        }
        let keys = self.node.context().key_fields(&self.endpoint.name, &self.endpoint.type_info());
        let kept = keys.map(|keys| self.publisher.keep_by_key(keys.into()));
        if let Some(Err(reason)) = &kept {
            log::warn!("{:?} keeps its newest messages whatever their keys are: {reason}", self.endpoint.name);
        }
        self.is_keyed = Some(matches!(kept, Some(Ok(()))));
    }

    /// Whether the proxy has published, and keeps its messages by key.
    pub fn is_keyed(&self) -> bool {
        self.is_keyed == Some(true)
    }

    /// Publishes a message, and returns the proxy's sequence number for it. The caller [counts](Self::count_lost) a
    /// message that it gives up.
    ///
    /// # Errors
    /// Why the message was not published. The reason was logged.
    pub fn publish(&mut self, now: Time, message: &dyn Outgoing) -> std::result::Result<u64, Unpublished> {
        if self.is_stalled(now) {
            return Err(Unpublished::NoRoom);
        }
        self.find_keys();
        let length = length_of(message);
        let room = self.admit(length).ok_or(Unpublished::Refused)?;
        self.stall = None;
        let reason = match self.publisher.publish(message) {
            Ok(sequence) => {
                self.account.add(length, room);
                let older = self.gaps.record_published();
                self.report_older_losses(older);
                self.has_warned = false;
                return Ok(sequence);
            }
            Err(reason) => reason,
        };
        if !self.has_warned {
            self.has_warned = true;
            log::warn!("cannot publish a message of {:?} from the network: {reason}", self.endpoint.name);
        }
        if matches!(reason, Error::Timeout(_)) {
            self.stall = Some(Stall { since: now, behind: self.behind() });
        }
        Err(match reason {
            Error::Timeout(_) | Error::Alloc { .. } => Unpublished::NoRoom,
            _ => Unpublished::Refused,
        })
    }

    /// Publishes a message that the network will not send again. A reliable or latched message that finds no room waits
    /// for [`retry`](Self::retry), until newer ones replace it. Returns what was published and what was lost, which the
    /// `affected` subscriptions have counted.
    pub fn publish_or_keep(&mut self, now: Time, message: &dyn Outgoing, affected: Affected) -> Traffic {
        let mut traffic = self.retry(now);
        let outcome = if self.waiting.is_empty() { self.publish(now, message) } else { Err(Unpublished::NoRoom) };
        let may_wait = self.endpoint.qos.reliability == Reliability::Reliable || history(&self.endpoint.qos) > 0;
        traffic += match outcome {
            Ok(_) => Traffic::message(length_of(message)),
            Err(Unpublished::NoRoom) if may_wait => self.keep(now, message, affected),
            Err(_) => self.give_up(1, affected),
        };
        traffic
    }

    fn keep(&mut self, now: Time, message: &dyn Outgoing, affected: Affected) -> Traffic {
        let mut bytes = vec![0; length_of(message)];
        bytes[..HEADER].copy_from_slice(&message.encapsulation());
        if message.write(&mut bytes[HEADER..]).is_err() {
            return self.give_up(1, affected);
        }
        // Keep more than the depth if a filter or a key could make an older message the one that a subscription needs.
        let depth = if self.has_filtered_subscription() { KEEP_ALL_DEPTH } else { self.max_waiting.max(1) };
        let depth = if self.is_keyed() { MAX_KEYS } else { depth as usize };
        let mut replaced = Traffic::default();
        while self.waiting.len() >= depth || self.waiting_bytes > MAX_WAITING_BYTES {
            let Some(oldest) = self.waiting.pop_front() else { break };
            self.waiting_bytes -= oldest.bytes.len();
            replaced += self.give_up(1, oldest.affected);
        }
        self.waiting_bytes += bytes.len();
        self.waiting.push_back(Waiting { since: now, bytes, relayed: message.relayed(), affected });
        replaced
    }

    /// Lets as many messages wait for room as the deepest subscription keeps, if the proxy's own depth is less. This is
    /// for a remote publisher whose real depth is not known.
    pub fn set_deepest_subscription(&mut self, depth: u32) {
        self.max_waiting = depth.max(kept(self.endpoint.qos.history, self.endpoint.qos.depth));
    }

    /// Whether a matched subscription has a content filter.
    pub fn has_filtered_subscription(&self) -> bool {
        self.publisher.as_proxy().any_subscription(|requested| requested.has_filter())
    }

    /// Whether messages wait for [`retry`](Self::retry).
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// How many messages wait for [`retry`](Self::retry).
    pub fn waiting_count(&self) -> usize {
        self.waiting.len()
    }

    /// Publishes the messages that wait, as far as there is room now. Returns what was published and what was lost.
    pub fn retry(&mut self, now: Time) -> Traffic {
        let mut traffic = Traffic::default();
        while let Some(oldest) = self.waiting.pop_front() {
            let has_expired = span(self.publisher.qos().lifespan).is_some_and(|lifespan| now - oldest.since > lifespan);
            let message = Serialized::new(&oldest.bytes, oldest.relayed);
            let outcome = if has_expired { Err(Unpublished::Refused) } else { self.publish(now, &message) };
            traffic += match outcome {
                Ok(_) => Traffic::message(oldest.bytes.len()),
                Err(Unpublished::Refused) => self.give_up(1, oldest.affected),
                Err(Unpublished::NoRoom) => {
                    self.waiting.push_front(oldest);
                    break;
                }
            };
            self.waiting_bytes -= oldest.bytes.len();
        }
        traffic
    }

    /// Adds messages that will never be published to the lost event of each subscription, and to that of a late joiner
    /// while they are part of the history. Returns them as traffic.
    pub fn count_lost(&mut self, count: u64) -> Traffic {
        if count > 0 {
            // This fails only after the bridge has left the domain.
            let _ = self.publisher.as_proxy().count_lost(count);
            let older = self.gaps.record_lost(count);
            self.report_older_losses(older);
        }
        Traffic::dropped(count)
    }

    /// Works like [`count_lost`](Self::count_lost) for history, which only transient-local subscriptions get. With
    /// `counted_ago`, the subscriptions that existed that long ago have already counted these messages.
    pub fn count_lost_history(&mut self, count: u64, counted_ago: Option<Duration>) -> Traffic {
        if count > 0 {
            // This fails only after the bridge has left the domain.
            let _ = self.publisher.as_proxy().count_lost_history(count, counted_ago);
            let older = self.gaps.record_lost(count);
            self.report_older_losses(older);
        }
        Traffic::dropped(count)
    }

    /// Works like [`count_lost_history`](Self::count_lost_history), but subscriptions that join later count nothing.
    /// This is for a history that is compared with the remote publisher's for each late joiner.
    pub fn count_lost_for_joiner(&mut self, count: u64, counted_ago: Option<Duration>) -> Traffic {
        if count > 0 {
            // This store comes first, so that a subscription that joins now does not count the messages. Both stores
            // are relaxed, so on a weakly ordered CPU its count can still be too high.
            self.gaps.before_history = self.gaps.before_history.saturating_add(count);
            self.publisher.as_proxy().set_lost_before_history(self.gaps.before_history);
            // This fails only after the bridge has left the domain.
            let _ = self.publisher.as_proxy().count_lost_history(count, counted_ago);
        }
        Traffic::dropped(count)
    }

    /// Counts messages as lost, for the subscriptions that would have received them.
    pub fn give_up(&mut self, count: u64, affected: Affected) -> Traffic {
        match affected {
            Affected::All => self.count_lost(count),
            Affected::JoinedAfter(_) if count == 0 => Traffic::default(),
            Affected::LATCHED => self.count_lost_history(count, None),
            Affected::JoinedAfter(joined) => self.count_lost_history(count, Some(time::now() - joined)),
        }
    }

    /// Stores in the registry how many losses are older than the history, so that a late joiner does not count those.
    fn report_older_losses(&self, count: Option<u64>) {
        if let Some(count) = count {
            self.publisher.as_proxy().set_lost_before_history(count);
        }
    }

    /// Records that the remote publisher was alive `age` ago.
    pub fn assert_liveliness(&self, age: Duration) {
        // This fails only after the bridge has left the domain.
        let _ = self.publisher.as_proxy().assert_liveliness(age);
    }

    /// The reliable subscriptions that have not taken everything, each with the last message that it has taken.
    pub fn behind(&self) -> Vec<(Gid, u64)> {
        if self.endpoint.qos.reliability != Reliability::Reliable {
            return Vec::new();
        }
        self.publisher.as_proxy().behind().unwrap_or_default()
    }

    /// Whether a publish has just timed out, and would probably block and time out again. Such waits are avoided,
    /// because the waiting thread also receives other topics.
    fn is_stalled(&self, now: Time) -> bool {
        self.stall.as_ref().is_some_and(|Stall { since, behind }| {
            let longest = if behind.is_empty() { UNEXPLAINED_STALL_TIMEOUT } else { STALL_TIMEOUT };
            now - *since < longest && *behind == self.behind()
        })
    }
}

impl Drop for ProxyPublisher {
    fn drop(&mut self) {
        while let Some(message) = self.waiting.pop_front() {
            self.give_up(1, message.affected);
        }
    }
}

/// The bytes of a message with its header.
fn length_of(message: &dyn Outgoing) -> usize {
    message.size().unwrap_or(0).saturating_add(HEADER)
}

/// Tracks which lost messages are still part of the history, so that a late joiner misses them. Messages are numbered
/// in the order in which they were published or lost.
struct Gaps {
    /// How many messages the publisher keeps for late joiners.
    depth: u64,
    next: u64,
    /// The numbers of the lost messages among the newest `depth`, oldest first. `before_history` counts the others.
    in_history: VecDeque<Range<u64>>,
    before_history: u64,
}

impl Gaps {
    fn new(depth: u64) -> Self {
        Self { depth, next: 0, in_history: VecDeque::new(), before_history: 0 }
    }

    /// Records a published message. Returns the number of losses that are older than the history, if it has changed.
    fn record_published(&mut self) -> Option<u64> {
        self.advance(1)
    }

    /// Works like [`record_published`](Self::record_published) for lost messages.
    fn record_lost(&mut self, count: u64) -> Option<u64> {
        self.in_history.push_back(self.next..self.next.saturating_add(count));
        self.advance(count)
    }

    fn advance(&mut self, count: u64) -> Option<u64> {
        self.next = self.next.saturating_add(count);
        let oldest = self.next.saturating_sub(self.depth);
        let before = self.before_history;
        while let Some(gap) = self.in_history.front_mut().filter(|gap| gap.start < oldest || gap.is_empty()) {
            let start = oldest.clamp(gap.start, gap.end);
            self.before_history += start - gap.start;
            gap.start = start;
            if gap.is_empty() {
                self.in_history.pop_front();
            }
        }
        (self.before_history != before).then_some(self.before_history)
    }
}
