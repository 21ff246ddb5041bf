//! The cycle counter of x86-64, while the constructors of libraries run.
//!
//! Some libraries time themselves there, such as Highway, which Nav2's map server loads. What they allocate depends on
//! the result, and moves the whole heap. The trap cannot stay on, because programs install their own handlers for
//! SIGSEGV, and because the dynamic loader of the next program reads the counter.

use crate::system::{call, hidden, number, output};
use core::ffi::{c_char, c_int, c_void};
use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

const SIGSEGV: c_int = 11;
const PR_GET_TSC: usize = 25;
const PR_SET_TSC: usize = 26;
const ENABLED: c_int = 1;
const TRAPPED: c_int = 2;

/// glibc's `struct sigaction`.
#[repr(C)]
#[derive(Default)]
struct Action {
    handler: usize,
    mask: [u64; 16],
    flags: c_int,
    restorer: usize,
}

/// The beginning of a `ucontext_t`.
#[repr(C)]
struct Context {
    _before: [u64; 17],
    rdx: u64,
    rax: u64,
    rcx: u64,
    _rsp: u64,
    rip: *const u8,
}

extern "C" {
    fn sigaction(signal: c_int, new: *const Action, old: *mut Action) -> c_int;
    fn sigprocmask(how: c_int, new: *const [u64; 16], old: *mut [u64; 16]) -> c_int;
}

fn mode() -> c_int {
    let mut mode = ENABLED;
    // SAFETY: the kernel writes an `int`.
    unsafe { call(number::PRCTL, [PR_GET_TSC, output(&mut mode)]) };
    mode
}

fn set_mode(mode: c_int) {
    // SAFETY: there are no pointers.
    unsafe { call(number::PRCTL, [PR_SET_TSC, mode as usize]) };
}

fn replace_action(new: Option<&Action>) -> Action {
    let mut old = Action::default();
    // SAFETY: both are `struct sigaction`, and each handler has been installed before or is `on_fault`.
    unsafe { sigaction(SIGSEGV, new.map_or(core::ptr::null(), core::ptr::from_ref), &mut old) };
    old
}

unsafe extern "C" fn on_fault(_signal: c_int, info: &[c_int; 3], context: &mut Context) {
    const SI_KERNEL: c_int = 0x80;
    static CYCLES: AtomicU64 = AtomicU64::new(0);
    // SAFETY: with this code the CPU has refused an instruction, so that instruction is readable up to where it differs.
    let has =
        |code: &[u8]| info[2] == SI_KERNEL && (0..code.len()).all(|at| unsafe { *context.rip.add(at) } == code[at]);
    let Some(code) = [&b"\x0f\x31"[..], b"\x0f\x01\xf9"].into_iter().find(|code| has(code)) else {
        // This is a crash. It happens again, without the handler.
        replace_action(Some(&Action::default()));
        return;
    };
    let cycles = CYCLES.fetch_add(100, Relaxed);
    context.rax = cycles & 0xffff_ffff;
    context.rdx = cycles >> 32;
    if code.len() == 3 {
        context.rcx = 0;
    }
    context.rip = context.rip.wrapping_add(code.len());
}

/// Makes the counter of this thread count its readings. Returns the previous action, unless nothing has changed.
fn start_trapping() -> Option<Action> {
    const SA_SIGINFO: c_int = 4;
    let mut blocked = [0; 16];
    // SAFETY: `blocked` is a `sigset_t`.
    unsafe { sigprocmask(0, core::ptr::null(), &mut blocked) };
    if mode() == TRAPPED || blocked[0] & 1 << (SIGSEGV - 1) != 0 {
        return None;
    }
    let previous = replace_action(Some(&Action {
        handler: on_fault as *const () as usize,
        flags: SA_SIGINFO,
        ..Action::default()
    }));
    set_mode(TRAPPED);
    Some(previous)
}

fn stop_trapping(previous: &Action) {
    set_mode(ENABLED);
    if replace_action(None).handler == on_fault as *const () as usize {
        replace_action(Some(previous));
    }
}

/// Traps the counter at the start of a program.
pub fn trap() {
    start_trapping();
}

/// Ends [`trap`].
pub fn release() {
    stop_trapping(&Action::default());
}

/// Suspends the trap for a call that starts a thread or a program, which would inherit it.
pub fn untrapped<T>(work: impl FnOnce() -> T) -> T {
    let before = mode();
    set_mode(ENABLED);
    let result = work();
    set_mode(before);
    result
}

type Open = unsafe extern "C" fn(*const c_char, c_int) -> *mut c_void;

#[no_mangle]
unsafe extern "C" fn dlopen(path: *const c_char, flags: c_int) -> *mut c_void {
    static REAL: AtomicUsize = AtomicUsize::new(0);
    if REAL.load(Relaxed) == 0 {
        REAL.store(hidden(c"dlopen"), Relaxed);
    }
    // SAFETY: the C library has this function, and `path` is null or a C string.
    unsafe {
        let real = core::mem::transmute::<usize, Open>(REAL.load(Relaxed));
        if !path.is_null() && *path == b'/' as c_char {
            return open_trapped(real, path, flags);
        }
        // This has to be a tail call: the search for a name depends on the library that calls. A test checks that.
        real(path, flags)
    }
}

#[inline(never)]
unsafe fn open_trapped(real: Open, path: *const c_char, flags: c_int) -> *mut c_void {
    let previous = start_trapping();
    // SAFETY: these are the arguments of the caller of `dlopen`.
    let library = unsafe { real(path, flags) };
    if let Some(previous) = previous {
        stop_trapping(&previous);
    }
    library
}
