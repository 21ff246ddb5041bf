//! Takes the messages of all recorded topics, and passes them to the [`Output`].
//!
//! Each *round* drains every subscription up to the time at which the round began. A topic's `Tap` has the
//! subscriptions that are needed to read all its publishers. A *black box* is a recorder that keeps only the last
//! seconds; a *snapshot* writes out messages that were buffered in memory.
//!
//! A new *episode* begins whenever the clock is set back. Readers sort a file by log time, so all topics finish the
//! old episode before a new file begins for the next one.

use super::clock::{LogClock, wall_time};
use super::discovery::{Found, NewTopic};
use super::losses::Losses;
use super::options::{MAX_DEPTH, RecordOptions};
use super::output::Output;
use super::report::{Event, OnEvent};
use super::seen::TopicKey;
use super::source::{Message, RecordedTopic};
use super::split_events;
use crate::error::{Error, Result};
use crate::file::chunk::Chunk;
use crate::topic::offer::TRANSFORMS;
use crate::topic::{handover, idl};
use shoal_client::Tap;
use shoal_rmw::{Node, Subscription};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The recorded topics, and the clock that gives their messages log times.
pub(super) struct Intake {
    /// Sorted, so that the order of messages with one log time does not depend on the order of discovery.
    topics: Vec<RecordedTopic>,
    pub(super) clock: LogClock,
    pub(super) is_paused: bool,
    /// The last round took all messages received up to this time, in nanoseconds since 1970.
    pub(super) taken_until: u64,
    /// How many messages that are not latched came before the first `/clock` message.
    pub(super) before_clock: u64,
    /// Messages of a later episode that were already taken. They wait here until that episode begins.
    postponed: Vec<(TopicKey, Message, Vec<u8>)>,
    /// The clock was set back during a pause, so the next message needs a new file.
    needs_file: bool,
    /// The first failure of each topic that had one.
    problems: BTreeMap<String, String>,
    /// The bytes that each publisher may keep for the recorder. `None`: no limit.
    buffer: Option<u64>,
    is_black_box: bool,
    is_for_lock_step: bool,
    // Dropped last, because the subscriptions belong to the node.
    node: Arc<Node>,
}

impl Intake {
    pub(super) fn new(node: &Arc<Node>, options: &RecordOptions) -> Result<Intake> {
        Ok(Intake {
            topics: Vec::new(),
            clock: LogClock::new(node, options.uses_sim_time)?,
            is_paused: options.paused,
            taken_until: 0,
            before_clock: 0,
            postponed: Vec::new(),
            needs_file: false,
            problems: BTreeMap::new(),
            // In lock-step the recorder cannot take anything before its turn, so a limit would lose parts of a burst.
            buffer: (!options.ends_with_lock_step).then_some(options.buffer),
            is_black_box: options.black_box.is_some(),
            is_for_lock_step: options.ends_with_lock_step,
            node: node.clone(),
        })
    }

    pub(super) fn topic_count(&self) -> usize {
        self.topics.len()
    }

    pub(super) fn has_topic(&self, name: &str) -> bool {
        self.topics.iter().any(|topic| topic.name() == name)
    }

