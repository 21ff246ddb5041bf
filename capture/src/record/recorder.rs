//! The recorder's loop.
//!
//! Messages wait in their publishers' memory. The recorder takes them in rounds a few milliseconds apart, so a fast
//! publisher does not wake the recorder for each message. Only after an empty round does the recorder sleep until a
//! message arrives.

use super::clock::{wall_time, LogClock};
use super::control::{Control, Requests, Waiters};
use super::discovery::{Discovery, Found};
use super::disk::answer;
use super::options::RecordOptions;
use super::output::Output;
use super::report::{End, Event, Progress, Report};
use super::services::{self, RecorderHandle};
use super::source::{RecordedTopic, Target};
use crate::error::Result;
use crate::file::chunk::Chunk;
use crate::services::server::Server;
use shoal_rmw::{wait, Context, ContextOptions, Discovery as Range, GuardCondition, Node, StepState, Waitable};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time between two rounds while messages are arriving.
const ROUND: Duration = Duration::from_millis(10);

/// The time between two progress events.
const REPORT: Duration = Duration::from_secs(1);

/// Records topics to a bag.
pub struct Recorder {
    options: RecordOptions,
    control: Control,
    discovery: Discovery,
    sources: Vec<RecordedTopic>,
    clock: LogClock,
    output: Output,
    paused: bool,
    begun: Instant,
    reported: Instant,
    /// The last round took all messages received up to this time, in nanoseconds since 1970.
    taken_until: u64,
    // Dropped last, because the subscriptions belong to the node and its context.
    node: Arc<Node>,
    context: Arc<Context>,
}

/// The callback that receives the recorder's events.
type OnEvent<'a> = &'a mut dyn FnMut(Event);

impl Recorder {
    /// Joins the domain as a node, and creates the bag's folder.
    ///
    /// # Errors
    /// The domain cannot be joined, or the folder cannot be created or is not empty.
    pub fn new(options: RecordOptions) -> Result<Recorder> {
        let discovery = Range::SystemDefault;
        let (domain_id, enclave) = (options.domain_id, "/".into());
        let context = Context::new(ContextOptions { domain_id, enclave, discovery, security_enforced: false })?;
        let node = Node::new(&context, &options.node_name, "/")?;
        let now = Instant::now();
        Ok(Recorder {
            control: Control::new(GuardCondition::new(&context), options.paused),
            discovery: Discovery::new(&node, &options)?,
            sources: Vec::new(),
            clock: LogClock::new(&node, options.uses_sim_time)?,
            output: Output::create(&options)?,
            paused: options.paused,
            begun: now,
            reported: now,
            taken_until: 0,
            options,
            node,
            context,
        })
    }

    /// A handle with which other threads stop, pause or flush the recorder.
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Records until a stop is requested, the disk is full or an error occurs. In each case the file is closed if
    /// possible.
    pub fn run(mut self, on_event: OnEvent<'_>) -> Report {
        let server = self.serve(on_event);
        let end = self.record(on_event).unwrap_or_else(End::Failed);
        self.control.close();
        drop(server);
        self.note_drops();
        let dropped = self.drops();
        let closed = self.output.bag.close_file().and(self.output.disk.finish());
        let end = match (end, closed) {
            (End::Failed(first), _) => End::Failed(first),
            (_, Err(error)) => End::Failed(error),
            (end, Ok(())) => end,
        };
        let (files, messages, bytes) = self.output.bag.totals();
        let mut notes = self.discovery.without_effect();
        let has_no_clock = self.options.uses_sim_time && self.clock.first().is_none();
        notes.extend(has_no_clock.then(|| match self.options.ends_with_lock_step {
            true => "no message came on /clock, so --lock-step has written nothing; give the player --clock".into(),
            false => "no message came on /clock, so --use-sim-time has written nothing".into(),
        }));
        Report {
            folder: self.output.bag.folder().to_owned(),
            end,
            files,
            messages,
            bytes,
            dropped,
            missing: self.discovery.missing(),
            notes,
        }
    }

    fn serve(&self, on_event: OnEvent<'_>) -> Option<Server> {
        let owner = self.options.services.as_ref()?;
        let remote = RecorderHandle { control: self.control(), has_snapshots: self.output.has_snapshots() };
        Server::start(&self.node, owner, &services::CALLS, remote)
            .map_err(|error| on_event(Event::NoServices(error.into())))
            .ok()
    }

