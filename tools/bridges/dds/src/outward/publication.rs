//! Sends the messages of one local publisher to its DDS writer. Start at [`Publication::send`].
//!
//! A [`Cursor`] reads the publisher's ring through a relay. While a rate limit or a congested link makes the writer
//! pause, the messages stay in the ring, and [`Publication::limits`] decides which of them are skipped afterwards.
//!
//! All message numbers here are the publisher's. `cursor.sequence` is the last message that was read or skipped.
//! `progress.head` is the newest message, `progress.bound` the last one before the relay joined, and `progress.base`
//! the last one that earlier publishers have left in the journal.

use super::backlog::Backlog;
use super::lingering::LingeringWriters;
use super::mirror::{Mirror, TopicState};
use super::overload::Overload;
use super::relays::RelayId;
use crate::checkpoint::{Checkpoint, Section};
use crate::entity::{Guid, WRITER_DISCOVERY};
use crate::error::Result;
use crate::send_queue::MAX_BURST_TIME;
use crate::warnings::{Warning, Warnings};
use crate::writer::{Route, Writer};
use shoal_bridge_core::local::cursor::{Cursor, Limits};
use shoal_bridge_core::local::leases::Heartbeat;
use shoal_bridge_core::local::outbound::{BEYOND_BUDGET, LocalPublisher, Relays, Sending};
use shoal_bridge_core::local::stream::Ring;
use shoal_bridge_core::losses::{self, Losses};
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::{Time, least, span, wall};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_rmw::tools::{Peeked, Relay, is_lossless, kept};
use shoal_rmw::{Durability, Liveliness, Qos, Reliability};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// At most this many messages of one publisher are sent before the other publishers of the topic get their turn.
const BATCH: usize = 64;

/// Replaces [`MAX_BURST_TIME`] for a new writer. The messages that have waited for its creation would otherwise arrive
/// late and all at once.
const MAX_FIRST_BURST_TIME: Duration = Duration::from_millis(50);

/// The pause after a lossless writer has refused a message because its history is full.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// A lossless writer pauses when a reader lacks this many messages. With 5,000 its history would be full, and each
/// write would block the topic's thread.
const MAX_UNACKNOWLEDGED: u64 = 4096;

/// How often a writer checks whether its links have room again.
const CONGESTION_POLL: Duration = Duration::from_millis(1);

/// How often a writer with unacknowledged messages checks for acknowledgements.
const ACKNOWLEDGEMENT_POLL: Duration = Duration::from_millis(50);

/// Replaces [`ACKNOWLEDGEMENT_POLL`] for a reliable KEEP_ALL publisher, which may be waiting for them.
const LOSSLESS_POLL: Duration = Duration::from_millis(5);

/// Two clocks count as the same if they differ by less.
const CLOCK_TOLERANCE: Duration = Duration::from_millis(100);

pub(super) struct Publication {
    pub(super) publisher: LocalPublisher<RelayId>,
    /// `None`: the main loop has not created the writer yet.
    pub(super) mirror: Option<Arc<Mirror>>,
    pub(super) cursor: Cursor,
    pub(super) has_written: bool,
    /// [`continue_journal`](Self::continue_journal) has done its work.
    is_continued: bool,
    /// `None`: the publisher's liveliness is automatic.
    heartbeat: Option<Heartbeat>,
    /// When the first message began to wait for the readers, and the last message of the burst that it belongs to.
    first_burst: Option<(Time, u64)>,
    /// This publisher's value in the checkpoint, the file from which a restarted bridge continues: see
    /// [`record_progress`](Self::record_progress). `None`: the checkpoint was not read yet.
    recorded: Option<u64>,
    /// Messages from before the relay joined are sent if they were published after this time: see
    /// [`go_back`](Self::go_back).
    since: Option<Time>,
    /// Keeps a message that has waited from the volatile readers that have appeared meanwhile.
    backlog: Backlog,
    overload: Overload,
    losses: Losses,
    /// The messages that only one host misses.
    host_losses: BTreeMap<IpAddr, Losses>,
    pub(super) warnings: Warnings,
}

