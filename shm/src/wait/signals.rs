//! The signal handler that interrupts the waits of this process, and the handlers that it replaces. A signal is *armed*
//! while at least one `Interrupt` wants it handled in this way.
//!
//! Other code installs handlers too, and may remember this one. rclpy, for example, calls the handler that it replaced
//! from its own, and puts it back when it shuts down. So this handler may be called, or be installed again, when no
//! [`Interrupt`](super::Interrupt) is left.
//!
//! The kernel usually delivers a signal to the main thread, even if that thread is busy. Redirecting it to another
//! thread would be faster, but then a system call in which the main thread sleeps would not be interrupted.
//!
//! # Rules
//! 1. When the last `Interrupt` of a signal is dropped, it puts the earlier handler back, but only if this handler is
//!    still installed. A handler that other code has installed since stays.
//! 2. If this handler is called for a signal that no `Interrupt` has armed, it does what would have happened without
//!    it.

use std::io;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use libc::{c_int, c_void, sigaction, siginfo_t};

use super::doorbells;
use crate::lock::ForkSafe;

/// A signal that was armed. It stays in the list as long as our handler may be called for it.
struct Armed {
    signal: c_int,
    /// How many `Interrupt`s have armed the signal.
    users: usize,
    /// The handler that ours replaced the first time. It is also stored in [`ORIGINAL`].
    original: sigaction,
    /// A handler that ours replaced when the signal was armed again later. That handler may still call ours.
    later: Option<sigaction>,
}

static ARMED: ForkSafe<Vec<Armed>> = ForkSafe::new(Vec::new());

const SIGNALS: usize = 65;

/// Bit n is set while signal n + 1 is armed.
static INTERRUPTING: AtomicU64 = AtomicU64::new(0);

/// For each signal, the handler that ours replaced the first time. It has the bit [`WITH_INFO`] if it takes three
/// arguments.
static ORIGINAL: [AtomicUsize; SIGNALS] = [const { AtomicUsize::new(libc::SIG_DFL) }; SIGNALS];

/// A flag in [`ORIGINAL`]. No address of a function has this bit set.
const WITH_INFO: usize = 1 << (usize::BITS - 1);

type PlainHandler = extern "C" fn(c_int);
type InfoHandler = extern "C" fn(c_int, *mut siginfo_t, *mut c_void);

fn bit(signal: c_int) -> u64 {
    1u64.checked_shl(signal.wrapping_sub(1) as u32).unwrap_or(0)
}

pub(super) fn arm(signal: c_int) -> io::Result<()> {
    let mut armed = ARMED.lock();
    let known = armed.iter_mut().find(|known| known.signal == signal);
    if let Some(known) = known.filter(|known| known.users > 0) {
        known.users += 1;
        return Ok(());
    }
    // Set the bit before installing the handler, because the signal may arrive at once.
    INTERRUPTING.fetch_or(bit(signal), Ordering::Relaxed);
    let displaced = swap_handler(signal, Some(&ours())).inspect_err(|_| clear_armed_bit(signal))?;
    match armed.iter_mut().find(|known| known.signal == signal) {
        Some(known) => {
            known.users = 1;
            known.later = Some(displaced).filter(|displaced| !is_ours(displaced));
        }
        None => {
            let flag = if displaced.sa_flags & libc::SA_SIGINFO == 0 { 0 } else { WITH_INFO };
            ORIGINAL[signal as usize].store(displaced.sa_sigaction | flag, Ordering::Relaxed);
            armed.push(Armed { signal, users: 1, original: displaced, later: None });
        }
    }
    Ok(())
}

pub(super) fn disarm(signal: c_int) {
    let mut armed = ARMED.lock();
    let Some(at) = armed.iter().position(|known| known.signal == signal) else { return };
    armed[at].users -= 1;
    if armed[at].users > 0 {
        return;
    }
    if swap_handler(signal, None).is_ok_and(|now| is_ours(&now)) {
        // After restoring a later handler, keep the entry: that handler may still call ours.
        let displaced = armed[at].later.take().unwrap_or_else(|| armed.swap_remove(at).original);
        // This cannot fail: the kernel has accepted the handler for this signal before.
        let _ = swap_handler(signal, Some(&displaced));
    }
    clear_armed_bit(signal);
}

fn clear_armed_bit(signal: c_int) {
    INTERRUPTING.fetch_and(!bit(signal), Ordering::Relaxed);
}

/// Our handler. With SA_RESTART the signal ends only our waits, and no other system call of the program.
fn ours() -> sigaction {
    // SAFETY: a structure of integers and optional pointers, for which zeros are valid.
    let mut action: sigaction = unsafe { std::mem::zeroed() };
    action.sa_sigaction = on_signal as InfoHandler as usize;
    action.sa_flags = libc::SA_RESTART | libc::SA_ONSTACK | libc::SA_SIGINFO;
    action
}

fn is_ours(action: &sigaction) -> bool {
    action.sa_sigaction == on_signal as InfoHandler as usize
}

/// Returns the current handler of a signal, and installs `new` if that is given.
fn swap_handler(signal: c_int, new: Option<&sigaction>) -> io::Result<sigaction> {
    let mut old = MaybeUninit::uninit();
    // SAFETY: both structs live through the call, which fills `old` when it succeeds; the handler is async-signal-safe
    // and stays loaded (rcl never unloads a middleware).
    unsafe {
        if libc::sigaction(signal, new.map_or(std::ptr::null(), std::ptr::from_ref), old.as_mut_ptr()) != 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(old.assume_init())
    }
}

/// The handler. It calls only atomic operations and futex wakes, which keep errno.
extern "C" fn on_signal(signal: c_int, info: *mut siginfo_t, context: *mut c_void) {
    if INTERRUPTING.load(Ordering::Relaxed) & bit(signal) != 0 {
        return doorbells::interrupt_process();
    }
    match ORIGINAL.get(signal as usize).map_or(libc::SIG_IGN, |original| original.load(Ordering::Relaxed)) {
        libc::SIG_IGN => {}
        libc::SIG_DFL => raise_with_default_action(signal),
        // SAFETY: the arguments are those that the handler would have received without ours.
        handler if handler & WITH_INFO != 0 => unsafe {
            std::mem::transmute::<usize, InfoHandler>(handler & !WITH_INFO)(signal, info, context);
        },
        // SAFETY: the address of a handler that the program had installed.
        handler => unsafe { std::mem::transmute::<usize, PlainHandler>(handler)(signal) },
    }
}

/// Gives the signal its default effect as soon as our handler has returned. Does nothing if other code has installed a
/// handler since.
fn raise_with_default_action(signal: c_int) {
    if swap_handler(signal, None).is_ok_and(|now| is_ours(&now)) {
        // SAFETY: the default is a handler for every signal that has one; both calls are async-signal-safe.
        unsafe {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        }
    }
}
