//! Chooses the next entries of a feed, and collects them in a batch for one frame.
//!
//! An *entry* is a message, or an event such as the end of a day. Entries have a `number` in the feed, and messages a
//! `sequence` number from their publisher. A message comes from the publisher's ring, through the content filters if
//! there are any, or from its work queue. The [sender](crate::sender) decides when a batch may go.
//!
//! The sender begins each *round*, one attempt to run the feed, with an *offer*. The receiver answers with its last
//! entry, and confirms later entries with *receipts*.

use crate::filter::FilterQueues;
use crate::frame::{Entry, Id, Item, Position, Receipt};
use crate::interface::{MAX_SHORT_BYTES, Step, TooLong};
use crate::upstream::Upstream;
use crate::work::{POLL, Work};
use shoal_bridge_core::local::cursor::{Cursor, End, Limits, STALE_AGE};
use shoal_bridge_core::local::outbound::JoinPoints;
use shoal_bridge_core::local::stream::Stream;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::Time;
use shoal_bridge_core::traffic::Traffic;
use shoal_rmw::Result;
use shoal_rmw::tools::{Demand, Peeked};
use std::time::Duration;

/// A long best-effort message is skipped, whatever the depth, if another one is this much newer.
const REPLACED_AFTER: Duration = Duration::from_millis(100);

/// At most this many messages of one publisher are read before the other publishers get their turn.
const MAX_MESSAGES_PER_TURN: usize = 256;

/// Entries that go in one frame.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) entries: Vec<Entry>,
    pub(crate) payload: Vec<u8>,
    pub(crate) ages: Vec<Duration>,
    pub(crate) traffic: Traffic,
    /// The batch must not be lost, because it contains the first entry, the end of a day or stream, or history.
    pub(crate) must_arrive: bool,
}

/// How much the link and the receiver can accept now.
#[derive(Clone, Copy)]
pub(crate) struct Capacity {
    /// Flow control allows another message.
    pub(crate) has_room: bool,
    /// A batch with this many bytes is full.
    pub(crate) batch_bytes: usize,
    /// The receiver's quota for one message. `None`: the receiver has not reported it.
    pub(crate) message_bytes: Option<u64>,
}

/// The messages up to `last` were published while the first offer was unanswered, which took `wait`.
struct Start {
    last: u64,
    wait: Duration,
}

#[derive(Default)]
pub(crate) struct Batcher {
    /// How many messages the publisher keeps for late joiners.
    history: u64,
    /// The position in the publisher's stream. The messages up to its `bound` are history.
    pub(crate) cursor: Cursor,
    /// The number of the last entry.
    pub(crate) number: u64,
    /// The bytes of the longest message so far.
    pub(crate) longest: usize,
    /// The sequence number of the publisher's last message, and when the sender first saw that message.
    head: (u64, Time),
    /// `None` once those messages have been sent.
    start: Option<Start>,
    pub(crate) dropped_at_start: u64,
    /// The losses that no entry reports, such as those of a forwarding bridge.
    pub(crate) upstream: Upstream,
    pub(crate) filter: FilterQueues,
    pub(crate) work: Option<Work>,
    /// The sequence numbers of the messages whose bytes the receiver has kept from an earlier round.
    held: Vec<u64>,
    pub(crate) too_long: Vec<TooLong>,
    /// An outdated message was sent only because one subscription has a deeper queue than another.
    pub(crate) has_sent_stale: bool,
}

impl Batcher {
    pub(crate) fn new(history: u64, days: u64) -> Self {
        Self { history, cursor: Cursor::new(0, days), filter: FilterQueues::new(history > 0), ..Self::default() }
    }

    /// Continues after the receiver's last entry.
    pub(crate) fn resume_at(&mut self, position: Position) {
        self.number = position.number;
        self.cursor.go_to(position.sequence, position.days);
    }