    fn record(&mut self, on_event: OnEvent<'_>) -> Result<End> {
        if !self.output.has_snapshots() {
            on_event(Event::File(self.output.begin_file(&mut Chunk::default())?));
        }
        loop {
            let (mut requests, Waiters { flushes, confirmations }) = self.control.take();
            let step_state = self.context.step_state();
            requests.stop |= self.options.ends_with_lock_step && step_state == StepState::Ended;
            let is_asked = requests.stop || !flushes.is_empty() || !confirmations.is_empty();
            self.clock.is_in_lock_step = matches!(step_state, StepState::Held | StepState::Running);
            if is_asked || (step_state == StepState::Running && self.discovery.is_due) {
                self.discovery.hurry();
            }
            // Outside its turn, the recorder could take a message before the `/clock` message that precedes it.
            let may_take = is_asked || step_state != StepState::Held;
            let done = self.step(requests, may_take, !flushes.is_empty(), on_event);
            let failure = done.as_ref().err().map(ToString::to_string);
            answer(&confirmations, failure.as_deref());
            match failure {
                None if !flushes.is_empty() => self.output.sync(flushes)?,
                _ => answer(&flushes, failure.as_deref()),
            }
            let (taken, end) = done?;
            if let Some(end) = end {
                return Ok(end);
            }
            self.report(on_event);
            self.pause(taken && !self.clock.is_in_lock_step)?;
        }
    }

    /// Runs one round. Returns whether any message was taken, and the reason if the recording ends.
    fn step(
        &mut self,
        requests: Requests,
        may_take: bool,
        must_flush: bool,
        on_event: OnEvent<'_>,
    ) -> Result<(bool, Option<End>)> {
        self.join_new(on_event)?;
        // Take messages before handling requests, so that a request does not affect messages sent before it.
        let taken = may_take && self.round(on_event)?;
        self.obey(requests, on_event)?;
        Ok((taken, self.write_what_is_due(requests, must_flush, on_event)?))
    }

    /// Subscribes to newly discovered topics.
    fn join_new(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        for Found { topic, ty, start } in self.discovery.scan(&self.node)? {
            let (name, type_name, is_defined) =
                (topic.name.clone(), topic.type_name.clone(), topic.definition.is_some());
            let Some(channel) = self.output.bag.add_topic(topic) else { continue };
            // In lock-step the recorder cannot take anything before its turn, so a limit would lose parts of a burst.
            let buffer = (!self.options.ends_with_lock_step).then_some(self.options.buffer);
            match RecordedTopic::join(&self.node, &name, ty, start, channel, buffer) {
                Ok(source) => {
                    // Sorted, so that the order of messages with one log time does not depend on the order of discovery.
                    let index = self.sources.partition_point(|other| other.topic <= source.topic);
                    self.sources.insert(index, source);
                    on_event(Event::Joined { topic: name, type_name, is_defined });
                }
                Err(reason) => on_event(Event::Trouble { topic: name, reason: reason.into() }),
            }
        }
        Ok(())
    }

    fn obey(&mut self, requests: Requests, on_event: OnEvent<'_>) -> Result<()> {
        if requests.paused != self.paused {
            self.paused = requests.paused;
            self.write_latched(self.clock.now());
            on_event(if self.paused { Event::Paused } else { Event::Resumed });
        }
        if requests.snapshot && self.output.has_snapshots() {
            self.output.flush()?;
            let mut latched = Chunk::default();
            let start = self.output.start_of_snapshot().or(self.clock.now()).unwrap_or(0);
            self.sources.iter().for_each(|source| source.latched.copy_before(&mut latched, start));
            let (path, messages) = self.output.write_snapshot(&mut latched)?;
            on_event(Event::Snapshot(path, messages));
        }
        Ok(())
    }

    /// Takes the messages that were sent up to now. Returns true if there was any.
    fn round(&mut self, on_event: OnEvent<'_>) -> Result<bool> {
        self.taken_until = wall_time();
        let (has_begun, mut any) = (self.clock.update()?, false);
        for number in 0..self.sources.len() {
            any |= self.drain(number, on_event)?;
        }
        self.write_latched(self.clock.first().filter(|_| has_begun));
        Ok(any)
    }

    /// Takes the messages that one topic received before this round began. Returns true if there was any.
    fn drain(&mut self, number: usize, on_event: OnEvent<'_>) -> Result<bool> {
        let mut any = false;
        loop {
            let (source, log_time) = (&mut self.sources[number], &|received| self.clock.at(received));
            let received =
                match source.take(Target { chunk: &mut self.output.chunk, is_written: !self.paused, log_time }) {
                    Ok(Some(received)) => received,
                    Ok(None) => return Ok(any),
                    Err(error) if self.context.is_shut_down() => return Err(error.into()),
                    Err(error) => {
                        let trouble = source.new_trouble(error).map(Into::into);
                        trouble
                            .into_iter()
                            .for_each(|reason| on_event(Event::Trouble { topic: source.topic.clone(), reason }));
                        return Ok(any);
                    }
                };
            any = true;
            if self.output.is_overdue() {
                self.output.flush()?;
                self.output.is_full(self.clock.for_durations()).then(|| self.split(on_event)).transpose()?;
            }
            // This message arrived during the round. Stop here, so that a fast topic cannot starve the others.
            if received > self.taken_until {
                return Ok(true);
            }
        }
    }

