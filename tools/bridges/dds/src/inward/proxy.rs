//! The publisher that represents one DDS writer in the domain.
//!
//! DDS does not announce how many messages a latched writer keeps. So the proxy has no history in the domain. The
//! writer sends its history to the reader of each late joiner, and the proxy publishes that history again. The other
//! subscriptions recognize those messages by their numbers, and skip them. Where the newest message is all that a late
//! joiner would get, the proxy can repeat that message without the writer.
//!
//! Each subscription has its own DDS reader, so [`Proxy::receive`] gets each message several times. A new message is
//! published only from one of the [`PrimaryReaders`], which skip no message that another reader will still get. A
//! *live* copy is for all subscriptions, any other only for latched ones. [`Incarnation`] detects a restarted writer.
//! It also stores, for the writer's next proxy, what the subscriptions have received. [`LossAttribution`] decides which
//! subscriptions count a loss. The numbers of messages are the DDS writer's sequence numbers.
//!
//! A subscription with bounds that rejoins may get only the newest message of the history, and logs that.

use super::forwarded::{ForwardedHistory, MAX_DEPTH, depth_for};
use super::incarnation::Incarnation;
use super::loss_attribution::LossAttribution;
use super::primary_readers::{AcceptedCopy, PrimaryReaders, is_latched};
use crate::entity::SampleInfo;
use crate::error::Result;
use crate::payload::Payload;
use crate::warnings::{LOG_TOPIC, Warning, Warnings};
use shoal_bridge_core::endpoint::{Endpoint, Serialized};
use shoal_bridge_core::handover::MessageNames;
use shoal_bridge_core::local::publisher::{Affected, ProxyPublisher};
use shoal_bridge_core::losses::Losses;
use shoal_bridge_core::memory::{Account, MemoryQuotas};
use shoal_bridge_core::time::{self, Time, span, wall};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_bridge_core::transit::Transit;
use shoal_rmw::tools::{Relayed, kept};
use shoal_rmw::{Gid, Node, Qos, Reliability, qos_compatible};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

const UNPUBLISHED: &str = "they exceeded a quota, or found no room in shared memory or in a KEEP_ALL subscription";
const UNDELIVERED: &str = "DDS has not delivered them";
const INTERRUPTED: &str = "they were published while no bridge ran, or during a long outage";

/// A writer that sends its history again reaches its newest message within this time.
const MAX_REPETITION_TIME: Duration = Duration::from_secs(10);

/// The bridge warns if a best-effort subscription waits longer than this for a reliable reader.
const NOTABLE_DELAY: Duration = Duration::from_millis(150);

/// The settings and counters for the messages of one writer.
pub(super) struct ProxySettings {
    pub(super) counter: Counter,
    pub(super) memory: Arc<MemoryQuotas>,
    /// The writer's participant, as the quotas name it.
    pub(super) peer: String,
    pub(super) max_age: Option<Duration>,
    /// Another bridge passes the messages on, so the proxy repeats none.
    pub(super) is_forwarded: bool,
    /// Matches messages with the Zenoh bridge's copies of them. `None`: no Zenoh bridge could carry this writer.
    pub(super) names: Option<MessageNames>,
}

impl ProxySettings {
    fn local(&self, node: &Arc<Node>, writer: &Endpoint, depth: u32) -> Result<ProxyPublisher> {
        let account = Account::new(&self.memory, &self.peer, &Qos { depth: depth.max(1), ..writer.qos });
        let endpoint = Endpoint { qos: Qos { depth, ..writer.qos }, ..writer.clone() };
        Ok(ProxyPublisher::new(node, endpoint, account, self.max_age)?)
    }
}

pub(super) struct Proxy {
    node: Arc<Node>,
    /// Only for a latched writer that is forwarded: the proxy then keeps a history itself, and repeats no message.
    forwarded: Option<ForwardedHistory>,
    pub(super) local: ProxyPublisher,
    settings: ProxySettings,
    transit: Transit,
    incarnation: Incarnation,
    pub(super) primary_readers: PrimaryReaders,
    /// The newest message of a latched writer.
    newest: Option<(Relayed, Payload)>,
    has_received: bool,
    attribution: LossAttribution,
    /// The last message that volatile subscriptions received or counted as lost under an earlier proxy. `None` once
    /// they have received a message from this proxy.
    resumes_after: Option<u64>,
    /// The losses of volatile subscriptions that are not in their lost event yet.
    volatile_losses: u64,
    volatile_subscriptions: Vec<Gid>,
    /// The depth of the deepest subscription.
    deepest: u32,
    copies: Copies,
    best_effort_subscriptions: Vec<Gid>,
    /// A message that a best-effort reader has received before the primary readers, and when. Only for a warning.
    awaited: Option<(u64, Time)>,
    /// The last message that was published early, for best-effort subscriptions only.
    last_ahead: u64,
    /// Since when a latched writer has sent only numbers below its highest: it resends its history, or has restarted.
    repeats_since: Option<Time>,
    losses: Losses,
    pub(super) warnings: Warnings,
}

