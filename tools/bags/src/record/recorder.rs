//! The recorder's loop.
//!
//! Messages wait in their publishers' memory. The recorder takes them in rounds a few milliseconds apart, so a fast
//! publisher does not wake the recorder for each message. Only after an empty round does the recorder sleep until a
//! message arrives.
//!
//! The same loop runs a *black box*, which keeps only the last seconds and saves them when a node dies, and a *passive*
//! recorder, whose subscriptions no node can see. Losses are stored in `custom_data`, a map in the bag's metadata.
//!
//! `Discovery` finds the topics in the graph, `Intake` takes their messages, and `Output` writes the messages to the
//! bag. `Control` brings the requests of other threads. Start at `Recorder::record`.

use super::black_box::BlackBox;
use super::clock::wall_time;
use super::control::{self, Control, RecorderHandle, Requests, Waiters};
use super::discovery::Discovery;
use super::disk::answer;
use super::intake::Intake;
use super::losses::Losses;
use super::options::RecordOptions;
use super::output::{Output, free_space};
use super::report::{CLOCK_RESETS, End, Event, INCOMPLETE, OnEvent, Progress, Report, SNAPSHOTS_OVERLAP};
use super::split_events::{self, SplitEvents};
use super::unseen::{UnseenTopics, describe_silent};
use crate::error::{Error, Result};
use crate::file::chunk::Chunk;
use crate::services::server::Server;
use shoal_rmw::tools::StepState;
use shoal_rmw::{Context, ContextOptions, GuardCondition, Node, TOPIC_NAME_MAX, Waitable, graph, wait};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time between two rounds while messages are arriving.
const ROUND_PERIOD: Duration = Duration::from_millis(10);

const PROGRESS_PERIOD: Duration = Duration::from_secs(1);

/// The least time between two counts of the losses. Each new count replaces `metadata.yaml`.
const LOSS_PERIOD: Duration = Duration::from_millis(100);

/// A sentence about the topics that have sent nothing to a passive recorder.
fn describe_silent_topics(options: &RecordOptions, output: &Output) -> Option<String> {
    let silent = output.bag.topics_without_messages().filter(|name| options.is_passive_for(name));
    describe_silent(silent, output.bag.closed.is_cut_short())
}

/// Opens the black box if `options` ask for one, and adjusts their limits to it.
fn open_black_box(options: &mut RecordOptions, context: &Arc<Context>) -> Result<Option<BlackBox>> {
    let Some(wanted) = &mut options.black_box else { return Ok(None) };
    let mut black_box = BlackBox::open(&options.folder, wanted, options.min_free, context.dir().access())?;
    // A node may die as soon as the caller has announced the recorder, and before the first round.
    black_box.watch_graph(context)?;
    options.is_size_chosen &= wanted.bytes == black_box.size;
    wanted.bytes = black_box.size;
    // A black box in a tmpfs has checked its room there already, and checks the disk before each copy.
    if wanted.memory.is_some() {
        options.min_free = 0;
    }
    Ok(Some(black_box))
}

/// Records topics to a bag.
pub struct Recorder {
    options: RecordOptions,
    control: Control,
    discovery: Discovery,
    intake: Intake,
    output: Output,
    black_box: Option<BlackBox>,
    unseen: UnseenTopics,
    split_events: Option<SplitEvents>,
    /// The losses that the bag lists, and when they were counted.
    losses: Losses,
    last_loss_count: Instant,
    /// How many resets of the clock the bag lists.
    clock_resets: u64,
    /// The domain's files were removed, so nodes that start now cannot find the recorder. The bag is marked as such.
    is_cut_off: bool,
    /// Why the bag lacks messages that the recorder could not count, as the bag lists it.
    uncounted: Vec<String>,
    /// A bag that the black box has saved lacks messages.
    has_saved_losses: bool,
    start: Instant,
    last_report: Instant,
    // Dropped last, because the subscriptions belong to the node and its context.
    node: Arc<Node>,
    context: Arc<Context>,
}

