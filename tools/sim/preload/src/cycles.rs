//! Makes the cycle counter of x86-64 (`rdtsc`) follow virtual time.
//!
//! Programs depend on it: ZeroMQ caches the time until the counter has advanced, and Highway calibrates itself when it
//! is loaded. The CPU is set to trap each reading with SIGSEGV. So this module keeps that signal unblocked and its own
//! handler installed, and forwards real faults to the program's handler.

use crate::clock::tick;
use crate::handlers::{SA_SIGINFO, SigAction, SigInfo};
use crate::interpose::{getauxval, next_symbol, redirect, weak_symbol};
use crate::protocol::request;
use crate::supervisor::ask;
use crate::system::{EINVAL, SIGSET_SIZE, call, input, number, output, to_c};
use core::cell::UnsafeCell;
use core::ffi::c_int;
use core::mem::transmute;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const CYCLES_PER_NANOSECOND: u64 = 3;

const SIGSEGV: c_int = 11;
const SIGSEGV_BIT: u64 = 1 << (SIGSEGV - 1);
/// The two signals that glibc keeps for itself.
const RESERVED_BITS: u64 = 0b11 << 31;
const SIG_UNBLOCK: c_int = 1;
const SIG_DFL: usize = 0;
const SIG_IGN: usize = 1;
const SA_RESETHAND: u32 = 1 << 31;

const PR_GET_TSC: usize = 25;
const PR_SET_TSC: usize = 26;
const ENABLED: c_int = 1;
const TRAPPED: c_int = 2;

const DEFAULT: SigAction = SigAction { handler: SIG_DFL, mask: [0; 16], flags: 0, restorer: 0 };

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

struct ProgramSigAction(UnsafeCell<SigAction>);

// SAFETY: one thread runs at a time, and none yields during an access.
unsafe impl Sync for ProgramSigAction {}

/// What the program has set for SIGSEGV.
static PROGRAM_ACTION: ProgramSigAction = ProgramSigAction(UnsafeCell::new(DEFAULT));
/// The function of the C library below `sigaction`.
static SET_ACTION: AtomicUsize = AtomicUsize::new(0);

/// Traps the counter at the start of a program. Its threads and children inherit that.
pub fn trap() {
    // Skip Go programs. They block signals without the C library, so SIGSEGV could not be kept unblocked.
    if weak_symbol!("crosscall2") != 0 {
        return;
    }
    SET_ACTION.store(next_symbol(c"__libc_sigaction"), Relaxed);
    // SAFETY: each replacement has the contract of its name, and no constructor has started a thread yet.
    unsafe {
        let is_guarded = SET_ACTION.load(Relaxed) != 0
            && redirect(c"pthread_sigmask", set_mask as _)
            && redirect(c"sigaction", set_action as _);
        if is_guarded {
            set_action(SIGSEGV, &DEFAULT, core::ptr::null_mut());
            call(number::RT_SIGPROCMASK, [SIG_UNBLOCK as usize, input(&SIGSEGV_BIT), 0, SIGSET_SIZE]);
            call(number::PRCTL, [PR_SET_TSC, TRAPPED as usize]);
        }
    }
}

/// Suspends the trap. The dynamic loader of the next program reads the counter before it has a handler.
pub fn untrapped<T>(work: impl FnOnce() -> T) -> T {
    let mut mode = ENABLED;
    // SAFETY: the only pointer is that to `mode`, where the kernel writes an `int`.
    unsafe {
        call(number::PRCTL, [PR_GET_TSC, output(&mut mode)]);
        call(number::PRCTL, [PR_SET_TSC, ENABLED as usize]);
        let result = work();
        call(number::PRCTL, [PR_SET_TSC, mode as usize]);
        result
    }
}

/// `pthread_sigmask`, on which `sigprocmask` is built.
unsafe extern "C" fn set_mask(how: c_int, new: *const u64, old: *mut u64) -> c_int {
    // x86-64 never raises SIGSTKFLT, so its bit can remember that the program has blocked SIGSEGV.
    const SPARE_BIT: u64 = 1 << 15;
    let never_blocked = if how == SIG_UNBLOCK { 0 } else { SIGSEGV_BIT | RESERVED_BITS };
    let copy_bit = |set: u64, from: u64, to: u64| if set & from != 0 { set | to } else { set };
    // SAFETY: these are the caller's arguments, with a copy of the new set.
    unsafe {
        let new = new.as_ref().map(|set| copy_bit(*set, SIGSEGV_BIT, SPARE_BIT) & !never_blocked);
        let error =
            call(number::RT_SIGPROCMASK, [how as usize, new.as_ref().map_or(0, input), old as usize, SIGSET_SIZE]);
        if error == 0 && !old.is_null() {
            *old = copy_bit(*old, SPARE_BIT, SIGSEGV_BIT);
        }
        -error as c_int
    }
}

