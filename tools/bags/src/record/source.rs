//! One recorded topic: takes its messages, gives them log times, and remembers the latched ones.
//!
//! Latched messages are written again at the start of each file or snapshot. Those that arrive during a pause, or
//! before the first `/clock` message, *wait* until the recorder writes again.
//!
//! `take` appends a message to the MCAP chunk that is being filled. `accept` then keeps it there, or removes it again.
//! The *log time* (`Stamp::received`) orders the bag. An *episode* is a period in which the clock was not set back.

use super::clock::{LogClock, wall_time};
use super::latched::{EarlierLatched, Latched, LatchedHistory};
use super::losses::RecentLosses;
use super::output::Output;
use super::queue::QueueBudget;
use super::seen::TopicKey;
use super::senders::Senders;
use super::snapshot::SegmentStart;
use crate::file::chunk::{Chunk, Stamp};
use crate::topic::offer::TRANSFORMS;
use shoal_client::Tap;
use shoal_rmw::tools::Origin;
use shoal_rmw::{Error, Gid, KeyFields, Kind, LagBounds, Result, graph};

/// The recorder's view of a topic. Its `tap` has the subscriptions: they read all publishers, and make none wait.
pub(super) struct RecordedTopic {
    pub(super) key: TopicKey,
    pub(super) tap: Tap,
    pub(super) channel: u16,
    pub(super) losses: RecentLosses,
    /// The key fields of the type, once a latched publisher with keys has sent something.
    key_fields: Option<KeyFields>,
    pub(super) senders: Senders,
    /// How many messages from before the subscription were taken.
    pub(super) history_count: u64,
    /// The topic has had a publisher behind a bridge.
    pub(super) is_bridged: bool,
    latched: LatchedHistory,
    /// The latched messages at earlier times. A snapshot (of the messages kept in memory) begins in the past.
    earlier: EarlierLatched,
    /// How many latched messages have arrived. Those numbered `latched_written` or higher still wait to be written.
    latched_count: u64,
    latched_written: u64,
    /// How many latched messages arrived before the lock-step run. Their order depends on which node started first, so
    /// they are sorted by content. `None`: the recorder is not part of a lock-step run.
    latched_before_run: Option<u64>,
    /// No later message of this episode gets an earlier log time, so that readers keep the order of the topic.
    last_logged: u64,
    /// `None`: the queues of the publishers have no limit.
    budget: Option<QueueBudget>,
    /// How many messages each publisher keeps. `None` while history is being taken, because a limit would cut it short.
    kept: Option<u32>,
}

/// A message that was taken, without its data.
#[derive(Clone, Copy)]
pub(super) struct Message {
    /// The wall-clock time of its receipt.
    pub(super) received: u64,
    /// `None`: the message has no log time, because `/clock` had not been published yet.
    pub(super) episode: Option<u64>,
    pub(super) is_latched: bool,
    publisher: Gid,
    origin: Origin,
    stamp: Stamp,
}

impl Message {
    pub(super) fn log_time(&self) -> u64 {
        self.stamp.received
    }
}

