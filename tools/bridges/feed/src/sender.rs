//! The sending end of a feed: its rounds, its retries and its flow control. [`crate::frame`] describes the protocol,
//! and `batcher` chooses the entries.
//!
//! The sender *offers* the feed, which begins a *round*: one attempt to run the feed. Once the receiver has accepted,
//! the round is *open*: the sender transmits *entries* (messages and stream events), and receipts confirm them. A
//! position has two counters: `number` counts the feed's entries, and `sequence` the publisher's messages. The *join
//! point* of a remote subscription is the last message before that subscription joined.

use crate::batcher::{Batch, Batcher, Capacity};
use crate::filter::KeyOf;
use crate::frame::{Accept, Feedback, FrameBody, Id, Item, MAX_READERS, Offer, Position, Receipt, Timing};
use crate::interface::{Lane, MAX_SHORT_BYTES, Step, TooLong, Transmit};
use crate::path::Path;
use crate::window::{BATCH, Sent, Window};
use crate::work::Work;
use shoal_bridge_core::local::leases::Heartbeat;
use shoal_bridge_core::local::outbound::JoinPoints;
use shoal_bridge_core::local::stream::Stream;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::{Time, least, span};
use shoal_bridge_core::traffic::Traffic;
use shoal_rmw::tools::is_lossless;
use shoal_rmw::{KeyFields, Qos, Result};
use std::collections::HashMap;
use std::time::Duration;

/// How long the sender waits for an answer before it retries. The time doubles each time, up to [`MAX_RETRY`].
const MIN_RETRY: Duration = Duration::from_millis(250);
const MAX_RETRY: Duration = Duration::from_secs(4);

/// During the UDP fallback, a frame with this many bytes is full. Losing any of its datagrams loses the whole frame.
const FALLBACK_BATCH_BYTES: usize = 400;

/// A feed with a longer message does not fall back to UDP, because its datagrams would overflow the buffers of the
/// sockets.
const MAX_FALLBACK_MESSAGE_BYTES: usize = 192 << 10;

/// Which feeds send all their frames over UDP, because datagrams arrive while TCP is still stalled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UdpFallback {
    /// No feed does.
    None,
    /// The feeds that have only short messages.
    Short,
    /// Also feeds with long messages. They give up the frames that TCP has not delivered.
    Long,
}

/// An entry and its age take about this many bytes of a frame.
const ENTRY_BYTES: usize = 32;

/// If the answer to the first offer takes longer than this, the link counts as down and not merely slow.
const START_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends the stream of one publisher to one site.
pub struct FeedSender {
    offer: Offer,
    qos: Qos,
    batcher: Batcher,
    round: u32,
    /// The receiver has accepted this round.
    is_open: bool,
    /// When the first offer of this round was sent.
    offered: Option<Time>,
    /// The receiver's last answer to an offer had an impossible position. See `check_position`.
    had_impossible_position: bool,
    /// The congestion window, with the frames that no receipt has confirmed yet.
    window: Window,
    uses_fallback: bool,
    /// The position that the receiver has confirmed. `None` before the first round.
    arrived: Option<Position>,
    /// The last message that each lagging subscription has taken. See [`Receipt::behind`].
    behind: HashMap<Id, u64>,
    /// The receiver's limits and clock. `None` before the first round.
    feedback: Option<Feedback>,
    has_lost_receiver: bool,
    heartbeat: Option<Heartbeat>,
    /// The publisher has sent nothing yet, so it may still become a work queue.
    is_unused: bool,
    /// When to repeat the offer, or to send an empty entry that makes the receiver send a receipt. `Time::default()` is
    /// in the past, and so means at once.
    retry_at: Option<Time>,
    retry_interval: Duration,
}

impl FeedSender {
    /// `days` is the number of days that the publisher had ended. `round` has to be random, so that it differs from the
    /// rounds of other bridges.
    pub fn new(offer: Offer, qos: Qos, days: u64, round: u32) -> Self {
        Self {
            offer,
            qos,
            batcher: Batcher::new(history(&qos), days),
            round,
            is_open: false,
            offered: None,
            had_impossible_position: false,
            window: Window::new(),
            uses_fallback: false,
            arrived: None,
            behind: HashMap::new(),
            feedback: None,
            has_lost_receiver: false,
            heartbeat: Heartbeat::new(&qos),
            is_unused: true,
            retry_at: Some(Time::default()),
            retry_interval: MIN_RETRY,
        }
    }

