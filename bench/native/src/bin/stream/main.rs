//! Sends bytes through a stream between two processes. Measures speed and memory, and checks what is left if one of
//! them or both are killed half-way.
//!
//! `cargo xtask stream` runs this program.

mod roles;

use clap::Parser;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use roles::{BROKEN, Counters, FINISHED, NOT_ENDED, Options};
use shoal_bench_harness::usage::rss;
use shoal_bench_native::{exit_code, start};
use shoal_tests::own::{in_own_directory, join_and_leave, shared_memory};
use shoal_tests::process::{shared, signal};
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Which processes are killed half-way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Killed {
    Nobody,
    Producer,
    Consumer,
    Both,
}

/// How long a run may make no progress.
const TIMEOUT: Duration = Duration::from_secs(60);

/// How many times memory is measured during a run.
const MEMORY_READINGS: u64 = 20;

/// Runs all variants in the directory `root` and prints the results. Returns false if a check failed.
fn run(options: Options, root: &Path) -> bool {
    let Options { bytes, window, chunk } = options;
    println!("{bytes} bytes through a window of {window} chunks of {chunk} bytes");
    let mut good = true;
    for killed in [Killed::Nobody, Killed::Producer, Killed::Consumer, Killed::Both] {
        let failed = Run::start(options, root, killed).finish();
        for what in &failed {
            println!("  FAILED: {what}");
        }
        good &= failed.is_empty();
    }
    good
}

struct Run<'a> {
    options: Options,
    root: &'a Path,
    killed: Killed,
    counters: &'static Counters,
    consumer: Pid,
    producer: Pid,
    start: Instant,
}

impl<'a> Run<'a> {
    fn start(options: Options, root: &'a Path, killed: Killed) -> Self {
        let counters: &'static Counters = shared();
        // A process that will be killed must not finish before.
        let bytes = if killed == Killed::Nobody { options.bytes } else { u64::MAX / 2 };
        let role = |body: fn(&Counters, Options) -> i32| start(|| body(counters, Options { bytes, ..options }));
        let consumer = role(roles::consume);
        let producer = role(roles::produce);
        Self { options, root, killed, counters, consumer, producer, start: Instant::now() }
    }

    /// Waits for the end of the run, and returns the checks that failed.
    fn finish(self) -> Vec<String> {
        let half = self.options.chunks() / 2;
        let mut failed = Vec::new();
        let mut memory = Series::default();
        let goal = if self.killed == Killed::Nobody { self.options.chunks() } else { half };
        if !self.watch(goal, &mut memory) {
            failed.push(format!("the run makes no progress after chunk {}", self.counters.consumed.load(Relaxed)));
            for pid in [self.producer, self.consumer] {
                signal(pid, Signal::SIGKILL);
            }
        }
        let seconds = self.start.elapsed().as_secs_f64();
        if matches!(self.killed, Killed::Producer | Killed::Both) {
            signal(self.producer, Signal::SIGKILL);
        }
        if matches!(self.killed, Killed::Consumer | Killed::Both) {
            signal(self.consumer, Signal::SIGKILL);
        }
        let codes = [self.producer, self.consumer].map(exit_code);
        self.print_results(seconds, &memory);
        self.check(codes, &memory, &mut failed);
        failed
    }

    /// Measures memory until the consumer has reached chunk `goal`. Returns false if it makes no progress.
    fn watch(&self, goal: u64, memory: &mut Series) -> bool {
        let (mut next, mut moved, mut before) = (0, Instant::now(), 0);
        loop {
            let now = self.counters.consumed.load(Relaxed);
            if now != before {
                moved = Instant::now();
                before = now;
            }
            if now > next && now < goal {
                let [producer, consumer] = [self.producer, self.consumer].map(|pid| rss(pid.as_raw() as u32));
                memory.add([producer, consumer, shared_memory(self.root)]);
                next = now + (goal / MEMORY_READINGS).max(1);
            }
            if now >= goal || moved.elapsed() > TIMEOUT {
                return now >= goal;
            }
            std::thread::sleep(Duration::from_micros(200));
        }
    }

    fn print_results(&self, seconds: f64, memory: &Series) {
        let Counters { sent, consumed, peak, .. } = self.counters;
        let (sent, consumed, peak) = (sent.load(Relaxed), consumed.load(Relaxed), peak.load(Relaxed));
        println!("{}: {sent} chunks sent, {consumed} consumed, at most {peak} in flight", self.name());
        println!("  {}", memory.describe(["RSS of the producer", "RSS of the consumer", "/dev/shm"]));
        if self.killed == Killed::Nobody {
            let rate = self.options.bytes as f64 / seconds / 1e6;
            let baseline = copy_rate(self.options.chunk) / 1e6;
            println!("  {rate:.0} MB/s; one memcpy between two warm buffers of a chunk: {baseline:.0} MB/s");
        }
    }

