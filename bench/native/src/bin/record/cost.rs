//! Measures the CPU time and memory of a process.

use nix::libc;
use shoal_bench_native::{exit_code_and_usage, start};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Instant;

/// What a process has used.
pub(super) struct Cost {
    pub(super) is_good: bool,
    /// Seconds of CPU time.
    pub(super) cpu_time: f64,
    /// Seconds from its start to its end.
    pub(super) elapsed: f64,
    /// The process's peak resident memory in bytes, including shared memory.
    pub(super) memory: u64,
}

/// Runs `body` in a child process, and prints the child's CPU time and memory.
pub(super) fn cost(name: &str, body: impl FnOnce() -> i32) -> Cost {
    let begun = Instant::now();
    let (code, usage) = exit_code_and_usage(start(body));
    let is_good = code == Some(0);
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    let (cpu_time, elapsed) = (seconds(usage.ru_utime) + seconds(usage.ru_stime), begun.elapsed().as_secs_f64());
    let (memory, verdict) = (usage.ru_maxrss as u64 * 1024, if is_good { "" } else { "; FAILED" });
    println!(
        "{name:9} {cpu_time:6.2} s of CPU time in {elapsed:6.2} s, {:4} MB of memory{verdict}",
        memory / 1_000_000
    );
    Cost { is_good, cpu_time, elapsed, memory }
}

/// Like [`cost`], for an external program.
pub(super) fn cost_of_program(name: &str, command: &mut Command) -> Cost {
    cost(name, || {
        let error = command.exec();
        eprintln!("cannot start {:?}: {error}", command.get_program());
        1
    })
}
