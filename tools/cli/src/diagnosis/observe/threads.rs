//! Collects the events of the threads of a domain. A thread keeps only its newest events, so they are read often.

use super::snapshot::Snapshot;
use crate::diagnosis::timing::{Life, ThreadLog};
use crate::machine::process::Process;
use shoal_registry::ContextLife;
use shoal_shm::segment::DomainDir;
use shoal_shm::timeline::{Event, Follower, Step};
use std::collections::{BTreeMap, HashMap};

/// So many events of a thread outlast a measurement, so that the next one knows how the thread works.
const KEPT_EVENTS: usize = 256;
/// A thread with more events in one measurement is only sampled.
const MAX_EVENTS: usize = 1 << 15;

#[derive(Default)]
pub struct Threads {
    contexts: HashMap<u64, ContextThreads>,
}

#[derive(Default)]
struct ContextThreads {
    follower: Follower,
    /// By the numbers of their lanes.
    threads: BTreeMap<usize, Events>,
}

#[derive(Default)]
struct Events {
    thread: u32,
    runs: Vec<Vec<Event>>,
    count: usize,
}

impl Threads {
    /// Follows the contexts and threads that run now.
    pub fn open(&mut self, dir: &DomainDir, snapshot: &Snapshot) {
        let mut known = std::mem::take(&mut self.contexts);
        for context in snapshot.contexts.iter().filter(|context| context.view.life == ContextLife::Alive) {
            let mut threads = known.remove(&context.view.id).unwrap_or_default();
            threads.follower.open(dir, context.view.id);
            self.contexts.insert(context.view.id, threads);
        }
    }

    /// Reads the new events.
    pub fn poll(&mut self) {
        for context in self.contexts.values_mut() {
            for new in context.follower.read() {
                let events = context.threads.entry(new.lane).or_default();
                events.thread = new.thread;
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
                let life = match processes.get(id) {
                    Some(process) => process.thread(events.thread).map_or(Life::Ended, Life::Runs),
                    None => Life::Unknown,
                };
                let log = ThreadLog { life, runs: events.runs.clone() };
                events.keep_newest(KEPT_EVENTS);
                log
            };
            (*id, context.threads.values_mut().map(log).collect())
        };
        self.contexts.iter_mut().map(logs_of).collect()
    }
}

impl Events {
    fn keep_newest(&mut self, count: usize) {
        let mut surplus = self.count.saturating_sub(count);
        self.count -= surplus;
        for run in &mut self.runs {
            surplus -= run.drain(..surplus.min(run.len())).count();
        }
        self.runs.retain(|run| !run.is_empty());
    }
}