    fn name(&self) -> &'static str {
        match self.killed {
            Killed::Nobody => "whole",
            Killed::Producer => "producer killed",
            Killed::Consumer => "consumer killed",
            Killed::Both => "both killed",
        }
    }

    fn check(&self, [producer, consumer]: [Option<i32>; 2], memory: &Series, failed: &mut Vec<String>) {
        let Options { window, chunk, .. } = self.options;
        let counters = self.counters;
        let mut want = |good: bool, what: String| {
            if !good {
                failed.push(what);
            }
        };
        let kills = |side| self.killed == side || self.killed == Killed::Both;
        want((producer == Some(0)) != kills(Killed::Producer), format!("the producer ended with {producer:?}"));
        want((consumer == Some(0)) != kills(Killed::Consumer), format!("the consumer ended with {consumer:?}"));
        let peak = counters.peak.load(Relaxed);
        want(peak <= window as u64, format!("{peak} chunks in flight"));
        let (sent, consumed) = (counters.sent.load(Relaxed), counters.consumed.load(Relaxed));
        let (ended, last) = (counters.ended.load(Relaxed), counters.last.load(Relaxed));
        let expected = match self.killed {
            Killed::Nobody => FINISHED,
            Killed::Producer => BROKEN,
            Killed::Consumer | Killed::Both => NOT_ENDED,
        };
        want(ended == expected, format!("the consumer's stream ended with {ended}, not {expected}"));
        // The producer may have been killed after it sent a chunk and before it counted it.
        let drained = consumed == last && (sent..=sent + 1).contains(&last);
        want(ended == NOT_ENDED || drained, format!("{consumed} consumed of {last}, {sent} sent"));
        let over = counters.abandoned.load(Relaxed);
        want(over == u64::from(self.killed == Killed::Consumer), format!("deserted: {over}"));
        let bound = (window as u64 + 2) * (chunk as u64 + 4096) + (1 << 20);
        want(memory.max(2) <= bound, format!("{} bytes of /dev/shm, above {bound}", memory.max(2)));
        for (index, what) in ["the producer's RSS", "the consumer's RSS", "/dev/shm"].iter().enumerate() {
            want(memory.growth(index) <= bound, format!("{what} grew by {} bytes", memory.growth(index)));
        }
        // The next process that joins and leaves has to remove everything.
        join_and_leave();
        let left = shared_memory(self.root);
        want(left == 0, format!("{left} bytes of /dev/shm are left"));
    }
}

/// How many bytes per second memcpy copies between two buffers of this length.
fn copy_rate(len: usize) -> f64 {
    let (from, mut to) = (vec![1_u8; len], vec![0_u8; len]);
    let (start, mut bytes) = (Instant::now(), 0_u64);
    while start.elapsed() < Duration::from_millis(200) {
        for _ in 0..16 {
            to.copy_from_slice(std::hint::black_box(&from));
            std::hint::black_box(&mut to);
            bytes += len as u64;
        }
    }
    bytes as f64 / start.elapsed().as_secs_f64()
}

/// Three values that are measured again and again during a run.
#[derive(Default)]
struct Series(Vec<[u64; 3]>);

impl Series {
    fn add(&mut self, figures: [u64; 3]) {
        self.0.push(figures);
    }

    fn max(&self, index: usize) -> u64 {
        self.0.iter().map(|figures| figures[index]).max().unwrap_or(0)
    }

    /// The difference between the maximum and the value after a tenth of the run.
    fn growth(&self, index: usize) -> u64 {
        let settled = self.0.get(self.0.len() / 10).map_or(0, |figures| figures[index]);
        self.max(index).saturating_sub(settled)
    }

    /// Describes each value at the beginning, in the middle and at the end.
    fn describe(&self, names: [&str; 3]) -> String {
        let at = |index: usize, place: usize| self.0.get(place).map_or(0, |figures| figures[index] / 1024);
        let last = self.0.len().saturating_sub(1);
        let one = |index: usize| {
            let [first, middle, end] = [0, last / 2, last].map(|place| at(index, place));
            format!("{}: {first}, {middle}, {end} KiB", names[index])
        };
        [0, 1, 2].map(one).join("; ")
    }
}

fn main() -> std::process::ExitCode {
    let options = Options::parse();
    in_own_directory(|root| run(Options { chunk: options.chunk.max(16), ..options }, root))
}
