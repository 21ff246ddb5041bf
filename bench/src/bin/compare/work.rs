//! The rows of the benchmark: what each measures, and with which processes.

mod baselines;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use serde_json::Value;
use shoal_bench::peer::Setup;
use shoal_bench_harness::usage;

use crate::child::Process;
use crate::executors;
use crate::figures::{Figure, MEMORY, WALL_TIME};
use crate::headline::{self, Traffic};
use crate::job::{Job, Payload};
use crate::role::Role;
use crate::system::{self, FreshDomain};

/// The size of the message in bench/rclcpp/frame.hpp.
const FRAME: usize = 6 << 20;

/// The message sizes of the round trips, with their names.
pub const SIZES: [(&str, usize); 8] = [
    ("64", 64),
    ("1k", 1 << 10),
    ("16k", 16 << 10),
    ("64k", 64 << 10),
    ("256k", 256 << 10),
    ("1m", 1 << 20),
    ("4m", 4 << 20),
    ("8m", 8 << 20),
];

/// The role that publishes and the role that takes, when an RMW is measured.
const RMW: (Role, Role) = (Role::Source, Role::Sink);

/// The size of an image in bytes.
const IMAGE: usize = 8 << 20;

/// The history depth for a source that is faster than its sinks.
const DEPTH: usize = 10;

/// The executor of rclcpp nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Executor {
    SingleThreaded,
    Events,
}

/// One kind of work.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Work {
    /// Twenty processes with the topics, rates and idle items of a mobile robot.
    Robot,
    /// The same robot, made of rclcpp nodes.
    NodeRobot(Executor),
    /// Images of this size between two rclcpp nodes, at this rate in Hz.
    NodeImages { size: usize, rate: u32, loaned: bool, executor: Executor },
    /// This many rclcpp nodes, each of which sends small messages to the next.
    NodeRing(usize, Executor),
    /// This many rclcpp nodes that start at the same time.
    NodeStartUp(usize),
    /// As many rclcpp nodes, processes and endpoints as Autoware has, and a stand-in for its recorder.
    NodeAutoware,
    /// A node that answers each message with another one, at this rate in Hz.
    Forward(u32),
    /// A wait for this many idle subscriptions and their events.
    IdleWait(usize),
    /// A row that iceoryx2 does too. [`headline::measure`] measures it.
    Headline(Traffic),
    /// Round trips with this payload size.
    RoundTrip(usize),
    /// Round trips of loaned messages.
    Loan(usize),
    /// One-way messages with this payload size, with KEEP_ALL or KEEP_LAST.
    Stream { size: usize, keep_all: bool },
    /// One source and several sinks, with 64 KiB at 100 Hz.
    FanOut(usize),
    /// Several sources and one sink, with 64 bytes at 100 Hz.
    FanIn(usize),
    /// A late joiner that reads 1,000 samples of 100 bytes.
    LateJoin,
    /// Calls of a small service.
    Service,
    /// Round trips of images that are taken zero-copy. With `in_place` they are also published zero-copy.
    ImageTrip { payload: Payload, size: usize, in_place: bool },
    /// Round trips of images of this size, which both sides copy.
    CopiedTrip(usize),
    /// Eight subscriptions that each hold the same point cloud of 8 MiB, either copied or zero-copy.
    Held { in_place: bool },
    /// Point clouds of 8 MiB to eight subscriptions at 30 Hz, either copied or zero-copy.
    ImageFan { in_place: bool },
    /// Images of 8 MiB between two rclpy nodes at 30 Hz, with the ordinary API or zero-copy. The receiver uses the
    /// default executor or the events executor.
    Images { in_place: bool, events: bool },
    /// Images of 8 MiB from a steady camera, at 30 Hz, to a subscriber that takes them as rclcpp does.
    CppImages,
    /// This many processes that start at the same time.
    BringUp(usize),
    /// A process that only waits.
    Idle,
}

impl Work {
    /// Whether the nodes wait as executors do.
    pub fn has_executors(self) -> bool {
        matches!(self, Work::Robot | Work::Forward(_) | Work::IdleWait(_)) || self.needs_rclcpp()
    }

