//! Sends the messages of one local publisher to `rmw_zenoh_cpp`, which has neither acknowledgements nor ends of
//! streams.
//!
//! `Stream` gives access to the publisher's messages, and `Cursor` is the position in them. A remote subscription gets
//! the history of a latched publisher by a Zenoh query, which `Latched` answers. All later messages are *live*.

use crate::error::{Result, link};
use crate::format::attachment::Attachment;
use crate::link::latched::{Latched, Message};
use crate::link::outbox::{Outbox, Priorities, priorities};
use crate::routes::exports::ExportedPublisher;
use shoal_bridge_core::local::cursor::{Cursor, Limits};
use shoal_bridge_core::local::outbound::{NOTABLE_WAIT, Relays};
use shoal_bridge_core::local::stream::Stream;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::Budget;
use shoal_bridge_core::time::{Time, least, now, span};
use shoal_bridge_core::traffic::{Counter, Traffic};
use shoal_bridge_feed::frame::Id;
use shoal_bridge_feed::interface::MAX_SHORT_BYTES;
use shoal_bridge_feed::path::Path;
use std::time::Duration;
use zenoh::Wait;
use zenoh::bytes::ZBytes;
use zenoh::key_expr::KeyExpr;
use zenoh::qos::{CongestionControl, Priority};
use zenoh::sample::{Locality, SourceInfo};

/// Live messages wait at most this long for the remote subscriptions to request the history.
const HISTORY_REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// A request for the history does not wake the loop, so the loop polls at this interval while it waits for one.
const POLL: Duration = Duration::from_millis(10);

/// At most this many messages or bytes of one publisher are sent before the other publishers get their turn.
const MAX_MESSAGES_PER_TURN: usize = 256;
const MAX_BYTES_PER_TURN: usize = 60_000;

/// What a sender may use during its turn.
pub(super) struct Turn<'a> {
    pub(super) now: Time,
    pub(super) outbox: &'a Outbox,
    pub(super) path: &'a mut Path,
    /// The rate limits, which all publishers of the topic share.
    pub(super) budget: &'a mut Budget,
    pub(super) counter: &'a Counter,
    pub(super) relays: &'a Relays<Id>,
}

pub(super) struct SampleSender {
    pub(super) cursor: Cursor,
    /// The first message that was older than `NOTABLE_WAIT` when it was read. The caller takes this value to warn.
    pub(super) first_late: Option<u64>,
    sender: ExportedPublisher,
    key: KeyExpr<'static>,
    /// `short` is the current priority. The first long message replaces it with `long`.
    priorities: Priorities,
    latched: Option<Latched>,
    /// Live messages are held back until a subscription has requested the history, but at most until this time.
    until: Option<Time>,
}

impl SampleSender {
    /// `bound` is the last message before the subscriptions joined: earlier ones are history. `wants_history` means
    /// that a subscription is going to request the history.
    pub(super) fn new(
        turn: &Turn<'_>,
        (key, sender): (&str, ExportedPublisher),
        stream: &impl Stream,
        bound: u64,
        wants_history: bool,
    ) -> Result<Self> {
        let key = KeyExpr::try_from(key.to_owned()).map_err(link("its name is no key of Zenoh"))?;
        let (cursor, priorities) = (Cursor::without_days(bound), priorities(&turn.budget.policy, false));
        let mut new = Self { cursor, first_late: None, sender, key, priorities, latched: None, until: None };
        if let depth @ 1.. = history(&new.sender.qos) {
            let kept = new.read_history(stream, depth, turn.budget.policy.max_age)?;
            for message in &kept {
                turn.counter.add(Traffic::message(message.payload.len()));
            }
            new.until = (wants_history && !kept.is_empty()).then(|| turn.now + HISTORY_REQUEST_TIMEOUT);
            let latched = Latched::new(&turn.outbox.session, &new.key, new.sender.source, depth as usize, kept);
            new.latched = Some(latched.map_err(link("its history cannot be offered"))?);
            // Use the priority of query replies, so that live messages cannot overtake the history.
            new.priorities = Priorities::fixed(Priority::Data);
        }
        Ok(new)
    }

