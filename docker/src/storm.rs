//! Starts all containers, pauses, kills and restarts them at random, fills their `/dev/shm`, and checks the records.

use crate::containers::{self, BRIDGED, CONTAINERS, Container, DOMAIN, Role};
use crate::engine::{Docker, Engine, Namespaces, Verb, apart, own_network};
use crate::judge::droppable::Droppable;
use crate::judge::{ContainerEnd, Verdict, judge};
use crate::note::{Event, Record, Span, now};
use crate::problem::{Problem, Result, at};
use crate::second_host;
use shoal_test_support::{Rng, patience};
use std::collections::HashMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub struct Options {
    /// The Compose project whose containers to use (default: containers made of namespaces)
    #[arg(long)]
    project: Option<String>,
    /// How many seconds to pause and kill containers
    #[arg(long, default_value_t = 20.0)]
    seconds: f64,
    /// How many nodes each of the larger containers has
    #[arg(long, default_value_t = 17)]
    nodes: usize,
    /// The seed of the random numbers
    #[arg(long)]
    seed: u64,
    /// The folder for all records
    #[arg(long)]
    out: PathBuf,
    /// Also run a second host, and two bridges that join it with the others
    #[arg(long)]
    second_host: bool,
}

/// How often to read the records of the witness.
const TICK: Duration = Duration::from_millis(100);
/// How long all nodes exchange messages undisturbed after the last start. Also how long one container is paused while
/// memory is full.
const CALM: Duration = Duration::from_secs(3);

/// How many containers can be paused at a time.
const MAX_PAUSED_CONTAINERS: usize = 4;

/// For this many ns, a publisher keeps the small share that it got while the memory was short.
const RECHECK: u64 = 100_000_000;

struct Storm<'a> {
    engine: Box<dyn Engine>,
    options: &'a Options,
    random: Rng,
    /// The paused containers, with the time until which they are paused.
    paused: Vec<(&'static Container, Instant)>,
    endings: Vec<ContainerEnd>,
    faults: Vec<String>,
    /// When `/dev/shm` may have been full.
    scarce: Span,
    /// How many containers each action was applied to.
    counts: [usize; 5],
}

/// Runs a storm and returns the exit code.
pub fn run(options: &Options) -> Result<i32> {
    // Remove the records of an earlier run, so that they are not checked again.
    let _ = std::fs::remove_dir_all(&options.out);
    at(options.out.display(), std::fs::create_dir_all(&options.out))?;
    match &options.project {
        Some(project) => run_storm(options, Box::new(Docker::of_project(project)?)).map(|()| 0),
        None => apart(|| {
            let engine = Namespaces::new(&options.out, options.nodes);
            let network = if options.second_host { own_network() } else { Ok(()) };
            network.and_then(|()| run_storm(options, Box::new(engine))).map_or_else(|e| e.report(), |()| 0)
        }),
    }
}

/// Runs a storm. Returns an error if there was a fault.
fn run_storm(options: &Options, engine: Box<dyn Engine>) -> Result<()> {
    let begin = Instant::now();
    let mut storm = Storm {
        engine,
        options,
        random: Rng::with_seed(options.seed),
        paused: Vec::new(),
        endings: Vec::new(),
        faults: Vec::new(),
        scarce: Span { begin: 0, end: 0 },
        counts: [0; 5],
    };
    storm.run_phases()?;
    let verdict = storm.verdict()?;
    println!("{} s, seed {}; {}", begin.elapsed().as_secs(), options.seed, storm.counted());
    print(&verdict)
}

