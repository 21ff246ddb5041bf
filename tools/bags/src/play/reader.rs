//! Reads bags ahead of time in a thread of its own, and queues their messages for the player.
//!
//! A *round* is one pass through the bags. Each loop and each seek begins another round. A round that starts in the
//! middle first queues the latched messages that a node would have received at that time.
//! An *episode* is a part of a recording in which the log times do not jump back. A reset of the recorder's clock, as
//! when a simulation restarts, begins another episode.

use super::checks;
use super::control::{Control, Item};
use super::error::{PlayError, Result};
use super::latched::Latched;
use super::options::{ClockOptions, PlayOptions};
use super::shared_history::SharedHistories;
use super::versions::FirstMessages;
use crate::error::Error;
use crate::read::bag::Bag;
use crate::read::merge::Merge;
use crate::read::message::Message;
use crate::read::numbered::is_own;
use crate::read::topics::Topics;
use crate::topic::overrides;
use shoal_rmw::Durability;
use std::collections::HashSet;
use std::mem::DropGuard;

/// The most damage reports that the user sees. Further ones are only counted.
const MAX_DAMAGE_REPORTS: usize = 10;

/// A domain has room for 65,536 nodes and endpoints. The rest is for the player's services, and for subscriptions.
const MAX_TOPICS: usize = 65_000;

/// A backward jump of more than this many ns begins another episode. Files of one episode may overlap a little.
const MAX_OVERLAP_NS: u64 = 50_000_000;

/// The same limit for the files of other recorders, which overlap by as much as their queues delay a message.
const MAX_FOREIGN_OVERLAP_NS: u64 = 1_000_000_000;

/// A longer time without a message is reported, and a lock-step run skips it.
const MAX_GAP_NS: u64 = 3600 * 1_000_000_000;

/// Reads the messages of bags in time order, and queues them for the player.
pub(super) struct Prefetcher {
    options: PlayOptions,
    bags: Vec<Bag>,
    merge: Merge,
    control: Control,
    /// The log time at which playback starts. `None`: at the first message of the bag.
    start: Option<u64>,
    /// The log time at which playback ends.
    until: u64,
    /// How many topics and messages have been queued.
    topics: usize,
    messages: u64,
    /// The damage that has been found. A later round finds it again, and after a seek it may find more.
    problems: HashSet<String>,
    /// No round has reached the end of the bag yet.
    is_first_round: bool,
    /// The bag says that the recorder's clock was set back, so the log times begin again in a later file.
    has_clock_resets: bool,
    /// `shoal record` has written the bag.
    is_own: bool,
    /// The log time that this round has reached. `None`: the round begins with its first message.
    queued_time: Option<u64>,
    first_messages: FirstMessages,
    shared_histories: SharedHistories,
    /// A warning for the first round that skips messages.
    skip_warning: Option<String>,
    /// The user was warned that the publishers' histories outlast a seek or a loop.
    has_warned_of_histories: bool,
}

/// The player has ended, or the user has requested a seek.
struct Cancelled;

type Queued = std::result::Result<(), Cancelled>;

/// The times of the first and the last message of a bag.
pub(super) type Times = (u64, u64);

impl Prefetcher {
    /// Opens the bags, and checks the options against their topics and times.
    pub(super) fn open(options: &PlayOptions, control: Control) -> Result<(Prefetcher, Times)> {
        let bags = options.bags.iter().map(|path| Bag::find(path)).collect::<crate::error::Result<Vec<_>>>()?;
        let mut topics = Topics::new(options.topics.clone(), true);
        topics.overrides = overrides::read(options.profiles.as_deref())?;
        let mut merge = Merge::open(&bags, topics)?;
        let Some(times) = merge.times else {
            // Read once to detect damage. A truncation is reported last, and explains the other problems.
            merge.next();
            let path = checks::named(options);
            let damage = merge.problems.last().map(ToString::to_string);
            return Err(match damage.or_else(|| bags.iter().find_map(|bag| bag.listing.counts.shortfall(0))) {
                Some(damage) => PlayError::Unreadable { path, reason: Error::Incomplete(damage).to_string() },
                None => PlayError::Empty { path },
            });
        };
        if merge.topics.list.len() > MAX_TOPICS {
            return Err(PlayError::TooManyTopics { count: merge.topics.list.len(), limit: MAX_TOPICS });
        }
        if merge.is_described {
            checks::has_topics(&merge.topics, options)?;
        }
        checks::refuse_own_journals(&bags, &merge.topics, options)?;
        let (mut start, until) = checks::span(options, times)?;
        if start.is_none() && options.lock_step.is_some() {
            // Start at the bag's first message of any topic, so that the clock ticks do not depend on the selection.
            start = merge.timeline.ends.map(|(begin, _)| begin);
        }
        let prefetcher = Prefetcher {
            options: options.clone(),
            merge,
            control,
            start,
            until,
            topics: 0,
            problems: HashSet::new(),
            messages: 0,
            is_first_round: true,
            has_clock_resets: bags.iter().any(Bag::has_clock_resets),
            is_own: bags.iter().all(|bag| bag.files().next().is_some_and(|file| is_own(file))),
            queued_time: None,
            first_messages: FirstMessages::default(),
            shared_histories: SharedHistories::default(),
            skip_warning: checks::without_metadata(&bags),
            has_warned_of_histories: false,
            bags,
        };
        Ok((prefetcher, times))
    }

