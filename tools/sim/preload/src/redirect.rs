//! Redirects functions of the C library. glibc calls its own functions directly, so `LD_PRELOAD` alone would miss the
//! `write` of `printf`, the `wait4` of `system` and the `execve` of `posix_spawn`.

use crate::system::{call, hidden, is_same_library, number};
use core::ffi::{c_ulong, CStr};

extern "C" {
    pub fn getauxval(kind: c_ulong) -> c_ulong;
}

/// An indirect jump to the address that follows it. glibc aligns its functions to 16 bytes, so each has room for it.
#[cfg(target_arch = "x86_64")]
const JUMP: &[u8] = &[0xff, 0x25, 0, 0, 0, 0];
/// `ldr x16, +8` and `br x16`.
#[cfg(target_arch = "aarch64")]
const JUMP: &[u8] = &[0x50, 0, 0, 0x58, 0, 0x02, 0x1f, 0xd6];

/// Overwrites the beginning of a function of the C library with a jump. If that is not possible, this returns false,
/// and the supervisor reports the first call that sleeps in the kernel.
///
/// # Safety
/// `replacement` must be a function with the same contract, and the process must have one thread.
pub unsafe fn redirect(name: &CStr, replacement: *const ()) -> bool {
    const AT_PAGESZ: c_ulong = 6;
    const READ_EXECUTE: usize = 5;
    const READ_WRITE_EXECUTE: usize = 7;
    let function = hidden(name);
    if !is_of_libc(function) {
        return false;
    }
    let end = function + JUMP.len() + size_of::<usize>();
    // SAFETY: the pages hold code of the C library, and stay executable. No thread is inside that function.
    unsafe {
        let first_page = function & !(getauxval(AT_PAGESZ) as usize - 1);
        if call(number::MPROTECT, [first_page, end - first_page, READ_WRITE_EXECUTE]) != 0 {
            return false;
        }
        (function as *mut u8).copy_from(JUMP.as_ptr(), JUMP.len());
        ((function + JUMP.len()) as *mut *const ()).write_unaligned(replacement);
        #[cfg(target_arch = "aarch64")]
        for line in [function, end - 1] {
            core::arch::asm!("dc cvau, {0}", "dsb ish", "ic ivau, {0}", "dsb ish", "isb", in(reg) line);
        }
        call(number::MPROTECT, [first_page, end - first_page, READ_EXECUTE]);
    }
    true
}

/// Whether a function is that of the C library, and not a sanitizer's, for example.
pub fn is_of_libc(function: usize) -> bool {
    function != 0 && is_same_library(function, hidden(c"gnu_get_libc_version"))
}
