//! Checks the records of all processes: what was sent determines what each reader must have received.
//!
//! Memory is shared, so a sample needs no time to arrive. If the call that sent it returned before a reader began its
//! last take, the reader must have received it, once and in order. This holds even if the publisher was killed right
//! afterwards, or the reader's container was paused meanwhile. The same rule applies to topics, latched topics,
//! requests and responses. If the calls of two processes overlapped, or a process was killed between a call and its
//! record, both results are correct.
//!
//! Only a sample that was sent while the test made memory short may be missing. Each reader has to count exactly the
//! samples that it has missed. The exception is a container that was paused while more processes ended than their budget
//! allows, and has logged that. Its readers may miss samples of ended processes. Their count may also include samples
//! that they were free to miss. A count that includes taken samples is a fault.

pub mod crossing;
pub mod droppable;
mod pair;
#[cfg(test)]
mod tests;

use crate::containers::{Container, DOMAIN};
use crate::note::{Event, Record, Span, without_cut_record};
use crossing::LastSamples;
use droppable::{BEYOND_BUDGET, Droppable};
use pair::{ReceiverLog, SenderLog};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// When and how the processes of a container ended.
#[derive(Copy, Clone, Debug)]
pub struct ContainerEnd {
    pub container: &'static str,
    /// The time of the command that ended them.
    pub during: Span,
    pub killed: bool,
}

/// The records of one process.
#[derive(Default)]
struct ProcessLog {
    container: &'static str,
    domain: usize,
    node: usize,
    born: u64,
    leaving: Option<u64>,
    left: Option<u64>,
    /// When the process's container was killed; `None` if it was not killed.
    killed: Option<u64>,
    gone: Option<u64>,
    joined: HashMap<String, (Span, usize)>,
    sent: HashMap<String, Vec<Span>>,
    got: HashMap<String, HashMap<u64, Vec<u64>>>,
    /// How many samples the reader of each topic has counted as lost.
    lost: HashMap<String, u64>,
}

/// The result of checking all records.
#[derive(Default)]
pub struct Verdict {
    pub faults: Vec<String>,
    /// How many processes there were.
    pub lives: usize,
    /// How many processes were killed.
    pub killed: usize,
    /// How many messages of each kind were sent and received.
    pub kinds: BTreeMap<&'static str, (usize, usize)>,
    pub refused: usize,
    /// How many samples the readers have missed and counted.
    pub dropped: u64,
    /// The last sample that each process of the main domain has sent.
    pub sent: LastSamples,
    /// The containers that have logged [`BEYOND_BUDGET`].
    beyond_budget: BTreeSet<&'static str>,
}

