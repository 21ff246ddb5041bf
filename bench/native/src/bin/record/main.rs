//! Records images of several cameras and reads them back. For comparison, other programs copy and read the same bytes.
//!
//! `cargo xtask record` runs this program.

mod follow;
mod roles;

use clap::Parser;
use nix::libc;
use roles::{Counters, IMAGE, Options, RATE};
use shoal_bench_native::{exit_code, exit_code_and_usage, start};
use shoal_tests::own::in_own_directory;
use shoal_tests::process::shared;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// Python programs that read the bag named by their first argument. They fail unless the number of messages equals
/// their second argument.
const READERS: [(&str, &str); 2] = [
    (
        "rosbags",
        "import sys; from rosbags.rosbag2 import Reader\n\
         with Reader(sys.argv[1]) as bag: assert sum(1 for _ in bag.messages()) == int(sys.argv[2])",
    ),
    (
        "mcap",
        "import sys; from mcap.reader import make_reader\n\
         bag = make_reader(open(sys.argv[1] + '/bag_0.mcap', 'rb'), validate_crcs=True)\n\
         assert sum(1 for _ in bag.iter_messages()) == int(sys.argv[2])",
    ),
];

/// The recorder should take at most this many times the CPU time of `dd`.
const TARGET: f64 = 1.3;

/// Validating and repairing must take less memory than this, however long the file is.
const MAX_MEMORY: u64 = 64_000_000;

/// Prints what each program costs. Returns false if a message was lost or a program failed.
fn run(options: &Options) -> bool {
    let bag = options.folder.join("bag");
    if bag.exists() {
        println!("{} exists already; remove it, or name another --folder", bag.display());
        return false;
    }
    let good = if options.follow { follow::measure(options, &bag) } else { measure(options, &bag) };
    // Remove only the bag, and leave the rest of the folder alone.
    let _ = std::fs::remove_dir_all(&bag);
    good
}

/// One recording, and `dd` after it.
struct Round {
    /// Seconds of CPU time of the recorder and of `dd`.
    times: (f64, f64),
    recorded: u64,
}

/// Lets the recorder and `dd` take turns, because the cost of the kernel's cache varies much. Reads the last bag.
fn measure(options: &Options, bag: &Path) -> bool {
    let round = |_| {
        let _ = std::fs::remove_dir_all(bag);
        write(options, bag)
    };
    let Some(rounds) = (0..options.rounds).map(round).collect::<Option<Vec<_>>>() else { return false };
    compare(&rounds);
    let is_complete = rounds.iter().all(|round| round.recorded == options.images());
    if !is_complete {
        println!("FAILED: images were lost; if dd is slower than the cameras, too, try fewer --cameras");
    }
    rounds.last().is_some_and(|last| read(options, bag, last.recorded)) && is_complete
}

fn compare(rounds: &[Round]) {
    let (mut recorder, mut baseline): (Vec<f64>, Vec<f64>) = rounds.iter().map(|round| round.times).unzip();
    recorder.sort_by(f64::total_cmp);
    baseline.sort_by(f64::total_cmp);
    for (name, at) in [("medians", baseline.len() / 2), ("best rounds", 0)] {
        let ratio = recorder[at] / baseline[at];
        let verdict = if ratio <= TARGET { "met" } else { "NOT met" };
        println!(
            "record / dd, {name}: {:.2} s / {:.2} s = {ratio:.2}; the target of {TARGET} is {verdict}",
            recorder[at], baseline[at]
        );
    }
}

