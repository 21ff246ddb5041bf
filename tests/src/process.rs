//! Forks processes, and sets up their namespaces and shared memory.
//!
//! Only a process with a single thread may use this: the child continues with a copy of the parent's memory, in which a
//! lock of another thread would stay locked.

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::mman::{MapFlags, ProtFlags, mmap_anonymous};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork};
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

/// The exit code of a child that panicked.
pub const PANICKED: i32 = 101;

/// Runs `body` in a child process. The child exits with the code that `body` returns. It runs no exit handlers, and no
/// destructors outside of `body`.
///
/// # Errors
/// The error of the system call.
pub fn fork_into(body: impl FnOnce() -> i32) -> nix::Result<Pid> {
    // SAFETY: this process has one thread, so no lock stays locked in the child. The child never returns from here.
    match unsafe { fork() }? {
        ForkResult::Parent { child } => Ok(child),
        ForkResult::Child => {
            let code = catch_unwind(AssertUnwindSafe(body)).unwrap_or(PANICKED);
            exit_now(code)
        }
    }
}

/// Ends this process without running exit handlers.
pub fn exit_now(code: i32) -> ! {
    // SAFETY: takes no pointer and does not return.
    unsafe { nix::libc::_exit(code) }
}

/// Like [`fork_into`], but in a new PID namespace, where the child has the PID 2. `first` gets the PID of the process
/// with PID 1 there: killing it kills the child, too. The returned process ends with the child's exit code.
///
/// # Errors
/// The error of the system call. If the process may not create namespaces, the child exits with 99.
pub fn fork_nested(first: impl FnOnce(Pid), body: impl FnOnce() -> i32) -> nix::Result<Pid> {
    fork_into(|| {
        let Ok(()) = unshare(CloneFlags::CLONE_NEWPID) else { return 99 };
        let Ok(init) = fork_into(|| end_as(fork_into(body))) else { return 99 };
        first(init);
        end_as(Ok(init))
    })
}

/// Waits for a child. Returns its exit code, or 128 plus the signal that ended it.
fn end_as(child: nix::Result<Pid>) -> i32 {
    match child.and_then(|child| waitpid(child, None)) {
        Ok(WaitStatus::Exited(_, code)) => code,
        Ok(WaitStatus::Signaled(_, signal, _)) => 128 + signal as i32,
        _ => PANICKED,
    }
}

/// Lets the kernel kill this process when its parent dies.
pub fn die_with_parent() {
    // This fails only for an invalid signal number.
    let _ = nix::sys::prctl::set_pdeathsig(Signal::SIGKILL);
}

/// Sends a signal. The process may have ended already.
pub fn signal(pid: Pid, signal: Signal) {
    let _ = kill(pid, signal);
}

/// Zeroed memory that this process shares with the children that it forks later. It is never freed.
pub fn shared<T>() -> &'static T
where
    T: Sync,
{
    let len = NonZeroUsize::new(size_of::<T>()).expect("not empty");
    // SAFETY: a fresh mapping, which replaces nothing.
    let at = unsafe { mmap_anonymous(None, len, ProtFlags::PROT_READ | ProtFlags::PROT_WRITE, MapFlags::MAP_SHARED) };
    let at = at.expect("enough memory");
    // SAFETY: the memory is page-aligned, large enough for T and never unmapped. The callers' types consist of atomics,
    // for which zero is a valid value.
    unsafe { at.cast().as_ref() }
}

/// Moves this process to a new mount namespace, with a tmpfs of `bytes` at `at`. The process must have a single thread.
///
/// # Errors
/// The error of the system call: EPERM if this process may not do it.
pub fn own_tmpfs(at: &Path, bytes: u64) -> nix::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    let none = None::<&str>;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)?;
    mount(Some("shoal-test"), at, Some("tmpfs"), MsFlags::empty(), Some(format!("size={bytes},mode=1777").as_str()))
}

/// Mounts the `/proc` of this process's PID namespace. Call [`own_tmpfs`] first.
///
/// # Errors
/// The error of the system call.
pub fn own_proc() -> nix::Result<()> {
    mount(Some("proc"), "/proc", Some("proc"), MsFlags::empty(), None::<&str>)
}