/// Checks the records of all containers. `endings` lists how each container ended, and `scarce` is when `/dev/shm` may
/// have been full.
pub fn judge(
    written: &[(&'static Container, String)],
    endings: &[ContainerEnd],
    scarce: Span,
    droppable: &Droppable,
) -> Verdict {
    let mut verdict = Verdict::default();
    let mut lives = HashMap::new();
    let mut views = Vec::new();
    for (container, text) in written {
        for line in text.lines() {
            let line = if container.killable { without_cut_record(line) } else { line };
            match serde_json::from_str(line) {
                Ok(Record { what: Event::Graph { at, nodes, .. }, .. }) => views.push((at, nodes)),
                Ok(note) => verdict.enter(&mut lives, container, note, scarce),
                Err(_) if WARNINGS.iter().any(|warning| line.contains(warning)) => {}
                Err(_) if line.contains(BEYOND_BUDGET) => _ = verdict.beyond_budget.insert(container.name),
                Err(e) => verdict.fault(format!("{} wrote {line:?}: {e}", container.name)),
            }
        }
    }
    for (id, life) in &mut lives {
        verdict.end(*id, life, endings, &views);
    }
    verdict.compare(&lives, droppable);
    verdict
}

/// What endpoints log when memory is short. A warning excuses nothing: the records and the counters decide.
const WARNINGS: [&str; 3] = ["drops its oldest requests", "drops its oldest responses", "shared memory was short"];

impl Verdict {
    pub fn fault(&mut self, what: String) {
        self.faults.push(what);
    }

    fn enter(&mut self, lives: &mut HashMap<u64, ProcessLog>, container: &Container, note: Record, scarce: Span) {
        if let Event::Remains { path } = &note.what {
            return self.fault(format!("left behind: {path}"));
        }
        let life = lives.entry(note.life).or_default();
        match note.what {
            Event::Born { domain, node, at } => {
                life.container = container.name;
                life.domain = domain;
                life.node = node;
                life.born = at;
            }
            Event::Joined { topic, history, during } => {
                life.joined.insert(topic, (during, history));
            }
            Event::Sent { topic, during, .. } => life.sent.entry(topic).or_default().push(during),
            Event::Got { topic, from, number } => {
                life.got.entry(topic).or_default().entry(from).or_default().push(number);
            }
            Event::Lost { topic, total } => {
                life.lost.insert(topic, total);
            }
            Event::Leaving { at } => life.leaving = Some(at),
            Event::Left { at } => life.left = Some(at),
            Event::Refused { topic, at, why } => {
                self.refused += 1;
                if !(scarce.begin..scarce.end).contains(&at) {
                    self.fault(format!("{}: {topic} was refused: {why}", container.name));
                }
            }
            Event::Torn { topic, text } => self.fault(format!("{} got on {topic}: {text:?}", container.name)),
            Event::Graph { .. } | Event::Remains { .. } => {}
        }
    }

    /// Finds out when and how a process ended.
    fn end(&mut self, id: u64, life: &mut ProcessLog, endings: &[ContainerEnd], views: &[(u64, Vec<String>)]) {
        self.lives += 1;
        let ending = endings.iter().find(|ending| ending.container == life.container && ending.during.end > life.born);
        let Some(ending) = ending else { return self.fault(format!("{} has not ended", life.container)) };
        let name = format!("{id:016x}");
        let is_gone = |nodes: &[String]| !nodes.iter().any(|node| node.ends_with(&name));
        life.gone = views.iter().find(|(at, nodes)| *at > ending.during.end && is_gone(nodes)).map(|(at, _)| *at);
        if life.left.is_some() {
            return;
        }
        life.killed = Some(ending.during.begin);
        self.killed += 1;
        if !ending.killed {
            self.fault(format!("{} ended by itself", life.name()));
        }
    }

    /// Compares what each reader received with what the writers of its topic sent.
    fn compare(&mut self, lives: &HashMap<u64, ProcessLog>, droppable: &Droppable) {
        let mut writers: HashMap<(usize, &str), Vec<u64>> = HashMap::new();
        for (id, life) in lives {
            for (topic, sent) in &life.sent {
                writers.entry((life.domain, topic)).or_default().push(*id);
                self.kinds.entry(kind(topic)).or_default().0 += sent.len();
                if life.domain == DOMAIN {
                    self.sent.certain.insert((topic.clone(), *id), life.on(topic).before(u64::MAX));
                    self.sent.possible.insert((topic.clone(), *id), life.on(topic).perhaps_before(u64::MAX));
                }
            }
        }
        for life in lives.values() {
            for topic in life.joined.keys() {
                let known = writers.get(&(life.domain, topic.as_str())).map_or(&[][..], Vec::as_slice);
                self.compare_reader(lives, life, topic, known, droppable);
            }
        }
        let unread = KINDS.iter().filter(|(_, kind)| self.kinds.get(kind).is_none_or(|(_, got)| *got == 0));
        self.faults.extend(unread.map(|(_, kind)| format!("nobody received any {kind}")));
    }

    /// Checks one reader against all writers of its topic.
    fn compare_reader(
        &mut self,
        lives: &HashMap<u64, ProcessLog>,
        life: &ProcessLog,
        topic: &str,
        writers: &[u64],
        droppable: &Droppable,
    ) {
        let (joined, history) = life.joined[topic];
        // A kill of the container also ends a node's input, so the node may die in its last take.
        let leaving = life.leaving.filter(|_| life.left.is_some());
        let reader = ReceiverLog { joined, history, leaving, left: life.left };
        let nothing = HashMap::new();
        let got = life.got.get(topic).unwrap_or(&nothing);
        let is_beyond_budget = self.beyond_budget.contains(life.container);
        let earlier_faults = self.faults.len();
        let mut dropped = 0;
        // How many samples of the writers that may have been dropped the records neither require nor rule out.
        let mut undecided = 0;
        for id in writers.iter().chain(got.keys()).collect::<BTreeSet<_>>() {
            let arrivals = got.get(id).map_or(&[][..], Vec::as_slice);
            let writer = lives.get(id).filter(|writer| writer.domain == life.domain);
            let outcome = match writer {
                Some(writer) => {
                    let flow = (topic.to_owned(), *id);
                    let sender = writer.on(topic);
                    let has_ended_first = sender.ended.is_some_and(|ended| leaving.is_none_or(|last| ended < last));
                    let may_drop = |number| droppable.has(&flow, number) || (is_beyond_budget && has_ended_first);
                    let outcome = reader.judge(&sender, arrivals, may_drop);
                    if let (Ok(missed), true) = (&outcome, is_beyond_budget && has_ended_first) {
                        undecided += sender.perhaps_before(u64::MAX) - arrivals.len() as u64 - missed;
                    }
                    outcome
                }
                None => Err(format!("{arrivals:?} arrived from a process that is not in the domain")),
            };
            match outcome {
                Ok(count) => {
                    dropped += count;
                    self.kinds.entry(kind(topic)).or_default().1 += arrivals.len();
                }
                Err(what) => {
                    let from = writer.map_or(format!("{id:016x}"), ProcessLog::name);
                    self.fault(format!("{} on {topic}, of {from}: {what}", life.name()));
                }
            }
        }
        let lost = life.lost.get(topic).copied().unwrap_or(0);
        // After a fault, `dropped` lacks the samples of that writer.
        if self.faults.len() == earlier_faults && !(dropped..=dropped + undecided).contains(&lost) {
            self.fault(format!("{} on {topic} has missed {dropped}, but counted {lost} as lost", life.name()));
        }
        self.dropped += dropped;
    }
}

impl ProcessLog {
    fn name(&self) -> String {
        format!("node {} of {}", self.node, self.container)
    }

    fn on(&self, topic: &str) -> SenderLog {
        let sent = self.sent.get(topic).cloned().unwrap_or_default();
        let may_drop_at_exit = kind(topic) == "requests";
        let (killed, ended) = (self.killed.is_some(), self.killed.or(self.left));
        SenderLog { sent, killed, may_drop_at_exit, ended, gone: self.gone }
    }
}

/// The kinds of messages, by the first letters of their topics. Responses have no topic; the records call them
/// "answers".
const KINDS: [(&str, &str); 5] = [
    ("/flow", "samples"),
    ("/latched", "latched"),
    ("/param", "events"),
    ("/load", "requests"),
    ("answers", "answers"),
];

fn kind(topic: &str) -> &'static str {
    KINDS.iter().find(|(start, _)| topic.starts_with(start)).map_or("others", |(_, kind)| kind)
}
