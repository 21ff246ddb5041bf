//! Applies the content filters of a site before the depth, so that a rejected message never replaces an accepted one.
//!
//! The sending bridge filters each message when it is published, whether or not the link has room. It keeps a queue of
//! sequence numbers for each filter, and for each key if the type has keys. A message has to cross while it is in a
//! queue. In a full queue, a new message *replaces* the oldest one. A *reader* is a remote subscription.
//!
//! A subscription writes its filter and a description of the type into a note in its domain. The subscription's bridge
//! forwards the note, and the sender applies the filter to the serialized messages. So a bridge needs no type support.
//!
//! While an accepted message waits for the link, its publisher also keeps the rejected messages that follow, up to the
//! limit for a subscription that is behind its filter. Beyond that limit, the accepted message counts as lost.

use crate::frame::Id;
use shoal_bridge_core::local::cursor::{Cursor, Limits};
use shoal_bridge_core::local::outbound::JoinPoints;
use shoal_bridge_core::local::stream::Stream;
use shoal_rmw::filter::SerializedFilter;
use shoal_rmw::tools::Peeked;
use shoal_rmw::{KEEP_ALL_DEPTH, Key, Result};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

/// At least this many unconfirmed messages are tracked, which is as many as a publisher's ring can hold.
const MIN_TRACKED_MESSAGES: u64 = KEEP_ALL_DEPTH as u64;

/// Returns the key of a serialized message.
pub type KeyOf = Box<dyn Fn(&[u8]) -> Key + Send>;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct QueueId {
    /// `None`: the queue of the subscriptions without a filter, and of late joiners.
    reader: Option<Id>,
    key: Option<Key>,
}

#[derive(Default)]
pub(crate) struct FilterQueues {
    pub(crate) filters: HashMap<Id, SerializedFilter>,
    /// `None`: the type has no keys, or they are not known.
    pub(crate) key_of: Option<KeyOf>,
    /// The newest messages cross even if the filters reject them, because a late joiner may have another filter.
    is_latched: bool,
    /// The history is unlimited, so every message crosses. A journal has more messages than the queues could hold.
    passes_all: bool,
    /// The last message that was filtered.
    last: u64,
    queues: HashMap<QueueId, VecDeque<u64>>,
    /// In how many queues each message is.
    queued: BTreeMap<u64, usize>,
    /// The messages that no subscription accepts.
    rejected: BTreeSet<u64>,
}

impl FilterQueues {
    pub(crate) fn new(is_latched: bool) -> Self {
        Self { is_latched, ..Self::default() }
    }

    /// Whether a filter may keep a message from crossing. Otherwise the queues stay empty.
    pub(crate) fn is_used(&self) -> bool {
        !self.filters.is_empty() && !self.passes_all
    }

    /// Starts again after message `sequence`. A rejected message that the publisher no longer has stays rejected,
    /// unless it was queued for late joiners: they have to count it as lost.
    pub(crate) fn restart(&mut self, sequence: u64, filters: HashMap<Id, SerializedFilter>) {
        self.rejected.retain(|rejected| !self.queued.contains_key(rejected));
        self.filters = filters;
        self.last = sequence;
        self.queues.clear();
        self.queued.clear();
    }

    /// Filters the new messages into the queues, each of which keeps its last `newest` messages.
    pub(crate) fn read(&mut self, stream: &impl Stream, readers: &JoinPoints<Id>, newest: Option<u64>) -> Result<()> {
        self.passes_all = self.is_latched && newest.is_none();
        // The depth applies to each key, so no message may be replaced while the keys are unknown.
        let lacks_keys = stream.is_keyed() && self.key_of.is_none();
        let depth = if lacks_keys { u64::MAX } else { newest.unwrap_or(u64::MAX) };
        let (head, mut message) = (stream.head(), Vec::new());
        while self.is_used() && self.last < head {
            message.clear();
            let found = stream.peek(self.last + 1..=head, &mut message)?;
            self.last = found.map_or(head, |found| found.sequence);
            if found.is_some() {
                self.enqueue(&message, readers, depth);
            }
            if (self.queued.len() + self.rejected.len()) as u64 > 3 * MIN_TRACKED_MESSAGES {
                self.forget_to(self.last.saturating_sub(MIN_TRACKED_MESSAGES));
            }
        }
        Ok(())
    }

