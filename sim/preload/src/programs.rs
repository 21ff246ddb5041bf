//! Starting threads, processes and programs.

use crate::cycles;
use crate::protocol::request;
use crate::supervisor::{ask, point};
use crate::system::{call, hidden, number, origin, to_c};
use core::ffi::{c_char, c_int, CStr};
use core::mem::transmute;
use core::sync::atomic::{AtomicPtr, AtomicUsize, Ordering::Relaxed};

/// The path of this library, and the address of `_Fork`. The dynamic loader cannot be asked where they are needed.
static OWN_PATH: AtomicPtr<c_char> = AtomicPtr::new(core::ptr::null_mut());
static FORK: AtomicUsize = AtomicUsize::new(0);

pub fn prepare() {
    if let Some(origin) = origin(prepare as *const () as usize) {
        OWN_PATH.store(origin.path.cast_mut(), Relaxed);
    }
    // `_Fork` runs no fork handlers, like `vfork`. glibc has it from version 2.34 on.
    let fork = [c"_Fork", c"fork"].into_iter().map(hidden).find(|address| *address != 0);
    FORK.store(fork.unwrap_or(0), Relaxed);
}

#[no_mangle]
unsafe extern "C" fn pthread_create(thread: usize, attributes: usize, function: usize, argument: usize) -> c_int {
    type Create = unsafe extern "C" fn(usize, usize, usize, usize) -> c_int;
    let real = hidden(c"pthread_create");
    // SAFETY: the C library has this function, and these are the caller's arguments.
    let result =
        cycles::untrapped(|| unsafe { transmute::<usize, Create>(real)(thread, attributes, function, argument) });
    point();
    result
}

/// The parent of a real `vfork` would sleep in the kernel.
#[no_mangle]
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
#[no_mangle]
pub unsafe extern "C" fn execve(path: usize, arguments: usize, original: *const *const c_char) -> c_int {
    let mut copy = Environment { variables: [core::ptr::null(); 1024], preload: [0; 4096] };
    // SAFETY: the caller passes an environment.
    let environment = unsafe { copy.fill(original) }.unwrap_or(original);
    ask(request::EXEC, [0; 3]);
    // SAFETY: these are the caller's arguments, with an equivalent environment.
    let error = cycles::untrapped(|| unsafe { call(number::EXECVE, [path, arguments, environment as usize]) });
    ask(request::EXEC_FAILED, [0; 3]);
    to_c(error) as c_int
}