impl Recorder {
    /// Joins the domain as a node, and creates the bag's folder.
    ///
    /// # Errors
    /// A topic's name is too long, the domain cannot be joined, the folder cannot be created or is not empty, or the
    /// disk of a black box is full.
    pub fn new(mut options: RecordOptions) -> Result<Recorder> {
        if let Some(name) = options.topics.names().find(|name| name.len() > TOPIC_NAME_MAX) {
            return Err(Error::LongName { name: name.clone(), limit: TOPIC_NAME_MAX });
        }
        let context = Context::new(ContextOptions::of_tool(options.domain_id)?)?;
        let node = if options.is_passive {
            Node::new_passive(&context, &options.node_name, "/", options.active_topics.clone())?
        } else {
            Node::new(&context, &options.node_name, "/")?
        };
        let discovery = Discovery::new(&node, &options)?;
        let intake = Intake::new(&node, &options)?;
        let black_box = open_black_box(&mut options, &context)?;
        let folder = black_box.as_ref().map_or(options.folder.clone(), BlackBox::current);
        let mut output = Output::create(&folder, &options)?;
        // The messages in memory are not the bag that the user has asked for, so they stay as private as the domain.
        if options.black_box.as_ref().is_some_and(|black_box| black_box.memory.is_some()) {
            output.bag.file_options.access = Some(context.dir().access());
        }
        let now = Instant::now();
        Ok(Recorder {
            control: Control::new(GuardCondition::new(&context), options.paused),
            discovery,
            intake,
            output,
            black_box,
            unseen: UnseenTopics::default(),
            split_events: None,
            losses: Losses::default(),
            last_loss_count: now,
            clock_resets: 0,
            is_cut_off: false,
            uncounted: Vec::new(),
            has_saved_losses: false,
            start: now,
            last_report: now,
            options,
            node,
            context,
        })
    }

    /// A handle with which other threads stop, pause or flush the recorder.
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Records until a stop is requested, the disk is full or an error occurs. Then closes the file, if possible.
    pub fn run(mut self, on_event: OnEvent<'_>) -> Report {
        let server = self.serve(on_event);
        self.offer_split_events(on_event);
        let mut end = self.record(on_event).unwrap_or_else(End::Failed);
        self.control.close();
        drop(server);
        // Close the files even if an earlier step has failed. The report gets only one of the errors.
        let counted = self.count_losses(on_event).and(self.check_domain());
        let notes = self.notes();
        let closed = self.close_files(on_event);
        let has_missed_a_bag = self.black_box.as_ref().is_some_and(|black_box| black_box.has_missed_a_bag);
        let is_complete = !self.has_losses() && !self.has_saved_losses && !has_missed_a_bag;
        let removal = self.error_of_removed_files();
        let mut closed = closed.and(self.output.disk.finish()).and(counted);
        let mut folder = self.output.bag.folder.clone();
        // After a failure or on a full disk, leave the bag in place. The next recorder saves it as a crash.
        let may_save = closed.is_ok() && !matches!(end, End::Failed(_) | End::DiskFull(_));
        if let Some(black_box) = self.black_box.filter(|_| may_save) {
            match black_box.close(on_event) {
                Ok(saved) => folder = saved,
                Err(error) => closed = Err(error),
            }
        }
        if !matches!(end, End::Failed(_)) {
            end = closed.err().or(removal).map_or(end, End::Failed);
        }
        let (files, messages, bytes) = self.output.bag.totals();
        let missing = self.discovery.missing();
        Report { folder, end, is_complete, files, messages, bytes, losses: self.losses, missing, notes }
    }

    fn has_losses(&self) -> bool {
        !self.losses.is_empty() || !self.uncounted.is_empty()
    }

    /// Why the bag now lacks messages that the recorder could not count.
    fn uncounted_losses(&self) -> Vec<String> {
        let is_short = self.output.is_cut_short() && !self.options.is_size_chosen;
        let mut reasons: Vec<_> = self.discovery.missed().map(str::to_owned).into_iter().collect();
        reasons.extend(self.is_cut_off.then(|| Error::CutOff.to_string()));
        reasons.extend(is_short.then(|| "it has fewer seconds than were asked for, because of its size limit".into()));
        reasons
    }

