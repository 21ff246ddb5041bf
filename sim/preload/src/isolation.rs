//! Hides what else happens on the machine.

use crate::protocol::request;
use crate::supervisor::ask;
use crate::system::{call, hidden, number, to_c};
use core::ffi::{c_char, c_int, CStr};
use core::mem::transmute;

extern "C" {
    fn fdopendir(descriptor: c_int) -> usize;
}

/// A listing of `/proc` has only the processes of the run. The plugin reads that listing when it creates a domain, and
/// the number of other processes would change what it allocates.
#[no_mangle]
unsafe extern "C" fn opendir(path: *const c_char) -> usize {
    type Open = unsafe extern "C" fn(*const c_char) -> usize;
    // SAFETY: the path is a C string, and the C library has this function.
    unsafe {
        if matches!(CStr::from_ptr(path).to_bytes(), b"/proc" | b"/proc/") {
            return fdopendir(ask(request::PROCESSES, []) as c_int);
        }
        transmute::<usize, Open>(hidden(c"opendir"))(path)
    }
}

/// Hides the states of the process's own threads. After a shutdown the plugin waits while one of them is runnable. In a
/// run that would only show whether the machine has already put a thread to sleep whose turn is over.
#[no_mangle]
unsafe extern "C" fn open64(path: *const c_char, flags: c_int, mode: u32) -> c_int {
    const AT_FDCWD: isize = -100;
    const ENOENT: isize = 2;
    let is_state = |path: &[u8]| path.starts_with(b"/proc/self/task/") && path.ends_with(b"/stat");
    // SAFETY: the path is NULL or a C string. The kernel ignores the mode unless the flags make the caller pass one.
    unsafe {
        if !path.is_null() && is_state(CStr::from_ptr(path).to_bytes()) {
            return to_c(-ENOENT) as c_int;
        }
        to_c(call(number::OPENAT, [AT_FDCWD as usize, path as usize, flags as usize, mode as usize])) as c_int
    }
}

/// LTTng, which ROS 2 loads, forks if its file in `/dev/shm` is missing. So the first run on a machine would differ from
/// the later ones. Each process gets a private file instead.
#[no_mangle]
unsafe extern "C" fn shm_open(name: *const c_char, flags: c_int, mode: u32) -> c_int {
    type Open = unsafe extern "C" fn(*const c_char, c_int, u32) -> c_int;
    const MFD_CLOEXEC: usize = 1;
    const LARGEST_PAGE: usize = 65536;
    // SAFETY: the name is a C string, and a program that calls `shm_open` has loaded the library that defines it.
    unsafe {
        if !CStr::from_ptr(name).to_bytes().starts_with(b"/lttng-ust-wait") {
            return transmute::<usize, Open>(hidden(c"shm_open"))(name, flags, mode);
        }
        let file = call(number::MEMFD_CREATE, [name as usize, MFD_CLOEXEC]);
        call(number::FTRUNCATE, [file as usize, LARGEST_PAGE]);
        to_c(file) as c_int
    }
}
