//! The player's publishing thread. It pops items from the prefetch queue, and publishes each message when it is due: by
//! the wall clock, or in a lock-step run when the nodes have handled the previous message.
//!
//! Start at `play`, the main loop. `at` is always the position: it holds the next message, and the *schedule* that maps
//! log times to the wall clock. An `offer` is a played topic with its publishers.

use super::clock::{self, Clock};
use super::control::{ALL_STEPS, Control, Item};
use super::delivery::{EarlierLosses, unmatched};
use super::error::{PlayError, Result};
use super::lock_step::Stepper;
use super::options::PlayOptions;
use super::position::{Message, Position};
use super::publishers::PlayedTopic;
use super::reader::Prefetcher;
use super::report::{PlayEnd, PlayEvent, PlayProgress, PlayReport, PlayerState};
use super::running::RunningPublishers;
use super::services::{self, PlayerHandle};
use crate::read::topics::Topic;
use crate::services::server::Server;
use crate::topic::installed;
use shoal_client::LockStep;
use shoal_rmw::{Context, ContextOptions, Node, TypeHash};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const PROGRESS_PERIOD: Duration = Duration::from_secs(1);

/// If a sleep lasts this much longer than requested, the player assumes that its process was stopped (Ctrl-Z).
const SUSPENSION_THRESHOLD: Duration = Duration::from_secs(1);

/// If a KEEP_ALL subscription holds up a message for longer than this, all later messages are delayed, too.
const BLOCKING_THRESHOLD: Duration = Duration::from_millis(50);

/// Publishes the messages of a bag.
pub struct Player {
    options: PlayOptions,
    control: Control,
    reader: Option<Prefetcher>,
    /// The log times of the bag's first and last message.
    times: (u64, u64),
    /// The publishers, by topic index. `None`: the topic is not played.
    topics: Vec<Option<PlayedTopic>>,
    /// A cache of the type hashes that are installed on this machine.
    installed: HashMap<String, Option<TypeHash>>,
    running: RunningPublishers,
    clock: Option<Clock>,
    /// `None`: the playback follows the wall clock, or has ended.
    stepper: Option<Stepper>,
    messages: u64,
    /// Nothing is missing in the bag.
    is_whole: bool,
    reported: Instant,
    // Dropped last, because the publishers belong to the node and its context.
    node: Arc<Node>,
    _context: Arc<Context>,
}

type OnEvent<'a> = &'a mut dyn FnMut(PlayEvent);

impl Player {
    /// Opens the bags, and joins the domain as the node `shoal_play`.
    ///
    /// # Errors
    /// A bag cannot be opened, none of the selected topics is in the bags, or the domain cannot be joined.
    pub fn new(options: PlayOptions) -> Result<Player> {
        let control = Control::new(options.read_ahead.max(1), options.paused, options.rate);
        let (reader, times) = Prefetcher::open(&options, control.clone())?;
        let context = Context::new(ContextOptions::of_tool(options.domain_id)?)?;
        let node = Node::new(&context, PlayerState::NODE, "/")?;
        let clock = options.clock.as_ref().map(|clock| Clock::new(&node, clock)).transpose()?;
        let run = options.lock_step.clone().map(|options| LockStep::new(&context, options)).transpose()?;
        Ok(Player {
            options,
            control,
            reader: Some(reader),
            times,
            topics: Vec::new(),
            installed: HashMap::new(),
            running: RunningPublishers::find(&context)?,
            stepper: run.map(|run| Stepper::new(run, clock.as_ref().and_then(Clock::period))),
            clock,
            messages: 0,
            is_whole: true,
            reported: Instant::now(),
            node,
            _context: context,
        })
    }

