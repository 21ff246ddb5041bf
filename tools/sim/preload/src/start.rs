//! The library's constructor. It prepares the modules, redirects glibc's own functions, and reports the program's
//! start.

use crate::interpose::redirect;
use crate::operations::report;
use crate::protocol::{CPUS, Operation};
use crate::supervisor::page;
use crate::system::{call, number};
use crate::{
    clock, cycles, descriptors, file_times, handlers, heap, isolation, locks, programs, python_hashes, sockets, stack,
    waits,
};
use core::ffi::{c_char, c_int};
use core::sync::atomic::Ordering::Relaxed;

/// The library is linked with `-z initfirst`, so this runs before the constructors of all other libraries.
#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: extern "C" fn() = start;

extern "C" fn count_cpus() -> c_int {
    CPUS as c_int
}

extern "C" fn start() {
    if page().allows_debugger.load(Relaxed) {
        const PR_SET_PTRACER: usize = 0x5961_6d61;
        const ANY_PROCESS: usize = usize::MAX;
        // SAFETY: there are no pointers.
        unsafe { call(number::PRCTL, [PR_SET_PTRACER, ANY_PROCESS]) };
    }
    heap::prepare();
    handlers::prepare();
    python_hashes::prepare();
    locks::prepare();
    programs::prepare();
    stack::prepare();
    let replacements = [
        (c"clock_gettime", clock::clock_gettime as *const ()),
        (c"clock_nanosleep", clock::clock_nanosleep as _),
        (c"connect", sockets::connect as _),
        (c"execve", programs::execve as _),
        (c"fstatat64", file_times::fstatat as _),
        (c"get_nprocs", count_cpus as _),
        (c"get_nprocs_conf", count_cpus as _),
        (c"getrandom", isolation::getrandom as _),
        (c"open64", isolation::open64 as _),
        (c"poll", waits::poll as _),
        (c"ppoll", waits::ppoll as _),
        (c"read", descriptors::read as _),
        (c"recv", sockets::recv as _),
        (c"recvfrom", sockets::recvfrom as _),
        (c"sigtimedwait", waits::sigtimedwait as _),
        (c"wait4", waits::wait4 as _),
        (c"write", descriptors::write as _),
    ];
    for (name, replacement) in replacements {
        // SAFETY: each replacement has the contract of its name, and no constructor has started a thread yet.
        unsafe { redirect(name, replacement) };
    }
    cycles::trap();
    report(Operation::Start, [0; 3]);
}

/// AddressSanitizer would refuse to start because this library comes before it.
#[unsafe(no_mangle)]
extern "C" fn __asan_default_options() -> *const c_char {
    c"verify_asan_link_order=0".as_ptr()
}
