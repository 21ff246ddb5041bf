//! Forks, reaps and kills child processes, and sends them signals on behalf of other processes.

use super::procfs;
use crate::protocol::FORWARDED_SIGNAL;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, Pid, getuid};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs `body` in a new process, which exits with the result. The calling process must have a single thread.
pub fn fork(body: impl FnOnce() -> i32) -> nix::Result<Pid> {
    // SAFETY: no other thread can hold a lock, so the child may do everything.
    match unsafe { nix::unistd::fork() }? {
        ForkResult::Parent { child } => Ok(child),
        ForkResult::Child => {
            let status = catch_unwind(AssertUnwindSafe(body)).unwrap_or(101);
            // SAFETY: this ends the process, without the destructors of what belongs to the parent.
            unsafe { libc::_exit(status) }
        }
    }
}

/// Makes this process the parent of its descendants whose parents have died.
pub fn adopt_orphans() -> nix::Result<()> {
    nix::sys::prctl::set_child_subreaper(true)
}

pub fn children() -> Vec<Pid> {
    procfs::processes().into_iter().filter(|pid| procfs::parent(*pid) == Some(Pid::this())).collect()
}

/// Kills and reaps all children except `spared`, then the children that they leave, and so on.
pub fn kill_descendants(spared: &[Pid]) {
    loop {
        let mut to_kill = children();
        to_kill.retain(|child| !spared.contains(child));
        if to_kill.is_empty() {
            return;
        }
        for child in &to_kill {
            let _ = kill(*child, Signal::SIGKILL);
        }
        for child in to_kill {
            while waitpid(child, None) == Err(Errno::EINTR) {}
        }
    }
}

pub enum Reaped {
    /// A child with its exit status.
    Exited(Pid, u8),
    /// A child with the signal that has ended it.
    Killed(Pid, i32),
    AllAlive,
    NoChildren,
}

/// Reaps a child that has ended. The kernel takes the same lock here as when it reports a death to a parent. So after
/// this call, SIGCHLD has been sent for each process that was seen dead before.
pub fn reap() -> Reaped {
    let mut status = 0;
    // SAFETY: the kernel writes an `int`. nix cannot decode the status after a real-time signal.
    match unsafe { libc::waitpid(-1, &mut status, libc::WNOHANG) } {
        0 => Reaped::AllAlive,
        ..0 => Reaped::NoChildren,
        pid if libc::WIFEXITED(status) => Reaped::Exited(Pid::from_raw(pid), libc::WEXITSTATUS(status) as u8),
        pid => Reaped::Killed(Pid::from_raw(pid), libc::WTERMSIG(status)),
    }
}

/// Sends any signal, also a real-time one, to a process or to one of its threads, as a [`FORWARDED_SIGNAL`].
pub fn send_signal(pid: Pid, tid: Option<Pid>, signal: i32, sender: Pid) {
    let code = if tid.is_some() { libc::SI_TKILL } else { libc::SI_USER };
    let origin = u64::from(getuid().as_raw()) << 32 | sender.as_raw() as u64;
    let info = signal_info(signal, libc::SI_QUEUE, origin, FORWARDED_SIGNAL | u64::from(code as u32));
    // SAFETY: `info` has the size of a `siginfo_t`.
    unsafe {
        match tid {
            Some(tid) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, pid.as_raw(), tid.as_raw(), signal, &info),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, pid.as_raw(), signal, &info),
        }
    };
}

/// A `siginfo_t`. `origin` has the PID and the user, or the ID of a timer and its overruns.
fn signal_info(signal: i32, code: i32, origin: u64, value: u64) -> [u64; 16] {
    let mut info = [0; 16];
    info[..4].copy_from_slice(&[signal as u64, u64::from(code as u32), origin, value]);
    info
}

/// Sends a signal with the code of a POSIX timer. `flock -w` ignores its timeout signal without that code.
pub fn send_timer_signal(pid: Pid, signal: i32, value: u64) {
    let info = signal_info(signal, libc::SI_TIMER, 0, value);
    // SAFETY: `info` has the size of a `siginfo_t`.
    unsafe { libc::syscall(libc::SYS_rt_sigqueueinfo, pid.as_raw(), signal, &info) };
}