/// Records the cameras. Then `dd` writes the same bytes, an image at a time. Both wait for the disk at their end.
/// `None`: a program has failed.
fn write(options: &Options, bag: &Path) -> Option<Round> {
    let counters: &'static Counters = shared();
    warm_memory(options);
    let cameras: Vec<_> = (0..options.cameras).map(|number| start(|| roles::send(counters, options, number))).collect();
    let recorder = cost("record", || roles::record(counters, options.cameras, bag));
    let failed = cameras.into_iter().filter(|camera| exit_code(*camera) != Some(0)).count();
    let (sent, recorded) = (counters.sent.load(Relaxed), counters.recorded.load(Relaxed));
    let copy = bag.join("copy");
    let mut dd = Command::new("dd");
    dd.args([format!("if={}/bag_0.mcap", bag.display()), format!("of={}", copy.display()), format!("bs={IMAGE}")]);
    warm_memory(options);
    let baseline = cost_of_program("dd", dd.args(["conv=fdatasync", "status=none"]));
    let _ = std::fs::remove_file(copy);
    let images = recorded as f64;
    println!("  {recorded} of {sent} images recorded, {:.1} GB", images * IMAGE as f64 / 1e9);
    println!("  dd writes as fast as {:.1} cameras send", images / baseline.elapsed / f64::from(RATE));
    (recorder.succeeded && baseline.succeeded && failed == 0)
        .then_some(Round { times: (recorder.cpu_time, baseline.cpu_time), recorded })
}

/// Allocates and frees memory, so that the page cache of the next file gets recently used pages. In a virtual machine,
/// memory that was free for some seconds costs several times as much. That would favour the recorder, which runs right
/// after a bag was removed.
fn warm_memory(options: &Options) {
    const MAX_WARMED_BYTES: usize = 3 << 30;
    std::hint::black_box(vec![1u8; MAX_WARMED_BYTES.min(2 * IMAGE * options.images() as usize)]);
}

/// Reads the bag with each reader, and finally repairs it.
fn read(options: &Options, bag: &Path, images: u64) -> bool {
    let file = bag.join("bag_0.mcap");
    let mut costs = vec![cost("tail", || roles::read(&file, images)), cost("play", || roles::play(bag, images))];
    if let Some(python) = &options.python {
        for (name, code) in READERS {
            costs.push(cost_of_program(name, Command::new(python).args(["-c", code]).arg(bag).arg(images.to_string())));
        }
    }
    let small =
        [cost("validate", || roles::check(&file, images)), cost("repair", || roles::cut_and_repair(&file, images))];
    let is_small = small.iter().all(|cost| cost.memory < MAX_MEMORY);
    if !is_small {
        println!("FAILED: validate and repair may take {} MB", MAX_MEMORY / 1_000_000);
    }
    is_small && costs.iter().chain(&small).all(|cost| cost.succeeded)
}

/// What a process has used.
struct Cost {
    succeeded: bool,
    /// Seconds of CPU time.
    cpu_time: f64,
    /// Seconds from its start to its end.
    elapsed: f64,
    /// The process's peak resident memory in bytes, including shared memory.
    memory: u64,
}

/// Runs `body` in a child process, and prints the child's CPU time and memory.
fn cost(name: &str, body: impl FnOnce() -> i32) -> Cost {
    let begun = Instant::now();
    let (code, usage) = exit_code_and_usage(start(body));
    let succeeded = code == Some(0);
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    let (cpu_time, elapsed) = (seconds(usage.ru_utime) + seconds(usage.ru_stime), begun.elapsed().as_secs_f64());
    let (memory, verdict) = (usage.ru_maxrss as u64 * 1024, if succeeded { "" } else { "; FAILED" });
    println!(
        "{name:9} {cpu_time:6.2} s of CPU time in {elapsed:6.2} s, {:4} MB of memory{verdict}",
        memory / 1_000_000
    );
    Cost { succeeded, cpu_time, elapsed, memory }
}

/// Like [`cost`], for an external program.
fn cost_of_program(name: &str, command: &mut Command) -> Cost {
    cost(name, || {
        let error = command.exec();
        eprintln!("cannot start {:?}: {error}", command.get_program());
        1
    })
}

fn main() -> std::process::ExitCode {
    let options = Options::parse();
    in_own_directory(|_| run(&options))
}
