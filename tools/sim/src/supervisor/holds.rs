//! Decides where threads are *held*, that is, switched out or delayed: by the options, by the seed, or by the replay of
//! a seed. A thread can be held before an operation, such as a publish, or at a preemption point, such as a lock.
//!
//! A *hit* is one pass through a preemption point. The preloaded library gives each hit a random *ticket*, and reports
//! only the hits that are *watched* (for an option, the replay or `stacks`), or *drawn* (the ticket is below `chance`).

use super::world::World;
use crate::error::Error;
use crate::options::{Delay, Options};
use crate::plan::{Plan, Purpose};
use crate::point::{Event, Hold, Point};
use crate::protocol::preemption::{self, EVERY_HIT};
use crate::protocol::{Operation, directive};
use crate::scheduler::{Candidates, ThreadId};
use crate::strategy::{Limits, Strategy};
use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

pub struct Holds<'a> {
    options: &'a Options,
    plan: &'a Plan,
    strategy: Option<Strategy>,
    /// The longest time for which the seed has held a thread.
    pub longest: u64,
    /// The total time during which at least one thread was delayed. `held_until` is the end of the latest delay.
    pub total: u64,
    held_until: u64,
    /// The names of the lines of Python, by their paths and numbers.
    lines: HashMap<(String, u64), String>,
    /// How often each operation has been reached. The keys have no number.
    counts: HashMap<Point, u32>,
    /// The index of each `--delay` or `--switch` that has matched, with the process in which it matched.
    applied: BTreeSet<(usize, u32)>,
}

impl<'a> Holds<'a> {
    pub fn new(options: &'a Options, plan: &'a Plan, preemption: &preemption::PreemptionPoints) -> Self {
        let limits = Limits { stall: options.max_stall, start_delay: options.max_start_delay };
        let strategy = Strategy::draw(plan.seed, limits);
        let mut is_active = strategy.is_some() || !plan.replay.is_empty() || plan.purpose == Purpose::Explain;
        let patterns = options.delays().chain(&plan.delays).map(|delay| &delay.pattern);
        for point in patterns.chain(plan.replay.keys()) {
            if let Some(location) = point.location() {
                preemption.watch(location, point.number.unwrap_or(EVERY_HIT));
                is_active = true;
            }
        }
        preemption.is_active.store(is_active, Relaxed);
        if let Some(strategy) = &strategy {
            preemption.is_drawn_by_location.store(strategy.is_drawn_by_location, Relaxed);
            preemption.early_hits.store(strategy.early_hits, Relaxed);
        }
        let (lines, counts, applied) = Default::default();
        Self { options, plan, strategy, longest: 0, total: 0, held_until: 0, lines, counts, applied }
    }

    /// Sets in the shared page which hits the thread has to report. Call this before the thread runs.
    pub fn prepare(&self, world: &World, id: ThreadId) {
        let preemption = &world.page.preemption;
        if !preemption.is_active.load(Relaxed) {
            return;
        }
        let pid = world.members.threads[&id].pid;
        preemption.who.store(preemption::hash_of(world.members.name_of(pid).as_bytes()), Relaxed);
        let Some(strategy) = &self.strategy else { return };
        preemption.key.store(strategy.key_of(world.members.processes[&pid].number), Relaxed);
        preemption.chance.store(strategy.chance(id, &world.scheduler.candidates(world.now(), false)), Relaxed);
        preemption.chance_after_io.store(strategy.chance(id, &world.scheduler.candidates(world.now(), true)), Relaxed);
    }

    /// Numbers an operation that a thread has reached, and returns whether the thread is held before it.
    pub fn on_operation(&mut self, world: &mut World, id: ThreadId, event: &mut Event) -> bool {
        let count = self.counts.entry(event.point.clone()).or_default();
        *count += 1;
        event.point.number = Some(*count);
        let is_program_start = event.point.operation == Operation::Start && !event.point.is_node();
        let drawn = match &mut self.strategy {
            None => None,
            // The seed never delays the start of the command itself. Other programs share a limit with their ancestors.
            Some(_) if is_program_start && world.members.thread(id).pid == world.command => None,
            Some(strategy) if is_program_start => {
                let used = &mut world.members.process_of(id).inherited.start_delay;
                let length = strategy.start_delay(*used);
                *used += length;
                (length > 0).then_some(Hold::Stall(length))
            }
            Some(strategy) => strategy.hold_at_operation(id, &candidates(world), world.now()),
        };
        self.decide(world, id, event, drawn)
    }

    /// Called when a thread reports a hit of a preemption point. Returns an event if the thread is held.
    pub fn on_hit(&mut self, world: &mut World, id: ThreadId, arguments: [u64; 4]) -> Option<Event> {
        let [location_and_hit, ticket, file, line] = arguments;
        let (location, hit, ticket) = ((location_and_hit >> 32) as u32, location_and_hit as u32, ticket as u32);
        let is_drawn = world.page.preemption.is_drawn(ticket, world.page.has_io.load(Relaxed));
        let drawn = match &mut self.strategy {
            Some(strategy) if is_drawn => strategy.hold(id, &candidates(world), ticket, world.now()),
            _ => None,
        };
        // For a line of Python, `file` is the address of its path in the thread's memory. For compiled code it is 0.
        let what = match file {
            0 => format!("{location:#x}"),
            _ => {
                let entry = self.lines.entry((world.members.memory(id).string(file)?, line));
                entry.or_insert_with_key(|(path, line)| name_of_line(path, *line as usize)).clone()
            }
        };
        let who = world.members.name_of(world.members.threads[&id].pid).to_owned();
        let point = Point { who, operation: Operation::At, what, number: Some(hit) };
        let mut event = Event::new(point, world.members.process_of(id).number.0, id.0);
        if !self.decide(world, id, &mut event, drawn) {
            return None;
        }
        world.run_log.record_reached(&event);
        Some(event)
    }

