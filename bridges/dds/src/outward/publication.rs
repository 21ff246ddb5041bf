//! Sends the messages of one local publisher to its DDS writer.

use super::mirror::Mirror;
use crate::entity::{Guid, CYCLONE_DISCOVERY};
use crate::error::Result;
use crate::payload::Payload;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::{least, now, span};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_rmw::{is_lossless, kept, Durability, Liveliness, PublisherProgress, Qos, Relay};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// At most this many messages of one publisher are sent before the other publishers of the topic get their turn.
const BATCH: usize = 64;

/// The bridge sends a burst completely, even beyond the publisher's depth. But a message that has waited for this long is
/// skipped if newer messages have replaced it in the publisher's history.
const STALE: Duration = Duration::from_millis(500);

/// The pause after a lossless writer has refused a message because its history is full.
const RETRY: Duration = Duration::from_millis(10);

/// The shortest and the longest interval at which a manual publisher's assertions are passed on.
const ASSERTION_PERIOD: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(1)];

/// The state that all publishers of a topic share.
pub(super) struct TopicLimits {
    pub(super) budget: Budget,
    pub(super) counter: Counter,
}

pub(super) struct Publication {
    pub(super) progress: PublisherProgress,
    /// The DDS readers whose relays match the publisher.
    pub(super) readers: BTreeSet<Guid>,
    /// `None`: the main loop has not created the writer yet.
    pub(super) mirror: Option<Arc<Mirror>>,
    pub(super) qos: Qos,
    /// The last message that was written or skipped.
    pub(super) sent: u64,
    pub(super) has_written: bool,
    has_warned: bool,
    /// When the publisher's liveliness was last checked.
    liveliness_checked: Option<Instant>,
}

impl Publication {
    pub(super) fn new(progress: PublisherProgress, qos: Qos) -> Self {
        let (readers, mirror, has_written, has_warned, liveliness_checked) = Default::default();
        Self { progress, readers, mirror, qos, sent: progress.bound, has_written, has_warned, liveliness_checked }
    }

    /// Records the publisher's progress, as the relay of one reader reports it.
    pub(super) fn update(&mut self, reader: Guid, relay: &Relay, progress: PublisherProgress) {
        if progress.journal != self.progress.journal && !self.has_written {
            // The publisher has started a journal before its first message, which changes all sequence numbers.
            (self.progress, self.sent) = (progress, progress.bound);
        }
        self.progress.update(progress);
        // From its first message on, the DDS writer has the history for later readers.
        if self.readers.insert(reader) && relay.qos().durability == Durability::TransientLocal && !self.has_written {
            self.sent = self.sent.min(self.progress.head.saturating_sub(history(&self.qos)));
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.progress.has_left && self.sent >= self.progress.head
    }

    /// Sends the next messages, and returns when there is more to do without a new message.
    pub(super) fn send(
        &mut self,
        relay: &Relay,
        limits: &mut TopicLimits,
        buffer: &mut Payload,
    ) -> Result<Option<Instant>> {
        let Some(mirror) = self.mirror.clone() else { return Ok(None) };
        let ready = mirror.writer.lock().created + CYCLONE_DISCOVERY;
        if ready > Instant::now() && self.readers.iter().any(|reader| reader.participant().is_cyclone()) {
            return Ok(Some(ready));
        }
        let mut due = None;
        for _ in 0..BATCH {
            if self.sent >= self.progress.head || due.is_some() {
                break;
            }
            due = match limits.budget.spent_until(now()) {
                Some(free) => Some(Instant::now() + (free - now())),
                None => self.send_next(&mirror, relay, limits, buffer)?,
            };
        }
        let more = (self.sent < self.progress.head).then(|| due.unwrap_or_else(Instant::now));
        Ok(least([more, self.forward_liveliness(&mirror, relay)?]))
    }

    /// Writes or skips the next message. Returns when to try again if the writer has no room for it.
    fn send_next(
        &mut self,
        mirror: &Mirror,
        relay: &Relay,
        TopicLimits { budget, counter }: &mut TopicLimits,
        buffer: &mut Payload,
    ) -> Result<Option<Instant>> {
        let (head, policy, writer_qos) = (self.progress.head, budget.policy, &mirror.endpoint.qos);
        if policy.drops() && policy.is_limited() {
            self.skip_to(head.saturating_sub(history(&self.qos).max(1)), counter);
        }
        buffer.0.clear();
        let found = relay.peek(self.progress.slot, self.sent + 1..=head, &mut buffer.0)?;
        self.skip_to(found.map_or(head, |found| found.sequence - 1), counter);
        let Some(found) = found else { return Ok(None) };
        let replaced = head.saturating_sub(kept(writer_qos.history, writer_qos.depth).max(1).into());
        if found.age > STALE && found.sequence <= replaced && !is_lossless(writer_qos) {
            self.skip_to(replaced, counter);
        } else if policy.max_age.is_some_and(|max_age| found.age > max_age) {
            self.skip_to(found.sequence, counter);
        } else if let Err(reason) = mirror.writer.lock().write(buffer) {
            if is_lossless(writer_qos) && !self.progress.has_left {
                return Ok(Some(Instant::now() + RETRY));
            }
            if !std::mem::replace(&mut self.has_warned, true) {
                log::warn!("cannot send a message of {:?} to DDS: {reason}", mirror.endpoint.name);
            }
            // A full writer would block for each remaining message of a publisher that has left.
            self.skip_to(if self.progress.has_left { head } else { found.sequence }, counter);
        } else {
            (self.sent, self.has_written) = (found.sequence, true);
            budget.spend(now(), buffer.0.len());
            counter.add(Traffic::message(buffer.0.len()));
        }
        Ok(None)
    }

    /// Drops the messages that would be stale by the time that the publisher gets a writer.
    pub(super) fn skip_all_but_history(&mut self, counter: &Counter) {
        self.skip_to(self.progress.head.saturating_sub(history(&self.qos)), counter);
    }

    /// Skips the messages up to this one. Those from before the first reader joined do not count as dropped.
    fn skip_to(&mut self, sequence: u64, counter: &Counter) {
        if sequence > self.sent {
            counter.add(Traffic::dropped(sequence.saturating_sub(self.sent.max(self.progress.bound))));
            self.sent = sequence;
        }
    }

    /// Passes the assertions of a manual publisher on to its writer. Returns when to check again.
    fn forward_liveliness(&mut self, mirror: &Mirror, relay: &Relay) -> Result<Option<Instant>> {
        if self.qos.liveliness == Liveliness::Automatic {
            return Ok(None);
        }
        let lease = span(self.qos.lease).unwrap_or(Duration::MAX);
        let period = (lease / 4).clamp(ASSERTION_PERIOD[0], ASSERTION_PERIOD[1]);
        let unchecked = self.liveliness_checked.map_or(lease, |checked| checked.elapsed());
        if self.liveliness_checked.is_none() || unchecked >= period {
            self.liveliness_checked = Some(Instant::now());
            if relay.asserted_ago(self.progress.slot).is_some_and(|age| age <= unchecked.min(lease)) {
                mirror.writer.lock().assert_liveliness()?;
            }
        }
        Ok(self.liveliness_checked.map(|checked| checked + period))
    }
}
