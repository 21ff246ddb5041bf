//! Polls the timelines of a domain: shared logs in which each thread records its waits, takes and sends. A thread has a
//! lane there, which holds only its newest events. A run is a series of events without a gap.
//!
//! If a thread fills its lane between two polls, the commands see only a part of its work. A context has a fixed number
//! of lanes, and its further threads record nothing.

use super::snapshot::Snapshot;
use crate::diagnosis::timing::{Starvation, ThreadLog, ThreadState};
use crate::machine::process::{CpuTimes, Process};
use shoal_registry::ContextLife;
use shoal_shm::segment::DomainDir;
use shoal_shm::timeline::{Event, Stall, Step, TimelineReader};
use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

/// The number of a thread's events that are carried over to the next measurement, as context.
const KEPT_EVENTS: usize = 256;
/// Beyond this many events of one thread, the older half is dropped.
const MAX_EVENTS: usize = 1 << 15;

#[derive(Default)]
pub struct Threads {
    contexts: HashMap<u64, ContextThreads>,
}

#[derive(Default)]
struct ContextThreads {
    timeline: TimelineReader,
    /// By lane number.
    threads: BTreeMap<usize, Events>,
}

#[derive(Default)]
struct Events {
    thread: u32,
    runs: Vec<Vec<Event>>,
    count: usize,
    stall: Option<Stall>,
    /// The thread's CPU times at the previous measurement.
    cpu: Option<(Instant, CpuTimes)>,
}

impl Threads {
    /// Starts reading the timelines of new contexts, and drops those of dead ones.
    pub fn open(&mut self, dir: &DomainDir, snapshot: &Snapshot) {
        let mut known = std::mem::take(&mut self.contexts);
        for context in snapshot.contexts.iter().filter(|context| context.view.life == ContextLife::Alive) {
            let mut threads = known.remove(&context.view.id).unwrap_or_default();
            threads.timeline.open(dir, context.view.id);
            self.contexts.insert(context.view.id, threads);
        }
    }

    pub fn poll(&mut self) {
        for context in self.contexts.values_mut() {
            for new in context.timeline.read() {
                let events = context.threads.entry(new.lane).or_default();
                events.thread = new.thread;
                events.stall = new.stall;
                events.count += new.events.len();
                // `Inherit` means that a new thread has taken over the lane, so it starts a new run.
                for (number, part) in new.events.chunk_by(|_, next| next.step != Step::Inherit).enumerate() {
                    let continues = number == 0 && !new.follows_gap && part[0].step != Step::Inherit;
                    match events.runs.last_mut() {
                        Some(run) if continues => run.extend(part),
                        _ => events.runs.push(part.to_vec()),
                    }
                }
                if events.count > MAX_EVENTS {
                    events.keep_newest(MAX_EVENTS / 2);
                }
            }
        }
    }

    /// Ends a measurement, and returns the events of each context.
    pub fn finish(&mut self, processes: &HashMap<u64, Process>) -> HashMap<u64, Vec<ThreadLog>> {
        self.poll();
        let logs_of = |(id, context): (&u64, &mut ContextThreads)| {
            let log = |events: &mut Events| {
                let state = match processes.get(id) {
                    Some(process) => process.thread(events.thread).map_or(ThreadState::Ended, ThreadState::Runs),
                    None => ThreadState::Unknown,
                };
                let starvation = match (processes.get(id), state) {
                    (Some(process), ThreadState::Runs(thread)) => events.starvation(process, thread),
                    _ => None,
                };
                let log = ThreadLog { state, runs: events.runs.clone(), stall: events.stall, starvation };
                events.keep_newest(KEPT_EVENTS);
                log
            };
            (*id, context.threads.values_mut().map(log).collect())
        };
        self.contexts.iter_mut().map(logs_of).collect()
    }
}

impl Events {
    /// The CPU times since the previous call, if the thread was starved. Either it never ran although it was runnable,
    /// or it waited for a CPU longer than it ran, and for at least a quarter of the time.
    fn starvation(&mut self, process: &Process, thread: u32) -> Option<Starvation> {
        let now = process.cpu_times(thread)?;
        let (then, before) = self.cpu.replace((Instant::now(), now))?;
        let ran = now.ran.checked_sub(before.ran)?;
        let elapsed = then.elapsed().as_nanos() as u64;
        let waited = now.waited.checked_sub(before.waited)?;
        let is_starved = waited > ran && waited >= elapsed / 4;
        // The kernel adds a wait to its statistics only when the wait ends, so one in progress is missing.
        let runnable = if now.is_runnable { elapsed } else { ran + waited };
        let never_ran = ran == 0 && before.is_runnable && now.is_runnable;
        (is_starved || never_ran).then_some(Starvation { ran, runnable })
    }

    fn keep_newest(&mut self, count: usize) {
        let mut surplus = self.count.saturating_sub(count);
        self.count -= surplus;
        for run in &mut self.runs {
            surplus -= run.drain(..surplus.min(run.len())).count();
        }
        self.runs.retain(|run| !run.is_empty());
    }
}
