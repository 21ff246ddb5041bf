//! Runs tests at the same time, and prints how long each stage took.
//!
//! Most tests wait for other processes most of the time. So the next job starts whenever a core is idle.

use crate::counts::Counts;
use crate::interrupt;
use crate::run::Failure;
use std::num::NonZeroUsize;
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

/// At least this many jobs run per core, however busy the machine is.
const MIN_JOBS_PER_CORE: usize = 2;

/// At most this many jobs run per core, because jobs that sleep now may all wake up together.
const MAX_JOBS_PER_CORE: usize = 5;

/// The environment variable that limits the number of jobs.
const JOBS: &str = "SHOAL_TEST_JOBS";

/// The pause after starting a job, so that its CPU load is visible before the next job may start.
const TICK: Duration = Duration::from_millis(40);

/// One or more tests that share nothing with other jobs.
pub struct Job<'a> {
    stage: String,
    work: Box<dyn FnOnce() -> Result<Counts, Failure> + Send + 'a>,
}

impl<'a> Job<'a> {
    /// Creates a job. `stage` names its row in the table of times. If `work` returns an error, that counts as a failed
    /// test.
    pub fn new(stage: impl Into<String>, work: impl FnOnce() -> Result<Counts, Failure> + Send + 'a) -> Job<'a> {
        Job { stage: stage.into(), work: Box::new(work) }
    }

    /// A job for a test that cannot run here.
    pub fn skip(name: &str, why: &str) -> Job<'a> {
        let (name, why) = (name.to_owned(), why.to_owned());
        Job::new(name.clone(), move || Ok(Counts::skip(&name, &why)))
    }

    /// The same job, in another row of the table of times.
    pub fn in_stage(self, stage: &str) -> Job<'a> {
        Job { stage: stage.into(), ..self }
    }

    fn run(self, zero: Instant) -> Done {
        let start = zero.elapsed();
        let mut counts = match (self.work)() {
            Ok(counts) => counts,
            Err(Failure::Interrupted) => Counts::default(),
            Err(error) => Counts::failure(format!("{}: {error}", self.stage)),
        };
        for skip in &mut counts.skipped {
            skip.stage.clone_from(&self.stage);
        }
        Done { stage: self.stage, start, end: zero.elapsed(), counts }
    }
}

struct Done {
    stage: String,
    start: Duration,
    end: Duration,
    counts: Counts,
}

/// Runs the jobs in order, several at a time. After Ctrl-C it ends the jobs, and then this process.
pub fn run(jobs: Vec<Job<'_>>) -> Result<Counts, Failure> {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let most = match std::env::var(JOBS) {
        Ok(text) => text.parse().map(NonZeroUsize::get).map_err(|_| {
            Failure::Advice(format!("{JOBS} is '{text}': set it to how many tests may run at a time, or unset it"))
        })?,
        Err(_) => MAX_JOBS_PER_CORE * cores,
    };
    run_while(jobs, |running| running < most && (running < MIN_JOBS_PER_CORE * cores || has_idle_core(cores)))
}

/// As [`run`], one job after the other.
pub fn run_in_turn(jobs: Vec<Job<'_>>) -> Result<Counts, Failure> {
    run_while(jobs, |running| running == 0)
}

/// As [`run`], all jobs at the same time.
pub fn run_at_once(jobs: Vec<Job<'_>>) -> Result<Counts, Failure> {
    run_while(jobs, |_| true)
}

/// Runs the jobs. `has_room` gets the number of running jobs, and returns whether another job may start.
fn run_while(jobs: Vec<Job<'_>>, has_room: impl Fn(usize) -> bool) -> Result<Counts, Failure> {
    let zero = Instant::now();
    let done = interrupt::after(|| {
        Ok(thread::scope(|scope| {
            let mut started: Vec<ScopedJoinHandle<'_, Done>> = Vec::new();
            for job in jobs {
                while !interrupt::has_come() && !has_room(started.iter().filter(|job| !job.is_finished()).count()) {
                    thread::sleep(TICK);
                }
                if interrupt::has_come() {
                    break;
                }
                started.push(scope.spawn(move || job.run(zero)));
                thread::sleep(TICK);
            }
            let ended = started.into_iter().map(|job| job.join());
            ended.map(|done| done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect::<Vec<_>>()
        }))
    })?;
    for line in times(&done) {
        println!("{line}");
    }
    let mut counts = Counts::default();
    for job in done {
        counts += job.counts;
    }
    Ok(counts)
}

/// Whether fewer threads are runnable than there are cores. The kernel's count includes the calling thread.
fn has_idle_core(cores: usize) -> bool {
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let runnable = load.split([' ', '/']).nth(3).and_then(|count| count.parse::<usize>().ok());
    runnable.is_some_and(|runnable| runnable <= cores)
}

/// The lines of a table: when each stage began and ended, and how long its jobs took together.
fn times(done: &[Done]) -> Vec<String> {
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
        let (start, end) = (jobs().map(|job| job.start).min(), jobs().map(|job| job.end).max());
        let all = jobs().map(|job| job.end - job.start).sum();
        let [start, end, all] = [start, end, Some(all)].map(|time| time.unwrap_or_default().as_secs_f64());
        format!("{stage:28} {tests:6} {start:6.0} s {end:6.0} s {all:8.0} s")
    };
    let head = format!("{:28} {:>6} {:>8} {:>8} {:>10}", "stage", "tests", "from", "until", "all jobs");
    std::iter::once(head).chain(stages.into_iter().map(row)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::sync::Barrier;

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
        let counts = run_while(jobs, |running| running < 2);
        let reasons = vec!["a stage: no such program".into()];
        assert_eq!(counts.expect("no signal"), Counts { passed: 1, failed: 1, skipped: Vec::new(), reasons });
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
        assert_eq!(run_in_turn((0..3).map(job).collect()).expect("no signal").passed, 3);
        assert_eq!(most.into_inner(), 1);
    }

    #[test]
    fn a_stage_lasts_from_its_first_start_to_its_last_end() {
        let done = |stage: &str, start, end| {
            let [start, end] = [start, end].map(Duration::from_secs);
            Done { stage: stage.into(), start, end, counts: Counts { passed: 2, ..Counts::default() } }
        };
        let lines = times(&[done("a", 1, 9), done("b", 2, 3), done("a", 3, 7)]);
        let words: Vec<String> =
            lines.iter().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(words[1..], ["a 4 1 s 9 s 12 s", "b 2 2 s 3 s 1 s"]);
    }
}