    /// Reads until the player has ended.
    pub(super) fn run(mut self) {
        // Ends playback if this thread panics, so that the player does not wait for ever.
        let _last = DropGuard::new(self.control.clone(), |control| {
            if std::thread::panicking() {
                control.push(Item::Damage("the bag cannot be read further: this is a bug in shoal".into()));
                control.push(Item::End);
            }
        });
        self.read_all();
        while let Some(time) = self.control.next_seek() {
            let _ = self.rounds(Some(time));
        }
    }

    /// Reads from the start until nothing is left, the user seeks, or the player has ended.
    pub(super) fn read_all(&mut self) {
        let _ = self
            .queue_topics_and_warnings()
            .and_then(|()| self.queue_option_warnings(self.merge.is_described))
            .and_then(|()| self.rounds(None));
    }

    /// Reads the bag once, or repeatedly for a loop. `seek` is the log time at which the first round begins, after a
    /// seek.
    fn rounds(&mut self, mut seek: Option<u64>) -> Queued {
        if seek.is_some() && self.has_episodes() {
            self.push(Item::Warning(checks::SEEK_ACROSS_EPISODES.into()))?;
        }
        loop {
            if seek.is_some() || !self.is_first_round {
                self.warn_of_histories()?;
            }
            self.push(seek.map_or(Item::Begin(self.start), Item::Jump))?;
            self.queued_time = seek.or(self.start);
            let before = self.messages;
            let start = if self.options.start_offset.is_some() { self.start } else { None };
            self.round(seek.or(start).unwrap_or(0))?;
            if std::mem::take(&mut self.is_first_round) {
                // If the bags do not list their topics in advance, all topics are known only now.
                self.queue_option_warnings(!self.merge.is_described)?;
                if let more @ 1.. = self.problems.len().saturating_sub(MAX_DAMAGE_REPORTS) {
                    self.push(Item::Damage(format!("{more} more places are damaged")))?;
                }
            }
            // A round without messages ends the loop, which would otherwise spin. After a seek, that is no sign of an
            // empty bag.
            let was_seek = seek.take().is_some();
            if !self.options.repeats || (!was_seek && self.messages == before) {
                return self.push(Item::End);
            }
        }
    }

    fn warn_of_histories(&mut self) -> Queued {
        let topics = &self.merge.topics;
        if !self.has_warned_of_histories && (0..topics.list.len()).any(|topic| topics.is_latched(topic)) {
            self.push(Item::Warning(checks::HISTORIES_STAY.into()))?;
            self.has_warned_of_histories = true;
        }
        Ok(())
    }

    /// Queues one round from the log time `start`. `latched` collects the latched messages from before that time.
    fn round(&mut self, start: u64) -> Queued {
        let skips = self.merge.times.is_some_and(|(first, _)| start > first);
        if let Some(warning) = self.skip_warning.take_if(|_| skips) {
            self.push(Item::Warning(warning))?;
        }
        self.merge.start_at(start, self.has_episodes());
        self.shared_histories.rewind();
        let mut latched = Latched::default();
        loop {
            let next = self.merge.next();
            self.queue_topics_and_warnings()?;
            if let Some(message) = &next {
                self.check_history(message)?;
            }
            match next {
                Some(message) if message.time > self.until => {
                    self.play(latched.take(), start)?;
                    return self.run_clock_to(self.until);
                }
                Some(message) if message.time < start => self.keep_latched(&mut latched, message, start)?,
                Some(message) => self.play(latched.take().into_iter().chain([message]), start)?,
                None => {
                    self.play(latched.take(), start)?;
                    let end = self.merge.timeline.ends.map_or(0, |(_, end)| end);
                    return self.run_clock_to(end.min(self.until));
                }
            }
        }
    }

    fn check_history(&mut self, message: &Message) -> Queued {
        if message.time > self.until || !self.merge.topics.is_latched(message.topic) {
            return Ok(());
        }
        let warning = self.shared_histories.check(&self.merge.topics.list[message.topic], message);
        warning.map_or(Ok(()), |warning| self.push(Item::Warning(warning)))
    }

