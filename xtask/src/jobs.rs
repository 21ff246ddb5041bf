//! Runs tests at the same time, and prints how long each stage took.
//!
//! Each job declares the cores that it needs, and starts only when they are free.

use crate::counts::Counts;
use crate::interrupt;
use crate::progress::{self, Step};
use crate::run::Failure;
use parking_lot::Mutex;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

/// The environment variable that limits the number of jobs.
const JOBS: &str = "SHOAL_TEST_JOBS";

/// How often the runner checks for free cores.
const TICK: Duration = Duration::from_millis(10);

/// One or more tests that share nothing with other jobs.
pub struct Job<'a> {
    stage: String,
    cores: f64,
    work: Box<dyn FnOnce() -> Result<Counts, Failure> + Send + 'a>,
}

impl<'a> Job<'a> {
    /// Creates a job that needs one core. `stage` names its row in the table of times. If `work` returns an error, that
    /// counts as a failed test.
    pub fn new(stage: impl Into<String>, work: impl FnOnce() -> Result<Counts, Failure> + Send + 'a) -> Job<'a> {
        Job { stage: stage.into(), cores: 1.0, work: Box::new(work) }
    }

    /// Declares how many cores the job keeps busy: a fraction if it waits most of the time.
    pub fn cores(self, cores: f64) -> Job<'a> {
        Job { cores, ..self }
    }

    /// Declares that the job fills the machine, or needs an idle one.
    pub fn alone(self) -> Job<'a> {
        self.cores(f64::INFINITY)
    }

    /// A job for a test that cannot run here.
    pub fn skip(name: &str, why: &str) -> Job<'a> {
        let (name, why) = (name.to_owned(), why.to_owned());
        Job::new(name.clone(), move || Ok(Counts::skip(&name, &why))).cores(0.0)
    }

    fn run(self) -> Done {
        let start = Instant::now();
        let mut counts = match (self.work)() {
            Ok(counts) => counts,
            Err(Failure::Interrupted) => Counts::default(),
            Err(error) => Counts::failure(format!("{}: {error}", self.stage)),
        };
        for skip in &mut counts.skipped {
            skip.stage.clone_from(&self.stage);
        }
        Done { stage: self.stage, start, end: Instant::now(), counts }
    }
}

/// The same jobs as those of one stage, which has a row in the table of times and shows its progress.
pub fn of_stage<'a>(stage: &str, jobs: Vec<Job<'a>>) -> Vec<Job<'a>> {
    let stage_progress =
        Arc::new(StageProgress { step: Step::begin(stage), jobs: jobs.len() as u64, ended: Mutex::default() });
    stage_progress.step.set(0, stage_progress.jobs);
    let counted = |job: Job<'a>| {
        let (stage_progress, work) = (stage_progress.clone(), job.work);
        let work = Box::new(move || {
            let result = work();
            stage_progress.add(&result);
            result
        });
        Job { stage: stage.into(), work, ..job }
    };
    jobs.into_iter().map(counted).collect()
}

/// The progress of a stage.
struct StageProgress {
    step: Step,
    jobs: u64,
    ended: Mutex<EndedJobs>,
}

#[derive(Default)]
struct EndedJobs {
    jobs: u64,
    passed: u32,
    failed: u32,
}

impl StageProgress {
    fn add(&self, result: &Result<Counts, Failure>) {
        let mut ended = self.ended.lock();
        ended.jobs += 1;
        ended.passed += result.as_ref().map_or(0, |counts| counts.passed);
        ended.failed += result.as_ref().map_or(1, |counts| counts.failed);
        self.step.set(ended.jobs, self.jobs);
        if ended.jobs < self.jobs || interrupt::is_pending() {
            return;
        }
        match ended.failed {
            0 => self.step.end("ok", &format!(": {} passed", ended.passed)),
            failed => self.step.end("FAIL", &format!(": {failed} of {} failed", failed + ended.passed)),
        }
    }
}

