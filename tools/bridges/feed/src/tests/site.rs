//! The two ends of the feed to one site, and what has to hold for the subscription there.

use super::allowance::Allowance;
use super::domain::{Proxy, Publisher, Subscription};
use super::millis;
use super::network::{LinkFaults, Wire};
use crate::frame::{Accept, Entry, Feedback, FrameBody, Item, Offer, Position, Receipt};
use crate::interface::{Lane, LocalSubscription, Step, Transmit, Watermark};
use crate::path::Path;
use crate::receiver::{FeedReceiver, ReceiveLimits};
use crate::sender::{FeedSender, UdpFallback};
use shoal_bridge_core::endpoint::HEADER;
use shoal_bridge_core::local::cursor::Limits;
use shoal_bridge_core::local::outbound::JoinPoints;
use shoal_bridge_core::policy::{Budget, Policy};
use shoal_bridge_core::time::{Time, least, span};
use shoal_rmw::filter::{Element, Member, Portable};
use shoal_rmw::tools::{Demand, is_lossless};
use shoal_rmw::{Durability, Gid, Key, Qos, Reliability};
use shoal_test_support::Rng;
use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const READER: u64 = 7;

/// A message may arrive at most this long after newer messages have replaced it, plus its [`Allowance`]. Outages
/// last up to 12 s.
const REPLACED: Duration = Duration::from_secs(3);

/// The error in the age of a message: half a round trip, and the drift of a clock.
const AGE_ERROR: Duration = Duration::from_millis(55);

/// The limits for the queue of a link: the frames without a message, which flow control does not hold back, and the
/// bytes beyond what the link carries in a second.
const FRAMES: usize = 100;
const BYTES: f64 = 1e6;

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    SenderRestarts,
    ReceiverRestarts,
    /// Either end gets a frame of the current round (attempt to run the feed) with numbers that cannot be right.
    WrongNumbers,
    Reachable(UdpFallback),
    MemoryFills,
    MemoryIsFreed,
    FilterChanges(&'static str),
}

pub(super) struct Site {
    qos: Qos,
    pub(super) burst: Option<Duration>,
    rng: Rng,
    /// How far the site's clock is ahead of the true time.
    ahead: Duration,
    sender: FeedSender,
    join_points: JoinPoints<u64>,
    path: Path,
    receiver: FeedReceiver<Proxy>,
    readers: Vec<LocalSubscription>,
    /// What a real bridge keeps in a file for its successor.
    watermark: Watermark,
    /// The watermark at the receiver's last restart, and how many messages up to it have arrived only afterwards. They
    /// were counted as lost, and the sender has repeated them.
    restarted_at: u64,
    recovered: u64,
    subscription: Rc<RefCell<Subscription>>,
    there: Wire,
    back: Wire,
    allowance: Allowance,
    /// The round of the sender's last frame.
    round: u32,
    faults: Vec<(Time, Fault)>,
    happened: Vec<Fault>,
    /// Each message that the subscription has taken, and how old it was.
    taken: Vec<(u64, Duration)>,
}

fn sender(qos: Qos, days: u64, rng: &mut Rng) -> FeedSender {
    FeedSender::new(Offer { token: String::new(), origin: 1, lease: None, keys: None }, qos, days, rng.u32(..))
}

fn receiver(qos: Qos, readers: &[LocalSubscription], subscription: &Rc<RefCell<Subscription>>) -> FeedReceiver<Proxy> {
    let proxy = Proxy { subscription: subscription.clone(), published: 0, last: 0 };
    let mut receiver = FeedReceiver::new(proxy, qos, ReceiveLimits { longest: 1 << 20, max_age: None });
    receiver.set_subscriptions(readers);
    receiver
}

impl Site {
    pub(super) fn new(qos: Qos, link_faults: LinkFaults, mut rng: Rng) -> Self {
        let subscription = Rc::<RefCell<Subscription>>::default();
        subscription.borrow_mut().wants_history = qos.durability == Durability::TransientLocal;
        let readers = vec![LocalSubscription { gid: Gid::default(), id: READER, qos, demand: None }];
        Self {
            qos,
            burst: None,
            ahead: millis(&mut rng, 1 << 32),
            sender: sender(qos, 0, &mut rng),
            join_points: JoinPoints::from([(READER, 0)]),
            path: Path::default(),
            receiver: receiver(qos, &readers, &subscription),
            readers,
            watermark: Watermark::default(),
            restarted_at: 0,
            recovered: 0,
            subscription,
            there: Wire::new(link_faults.clone(), rng.fork()),
            back: Wire::new(link_faults, rng.fork()),
            allowance: Allowance::default(),
            round: 0,
            faults: Vec::new(),
            happened: Vec::new(),
            taken: Vec::new(),
            rng,
        }
    }