    /// Keeps a latched message from before `start`, unless its lifespan has ended by then.
    fn keep_latched(&mut self, latched: &mut Latched, message: Message, start: u64) -> Queued {
        let topic = &self.merge.topics.list[message.topic];
        let offer = topic.offer_of(message.sender);
        if offer.durability == Durability::Volatile || start - message.time >= offer.lifespan as u64 {
            return Ok(());
        }
        let key = topic.key_of(&message.data);
        self.play(latched.add(message, key, offer.depth), start)
    }

    /// Lets a periodic clock run on after the last message. An ordinary playback does so only if the user has given an
    /// end, because it takes real time.
    fn run_clock_to(&mut self, end: u64) -> Queued {
        let has_ticks = matches!(self.options.clock, Some(ClockOptions::Rate(_)));
        let is_wanted = self.options.lock_step.is_some() || self.until != u64::MAX;
        if !has_ticks || !is_wanted || self.queued_time.is_none_or(|time| time >= end) {
            return Ok(());
        }
        self.move_to(end)?;
        self.push(Item::Until(end))
    }

    fn has_episodes(&self) -> bool {
        self.has_clock_resets || self.merge.timeline.step_back > self.max_overlap()
    }

    fn max_overlap(&self) -> u64 {
        if self.has_clock_resets || self.is_own { MAX_OVERLAP_NS } else { MAX_FOREIGN_OVERLAP_NS }
    }

    /// Whether this is a latched message that another tool has repeated in a later file, with its original log time.
    fn is_repeated(&self, topic: usize, time: u64) -> bool {
        let is_earlier = self.queued_time.is_some_and(|before| time < before);
        let is_latched = || self.merge.topics.list[topic].offer().durability == Durability::TransientLocal;
        is_earlier && !self.has_clock_resets && !self.is_own && is_latched()
    }

    /// Queues a jump if the next item, at `time`, begins another episode or follows a gap.
    fn move_to(&mut self, time: u64) -> Queued {
        let before = self.queued_time.replace(time).unwrap_or(time);
        if before.saturating_sub(time) > self.max_overlap() {
            if self.is_first_round && !self.has_clock_resets {
                self.push(Item::Warning(checks::step_back(before - time)))?;
            }
            self.push(Item::Jump(time))?;
        } else if time.saturating_sub(before) > MAX_GAP_NS {
            let offset = time.saturating_sub(self.merge.times.map_or(0, |(first, _)| first));
            if self.is_first_round
                && let Some(note) = checks::gap(&self.options, time - before, offset)
            {
                self.push(Item::Warning(note))?;
            }
            if self.options.lock_step.is_some() {
                self.push(Item::Jump(time))?;
            }
        }
        Ok(())
    }

    fn push(&self, item: Item) -> Queued {
        if self.control.push(item) { Ok(()) } else { Err(Cancelled) }
    }

    /// Queues messages. Latched messages from before `start` get `start` as their time, so they are due at once.
    fn play(&mut self, messages: impl IntoIterator<Item = Message>, start: u64) -> Queued {
        for Message { topic, sender, time, data, .. } in messages {
            self.messages += 1;
            let time = time.max(start);
            if !self.is_repeated(topic, time) {
                self.move_to(time)?;
            }
            if let Some(problem) = self.first_messages.check(topic, &self.merge.topics.list[topic], &data) {
                self.push(Item::Damage(problem))?;
            }
            self.push(Item::Message { topic, sender, time, data })?;
        }
        Ok(())
    }

    fn queue_topics_and_warnings(&mut self) -> Queued {
        for problem in std::mem::take(&mut self.merge.topics.problems) {
            self.push(Item::Warning(problem))?;
        }
        while let Some(topic) = self.merge.topics.list.get(self.topics) {
            self.push(Item::Topic(Box::new(topic.clone())))?;
            self.topics += 1;
        }
        for problem in std::mem::take(&mut self.merge.problems) {
            if self.problems.insert(problem.to_string()) && self.problems.len() <= MAX_DAMAGE_REPORTS {
                self.push(Item::Damage(problem.to_string()))?;
            }
        }
        Ok(())
    }

    /// If `is_due`, queues a warning for each option that has no effect, or an unexpected one. The caller passes true
    /// once all topics are known.
    fn queue_option_warnings(&self, is_due: bool) -> Queued {
        if !is_due {
            return Ok(());
        }
        let mut notes = checks::without_effect(&self.merge.topics, &self.options);
        notes.extend(checks::recorded_losses(&self.bags, &self.merge.topics));
        notes.extend(self.merge.times.and_then(|(_, last)| checks::clock_overflow(&self.options, last)));
        if self.has_episodes() {
            notes.extend(checks::across_episodes(&self.options));
        } else if let Some((first, _)) = self.merge.times {
            notes.extend(checks::later_start(&self.bags, &self.options, first));
        }
        notes.into_iter().try_for_each(|note| self.push(Item::Warning(note)))
    }
}