/// A job that has ended.
pub struct Done {
    stage: String,
    start: Instant,
    end: Instant,
    counts: Counts,
}

/// The number of cores that this process may use.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// What the running jobs may take together.
#[derive(Copy, Clone)]
pub struct Capacity {
    cores: f64,
    jobs: usize,
}

impl Capacity {
    /// The cores of this machine, and as many jobs as `SHOAL_TEST_JOBS` allows.
    pub fn of_machine() -> Result<Capacity, Failure> {
        let jobs = match std::env::var(JOBS) {
            Ok(text) => text.parse().map(NonZeroUsize::get).map_err(|_| {
                Failure::Advice(format!("{JOBS} is '{text}': set it to how many tests may run at a time, or unset it"))
            })?,
            Err(_) => usize::MAX,
        };
        Ok(Capacity { cores: cores() as f64, jobs })
    }

    /// So many jobs at a time, whatever cores they declare.
    pub fn of_jobs(jobs: usize) -> Capacity {
        Capacity { cores: f64::INFINITY, jobs }
    }

    /// How many tests of one Rust program may run at a time. Most of them wait for half of their time.
    pub fn test_threads(self) -> usize {
        self.jobs.min(2 * self.cores as usize)
    }

    /// Whether `job` may start beside jobs that hold these cores. A job that is larger than the machine runs by itself.
    fn admits(self, job: &Job<'_>, held: &[f64]) -> bool {
        held.is_empty() || (held.len() < self.jobs && held.iter().sum::<f64>() + job.cores <= self.cores)
    }
}

/// Runs the jobs, as many at a time as the machine has cores for. After Ctrl-C it ends the jobs, and then this process.
pub fn run(jobs: Vec<Job<'_>>) -> Result<Counts, Failure> {
    run_and_sum_up(jobs, Capacity::of_machine()?)
}

/// As [`run`], one job after the other.
pub fn run_serially(jobs: Vec<Job<'_>>) -> Result<Counts, Failure> {
    run_and_sum_up(jobs, Capacity::of_jobs(1))
}

fn run_and_sum_up(jobs: Vec<Job<'_>>, capacity: Capacity) -> Result<Counts, Failure> {
    let zero = Instant::now();
    Ok(sum_up(run_all(jobs, capacity)?, zero))
}

/// As [`run`], without the table of times.
pub fn run_all(jobs: Vec<Job<'_>>, capacity: Capacity) -> Result<Vec<Done>, Failure> {
    interrupt::defer(|| Ok(schedule(jobs, capacity)))
}