    /// Begins a new round.
    pub fn offer_again(&mut self) {
        self.round = self.round.wrapping_add(1);
        self.is_open = false;
        self.offered = None;
        self.retry_at = Some(Time::default());
        self.retry_interval = MIN_RETRY;
    }

    /// What the receiver has confirmed. `None` before the first round.
    pub fn arrived(&self) -> Option<Position> {
        self.arrived
    }

    /// The messages that have exceeded the receiver's quota since the last call.
    pub fn take_too_long(&mut self) -> Vec<TooLong> {
        std::mem::take(&mut self.batcher.too_long)
    }

    /// How many messages were dropped since the last call because they had waited for the first answer.
    pub fn take_dropped_at_start(&mut self) -> u64 {
        std::mem::take(&mut self.batcher.dropped_at_start)
    }

    /// Has the subscriptions count `count` messages of other publishers as lost. Returns false if it is too late,
    /// because the feed has sent its last entry.
    pub fn add_losses(&mut self, count: u64) -> bool {
        if self.batcher.cursor.is_over() {
            return false;
        }
        let upstream = &mut self.batcher.upstream;
        upstream.of_ended_publishers = upstream.of_ended_publishers.saturating_add(count);
        true
    }

    /// Whether, since the last call, the receiver has started over while a lossless subscription had not taken
    /// everything that had arrived. The sender can then no longer learn when those messages are taken.
    pub fn take_lost_receiver(&mut self) -> bool {
        std::mem::take(&mut self.has_lost_receiver)
    }

    /// Whether, since the last call, an old message was sent only because another subscription has a deeper queue.
    pub fn take_sent_stale(&mut self) -> bool {
        std::mem::take(&mut self.batcher.has_sent_stale)
    }

    /// How far a subscription has taken the messages, and how far they have arrived. `None`: that is not known yet.
    pub fn progress(&self, reader: Id) -> Option<(u64, u64)> {
        let arrived = self.arrived?.sequence;
        Some(if self.shares_work() {
            (self.batcher.cursor.sequence, self.batcher.cursor.sequence)
        } else {
            (self.behind.get(&reader).map_or(arrived, |taken| arrived.min(*taken)), arrived)
        })
    }

    /// Whether the receiver has reported a content filter of this subscription.
    pub fn has_filter(&self, reader: Id) -> bool {
        self.batcher.filter.filters.contains_key(&reader)
    }

    /// Sets the key fields of the type, so that the depth counts for each key after a filter, and at the receiver. Call
    /// this before the first message is sent.
    pub fn set_keys(&mut self, keys: KeyFields) {
        self.offer.keys = Some(keys.clone());
        self.set_key_of(Box::new(move |message| keys.key(message)));
        self.offer_again();
    }

    pub(crate) fn set_key_of(&mut self, key_of: KeyOf) {
        self.batcher.filter.key_of = Some(key_of);
    }

    /// The sequence number up to which messages need not cross, because only the `newest` ones do. Call this after each
    /// new message, even while the site is not reachable.
    pub fn replaced(&mut self, stream: &impl Stream, join_points: &JoinPoints<Id>, newest: Option<u64>) -> u64 {
        self.batcher.replaced(stream, join_points, newest)
    }

    /// How long the first offer has been unanswered. `None` after the answer, or after `START_TIMEOUT`. The messages of
    /// that time count as one burst, so the publisher has to keep them.
    pub fn starting_for(&self, now: Time) -> Option<Duration> {
        let wait = now - self.offered?;
        (self.arrived.is_none() && wait < START_TIMEOUT).then_some(wait)
    }

    /// Since when the sender waits for an answer to its offer, or for the receipt of a frame.
    pub fn unanswered_since(&self) -> Option<Time> {
        if self.is_open { self.window.oldest() } else { Some(self.offered.unwrap_or_default()) }
    }

    /// Records that the site answers again, over TCP or only over UDP. A feed that can use that protocol retries at
    /// once.
    pub fn on_reachable(&mut self, fallback: UdpFallback) {
        let used_fallback = self.uses_fallback;
        self.uses_fallback = match fallback {
            UdpFallback::None => false,
            UdpFallback::Short => self.batcher.longest <= MAX_SHORT_BYTES,
            UdpFallback::Long => self.batcher.longest <= MAX_FALLBACK_MESSAGE_BYTES,
        };
        if self.uses_fallback && !used_fallback {
            self.window.slow_start();
            if self.is_open && (!self.window.may_skip() || self.window.has_long_frames()) {
                self.offer_again();
            }
        }
        if self.uses_fallback || fallback == UdpFallback::None {
            self.retry_at = self.retry_at.and(Some(Time::default()));
            self.retry_interval = MIN_RETRY;
        }
    }