    fn close_files(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        let mut closed = self.output.bag.close_file();
        if self.black_box.is_some() {
            closed = closed.and(self.output.forget_missing_files(on_event));
        }
        self.publish_split_events(on_event);
        closed
    }

    /// The error if somebody has removed the open file, of which a black box only warns, or the files of the domain.
    fn error_of_removed_files(&self) -> Option<Error> {
        let removed = self.output.bag.removed_while_open.clone().filter(|_| self.options.black_box.is_none());
        removed.map(|path| Error::FileRemoved { path }).or(self.is_cut_off.then_some(Error::CutOff))
    }

    /// One sentence for each thing that the user should know about the options and the recording.
    fn notes(&self) -> Vec<String> {
        let mut notes = self.discovery.without_effect();
        notes.extend(self.discovery.missed().map(str::to_owned));
        notes.extend(self.intake.long_histories());
        notes.extend(self.intake.bridged_topics(|name| self.options.is_passive_for(name)));
        let unused = self.options.active_topics.iter().filter(|name| !self.intake.has_topic(name));
        notes.extend(unused.map(|name| format!("--active {name} has no effect: the bag has no topic of that name")));
        notes.extend(describe_silent_topics(&self.options, &self.output));
        if self.output.bag.files_begun() > 1 || self.options.has_snapshots() || self.options.paused {
            notes.extend(self.intake.unrepeated_journals());
        }
        let has_clock = self.intake.clock.first().is_some();
        if self.options.ends_with_lock_step && !has_clock {
            notes.push("no message came on /clock, so --lock-step has written nothing; give the player --clock".into());
        } else if self.options.uses_sim_time && !has_clock {
            notes.push("no message came on /clock, so --use-sim-time has written nothing".into());
        } else if self.intake.before_clock > 0 {
            let count = self.intake.before_clock;
            notes.push(format!("messages that came before the first one of /clock are left out: {count}"));
        }
        if self.intake.clock.has_rivals {
            let note = "the publishers of /clock disagree, and the log times are those of the one that is ahead";
            notes.push(note.into());
        }
        let has_limit = self.options.max_size.is_some() || self.options.max_duration.is_some();
        let can_rotate = has_limit || self.options.snapshots.is_some() || self.output.bag.files_begun() > 1;
        if self.options.max_files.is_some() && !can_rotate {
            notes.push("--max-bag-files has no effect: the bag was not split; add --max-size or --max-duration".into());
        }
        notes
    }

    fn serve(&self, on_event: OnEvent<'_>) -> Option<Server> {
        let owner = self.options.services.as_ref()?;
        let handle = RecorderHandle { control: self.control(), has_snapshots: self.options.has_snapshots() };
        Server::start(&self.node, owner, &control::CALLS, handle)
            .map_err(|error| on_event(Event::NoServices(error.into())))
            .ok()
    }

    /// Creates the publisher that announces closed files. A black box has none, because its files are short-lived.
    fn offer_split_events(&mut self, on_event: OnEvent<'_>) {
        if self.options.services.is_none() || self.black_box.is_some() {
            return;
        }
        match SplitEvents::new(&self.node, &self.options.node_name) {
            Ok(events) => self.split_events = Some(events),
            Err(error) => on_event(Event::Warning(format!("{} is not published: {error}", split_events::TOPIC))),
        }
    }

    fn publish_split_events(&mut self, on_event: OnEvent<'_>) {
        let published = self.split_events.as_mut().map(|events| events.publish(&self.output.bag));
        if let Some(Err(error)) = published {
            on_event(Event::Warning(format!("a closed file is not announced on {}: {error}", split_events::TOPIC)));
        }
    }