impl Proxy {
    pub(super) fn new(
        node: &Arc<Node>,
        writer: &Endpoint,
        incarnation: Incarnation,
        settings: ProxySettings,
    ) -> Result<Self> {
        let forwarded = (settings.is_forwarded && is_latched(&writer.qos)).then(ForwardedHistory::default);
        let depth = match forwarded {
            Some(_) => MAX_DEPTH,
            None if is_latched(&writer.qos) => 0,
            None => writer.qos.depth,
        };
        Ok(Self {
            node: node.clone(),
            primary_readers: PrimaryReaders::new(forwarded.is_some()),
            forwarded,
            local: settings.local(node, writer, depth)?,
            settings,
            transit: Transit::default(),
            resumes_after: incarnation.last_live(),
            attribution: LossAttribution::new(incarnation.counted().filter(|_| is_latched(&writer.qos))),
            incarnation,
            newest: None,
            has_received: false,
            volatile_losses: 0,
            volatile_subscriptions: Vec::new(),
            best_effort_subscriptions: Vec::new(),
            deepest: 0,
            copies: Copies::default(),
            awaited: None,
            last_ahead: 0,
            repeats_since: None,
            losses: Losses::default(),
            warnings: Warnings::default(),
        })
    }

    pub(super) fn qos(&self) -> &Qos {
        self.local.publisher().qos()
    }

    pub(super) fn matches(&self, reader: &Qos) -> bool {
        qos_compatible(self.qos(), reader).is_ok()
    }

    /// Call this before the primary readers are chosen again.
    pub(super) fn add_reader(&mut self, reader: Gid, qos: &Qos) {
        if is_latched(qos) {
            self.attribution.record_join(!self.primary_readers.has_waiting_joiner());
        }
        self.primary_readers.add_reader(reader, qos);
    }

    /// `readers` are all readers of the topic, sorted by age.
    pub(super) fn choose_primary_readers(&mut self, readers: &[(Gid, Qos)]) {
        let matching: Vec<_> = readers.iter().filter(|(_, qos)| self.matches(qos)).copied().collect();
        let had_primary = !self.primary_readers.is_empty();
        let had_volatile = self.primary_readers.has_volatile();
        self.primary_readers.choose(&matching);
        self.deepest = matching.iter().map(|(_, qos)| qos.depth).max().unwrap_or(0);
        self.local.set_deepest_subscription(self.deepest);
        let volatile = matching.iter().filter(|(_, qos)| !is_latched(qos));
        self.volatile_subscriptions = volatile.map(|(gid, _)| *gid).collect();
        let best_effort = matching.iter().filter(|(_, qos)| qos.reliability == Reliability::BestEffort);
        self.best_effort_subscriptions = best_effort.map(|(gid, _)| *gid).collect();
        self.awaited = None;
        if had_volatile && !self.primary_readers.has_volatile() {
            self.incarnation.end_live();
            self.resumes_after = None;
            self.volatile_losses = 0;
        }
        self.report_volatile_losses();
        if had_primary && self.primary_readers.is_empty() {
            self.incarnation.set_unwanted();
            self.attribution.forget_messages();
            // The proxy will not learn of newer messages.
            self.newest = None;
        }
    }

    /// How many messages the slowest subscription has not taken, including those that wait for room. Zero unless all
    /// subscriptions are reliable and KEEP_ALL.
    pub(super) fn lossless_lag(&self) -> usize {
        let lag = self.local.publisher().as_proxy().lossless_lag() as usize;
        if lag == 0 { 0 } else { lag + self.local.waiting_count() }
    }

    pub(super) fn keeps_history(&self) -> bool {
        self.forwarded.is_some()
    }