    /// After one long message the feed keeps the priority for long messages, so no frame overtakes an earlier one.
    fn lane(&self) -> Lane {
        if self.uses_fallback {
            Lane::Datagram
        } else if self.batcher.longest > MAX_SHORT_BYTES {
            Lane::Long
        } else {
            Lane::Short
        }
    }

    /// Whether the publisher has left, and the receiver has everything.
    pub fn is_over(&self) -> bool {
        self.batcher.cursor.is_over() && self.is_open && self.window.is_empty()
    }

    /// Whether the publisher is a work queue (each message, or item, goes to one consumer) with consumers at the site.
    /// If so, the cursor is after the last item up to which all items are acknowledged.
    pub fn shares_work(&self) -> bool {
        self.batcher.shares_work()
    }

    /// Handles a frame from the receiver. Returns the counts of the messages and bytes that the frame confirms.
    pub fn on_frame(&mut self, step: Step<'_, impl Stream>, round: u32, body: FrameBody) -> Traffic {
        match (body, self.is_open, round == self.round) {
            (FrameBody::Ask, true, _) | (FrameBody::Ask, false, true) => self.offer_again(),
            // The offer is on its way, or was lost: repeat it soon.
            (FrameBody::Ask, false, false) => self.retry_at = least([self.retry_at, Some(step.now + MIN_RETRY)]),
            (FrameBody::Accept(accept, feedback), false, true) => {
                self.feedback = Some(feedback);
                if let Some(offered) = self.offered {
                    step.path.record_round_trip(step.now, step.now - offered);
                }
                step.path.record_clock(step.now, feedback.now, self.offered);
                return self.open(step, accept);
            }
            (FrameBody::Receipt(receipt, feedback), true, true) => {
                let Position { number, sequence, .. } = receipt.position;
                self.feedback = Some(feedback);
                step.path.record_clock(step.now, feedback.now, self.window.sent_at(number));
                // A position beyond what was sent needs a new round. A receipt older than the last one is ignored.
                if number > self.batcher.number || sequence > step.stream.head() {
                    self.offer_again();
                } else if self.arrived.is_none_or(|arrived| arrived.number <= number) {
                    return self.confirm(step.now, receipt, step.path);
                }
            }
            _ => {}
        }
        Traffic::default()
    }

    /// Opens the round that the receiver has accepted. If the `Accept` has a receipt, the feed continues after that
    /// position. Otherwise the receiver has nothing, and the feed starts again with entry 1.
    fn open(&mut self, step: Step<'_, impl Stream>, Accept { receipt, readers, demands, held }: Accept) -> Traffic {
        let mut traffic = Traffic::default();
        if let Some(receipt) = receipt {
            let position = receipt.position;
            if !self.check_position(position, step.stream) {
                return traffic;
            }
            // This receipt confirms frames of an earlier round, so it may be very late. Pass a dummy `Path`, so that
            // the delay is not recorded as the link's round-trip latency.
            traffic = self.confirm(step.now, receipt, &mut Path::default());
            self.batcher.resume_at(position);
            // The subscriptions may have joined under an earlier bridge, and then need all messages after that
            // position. So lower their join points to it.
            for bound in step.join_points.values_mut() {
                *bound = position.sequence.min(*bound);
            }
        } else {
            // Messages that were kept for a subscription which has left since must not go to a newer subscription.
            // If `readers` is full, it may be incomplete, and all subscriptions count as present.
            let present =
                step.join_points.iter().filter(|(reader, _)| readers.len() >= MAX_READERS || readers.contains(reader));
            let Some(bound) = present.map(|(_, bound)| *bound).min() else { return traffic };
            let is_behind = |reader| self.progress(reader).is_some_and(|(taken, arrived)| taken < arrived);
            self.has_lost_receiver |=
                is_lossless(&self.qos) && self.batcher.number > 0 && readers.iter().copied().any(is_behind);
            let wait = self.starting_for(step.now);
            let arrived =
                self.arrived.get_or_insert(Position { days: self.batcher.cursor.days, ..Position::default() });
            // `bound` is the last message before the receiver's first subscription joined.
            arrived.sequence = arrived.sequence.max(bound);
            arrived.number = 0;
            self.batcher.begin_at(*arrived, step.stream, wait);
            self.behind = step.join_points.keys().map(|reader| (*reader, self.batcher.cursor.sequence)).collect();
        }
        self.batcher.begin_round(demands, held);
        self.window.begin_round(step.now, self.feedback.is_some_and(|feedback| feedback.was_late));
        if let Some(heartbeat) = &mut self.heartbeat {
            heartbeat.restart();
        }
        self.is_open = true;
        self.had_impossible_position = false;
        self.retry_at = Some(step.now);
        self.retry_interval = MIN_RETRY;
        traffic
    }