    pub(super) fn with_faults(mut self, begun: Time, calm: Time) -> Self {
        let kinds = [
            Fault::SenderRestarts,
            Fault::ReceiverRestarts,
            Fault::SenderRestarts,
            Fault::ReceiverRestarts,
            Fault::WrongNumbers,
        ];
        for _ in 0..self.rng.u8(..4) {
            let at = begun + millis(&mut self.rng, (calm - begun).as_millis() as u64 - 1);
            self.faults.push((at, kinds[self.rng.usize(..kinds.len())]));
        }
        let at = begun + millis(&mut self.rng, 4 * (calm - begun).as_millis() as u64);
        let end = at + millis(&mut self.rng, 3000);
        self.with_full_memory(if end < calm { at..end } else { begun..begun })
    }

    /// During this time the feed uses the UDP fallback.
    pub(super) fn with_fallback(mut self, time: Range<Time>) -> Self {
        self.faults.extend([
            (time.start, Fault::Reachable(UdpFallback::Long)),
            (time.end, Fault::Reachable(UdpFallback::None)),
        ]);
        self.faults.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        self
    }

    /// During this time the receiver has no room for a message.
    pub(super) fn with_full_memory(mut self, time: Range<Time>) -> Self {
        if !time.is_empty() {
            self.faults.extend([(time.start, Fault::MemoryFills), (time.end, Fault::MemoryIsFreed)]);
        }
        self.faults.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        self
    }

    /// Gives the site a subscription for each [`filter`] expression. An empty expression is no filter. The simulated
    /// subscription takes all that crosses.
    pub(super) fn set_filters(&mut self, expressions: &[&str]) {
        let subscription = |(id, expression): (u64, &&str)| {
            let demand = (!expression.is_empty()).then(|| Demand::Filter(filter(expression)));
            LocalSubscription { gid: Gid::default(), id, qos: self.qos, demand }
        };
        self.readers = (READER..).zip(expressions).map(subscription).collect();
        self.receiver.set_subscriptions(&self.readers);
        for reader in &self.readers {
            self.join_points.entry(reader.id).or_default();
        }
    }

    /// At this time the only subscription gets another filter.
    pub(super) fn with_change(mut self, at: Time, filter: &'static str) -> Self {
        self.faults.push((at, Fault::FilterChanges(filter)));
        self
    }

    /// The messages with even numbers have one key, and the others another.
    pub(super) fn with_two_keys(mut self) -> Self {
        self.sender.set_key_of(Box::new(|message| Key([message[HEADER] % 2; 16])));
        self
    }

    /// The total of the subscription's lost event.
    pub(super) fn lost(&self) -> u64 {
        self.subscription.borrow().lost
    }

    /// The bytes of messages that the link has carried.
    pub(super) fn carried(&self) -> usize {
        self.there.carried
    }

    pub(super) fn is_done(&self) -> bool {
        self.subscription.borrow().end.is_some()
    }

    pub(super) fn datagrams(&self) -> u64 {
        self.there.datagrams
    }

    pub(super) fn taken(&self) -> &[(u64, Duration)] {
        &self.taken
    }

    /// Does what is due, and returns when there is more to do.
    pub(super) fn step(&mut self, publisher: &Publisher) -> Option<Time> {
        let now = publisher.now;
        while let Some((_, fault)) = self.faults.pop_if(|(at, _)| *at <= now) {
            self.suffer(now, fault);
        }
        let receiving = self.receive(now).map(|due| due - self.ahead);
        self.check_fresh(publisher);
        let sending = self.send(publisher);
        let (frames, bytes) = self.there.load();
        assert!(
            frames <= FRAMES && bytes as f64 <= BYTES + self.there.bytes_per_second(),
            "{bytes} bytes and {frames} frames without a message wait on the link"
        );
        least([
            receiving,
            sending,
            self.there.next_arrival(),
            self.back.next_arrival(),
            self.faults.last().map(|(at, _)| *at),
        ])
    }

