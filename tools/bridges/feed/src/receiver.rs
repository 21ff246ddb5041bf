//! The receiving end of a feed. [`crate::frame`] describes the protocol.
//!
//! The sender *offers* the feed, which begins a *round*: one attempt to run the feed. The receiver accepts, publishes
//! the *entries* (messages and stream events) in order, and confirms them with receipts. After a gap, a late frame, or
//! a message for which shared memory has no room, it sends `Ask` frames until the sender offers a new round.
//!
//! A position has two counters: `number` counts the feed's entries, and `sequence` the remote publisher's messages.

use crate::delivery::{Arrival, Delivery, StreamInfo};
use crate::frame::{Accept, Entry, Feedback, FrameBody, Id, Item, MAX_READERS, Offer, Receipt, Timing};
use crate::interface::{Lane, LocalSubscription, MAX_SHORT_BYTES, Sink, Transmit, Watermark};
use shoal_bridge_core::memory::history;
use shoal_bridge_core::time::{Time, least, span};
use shoal_bridge_core::traffic::Traffic;
use shoal_bridge_core::transit::Transit;
use shoal_rmw::tools::{Demand, is_lossless};
use shoal_rmw::{Qos, Reliability, qos_compatible};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// A receipt is delayed by this time, so that it can cover more entries. A lossless stream gets its receipt sooner,
/// because its publisher may be blocked.
const RECEIPT_DELAY: Duration = Duration::from_millis(20);
const LOSSLESS_RECEIPT_DELAY: Duration = Duration::from_micros(250);

/// After this many unconfirmed bytes the receipt is sent at once, because the sender's window may be full.
const MAX_UNCONFIRMED_BYTES: u64 = 8 << 10;

/// Subscriptions do not wake the bridge, so the bridge polls a slow subscription. The interval grows up to this limit.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The interval at which an Ask is repeated, and the shorter one while unusable entries keep arriving.
const ASK_INTERVAL: Duration = Duration::from_secs(1);
const FAST_ASK_INTERVAL: Duration = Duration::from_millis(100);

/// After finding no room for a message, the receiver requests it again after this time, doubling up to the maximum.
const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(50);
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Entries from up to this many rounds ago are ignored: they were stuck in TCP while datagrams overtook them.
const OVERTAKEN_ROUNDS: u32 = 1000;

/// The limits of [`Held`].
const MAX_HELD_MESSAGES: usize = 32;
const MAX_HELD_BYTES: usize = 32 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// No subscription matches, or the sender has no feed.
    Idle,
    /// The receiver waits for an offer, and publishes no entries.
    Asking,
    Open,
}

/// The limits for the messages that this bridge accepts from a publisher.
#[derive(Clone, Copy)]
pub struct ReceiveLimits {
    /// The largest size in bytes.
    pub longest: u64,
    /// The greatest age.
    pub max_age: Option<Duration>,
}

/// Receives the stream of one remote publisher.
pub struct FeedReceiver<S: Sink> {
    round: u32,
    /// When `poll` has something to do. `Time::default()` is in the past, and so means at once.
    due: Option<Time>,
    /// The proxy. `None`: the remote publisher has left.
    sink: Option<S>,
    qos: Qos,
    limits: ReceiveLimits,
    /// The subscriptions of the domain that match.
    readers: Vec<LocalSubscription>,
    state: State,
    delivery: Delivery,
    held: Held<S>,
    /// The pause before the next Ask, if a message finds no room.
    retry: Duration,
    /// When the last Ask was sent, if no offer has been accepted since.
    asked: Option<Time>,
    /// Estimates the age of messages if the sender does not know this computer's clock.
    transit: Transit,
    /// The last entries were refused because they arrived too late.
    was_late: bool,
    /// Answers go as datagrams if the sender's last frame came that way.
    pub answer_lane: Lane,
    /// The last receipt that was sent. `poll` does not send an equal one again.
    confirmed: Option<Receipt>,
    unconfirmed_bytes: u64,
    poll_interval: Duration,
}

/// The subscriptions that do not want every message, each with what it wants instead.
fn demands(readers: &[LocalSubscription]) -> impl Iterator<Item = (Id, &Demand)> {
    readers.iter().filter_map(|reader| Some((reader.id, reader.demand.as_ref()?)))
}

