//! The stream of one publisher on its way to another site. `format::frame` describes the protocol.

use super::cursor::{history, Bounds, Cursor, Turn, AT_ONCE};
use super::work::{Work, LOOK};
use crate::format::frame::{self, Accept, Entry, Id, Item, Offer, Position, Receipt, Says, READERS};
use crate::format::token;
use crate::link::post::{Track, SHORT};
use crate::routes::traffic::{Counter, Traffic};
use shoal_rmw::filter::SerializedFilter;
use shoal_rmw::{is_lossless, Qos, Relay, Result, Wish};
use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

/// No more is sent while so many bytes, or so many frames, have not arrived.
const WINDOW: usize = 32 << 20;
const FRAMES: usize = 16_384;

/// How long the sender waits for an answer before it asks again. That doubles each time, up to [`LONGEST_PAUSE`].
const PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

/// Entries that go in one frame.
#[derive(Default)]
struct Batch {
    entries: Vec<Entry>,
    payload: Vec<u8>,
    traffic: Traffic,
}

/// The sending end.
pub(super) struct Feed {
    pub(super) id: Id,
    pub(super) track: Track,
    token: String,
    /// How many messages the publisher keeps for late joiners.
    history: u64,
    is_lossless: bool,
    round: u32,
    /// The receiver has accepted this round.
    is_open: bool,
    /// The number of the last entry.
    number: u64,
    /// The frames that have not arrived, each by the number of its last entry, and their bytes together.
    in_flight: VecDeque<(u64, Traffic)>,
    bytes: usize,
    /// `None` before the first round.
    pub(super) arrived: Option<Position>,
    /// As [`Receipt::behind`].
    behind: HashMap<Id, u64>,
    filters: HashMap<Id, SerializedFilter>,
    work: Option<Work>,
    /// The publisher has sent nothing yet, so it may still become a work queue.
    is_unused: bool,
    /// When to repeat the offer, or to send an empty entry.
    reminder: Option<Instant>,
    pause: Duration,
}

impl Feed {
    /// `token`: the publisher's.
    pub(super) fn new(token: String, qos: &Qos, track: Track) -> Self {
        Self {
            id: frame::id(&token::gid(&token)),
            track,
            token,
            history: history(qos),
            is_lossless: is_lossless(qos),
            // The receiver must not take it for a round of another bridge.
            round: RandomState::new().hash_one(()) as u32,
            is_open: false,
            number: 0,
            in_flight: VecDeque::new(),
            bytes: 0,
            arrived: None,
            behind: HashMap::new(),
            filters: HashMap::new(),
            work: None,
            is_unused: true,
            reminder: Some(Instant::now()),
            pause: PAUSE,
        }
    }

    /// Begins a new round.
    pub(super) fn offer_again(&mut self, now: Instant) {
        (self.round, self.is_open, self.reminder, self.pause) = (self.round.wrapping_add(1), false, Some(now), PAUSE);
    }

    /// How far a subscription has taken the messages, and how far they have arrived. `None`: that is not known yet.
    pub(super) fn progress(&self, cursor: &Cursor, reader: Id) -> Option<(u64, u64)> {
        let arrived = self.arrived?.sequence;
        Some(match self.shares_work() {
            true => (cursor.sequence, cursor.sequence),
            false => (self.behind.get(&reader).map_or(arrived, |taken| arrived.min(*taken)), arrived),
        })
    }

    /// Whether the receiver has everything that was sent.
    pub(super) fn has_arrived(&self) -> bool {
        self.is_open && self.in_flight.is_empty()
    }

    /// Then the cursor stands behind the last item up to which all are acknowledged.
    pub(super) fn shares_work(&self) -> bool {
        self.work.as_ref().is_some_and(|work| work.consumers > 0)
    }

    /// Takes what the receiver says.
    pub(super) fn hear(
        &mut self,
        (round, says): (u32, Says),
        cursor: &mut Cursor,
        bounds: &mut Bounds,
        counter: &Counter,
    ) {
        match (says, self.is_open, round == self.round) {
            (Says::Ask, true, _) | (Says::Ask, false, true) => self.offer_again(Instant::now()),
            // The offer is on its way, or was lost.
            (Says::Ask, false, false) => self.reminder = self.reminder.min(Some(Instant::now() + PAUSE)),
            (Says::Accept(accept), false, true) => self.open(accept, cursor, bounds, counter),
            (Says::Receipt(receipt), true, true) => self.confirm(receipt, counter),
            _ => {}
        }
    }