    /// Whether the time of discovery is measured, with rclcpp nodes.
    pub fn starts_many_nodes(self) -> bool {
        matches!(self, Work::NodeStartUp(_) | Work::NodeRing(..) | Work::NodeAutoware)
    }

    /// Whether the nodes are processes of the program in bench/rclcpp.
    pub fn needs_rclcpp(self) -> bool {
        matches!(self, Work::NodeRobot(_) | Work::NodeImages { .. }) || self.starts_many_nodes()
    }
}

/// A row: a kind of work with its name.
#[derive(Clone, Debug)]
pub struct Row {
    /// The row's name, as `--only` matches it.
    pub name: String,
    /// The work.
    pub work: Work,
}

/// All rows.
pub fn rows() -> Vec<Row> {
    let row = |name: &str, work| Row { name: name.into(), work };
    let in_place = |payload, size| Work::ImageTrip { payload, size, in_place: true };
    let images = |size, rate, loaned, executor| Work::NodeImages { size, rate, loaned, executor };
    let mut rows = vec![row("whole-robot", Work::Robot)];
    rows.extend(executors::RATES.map(|rate| row(&format!("forward-{rate}hz"), Work::Forward(rate))));
    rows.extend([50, 500].map(|count| row(&format!("wait-for-{count}"), Work::IdleWait(count))));
    rows.extend([
        row("node-robot", Work::NodeRobot(Executor::SingleThreaded)),
        row("node-robot-events", Work::NodeRobot(Executor::Events)),
        row("node-1k-100hz", images(1 << 10, 100, false, Executor::SingleThreaded)),
        row("node-1k-events", images(1 << 10, 100, false, Executor::Events)),
        row("node-1m-30hz", images(1 << 20, 30, false, Executor::SingleThreaded)),
        row("node-6m-30hz", images(6 << 20, 30, false, Executor::SingleThreaded)),
        row("node-6m-loaned", images(FRAME, 30, true, Executor::SingleThreaded)),
        row("node-ring-200", Work::NodeRing(200, Executor::SingleThreaded)),
        row("node-ring-200-events", Work::NodeRing(200, Executor::Events)),
        row("node-start-30", Work::NodeStartUp(30)),
        row("node-autoware", Work::NodeAutoware),
    ]);
    rows.extend(headline::ROWS.map(|(name, traffic)| row(name, Work::Headline(traffic))));
    rows.extend(SIZES.map(|(name, size)| row(&format!("rtt-{name}"), Work::RoundTrip(size))));
    rows.extend(SIZES.map(|(name, size)| row(&format!("loan-{name}"), Work::Loan(size))));
    rows.extend([
        row("stream-64-keep-all", Work::Stream { size: 64, keep_all: true }),
        row("stream-64-keep-last", Work::Stream { size: 64, keep_all: false }),
        row("stream-1m", Work::Stream { size: 1 << 20, keep_all: false }),
        row("fan-out-8", Work::FanOut(8)),
        row("fan-out-32", Work::FanOut(32)),
        row("fan-in-32", Work::FanIn(32)),
        row("late-join", Work::LateJoin),
        row("service", Work::Service),
        row("image-64-copied", Work::CopiedTrip(64)),
        row("image-64", in_place(Payload::Image, 64)),
        row("image-64k", in_place(Payload::Image, 64 << 10)),
        row("image-1m", in_place(Payload::Image, 1 << 20)),
        row("image-8m", in_place(Payload::Image, IMAGE)),
        row("image-32m", in_place(Payload::Image, 32 << 20)),
        row("image-copied-in", Work::ImageTrip { payload: Payload::Image, size: IMAGE, in_place: false }),
        row("image-copied-twice", Work::CopiedTrip(IMAGE)),
        row("cloud-64", in_place(Payload::Cloud, 64)),
        row("cloud-8m", in_place(Payload::Cloud, IMAGE)),
        row("cloud-fan-copied", Work::ImageFan { in_place: false }),
        row("cloud-fan", Work::ImageFan { in_place: true }),
        row("cloud-held-copied", Work::Held { in_place: false }),
        row("cloud-held", Work::Held { in_place: true }),
        row("rclcpp-images", Work::CppImages),
        row("rclpy-images", Work::Images { in_place: false, events: false }),
        row("rclpy-in-place", Work::Images { in_place: true, events: false }),
        row("rclpy-events-images", Work::Images { in_place: false, events: true }),
        row("rclpy-events-in-place", Work::Images { in_place: true, events: true }),
        row("bring-up-50", Work::BringUp(50)),
        row("bring-up-100", Work::BringUp(100)),
        row("idle", Work::Idle),
    ]);
    rows
}

