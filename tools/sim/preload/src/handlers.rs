//! Wraps signal handlers, to restore the original `si_code` of their signals. In a run each signal comes from the
//! supervisor, as a [`FORWARDED_SIGNAL`], but glibc for example ignores its two internal signals unless they come from
//! `tgkill`.

use crate::interpose::next_symbol;
use crate::protocol::{FAULTS, FORWARDED_SIGNAL};
use crate::system::{SIGSET_SIZE, call, input, number, output};
use core::ffi::{CStr, c_int};
use core::mem::transmute;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const SIG_IGN: usize = 1;
/// With these, glibc cancels a thread, and changes the user of all threads.
const GLIBC_SIGNALS: [usize; 2] = [32, 33];

/// The program's handlers that [`on_signal`] wraps, by signal number.
static HANDLERS: [AtomicUsize; 65] = [const { AtomicUsize::new(0) }; 65];
static SET_ACTION: AtomicUsize = AtomicUsize::new(0);
static SET_HANDLER: AtomicUsize = AtomicUsize::new(0);

/// The beginning of a `siginfo_t`.
#[repr(C)]
pub struct SigInfo {
    _signal_and_error: [c_int; 2],
    pub code: c_int,
    _sender: u64,
    value: u64,
}

impl SigInfo {
    pub fn restore_code(&mut self) {
        const SI_QUEUE: c_int = -1;
        if self.code == SI_QUEUE && self.value >> 32 == FORWARDED_SIGNAL >> 32 {
            self.code = core::mem::take(&mut self.value) as c_int;
        }
    }
}

/// glibc's `struct sigaction`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SigAction {
    pub handler: usize,
    pub mask: [u64; 16],
    pub flags: u32,
    pub restorer: usize,
}

pub const SA_SIGINFO: u32 = 4;

/// Resolves the real functions in advance, because a signal handler must not call the dynamic loader.
pub fn prepare() {
    resolved(&SET_ACTION, c"sigaction");
    resolved(&SET_HANDLER, c"signal");
}

/// A sanitizer may need a function before [`prepare`] has run.
fn resolved(address: &AtomicUsize, name: &CStr) -> usize {
    if address.load(Relaxed) == 0 {
        address.store(next_symbol(name), Relaxed);
    }
    address.load(Relaxed)
}

unsafe extern "C" fn on_signal(signal: c_int, info: *mut SigInfo, context: usize) {
    type Handler = unsafe extern "C" fn(c_int, *mut SigInfo, usize);
    // SAFETY: only the kernel knows this function. The handler of the signal was stored before it was installed.
    unsafe {
        (*info).restore_code();
        transmute::<usize, Handler>(HANDLERS[signal as usize].load(Relaxed))(signal, info, context);
    }
}

/// Puts [`on_signal`] between the kernel and a handler.
fn wrap(signal: usize, handler: &mut usize) {
    let own = on_signal as *const () as usize;
    if *handler > SIG_IGN && *handler != own {
        HANDLERS[signal].store(core::mem::replace(handler, own), Relaxed);
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sigaction(signal: c_int, new: *const SigAction, old: *mut SigAction) -> c_int {
    type Set = unsafe extern "C" fn(c_int, Option<&SigAction>, *mut SigAction) -> c_int;
    let index = signal as usize;
    let wrapped_before = HANDLERS.get(index).map(|handler| handler.load(Relaxed));
    // The handlers of faults inspect the stack, and stay as they are.
    let can_wrap = wrapped_before.is_some() && !FAULTS.contains(&signal) && !GLIBC_SIGNALS.contains(&index);
    // SAFETY: the caller passes an action and room for one, or null. The C library has the function.
    unsafe {
        let mut new = new.as_ref().copied();
        if let Some(action) = new.as_mut().filter(|action| can_wrap && action.flags & SA_SIGINFO != 0) {
            wrap(index, &mut action.handler);
        }
        let result = transmute::<usize, Set>(resolved(&SET_ACTION, c"sigaction"))(signal, new.as_ref(), old);
        if result == 0 && !old.is_null() && (*old).handler == on_signal as *const () as usize {
            (*old).handler = wrapped_before.unwrap_or(0);
        }
        result
    }
}

/// Never returns [`on_signal`], because a program may call the returned handler with only one argument.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn signal(number: c_int, handler: usize) -> usize {
    type Set = unsafe extern "C" fn(c_int, usize) -> usize;
    // SAFETY: the C library has the function, and these are the caller's arguments.
    let old = unsafe { transmute::<usize, Set>(resolved(&SET_HANDLER, c"signal"))(number, handler) };
    if old == on_signal as *const () as usize {
        return HANDLERS[number as usize].load(Relaxed);
    }
    old
}

/// Call this after a function that may have installed a handler of glibc, and before the next scheduling point.
pub fn wrap_glibc_handlers() {
    for signal in GLIBC_SIGNALS {
        // The kernel's `struct sigaction` begins with the handler.
        let mut action = [0_usize; 4];
        // SAFETY: `action` is large enough, and the new handler has the signature of the old one.
        unsafe {
            call(number::RT_SIGACTION, [signal, 0, output(&mut action), SIGSET_SIZE]);
            wrap(signal, &mut action[0]);
            call(number::RT_SIGACTION, [signal, input(&action), 0, SIGSET_SIZE]);
        }
    }
}