    fn record(&mut self, on_event: OnEvent<'_>) -> Result<End> {
        if self.output.snapshots.is_none() {
            on_event(Event::File(self.output.begin_file(&mut Chunk::default())?));
        }
        loop {
            let (requests, waiters) = self.control.take();
            let round = self.plan_round(requests, &waiters);
            let outcome = self.run_round(round, on_event);
            self.publish_split_events(on_event);
            // Answer the waiting threads even if the round has failed. After a flush, `sync` answers those that asked.
            let failure = outcome.as_ref().err().map(ToString::to_string);
            answer(&waiters.confirmations, failure.as_deref());
            if failure.is_none() && round.must_flush {
                self.output.sync(waiters.flushes)?;
            } else {
                answer(&waiters.flushes, failure.as_deref());
            }
            let (has_taken, end) = outcome?;
            if let Some(end) = end {
                return Ok(end);
            }
            self.check_and_report(on_event)?;
            self.wait_for_next_round(has_taken && !self.intake.clock.is_in_lock_step)?;
        }
    }

    /// Decides what the next round does, and forces a scan of the graph if the round needs one.
    fn plan_round(&mut self, mut requests: Requests, waiters: &Waiters) -> Round {
        // A passive recorder takes no part in a lock-step run.
        let step_state = if self.options.is_passive { StepState::Free } else { self.context.step_state() };
        requests.stop |= self.options.ends_with_lock_step && step_state == StepState::Ended;
        let must_flush = !waiters.flushes.is_empty();
        let is_urgent = requests.stop || must_flush || !waiters.confirmations.is_empty();
        // `Held`: in a lock-step run, without the turn. `Running`: this thread has the turn.
        self.intake.clock.is_in_lock_step = matches!(step_state, StepState::Held | StepState::Running);
        // In lock-step, no step waits for a postponed scan. So scan now, even if the graph changed before the run.
        let uses_lock_step = self.options.ends_with_lock_step || step_state == StepState::Running;
        // A request must not affect earlier messages, not even those of a publisher that no scan has found yet.
        if requests.is_new || is_urgent || (uses_lock_step && self.discovery.is_due) {
            self.discovery.force_scan();
        }
        // Outside its turn, the recorder could take a message before the `/clock` message that precedes it.
        Round { requests, may_take: is_urgent || step_state != StepState::Held, is_urgent, must_flush }
    }

    /// Returns whether any message was taken, and the reason if the recording ends.
    fn run_round(&mut self, round: Round, on_event: OnEvent<'_>) -> Result<(bool, Option<End>)> {
        if self.discovery.time_to_scan() == Some(Duration::ZERO) {
            self.scan_graph(on_event)?;
        }
        // Take messages before handling requests, so that a request does not affect messages sent before it.
        let has_taken = if round.may_take { self.intake.round(&mut self.output, on_event)? } else { false };
        // The clock begins a new episode each time that it is set back.
        let was_reset = self.intake.clock.episode() != self.clock_resets;
        if round.is_urgent || round.requests.snapshot || was_reset || self.last_loss_count.elapsed() >= LOSS_PERIOD {
            self.count_losses(on_event)?;
        }
        self.apply_requests(round.requests, on_event)?;
        Ok((has_taken, self.write_what_is_due(round, on_event)?))
    }

    fn scan_graph(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        self.discovery.scan(&self.node, |found| self.intake.join(found, &mut self.output, on_event))?;
        // Drop the topics that have lost their publishers, and have nothing left in the bag. That is safe only now: a
        // publisher that the scan missed has no message in the bag yet, and the next scan subscribes to it again.
        let unused: Vec<_> =
            self.discovery.gone().filter(|key| self.intake.is_unused(key, &self.output)).cloned().collect();
        for key in &unused {
            self.intake.remove(key, &mut self.output);
        }
        self.discovery.forget(&unused);
        let have_offers_changed = std::mem::take(&mut self.discovery.offers.have_changed);
        if have_offers_changed || self.uncounted_losses() != self.uncounted {
            self.store_custom_data()?;
        }
        if let Some(black_box) = &mut self.black_box {
            black_box.watch_graph(&self.context)?;
            if self.options.is_passive {
                self.unseen.update(&graph::entries(&self.context)?);
            }
        }
        Ok(())
    }