    /// Starts with the history, for a receiver that has no entries. `wait` is how long its first answer has taken.
    pub(crate) fn begin_at(&mut self, position: Position, stream: &impl Stream, wait: Option<Duration>) {
        self.start = wait.map(|wait| Start { last: stream.head(), wait });
        self.upstream.begin_feed(stream);
        self.resume_at(position);
        self.cursor.add_history(stream.head(), self.history, stream.has_key_history());
    }

    /// `demands` lists the remote subscriptions that have a content filter, or consume a work queue.
    pub(crate) fn begin_round(&mut self, demands: Vec<(Id, Demand)>, held: Vec<u64>) {
        self.upstream.begin_round();
        self.held = held;
        if let Some(work) = &mut self.work {
            work.go_back(self.number);
            work.consumers = demands.iter().filter(|(_, demand)| *demand == Demand::Work).count();
        }
        let filters = demands.into_iter().filter_map(|(reader, demand)| match demand {
            Demand::Filter(filter) => Some((reader, filter.compile()?)),
            Demand::Work => None,
        });
        self.filter.restart(self.cursor.sequence, filters.collect());
    }

    pub(crate) fn confirm(&mut self, receipt: &Receipt) {
        if let Some(work) = &mut self.work {
            work.confirm(receipt);
        }
        self.upstream.confirm(receipt.position.number);
        self.filter.forget_to(receipt.position.sequence);
    }

    pub(crate) fn shares_work(&self) -> bool {
        self.work.as_ref().is_some_and(|work| work.consumers > 0)
    }

    /// The sequence number up to which messages need not cross, because newer ones have replaced them.
    pub(crate) fn replaced(&mut self, stream: &impl Stream, join_points: &JoinPoints<Id>, newest: Option<u64>) -> u64 {
        let by_depth = newest.map_or(0, |newest| stream.head().saturating_sub(newest));
        // After an error the messages stay unread, and `prepare` reports the error.
        let _ = self.filter.read(stream, join_points, newest.filter(|_| self.work.is_none()));
        if !self.filter.is_used() {
            return by_depth;
        }
        by_depth.min(self.filter.unwanted_after(0))
    }

    /// Frames may be lost only if the feed is neither filtered nor latched. A remote late joiner gets the history from
    /// its own bridge, so the newest latched message has to arrive there.
    pub(crate) fn is_lossy(&self, limits: &Limits) -> bool {
        limits.is_best_effort && limits.newest.is_some() && !self.filter.is_used() && self.history == 0
    }

    /// Adapts `step.limits` to the feed, and passes the new messages through the filters.
    pub(crate) fn prepare(&mut self, step: &mut Step<'_, impl Stream>) -> Result<()> {
        if self.work.is_some() {
            // Every item of a work queue has to cross.
            step.limits.newest = None;
        }
        self.start.take_if(|start| start.last <= self.cursor.sequence);
        if let (Some(start), Some(burst)) = (&self.start, &mut step.limits.burst) {
            // A message must not be dropped merely because it had to wait for the first answer.
            *burst += start.wait;
        }
        self.filter.read(step.stream, step.join_points, step.limits.newest)?;
        self.prefer_fresh(step);
        Ok(())
    }

    /// Limits a lossy feed of long messages to its last burst. A backlog would keep its subscriptions lagging behind.
    fn prefer_fresh(&mut self, step: &mut Step<'_, impl Stream>) {
        if self.head.0 != step.stream.head() {
            self.head = (step.stream.head(), step.now);
        }
        if self.is_lossy(&step.limits) && self.longest > MAX_SHORT_BYTES && step.limits.newest > Some(1) {
            step.limits.newest = Some(1);
            step.limits.burst = Some(step.now - self.head.1 + REPLACED_AFTER);
        }
    }