    fn suffer(&mut self, now: Time, fault: Fault) {
        self.happened.push(fault);
        match fault {
            Fault::Reachable(fallback) => self.sender.on_reachable(fallback),
            Fault::MemoryFills => self.subscription.borrow_mut().is_memory_full = true,
            Fault::MemoryIsFreed => self.subscription.borrow_mut().is_memory_full = false,
            Fault::FilterChanges(filter) => self.set_filters(&[filter]),
            Fault::SenderRestarts => {
                self.allowance.record_restart();
                // Start from the position that a real bridge would have saved in its checkpoint.
                let arrived = self
                    .sender
                    .arrived()
                    .unwrap_or(Position { sequence: self.join_points[&READER], ..Position::default() });
                self.join_points = JoinPoints::from([(READER, arrived.sequence)]);
                self.sender = sender(self.qos, arrived.days, &mut self.rng);
                self.path = Path::default();
            }
            Fault::ReceiverRestarts => {
                self.receiver = receiver(self.qos, &self.readers, &self.subscription);
                self.restarted_at = self.watermark.sequence;
            }
            Fault::WrongNumbers => {
                let next = self.sender.arrived().map_or(1, |arrived| arrived.number + 1);
                let mut wrong = || [next, u64::MAX, u64::MAX / 3][self.rng.usize(..3)];
                let position = Position { number: wrong(), sequence: wrong().max(1 << 40), days: wrong() };
                let receipt = Receipt { position, behind: vec![(READER, wrong())], open: Vec::new() };
                let entry = Entry { position, dropped: 0, item: Item::Nothing };
                let accept = Accept {
                    receipt: Some(receipt.clone()),
                    readers: vec![READER],
                    demands: Vec::new(),
                    held: Vec::new(),
                };
                self.there.send(now, Transmit::urgent(self.round, FrameBody::Entries(vec![entry], None)));
                let feedback = Feedback { now: now + self.ahead, longest: 1 << 20, max_age: None, was_late: false };
                self.back.send(
                    now,
                    Transmit::urgent(
                        self.round,
                        if self.rng.bool() {
                            FrameBody::Receipt(receipt, feedback)
                        } else {
                            FrameBody::Accept(accept, feedback)
                        },
                    ),
                );
            }
        }
    }

    /// Returns when the receiver has more to do, by its own clock.
    fn receive(&mut self, now: Time) -> Option<Time> {
        let clock = now + self.ahead;
        while let Some(Transmit { round, body, payload, lane }) = self.there.receive(now) {
            self.receiver.answer_lane = if lane == Lane::Datagram { lane } else { Lane::Urgent };
            match body {
                FrameBody::Offer(offer) => {
                    if let Some(it) = self.receiver.accept(clock, round, &offer) {
                        self.back.send(now, it);
                    }
                    if self.receiver.sequence().is_none() {
                        self.receiver.resume(self.watermark);
                    }
                }
                FrameBody::Entries(entries, timing) => {
                    self.receiver.take(clock, round, (&entries, timing.as_ref()), &payload);
                }
                other => panic!("a sender has sent {other:?}"),
            }
            self.watermark.sequence = self.watermark.sequence.max(self.receiver.sequence().unwrap_or(0));
        }
        if let Some(frame) = self.receiver.poll(clock) {
            self.back.send(now, frame);
        }
        self.receiver.due()
    }

    fn send(&mut self, stream: &Publisher) -> Option<Time> {
        let (now, newest) = (stream.now, (!is_lossless(&self.qos)).then_some(self.qos.depth.into()));
        let is_best_effort = self.qos.reliability == Reliability::BestEffort;
        let limits = Limits { newest, is_best_effort, burst: self.burst, ..Limits::default() };
        while let Some(frame) = self.back.receive(now) {
            self.allowance.record_received(now, stream.sent(), &frame);
            let step = Step { now, stream, join_points: &mut self.join_points, path: &mut self.path, limits };
            self.sender.on_frame(step, frame.round, frame.body);
        }
        let (step, mut frames) =
            (Step { now, stream, join_points: &mut self.join_points, path: &mut self.path, limits }, Vec::new());
        let next = self.sender.poll(step, &mut Budget::new(Policy::default()), &mut frames).expect("it can be read");
        for frame in frames {
            self.round = frame.round;
            self.allowance.record_sent(now, &frame);
            self.there.send(now, frame);
        }
        next
    }