    fn apply_requests(&mut self, requests: Requests, on_event: OnEvent<'_>) -> Result<()> {
        if requests.paused && !self.intake.is_paused {
            self.intake.is_paused = true;
            on_event(Event::Paused);
        } else if !requests.paused && self.intake.is_paused {
            self.intake.resume(&mut self.output, on_event)?;
            on_event(Event::Resumed);
        }
        if self.black_box.is_some() {
            self.save_black_box_if_due(requests, on_event)?;
        } else if requests.snapshot && self.output.snapshots.is_some() {
            self.intake.warn_without_clock(on_event);
            self.output.prepare_snapshot()?;
            // The entry for an overlap is stored before the new file exists, and removed after the old file is gone.
            self.store_custom_data()?;
            self.intake.write_snapshot(&mut self.output, on_event)?;
            self.store_custom_data()?;
        } else if requests.snapshot {
            on_event(Event::Warning("this recorder keeps no snapshot; start it with --snapshot SECONDS".into()));
        }
        Ok(())
    }

    fn save_black_box_if_due(&mut self, requests: Requests, on_event: OnEvent<'_>) -> Result<()> {
        let Some(black_box) = &mut self.black_box else { return Ok(()) };
        let is_due = black_box.check(&self.context, &mut self.output.bag, requests, on_event)?;
        if !is_due && !requests.snapshot {
            return Ok(());
        }
        if self.intake.is_paused {
            on_event(Event::Warning("the black box is paused, so it lacks the newest messages".into()));
        }
        self.intake.warn_without_clock(on_event);
        self.output.forget_missing_files(on_event)?;
        // Split only if needed: files without new messages never expire, and would pile up in a restart loop.
        if self.output.has_new_messages() || self.output.bag.closed.files.is_empty() {
            self.intake.split(&mut self.output, on_event)?;
        }
        if let Some(note) = describe_silent_topics(&self.options, &self.output) {
            on_event(Event::Warning(note));
        }
        // Beginning a file may have removed others.
        self.count_losses(on_event)?;
        self.has_saved_losses |= self.has_losses();
        let Some(black_box) = &mut self.black_box else { return Ok(()) };
        if is_due {
            black_box.save_for_dead_nodes(&mut self.output.bag, on_event);
        }
        if requests.snapshot {
            self.control.set_save_failure(black_box.save_on_request(&self.output.bag, on_event).err());
        }
        Ok(())
    }

    /// Flushes, splits the file or ends the recording, whichever is due.
    fn write_what_is_due(&mut self, round: Round, on_event: OnEvent<'_>) -> Result<Option<End>> {
        if round.requests.stop {
            self.output.flush()?;
            return Ok(Some(End::Stopped));
        }
        if round.must_flush || self.output.is_due() {
            // This round may have taken a message that arrived during the round, while an earlier message of another
            // topic is still pending. The later message then waits, so that chunks do not overlap in time.
            let is_sorted_by_wall_time = !round.must_flush && !self.options.uses_sim_time;
            let has_more = is_sorted_by_wall_time && self.intake.subscriptions().any(|it| it.has_data());
            let postponed = if has_more { self.intake.taken_until + 1..wall_time() } else { 0..0 };
            self.output.flush_all_but(&postponed)?;
            let free = free_space(&self.output.bag.folder)?;
            if free < self.options.min_free {
                return Ok(Some(End::DiskFull(free)));
            }
        }
        let is_full = self.output.is_full(self.intake.clock.for_durations());
        if (is_full || round.requests.split) && self.output.snapshots.is_none() {
            self.count_losses(on_event)?;
            self.intake.split(&mut self.output, on_event)?;
        }
        Ok(None)
    }