    /// Whether the proxy keeps a message for late joiners, but no longer learns of newer ones.
    pub(super) fn is_outdated(&self) -> bool {
        self.forwarded.is_some() && self.primary_readers.last > 0 && self.primary_readers.is_empty()
    }

    /// The bytes of the history that the writer would send to a late joiner. `None`: only the writer knows that
    /// history.
    pub(super) fn known_history(&self, joiner: &Qos) -> Option<usize> {
        let (_, message) = self.newest.as_ref().filter(|_| span(self.qos().lifespan).is_none())?;
        let wants_only_newest = kept(joiner.history, joiner.depth) == 1 && !self.local.is_keyed();
        // A filter may reject the newest message, and accept an older one.
        let is_enough =
            self.primary_readers.last == 1 || (wants_only_newest && !self.local.has_filtered_subscription());
        is_enough.then_some(message.0.len())
    }

    /// Publishes the [known history](Self::known_history) for a late joiner.
    pub(super) fn repeat_history(&mut self, now: Time) {
        // A message that still waits for room is the newest one, and the late joiner will get it.
        if self.local.has_waiting() {
            return;
        }
        self.make_room(now, self.newest.as_ref().map(|(_, message)| message.0.len()));
        if let Some((relayed, message)) = &self.newest {
            let history = message.outgoing(Some(Relayed { is_history: true, ..*relayed }));
            self.local.publish_or_keep(now, &history, Affected::JoinedAfter(self.attribution.newest_join));
        }
    }

    /// Publishes a message that the DDS reader of the subscription `reader` has received, unless it is a duplicate.
    pub(super) fn receive(&mut self, now: Time, reader: Gid, info: SampleInfo, message: Payload) {
        let sequence = info.sequence;
        let is_volatile = self.primary_readers.is_volatile(reader, sequence);
        self.count_interruption(now, sequence, is_volatile);
        // If the writer has restarted, forget everything about its earlier messages.
        if self.incarnation.observe(&info, self.primary_readers.has_gone_back(reader, sequence), is_volatile) {
            self.resumes_after = None;
            self.awaited = None;
            self.last_ahead = 0;
            self.primary_readers.restart();
            self.attribution.forget_messages();
            self.transit = Transit::default();
            if self.repeats_since.is_some() {
                self.report(now, Warning::UnnoticedRestart);
            }
        }
        if is_latched(self.qos()) && sequence < self.incarnation.last() {
            self.repeats_since.get_or_insert(now);
        } else {
            self.repeats_since = None;
        }

        // Decide whether this copy is published. Messages that a forwarded proxy has held back go first.
        let accepted = self.primary_readers.receive(reader, sequence);
        self.serve_best_effort(now, reader, info, &message);
        if let (Some(forwarded), Some(first_live)) = (&mut self.forwarded, self.primary_readers.first_volatile) {
            let decided = forwarded.decide(first_live);
            self.publish_all(now, decided);
        }
        if let Some(accepted) = accepted {
            let is_counted_as_lost = accepted.is_live && self.attribution.is_ahead(sequence);
            if !is_counted_as_lost {
                self.deliver(now, reader, info, accepted, message);
            }
        }

        // Store a time for the next proxy: the latched subscriptions that existed then have received all messages so
        // far, or counted them as lost. `Time::default()` is before every subscription, and so stands for none.
        if self.local.has_waiting() {
            // Messages that wait for room are lost if the bridge dies now.
            self.incarnation.set_counted_at(Time::default());
        } else if sequence == self.incarnation.last() {
            let is_held = self.forwarded.as_ref().is_some_and(ForwardedHistory::is_holding);
            let is_delivered = self.primary_readers.last >= sequence && !is_held;
            self.incarnation.set_counted_at(if is_delivered { self.attribution.newest_join } else { Time::default() });
        }
    }