impl Sending<RelayId> for Publication {
    fn new(publisher: LocalPublisher<RelayId>) -> Self {
        Self {
            mirror: None,
            cursor: Cursor::without_days(publisher.progress.bound),
            has_written: false,
            is_continued: false,
            heartbeat: Heartbeat::new(&publisher.qos).filter(|_| publisher.qos.liveliness != Liveliness::Automatic),
            first_burst: None,
            recorded: None,
            since: None,
            backlog: Backlog::default(),
            overload: Overload::default(),
            losses: Losses::default(),
            host_losses: BTreeMap::new(),
            warnings: Warnings::default(),
            publisher,
        }
    }

    fn publisher(&mut self) -> &mut LocalPublisher<RelayId> {
        &mut self.publisher
    }
}

fn depth(qos: &Qos) -> u64 {
    kept(qos.history, qos.depth).max(1).into()
}

/// The source timestamp to write. Readers check a lifespan against it. So if the original comes from a clock that
/// differs (another computer's, or this one's before it was set), a message with a lifespan is stamped by this clock.
fn timestamp_on_dds(message: &Peeked, writer: &Qos) -> i64 {
    let by_this_clock = ((wall() - message.age.as_secs_f64()) * 1e9) as i64;
    let differs = u128::from(by_this_clock.abs_diff(message.source_timestamp)) > CLOCK_TOLERANCE.as_nanos();
    if differs && span(writer.lifespan).is_some() {
        return by_this_clock;
    }
    message.source_timestamp
}

impl Publication {
    /// Records that a relay has matched the publisher.
    pub(super) fn add_relay(&mut self, id: RelayId, relay: &Relay) {
        if let (RelayId::Dds(reader), Some(mirror)) = (id, &self.mirror) {
            self.backlog.add_reader(&**mirror.writer.lock(), reader, relay);
        }
        // From its first message on, the DDS writer has the history for later readers.
        if relay.qos().durability == Durability::TransientLocal && !self.has_written && !self.is_continued {
            self.cursor.leave_history();
            let progress = &self.publisher.progress;
            self.cursor.add_history(progress.head, history(&self.publisher.qos), progress.has_key_history());
        }
    }

    /// Makes a new volatile publication start with the messages since this time, as far as the publisher still has them
    /// (without readers, only its newest). A latched publisher's messages are in the writer already.
    pub(super) fn go_back(&mut self, since: Time) {
        let qos = &self.publisher.qos;
        if history(qos) == 0 {
            self.since = Some(since);
            self.cursor.add_history(self.publisher.progress.head, depth(qos), false);
        }
    }

    /// Drops the writer. The next one gets the history first.
    pub(super) fn withdraw_writer(&mut self) {
        self.cursor.leave_history();
        self.mirror = None;
        self.has_written = false;
        let progress = &self.publisher.progress;
        self.cursor.add_history(progress.head, history(&self.publisher.qos), progress.has_key_history());
    }

    /// Handles the messages that earlier publishers have left in this publisher's journal (a topic on disk). A new
    /// writer would send them to all matched readers as new messages. So reuse the previous publisher's writer if it
    /// still exists, and otherwise skip those messages if a reader is volatile.
    pub(super) fn continue_journal(
        &mut self,
        now: Time,
        lingering: &mut LingeringWriters,
        relays: &Relays<RelayId>,
        topic: &str,
    ) {
        let progress = self.publisher.progress;
        let (Some(journal), Some(mirror), false) = (progress.journal, &self.mirror, self.is_continued) else { return };
        self.is_continued = true;
        if let Some((earlier, written)) = lingering.take_over(journal, mirror) {
            std::mem::swap(&mut *mirror.writer.lock(), &mut *earlier.writer.lock());
            self.has_written = true;
            self.cursor.go_to(written.min(progress.base), u64::MAX);
            return;
        }
        if self.cursor.sequence >= progress.base || self.dds_readers().next().is_none() {
            return;
        }
        if !self.volatile_readers(relays).is_empty() {
            self.cursor.go_to(progress.base, u64::MAX);
            let text = "the journal's earlier messages stay off DDS, where a volatile reader would get them";
            losses::warn(now, topic, text);
        } else {
            log::warn!("{topic:?}: latched DDS readers get the journal's history, also those that already have it");
        }
    }