/// How long to measure.
#[derive(Clone, Copy, Debug)]
pub struct Durations {
    /// The time for each measurement, in seconds.
    pub seconds: f64,
    /// The time for idle processes, in seconds.
    pub idle: f64,
}

/// Runs rows.
#[derive(Clone)]
pub struct Runner {
    /// The configuration of the RMW.
    pub setup: Setup,
    /// How long to measure.
    pub durations: Durations,
    /// `ROS_DOMAIN_ID`.
    pub domain: usize,
    /// A folder in shared memory for the files of the baselines.
    pub dir: PathBuf,
    /// The Python interpreter for nodes with rclpy.
    pub python: PathBuf,
    /// The program of bench/rclcpp.
    pub rclcpp: Option<PathBuf>,
    /// The number of the round, from 0.
    pub round: usize,
}

impl Runner {
    fn job(&self, rmw: &Path, size: usize) -> Job {
        Job {
            rmw: rmw.to_owned(),
            domain: self.domain,
            size,
            seconds: self.durations.seconds,
            rate: 0.0,
            count: 0,
            peers: 1,
            index: 0,
            keep_all: false,
            depth: DEPTH,
            file: self.dir.join("floor"),
            python: self.python.clone(),
            in_place: false,
            events: false,
            payload: Payload::Bytes,
            setup: self.setup.clone(),
        }
    }

    /// Measures a row once with one RMW.
    ///
    /// # Errors
    /// A process has failed, or has not ended.
    pub fn run(&self, work: Work, rmw: &Path) -> Result<Vec<Figure>> {
        match work {
            Work::Robot => executors::robot(&self.job(rmw, 0)),
            Work::Forward(rate) => executors::forward(self.job(rmw, 0), rate, self.round),
            Work::IdleWait(count) => {
                Ok(figures(&Process::run(Role::IdleWaiter, &Job { count, ..self.job(rmw, 0) })?, ""))
            }
            Work::Headline(_)
            | Work::NodeRobot(_)
            | Work::NodeRing(..)
            | Work::NodeImages { .. }
            | Work::NodeStartUp(_)
            | Work::NodeAutoware => Ok(Vec::new()),
            Work::RoundTrip(size) => self.pair(Role::Ping, Role::Pong, &self.job(rmw, size)),
            Work::Loan(size) => self.pair(Role::LoanPing, Role::LoanPong, &self.job(rmw, size)),
            Work::Service => self.call(&self.job(rmw, 0)),
            Work::Stream { size, keep_all } => self.stream(RMW, &Job { keep_all, ..self.job(rmw, size) }, 1, 1),
            Work::FanOut(sinks) => self.stream(RMW, &self.fan_out(rmw), 1, sinks),
            Work::FanIn(sources) => self.stream(RMW, &self.fan_in(rmw), sources, 1),
            Work::LateJoin => self.late_join(&Job { count: 1000, ..self.job(rmw, 100) }),
            Work::ImageTrip { payload, size, in_place } => {
                self.pair(Role::ImagePing, Role::ImagePong, &Job { payload, in_place, ..self.job(rmw, size) })
            }
            Work::CopiedTrip(size) => {
                self.pair(Role::Ping, Role::Pong, &Job { payload: Payload::Image, ..self.job(rmw, size) })
            }
            Work::ImageFan { in_place } => self.stream(RMW, &self.sensor(rmw, Payload::Cloud, in_place), 1, 8),
            Work::Held { in_place } => self.held(&self.sensor(rmw, Payload::Cloud, in_place), 8),
            Work::Images { in_place, events } => {
                let job = Job { events, ..self.sensor(rmw, Payload::Image, in_place) };
                self.stream((Role::Camera, Role::Detector), &job, 1, 1)
            }
            Work::CppImages => {
                // With fewer than 100 images, the 99th percentile would be the maximum.
                let count = ((self.durations.seconds * 150.0) as usize).max(150);
                let job = Job { count, ..self.sensor(rmw, Payload::Image, false) };
                self.stream((Role::SteadyCamera, Role::CppSubscriber), &job, 1, 1)
            }
            Work::BringUp(count) => self.bring_up(Role::Member, &self.many(rmw, count)),
            Work::Idle => self.idle(&self.job(rmw, 0)),
        }
    }