    fn read_history(&mut self, stream: &impl Stream, depth: u64, max_age: Option<Duration>) -> Result<Vec<Message>> {
        // `rmw_zenoh_cpp` has no keys.
        self.cursor.add_history(stream.head(), depth, false);
        let (bound, mut kept) = (self.cursor.bound, Vec::new());
        while self.cursor.sequence < bound.min(stream.head()) {
            let message = self.read(stream, &Limits { max_age, ..Limits::default() })?;
            kept.extend(message.filter(|_| self.cursor.sequence <= bound));
        }
        // If the history was overwritten, the last read has moved the cursor past a newer message. Go back, so that
        // `send` reads that message.
        self.cursor.go_to(bound, u64::MAX);
        Ok(kept)
    }

    /// Sends the next messages, and returns the time at which to call again. A full link wakes the loop when it has
    /// room again.
    pub(super) fn send(&mut self, turn: &mut Turn<'_>, stream: &impl Stream, limits: &Limits) -> Result<Option<Time>> {
        let now = turn.now;
        let was_requested = || self.latched.as_ref().is_some_and(|latched| latched.answered() > 0);
        self.until.take_if(|until| *until <= now || was_requested());
        if self.until.is_some() {
            return Ok(Some(now + POLL));
        }
        // Allow drops only if just the newest messages have to cross, and best effort or the user's setting permits.
        let may_drop = limits.newest.is_some() && (limits.is_best_effort || turn.budget.policy.drops());
        let has_room = self.cursor.sequence < stream.head() && turn.outbox.has_room(self.priorities.short, may_drop);
        let mut bytes = 0;
        for _ in 0..MAX_MESSAGES_PER_TURN {
            if !has_room
                || self.cursor.sequence >= stream.head()
                || bytes >= MAX_BYTES_PER_TURN
                || turn.budget.spent_until(now).is_some()
            {
                break;
            }
            let Some(message) = self.read(stream, limits)? else { continue };
            bytes += message.payload.len();
            self.put(turn, message, may_drop)?;
        }
        turn.counter.add(Traffic::dropped(std::mem::take(&mut self.cursor.dropped)));
        let more =
            (has_room && self.cursor.sequence < stream.head()).then(|| turn.budget.spent_until(now).unwrap_or(now));
        Ok(least([more, self.latched.as_mut().and_then(|latched| latched.send_heartbeat(now, &turn.outbox.session))]))
    }

    /// Sends one message. With `may_drop`, congested routers may drop it.
    fn put(&mut self, turn: &mut Turn<'_>, message: Message, may_drop: bool) -> Result<()> {
        let length = message.payload.len();
        turn.budget.spend(turn.now, length);
        turn.counter.add(Traffic::message(length));
        // After one long message all messages keep its priority, so no message overtakes an earlier one.
        if length > MAX_SHORT_BYTES {
            self.priorities = Priorities::fixed(self.priorities.long);
        }
        if let Some(latched) = &mut self.latched {
            latched.keep(turn.now, message.clone());
        }
        let Message { number, payload, attachment, .. } = message;
        let put =
            turn.outbox.session.put(&self.key, payload).attachment(attachment).allowed_destination(Locality::Remote);
        let put = put.source_info(self.latched.is_some().then(|| SourceInfo::new(self.sender.source, number)));
        let congestion = if may_drop { CongestionControl::Drop } else { CongestionControl::Block };
        put.priority(self.priorities.short).congestion_control(congestion).wait().map_err(link("a message is lost"))
    }

    /// Reads the next message. `Ok(None)`: the message was skipped.
    fn read(&mut self, stream: &impl Stream, limits: &Limits) -> Result<Option<Message>> {
        let mut payload = Vec::new();
        let Some(found) = self.cursor.message(stream, limits, &mut payload)? else { return Ok(None) };
        if found.age > NOTABLE_WAIT && found.sequence > self.cursor.bound {
            self.first_late.get_or_insert(found.sequence);
        }
        let (sequence, source_timestamp) = (found.sequence as i64, found.source_timestamp);
        let attachment = ZBytes::from(Attachment { sequence, source_timestamp, gid: self.sender.gid }.to_bytes());
        let expiry = least([limits.max_age, span(self.sender.qos.lifespan)]).map(|limit| now() + limit - found.age);
        let number = found.sequence.wrapping_sub(1) as u32;
        Ok(Some(Message { number, payload: ZBytes::from(payload), attachment, expiry }))
    }
}
