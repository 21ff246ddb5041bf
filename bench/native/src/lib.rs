//! Starts and ends the processes of the benchmarks that need no ROS. Each benchmark is a folder in `src/bin`.
//!
//! Unlike the other benchmarks, these fork, so that their processes share counters in memory instead of a pipe.

use nix::libc;
use nix::unistd::Pid;
use shoal_tests::process::{die_with_parent, fork_into};

/// Runs `body` in a child process that is killed when this process exits. `body` returns the exit code.
pub fn start(body: impl FnOnce() -> i32) -> Pid {
    let child = fork_into(|| {
        die_with_parent();
        body()
    });
    child.expect("a process")
}

/// Waits for a child. Returns its exit code, or `None` if it was killed.
pub fn exit_code(child: Pid) -> Option<i32> {
    exit_code_and_usage(child).0
}

/// Like [`exit_code`], and also returns the resources that the child has used.
pub fn exit_code_and_usage(child: Pid) -> (Option<i32>, libc::rusage) {
    let mut status = 0;
    // SAFETY: zeros are a valid `rusage`.
    let mut usage = unsafe { std::mem::zeroed() };
    // SAFETY: both pointers outlive the call.
    let has_ended = unsafe { libc::wait4(child.as_raw(), &mut status, 0, &mut usage) } > 0;
    let has_exited = has_ended && libc::WIFEXITED(status);
    (has_exited.then(|| libc::WEXITSTATUS(status)), usage)
}