    fn fan_out(&self, rmw: &Path) -> Job {
        Job { rate: 100.0, ..self.job(rmw, 64 << 10) }
    }

    fn sensor(&self, rmw: &Path, payload: Payload, in_place: bool) -> Job {
        Job { rate: 30.0, payload, in_place, ..self.job(rmw, IMAGE) }
    }

    fn fan_in(&self, rmw: &Path) -> Job {
        Job { rate: 100.0, ..self.job(rmw, 64) }
    }

    fn many(&self, rmw: &Path, count: usize) -> Job {
        Job { peers: count, seconds: 40.0, ..self.job(rmw, 0) }
    }

    fn pair(&self, ping: Role, pong: Role, job: &Job) -> Result<Vec<Figure>> {
        let (mut ping, mut pong) = (Process::start(ping, job)?, Process::start(pong, job)?);
        pong.ready()?;
        ping.ready()?;
        pong.advance()?;
        ping.advance()?;
        let measured = ping.answer()?;
        let echoed = pong.stop()?;
        ping.end()?;
        let mut figures = figures(&measured, "");
        let cpu = number(&measured, "cpu per trip") + number(&echoed, "cpu per trip");
        figures.push(("cpu per delivered message".into(), cpu / 2.0));
        Ok(figures)
    }

    fn call(&self, job: &Job) -> Result<Vec<Figure>> {
        let mut server = Process::start(Role::Server, job)?;
        server.ready()?;
        server.advance()?;
        let measured = Process::run(Role::Caller, job)?;
        server.stop()?;
        Ok(figures(&measured, ""))
    }

    fn stream(&self, roles: (Role, Role), job: &Job, sources: usize, sinks: usize) -> Result<Vec<Figure>> {
        let (source, sink) = roles;
        let mut readers = Process::start_many(sink, &Job { peers: sources, ..job.clone() }, sinks)?;
        for reader in &mut readers {
            reader.advance()?;
        }
        let mut writers = Process::start_many(source, &Job { peers: sinks, ..job.clone() }, sources)?;
        for reader in &mut readers {
            reader.answer()?;
        }
        for writer in &mut writers {
            writer.advance()?;
        }
        let sent = writers.iter_mut().map(Process::answer).collect::<Result<Vec<_>>>()?;
        let received = readers.into_iter().map(Process::stop).collect::<Result<Vec<_>>>()?;
        for writer in writers {
            writer.end()?;
        }
        let mut all = figures(&sent[0], "source ");
        // The slowest of the sinks.
        let slowest = received.iter().max_by(|a, b| number(a, "p50").total_cmp(&number(b, "p50")));
        all.extend(slowest.map(|slowest| figures(slowest, "sink ")).unwrap_or_default());
        let total = |values: &[Value], key| values.iter().map(|value| number(value, key)).sum::<f64>();
        let due = total(&sent, "sent") * sinks as f64;
        all.push(("delivered of sent".into(), total(&received, "received") / due.max(1.0)));
        Ok(all)
    }

    /// Measures how much the memory of all processes grows when each holder keeps the message, as a multiple of the
    /// message's size.
    fn held(&self, job: &Job, holders: usize) -> Result<Vec<Figure>> {
        let mut all = Process::start_many(Role::Holder, job, holders)?;
        // The source stops before a second message is due, so it publishes exactly one.
        let once = Job { peers: holders, rate: 2.0, seconds: 0.4, ..job.clone() };
        all.extend(Process::start_many(Role::Source, &once, 1)?);
        let memory = |all: &[Process]| all.iter().map(|process| usage::data_pss(process.id())).sum::<u64>();
        let before = memory(&all);
        for process in &mut all {
            process.advance()?;
        }
        for process in &mut all {
            process.answer()?;
        }
        let grown = memory(&all).saturating_sub(before);
        for process in all {
            process.end()?;
        }
        Ok(vec![("copies".into(), grown as f64 / job.size as f64)])
    }