impl<S: Sink> FeedReceiver<S> {
    /// `qos` is the QoS profile of the remote publisher.
    pub fn new(sink: S, qos: Qos, limits: ReceiveLimits) -> Self {
        Self {
            round: 0,
            due: None,
            sink: Some(sink),
            qos,
            limits,
            readers: Vec::new(),
            state: State::Idle,
            delivery: Delivery::default(),
            held: Held::new(),
            retry: MIN_RETRY_INTERVAL,
            asked: None,
            transit: Transit::default(),
            was_late: false,
            answer_lane: Lane::Urgent,
            confirmed: None,
            unconfirmed_bytes: 0,
            poll_interval: RECEIPT_DELAY,
        }
    }

    /// When [`poll`](Self::poll) has something to do.
    pub fn due(&self) -> Option<Time> {
        self.due
    }

    /// Updates the list of the topic's local subscriptions. Returns whether it has changed.
    pub fn set_subscriptions(&mut self, all: &[LocalSubscription]) -> bool {
        let matching = all.iter().filter(|reader| qos_compatible(&self.qos, &reader.qos).is_ok());
        if self.sink.is_none() || matching.clone().eq(&self.readers) {
            return false;
        }
        let readers = matching.cloned().collect();
        let before = std::mem::replace(&mut self.readers, readers);
        let has_earlier_reader = self.readers.iter().any(|reader| before.iter().any(|known| known.id == reader.id));
        if !has_earlier_reader {
            // None of the earlier subscriptions is left. Drop the proxy's latched messages, which become outdated:
            // the bridge gets no newer ones while the topic has no local subscription.
            self.renew(StreamInfo::default());
            self.answer_lane = Lane::Urgent;
        }
        let is_newcomer =
            |reader: &LocalSubscription| history(&reader.qos) == 0 && before.iter().all(|known| known.id != reader.id);
        // The items of a work queue are for new consumers, too.
        let has_newcomer =
            has_earlier_reader && self.delivery.stream_info.lease.is_none() && self.readers.iter().any(is_newcomer);
        match &mut self.sink {
            Some(sink) if has_newcomer => sink.on_new_subscription(),
            _ => {}
        }
        if !has_earlier_reader || demands(&before).ne(demands(&self.readers)) {
            self.ask();
        }
        true
    }

    /// Sets the watermark that earlier proxies of the offered stream have left, so that no loss is counted twice. Call
    /// this after accepting an offer, while no entry has arrived yet.
    pub fn resume(&mut self, earlier: Watermark) {
        self.delivery.resume(earlier);
    }

    /// The watermark for the next proxy of this stream. `None`: no entry has arrived yet.
    pub fn watermark(&self, now: Time) -> Option<Watermark> {
        self.delivery.watermark(now)
    }

    /// The publisher's last message that was published or counted as lost. `None`: there is none yet.
    pub fn sequence(&self) -> Option<u64> {
        self.delivery.sequence()
    }

    /// Starts over for the stream `stream_info`. Replaces the proxy if it has had entries or is a work queue.
    fn renew(&mut self, stream_info: StreamInfo) {
        let before = std::mem::replace(&mut self.delivery, Delivery::new(stream_info));
        self.held = Held::new();
        let Some(sink) = &mut self.sink else { return };
        if before.position.is_some() || before.stream_info.lease.is_some() {
            sink.renew();
        }
        if !sink.prepare(stream_info.lease) {
            self.delivery.stream_info.lease = None;
        }
    }

    fn ask(&mut self) {
        if self.readers.is_empty() {
            self.state = State::Idle;
        } else if self.state != State::Asking {
            self.state = State::Asking;
            self.due = Some(Time::default());
        }
    }