    /// The DDS readers whose proxies match the publisher.
    pub(super) fn dds_readers(&self) -> impl Iterator<Item = &Guid> {
        self.publisher.join_points.keys().filter_map(RelayId::guid)
    }

    fn readers_with(&self, relays: &Relays<RelayId>, is_wanted: impl Fn(&Qos) -> bool) -> Vec<Guid> {
        let has_qos = |reader: &Guid| relays.get(&RelayId::Dds(*reader)).is_some_and(|relay| is_wanted(relay.qos()));
        self.dds_readers().copied().filter(has_qos).collect()
    }

    fn volatile_readers(&self, relays: &Relays<RelayId>) -> Vec<Guid> {
        self.readers_with(relays, |qos| qos.durability == Durability::Volatile)
    }

    /// Reports the messages that the reliable readers may have lost.
    fn review_deliveries(&mut self, now: Time, writer: &mut dyn Writer, relays: &Relays<RelayId>, state: &TopicState) {
        let readers = self.readers_with(relays, |qos| qos.reliability == Reliability::Reliable);
        state.review_deliveries(now, writer, &readers, &mut self.losses);
    }

    /// Reports each DDS reader's acknowledgements to the publisher. Returns the time of the next report.
    pub(super) fn confirm(&self, now: Time, relays: &Relays<RelayId>) -> Option<Time> {
        let writer = self.mirror.as_ref().map(|mirror| mirror.writer.lock());
        let sent = self.cursor.sequence;
        let poll = if is_lossless(&self.publisher.qos) { LOSSLESS_POLL } else { ACKNOWLEDGEMENT_POLL };
        let mut due = None;
        self.publisher.confirm(relays, |reader| {
            let open = writer.as_ref().and_then(|writer| writer.unacknowledged(reader.guid()?)).unwrap_or(0);
            if open > 0 {
                due = Some(now + poll);
            }
            // Report the last message that the reader has taken, and the last that counts as arrived. The publisher
            // need not keep what the writer has replaced, so at most the writer's depth counts as not arrived.
            let kept = self.mirror.as_ref().map_or(0, |mirror| open.min(depth(&mirror.endpoint.qos)));
            Some((sent.saturating_sub(open), sent.saturating_sub(kept)))
        });
        due
    }

    /// Whether the writer lacks messages that the publisher has sent.
    pub(super) fn is_behind(&self) -> bool {
        self.mirror.is_some() && self.cursor.sequence < self.publisher.progress.head
    }

    pub(super) fn is_complete(&self) -> bool {
        self.publisher.progress.has_left && self.cursor.sequence >= self.publisher.progress.head
    }

    /// Skips the messages from before the first relay, which an earlier writer may have sent. Returns whether any are
    /// left.
    pub(super) fn skip_history(&mut self) -> bool {
        let progress = self.publisher.progress;
        self.cursor.sequence = self.cursor.sequence.max(progress.bound);
        self.cursor.sequence < progress.head
    }

    /// Drops the messages that would be stale by the time that the publisher gets a writer.
    pub(super) fn skip_all_but_history(&mut self, counter: &Counter) {
        let progress = &self.publisher.progress;
        self.cursor.drop_to_history(progress.head, history(&self.publisher.qos), progress.has_key_history());
        self.count_dropped(counter);
    }

