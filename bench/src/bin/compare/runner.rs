//! Starts the processes of a row, and computes its figures from their reports.

mod baselines;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::Value;
use shoal_bench::peer::Setup;
use shoal_bench_harness::usage;

use crate::child::Process;
use crate::executors;
use crate::figures::{Figure, MEMORY, WALL_TIME};
use crate::job::{Job, Payload};
use crate::role::Role;
use crate::system::{self, FreshDomain};
use crate::work::{IMAGE, Work};

/// The role that publishes and the role that takes, when an RMW is measured.
const RMW: (Role, Role) = (Role::Source, Role::Sink);

/// The history depth for a source that is faster than its sinks.
const DEPTH: usize = 10;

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
