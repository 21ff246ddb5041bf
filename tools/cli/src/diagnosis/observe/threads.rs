//! Collects the events of the threads of a domain. A thread keeps only its newest events, so they are read often.

use super::snapshot::Snapshot;
use crate::diagnosis::timing::{Starvation, ThreadLog, ThreadState};
use crate::machine::process::{CpuTimes, Process};
use shoal_registry::ContextLife;
use shoal_shm::segment::DomainDir;
use shoal_shm::timeline::{Event, Stall, Step, TimelineReader};
use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

/// This many events of a thread outlast a measurement, so that the next one knows how the thread works.
const KEPT_EVENTS: usize = 256;
/// A thread with more events in one measurement is only sampled.
const MAX_EVENTS: usize = 1 << 15;

#[derive(Default)]
pub struct Threads {
    contexts: HashMap<u64, ContextThreads>,
}

#[derive(Default)]
struct ContextThreads {
    timeline: TimelineReader,
    /// By the numbers of their lanes.
    threads: BTreeMap<usize, Events>,
}

#[derive(Default)]
struct Events {
    thread: u32,
    runs: Vec<Vec<Event>>,
    count: usize,
    stall: Option<Stall>,
    /// At the previous measurement.
    cpu: Option<(Instant, CpuTimes)>,
}

impl Threads {
    /// Follows the contexts and threads that run now.
    pub fn open(&mut self, dir: &DomainDir, snapshot: &Snapshot) {
        let mut known = std::mem::take(&mut self.contexts);
        for context in snapshot.contexts.iter().filter(|context| context.view.life == ContextLife::Alive) {
            let mut threads = known.remove(&context.view.id).unwrap_or_default();
            threads.timeline.open(dir, context.view.id);
            self.contexts.insert(context.view.id, threads);
        }
    }

    /// Reads the new events.
    pub fn poll(&mut self) {
        for context in self.contexts.values_mut() {
            for new in context.timeline.read() {
                let events = context.threads.entry(new.lane).or_default();
                events.thread = new.thread;
                events.stall = new.stall;
                events.count += new.events.len();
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
    /// The times since the previous call, if the thread has waited for a CPU for longer than it has run, and for a quarter
    /// of the time.
    fn starvation(&mut self, process: &Process, thread: u32) -> Option<Starvation> {
        let now = process.cpu_times(thread)?;
        let (then, before) = self.cpu.replace((Instant::now(), now))?;
        let ran = now.ran.checked_sub(before.ran)?;
        let elapsed = then.elapsed().as_nanos() as u64;
        let waited = now.waited.checked_sub(before.waited)?;
        let is_starved = waited > ran && waited >= elapsed / 4;
        // The kernel counts a wait only at its end.
        let runnable = if now.is_runnable { elapsed } else { ran + waited };
        (is_starved || ran == 0 && before.is_runnable && now.is_runnable).then_some(Starvation { ran, runnable })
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
