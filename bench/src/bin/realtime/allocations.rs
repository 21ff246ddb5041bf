//! Counts the allocations of each thread, in every library of the process.
//!
//! A program's own `malloc` replaces that of the C library for all libraries. These functions count, and call glibc's.

use std::cell::Cell;
use std::ffi::{c_int, c_void};

use anyhow::{Result, ensure};

thread_local! {
    static COUNT: Cell<u64> = const { Cell::new(0) };
}

/// How often the calling thread has allocated memory.
pub fn count() -> u64 {
    COUNT.get()
}

/// Fails if the allocations of libraries are not counted. A count of zero would mean nothing then.
pub fn check_counting() -> Result<()> {
    let before = count();
    // SAFETY: the string ends with NUL, and the copy is freed once.
    unsafe { libc::free(std::hint::black_box(libc::strdup(std::hint::black_box(c"text".as_ptr()))).cast()) };
    ensure!(count() > before, "libraries do not call this program's malloc, so it cannot count allocations");
    Ok(())
}

macro_rules! counted {
    ($($name:ident($($argument:ident: $ty:ty),*) = $glibc:ident;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $ty),*) -> *mut c_void {
            unsafe extern "C" {
                fn $glibc($($argument: $ty),*) -> *mut c_void;
            }
            COUNT.set(COUNT.get() + 1);
            // SAFETY: glibc's function is the same function under another name, so its safety requirements are the
            // caller's.
            unsafe { $glibc($($argument),*) }
        }
    )*};
}

counted! {
    malloc(size: usize) = __libc_malloc;
    calloc(count: usize, size: usize) = __libc_calloc;
    realloc(old: *mut c_void, size: usize) = __libc_realloc;
    memalign(alignment: usize, size: usize) = __libc_memalign;
    aligned_alloc(alignment: usize, size: usize) = __libc_memalign;
}

#[unsafe(no_mangle)]
unsafe extern "C" fn posix_memalign(out: *mut *mut c_void, alignment: usize, size: usize) -> c_int {
    // SAFETY: the caller passes a valid alignment, and a valid pointer for the result.
    unsafe {
        let memory = memalign(alignment, size);
        if memory.is_null() {
            return libc::ENOMEM;
        }
        out.write(memory);
    }
    0
}
