//! Hooks the start of threads, processes and programs, to report them and to keep this library preloaded.

use crate::interpose::{is_in_library, next_symbol, origin};
use crate::operations::report;
use crate::protocol::{Operation, request};
use crate::supervisor::ask;
use crate::system::{EAGAIN, call, malloc, number, to_c};
use crate::{cycles, handlers, heap, locks, preemption};
use core::ffi::{CStr, c_char, c_int};
use core::mem::transmute;
use core::sync::atomic::{AtomicPtr, AtomicUsize, Ordering::Relaxed};

/// The path of this library, and the address of `_Fork`. Both are needed where the dynamic loader must not be called.
static OWN_PATH: AtomicPtr<c_char> = AtomicPtr::new(core::ptr::null_mut());
static FORK: AtomicUsize = AtomicUsize::new(0);

pub fn prepare() {
    if let Some(origin) = origin(prepare as *const () as usize) {
        OWN_PATH.store(origin.path.cast_mut(), Relaxed);
    }
    // `_Fork` runs no fork handlers, like `vfork`. glibc has it from version 2.34 on.
    let fork = [c"_Fork", c"fork"].into_iter().map(next_symbol).find(|address| *address != 0);
    FORK.store(fork.unwrap_or(0), Relaxed);
}

type ThreadMain = unsafe extern "C" fn(usize) -> usize;

struct NewThread {
    main: ThreadMain,
    argument: usize,
    is_background: bool,
}

/// Whether a thread only serves logging or tracing. ROS 2 starts such threads in each process, and one of them wakes
/// every five seconds, also in a deadlock.
///
/// # Safety
/// These must be the arguments of `pthread_create`.
unsafe fn is_background(main: ThreadMain, argument: usize) -> bool {
    let mut code = main as usize;
    if is_in_library(code, b"libstdc++") {
        // SAFETY: the argument of a `std::thread` begins with the address of a virtual table of its creator.
        code = unsafe { *(argument as *const usize) };
    }
    is_in_library(code, b"spdlog") || is_in_library(code, b"lttng-ust")
}

unsafe extern "C" fn run_thread(thread: usize) -> usize {
    // SAFETY: `pthread_create` has allocated and filled this, and has given it up.
    unsafe {
        let NewThread { main, argument, is_background } = (thread as *const NewThread).read();
        report(Operation::Run, [is_background.into(), 0, 0]);
        heap::free(thread);
        main(argument)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(handle: usize, attributes: usize, main: ThreadMain, argument: usize) -> c_int {
    type Create = unsafe extern "C" fn(usize, usize, ThreadMain, usize) -> c_int;
    // SAFETY: the C library has this function, these are the caller's arguments, and the allocation has room.
    unsafe {
        let thread = malloc(size_of::<NewThread>());
        if thread == 0 {
            return -EAGAIN as c_int;
        }
        (thread as *mut NewThread).write(NewThread { main, argument, is_background: is_background(main, argument) });
        locks::HAS_THREADS.store(true, Relaxed);
        preemption::prepare_for_thread(main as usize);
        let error = transmute::<usize, Create>(next_symbol(c"pthread_create"))(handle, attributes, run_thread, thread);
        if error == 0 {
            handlers::wrap_glibc_handlers();
            report(Operation::Spawn, [0; 3]);
        } else {
            heap::free(thread);
        }
        error
    }
}

/// Forks instead, because the parent of a real `vfork` would sleep in the kernel.
#[unsafe(no_mangle)]
extern "C" fn vfork() -> c_int {
    // SAFETY: `prepare` has found one of two functions with this signature.
    unsafe { transmute::<usize, extern "C" fn() -> c_int>(FORK.load(Relaxed))() }
}

const PRELOAD: &[u8] = b"LD_PRELOAD=";

/// An environment whose `LD_PRELOAD` begins with this library. It has to fit on the small stack of `posix_spawn`.
struct Environment {
    variables: [*const c_char; 1024],
    preload: [u8; 4096],
}

impl Environment {
    /// Fills in a copy of `original`. Returns `None` if that has the library already, or is too large.
    ///
    /// # Safety
    /// `original` must be null, or a list of C strings that ends with null.
    unsafe fn fill(&mut self, original: *const *const c_char) -> Option<*const *const c_char> {
        // SAFETY: the loader keeps the path of a loaded library.
        let own = unsafe { CStr::from_ptr(OWN_PATH.load(Relaxed).as_ref()?) }.to_bytes();
        let mut others: &[u8] = &[];
        let mut free = self.variables.iter_mut();
        let indices = 0..if original.is_null() { 0 } else { usize::MAX };
        // SAFETY: the list is read up to its end.
        for variable in indices.map(|index| unsafe { *original.add(index) }).take_while(|variable| !variable.is_null())
        {
            // SAFETY: each entry is a C string.
            match unsafe { CStr::from_ptr(variable) }.to_bytes().strip_prefix(PRELOAD) {
                Some(libraries) => others = libraries,
                None => *free.next()? = variable,
            }
        }
        if others.starts_with(own) {
            return None;
        }
        let mut room = self.preload.iter_mut();
        for byte in [PRELOAD, own, b":", others, b"\0"].into_iter().flatten() {
            *room.next()? = *byte;
        }
        *free.next()? = self.preload.as_ptr().cast();
        *free.next()? = core::ptr::null();
        Some(self.variables.as_ptr())
    }
}

/// Keeps this library in the next program, also if a script sets `LD_PRELOAD` or clears the environment.
#[unsafe(no_mangle)]
unsafe extern "C" fn execveat(
    folder: c_int,
    path: usize,
    arguments: usize,
    original: *const *const c_char,
    flags: c_int,
) -> c_int {
    let mut copy = Environment { variables: [core::ptr::null(); 1024], preload: [0; 4096] };
    // SAFETY: the caller passes an environment.
    let environment = unsafe { copy.fill(original) }.unwrap_or(original);
    let arguments = [folder as usize, path, arguments, environment as usize, flags as usize];
    ask(request::EXEC, []);
    // SAFETY: these are the caller's arguments, with an equivalent environment.
    let error = cycles::untrapped(|| unsafe { call(number::EXECVEAT, arguments) });
    ask(request::EXEC_FAILED, []);
    to_c(error) as c_int
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn execve(path: usize, arguments: usize, environment: *const *const c_char) -> c_int {
    const AT_FDCWD: c_int = -100;
    // SAFETY: these are the caller's arguments.
    unsafe { execveat(AT_FDCWD, path, arguments, environment, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn fexecve(file: c_int, arguments: usize, environment: *const *const c_char) -> c_int {
    const AT_EMPTY_PATH: c_int = 0x1000;
    // SAFETY: these are the caller's arguments.
    unsafe { execveat(file, c"".as_ptr() as usize, arguments, environment, AT_EMPTY_PATH) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(which: usize, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe {
        match which {
            number::EXECVE => execve(a, b, c as _) as isize,
            number::EXECVEAT => execveat(a as c_int, b, c, d as _, e as c_int) as isize,
            number::FUTEX | number::FUTEX_WAITV => {
                let result = call(which, [a, b, c, d, e, f]);
                preemption::point();
                to_c(result)
            }
            _ => to_c(call(which, [a, b, c, d, e, f])),
        }
    }
}