    /// Returns the answer to an offer. `None`: no subscription matches, or the proxy could not become a work queue.
    pub fn accept(&mut self, now: Time, round: u32, offer: &Offer) -> Option<Transmit> {
        let is_repeated = self.round == round;
        if round.wrapping_sub(self.round).min(self.round.wrapping_sub(round)) > OVERTAKEN_ROUNDS {
            // A new sender begins with a random round, and has its own loss counts.
            self.delivery.forget_upstream_counts();
        }
        self.round = round;
        if self.readers.is_empty() {
            return None;
        }
        if is_repeated && self.state != State::Open {
            // The sender may have received an earlier answer that is now outdated, so ask for a new round.
            return Some(self.transmit(FrameBody::Ask));
        }
        let has_consumer = demands(&self.readers).any(|(_, demand)| *demand == Demand::Work);
        let lease = if has_consumer { offer.lease } else { None };
        let stream_info = StreamInfo { origin: offer.origin, lease };
        if stream_info != self.delivery.stream_info {
            self.renew(stream_info);
        }
        if stream_info != self.delivery.stream_info {
            return None;
        }
        self.state = State::Open;
        self.asked = None;
        self.confirmed = self.receipt();
        self.confirm_soon(now);
        let readers = self.readers.iter().map(|reader| reader.id).take(MAX_READERS).collect();
        let demands = demands(&self.readers).map(|(reader, demand)| (reader, demand.clone())).collect();
        let accept = Accept { receipt: self.confirmed.clone(), readers, demands, held: self.held.sequences() };
        Some(self.transmit(FrameBody::Accept(accept, self.feedback(now))))
    }

    /// Publishes the entries if they are next in order and were not delayed by an outage. Returns the counts of
    /// published and dropped messages.
    pub fn take(
        &mut self,
        now: Time,
        round: u32,
        (entries, timing): (&[Entry], Option<&Timing>),
        payload: &S::Payload,
    ) -> Traffic {
        let traffic = self.publish(now, round, (entries, timing), payload);
        if self.state == State::Asking {
            self.held.keep(entries, payload);
        }
        if let Some(position) = self.delivery.position {
            self.held.drop_to(position.sequence);
        }
        traffic
    }

    fn publish(
        &mut self,
        now: Time,
        round: u32,
        (entries, timing): (&[Entry], Option<&Timing>),
        payload: &S::Payload,
    ) -> Traffic {
        let mut traffic = Traffic::default();
        let mut end = 0usize;
        let mut ages = timing.into_iter().flat_map(|it| &it.ages);
        // Ignore frames of recent earlier rounds, and refuse all other frames that are not current or are late.
        if self.state == State::Open && (1..=OVERTAKEN_ROUNDS).contains(&self.round.wrapping_sub(round)) {
            return traffic;
        }
        let is_current = self.state == State::Open && round == self.round;
        let is_late = timing.is_some_and(|it| it.longest_delay.is_some_and(|longest| now - it.sent > longest));
        if !is_current || is_late {
            // Ask for a new round: only the sender knows whether newer messages have replaced the late ones. If not, it
            // sends the late ones again.
            self.was_late |= is_current;
            self.ask();
            // The last request may have been a datagram that was lost.
            self.due = least([self.due, self.asked.map(|asked| asked + FAST_ASK_INTERVAL)]);
            return traffic;
        }
        if let (Some(timing), Some(sink)) = (timing, &mut self.sink) {
            traffic += self.delivery.count_lost_upstream(now, sink, &self.readers, &timing.lost_upstream);
        }
        // The frame is accepted. Work out the rules that apply to all its entries.
        let may_skip = timing.is_some_and(|timing| timing.may_skip);
        self.was_late = false;
        let max_age = least([span(self.qos.lifespan), self.limits.max_age, timing.and_then(|timing| timing.max_age)]);
        let is_lossless = is_lossless(&self.qos) && self.readers.iter().any(|reader| is_lossless(&reader.qos));
        let is_reliable = self.readers.iter().any(|reader| reader.qos.reliability == Reliability::Reliable);
        let must_arrive = is_reliable || history(&self.qos) > 0;
        // Only with an age limit does the sender keep its estimate of this computer's clock accurate.
        let has_age_limit = max_age.is_some() || self.readers.iter().any(|reader| span(reader.qos.lifespan).is_some());
        let transit_time = timing.filter(|_| has_age_limit).map_or(Duration::ZERO, |timing| now - timing.sent);
        for entry in entries {
            let Some(dropped) = self.missing_before(entry, may_skip) else { break };
            // The messages are contiguous in the payload. `at` is this one's range, unless the message is too old.
            let mut at = None;
            let mut age = None;
            if let Item::Message { length, source_timestamp, is_history } = entry.item {
                age = ages.next().map(|age| transit_time.saturating_add(*age));
                let is_old = max_age.is_some_and(|max_age| match age {
                    Some(age) => age > max_age,
                    None => !is_history && self.transit.is_too_late(now, source_timestamp, max_age),
                });
                let start = end;
                end = start.saturating_add(length);
                at = (!is_old).then_some(start..end);
            }
            // The sender leaves out the bytes of a message that `self.held` has from an earlier round.
            let lacks_bytes = at.as_ref().is_some_and(|at| at.end > S::length(payload));
            let held = if lacks_bytes { self.held.get(entry.position.sequence) } else { None };
            let (payload, at) = held.as_ref().map_or((payload, at), |(payload, at)| (payload, Some(at.clone())));
            let age = age.unwrap_or_default();
            let arrival =
                Arrival { entry, payload, at, age, dropped, must_arrive, is_lossless, expires: max_age.is_some() };
            let Some(more) = self.deliver(now, arrival) else { return traffic };
            traffic += more;
        }
        self.unconfirmed_bytes = self.unconfirmed_bytes.saturating_add(traffic.bytes);
        self.confirm_soon(now);
        traffic
    }

