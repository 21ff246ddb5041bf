//! Handles the faults that reading or writing shared memory can cause in this process.
//!
//! **Missing pages.** A mapped file may be truncated, as its owner does before removing it. Or a released page is
//! touched while the file system is full. The kernel responds to such a read with the signal SIGBUS, which would end
//! the process. Checking the length first does not help, because the file can change right after the check.
//!
//! **Edited messages.** A program may write into a message that it has on loan. The message is in its publisher's
//! memory, which is mapped for reading only. The kernel responds to the first write with SIGSEGV.
//!
//! So this process installs a handler for both signals:
//! 1. Each mapping is listed in the table [`MAPPINGS`] from the moment that it is made until just before it is
//!    unmapped. A thread that faults in a mapping is using it, so the mapping is still listed.
//! 2. If a page is gone, the handler maps a page of zeros in its place, which only this process sees. It records in the
//!    entry that the mapping is not whole any more, and the read runs again. The zeros are checked like everything that
//!    a peer may have written.
//! 3. If the mapping was made with `Protection::Edit`, the handler records the edit and makes the mapping writable. The
//!    kernel then copies each page that the program writes to. A fault that is not a write, such as a jump into a
//!    message, would then repeat forever. Not every CPU reports whether a fault was a write, so the handler limits the
//!    number of faults: see [`MAX_WRITE_FAULTS`].
//!    A System V segment has no private mappings, so there the handler makes the copy itself: see `private_copy`.
//! 4. Every other fault goes to the handler that was installed before, or has its default effect.
//!
//! The handler calls only atomic operations and system calls, because nothing else is safe in a signal handler.
//!
//! These are std's atomics and not those of [`crate::sync`], because the table is a static. They need no memory
//! ordering: a thread that faults got the mapping from the thread that made it, and with it everything that came
//! before.

mod private_copy;
#[cfg(all(test, not(loom)))]
mod tests;

use super::sys::{Protection, page_size};
use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, AtomicUsize, Ordering};

/// The size of the table: as many mappings as Linux allows a process by default (`vm.max_map_count`). Mappings beyond
/// that are not protected.
const MAX_MAPPINGS: usize = 1 << 16;

/// An entry counts addresses in units of this many bytes. A page may be larger.
const UNIT: usize = 4096;

/// The longest mapping that fits into an entry, in bytes. No segment can be longer.
pub(super) const MAX_MAPPING_BYTES: usize = UNIT << UNITS_BITS;

/// Writes cause at most one SIGSEGV for each thread, because the mapping is writable after the first handler. A mapping
/// with more faults than this has a fault that is not a write.
const MAX_WRITE_FAULTS: u16 = 4096;

const LOST: u64 = 1;
const WRITABLE: u64 = 2;
const EDITABLE: u64 = 4;
const EDITED: u64 = 8;
const UNITS_SHIFT: u32 = 4;
const UNITS_BITS: u32 = 22;
const START_SHIFT: u32 = UNITS_SHIFT + UNITS_BITS;

/// One word for each mapping, 0 for an unused entry. From the high bit down:
/// `{start/4096:38 | (length/4096 rounded up) - 1:22 | edited:1 | editable:1 | writable:1 | lost:1}`
///
/// Editable and writable together mean [`Protection::EditByHandler`].
static MAPPINGS: [AtomicU64; MAX_MAPPINGS] = [const { AtomicU64::new(0) }; MAX_MAPPINGS];
/// How often each mapping has caused SIGSEGV.
static FAULTS: [AtomicU16; MAX_MAPPINGS] = [const { AtomicU16::new(0) }; MAX_MAPPINGS];
static HAS_LOST_PAGES: AtomicBool = AtomicBool::new(false);
static PAGE: AtomicUsize = AtomicUsize::new(UNIT);

/// What SIGBUS and SIGSEGV did before this process installed its handler.
static PREVIOUS_SIGBUS: OnceLock<libc::sigaction> = OnceLock::new();
static PREVIOUS_SIGSEGV: OnceLock<libc::sigaction> = OnceLock::new();

/// Whether this process has ever touched a missing page. If not, all its mappings are whole.
#[inline]
pub fn has_lost_pages() -> bool {
    HAS_LOST_PAGES.load(Ordering::Relaxed)
}

/// The index of a mapping in [`MAPPINGS`], or `None` if the table was full. Dropping the guard removes the entry.
#[derive(Debug)]
pub(super) struct Guard(Option<usize>);