    fn open(&mut self, accept: Accept, cursor: &mut Cursor, bounds: &mut Bounds, counter: &Counter) {
        let Accept { receipt, readers, wishes } = accept;
        if let Some(receipt) = receipt {
            let Position { number, sequence, days } = receipt.position;
            self.confirm(receipt, counter);
            self.number = number;
            cursor.go_to(sequence, days);
            // The subscriptions may be older than this bridge.
            bounds.values_mut().for_each(|bound| *bound = sequence.min(*bound));
        } else {
            // What was kept for a subscription that has gone meanwhile is not for its successor.
            let present = bounds.iter().filter(|(reader, _)| readers.len() >= READERS || readers.contains(reader));
            let Some(bound) = present.map(|(_, bound)| *bound).min() else { return };
            // With a ledger that is behind, a lossless stream had better count too much as lost than end well.
            if self.arrived.is_none() && !self.is_lossless {
                cursor.unsure = cursor.course.bound;
            }
            let arrived = self.arrived.get_or_insert(Position { days: cursor.days, ..Position::default() });
            (arrived.sequence, self.number) = (arrived.sequence.max(bound), 0);
            cursor.go_to(arrived.sequence, arrived.days);
            cursor.add_history(self.history);
            self.behind = bounds.keys().map(|reader| (*reader, cursor.sequence)).collect();
        }
        self.in_flight.clear();
        (self.bytes, self.is_open, self.reminder, self.pause) = (0, true, Some(Instant::now()), PAUSE);
        if let Some(work) = &mut self.work {
            work.go_back(self.number);
            work.consumers = wishes.iter().filter(|(_, wish)| *wish == Wish::Work).count();
        }
        // A late joiner with another filter needs the whole history.
        let filters = wishes.into_iter().filter(|_| self.history == 0).filter_map(|(reader, wish)| match wish {
            Wish::Filter(filter) => Some((reader, filter.compile()?)),
            Wish::Work => None,
        });
        self.filters = filters.collect();
    }

    fn confirm(&mut self, receipt: Receipt, counter: &Counter) {
        let arrived = self.in_flight.partition_point(|(number, _)| *number <= receipt.position.number);
        for (_, traffic) in self.in_flight.drain(..arrived) {
            self.bytes -= traffic.bytes as usize;
            counter.add(traffic);
        }
        self.work.iter_mut().for_each(|work| work.confirm(&receipt));
        if self.arrived.is_none_or(|before| before.sequence != receipt.position.sequence) {
            (self.reminder, self.pause) = (None, PAUSE);
        }
        (self.arrived, self.behind) = (Some(receipt.position), receipt.behind.into_iter().collect());
    }

    /// Sends what is next, and says when there is more to do.
    pub(super) fn send(
        &mut self,
        turn: &mut Turn<'_>,
        cursor: &mut Cursor,
        relay: &Relay,
        bounds: &Bounds,
    ) -> Result<Option<Instant>> {
        self.look_for_a_queue(turn.now, cursor, relay)?;
        // What still waits in the lane needs no reminder.
        let reminds = self.reminder.take_if(|at| *at <= turn.now).is_some() && self.track.is_empty();
        if reminds {
            self.pause = LONGEST_PAUSE.min(2 * self.pause);
        }
        if !self.is_open {
            if reminds {
                self.offer(turn, cursor);
            }
            return Ok(Some(*self.reminder.get_or_insert(turn.now + self.pause)));
        }
        let mut batch = Batch::default();
        let filled = self.fill(&mut batch, turn, cursor, relay, bounds);
        if batch.entries.is_empty() && reminds && (self.number == 0 || self.awaits_a_receipt(cursor)) {
            self.add(&mut batch, cursor, cursor.sequence, Item::Nothing);
        }
        if !batch.entries.is_empty() {
            self.in_flight.push_back((self.number, batch.traffic));
            self.bytes += batch.payload.len();
            turn.post.send(&self.track, (self.id, self.round), Says::Entries(batch.entries), batch.payload, self.bytes);
        }
        let awaits = self.number == 0 || self.awaits_a_receipt(cursor);
        self.reminder = awaits.then(|| self.reminder.unwrap_or(turn.now + self.pause));
        Ok(filled?.into_iter().chain(self.reminder).min())
    }