    fn late_join(&self, job: &Job) -> Result<Vec<Figure>> {
        let mut keeper = Process::start(Role::Keeper, job)?;
        keeper.ready()?;
        let measured = Process::run(Role::Joiner, job)?;
        keeper.advance()?;
        keeper.end()?;
        Ok(figures(&measured, ""))
    }

    fn bring_up(&self, role: Role, job: &Job) -> Result<Vec<Figure>> {
        let domain = FreshDomain::new(job.domain)?;
        let job = &Job { domain: domain.number(), ..job.clone() };
        let before = system::shared_memory();
        let start = Instant::now();
        let started = (0..job.peers).map(|index| Process::start(role, &Job { index, ..job.clone() }));
        let mut members = started.collect::<Result<Vec<_>>>()?;
        let timeout = Duration::from_secs_f64(job.seconds * 2.0);
        let answers = members.iter_mut().map(|m| m.answer_within(timeout)).collect::<Result<Vec<_>>>()?;
        let wall = start.elapsed().as_secs_f64();
        let pss: u64 = members.iter().map(|member| usage::pss(member.id())).sum();
        let shared = system::shared_memory().saturating_sub(before);
        for member in members {
            member.end()?;
        }
        let complete = answers.iter().filter(|answer| answer["complete"] == Value::Bool(true)).count();
        Ok(vec![
            (WALL_TIME.into(), wall),
            ("cpu s".into(), answers.iter().map(|answer| number(answer, "cpu")).sum()),
            (MEMORY.into(), pss as f64 / (1 << 20) as f64),
            ("shm MiB".into(), shared as f64 / (1 << 20) as f64),
            ("complete".into(), complete as f64),
        ])
    }

    fn idle(&self, job: &Job) -> Result<Vec<Figure>> {
        let mut idler = Process::start(Role::Idler, job)?;
        idler.ready()?;
        idler.advance()?;
        // Let the start-up activity end before measuring.
        std::thread::sleep(Duration::from_secs(1));
        let before = usage::wakeups(idler.id());
        std::thread::sleep(Duration::from_secs_f64(self.durations.idle));
        let wakes = usage::wakeups(idler.id()).saturating_sub(before);
        let threads = usage::threads(idler.id());
        idler.stop()?;
        Ok(vec![
            ("wake-ups".into(), wakes as f64),
            ("seconds".into(), self.durations.idle),
            ("threads".into(), threads as f64),
        ])
    }
}

/// The numbers in a JSON object.
fn figures(value: &Value, prefix: &str) -> Vec<Figure> {
    let entries = value.as_object().into_iter().flatten();
    entries.filter_map(|(key, value)| Some((format!("{prefix}{key}"), value.as_f64()?))).collect()
}

fn number(value: &Value, key: &str) -> f64 {
    value[key].as_f64().unwrap_or(f64::NAN)
}

/// Finds the rows whose names contain one of the words. Without a word, these are the rows with executors,
/// except `node-ring` and `node-autoware`, which take minutes.
///
/// # Errors
/// A word is not part of any row's name.
pub fn chosen(only: &[String]) -> Result<Vec<Row>> {
    let all = rows();
    if let Some(unknown) = only.iter().find(|word| !all.iter().any(|row| row.name.contains(*word))) {
        let names: Vec<&str> = all.iter().map(|row| row.name.as_str()).collect();
        bail!("there is no row {unknown:?}; the rows are {}", names.join(", "));
    }
    let is_chosen = |row: &Row| match only {
        [] => row.work.has_executors() && !matches!(row.work, Work::NodeRing(..) | Work::NodeAutoware),
        words => words.iter().any(|word| row.name.contains(word.as_str())),
    };
    Ok(all.into_iter().filter(is_chosen).collect())
}
