//! Talks to the supervisor: sends requests, and maps the page of memory that the supervisor shares with all processes.
//!
//! A request is a call of `sched_getparam` with the negative number of the request as its PID. The seccomp filter
//! hands that call to the supervisor. A serial number lets the supervisor recognize a restarted call.

use crate::protocol::{Page, Timespec, request};
use crate::system::{self, EINTR, ENOSYS, call, number, output};
use core::sync::atomic::{AtomicPtr, AtomicU64, AtomicUsize, Ordering::Relaxed};

/// A number from the supervisor that varies the addresses and hashes of objects. See [`request::HELLO`].
pub static SALT: AtomicU64 = AtomicU64::new(0);

/// Sends a request, and returns the answer or `EINTR`. Ends the process if the supervisor is gone.
pub fn ask_once<const N: usize>(request: i32, arguments: [usize; N]) -> isize {
    static SERIAL: AtomicUsize = AtomicUsize::new(0);
    let [a, b, c, d] = core::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0));
    // SAFETY: the kernel refuses a negative PID without using the other arguments, and the supervisor only reads.
    let answer = unsafe { call(number::SCHED_GETPARAM, [request as usize, a, b, c, d, SERIAL.fetch_add(1, Relaxed)]) };
    if answer == ENOSYS {
        system::kill_self();
    }
    answer
}

/// Sends a request, and repeats it if a signal interrupts it.
pub fn ask<const N: usize>(request: i32, arguments: [usize; N]) -> isize {
    loop {
        let answer = ask_once(request, arguments);
        if answer != EINTR {
            return answer;
        }
    }
}

/// The shared page. The first call maps it.
#[inline(always)]
pub fn page() -> &'static Page {
    static PAGE: AtomicPtr<Page> = AtomicPtr::new(core::ptr::null_mut());
    if PAGE.load(Relaxed).is_null() {
        PAGE.store(map_page(), Relaxed);
    }
    // SAFETY: the page stays mapped, and consists of atomics.
    unsafe { &*PAGE.load(Relaxed) }
}

#[cold]
fn map_page() -> *mut Page {
    const READ_WRITE: usize = 3;
    const SHARED: usize = 1;
    let answer = ask(request::HELLO, []) as u64;
    SALT.store(answer >> 32, Relaxed);
    let descriptor = answer as u32 as usize;
    // SAFETY: the kernel chooses the address, and nothing else knows the descriptor.
    let address = unsafe {
        let address = call(number::MMAP, [0, size_of::<Page>(), READ_WRITE, SHARED, descriptor, 0]);
        call(number::CLOSE, [descriptor]);
        address
    };
    if address < 0 {
        system::kill_self();
    }
    address as *mut Page
}

pub fn now() -> u64 {
    page().now.load(Relaxed)
}

/// Counts down the page's `fuel`: how many more scheduling points the running thread may pass. At zero, this calls the
/// supervisor, which may then preempt a signal handler or a busy thread.
pub fn scheduling_point() {
    let fuel = page().fuel.load(Relaxed).saturating_sub(1);
    page().fuel.store(fuel, Relaxed);
    if fuel == 0 {
        ask_once(request::OUT_OF_FUEL, []);
    }
}

/// Makes a call that may sleep in the kernel, but never waits for a thread of the run. Virtual time stands still.
pub fn outside<T>(work: impl FnOnce() -> T) -> T {
    page().is_outside.store(true, Relaxed);
    let result = work();
    page().is_outside.store(false, Relaxed);
    result
}

/// Gives the kernel real time for work that it does in the background.
pub fn await_kernel(nanoseconds: u64) {
    // SAFETY: the only pointer is the timeout.
    outside(|| unsafe { call(number::PPOLL, [0, 0, output(&mut Timespec::new(nanoseconds))]) });
}

/// Makes the threads that wait for descriptors try again.
pub fn report_io() {
    page().has_io.store(true, Relaxed);
}