    /// Puts the message that was just read into the queues that accept it.
    fn enqueue(&mut self, message: &[u8], readers: &JoinPoints<Id>, depth: u64) {
        // The queue that the message enters for this reader, if any: the reader's own, or the shared one (`None`).
        let verdict = |reader: &Id| match self.filters.get(reader) {
            Some(filter) => filter.accepts(message).then_some(Some(*reader)),
            None => Some(None),
        };
        let mut accepting: BTreeSet<_> = readers.keys().filter_map(verdict).collect();
        if accepting.is_empty() {
            self.rejected.insert(self.last);
        } else {
            self.rejected.remove(&self.last);
        }
        if self.is_latched {
            accepting.insert(None);
        }
        let key = self.key_of.as_ref().filter(|_| !accepting.is_empty()).map(|key_of| key_of(message));
        for reader in accepting {
            self.push(QueueId { reader, key }, depth);
        }
    }

    fn push(&mut self, id: QueueId, depth: u64) {
        let queue = self.queues.entry(id).or_default();
        queue.push_back(self.last);
        *self.queued.entry(self.last).or_default() += 1;
        let surplus = (queue.len() as u64).saturating_sub(depth);
        for replaced in queue.drain(..surplus as usize) {
            if let Some(others) = self.queued.remove(&replaced).map(|count| count - 1).filter(|others| *others > 0) {
                self.queued.insert(replaced, others);
            }
        }
    }

    /// Forgets the messages up to this one.
    pub(crate) fn forget_to(&mut self, sequence: u64) {
        let next = sequence.saturating_add(1);
        self.queued = self.queued.split_off(&next);
        self.rejected = self.rejected.split_off(&next);
        self.queues.retain(|_, queue| {
            queue.drain(..queue.partition_point(|queued| *queued < next));
            !queue.is_empty()
        });
    }

    /// The last message that can be skipped after `sequence`, before the next queued one.
    pub(crate) fn unwanted_after(&self, sequence: u64) -> u64 {
        self.queued.range(sequence + 1..).next().map_or(self.last, |(wanted, _)| wanted - 1)
    }

    /// Works like [`Cursor::message`] for the queued messages. Rejected messages do not count as dropped.
    pub(crate) fn message(
        &self,
        cursor: &mut Cursor,
        stream: &impl Stream,
        limits: &Limits,
        out: &mut Vec<u8>,
    ) -> Result<Option<Peeked>> {
        // `cursor.sequence` is the last message that was read or skipped. The history ends with `cursor.bound`.
        let (start, length) = (cursor.sequence.max(cursor.bound), out.len());
        // Skip ahead only after the history. Within it, the cursor has to count what the publisher has dropped.
        if cursor.sequence >= cursor.bound {
            cursor.drop_to(self.unwanted_after(cursor.sequence).min(cursor.end_of_day(stream)));
        }
        let mut found = cursor.message(stream, &Limits { newest: None, offered: None, ..*limits }, out);
        // Discard the message if it is in no queue: it was rejected or replaced.
        if let Ok(Some(replaced)) = found.as_mut().map(|it| it.take_if(|it| !self.queued.contains_key(&it.sequence))) {
            cursor.put_back();
            cursor.drop_to(replaced.sequence);
            out.truncate(length);
        }
        // The cursor has counted the messages that it skipped after `start` as dropped. Subtract the rejected ones.
        let passed = self.rejected.range(start + 1..).take_while(|rejected| **rejected <= cursor.sequence);
        let rejected = passed.filter(|rejected| !self.queued.contains_key(rejected)).count();
        cursor.dropped = cursor.dropped.saturating_sub(rejected as u64);
        found
    }
}