impl RecordedTopic {
    pub(super) fn new(
        key: TopicKey,
        tap: Tap,
        channel: u16,
        buffer: Option<u64>,
        is_for_lock_step: bool,
    ) -> RecordedTopic {
        RecordedTopic {
            senders: Senders::new(&key.type_name),
            history_count: 0,
            is_bridged: false,
            key,
            tap,
            channel,
            losses: RecentLosses::default(),
            key_fields: None,
            latched: LatchedHistory::default(),
            earlier: EarlierLatched::default(),
            latched_count: 0,
            latched_written: 0,
            latched_before_run: is_for_lock_step.then_some(0),
            last_logged: 0,
            budget: buffer.map(QueueBudget::new),
            kept: None,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.key.name
    }

    /// Adds the next message of one of the tap's subscriptions to `chunk`. `None`: no message is pending.
    pub(super) fn take(&mut self, index: usize, chunk: &mut Chunk, clock: &mut LogClock) -> Result<Option<Message>> {
        let mut taken = None;
        chunk.add(|out| {
            taken = self.take_into(index, out, clock)?;
            Ok::<_, Error>(taken.map(|message| message.stamp))
        })?;
        if let (Some(budget), Some(_)) = (&mut self.budget, taken) {
            budget.add(chunk.newest().len() as u64);
        }
        if taken.is_none_or(|message| !message.origin.is_history) {
            self.limit_queues()?;
        }
        Ok(taken)
    }

    fn take_into(&mut self, index: usize, out: &mut Vec<u8>, clock: &mut LogClock) -> Result<Option<Message>> {
        let Some((info, origin)) = self.tap.take(index, out)? else { return Ok(None) };
        self.history_count += u64::from(origin.is_history);
        let received = time(info.received_timestamp);
        let logged = clock.stamp(received)?;
        let stamp = Stamp {
            channel: self.channel,
            // MCAP has room for the lower half of the sequence number.
            sequence: info.publication_sequence as u32,
            received: match logged {
                Some(logged) if logged.episode == clock.episode() => logged.nanos.max(self.last_logged),
                Some(logged) => logged.nanos,
                None => 0,
            },
            published: time(info.source_timestamp),
            sender: self.senders.of(info.gid, &origin, || living_publishers(&self.tap, &self.key.name)),
        };
        let episode = logged.map(|logged| logged.episode);
        let is_latched = origin.latched.is_some();
        Ok(Some(Message { received, episode, is_latched, publisher: info.gid, origin, stamp }))
    }

    /// Adds a message to `chunk` that was taken while the recorder was still writing an earlier episode.
    pub(super) fn add_postponed(&self, message: &mut Message, data: &[u8], chunk: &mut Chunk) {
        message.stamp.received = message.stamp.received.max(self.last_logged);
        chunk.add_copy(message.stamp, data);
    }

    /// Completes the recording of the newest pending message of `output`. Without `is_written`, the message is removed
    /// again, and kept only if it is latched.
    pub(super) fn accept(&mut self, message: &Message, output: &mut Output, is_written: bool, clock: &LogClock) {
        if let Some(depth) = message.origin.latched {
            let latched = Latched {
                publisher: message.publisher,
                key: self.key_fields(&message.origin).map(|fields| fields.key(output.chunk.newest())),
                depth: depth.max(1) as usize,
                expires: message.stamp.published.saturating_add(message.origin.lifespan.unwrap_or(u64::MAX)),
                number: self.latched_count,
                stamp: message.stamp,
                data: output.chunk.newest().into(),
            };
            if is_written && self.latched_written < self.latched_count {
                // Latched messages from before the first `/clock` message still wait. Move this message after them.
                output.chunk.drop_newest();
                self.write_waiting_latched(output, clock.first().unwrap_or(message.stamp.received));
                latched.write(&mut output.chunk, message.stamp.received);
            }
            self.add_latched(latched, output, is_written);
            if let (Some(count), None) = (&mut self.latched_before_run, message.episode) {
                *count = self.latched_count;
            }
        }
        if is_written {
            self.last_logged = message.stamp.received;
        } else {
            output.chunk.drop_newest();
        }
    }

    /// The key fields of a message's type. `None`: its publisher has no keys.
    fn key_fields(&mut self, origin: &Origin) -> Option<&KeyFields> {
        if !origin.is_keyed {
            return None;
        }
        if self.key_fields.is_none() {
            let context = self.tap.subscriptions().first()?.context();
            self.key_fields = context.key_fields(&self.key.name, &self.key.type_info());
        }
        self.key_fields.as_ref()
    }

    fn add_latched(&mut self, message: Latched, output: &Output, is_written: bool) {
        self.latched_count += 1;
        if is_written {
            self.latched_written = self.latched_count;
            self.keep_for_snapshots(&message, output);
        }
        self.latched.add(message, || living_publishers(&self.tap, &self.key.name));
    }

    fn keep_for_snapshots(&mut self, message: &Latched, output: &Output) {
        if let Some(buffer) = &output.snapshots {
            self.earlier.add(buffer.next_number(), message.clone());
            self.earlier.advance_to(buffer.first_number(), &self.latched);
        }
    }

    /// Writes the latched messages that arrived during a pause or before `/clock` started, with the log time `logged`.
    pub(super) fn write_waiting_latched(&mut self, output: &mut Output, logged: u64) {
        let first = std::mem::replace(&mut self.latched_written, self.latched_count);
        if first == self.latched_count {
            return;
        }
        if let Some(count) = self.latched_before_run {
            self.latched.sort_by_content(first..count);
        }
        self.last_logged = self.last_logged.max(logged);
        for message in self.latched.valid_at(wall_time()).iter().filter(|message| message.number >= first) {
            message.write(&mut output.chunk, self.last_logged);
            self.keep_for_snapshots(message, output);
        }
    }

    /// Forgets the latched messages of publishers that have left, except static transforms, which stay valid.
    pub(super) fn forget_departed(&mut self) {
        if !self.latched.is_empty() && self.key.type_name != TRANSFORMS {
            self.latched.forget_all_departed(&living_publishers(&self.tap, &self.key.name), self.latched_written);
        }
    }

    /// How many messages the bag lacks.
    pub(super) fn lost(&self) -> u64 {
        self.losses.of(self.tap.lost())
    }

    /// Whether the topic has no messages or losses in the bag, and no pending messages. A topic with a journal is never
    /// unused, because subscribing again would read the journal a second time.
    pub(super) fn is_unused(&self, output: &Output) -> bool {
        let has_unread = || self.tap.subscriptions().iter().any(|subscription| subscription.has_data());
        let is_kept = output.has_messages_of(self.channel) || !self.latched.is_empty() || self.senders.has_journal;
        !is_kept && !has_unread() && self.lost() == 0
    }

    /// Adds the latched messages that earlier files have to `chunk`, with the log time `logged`.
    pub(super) fn repeat_latched(&mut self, chunk: &mut Chunk, logged: u64) {
        let valid = self.latched.valid_at(wall_time());
        for message in valid.iter().filter(|message| message.number < self.latched_written) {
            self.last_logged = self.last_logged.max(logged);
            message.write(chunk, logged);
        }
    }

    /// Adds the latched messages that were valid at the `start` of a snapshot to `chunk`. If `start` is `None`, the
    /// snapshot has no other messages, and begins at the log time `now`.
    pub(super) fn write_latched_at(&self, chunk: &mut Chunk, start: Option<SegmentStart>, now: u64) {
        let valid = match start {
            Some(start) => self.earlier.at(start.number, &self.latched).valid_at(start.wall_time),
            None => self.latched.valid_at(wall_time()),
        };
        for message in valid {
            message.write(chunk, start.map_or(now, |start| start.logged));
        }
    }

    /// Allows earlier log times again.
    pub(super) fn begin_episode(&mut self) {
        self.last_logged = 0;
    }

    fn limit_queues(&mut self) -> Result<()> {
        let messages = self.budget.as_ref().map(QueueBudget::depth);
        if self.kept != messages {
            self.tap.set_bounds(LagBounds { messages, ..LagBounds::default() })?;
            self.kept = messages;
        }
        Ok(())
    }
}

fn living_publishers(tap: &Tap, topic: &str) -> Vec<Gid> {
    let Some(subscription) = tap.subscriptions().first() else { return Vec::new() };
    // Reading the graph fails only after a shutdown, which the next take reports.
    let living = graph::endpoints(subscription.context(), Kind::Publisher, topic);
    living.unwrap_or_default().iter().map(|publisher| publisher.gid).collect()
}

fn time(timestamp: i64) -> u64 {
    u64::try_from(timestamp).unwrap_or(0)
}