    /// Whether the receiver's position is plausible. Another bridge of this domain may have sent messages that this
    /// bridge has not read yet, so the receiver is asked a second time. If it repeats the position, the feed gets a new
    /// origin (the ID of its stream), which makes the receiver start over.
    fn check_position(&mut self, position: Position, stream: &impl Stream) -> bool {
        let has_day = position.days <= self.batcher.cursor.days || stream.end_of_day(position.days).is_some();
        if position.sequence <= stream.head() && has_day && position.number < u64::MAX / 2 {
            return true;
        }
        self.offer.origin = self.offer.origin.wrapping_add(self.had_impossible_position.into());
        self.had_impossible_position = !self.had_impossible_position;
        self.offer_again();
        false
    }

    fn confirm(&mut self, now: Time, receipt: Receipt, path: &mut Path) -> Traffic {
        let traffic = self.window.confirm(now, receipt.position.number, path);
        self.batcher.confirm(&receipt);
        if self.arrived.is_none_or(|before| before.sequence != receipt.position.sequence) {
            self.retry_at = None;
            self.retry_interval = MIN_RETRY;
        }

        self.arrived = Some(receipt.position);
        self.behind = receipt.behind.into_iter().collect();
        traffic
    }

    /// Adds the frames that are due to `out`, and returns the time of the next call. The caller also calls this after a
    /// frame from the receiver, and after a new message.
    pub fn poll(
        &mut self,
        mut step: Step<'_, impl Stream>,
        budget: &mut Budget,
        out: &mut Vec<Transmit>,
    ) -> Result<Option<Time>> {
        self.detect_work_queue(step.stream)?;
        if self.is_open && self.window.is_overdue(step.now, MAX_RETRY) {
            // A receipt is long overdue, so offer again. A bridge on the way that enforces access rules drops the
            // entries of a feed whose offer it has not seen.
            self.offer_again();
        }
        let is_retry_due = self.retry_at.take_if(|at| *at <= step.now).is_some();
        if is_retry_due {
            self.retry_interval = MAX_RETRY.min(2 * self.retry_interval);
        }
        if !self.is_open {
            if is_retry_due {
                out.push(self.offer(step.now));
            }
            let heartbeat = self.send_heartbeat(&step, out);
            return Ok(least([heartbeat, Some(*self.retry_at.get_or_insert(step.now + self.retry_interval))]));
        }
        // The round is open. Fill one frame, as far as the window and the budget allow.
        step.limits.max_age = least([step.limits.max_age, self.feedback.and_then(|feedback| feedback.max_age)]);
        self.batcher.prepare(&mut step)?;
        self.window.reset_if_idle(step.now);
        let mut batch = Batch::default();
        let capacity = Capacity {
            has_room: self.window.has_room(step.now, step.path),
            batch_bytes: if self.uses_fallback { FALLBACK_BATCH_BYTES } else { BATCH / 2 },
            message_bytes: self.feedback.map(|feedback| feedback.longest),
        };
        let filled = self.batcher.fill(&mut batch, &step, budget, capacity);
        self.uses_fallback &= self.batcher.longest <= MAX_FALLBACK_MESSAGE_BYTES;
        // Age limits and heartbeats need the receiver's clock, which each receipt reports.
        let has_age_limit = step.limits.max_age.or(span(self.qos.lifespan)).is_some() || step.limits.needs_ages;
        let expires = has_age_limit || self.heartbeat.is_some();
        let clock_due = step.path.stale_at().filter(|_| expires && self.window.is_empty());
        // Even without a message, send an empty entry: to report losses, or to get a receipt or the receiver's clock.
        let has_losses = self.batcher.upstream.has_unsent(step.stream);
        let needs_receipt =
            has_losses || (is_retry_due && self.awaits_a_receipt()) || clock_due.is_some_and(|due| due <= step.now);
        if batch.entries.is_empty() && needs_receipt {
            self.batcher.add(&mut batch, self.batcher.cursor.sequence, Item::Nothing);
        }
        if !batch.entries.is_empty() {
            out.push(self.transmit(batch, &step));
        }
        let next_heartbeat = self.send_heartbeat(&step, out);
        self.retry_at = self.awaits_a_receipt().then(|| self.retry_at.unwrap_or(step.now + self.retry_interval));
        Ok(least([filled?, self.retry_at, next_heartbeat, clock_due.filter(|_| self.window.is_empty())]))
    }