    /// A handle with which other threads stop, pause or step the player.
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Plays the bag to its end, or until it is stopped. If all of it was played, the streams of its topics are
    /// finished. A second call does nothing.
    ///
    /// # Errors
    /// No thread can be started, or the context was shut down.
    pub fn run(&mut self, on_event: OnEvent<'_>) -> Result<PlayReport> {
        let Some(reader) = self.reader.take() else { return Ok(self.report(PlayEnd::Stopped, 0)) };
        let thread = std::thread::Builder::new().name("reader".into()).spawn(move || reader.run());
        thread.map_err(|source| PlayError::Thread { source })?;
        let start = self.times.0 + self.options.start_offset.map_or(0, |offset| offset.as_nanos() as u64);
        let handle = PlayerHandle { control: self.control(), times: self.times, start };
        let server = Server::start(&self.node, services::OWNER, &services::CALLS, handle);
        if let Err(error) = &server {
            on_event(PlayEvent::Warning(format!("the player has no services: {error}")));
        }
        if self.clock.is_some() {
            self.warn_of_running_nodes(clock::TOPIC, on_event);
        }
        // Read the subscriptions' loss counters before playing, so that the report has only the losses of this run.
        let earlier_losses = EarlierLosses::read(self.node.context())?;
        let mut end = self.play(on_event);
        self.stepper = None;
        if end == PlayEnd::Finished && self.topics.iter().flatten().any(PlayedTopic::has_gap) {
            end = PlayEnd::Incomplete;
        }
        // The prefetching thread is not joined, because it may be blocked on a slow disk. It ends by itself.
        self.control.close();
        drop(server);
        let behind = if end == PlayEnd::Stopped { 0 } else { self.wait_for_acked()? };
        let undelivered = earlier_losses.undelivered(self.node.context(), &self.topics)?;
        let unmatched = unmatched(self.node.context(), &self.topics)?;
        for warning in &unmatched {
            on_event(PlayEvent::Warning(warning.clone()));
        }
        if end == PlayEnd::Finished {
            let clock = self.clock.iter().map(|clock| &clock.offer);
            self.topics.iter().flatten().chain(clock).try_for_each(PlayedTopic::finish)?;
        }
        Ok(PlayReport { undelivered, unmatched: unmatched.len(), ..self.report(end, behind) })
    }

    /// Ends a player that has not played the whole bag, in a process that is about to exit. If any subscription reads
    /// what was played, the publishers are not closed, as in a killed process. Subscriptions then see broken streams,
    /// and do not mistake what they received for the whole bag. With `has_succeeded`, the exit is recorded as clean, so
    /// that other processes do not report it as a crash.
    pub fn abandon(self, has_succeeded: bool) {
        if !self.topics.iter().flatten().any(PlayedTopic::has_readers) {
            return;
        }
        if has_succeeded {
            self.node.context().record_successful_exit();
        }
        std::mem::forget(self);
    }

    fn play(&mut self, on_event: OnEvent<'_>) -> PlayEnd {
        let mut at = Position::new(self.options.rate, self.options.paused);
        let mut published = None;
        loop {
            let (requests, now) = (self.control.requests(), Instant::now());
            if requests.stop {
                return PlayEnd::Stopped;
            }
            if at.apply(requests, now) {
                on_event(if requests.paused { PlayEvent::Paused } else { PlayEvent::Resumed });
            }
            let state = self.state(requests.paused);
            if published != Some(state) {
                published = Some(state);
                state.publish(self.node.context());
            }
            let item = if at.next.is_none() { self.control.pop() } else { None };
            match item {
                Some(Item::Message { topic, sender, time, data }) => {
                    at.take(Message { topic: Some(topic), sender, time, data }, now, self.options.delay);
                }
                Some(Item::Until(time)) => {
                    at.take(Message { topic: None, sender: None, time, data: Vec::new() }, now, self.options.delay);
                }
                Some(Item::End) => {
                    let failure = self.stepper.take().and_then(|stepper| stepper.finish(&self.control, on_event).err());
                    return failure.unwrap_or(if self.is_whole { PlayEnd::Finished } else { PlayEnd::Incomplete });
                }
                Some(item) => {
                    self.on_item(item, &mut at, on_event);
                    continue;
                }
                None => {}
            }
            if self.stepper.is_none() {
                self.send_or_wait(&mut at, now, on_event);
            } else if let Err(end) = self.step(&mut at, now, on_event) {
                return end;
            }
        }
    }

