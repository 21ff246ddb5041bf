//! The signals that `shoal sim` itself gets.

use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::Pid;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::time::Duration;

/// Notifies a supervisor that nobody waits for its run any more.
pub const ORPHANED: Signal = Signal::SIGUSR1;

static COUNT: AtomicU32 = AtomicU32::new(0);
static IS_ORPHAN: AtomicBool = AtomicBool::new(false);

extern "C" fn on_signal(signal: i32) {
    if signal == ORPHANED as i32 {
        IS_ORPHAN.store(true, Relaxed);
    } else if signal != libc::SIGCHLD {
        COUNT.fetch_add(1, Relaxed);
    }
}

fn set(signal: Signal, handler: SigHandler) -> nix::Result<()> {
    // SAFETY: the only handler of this module changes atomics and nothing else.
    unsafe { sigaction(signal, &SigAction::new(handler, SaFlags::SA_RESTART, SigSet::empty())) }.map(drop)
}

/// Counts SIGINT and SIGTERM from now on, and lets SIGCHLD end a [`sleep`].
pub fn catch() -> nix::Result<()> {
    let signals = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGCHLD, ORPHANED];
    signals.into_iter().try_for_each(|signal| set(signal, SigHandler::Handler(on_signal)))
}

/// For a supervisor: detaches from the terminal's signals, and requests [`ORPHANED`] when the parent dies.
pub fn follow(parent: Pid) -> nix::Result<()> {
    nix::unistd::setsid()?;
    nix::sys::prctl::set_pdeathsig(ORPHANED)?;
    IS_ORPHAN.fetch_or(Pid::parent() != parent, Relaxed);
    Ok(())
}

/// For the command: undoes what a shell sets for a background job, which must not change the run.
pub fn reset() -> nix::Result<()> {
    let signals = [Signal::SIGINT, Signal::SIGQUIT, Signal::SIGHUP, Signal::SIGTERM, Signal::SIGCHLD, ORPHANED];
    for signal in signals {
        set(signal, SigHandler::SigDfl)?;
    }
    SigSet::empty().thread_set_mask()
}

/// How often the user has asked to stop.
pub fn count() -> u32 {
    COUNT.load(Relaxed)
}

pub fn is_orphan() -> bool {
    IS_ORPHAN.load(Relaxed)
}

/// Sleeps until a signal comes, at most for `time`.
pub fn sleep(time: Duration) {
    let _ = nix::poll::ppoll(&mut [], Some(time.into()), None);
}
