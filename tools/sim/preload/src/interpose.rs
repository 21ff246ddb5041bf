//! Function interposition: finds the real functions that this library replaces, and redirects those of glibc.
//!
//! glibc calls its own functions directly, so `LD_PRELOAD` alone would miss the `write` of `printf`, the `wait4` of
//! `system` and the `execve` of `posix_spawn`.

use crate::system::{call, number};
use core::ffi::{CStr, c_char, c_int, c_ulong, c_void};

/// A `Dl_info`.
#[repr(C)]
pub struct DlInfo {
    pub path: *const c_char,
    pub base: usize,
    symbol: [usize; 2],
}

#[link(name = "dl")]
unsafe extern "C" {
    fn dladdr(address: usize, origin: *mut DlInfo) -> c_int;
    fn dlopen(path: *const c_char, flags: c_int) -> *mut c_void;
    fn dlsym(library: *mut c_void, name: *const c_char) -> usize;
    fn dlvsym(library: *mut c_void, name: *const c_char, version: *const c_char) -> usize;
    fn dlerror() -> *const c_char;
    pub fn getauxval(kind: c_ulong) -> c_ulong;
}

/// The address of a symbol of the program, or 0. Unlike `dlsym`, this works before the C library is initialized.
macro_rules! weak_symbol {
    ($name:literal) => {{
        let address: usize;
        #[allow(unused_unsafe, reason = "the caller may be in such a block")]
        // SAFETY: this reads an entry of the global offset table.
        unsafe {
            #[cfg(target_arch = "x86_64")]
            core::arch::asm!(concat!(".weak ", $name), concat!("mov {}, [rip + ", $name, "@GOTPCREL]"), out(reg) address);
            #[cfg(target_arch = "aarch64")]
            core::arch::asm!(concat!(".weak ", $name), concat!("adrp {0}, :got:", $name),
                concat!("ldr {0}, [{0}, :got_lo12:", $name, "]"), out(reg) address);
        }
        address
    }};
}
pub(crate) use weak_symbol;

const RTLD_NEXT: *mut c_void = usize::MAX as _;

/// The address of the real function that this library replaces (`RTLD_NEXT`), or 0.
pub fn next_symbol(name: &CStr) -> usize {
    // SAFETY: the name is a C string.
    found(unsafe { dlsym(RTLD_NEXT, name.as_ptr()) }).unwrap_or(0)
}

/// Like [`next_symbol`], for one version of the function.
pub fn next_symbol_version(name: &CStr, version: &CStr) -> Option<usize> {
    // SAFETY: both are C strings.
    found(unsafe { dlvsym(RTLD_NEXT, name.as_ptr(), version.as_ptr()) })
}

/// Checks the result of `dlsym`. This also prevents a tail call: `RTLD_NEXT` needs this library as the caller.
fn found(address: usize) -> Option<usize> {
    if address == 0 {
        // SAFETY: this only clears the error, which the program has not caused.
        unsafe { dlerror() };
        return None;
    }
    Some(address)
}

/// Like [`next_symbol`], but also finds a function of these libraries if they were loaded without making their symbols
/// global, as Python does.
pub fn find_symbol(name: &CStr, libraries: &[&CStr]) -> usize {
    const LAZY_IF_LOADED: c_int = 5;
    let in_library = |library: &&CStr| {
        // SAFETY: both names are C strings, and nothing is loaded.
        unsafe { dlopen(library.as_ptr(), LAZY_IF_LOADED).as_mut().map_or(0, |found| dlsym(found, name.as_ptr())) }
    };
    let mut addresses = core::iter::once(next_symbol(name)).chain(libraries.iter().map(in_library));
    addresses.find(|address| *address != 0).unwrap_or(0)
}

/// Whether an address belongs to a library whose file name contains `part`.
pub fn is_in_library(address: usize, part: &[u8]) -> bool {
    // SAFETY: the loader keeps the path of a loaded library.
    let path = origin(address).map_or(&[][..], |origin| unsafe { CStr::from_ptr(origin.path) }.to_bytes());
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
    name.windows(part.len()).any(|window| window == part)
}

pub fn is_same_library(one: usize, other: usize) -> bool {
    let library_of = |address| origin(address).map(|origin| origin.base);
    library_of(one) == library_of(other)
}

/// The library that contains an address.
pub fn origin(address: usize) -> Option<DlInfo> {
    let mut origin = DlInfo { path: core::ptr::null(), base: 0, symbol: [0; 2] };
    // SAFETY: `dladdr` accepts any address, and writes a `Dl_info`.
    let is_found = unsafe { dladdr(address, &mut origin) } != 0;
    is_found.then_some(origin)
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
    let function = next_symbol(name);
    if !is_in_libc(function) {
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
pub fn is_in_libc(function: usize) -> bool {
    function != 0 && is_same_library(function, next_symbol(c"gnu_get_libc_version"))
}