    /// How many messages before an entry will never come. `None`: the entry is out of order, and must not be published.
    fn missing_before(&mut self, entry: &Entry, may_skip: bool) -> Option<u64> {
        let (last, next) = (self.delivery.position, entry.position);
        // Except in a work queue, a sequence number that goes back means that this entry or the last one is corrupt.
        // The last one may then have displaced a real message. So keep the wrong position: the sender can detect the
        // problem only while this receiver reports it.
        let goes_back =
            self.delivery.stream_info.lease.is_none() && last.is_some_and(|last| next.sequence < last.sequence);
        if next.number == last.map_or(0, |last| last.number).wrapping_add(1) && !goes_back {
            return Some(entry.dropped);
        }
        let Some(last) = last.filter(|last| may_skip && (next.number <= last.number || !goes_back)) else {
            self.ask();
            return None;
        };
        // The sender allows gaps. Ignore an old entry, and count the messages between the last entry and a newer one.
        let own = u64::from(matches!(entry.item, Item::Message { .. }));
        (next.number > last.number).then(|| next.sequence.saturating_sub(last.sequence).saturating_sub(own))
    }

    /// Publishes one entry. `None`: the entry was not published, and the next round has to bring it again.
    fn deliver(&mut self, now: Time, arrival: Arrival<'_, S::Payload>) -> Option<Traffic> {
        let Entry { position, item, .. } = *arrival.entry;
        let Some(sink) = &mut self.sink else {
            self.delivery.position = Some(position);
            return Some(Traffic::default());
        };
        let traffic = self.delivery.deliver(sink, arrival);
        if traffic.is_none() {
            self.state = State::Asking;
            self.due = Some(now + self.retry);
            self.retry = MAX_RETRY_INTERVAL.min(2 * self.retry);
        } else if matches!(item, Item::Message { .. }) {
            self.retry = MIN_RETRY_INTERVAL;
        }
        if item == Item::Left {
            self.sink = None;
        }
        traffic
    }

    fn confirm_soon(&mut self, now: Time) {
        self.poll_interval = if is_lossless(&self.qos) { LOSSLESS_RECEIPT_DELAY } else { RECEIPT_DELAY };
        let delay =
            if self.unconfirmed_bytes >= MAX_UNCONFIRMED_BYTES { LOSSLESS_RECEIPT_DELAY } else { self.poll_interval };
        self.due = least([self.due, Some(now + delay)]);
    }

    /// The sender reports that the publisher was alive at this time.
    pub fn assert_liveliness(&mut self, now: Time, at: Time) {
        if let Some(sink) = &mut self.sink {
            sink.assert_liveliness(now - at);
        }
    }

    /// Records that the publisher's Zenoh liveliness token is present. That renews its liveliness, until the feed
    /// runs. From then on the sender's heartbeats do.
    pub fn on_token_present(&mut self) {
        if self.state == State::Open || self.has_begun() {
            return;
        }
        if let Some(sink) = &mut self.sink {
            sink.assert_liveliness(Duration::ZERO);
        }
    }

