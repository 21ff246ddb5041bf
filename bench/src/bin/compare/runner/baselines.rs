//! The baselines of the rows, which no RMW can be faster than.

use std::path::Path;

use anyhow::{Context as _, Result};

use super::{Runner, number};
use crate::child::Process;
use crate::figures::Figure;
use crate::job::{Job, Payload};
use crate::role::Role;
use crate::role::baseline::payload_file_size;
use crate::role::one_way::WORDS_SIZE;
use crate::work::{IMAGE, Work};

impl Runner {
    /// Measures the baselines of a row: the unavoidable part of its work.
    ///
    /// - `fx`: a futex round trip, in µs
    /// - `fx cpu`: the CPU time of one wake-up and the sleep after it, in µs
    /// - `mc`: a memcpy of the payload between buffers that stay in the caches, in µs
    /// - `carry`: a futex round trip with the payload, which is copied four times on its way, in µs
    ///
    /// For zero-copy rows, the baselines copy the message into shared memory, but not out of it. Of two nodes with
    /// rclpy, one copies each image and publishes an empty message, which the other one does not convert.
    ///
    /// For one-way messages at a fixed rate, processes copy the payload and wake each sink with a futex. For many
    /// processes that start at once, they load the libraries of `rmw` without using them, and share a counter.
    ///
    /// # Errors
    /// As for [`run`](Self::run).
    pub fn baselines(&self, work: Work, rmw: &Path) -> Result<Vec<Figure>> {
        match work {
            Work::RoundTrip(size) => Ok([self.primitives(size)?, self.payload_round_trips(size, false)?].concat()),
            Work::ImageTrip { size, in_place: false, .. } => self.payload_round_trips(size, true),
            Work::Loan(size) | Work::Stream { size, .. } => self.primitives(size),
            Work::Service => self.primitives(64),
            Work::Images { in_place: true, events } => {
                self.bare_nodes(&Job { events, ..self.sensor(rmw, Payload::Image, false) })
            }
            Work::ImageFan { in_place: true } => self.one_way(&self.sensor(rmw, Payload::Cloud, true), 1, 8),
            Work::FanOut(sinks) => self.one_way(&self.fan_out(rmw), 1, sinks),
            Work::FanIn(sources) => self.one_way(&self.fan_in(rmw), sources, 1),
            Work::BringUp(count) => {
                let job = self.many(rmw, count);
                self.make_file(&job, 4096)?;
                self.bring_up(Role::BaselineMember, &job)
            }
            Work::ImageTrip { .. }
            | Work::CopiedTrip(_)
            | Work::ImageFan { .. }
            | Work::Images { .. }
            | Work::CppImages
            | Work::Held { .. }
            | Work::Headline(_)
            | Work::LateJoin
            | Work::Robot
            | Work::NodeRobot(_)
            | Work::NodeRing(..)
            | Work::NodeImages { .. }
            | Work::NodeStartUp(_)
            | Work::NodeAutoware
            | Work::Forward(_)
            | Work::IdleWait(_)
            | Work::Idle => Ok(Vec::new()),
        }
    }

    /// Creates the file of the baselines, with room for `len` bytes.
    fn make_file(&self, job: &Job, len: usize) -> Result<()> {
        std::fs::write(&job.file, vec![0; len]).with_context(|| format!("write {}", job.file.display()))
    }

    fn one_way(&self, job: &Job, sources: usize, sinks: usize) -> Result<Vec<Figure>> {
        self.make_file(job, WORDS_SIZE + job.size)?;
        let mut figures = self.stream((Role::FutexSource, Role::FutexSink), job, sources, sinks)?;
        figures.retain(|(name, _)| name.ends_with("cpu per message") || name.ends_with("p50"));
        Ok(figures)
    }

    fn primitives(&self, size: usize) -> Result<Vec<Figure>> {
        let job = self.job(Path::new(""), size);
        self.make_file(&job, 4096)?;
        let job = Job { seconds: job.seconds / 2.0, ..job };
        let futex = self.pair(Role::FutexPing, Role::FutexPong, &job)?;
        let of = |name: &str| futex.iter().find(|(figure, _)| figure == name).map_or(f64::NAN, |(_, value)| *value);
        let mut figures = vec![("fx".into(), of("p50")), ("fx cpu".into(), of("cpu per delivered message"))];
        let copied = Process::run(Role::Copier, &job)?;
        figures.push(("mc".into(), number(&copied, "ns") / 1000.0));
        Ok(figures)
    }

    fn bare_nodes(&self, job: &Job) -> Result<Vec<Figure>> {
        let mut figures = self.stream((Role::BareCamera, Role::BareDetector), job, 1, 1)?;
        figures.retain(|(name, _)| name.contains("cpu per"));
        Ok([figures, self.primitives(IMAGE)?].concat())
    }

    fn payload_round_trips(&self, size: usize, in_place: bool) -> Result<Vec<Figure>> {
        let job = Job { in_place, ..self.job(Path::new(""), size) };
        self.make_file(&job, payload_file_size(size))?;
        let trips = self.pair(Role::CarryPing, Role::CarryPong, &Job { seconds: job.seconds / 2.0, ..job })?;
        Ok(trips.into_iter().filter(|(name, _)| name == "p50").map(|(_, p50)| ("carry".into(), p50)).collect())
    }
}