    fn state(&self, is_paused: bool) -> PlayerState {
        if self.stepper.as_ref().is_some_and(Stepper::waits_for_nodes) {
            PlayerState::WaitsForNodes
        } else if is_paused {
            PlayerState::Paused
        } else {
            PlayerState::Playing
        }
    }

    /// Advances a lock-step run by one action. A user's single step counts as done once the nodes have handled it.
    fn step(&mut self, at: &mut Position, now: Instant, on_event: OnEvent<'_>) -> std::result::Result<(), PlayEnd> {
        self.progress(at, now, on_event);
        let Some(stepper) = &mut self.stepper else { return Ok(()) };
        if !stepper.advance(at, self.clock.as_mut(), &self.control, on_event)? {
            return Ok(());
        }
        let is_message = at.next.take().is_some_and(|message| self.send(&message, on_event));
        if is_message && let Some(stepper) = &mut self.stepper {
            stepper.settle(&self.control, on_event)?;
            self.count_step(at);
        }
        Ok(())
    }

    fn send_or_wait(&mut self, at: &mut Position, now: Instant, on_event: OnEvent<'_>) {
        let clock_due = match (&mut self.clock, at.schedule) {
            (Some(clock), Some(schedule)) => clock.tick(schedule.time_at(now), now),
            _ => None,
        };
        let due = at.due(now);
        if due.is_some_and(|due| due <= now) {
            return self.send_due(at, now, on_event);
        }
        self.progress(at, now, on_event);
        let until = [due, clock_due].into_iter().flatten().fold(self.reported + PROGRESS_PERIOD, Instant::min);
        self.control.wait(Some(until), at.next.is_none());
        // After the process was stopped, shift the schedule instead of sending all overdue messages in a burst.
        let lost = Instant::now().saturating_duration_since(until);
        if lost > SUSPENSION_THRESHOLD
            && let Some(schedule) = &mut at.schedule
        {
            schedule.delay_by(lost);
        }
    }

    /// Handles a queue item that is not a message.
    fn on_item(&mut self, item: Item, at: &mut Position, on_event: OnEvent<'_>) {
        if let Some(stepper) = &mut self.stepper {
            stepper.on_item(&item);
        }
        match item {
            Item::Topic(topic) => {
                let offer = self.offer(&topic, on_event);
                if let Some(offer) = &offer {
                    self.warn_of_running_nodes(&offer.name, on_event);
                }
                self.topics.push(offer);
            }
            Item::Begin(time) => {
                if at.schedule.is_some() {
                    // A request to play the rest of the bag ends here, even though the bag loops.
                    self.control.request(|requests| {
                        if requests.steps == ALL_STEPS {
                            requests.steps = 0;
                        }
                    });
                    on_event(PlayEvent::Again);
                }
                at.begin = Some(time);
            }
            Item::Jump(time) => at.jump(time, Instant::now()),
            Item::Damage(what) => {
                self.is_whole = false;
                on_event(PlayEvent::Warning(what));
            }
            Item::Warning(what) => on_event(PlayEvent::Warning(what)),
            Item::Message { .. } | Item::Until(_) | Item::End => {}
        }
    }

    fn warn_of_running_nodes(&mut self, topic: &str, on_event: OnEvent<'_>) {
        if let Some(warning) = self.running.take_warning(topic) {
            on_event(PlayEvent::Warning(warning));
        }
    }