    fn look_for_a_queue(&mut self, now: Instant, cursor: &Cursor, relay: &Relay) -> Result<()> {
        let is_due = self.is_unused && self.work.is_none() && (!self.is_open || cursor.course.head > 0);
        if let Some(queue) = is_due.then(|| relay.queue(cursor.course.slot)).transpose()?.flatten() {
            self.work = Some(Work::new(queue));
            self.offer_again(now);
        }
        self.is_unused = cursor.course.head == 0;
        Ok(())
    }

    fn offer(&self, turn: &mut Turn<'_>, cursor: &Cursor) {
        let origin = Some(cursor.course.journal).filter(|journal| *journal != 0).unwrap_or(self.id) as u32;
        let offer =
            Offer { token: self.token.clone(), origin, lease: self.work.as_ref().map(|work| work.queue.lease()) };
        turn.post.send(&self.track, (self.id, self.round), Says::Offer(offer), Vec::new(), self.bytes);
    }

    fn awaits_a_receipt(&self, cursor: &Cursor) -> bool {
        let has_skipped = !self.shares_work() && self.arrived.is_none_or(|arrived| arrived.sequence != cursor.sequence);
        has_skipped || !self.in_flight.is_empty() || !self.behind.is_empty() || self.work.iter().any(Work::is_open)
    }

    /// Adds what is next, and says when more can follow without a receipt.
    fn fill(
        &mut self,
        batch: &mut Batch,
        turn: &mut Turn<'_>,
        cursor: &mut Cursor,
        relay: &Relay,
        bounds: &Bounds,
    ) -> Result<Option<Instant>> {
        if let Some(work) = self.work.as_mut().filter(|work| work.consumers > 0) {
            cursor.sequence = work.queue.floor(cursor.course.head);
        }
        for _ in 0..AT_ONCE {
            if let Some(end) = cursor.end() {
                self.add(batch, cursor, cursor.sequence, end);
                continue;
            }
            if !cursor.has_messages() || self.bytes >= WINDOW || self.in_flight.len() >= FRAMES {
                return Ok(None);
            }
            if !turn.may_send(&self.track) || batch.payload.len() >= SHORT / 2 {
                return Ok(turn.next(&self.track));
            }
            let next = match self.work.as_mut().filter(|work| work.consumers > 0) {
                Some(work) => work.next(cursor, relay, self.number.wrapping_add(1), &mut batch.payload)?,
                None => Some(self.wanted(cursor, relay, bounds, &mut batch.payload)?),
            };
            let Some((sequence, item)) = next else { return Ok(Some(turn.now + LOOK)) };
            if let Item::Message { length, .. } = item {
                turn.budget.spend(turn.now, length);
                self.track.weigh(length);
                batch.traffic += Traffic::message(length);
                self.add(batch, cursor, sequence, item);
            }
        }
        Ok(Some(turn.now))
    }

    /// Appends the next message, unless the filters of all subscriptions refuse it.
    fn wanted(&self, cursor: &mut Cursor, relay: &Relay, bounds: &Bounds, out: &mut Vec<u8>) -> Result<(u64, Item)> {
        let before = out.len();
        let item = cursor.message(relay, out)?;
        if bounds.keys().any(|reader| self.filters.get(reader).is_none_or(|filter| filter.accepts(&out[before..]))) {
            return Ok((cursor.sequence, item));
        }
        out.truncate(before);
        Ok((cursor.sequence, Item::Nothing))
    }

    fn add(&mut self, batch: &mut Batch, cursor: &mut Cursor, sequence: u64, item: Item) {
        self.number = self.number.wrapping_add(1);
        let dropped = std::mem::take(&mut cursor.dropped);
        batch.traffic += Traffic::dropped(dropped);
        batch.entries.push(Entry {
            position: Position { number: self.number, sequence, days: cursor.days },
            dropped,
            item,
        });
    }
}