    /// Adds the next entries to the batch, and returns the time at which to add more. `None`: more can follow only
    /// after a receipt or a new message.
    pub(crate) fn fill(
        &mut self,
        batch: &mut Batch,
        step: &Step<'_, impl Stream>,
        budget: &mut Budget,
        capacity: Capacity,
    ) -> Result<Option<Time>> {
        let Step { now, stream, .. } = *step;
        if let Some(work) = self.work.as_mut().filter(|work| work.consumers > 0) {
            // In a work queue the items are claimed, so the cursor only marks how far all of them are acknowledged.
            self.cursor.sequence = work.queue.floor(stream.head());
        }
        for _ in 0..MAX_MESSAGES_PER_TURN {
            if let Some(end) = self.cursor.end(stream) {
                batch.must_arrive = true;
                self.add(batch, self.cursor.sequence, item_of(end));
                continue;
            }
            if self.cursor.sequence >= stream.head() || !capacity.has_room {
                return Ok(None);
            }
            if budget.spent_until(now).is_some() || batch.payload.len() >= capacity.batch_bytes {
                return Ok(budget.spent_until(now).or(Some(now)));
            }
            let before = batch.payload.len();
            let previous = self.cursor.sequence;
            let message = match self.work.as_mut().filter(|work| work.consumers > 0) {
                Some(work) => match work.next(&mut self.cursor, stream, self.number + 1, &mut batch.payload)? {
                    None => return Ok(Some(now + POLL)),
                    item => item,
                },
                None if self.filter.is_used() => {
                    self.filter.message(&mut self.cursor, stream, &step.limits, &mut batch.payload)?
                }
                None => self.cursor.message(stream, &step.limits, &mut batch.payload)?,
            };
            // The cursor may have skipped messages of the history, which the receiver has to count as lost.
            let last_skipped = message.map_or(self.cursor.sequence, |message| message.sequence - 1);
            self.upstream.check_history(stream, previous, last_skipped.min(self.cursor.bound));
            let Some(message) = message else { continue };
            let newer = stream.head().saturating_sub(message.sequence);
            let is_replaced = step.limits.shallowest.is_some_and(|depth| newer >= depth);
            self.has_sent_stale |= is_replaced && message.age > STALE_AGE && message.sequence > self.cursor.bound;
            let length = batch.payload.len() - before;
            if !self.add_message(batch, message, length, capacity) {
                // Only the last message of a frame can go without its bytes.
                batch.payload.truncate(before);
                batch.payload.shrink_to_fit();
                return Ok(Some(now));
            }
            budget.spend(now, length);
        }
        Ok(Some(now))
    }

    /// Adds the entry of a message. Returns whether the receiver needs the bytes. The entry of a message that exceeds
    /// the receiver's quota goes without them, so that the receiver can report the loss.
    fn add_message(&mut self, batch: &mut Batch, message: Peeked, length: usize, capacity: Capacity) -> bool {
        let Peeked { sequence, source_timestamp, age, .. } = message;
        let is_history = (message.is_history || sequence <= self.cursor.bound) && !self.shares_work();
        batch.ages.push(age);
        batch.must_arrive |= is_history;
        self.add(batch, sequence, Item::Message { length, source_timestamp, is_history });
        if let Some(longest) = capacity.message_bytes.filter(|longest| length as u64 > *longest) {
            self.too_long.push(TooLong { length, longest });
            batch.traffic += Traffic::dropped(1);
            return false;
        }
        self.longest = self.longest.max(length);
        batch.traffic += Traffic::message(length);
        self.work.is_some() || !self.held.contains(&sequence)
    }

    pub(crate) fn add(&mut self, batch: &mut Batch, sequence: u64, item: Item) {
        self.number += 1;
        let dropped = std::mem::take(&mut self.cursor.dropped);
        if self.start.is_some() {
            self.dropped_at_start += dropped;
        }
        let position = Position { number: self.number, sequence, days: self.cursor.days };
        batch.traffic += Traffic::dropped(dropped);
        batch.must_arrive |= self.number == 1;
        batch.entries.push(Entry { position, dropped, item });
    }
}

fn item_of(end: End) -> Item {
    match end {
        End::Day => Item::EndOfDay,
        End::Finished => Item::Finished,
        End::Broken => Item::Broken,
        End::Left => Item::Left,
    }
}