impl Storm<'_> {
    fn run_phases(&mut self) -> Result<()> {
        self.act(Verb::Start, &["witness"])?;
        for container in self.bridged().iter() {
            self.act(Verb::Start, &[container.name])?;
        }
        let talkers: Vec<_> = containers::talkers().map(|container| container.name).collect();
        self.act(Verb::Start, &talkers)?;
        self.wait_for_all("at the start")?;
        self.compare_graphs()?;
        self.disturb()?;
        self.wait_for_all("after the last kill")?;
        self.fill_memory()?;
        std::thread::sleep(CALM);
        self.compare_graphs()?;
        self.wait_for_readers()?;
        self.act(Verb::Stop, &talkers)?;
        self.wait_for("when all had left", |nodes| nodes.len() == 1)?;
        self.compare_graphs()?;
        for container in self.bridged().iter().rev() {
            self.act(Verb::Stop, &[container.name])?;
        }
        self.act(Verb::Stop, &["witness"])
    }

    /// The containers with a bridge.
    fn bridged(&self) -> &'static [Container] {
        if self.options.second_host { &BRIDGED } else { &[] }
    }

    /// Waits until the second host, if there is one, sees the same nodes as the witness.
    fn compare_graphs(&mut self) -> Result<()> {
        if self.options.second_host {
            self.faults.extend(second_host::wait_for_graph(&*self.engine, &self.graph()?)?);
        }
        Ok(())
    }

    /// Pauses, kills and restarts at random. A busy machine takes longer, but still acts once for each requested second.
    fn disturb(&mut self) -> Result<()> {
        let end = Instant::now() + Duration::from_secs_f64(self.options.seconds);
        let mut actions = 0;
        while Instant::now() < end || f64::from(actions) < self.options.seconds {
            self.resume(Instant::now())?;
            if self.paused.len() < MAX_PAUSED_CONTAINERS {
                self.disturb_once()?;
                actions += 1;
            }
            std::thread::sleep(Duration::from_millis(self.random.u64(..600)));
        }
        self.resume(Instant::now() + patience())
    }

    /// Pauses, kills or restarts a container that is not paused, or kills all of those that may be killed.
    fn disturb_once(&mut self) -> Result<()> {
        let active = |container: &&Container| !self.paused.iter().any(|(paused, _)| paused == container);
        let active: Vec<_> = containers::talkers().filter(active).collect();
        let container = active[self.random.usize(..active.len())];
        match self.random.usize(..5) {
            _ if !container.killable => self.pause(container),
            0 => self.pause(container),
            1 if self.is_there(container)? => self.restart(&[container.name], Verb::Stop),
            2 => {
                self.act(Verb::Pause, &[container.name])?;
                self.restart(&[container.name], Verb::Kill)
            }
            3 => {
                let killable = active.iter().filter(|container| container.killable).map(|container| container.name);
                self.restart(&killable.collect::<Vec<_>>(), Verb::Kill)
            }
            _ => self.restart(&[container.name], Verb::Kill),
        }
    }

    fn pause(&mut self, container: &'static Container) -> Result<()> {
        self.act(Verb::Pause, &[container.name])?;
        let length = Duration::from_millis(200 + self.random.usize(..2000) as u64);
        self.paused.push((container, Instant::now() + length));
        Ok(())
    }

    /// Resumes the containers whose pause is over.
    fn resume(&mut self, now: Instant) -> Result<()> {
        let (due, paused) = std::mem::take(&mut self.paused).into_iter().partition(|(_, until)| *until <= now);
        self.paused = paused;
        due.iter().try_for_each(|(container, _)| self.act(Verb::Resume, &[container.name]))
    }

    fn restart(&mut self, names: &[&'static str], end: Verb) -> Result<()> {
        self.act(end, names)?;
        self.act(Verb::Start, names)
    }

    /// Starts a container that fills `/dev/shm` while the others work, and then kills it.
    fn fill_memory(&mut self) -> Result<()> {
        self.scarce = Span { begin: now(), end: u64::MAX };
        self.wait_for_readers()?;
        self.act(Verb::Start, &["glutton"])?;
        self.wait_for_full_memory()?;
        // Otherwise a record of the witness from before this phase could pass for one from after it.
        self.wait_for("while the memory was full", |nodes| nodes.iter().any(|node| node.starts_with("glutton_")))?;
        // Messages for the paused nodes would have to be stored, but there is no memory. The publishers may drop them.
        self.act(Verb::Pause, &["steady"])?;
        std::thread::sleep(CALM);
        self.act(Verb::Resume, &["steady"])?;
        self.act(Verb::Kill, &["glutton"])?;
        self.wait_for_all("after the memory was full")?;
        self.wait_for_memory()?;
        self.scarce.end = now() + RECHECK;
        Ok(())
    }

    /// Waits until a publish of the node that fills `/dev/shm` has failed. Each of its messages restarts the time limit.
    fn wait_for_full_memory(&mut self) -> Result<()> {
        let mut sent = 0;
        let mut end = Instant::now() + patience();
        while Instant::now() < end {
            match self.last_note("glutton")? {
                Some(Event::Refused { .. }) => return Ok(()),
                Some(Event::Sent { number, .. }) if number > sent => {
                    sent = number;
                    end = Instant::now() + patience();
                }
                _ => std::thread::sleep(TICK),
            }
        }
        self.faults.push("the node that fills /dev/shm has sent nothing for a minute".into());
        Ok(())
    }

    /// Waits until `/dev/shm` has room. A killed process leaves the graph before its memory is freed.
    fn wait_for_memory(&mut self) -> Result<()> {
        let end = Instant::now() + patience();
        while let Some(Event::Graph { is_memory_short: true, .. }) = self.last_note("witness")? {
            if Instant::now() > end {
                self.faults.push("the memory of a killed process was not free after a minute".into());
                break;
            }
            std::thread::sleep(TICK);
        }
        Ok(())
    }

    /// Waits until all nodes have read what has been sent so far. A later shortage of memory cannot excuse its loss.
    fn wait_for_readers(&mut self) -> Result<()> {
        let since = now();
        let end = Instant::now() + patience();
        for container in containers::talkers() {
            while nodes_that_have_read(&self.engine.written(container.name)?, since) < self.options.nodes {
                if Instant::now() > end {
                    self.faults.push(format!("some nodes of {} have stopped reading", container.name));
                    break;
                }
                std::thread::sleep(TICK);
            }
        }
        if self.options.second_host {
            self.faults.extend(second_host::wait_for_samples(&*self.engine)?);
        }
        Ok(())
    }

    fn act(&mut self, verb: Verb, names: &[&'static str]) -> Result<()> {
        let (during, result) = Span::of(|| self.engine.act(verb, names));
        self.counts[verb as usize] += names.len();
        if matches!(verb, Verb::Kill | Verb::Stop) {
            let ending = |container: &&'static str| ContainerEnd { container, during, killed: verb == Verb::Kill };
            self.endings.extend(names.iter().map(ending));
        }
        result
    }

    fn last_note(&self, name: &str) -> Result<Option<Event>> {
        let line = self.engine.last_line(name)?;
        Ok(serde_json::from_str(&line).ok().map(|note: Record| note.what))
    }

    /// The names of the nodes that the witness sees, without those of the bridges.
    fn graph(&self) -> Result<Vec<String>> {
        match self.last_note("witness")? {
            Some(Event::Graph { nodes, .. }) => {
                Ok(nodes.into_iter().filter(|n| !second_host::is_of_bridge(n)).collect())
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Whether the witness sees all nodes of a container. It does not see other domains.
    fn is_there(&self, container: &Container) -> Result<bool> {
        let graph = self.graph()?;
        Ok(self.nodes_of(container).all(|node| graph.iter().any(|name| name.starts_with(&node))))
    }

    /// The name prefixes of a container's nodes.
    fn nodes_of(&self, container: &Container) -> impl Iterator<Item = String> {
        let nodes = self.options.nodes;
        let place = if let Role::Talkers(place) = container.role { place } else { 0 };
        (place * nodes..(place + 1) * nodes).map(|node| format!("node_{node}_"))
    }

    /// Waits until the graph has each expected node once, and no others.
    fn wait_for_all(&mut self, when: &str) -> Result<()> {
        let ring = containers::talkers().filter(|container| container.domain == DOMAIN);
        let expected: Vec<String> = ring.flat_map(|container| self.nodes_of(container)).collect();
        self.wait_for(when, |nodes| {
            nodes.len() == expected.len() + 1
                && expected.iter().all(|node| nodes.iter().any(|name| name.starts_with(node)))
        })
    }

    fn wait_for(&mut self, when: &str, is_right: impl Fn(&[String]) -> bool) -> Result<()> {
        let end = Instant::now() + patience();
        loop {
            let nodes = self.graph()?;
            if is_right(&nodes) {
                return Ok(());
            }
            if Instant::now() > end {
                self.faults.push(format!("{when}, the graph was still wrong after a minute: {nodes:?}"));
                return Ok(());
            }
            std::thread::sleep(TICK);
        }
    }

    /// Collects and checks the records of all containers.
    fn verdict(&mut self) -> Result<Verdict> {
        let mut written = Vec::new();
        for container in CONTAINERS.iter().chain(self.bridged()) {
            let text = self.engine.written(container.name)?;
            let path = self.options.out.join(format!("{}.jsonl", container.name));
            at(path.display(), std::fs::write(&path, &text))?;
            written.push((container, text));
        }
        let droppable = Droppable::sent_during(self.scarce, written.iter().flat_map(|(_, text)| text.lines()));
        let (local, bridged) = written.split_at(CONTAINERS.len());
        let mut verdict = judge(local, &self.endings, self.scarce, &droppable);
        verdict.faults.append(&mut self.faults);
        verdict.faults.extend(second_host::judge(bridged, &droppable, &verdict.sent));
        Ok(verdict)
    }

    fn counted(&self) -> String {
        let [starts, kills, pauses, _, stops] = self.counts;
        format!(
            "containers: {} started {starts} times, {kills} killed, {pauses} paused, {stops} stopped",
            CONTAINERS.len() + self.bridged().len()
        )
    }
}

/// How many nodes have read all that was sent before `since`. A node reads everything between two of its publications.
fn nodes_that_have_read(records: &str, since: u64) -> usize {
    let mut publications: HashMap<u64, usize> = HashMap::new();
    for line in records.lines().filter(|line| line.contains("Sent")) {
        if let Ok(Record { life, what: Event::Sent { topic, during, .. } }) = serde_json::from_str(line)
            && topic.starts_with("/flow")
            && during.begin > since
        {
            *publications.entry(life).or_default() += 1;
        }
    }
    publications.values().filter(|count| **count >= 2).count()
}

/// Prints the result. Returns an error if there are faults.
fn print(verdict: &Verdict) -> Result<()> {
    println!("{} nodes were started, {} of them were killed", verdict.lives, verdict.killed);
    for (kind, (sent, got)) in &verdict.kinds {
        println!("{kind:<10} {sent:>8} sent {got:>8} read");
    }
    println!("{} messages refused and {} dropped while memory was short", verdict.refused, verdict.dropped);
    for fault in verdict.faults.iter().take(20) {
        println!("FAULT: {fault}");
    }
    match verdict.faults.len() {
        0 => Ok(()),
        n => Err(Problem::Faults(n)),
    }
}