    /// Counts the gap before an accepted copy as lost, and publishes the copy unless it is too old.
    fn deliver(&mut self, now: Time, reader: Gid, info: SampleInfo, accepted: AcceptedCopy, message: Payload) {
        let SampleInfo { sequence, source_timestamp, .. } = info;
        let AcceptedCopy { is_new, is_live, lost } = accepted;
        if !is_new && self.settings.is_forwarded {
            return self.count_missing_history(now, sequence, is_live);
        }
        if self.primary_readers.is_overtaken(reader, sequence) {
            self.count(now, Traffic::dropped(1), "a new message has overtaken this part of a late joiner's history");
        }

        // Count the gap, except the messages that the Zenoh bridge has published or counted. The `repeated` ones were
        // handled by an earlier proxy, and count only for the subscriptions that have joined since.
        // A gap of a reliable writer with keys is no loss: newer messages with the same keys have replaced those.
        let has_replaced = info.writer.has_key() && self.qos().reliability == Reliability::Reliable;
        let lost = if has_replaced { 0 } else { lost };
        let lost = self.settings.names.as_ref().map_or(lost, |names| names.lost(now, lost, source_timestamp));
        let (repeated, affected) = self.attribution.repeated_before(sequence, lost);
        let mut undelivered = self.local.give_up(repeated, affected);
        undelivered += self.local.count_lost(lost - repeated);
        self.count(now, undelivered, UNDELIVERED);

        let is_late = self.settings.max_age.is_some_and(|max_age| {
            if is_new {
                self.transit.may_be_too_late(now, wall(), source_timestamp, max_age)
            } else {
                self.transit.is_old(now, wall(), source_timestamp, max_age)
            }
        });
        if !is_late {
            self.check_lifespan(now, source_timestamp);
        }
        let origin = self.incarnation.origin();
        let mut relayed =
            Relayed { origin, sequence: sequence as u32, is_history: !is_live, is_early: false, source_timestamp };
        // If both bridges carry the writer, they must give a message the same origin and number.
        if let Some(names) = &mut self.settings.names {
            let Some(named) = names.name(now, &self.local.endpoint().name, relayed, Duration::ZERO) else {
                return self.count_lost(now, 1, "a newer message has come through Zenoh before them");
            };
            relayed = named;
        }
        if self.forwarded.is_some() && !is_late {
            return self.forward(now, sequence, relayed, message);
        }
        let traffic = if is_late {
            Traffic::dropped(1)
        } else {
            // Some subscriptions skip a repeated message, and volatile ones skip all history.
            let is_copy = !is_new || (!is_live && self.primary_readers.has_volatile());
            self.make_room(now, is_copy.then_some(message.0.len()));
            let affected = self.attribution.affected(sequence, accepted, self.primary_readers.has_volatile());
            let outgoing = Serialized { age: info.age, ..message.outgoing(Some(relayed)) };
            let traffic = self.local.publish_or_keep(now, &outgoing, affected);
            // All subscriptions have counted this loss, so `receive` must ignore a later live copy of the message.
            if affected == Affected::All && !is_live && traffic.messages == 0 && !self.local.has_waiting() {
                self.attribution.record_ahead(sequence);
            }
            traffic
        };
        self.count(now, traffic, if is_late { "they were older than max-age" } else { UNPUBLISHED });
        if sequence == self.primary_readers.last && is_latched(self.qos()) {
            self.newest = (traffic.dropped == 0).then_some((relayed, message));
        }
    }

    /// Warns if a message has used up a quarter of its lifespan, because the lifespan starts again in the domain.
    fn check_lifespan(&mut self, now: Time, source_timestamp: i64) {
        let Some(lifespan) = span(self.qos().lifespan) else { return };
        if self.local.endpoint().name != LOG_TOPIC && self.transit.is_old(now, wall(), source_timestamp, lifespan / 4) {
            self.report(now, Warning::LongerLocalLifespan);
        }
    }

    /// Publishes an early copy for best-effort subscriptions while a reliable primary reader waits for a
    /// retransmission. Call this after the primary readers have seen the message.
    fn serve_best_effort(&mut self, now: Time, reader: Gid, info: SampleInfo, message: &Payload) {
        let SampleInfo { sequence, source_timestamp, .. } = info;
        let last = self.primary_readers.last;
        let published = self.awaited.take_if(|(awaited, _)| *awaited <= last);
        if published.is_some_and(|(_, since)| now - since > NOTABLE_DELAY) {
            self.report(now, Warning::DelayedBestEffort);
        }
        if sequence <= last.max(self.last_ahead) || !self.best_effort_subscriptions.contains(&reader) {
            return;
        }
        // An early copy would take a place in the history, and other bridges would pass it on as a message.
        let has_bridge = self.settings.is_forwarded || self.settings.names.as_ref().is_some_and(|it| it.is_shared());
        let can_go_ahead = last > 0 && !self.primary_readers.has_latched() && !has_bridge;
        let has_reliable = self.volatile_subscriptions.len() > self.best_effort_subscriptions.len();
        if !can_go_ahead || !has_reliable || sequence == last + 1 {
            self.awaited.get_or_insert((sequence, now));
            return;
        }
        self.last_ahead = sequence;
        let is_old = |max_age| self.transit.is_old(now, wall(), source_timestamp, max_age);
        if !self.settings.max_age.is_some_and(is_old) {
            let origin = self.incarnation.origin();
            let relayed =
                Relayed { origin, sequence: sequence as u32, is_history: false, is_early: true, source_timestamp };
            self.make_room(now, Some(message.0.len()));
            // After a failure, these subscriptions get the reliable primary reader's copy.
            let _ = self.local.publish(now, &message.outgoing(Some(relayed)));
        }
    }