    /// Handles the sender's answer that it has no such feed.
    pub fn close(&mut self, round: u32) {
        if round == self.round {
            self.state = State::Idle;
        }
    }

    /// Whether the sender may still have entries, or may still wait for a receipt. To find that out, this also makes
    /// the next `poll` send a frame: a sender that is done answers that frame with `Closed`.
    pub fn expects_more(&mut self) -> bool {
        self.confirmed = None;
        self.due = Some(Time::default());
        if self.state == State::Open && self.delivery.position.is_none() {
            self.ask();
        }
        self.state != State::Idle
    }

    /// Whether any entry has arrived. If so, a feed that stops without an end-of-stream entry counts as broken.
    pub fn has_begun(&self) -> bool {
        self.delivery.position.is_some()
    }

    /// Stops accepting entries. Returns the proxy, unless the publisher has left.
    pub fn end(&mut self) -> Option<S> {
        self.state = State::Idle;
        self.sink.take()
    }

    fn receipt(&mut self) -> Option<Receipt> {
        self.delivery.receipt(self.sink.as_ref(), &self.readers)
    }

    fn feedback(&self, now: Time) -> Feedback {
        let ReceiveLimits { longest, max_age } = self.limits;
        Feedback { now, longest, max_age, was_late: self.was_late }
    }

    fn transmit(&self, body: FrameBody) -> Transmit {
        Transmit { lane: self.answer_lane, ..Transmit::urgent(self.round, body) }
    }

    /// Returns the frame that has to be sent now, if there is one.
    pub fn poll(&mut self, now: Time) -> Option<Transmit> {
        self.due.take_if(|due| *due <= now)?;
        if self.state == State::Asking {
            self.asked = Some(now);
            self.due = Some(now + ASK_INTERVAL);
            return Some(self.transmit(FrameBody::Ask));
        }
        let receipt = self.receipt().filter(|_| self.state == State::Open)?;
        let is_new = self.confirmed.as_ref() != Some(&receipt);
        // Keep polling while subscriptions have messages to take, or work items are not acknowledged.
        if !receipt.behind.is_empty() || !receipt.open.is_empty() {
            self.poll_interval =
                if is_new { self.poll_interval } else { MAX_POLL_INTERVAL.min(self.poll_interval * 5 / 4) };
            self.due = Some(now + self.poll_interval);
        }
        self.confirmed = Some(receipt.clone());
        self.unconfirmed_bytes = 0;
        is_new.then(|| self.transmit(FrameBody::Receipt(receipt, self.feedback(now))))
    }
}

/// The long messages that the receiver could not publish, because they were late or found no room.
///
/// The receiver names them when it accepts the next round. If the sender still wants such a message delivered, it sends
/// the entry without the bytes. So a long message crosses a link only once, however slow the link is.
///
/// Each message is a part of a frame's payload. The key is the publisher's sequence number.
struct Held<S: Sink>(BTreeMap<u64, (S::Payload, Range<usize>)>);

impl<S: Sink> Held<S> {
    fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Keeps the long messages of a frame.
    fn keep(&mut self, entries: &[Entry], payload: &S::Payload) {
        let mut end = 0usize;
        for entry in entries {
            let Item::Message { length, .. } = entry.item else { continue };
            let start = end;
            end = start.saturating_add(length);
            if length > MAX_SHORT_BYTES && end <= S::length(payload) && self.has_room() {
                self.0.insert(entry.position.sequence, (payload.clone(), start..end));
            }
        }
    }

    fn has_room(&self) -> bool {
        self.0.len() < MAX_HELD_MESSAGES
            && self.0.values().map(|(payload, _)| S::length(payload)).sum::<usize>() < MAX_HELD_BYTES
    }

    /// The payload that has a message, and the position of the message in it.
    fn get(&self, sequence: u64) -> Option<(S::Payload, Range<usize>)> {
        self.0.get(&sequence).cloned()
    }

    fn sequences(&self) -> Vec<u64> {
        self.0.keys().copied().collect()
    }

    /// Drops the messages up to this one, which were published or left out.
    fn drop_to(&mut self, sequence: u64) {
        self.0.retain(|held, _| *held > sequence);
    }
}