    /// Sends the next messages. Returns the time at which to call this again even without a new message.
    pub(super) fn send(&mut self, now: Time, relays: &Relays<RelayId>, state: &mut TopicState) -> Result<Option<Time>> {
        let progress = self.publisher.progress;
        let (Some(mirror), Some(relay)) = (self.mirror.clone(), self.publisher.relays(relays).next()) else {
            return Ok(None);
        };
        let ring = Ring { progress: &progress, relay };
        if self.recorded.is_none() {
            self.count_missed_without_bridge(now, state);
        }
        self.backlog.record_matches(&**mirror.writer.lock());
        self.review_deliveries(now, &mut **mirror.writer.lock(), relays, state);
        let mut pause = self.wait_for_discovery(now, &mirror, relays);
        for _ in 0..BATCH {
            if !self.is_behind() || pause.is_some() {
                break;
            }
            pause = self.send_next(now, &mirror, &ring, relays, state)?;
        }
        if !self.is_behind() {
            self.overload.record_empty();
        }
        self.report(now, &mirror, relay, state);
        let has_asserted = self.heartbeat.as_mut().is_some_and(|heartbeat| heartbeat.has_asserted(now, &ring));
        if has_asserted {
            mirror.writer.lock().assert_liveliness()?;
        }
        Ok(least([self.is_behind().then(|| pause.unwrap_or(now)), self.heartbeat.as_ref().map(Heartbeat::due)]))
    }

    /// Reports the warnings, the progress and the losses of one call of [`send`](Self::send).
    fn report(&mut self, now: Time, mirror: &Mirror, relay: &Relay, state: &TopicState) {
        if self.backlog.has_leaked(now, &**mirror.writer.lock()) {
            self.warnings.report(now, &state.topic, Warning::BacklogForNewReader);
        }
        if self.backlog.may_have_withheld_wrongly(now) {
            self.warnings.report(now, &state.topic, Warning::WithheldFromNewReader);
        }
        self.record_progress(&state.checkpoint);
        let dropped = self.count_dropped(&state.counter);
        let policy = state.budget.policy;
        if dropped > 0 && relay.is_freed(self.publisher.progress.slot) {
            self.losses.report(now, &state.topic, dropped, BEYOND_BUDGET);
        } else if !policy.is_limited() && policy.max_age.is_none() {
            self.losses.report(now, &state.topic, dropped, self.overload.reason());
        }
    }

    /// Records the next message that the DDS readers expect, or zero if there are no readers.
    pub(super) fn record_progress(&mut self, checkpoint: &Checkpoint) {
        let expected = if self.dds_readers().next().is_some() { self.cursor.sequence + 1 } else { 0 };
        if self.recorded.is_some_and(|recorded| recorded != expected) {
            self.recorded = Some(expected);
            let entry = checkpoint.entry(Section::LocalPublishers, &self.publisher.progress.gid.0);
            entry.store([expected, 0, 0, 0, 0, 0, 0]);
        }
    }

    /// Reports the messages that the readers of the previous bridge have expected, but that no bridge has sent.
    fn count_missed_without_bridge(&mut self, now: Time, state: &TopicState) {
        let [expected, ..] = state.checkpoint.entry(Section::LocalPublishers, &self.publisher.progress.gid.0).load();
        self.recorded = Some(expected);
        if expected > 0 {
            let missed = (self.publisher.progress.bound + 1).saturating_sub(expected);
            state.counter.add(Traffic::dropped(missed));
            let reason = "they were published while no bridge ran. Only latched DDS readers get those in the history";
            self.losses.report(now, &state.topic, missed, reason);
        }
    }

    /// Counts the messages that the cursor has skipped, and returns their number. Without DDS readers, that is zero.
    fn count_dropped(&mut self, counter: &Counter) -> u64 {
        let dropped = std::mem::take(&mut self.cursor.dropped);
        if self.dds_readers().next().is_none() {
            return 0;
        }
        counter.add(Traffic::dropped(dropped));
        dropped
    }