/// Starts the first waiting job that fits, again and again.
fn schedule(mut waiting: Vec<Job<'_>>, capacity: Capacity) -> Vec<Done> {
    thread::scope(|scope| {
        let mut started: Vec<(ScopedJoinHandle<'_, Done>, f64)> = Vec::new();
        while !interrupt::is_pending() && !waiting.is_empty() {
            let held: Vec<f64> =
                started.iter().filter(|(job, _)| !job.is_finished()).map(|(_, cores)| *cores).collect();
            let Some(next) = waiting.iter().position(|job| capacity.admits(job, &held)) else {
                thread::sleep(TICK);
                continue;
            };
            let job = waiting.remove(next);
            let cores = job.cores;
            started.push((scope.spawn(move || job.run()), cores));
        }
        let ended = started.into_iter().map(|(job, _)| job.join());
        ended.map(|done| done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

/// Prints the table of times since `zero`, and adds the counts up.
pub fn sum_up(mut done: Vec<Done>, zero: Instant) -> Counts {
    done.sort_by_key(|job| job.start);
    println!();
    for line in times(&done, zero) {
        progress::detail(&line);
    }
    let mut counts = Counts::default();
    for job in done {
        counts += job.counts;
    }
    counts
}

/// The lines of a table: when each stage began and ended, and for how long it had a running job. `done` is sorted by
/// the start.
fn times(done: &[Done], zero: Instant) -> Vec<String> {
    if done.is_empty() {
        return Vec::new();
    }
    let mut stages: Vec<&str> = Vec::new();
    for job in done {
        if !stages.contains(&job.stage.as_str()) {
            stages.push(&job.stage);
        }
    }
    let row = |stage: &str| {
        let jobs = || done.iter().filter(|job| job.stage == stage);
        let tests: u32 =
            jobs().map(|job| job.counts.passed + job.counts.failed + job.counts.skipped.len() as u32).sum();
        let start = jobs().next().map_or(zero, |job| job.start);
        let mut end = start;
        let mut running = Duration::ZERO;
        for job in jobs() {
            running += job.end.saturating_duration_since(job.start.max(end));
            end = end.max(job.end);
        }
        let [start, end, running] = [start - zero, end - zero, running].map(|time| time.as_secs_f64());
        format!("{stage:20} {tests:6} {start:6.0} s {end:6.0} s {running:6.0} s")
    };
    let head = format!("{:20} {:>6} {:>8} {:>8} {:>8}", "stage", "tests", "from", "until", "running");
    std::iter::once(head).chain(stages.into_iter().map(row)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn jobs_run_at_the_same_time_and_an_error_counts_as_a_failure() {
        shoal_test_support::watchdog(60);
        let both = Barrier::new(2);
        let meets = |result: Result<Counts, Failure>| {
            Job::new("a stage", || {
                both.wait();
                result
            })
        };
        let jobs = vec![meets(Ok(Counts::pass("one"))), meets(Err(Failure::Advice("no such program".into())))];
        let counts = run_and_sum_up(jobs, Capacity { cores: 2.0, jobs: 9 });
        let reasons = vec!["a stage: no such program".into()];
        assert_eq!(counts.expect("no signal"), Counts { passed: 1, failed: 1, reasons, ..Counts::default() });
    }

    #[test]
    fn a_job_starts_only_when_there_is_room() {
        let (running, most) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let job = |_| {
            Job::new("a stage", || {
                most.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                // Long enough for the next job to start, if it may.
                thread::sleep(2 * TICK);
                running.fetch_sub(1, Ordering::SeqCst);
                Ok(Counts::pass("one"))
            })
        };
        assert_eq!(run_serially((0..3).map(job).collect()).expect("no signal").passed, 3);
        assert_eq!(most.into_inner(), 1);
    }

    #[test]
    fn the_declared_cores_never_exceed_the_machine() {
        let machine = Capacity { cores: 2.0, jobs: 3 };
        let job = || Job::new("a stage", || Ok(Counts::default()));
        assert!(machine.admits(&job(), &[0.5, 0.5]));
        assert!(!machine.admits(&job(), &[1.0, 0.25]));
        assert!(!machine.admits(&job().cores(0.25), &[0.25; 3]), "the limit on jobs");
        assert!(machine.admits(&job().cores(8.0), &[]), "it would never run");
        assert!(machine.admits(&job().alone(), &[]));
        assert!(!machine.admits(&job().alone(), &[0.25]));
        assert!(!machine.admits(&job().cores(0.25), &[job().alone().cores]));
    }

    #[test]
    fn a_stage_lasts_from_its_first_start_to_its_last_end() {
        let zero = Instant::now();
        let done = |stage: &str, start, end| {
            let [start, end] = [start, end].map(|seconds| zero + Duration::from_secs(seconds));
            Done { stage: stage.into(), start, end, counts: Counts { passed: 2, ..Counts::default() } }
        };
        let lines = times(&[done("a", 1, 9), done("b", 2, 3), done("a", 3, 7), done("a", 11, 12)], zero);
        let words: Vec<String> =
            lines.iter().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(words[1..], ["a 6 1 s 12 s 9 s", "b 2 2 s 3 s 1 s"]);
    }
}
