//! Cancelling a thread.

use crate::handlers;
use crate::system::hidden;
use core::ffi::c_int;
use core::mem::transmute;

#[link(name = "pthread")]
extern "C" {
    fn pthread_setcanceltype(kind: c_int, old: &mut c_int) -> c_int;
    pub fn pthread_testcancel();
}

#[no_mangle]
unsafe extern "C" fn pthread_cancel(thread: usize) -> c_int {
    // SAFETY: the C library has this function, and this is the caller's argument.
    let result = unsafe { transmute::<usize, unsafe extern "C" fn(usize) -> c_int>(hidden(c"pthread_cancel"))(thread) };
    handlers::wrap_glibc_handlers();
    result
}

/// Lets a cancellation end the thread during a wait. No frame of this library may have a destructor.
pub fn cancellable<T>(wait: impl FnOnce() -> T) -> T {
    const ASYNCHRONOUS: c_int = 1;
    let mut before = 0;
    // SAFETY: the wait holds no resources.
    unsafe {
        pthread_setcanceltype(ASYNCHRONOUS, &mut before);
        let result = wait();
        pthread_setcanceltype(before, &mut 0);
        result
    }
}