    /// Flushes, splits the file or ends the recording, whichever is due.
    fn write_what_is_due(
        &mut self,
        requests: Requests,
        must_flush: bool,
        on_event: OnEvent<'_>,
    ) -> Result<Option<End>> {
        if requests.stop {
            return self.output.flush().map(|()| Some(End::Stopped));
        }
        if must_flush || self.output.is_due() {
            // This round may have taken a message that arrived during the round, while an earlier message of another
            // topic is still pending. The later message then waits, so that chunks do not overlap in time.
            let is_sorted_by_wall_time = !must_flush && !self.options.uses_sim_time;
            let more_came = is_sorted_by_wall_time && self.sources.iter().any(|source| source.subscription.has_data());
            self.output.flush_all_but(&if more_came { self.taken_until + 1..wall_time() } else { 0..0 })?;
            let free = self.output.free_space()?;
            if free < self.options.min_free {
                return Ok(Some(End::DiskFull(free)));
            }
        }
        if (self.output.is_full(self.clock.for_durations()) || requests.split) && !self.output.has_snapshots() {
            self.split(on_event)?;
        }
        Ok(None)
    }

    /// Begins the next file, with the latched messages.
    fn split(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        self.note_drops();
        let mut latched = Chunk::default();
        if let (now, Some(logged)) = (wall_time(), self.clock.now()) {
            self.sources.iter_mut().for_each(|source| source.latched.write(&mut latched, now, logged, true));
        }
        on_event(Event::File(self.output.begin_file(&mut latched)?));
        Ok(())
    }

    /// Adds the latched messages that arrived during a pause or before `/clock` started, with the log time `logged`.
    fn write_latched(&mut self, logged: Option<u64>) {
        let Some(logged) = logged.filter(|_| !self.paused) else { return };
        let (now, chunk) = (wall_time(), &mut self.output.chunk);
        self.sources.iter_mut().for_each(|source| source.latched.write(chunk, now, logged, false));
    }

    fn report(&mut self, on_event: OnEvent<'_>) {
        if self.reported.elapsed() < REPORT {
            return;
        }
        self.reported = Instant::now();
        on_event(Event::Progress(Progress {
            elapsed: self.begun.elapsed(),
            topics: self.sources.len(),
            messages: self.output.messages(),
            bytes: self.output.bag.totals().2,
            dropped: self.sources.iter().map(|source| source.dropped).sum(),
            paused: self.paused,
        }));
    }

    fn drops(&self) -> Vec<(String, u64)> {
        let lossy = self.sources.iter().filter(|source| source.dropped > 0);
        lossy.map(|source| (source.topic.clone(), source.dropped)).collect()
    }

    /// Stores the counts of dropped messages in the bag's `custom_data`.
    fn note_drops(&mut self) {
        let notes = self.drops().into_iter().map(|(topic, count)| (format!("dropped {topic}"), count.to_string()));
        let mut all = self.options.custom_data.clone();
        all.extend(notes);
        self.output.bag.notes = all.into_iter().collect();
    }

    /// Waits for the next round: briefly if messages are arriving, and otherwise until a message or request arrives.
    fn pause(&mut self, messages_come: bool) -> Result<()> {
        let graph = Waitable::Guard(self.node.graph_guard());
        let mut items = vec![graph];
        let mut time = Duration::ZERO;
        if messages_come {
            self.control.pause_for(ROUND);
        } else {
            let to_report = REPORT.saturating_sub(self.reported.elapsed());
            let to_scan = self.discovery.time_to_scan().unwrap_or(REPORT);
            time = to_report.min(to_scan);
            if !self.output.chunk.is_empty() {
                time = time.min(self.output.time_to_flush());
            }
            items.push(Waitable::Guard(self.control.guard()));
            items.extend(self.clock.subscription.iter().map(|clock| Waitable::Subscription(clock)));
            items.extend(self.sources.iter().map(|source| Waitable::Subscription(&source.subscription)));
        }
        let mut ready = vec![false; items.len()];
        wait(&self.context, &items, &mut ready, Some(time))?;
        self.discovery.is_due |= ready[0];
        Ok(())
    }
}