    /// Does the periodic housekeeping, and reports the progress.
    fn check_and_report(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        if self.last_report.elapsed() < PROGRESS_PERIOD {
            return Ok(());
        }
        self.last_report = Instant::now();
        self.check_domain()?;
        // Unused topics are dropped only after a scan, so request one.
        if self.discovery.gone().any(|key| self.intake.is_unused(key, &self.output)) {
            self.discovery.is_due = true;
        }
        self.output.has_ended_topic = self.discovery.ended().any(|key| self.intake.ends_with_file(key, &self.output));
        if let Some(black_box) = &mut self.black_box {
            black_box.warn_of_hangs(&self.context, on_event);
            self.output.forget_missing_files(on_event)?;
            self.output.bag.update_description()?;
        }
        let warning = self.unseen.warning(&self.context, self.intake.recorded_topics(&self.output));
        if let Some(text) = warning {
            on_event(Event::Warning(text));
        }
        on_event(Event::Progress(Progress {
            elapsed: self.start.elapsed(),
            topics: self.intake.topic_count(),
            messages: self.output.messages(),
            bytes: self.output.bag.totals().2,
            dropped: self.losses.dropped.values().sum(),
            paused: self.intake.is_paused,
        }));
        Ok(())
    }

    /// Counts the losses and the resets of the clock, and stores them at once, in case the recorder is killed.
    fn count_losses(&mut self, on_event: OnEvent<'_>) -> Result<()> {
        self.last_loss_count = Instant::now();
        let losses = self.intake.losses(&self.output);
        let resets = self.intake.clock.episode();
        self.discovery.expire_misses(&self.output.files());
        if losses == self.losses && resets == self.clock_resets && self.uncounted_losses() == self.uncounted {
            return Ok(());
        }
        for topic in losses.dropped.keys().filter(|topic| !self.losses.dropped.contains_key(*topic)) {
            on_event(Event::Dropping { topic: topic.clone() });
        }
        self.clock_resets = resets;
        self.control.set_losses(losses.clone());
        self.losses = losses;
        self.store_custom_data()
    }

    /// Marks the bag as incomplete if the domain's files were removed. Recording continues for the connected nodes.
    fn check_domain(&mut self) -> Result<()> {
        if self.is_cut_off || !self.context.is_cut_off() {
            return Ok(());
        }
        self.is_cut_off = true;
        self.store_custom_data()
    }

    fn store_custom_data(&mut self) -> Result<()> {
        let mut entries = self.options.custom_data.clone();
        entries.extend(self.losses.custom_data());
        entries.extend(self.discovery.offers.custom_data.clone());
        entries.extend((self.clock_resets > 0).then(|| (CLOCK_RESETS.into(), self.clock_resets.to_string())));
        self.uncounted = self.uncounted_losses();
        if !self.uncounted.is_empty() {
            entries.insert(INCOMPLETE.into(), self.uncounted.join("; "));
        }
        if self.output.has_overlap() {
            entries.insert(SNAPSHOTS_OVERLAP.into(), "true".into());
        }
        self.output.bag.set_custom_data(entries.into_iter().collect())
    }

    /// Waits for the next round: briefly if messages are arriving, and otherwise until a message or request arrives.
    fn wait_for_next_round(&mut self, are_messages_arriving: bool) -> Result<()> {
        let mut items = vec![Waitable::Guard(self.node.graph_guard())];
        let mut time = Duration::ZERO;
        if are_messages_arriving {
            self.control.pause_for(ROUND_PERIOD);
        } else {
            let to_flush = (!self.output.chunk.is_empty()).then(|| self.output.time_to_flush());
            let to_save = self.black_box.as_ref().and_then(BlackBox::time_to_save);
            let times = [self.discovery.time_to_scan(), to_flush, to_save].into_iter().flatten();
            time = times.fold(PROGRESS_PERIOD.saturating_sub(self.last_report.elapsed()), Duration::min);
            items.push(Waitable::Guard(self.control.guard()));
            let subscriptions = self.intake.clock.subscription.iter().chain(self.intake.subscriptions());
            items.extend(subscriptions.map(|subscription| Waitable::Subscription(subscription)));
        }
        let mut ready = vec![false; items.len()];
        wait(&self.context, &items, &mut ready, Some(time))?;
        self.discovery.is_due |= ready[0];
        Ok(())
    }
}

/// What one round of the loop has to do.
#[derive(Clone, Copy)]
struct Round {
    requests: Requests,
    may_take: bool,
    /// The recording ends, or a thread waits for an answer.
    is_urgent: bool,
    must_flush: bool,
}