    /// Each topic, and whether the bag has a message of it. Empty during a pause, and before the first `/clock`
    /// message.
    pub(super) fn recorded_topics<'a>(&'a self, output: &'a Output) -> impl Iterator<Item = (&'a str, bool)> {
        let is_recording = !self.is_paused && self.clock.now().is_some();
        let topics = self.topics.iter().filter(move |_| is_recording);
        topics.map(|topic| (topic.name(), output.has_messages_of(topic.channel)))
    }

    pub(super) fn subscriptions(&self) -> impl Iterator<Item = &Arc<Subscription>> {
        self.topics.iter().flat_map(|topic| topic.tap.subscriptions())
    }

    fn find(&self, key: &TopicKey) -> std::result::Result<usize, usize> {
        self.topics.binary_search_by(|topic| topic.key.cmp(key))
    }

    /// Subscribes to a topic that is new, or has publishers that its subscriptions do not cover.
    pub(super) fn join(&mut self, Found { key, publishers, new }: Found, output: &mut Output, on_event: OnEvent<'_>) {
        let mut joined = None;
        if let (Some(NewTopic { mut topic, tap, warning }), Err(index)) = (new, self.find(&key)) {
            // A player needs the publisher's keys. The installed type may lack them, although it has the same hash.
            let keys = self.node.context().key_fields(&key.name, &key.type_info());
            topic.definition = keys.and_then(|keys| idl::text(keys.model())).map(Arc::from).or(topic.definition);
            topic.definition =
                topic.definition.or_else(|| handover::offered_definition(self.node.context(), &publishers));
            let is_defined = topic.definition.is_some();
            let Some(channel) = output.bag.add_topic(topic) else {
                return self.add_trouble(&key.name, Error::TooManyTopics, on_event);
            };
            let tap = Tap::new(&self.node, &key.name, key.type_info(), tap);
            self.topics
                .insert(index, RecordedTopic::new(key.clone(), tap, channel, self.buffer, self.is_for_lock_step));
            if !is_defined && let Some(text) = warning {
                on_event(Event::Warning(text));
            }
            joined = Some(Event::Joined { topic: key.name.clone(), type_name: key.type_name.clone() });
        }
        let Ok(index) = self.find(&key) else { return };
        self.topics[index].senders.update(&publishers);
        self.topics[index].is_bridged |= publishers.iter().any(|publisher| publisher.is_bridged);
        match self.topics[index].tap.cover(&publishers) {
            Ok(()) => {
                if let Some(event) = joined {
                    on_event(event);
                }
            }
            Err(reason) => self.add_trouble(&key.name, reason.into(), on_event),
        }
    }

    /// Whether the topic can be removed without losing anything that the bag has, or is about to get.
    pub(super) fn is_unused(&self, key: &TopicKey, output: &Output) -> bool {
        self.postponed.is_empty() && self.find(key).ok().is_none_or(|index| self.topics[index].is_unused(output))
    }

    /// Whether the open file is the last with messages of this topic, which has lost its publishers. That never applies
    /// to static transforms, because every file repeats them.
    pub(super) fn ends_with_file(&self, key: &TopicKey, output: &Output) -> bool {
        let is_in_file = |index: usize| output.bag.file_has_messages_of(self.topics[index].channel);
        key.type_name != TRANSFORMS && self.find(key).is_ok_and(is_in_file)
    }

    /// Unsubscribes from an [unused](Self::is_unused) topic, and removes it from the bag.
    pub(super) fn remove(&mut self, key: &TopicKey, output: &mut Output) {
        let Ok(index) = self.find(key) else { return };
        output.bag.remove_topic(self.topics.remove(index).channel);
        if self.topics.iter().all(|topic| topic.name() != key.name) {
            self.problems.remove(&key.name);
        }
    }

    fn add_trouble(&mut self, topic: &str, reason: Error, on_event: OnEvent<'_>) {
        if !self.problems.contains_key(topic) {
            self.problems.insert(topic.to_owned(), reason.to_string());
            on_event(Event::TopicFailed { topic: topic.to_owned(), reason });
        }
    }

    /// A sentence for each topic whose history may be longer than the recorder's queue.
    pub(super) fn long_histories(&self) -> impl Iterator<Item = String> + '_ {
        let long = self.topics.iter().filter(|topic| topic.history_count >= u64::from(MAX_DEPTH));
        long.map(RecordedTopic::name).map(|name| {
            format!("{name} may lack older messages: only the newest {MAX_DEPTH} from before the start are recorded")
        })
    }

    /// A sentence about the topics of which a passive recorder may lack messages.
    pub(super) fn bridged_topics(&self, is_passive: impl Fn(&str) -> bool) -> Option<String> {
        let bridged = self.topics.iter().filter(|topic| topic.is_bridged).map(RecordedTopic::name);
        let mut names: Vec<_> = bridged.filter(|name| is_passive(name)).collect();
        names.dedup();
        let text =
            "with --passive, messages from behind a bridge are recorded only while a node here subscribes to them";
        (!names.is_empty()).then(|| format!("{text}: {}", names.join(", ")))
    }

    /// A sentence for each journaled topic, for a bag whose files do not all begin at the start of the recording.
    pub(super) fn unrepeated_journals(&self) -> impl Iterator<Item = String> + '_ {
        let names = self.topics.iter().filter(|topic| topic.senders.has_journal).map(RecordedTopic::name);
        names.map(|name| format!("the journal of {name} is not repeated in later files, in snapshots or after a pause"))
    }

    /// Call this when a snapshot or the black box is saved.
    pub(super) fn warn_without_clock(&self, on_event: OnEvent<'_>) {
        if self.clock.now().is_none() {
            on_event(Event::Warning("--use-sim-time has no time from /clock yet, so no message is saved".into()));
        }
    }

    /// What the bag lacks so far. A black box forgets a loss with the file during which it was counted.
    pub(super) fn losses(&mut self, output: &Output) -> Losses {
        let mut dropped = BTreeMap::new();
        for topic in &mut self.topics {
            if self.is_black_box {
                topic.losses.update(topic.tap.lost(), &output.files());
            }
            let count = topic.lost();
            if count > 0 {
                *dropped.entry(topic.name().to_owned()).or_default() += count;
            }
        }
        Losses { dropped, failed: self.problems.clone() }
    }

    /// Takes the messages that were sent up to now. Returns true if there was any, or if the next round has work to do.
    pub(super) fn round(&mut self, output: &mut Output, on_event: OnEvent<'_>) -> Result<bool> {
        self.taken_until = wall_time();
        self.clock.update()?;
        let last_episode = self.clock.newest_episode();
        let mut any = false;
        loop {
            for number in 0..self.topics.len() {
                for index in 0..self.topics[number].tap.subscriptions().len() {
                    any |= self.drain(number, index, output, on_event)?;
                }
                self.write_waiting_latched(number, self.clock.first(), output);
            }
            if self.clock.episode() == last_episode {
                return Ok(any || last_episode < self.clock.newest_episode());
            }
            self.begin_episode(output, on_event)?;
        }
    }

    /// Drains subscription `index` of topic `number`, up to the start of this round or the end of the current episode.
    /// Returns true if it took a message.
    fn drain(&mut self, number: usize, index: usize, output: &mut Output, on_event: OnEvent<'_>) -> Result<bool> {
        let mut any = false;
        loop {
            let topic = &mut self.topics[number];
            let message = match topic.take(index, &mut output.chunk, &mut self.clock) {
                Ok(Some(message)) => message,
                Ok(None) => return Ok(any),
                Err(error) if self.node.context().is_shut_down() => return Err(error.into()),
                Err(error) => {
                    let name = topic.name().to_owned();
                    self.add_trouble(&name, error.into(), on_event);
                    return Ok(any);
                }
            };
            any = true;
            if let Some(text) = topic.senders.take_warning(&topic.key.name) {
                on_event(Event::Warning(text));
            }
            if message.episode > Some(self.clock.episode()) {
                // `take` has appended the message to the output's chunk. Move it out, to wait for its episode.
                self.postponed.push((topic.key.clone(), message, output.chunk.newest().to_vec()));
                output.chunk.drop_newest();
                return Ok(true);
            }
            self.accept(number, &message, output);
            if output.is_overdue() {
                output.flush()?;
                if output.is_full(self.clock.for_durations()) {
                    self.split(output, on_event)?;
                }
            }
            // This message arrived during the round. Stop here, so that a fast topic cannot starve the others. A past
            // episode gets no further messages, so it is drained completely.
            if message.received > self.taken_until && self.clock.episode() == self.clock.newest_episode() {
                return Ok(true);
            }
        }
    }

    fn accept(&mut self, number: usize, message: &Message, output: &mut Output) {
        let is_written = !self.is_paused && message.episode.is_some();
        if !self.is_paused && !is_written && !message.is_latched {
            self.before_clock += 1;
        }
        if is_written {
            output.on_message(self.clock.for_durations_at(message.log_time()));
            output.idle_messages += u64::from(self.topics[number].name() == split_events::TOPIC);
        }
        self.topics[number].accept(message, output, is_written, &self.clock);
    }

    fn write_waiting_latched(&mut self, number: usize, logged: Option<u64>, output: &mut Output) {
        if !self.is_paused
            && let Some(logged) = logged
        {
            self.topics[number].write_waiting_latched(output, logged);
        }
    }

    /// Continues in a new file after the clock was set back.
    fn begin_episode(&mut self, output: &mut Output, on_event: OnEvent<'_>) -> Result<()> {
        output.begin_episode()?;
        let start = self.clock.begin_episode();
        on_event(Event::TimeWentBack { is_simulated: self.clock.subscription.is_some() });
        for topic in &mut self.topics {
            topic.begin_episode();
        }
        self.needs_file = output.snapshots.is_none();
        if self.needs_file && !self.is_paused {
            self.split_at(Some(start), output, on_event)?;
        }
        for (key, mut message, data) in std::mem::take(&mut self.postponed) {
            if message.episode > Some(self.clock.episode()) {
                self.postponed.push((key, message, data));
            } else if let Ok(number) = self.find(&key) {
                self.topics[number].add_postponed(&mut message, &data, &mut output.chunk);
                self.accept(number, &message, output);
            }
        }
        Ok(())
    }

    /// Resumes after a pause, and writes the latched messages that have arrived meanwhile.
    pub(super) fn resume(&mut self, output: &mut Output, on_event: OnEvent<'_>) -> Result<()> {
        self.is_paused = false;
        if self.needs_file {
            self.split(output, on_event)?;
        }
        let now = self.clock.now();
        for number in 0..self.topics.len() {
            self.write_waiting_latched(number, now, output);
        }
        Ok(())
    }

    /// Begins the next file, with the latched messages.
    pub(super) fn split(&mut self, output: &mut Output, on_event: OnEvent<'_>) -> Result<()> {
        self.split_at(self.clock.now(), output, on_event)
    }

    fn split_at(&mut self, logged: Option<u64>, output: &mut Output, on_event: OnEvent<'_>) -> Result<()> {
        let mut latched = Chunk::default();
        if let Some(logged) = logged {
            for topic in &mut self.topics {
                if self.is_black_box {
                    topic.forget_departed();
                }
                topic.repeat_latched(&mut latched, logged);
            }
        }
        self.needs_file = false;
        on_event(Event::File(output.begin_file(&mut latched)?));
        Ok(())
    }

    /// Writes the snapshot buffer, preceded by the latched messages that were valid at its start.
    pub(super) fn write_snapshot(&self, output: &mut Output, on_event: OnEvent<'_>) -> Result<()> {
        let now = self.clock.now().unwrap_or(0);
        output.write_snapshot(on_event, |start| {
            let mut latched = Chunk::default();
            for topic in &self.topics {
                topic.write_latched_at(&mut latched, start, now);
            }
            latched
        })
    }
}