    /// Resizes the ring for the [`Copies`] before a publish. `copy`: the message's length, if a subscription skips it.
    fn make_room(&mut self, now: Time, copy: Option<usize>) {
        let before = self.copies.count();
        if copy.is_some() && before == 0 {
            // Subscriptions report their progress only after a first `lag` call, so make one long before it is needed.
            let _ = self.local.publisher().stream().lag();
        }
        match copy {
            None => self.copies.add_original(self.deepest),
            Some(length) if self.copies.add_copy(length) => {}
            Some(_) => {
                let lags = self.local.publisher().stream().lag().unwrap_or_default();
                if lags.iter().any(|lag| lag.messages.is_none_or(|unread| unread > before.into())) {
                    self.report(now, Warning::HistoryInQueue);
                }
            }
        }
        if self.copies.count() != before {
            self.local.publisher().as_proxy().keep_copies(self.copies.count());
        }
    }

    pub(super) fn report(&mut self, now: Time, warning: Warning) {
        self.warnings.report(now, &self.local.endpoint().name, warning);
    }

    /// Counts what was published between the previous proxy's last message and this one.
    fn count_interruption(&mut self, now: Time, sequence: u64, is_volatile: bool) {
        if !self.has_received {
            self.has_received = true;
            let missed = self.incarnation.missed_before(sequence);
            self.resumes_after = self.resumes_after.map(|last| last + missed);
            self.count_lost(now, missed, INTERRUPTED);
        }
        // The messages in between may have arrived as history, which volatile subscriptions skip.
        let Some(last) = self.resumes_after.take_if(|_| is_volatile) else { return };
        let missed = sequence.saturating_sub(last + 1 + self.attribution.ahead_before(sequence));
        self.count(now, Traffic::dropped(missed), INTERRUPTED);
        self.volatile_losses += missed;
        self.report_volatile_losses();
    }

    /// Reports the losses of volatile subscriptions. The lost event reaches all subscriptions, so this is postponed
    /// while there are latched ones, which did receive those messages.
    fn report_volatile_losses(&mut self) {
        if !self.primary_readers.has_latched() {
            self.local.count_lost(std::mem::take(&mut self.volatile_losses));
        }
    }

    /// Publishes a new message of a [forwarded](super::forwarded) latched writer.
    fn forward(&mut self, now: Time, sequence: u64, relayed: Relayed, message: Payload) {
        let Some(forwarded) = &mut self.forwarded else { return };
        let depth = depth_for(sequence, message.0.len());
        // The first message shows how large the messages are. For large ones, create a publisher with a lower depth.
        if forwarded.record_message(sequence) && depth != MAX_DEPTH {
            match self.settings.local(&self.node, self.local.endpoint(), depth) {
                Ok(shallower) => {
                    self.local = shallower;
                    self.local.set_deepest_subscription(self.deepest);
                }
                Err(reason) => log::warn!("{:?} keeps a long history: {reason}", self.local.endpoint().name),
            }
        }
        let first_live = self.primary_readers.first_volatile;
        let relayed = Relayed { is_history: first_live.is_none_or(|first| sequence < first), ..relayed };
        // Until the volatile reader has received a message, it is not known whether this one is history or live.
        if first_live.is_none() && (self.primary_readers.has_volatile() || forwarded.is_holding()) {
            return forwarded.hold(now, relayed, message);
        }
        self.publish_all(now, vec![(relayed, message)]);
    }

