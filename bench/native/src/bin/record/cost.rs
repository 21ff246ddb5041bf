//! Measures the CPU time and memory of a process.

use nix::libc;
use nix::unistd::Pid;
use shoal_tests::process::{die_with_parent, fork_into};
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

/// Runs `body` in a child process that is killed when this process exits.
pub(super) fn start(body: impl FnOnce() -> i32) -> Pid {
    let child = fork_into(|| {
        die_with_parent();
        body()
    });
    child.expect("a process")
}

/// Waits for a child. Returns whether it succeeded, and its resource usage.
pub(super) fn end(child: Pid) -> (bool, libc::rusage) {
    // SAFETY: zeros are a valid `rusage`, and both pointers outlive the call.
    unsafe {
        let (mut status, mut usage) = (0, std::mem::zeroed());
        (libc::wait4(child.as_raw(), &mut status, 0, &mut usage) > 0 && status == 0, usage)
    }
}

/// Runs `body` in a child process, and prints the child's CPU time and memory.
pub(super) fn cost(name: &str, body: impl FnOnce() -> i32) -> Cost {
    let begun = Instant::now();
    let (is_good, usage) = end(start(body));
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