    /// Returns until when a new writer holds its first messages, so that readers can [discover it](WRITER_DISCOVERY).
    /// That protects a one-off message. A publisher that keeps sending is not held, because it needs low latency.
    fn wait_for_discovery(&mut self, now: Time, mirror: &Mirror, relays: &Relays<RelayId>) -> Option<Time> {
        let ready = mirror.created + WRITER_DISCOVERY;
        let would_miss = |reader: &Guid| {
            let relay = relays.get(&RelayId::Dds(*reader));
            reader.participant().is_cyclone() || relay.is_some_and(|it| it.qos().reliability == Reliability::BestEffort)
        };
        if now >= ready || self.has_written || !self.is_behind() || !self.dds_readers().any(would_miss) {
            return None;
        }
        let head = self.publisher.progress.head;
        // The messages of the first `MAX_FIRST_BURST_TIME` count as one burst. A later message ends the wait.
        let (begun, last) = self.first_burst.get_or_insert((now, head));
        if now - *begun <= MAX_FIRST_BURST_TIME {
            *last = head;
        }
        let keeps_sending = head > *last || head - self.cursor.sequence > depth(&mirror.endpoint.qos);
        (!keeps_sending).then_some(ready)
    }

    /// Which waiting messages are still sent: all for a lossless writer, the newest in an overload, and otherwise the
    /// writer's depth plus a short burst. The user's `--topic` settings take precedence.
    fn limits(&self, now: Time, mirror: &Mirror, budget: &Budget) -> Limits {
        let (policy, writer_qos) = (budget.policy, &mirror.endpoint.qos);
        let since = self.since.filter(|_| self.cursor.sequence < self.cursor.bound);
        let limits = Limits { max_age: least([policy.max_age, since.map(|since| now - since)]), ..Limits::default() };
        if policy.drops() && policy.is_limited() {
            return Limits { newest: Some(history(&self.publisher.qos).max(1)), ..limits };
        }
        if is_lossless(writer_qos) {
            return limits;
        }
        if self.overload.wants_only_newest(depth(writer_qos)) && history(&self.publisher.qos) == 0 {
            return Limits { newest: Some(1), ..limits };
        }
        let is_new_writer = now - mirror.created < MAX_BURST_TIME && !self.has_written;
        let burst_time = if is_new_writer { MAX_FIRST_BURST_TIME } else { MAX_BURST_TIME };
        let burst = self.overload.allows_burst(now).then_some(burst_time);
        Limits { newest: Some(depth(writer_qos)), burst, ..limits }
    }