    /// Counts a message that DDS has sent to a late joiner's reader, if the forwarded proxy does not have it.
    fn count_missing_history(&mut self, now: Time, sequence: u64, is_live: bool) {
        // The depth counts for each key, so the number of a message does not show whether it was replaced.
        let depth = if self.local.is_keyed() { u32::MAX } else { self.qos().depth };
        let lacks = |forwarded: &ForwardedHistory| forwarded.lacks(sequence, self.primary_readers.last, depth);
        if is_live || !self.forwarded.as_ref().is_some_and(lacks) {
            return;
        }
        let is_new = self.attribution.record_missed_by_joiners(sequence);
        if is_new {
            let traffic = self.local.count_lost_for_joiner(1, Some(time::now() - self.attribution.previous_join));
            self.count(now, traffic, "a late joiner has missed them, because a forwarded history is incomplete");
        }
    }

    fn publish_all(&mut self, now: Time, messages: Vec<(Relayed, Payload)>) {
        for (relayed, message) in messages {
            let accepted = AcceptedCopy { is_new: true, is_live: !relayed.is_history, lost: 0 };
            let affected = self.attribution.affected(relayed.sequence.into(), accepted, true);
            let traffic = self.local.publish_or_keep(now, &message.outgoing(Some(relayed)), affected);
            self.count(now, traffic, UNPUBLISHED);
        }
    }

    /// Reports messages that will never be published: in the log, in the status, and to the subscriptions.
    pub(super) fn count_lost(&mut self, now: Time, count: u64, reason: &str) {
        if count > 0 {
            let traffic = self.local.count_lost(count);
            self.count(now, traffic, reason);
        }
    }

    fn count(&mut self, now: Time, traffic: Traffic, reason: &str) {
        self.settings.counter.add(traffic);
        self.losses.report(now, &self.local.endpoint().name, traffic.dropped, reason);
    }

    /// Publishes the messages that have waited for shared memory, or for a KEEP_ALL subscription.
    pub(super) fn retry(&mut self, now: Time) {
        let traffic = self.local.retry(now);
        self.count(now, traffic, UNPUBLISHED);
        let history = self.forwarded.as_mut().map(|forwarded| forwarded.expire(now));
        self.publish_all(now, history.unwrap_or_default());
        if self.awaited.take_if(|(_, since)| now - *since > NOTABLE_DELAY).is_some() {
            self.report(now, Warning::DelayedBestEffort);
        }
        if self.repeats_since.is_some_and(|since| now - since >= MAX_REPETITION_TIME) {
            self.repeats_since = None;
            self.report(now, Warning::UnnoticedRestart);
        }
    }
}

/// The ring keeps at most this many copies for a subscription that is behind, with at most this many bytes.
const MAX_COPIES: usize = 4096;
const MAX_COPY_BYTES: usize = 64 << 20;

/// Counts the copies among a proxy's newest messages: those that some subscriptions skip, such as the history for a
/// late joiner. A subscription's depth does not include them, so the ring has to keep that many more messages.
#[derive(Default)]
struct Copies {
    /// How many messages were no copies.
    originals: u64,
    /// For each copy, oldest first: the originals before it, and its length.
    kept: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Copies {
    /// `depth` is that of the deepest subscription.
    fn add_original(&mut self, depth: u32) {
        self.originals += 1;
        while self.kept.front().is_some_and(|(before, _)| self.originals - before >= depth.into()) {
            self.bytes -= self.kept.pop_front().map_or(0, |(_, length)| length);
        }
    }

    /// Returns false if the copy exceeds the limits, and so may replace an unread message.
    fn add_copy(&mut self, length: usize) -> bool {
        if self.kept.len() == MAX_COPIES || self.bytes + length > MAX_COPY_BYTES {
            return false;
        }
        self.kept.push_back((self.originals, length));
        self.bytes += length;
        true
    }

    fn count(&self) -> u32 {
        self.kept.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_counts_until_a_whole_depth_of_originals_follows_it_and_large_copies_are_limited() {
        let mut copies = Copies::default();
        assert!(copies.add_copy(MAX_COPY_BYTES - 1) && copies.add_copy(1) && !copies.add_copy(1));
        let counts = [(); 3].map(|()| {
            copies.add_original(3);
            copies.count()
        });
        assert_eq!(counts, [2, 2, 0]);
        assert!(copies.add_copy(MAX_COPY_BYTES));
    }
}