fn install(signal: c_int, new: Option<&SigAction>, old: *mut SigAction) -> c_int {
    type Set = extern "C" fn(c_int, Option<&SigAction>, *mut SigAction) -> c_int;
    // SAFETY: `trap` has found the function, which has the signature of `sigaction`.
    unsafe { transmute::<usize, Set>(SET_ACTION.load(Relaxed))(signal, new, old) }
}

/// `sigaction`, on which `signal` is built.
unsafe extern "C" fn set_action(signal: c_int, new: *const SigAction, old: *mut SigAction) -> c_int {
    if !(1..=64).contains(&signal) || RESERVED_BITS >> (signal - 1) & 1 != 0 {
        return to_c(EINVAL) as c_int;
    }
    // SAFETY: the caller passes an action, or null.
    let mut new = unsafe { new.as_ref() }.copied();
    if signal != SIGSEGV {
        if let Some(action) = &mut new {
            action.mask[0] &= !SIGSEGV_BIT;
        }
        return install(signal, new.as_ref(), old);
    }
    // SAFETY: the caller passes room for an action, or null. `ProgramSigAction` explains the access to the cell.
    unsafe {
        if !old.is_null() {
            old.write(*PROGRAM_ACTION.0.get());
        }
        let Some(action) = new else { return 0 };
        *PROGRAM_ACTION.0.get() = action;
        let flags = (action.flags | SA_SIGINFO) & !SA_RESETHAND;
        install(
            SIGSEGV,
            Some(&SigAction { handler: on_fault as *const () as usize, flags, ..action }),
            core::ptr::null_mut(),
        )
    }
}

unsafe extern "C" fn on_fault(_signal: c_int, info: &SigInfo, context: &mut Context) {
    const SI_KERNEL: c_int = 0x80;
    const RDTSC: &[u8] = b"\x0f\x31";
    const RDTSCP: &[u8] = b"\x0f\x01\xf9";
    // SAFETY: with this code the CPU has refused an instruction, so the instruction is readable up to where it differs.
    let is_at =
        |code: &[u8]| info.code == SI_KERNEL && (0..code.len()).all(|at| unsafe { *context.rip.add(at) } == code[at]);
    let Some(code) = [RDTSC, RDTSCP].into_iter().find(|code| is_at(code)) else { return forward_fault(info, context) };
    let cycles = read_counter(context.rip as usize);
    context.rax = cycles & 0xffff_ffff;
    context.rdx = cycles >> 32;
    if code == RDTSCP {
        context.rcx = 0;
    }
    context.rip = context.rip.wrapping_add(code.len());
}

fn read_counter(reader: usize) -> u64 {
    const AT_SYSINFO_EHDR: core::ffi::c_ulong = 33;
    const VDSO_SIZE: usize = 8192;
    // SAFETY: there are no pointers.
    if reader.wrapping_sub(unsafe { getauxval(AT_SYSINFO_EHDR) } as usize) >= VDSO_SIZE {
        return tick() * CYCLES_PER_NANOSECOND;
    }
    // The reader is the vDSO, which would compute a wrong time from a virtual counter.
    ask(request::REAL_CLOCK, []);
    // SAFETY: each x86-64 has the instruction.
    untrapped(|| unsafe { core::arch::x86_64::_rdtsc() })
}

/// Does for a real fault what the kernel would have done.
fn forward_fault(info: &SigInfo, context: &mut Context) {
    type Handler = extern "C" fn(c_int, &SigInfo, &mut Context);
    let was_sent = info.code <= 0;
    // SAFETY: `ProgramSigAction` explains the access to the cell. A handler ignores any extra arguments.
    unsafe {
        let action = *PROGRAM_ACTION.0.get();
        match action.handler {
            SIG_IGN if was_sent => {}
            // Restore the default action. A real fault then recurs by itself, and a sent signal is sent again.
            SIG_DFL | SIG_IGN => {
                install(SIGSEGV, Some(&DEFAULT), core::ptr::null_mut());
                if was_sent {
                    call(number::TKILL, [call(number::GETTID, []) as usize, SIGSEGV as usize]);
                }
            }
            handler => {
                if action.flags & SA_RESETHAND != 0 {
                    *PROGRAM_ACTION.0.get() = DEFAULT;
                }
                transmute::<usize, Handler>(handler)(SIGSEGV, info, context);
            }
        }
    }
}