    /// Creates the publisher of a topic. `None`: the topic is replaced by the player's own `/clock`.
    fn offer(&mut self, topic: &Topic, on_event: OnEvent<'_>) -> Option<PlayedTopic> {
        let (name, type_name) = (self.options.name_of(&topic.name), &topic.type_name);
        if name == clock::TOPIC && self.clock.is_some() {
            on_event(PlayEvent::Warning(format!("{name} of the bag is not played: --clock publishes another one")));
            return None;
        }
        let installed = *self.installed.entry(type_name.clone()).or_insert_with(|| installed::hash(type_name));
        match PlayedTopic::of_bag(&self.node, topic, name, installed, &self.options) {
            Ok((mut offer, note)) => {
                offer.moves_clock = self.options.clock.as_ref().is_some_and(|clock| clock.follows(&topic.name));
                on_event(PlayEvent::Offered { topic: name.to_owned(), type_name: type_name.clone() });
                if let Some(note) = note {
                    on_event(PlayEvent::Warning(note));
                }
                Some(offer)
            }
            Err(error) => {
                on_event(PlayEvent::Warning(format!("{name} is not played: {error}")));
                Some(PlayedTopic::refused(name.to_owned(), error))
            }
        }
    }

    /// Sends the next message of an ordinary playback.
    fn send_due(&mut self, at: &mut Position, now: Instant, on_event: OnEvent<'_>) {
        let Some(message) = at.next.take() else { return };
        if let (Some(clock), None) = (&mut self.clock, message.topic) {
            clock.publish(message.time);
        }
        let is_message = self.send(&message, on_event);
        let waited = now.elapsed();
        if let Some(schedule) = &mut at.schedule {
            if at.requests.steps > 0 {
                schedule.skip_to(message.time, now);
            } else if waited > BLOCKING_THRESHOLD && self.topic_of(&message).is_some_and(PlayedTopic::keeps_all) {
                schedule.delay_by(waited);
            }
        }
        if is_message {
            self.count_step(at);
        }
    }

    fn topic_of(&self, message: &Message) -> Option<&PlayedTopic> {
        self.topics.get(message.topic?)?.as_ref()
    }

    /// Publishes a message. Returns false if it belongs to no topic that is played.
    fn send(&mut self, message: &Message, on_event: OnEvent<'_>) -> bool {
        let Some(Some(offer)) = message.topic.and_then(|topic| self.topics.get_mut(topic)) else { return false };
        if offer.moves_clock
            && let Some(clock) = &mut self.clock
        {
            clock.publish(message.time);
        }
        // `sender` identifies the recorded publisher. `admit` assigns one of the player's publishers to a new sender.
        if let Some(warning) = offer.admit(&self.node, message.sender) {
            on_event(PlayEvent::Warning(warning));
        }
        self.messages += u64::from(offer.send(message.sender, &message.data, &|| self.control.is_stopped()));
        true
    }

    fn count_step(&self, at: &Position) {
        if at.requests.steps > 0 {
            self.control.record_step();
        }
    }

    fn progress(&mut self, at: &Position, now: Instant, on_event: OnEvent<'_>) {
        if now.saturating_duration_since(self.reported) < PROGRESS_PERIOD {
            return;
        }
        self.reported = now;
        let (first, last) = self.times;
        let time = at.schedule.map_or(first, |schedule| schedule.time_at(now));
        on_event(PlayEvent::Progress(PlayProgress {
            position: Duration::from_nanos(time.saturating_sub(first)),
            length: Duration::from_nanos(last - first),
            rate: at.requests.rate,
            messages: self.messages,
            paused: at.requests.paused,
        }));
    }

    /// Waits, if the options ask for it, until the reliable subscriptions have taken all. Returns how many have not.
    fn wait_for_acked(&self) -> Result<usize> {
        let Some(budget) = self.options.wait_for_acked else { return Ok(0) };
        let until = if budget.is_zero() { None } else { Instant::now().checked_add(budget) };
        let is_over = || self.control.is_stopped();
        let behind = self.topics.iter().flatten().map(|offer| offer.wait_for_acked(until, &is_over));
        behind.sum::<shoal_rmw::Result<usize>>().map_err(Into::into)
    }

    fn report(&self, end: PlayEnd, behind: usize) -> PlayReport {
        let unsent = self.topics.iter().flatten().filter(|offer| offer.unsent > 0);
        let unsent = unsent.map(|offer| (offer.name.clone(), offer.unsent, offer.reason.clone())).collect();
        PlayReport { end, messages: self.messages, unsent, behind, undelivered: Vec::new(), unmatched: 0 }
    }
}