    /// Writes or skips the next message. Returns when to try again if that is not possible now.
    fn send_next(
        &mut self,
        now: Time,
        mirror: &Mirror,
        ring: &Ring<'_>,
        relays: &Relays<RelayId>,
        state: &mut TopicState,
    ) -> Result<Option<Time>> {
        let mut writer = mirror.writer.lock();
        let readers: Vec<Guid> = self.dds_readers().copied().collect();
        let is_far_behind = |reader| writer.unacknowledged(reader).is_some_and(|open| open >= MAX_UNACKNOWLEDGED);
        if is_lossless(&mirror.endpoint.qos) && readers.iter().any(is_far_behind) {
            return Ok(Some(now + LOSSLESS_POLL));
        }
        let pause = self.wait_for_network(now, &mut **writer, &readers, &state.budget);
        if pause.is_some() {
            return Ok(pause);
        }
        state.buffer.0.clear();
        let limits = self.limits(now, mirror, &state.budget);
        let dropped_before = self.cursor.dropped;
        let message = self.cursor.message(ring, &limits, &mut state.buffer.0)?;
        if self.cursor.dropped > dropped_before {
            self.overload.record_skip();
        }
        let Some(message) = message else { return Ok(None) };
        if self.since.is_some() && message.sequence <= mirror.last_written.load(Ordering::Relaxed) {
            // An earlier relay has read this message, and DDS has sent it to all readers.
            return Ok(None);
        }
        if message.is_history {
            self.withhold_history(now, &mut **writer, relays, &state.topic);
        } else if message.sequence > self.cursor.bound {
            self.backlog.restrict(now, &mut **writer, &message, &self.publisher.join_points, relays);
        }
        match writer.write(&state.buffer, timestamp_on_dds(&message, &mirror.endpoint.qos), &readers) {
            Ok(()) => {
                self.overload.record_write(state.buffer.0.len());
                self.has_written = true;
                mirror.last_written.store(message.sequence, Ordering::Relaxed);
                self.count_written(now, &**writer, &readers, state);
                self.review_deliveries(now, &mut **writer, relays, state);
            }
            Err(_) if is_lossless(&mirror.endpoint.qos) && !ring.progress.has_left => {
                self.cursor.put_back();
                return Ok(Some(now + RETRY_DELAY));
            }
            Err(reason) => {
                // If the publisher has left, drop all its messages: a full writer would block for each of them.
                let last = if ring.progress.has_left { ring.progress.head } else { self.cursor.sequence };
                self.cursor.put_back();
                self.cursor.drop_to(last);
                let dropped = self.count_dropped(&state.counter);
                self.losses.report(now, &state.topic, dropped, format_args!("DDS has refused them: {reason}"));
            }
        }
        Ok(None)
    }

    /// Without readers, a latched message only goes into the writer's history.
    fn uses_network(&self, readers: &[Guid]) -> bool {
        !readers.is_empty() || history(&self.publisher.qos) == 0
    }

    /// Returns until when the writer pauses for a rate limit or a congested link.
    fn wait_for_network(
        &mut self,
        now: Time,
        writer: &mut dyn Writer,
        readers: &[Guid],
        budget: &Budget,
    ) -> Option<Time> {
        let free_at = budget.spent_until(now);
        if free_at.is_some() && self.uses_network(readers) {
            return free_at;
        }
        let congestion = writer.congestion(now)?;
        // A reader in Fast DDS's shared memory bypasses the send queues, so it does not wait for them.
        if readers.iter().any(|reader| writer.route(reader) == Route::SharedMemory) {
            return None;
        }
        self.overload.record_wait(now, congestion);
        Some(now + CONGESTION_POLL)
    }

    /// Keeps the next message, which belongs to the history, from the volatile readers.
    fn withhold_history(&self, now: Time, writer: &mut dyn Writer, relays: &Relays<RelayId>, topic: &str) {
        let readers = self.volatile_readers(relays);
        if !self.has_written && readers.iter().any(|reader| writer.route(reader) != Route::Visible) {
            losses::warn(now, topic, "volatile DDS readers may get a forwarded history: see `shoal bridge --status`");
        }
        if !readers.is_empty() {
            writer.withhold_next(readers);
        }
    }

    /// Counts the message in the buffer as traffic, and reports the messages that the writer has skipped for a host.
    fn count_written(&mut self, now: Time, writer: &dyn Writer, readers: &[Guid], state: &mut TopicState) {
        let skipped = writer.skipped();
        if self.uses_network(readers) {
            let length = state.buffer.0.len();
            state.budget.spend(now, length);
            let dropped = skipped.values().copied().max().unwrap_or(0);
            state.counter.add(Traffic { dropped, ..Traffic::message(length) });
        }
        for (host, count) in skipped {
            let reason = format!("the bridge has not sent them to {host}, because earlier ones still waited");
            let there = readers.iter().filter(|it| writer.host(it) == Some(host)).map(|it| it.0).collect();
            self.host_losses.entry(host).or_default().report_for(there, now, &state.topic, count, reason);
        }
    }
}