    /// Combines the seed's `drawn` hold with the replay and the options, and sets the event's hold, delay and time.
    /// Returns whether the thread is held.
    fn decide(&mut self, world: &mut World, id: ThreadId, event: &mut Event, drawn: Option<Hold>) -> bool {
        let point = &event.point;
        self.longest = self.longest.max(drawn.map_or(0, Hold::length));
        let replay = &self.plan.replay;
        let replayed = replay.get(point).or_else(|| replay.get(&point.each())).copied();
        let is_replayed_thread = self.plan.replayed_thread.is_none_or(|thread| thread == id.0);
        event.hold = drawn.or(if is_replayed_thread { replayed } else { None });
        let mut total = event.hold;
        for (index, Delay { pattern, hold }) in self.options.delays().chain(&self.plan.delays).enumerate() {
            let is_named = pattern.includes(point) || names_same_process(world, id, pattern, point);
            // A program and its node often have the same name. Delay only the first of their two starts.
            if is_named && (self.applied.insert((index, event.process)) || point.operation != Operation::Start) {
                total = Some(total.map_or(*hold, |total| total.and(*hold)));
            }
        }
        event.delay = total.map_or(0, Hold::length);
        event.time = world.now() + event.delay;
        // Add only the part of this delay that overlaps no earlier one.
        self.total += event.time.saturating_sub(self.held_until.max(world.now()));
        self.held_until = self.held_until.max(event.time);
        if total.is_none_or(|hold| hold == Hold::Stall(0)) {
            return false;
        }
        let kind = match drawn {
            None => "delay",
            Some(_) if point.operation == Operation::Start => "late start",
            Some(_) => "stall",
        };
        world.run_log.record_hold(&world.members, id, event, kind);
        true
    }

    /// An error for each `--delay` and `--switch` that has matched nothing.
    pub fn missed(&self) -> Vec<Error> {
        let is_applied = |index| self.applied.iter().any(|(applied, _)| *applied == index);
        let missed = self.options.delays().enumerate().filter(|(index, _)| !is_applied(*index));
        let mistake = |Delay { pattern, hold }: &Delay| {
            let option = if *hold == Hold::Switch { "--switch" } else { "--delay" };
            Error::Target { option: format!("{option} {pattern}"), problem: self.why_missed(pattern) }
        };
        missed.map(|(_, delay)| mistake(delay)).collect()
    }

    fn why_missed(&self, pattern: &Point) -> String {
        if pattern.operation == Operation::At {
            return format!(
                "no thread of {} has passed that place so often. If a line of Python has moved, correct its number. If it \
                 or the line above has changed, remove the checksum after the @. A line is a place if it calls a function, \
                 once its program has started a thread. The places of compiled code change with each build",
                pattern.who
            );
        }
        let similar = self.counts.iter().filter(|(point, _)| point.operation == pattern.operation);
        let similar: BTreeSet<String> = similar.map(|(point, count)| format!("{point} ({count} times)")).collect();
        let similar = Vec::from_iter(similar).join(", ").replace(" (1 times)", "");
        format!("that has not occurred. The run has had: [{similar}]")
    }
}

/// Names a line of Python as `FILE:LINE@CHECKSUM`. The checksum covers the line and the one above it, so that an option
/// does not match another line after the code has moved. Code without a file has no checksum.
fn name_of_line(path: &str, line: usize) -> String {
    let name = format!("{}:{line}", path.rsplit('/').next().unwrap_or(path));
    let Some(Ok(text)) = Path::new(path).is_file().then(|| std::fs::read(path)) else { return name };
    let lines = text.split(|byte| *byte == b'\n').take(line).skip(line.saturating_sub(2));
    let code = Vec::from_iter(lines.map(<[u8]>::trim_ascii)).join(&b'\n');
    format!("{name}@{:04x}", preemption::mix(0, preemption::hash_of(&code)) as u16)
}

/// A preemption point belongs to no single node, so a pattern may name each node of the process, or its program.
fn names_same_process(world: &World, id: ThreadId, pattern: &Point, point: &Point) -> bool {
    if pattern.operation != Operation::At {
        return false;
    }
    let process = &world.members.processes[&world.members.threads[&id].pid];
    let mut names = process.info.nodes.iter().chain([&process.program]);
    names.any(|name| pattern.includes(&Point { who: name.clone(), ..point.clone() }))
}

fn candidates(world: &World) -> Candidates {
    world.scheduler.candidates(world.now(), world.page.has_io.load(Relaxed))
}

/// The answer that tells a thread to send `request::HOLD` before this event.
pub fn directive_for(event: &Event) -> u64 {
    directive::HOLD | if event.delay > 0 { event.time } else { 0 }
}