impl Guard {
    /// Enters a mapping of at most [`MAX_MAPPING_BYTES`] into the table.
    pub(super) fn new(start: *mut u8, len: usize, protection: Protection) -> Guard {
        static HINT: AtomicUsize = AtomicUsize::new(0);
        PAGE.store(page_size(), Ordering::Relaxed);
        install(libc::SIGBUS, &PREVIOUS_SIGBUS);
        let kind = match protection {
            Protection::Read => 0,
            Protection::ReadWrite => WRITABLE,
            Protection::Edit => {
                install(libc::SIGSEGV, &PREVIOUS_SIGSEGV);
                EDITABLE
            }
            Protection::EditByHandler => {
                install(libc::SIGSEGV, &PREVIOUS_SIGSEGV);
                EDITABLE | WRITABLE
            }
        };
        let (first, units) = (start.addr() / UNIT, len.div_ceil(UNIT).max(1));
        let entry = (first as u64) << START_SHIFT | (units as u64 - 1) << UNITS_SHIFT | kind;
        let from = HINT.load(Ordering::Relaxed);
        let index = (0..MAX_MAPPINGS)
            .map(|i| (from + i) % MAX_MAPPINGS)
            .find(|&i| MAPPINGS[i].compare_exchange(0, entry, Ordering::Relaxed, Ordering::Relaxed).is_ok());
        if let Some(index) = index {
            FAULTS[index].store(0, Ordering::Relaxed);
        }
        HINT.store(index.map_or(0, |index| index + 1), Ordering::Relaxed);
        Guard(index)
    }

    /// False once this process has touched a missing page of the mapping.
    #[inline]
    pub(super) fn is_whole(&self) -> bool {
        self.0.is_none_or(|index| MAPPINGS[index].load(Ordering::Relaxed) & LOST == 0)
    }

    /// Whether this process has written to a mapping that may be edited.
    pub(super) fn is_edited(&self) -> bool {
        self.0.is_some_and(|index| MAPPINGS[index].load(Ordering::Relaxed) & EDITED != 0)
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(index) = self.0 {
            MAPPINGS[index].store(0, Ordering::Relaxed);
        }
    }
}

/// Installs the handler for a signal. The handler is never removed, and the library that contains it is never unloaded.
fn install(signal: libc::c_int, before: &OnceLock<libc::sigaction>) {
    before.get_or_init(|| {
        let before = action(signal, None).unwrap_or_else(|_| plain_action(libc::SIG_DFL));
        let handler: extern "C" fn(libc::c_int, *mut libc::siginfo_t, *mut libc::c_void) = on_fault;
        let mut ours = plain_action(handler as libc::sighandler_t);
        ours.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
        // This fails only for a signal that does not exist.
        let _ = action(signal, Some(&ours));
        before
    });
}

fn plain_action(handler: libc::sighandler_t) -> libc::sigaction {
    // SAFETY: all zeros is a valid value of this plain structure: no flags, no signal masked.
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    action.sa_sigaction = handler;
    action
}

/// Returns the current action of a signal, and replaces it with `to` if that is given.
fn action(signal: libc::c_int, to: Option<&libc::sigaction>) -> io::Result<libc::sigaction> {
    let mut before = plain_action(libc::SIG_DFL);
    let to = to.map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: both structures live through the call; a handler, if there is one, is a function for that signal.
    match unsafe { libc::sigaction(signal, to, &mut before) } {
        0 => Ok(before),
        _ => Err(io::Error::last_os_error()),
    }
}

extern "C" fn on_fault(signal: libc::c_int, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    // SAFETY: the kernel gives a handler with SA_SIGINFO a valid record. If its code is positive, it holds an address.
    let (code, at) = unsafe { ((*info).si_code, (*info).si_addr()) };
    let is_fault = code > 0;
    let is_handled = match signal {
        libc::SIGBUS => is_fault && replace_missing_page(at.addr()),
        _ => is_fault && allow_edit(at.addr()),
    };
    if !is_handled {
        forward_signal(is_fault, signal, info, context);
    }
}

/// The index and the entry in [`MAPPINGS`] of the mapping that contains the address `at`.
fn find(at: usize) -> Option<(usize, u64)> {
    let unit = (at / UNIT) as u64;
    let entries = MAPPINGS.iter().map(|entry| entry.load(Ordering::Relaxed));
    entries.enumerate().find(|(_, entry)| *entry != 0 && unit.wrapping_sub(entry >> START_SHIFT) <= last_unit(*entry))
}

/// The length of an entry's mapping in units, minus one.
fn last_unit(entry: u64) -> u64 {
    entry >> UNITS_SHIFT & ((1 << UNITS_BITS) - 1)
}

/// Replaces the missing page at `at` with a page of zeros. Returns false if the address is in no listed mapping, or if
/// there is no memory.
fn replace_missing_page(at: usize) -> bool {
    let Some((index, entry)) = find(at) else { return false };
    MAPPINGS[index].fetch_or(LOST, Ordering::Relaxed);
    HAS_LOST_PAGES.store(true, Ordering::Relaxed);
    map_zero_page(at, entry & (WRITABLE | EDITED) != 0)
}

