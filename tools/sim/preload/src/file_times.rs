//! Notices when a program may compare the time of a file with the virtual clock.
//!
//! File times stay real. If new files had virtual times, they could seem older than their sources. If all file times
//! were shifted, Python would recompile each module.

use crate::kinds::Statx;
use crate::protocol::{Timespec, request};
use crate::supervisor::{ask, page};
use crate::system::{call, number, to_c};
use core::ffi::{CStr, c_char, c_int, c_uint};
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The beginning of a `struct stat`.
#[repr(C)]
pub struct Stat {
    device: u64,
    _inode: u64,
    #[cfg(target_arch = "x86_64")]
    _links: u64,
    mode: u32,
    _before_times: [u32; if cfg!(target_arch = "x86_64") { 11 } else { 13 }],
    _accessed: Timespec,
    modified: Timespec,
}

/// Reports the first `stat` by name of a file that has changed during the run. This ignores open files, whose size
/// programs ask for all the time, the plugin's own files, and those in `/proc`, which are always new.
fn report_if_new(path: *const c_char, mode: u32, device: u64, modified: Timespec) {
    const REGULAR: u32 = 0o10;
    static IS_REPORTED: AtomicBool = AtomicBool::new(false);
    // SAFETY: the kernel has accepted the path, so it is null or a C string.
    let name = if path.is_null() { &[][..] } else { unsafe { CStr::from_ptr(path) }.to_bytes() };
    let is_by_name = !name.is_empty() && !name.starts_with(b"/proc/") && !name.starts_with(b"/sys/");
    let is_new = modified.total().is_some_and(|time| time >= page().real_start.load(Relaxed));
    let is_notable = is_by_name && is_new && mode >> 12 == REGULAR && device != page().memory_device.load(Relaxed);
    if is_notable && !IS_REPORTED.swap(true, Relaxed) {
        ask(request::FILE_TIME, []);
    }
}

/// glibc builds `stat` and `lstat` on this.
pub unsafe extern "C" fn fstatat(folder: c_int, path: *const c_char, file: *mut Stat, flags: c_int) -> c_int {
    // SAFETY: these are the caller's arguments. After a success, the kernel has filled in the file.
    unsafe {
        let result = call(number::NEWFSTATAT, [folder as usize, path as usize, file as usize, flags as usize]);
        if result == 0 {
            report_if_new(path, (*file).mode, (*file).device, (*file).modified);
        }
        to_c(result) as c_int
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn statx(folder: c_int, path: *const c_char, flags: c_int, mask: c_uint, file: *mut Statx) -> c_int {
    // SAFETY: these are the caller's arguments. After a success, the kernel has filled in the file.
    unsafe {
        let result =
            call(number::STATX, [folder as usize, path as usize, flags as usize, mask as usize, file as usize]);
        if result == 0 {
            report_if_new(path, (*file).mode.into(), (*file).file_system_id(), (*file).modified());
        }
        to_c(result) as c_int
    }
}