    /// No message is older than the QoS allows. The simulated local publisher checks that each comes once and in order.
    fn check_fresh(&mut self, publisher: &Publisher) {
        for sequence in self.subscription.borrow_mut().fresh.drain(..) {
            let age = publisher.age(sequence).expect("it was published");
            let lifespan = span(self.qos.lifespan);
            assert!(lifespan.is_none_or(|lifespan| age <= lifespan + AGE_ERROR), "{sequence} has expired: {age:?}");
            let replaced = publisher.age(sequence + u64::from(self.qos.depth)).filter(|_| !is_lossless(&self.qos));
            let limit = REPLACED + self.allowance.of(sequence);
            assert!(
                replaced.is_none_or(|since| since < limit),
                "{sequence} was replaced {replaced:?} ago, not {limit:?}"
            );
            self.recovered += u64::from(sequence <= self.restarted_at);
            self.taken.push((sequence, age));
        }
    }

    /// The stream is as complete as the QoS promises.
    pub(super) fn check_end(&self, publisher: &Publisher) {
        let subscription = self.subscription.borrow();
        assert_eq!(subscription.end, Some(true), "the stream is broken");
        // Only after wrong numbers may the sender start over under a new origin, which repeats messages.
        let is_once = self.taken.is_sorted_by(|earlier, later| earlier.0 < later.0);
        assert!(is_once || self.happened.contains(&Fault::WrongNumbers), "a message came twice or out of order");
        let is_reliable = self.qos.reliability == Reliability::Reliable;
        if self.qos.lifespan == Qos::INFINITE {
            // The last message was published after the last fault.
            let kept = if is_reliable { self.qos.depth.into() } else { 1 };
            let owed = if is_lossless(&self.qos) { u64::MAX } else { kept };
            let mut newest = publisher.sent().saturating_sub(owed) + 1..=publisher.sent();
            assert_eq!(
                newest.find(|sequence| !self.taken.iter().any(|(taken, _)| taken == sequence)),
                None,
                "it is missing"
            );
        }
        if !self.happened.contains(&Fault::WrongNumbers) {
            let first = self.taken.first().map_or(0, |(first, _)| *first);
            let accounted = self.taken.len() as u64 + subscription.lost - self.recovered;
            assert_eq!(accounted, publisher.sent(), "a message is neither taken nor lost; the first is {first}");
        }
        // After a restart of the receiver, the last end of a day may come again.
        if !self.happened.iter().any(|fault| matches!(fault, Fault::ReceiverRestarts | Fault::WrongNumbers)) {
            let last_taken = |end: &u64| self.taken.iter().map(|(taken, _)| *taken).filter(|taken| taken <= end).max();
            let expected: Vec<_> = publisher.days.iter().map(|end| last_taken(end).unwrap_or(0)).collect();
            assert_eq!(subscription.days, expected, "an end of a day is not between its messages");
        }
    }
}

#[test]
fn a_request_for_an_offer_is_repeated_soon_while_the_sender_shows_that_it_has_not_got_it() {
    let mut receiver = Site::new(Qos::DEFAULT, LinkFaults::default(), Rng::with_seed(1)).receiver;
    let at = |millis| Time(0) + Duration::from_millis(millis);
    assert!(receiver.poll(at(0)).is_some_and(|frame| matches!(frame.body, FrameBody::Ask)));
    assert_eq!(receiver.due(), Some(at(1000)));
    receiver.take(at(30), 5, (&[], None), &Vec::new());
    assert_eq!(receiver.due(), Some(at(100)));
}

/// A content filter. In its expression, `low` is the last byte of a message's number.
pub(super) fn filter(expression: &str) -> Portable {
    let types = vec![vec![Member { name: "low".into(), element: Element::Unsigned(1), count: 1 }]];
    Portable { expression: expression.to_owned(), parameters: Vec::new(), types }
}