/// Makes the mapping at `at` writable. Returns false if the mapping may not be edited, if it keeps faulting although it
/// is writable, or if there is no memory.
fn allow_edit(at: usize) -> bool {
    let Some((index, entry)) = find(at).filter(|(_, entry)| entry & EDITABLE != 0) else { return false };
    MAPPINGS[index].fetch_or(EDITED, Ordering::Relaxed);
    let start = std::ptr::without_provenance_mut::<libc::c_void>((entry >> START_SHIFT) as usize * UNIT);
    let len = (last_unit(entry) as usize + 1) * UNIT;
    let one_more = |faults| (faults < MAX_WRITE_FAULTS).then_some(faults + 1);
    let may_repeat = || FAULTS[index].try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_ok();
    if entry & WRITABLE != 0 {
        let mapping = start.addr()..start.addr() + len.next_multiple_of(PAGE.load(Ordering::Relaxed));
        // SAFETY: the thread that faulted keeps the mapping.
        let copied = keeping_errno(|| unsafe { private_copy::copy_around(at, mapping) });
        if let Ok(true) = copied {
            // Each thread may fault once more in this piece.
            FAULTS[index].store(0, Ordering::Relaxed);
        }
        return copied.is_ok_and(|is_new| is_new || may_repeat());
    }
    if !may_repeat() {
        return false;
    }
    // SAFETY: the thread that faulted keeps the mapping, and a page that is written to becomes this process's own.
    // munlock: if the process locks its memory (`mlockall`), making it writable would copy all pages at once.
    keeping_errno(|| unsafe {
        libc::munlock(start, len);
        libc::mprotect(start, len, libc::PROT_READ | libc::PROT_WRITE) == 0
    })
}

/// Calls a system function and restores errno, which the interrupted code may be about to read.
fn keeping_errno<R>(call: impl FnOnce() -> R) -> R {
    // SAFETY: the address of this thread's own errno.
    let errno = unsafe { &mut *libc::__errno_location() };
    let before = *errno;
    let result = call();
    *errno = before;
    result
}

fn map_zero_page(at: usize, writable: bool) -> bool {
    let page = PAGE.load(Ordering::Relaxed);
    let protection = libc::PROT_READ | if writable { libc::PROT_WRITE } else { 0 };
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED;
    let start = std::ptr::without_provenance_mut::<libc::c_void>(at / page * page);
    // SAFETY: the page is in a mapping that the thread which faulted keeps. The page is gone, so this replaces nothing.
    keeping_errno(|| unsafe { libc::mmap(start, page, protection, flags, -1, 0) != libc::MAP_FAILED })
}

fn unblock(signal: libc::c_int) {
    // SAFETY: a plain set of signals that lives through the calls. Zeros are an empty set.
    unsafe {
        let mut set: libc::sigset_t = std::mem::zeroed();
        libc::sigaddset(&mut set, signal);
        libc::pthread_sigmask(libc::SIG_UNBLOCK, &set, std::ptr::null_mut());
    }
}

/// Does what the signal would have done without this handler.
fn forward_signal(is_fault: bool, signal: libc::c_int, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    let before = if signal == libc::SIGBUS { &PREVIOUS_SIGBUS } else { &PREVIOUS_SIGSEGV };
    let before = before.get().copied().unwrap_or_else(|| plain_action(libc::SIG_DFL));
    // The kernel resets a handler with SA_RESETHAND before calling it, so do the same. Crash reporters rely on that:
    // they raise the signal again to get a core dump.
    if before.sa_flags & libc::SA_RESETHAND != 0 {
        let _ = action(signal, Some(&plain_action(libc::SIG_DFL)));
    }
    if before.sa_flags & libc::SA_NODEFER != 0 {
        unblock(signal);
    }
    match before.sa_sigaction {
        libc::SIG_IGN if !is_fault => {}
        libc::SIG_DFL | libc::SIG_IGN => {
            // When this handler returns, a fault repeats and has its default effect. A signal that another process sent
            // does not repeat, so raise it again.
            let _ = action(signal, Some(&plain_action(libc::SIG_DFL)));
            if !is_fault {
                // SAFETY: raise takes no pointer.
                unsafe { libc::raise(signal) };
            }
        }
        handler if before.sa_flags & libc::SA_SIGINFO != 0 => {
            // SAFETY: sigaction gave this address with `SA_SIGINFO`, so it is a function of this type.
            let handler: extern "C" fn(libc::c_int, *mut libc::siginfo_t, *mut libc::c_void) =
                unsafe { std::mem::transmute(handler) };
            handler(signal, info, context);
        }
        handler => {
            // SAFETY: sigaction gave this address without `SA_SIGINFO`, so it is a function of this type.
            let handler: extern "C" fn(libc::c_int) = unsafe { std::mem::transmute(handler) };
            handler(signal);
        }
    }
}