    fn send_heartbeat(&mut self, step: &Step<'_, impl Stream>, out: &mut Vec<Transmit>) -> Option<Time> {
        let (heartbeat, clock) = (self.heartbeat.as_mut()?, self.feedback.and(step.path.clock(step.now))?);
        let alive =
            |age| Transmit { lane: Lane::Datagram, ..Transmit::urgent(self.round, FrameBody::Alive(clock - age)) };
        out.extend(heartbeat.poll(step.now, step.stream).map(alive));
        Some(heartbeat.due())
    }

    /// Offers the feed again as a work queue if the publisher has become one, which it can before its first message.
    fn detect_work_queue(&mut self, stream: &impl Stream) -> Result<()> {
        let is_due = self.is_unused && self.batcher.work.is_none() && (!self.is_open || stream.head() > 0);
        let queue = if is_due { stream.queue()? } else { None };
        if let Some(queue) = queue {
            self.offer.lease = Some(queue.lease());
            self.batcher.work = Some(Work::new(queue));
            self.offer_again();
        }
        self.is_unused = stream.head() == 0;
        Ok(())
    }

    fn offer(&mut self, now: Time) -> Transmit {
        self.offered.get_or_insert(now);
        let offer = Transmit::urgent(self.round, FrameBody::Offer(self.offer.clone()));
        Transmit { lane: self.lane(), ..offer }
    }

    /// Whether the receiver has yet to confirm something: a first entry, skipped messages, frames in flight, the
    /// progress of lagging subscriptions, or work items.
    fn awaits_a_receipt(&self) -> bool {
        let has_skipped = self.arrived.is_none_or(|arrived| arrived.sequence != self.batcher.cursor.sequence);
        let is_open = !self.window.is_empty() || !self.behind.is_empty() || self.batcher.work.iter().any(Work::is_open);
        self.batcher.number == 0 || (has_skipped && !self.shares_work()) || is_open
    }

    /// Turns a batch into a frame, chooses its lane, and adds it to the window.
    fn transmit(&mut self, batch: Batch, step: &Step<'_, impl Stream>) -> Transmit {
        let Batch { entries, payload, ages, traffic, must_arrive } = batch;
        let (clock, limits) = (step.path.clock(step.now), step.limits);
        // A best-effort feed may tolerate gaps. `may_skip`: the receiver may take this frame even if earlier ones are
        // lost. `may_be_lost`: this frame need not arrive. A datagram needs both, and must not overtake a long frame.
        let is_lossy = clock.is_some() && self.batcher.is_lossy(&limits);
        let may_skip = is_lossy && self.window.may_skip();
        let may_be_lost = is_lossy && !must_arrive;
        let is_long = self.batcher.longest > MAX_SHORT_BYTES
            || payload.len() + (entries.len() - 1) * ENTRY_BYTES > MAX_SHORT_BYTES;
        let is_datagram = may_skip && may_be_lost && !is_long && !self.window.has_long_frames();
        let longest_delay =
            limits.newest.filter(|_| !ages.is_empty()).map(|_| self.window.longest_delay(payload.len()));
        let lost_upstream = self.batcher.upstream.send(self.batcher.number, step.stream);
        let max_age = limits.max_age;
        let timing = clock.map(|sent| Timing { sent, longest_delay, max_age, ages, may_skip, lost_upstream });
        self.window
            .add(step.now, Sent { number: self.batcher.number, traffic, bytes: payload.len(), may_be_lost, is_long });
        let body = FrameBody::Entries(entries, timing);
        let lane = if is_datagram { Lane::Datagram } else { self.lane() };
        Transmit { round: self.round, body, payload, lane }
    }
}
