//! Decides whether a publisher may keep the buffers of one more unread message on its device.

use std::ffi::{c_int, c_void};
use std::ptr::NonNull;

/// Each kept message costs an import, and often a file descriptor.
const MAX_MESSAGES: usize = 64;

/// A publisher may always keep this many messages, and this many bytes.
const MIN_MESSAGES: usize = 2;
const MIN_BYTES: usize = 512 << 20;

/// The memory of a device, in bytes.
#[derive(Clone, Copy)]
pub struct Memory {
    free: usize,
    total: usize,
}

/// Whether a publisher that keeps `messages` may keep one more, so that all have `bytes`. Beyond [`MIN_BYTES`], a quarter
/// of the device's memory stays free for the programs that compute on it.
pub fn has_room(messages: usize, bytes: usize, memory: impl FnOnce() -> Option<Memory>) -> bool {
    let has_free_memory = || memory().is_some_and(|memory| memory.free > memory.total / 4);
    messages < MIN_MESSAGES || (messages < MAX_MESSAGES && (bytes <= MIN_BYTES || has_free_memory()))
}

/// The memory of the fullest GPU that this process uses. ROS's back ends do not report it, so this asks CUDA, if it is
/// loaded. The calling thread needs no CUDA context of its own.
pub fn cuda_memory() -> Option<Memory> {
    // SAFETY: the name ends with NUL, and `dlopen` loads nothing.
    let driver = NonNull::new(unsafe { libc::dlopen(c"libcuda.so.1".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) })?;
    let cuda = Cuda(driver);
    let in_use = (0..cuda.device_count()?).filter_map(|device| cuda.memory(device));
    in_use.min_by_key(|memory| memory.free * 100 / memory.total.max(1))
}

/// A handle of CUDA's driver library.
struct Cuda(NonNull<c_void>);

/// Calls a function of the driver. Evaluates to `None` if the driver lacks it, or if it fails.
macro_rules! call {
    ($cuda:expr, $name:literal, $($argument:expr => $type:ty),+) => {{
        type Function = unsafe extern "C" fn($($type),+) -> c_int;
        let address = libc::dlsym($cuda.0.as_ptr(), $name.as_ptr());
        let function = std::mem::transmute::<*mut c_void, Option<Function>>(address);
        function.filter(|function| function($($argument),+) == 0).map(drop)
    }};
}

impl Cuda {
    fn device_count(&self) -> Option<c_int> {
        let mut count = 0;
        // SAFETY: the library is open, and the type is that of `cuda.h`.
        unsafe { call!(self, c"cuDeviceGetCount", &mut count => *mut c_int) }?;
        Some(count)
    }

    /// `None`: the process does not use the device. Retaining its context would then create one, which takes memory.
    fn memory(&self, ordinal: c_int) -> Option<Memory> {
        let (mut device, mut active, mut context) = (0, 0, std::ptr::null_mut());
        let (mut free, mut total) = (0, 0);
        // SAFETY: the library is open, and the types are those of `cuda.h`. Each retain has its release, and each push
        // its pop, so the thread's own context stays the current one.
        unsafe {
            call!(self, c"cuDeviceGet", &mut device => *mut c_int, ordinal => c_int)?;
            call!(self, c"cuDevicePrimaryCtxGetState", device => c_int, &mut 0 => *mut u32, &mut active => *mut c_int)?;
            if active == 0 {
                return None;
            }
            call!(self, c"cuDevicePrimaryCtxRetain", &mut context => *mut *mut c_void, device => c_int)?;
            let read = call!(self, c"cuCtxPushCurrent_v2", context => *mut c_void).and_then(|()| {
                let read = call!(self, c"cuMemGetInfo_v2", &mut free => *mut usize, &mut total => *mut usize);
                call!(self, c"cuCtxPopCurrent_v2", &mut context => *mut *mut c_void).and(read)
            });
            call!(self, c"cuDevicePrimaryCtxRelease_v2", device => c_int).and(read)?;
        }
        Some(Memory { free, total })
    }
}

impl Drop for Cuda {
    fn drop(&mut self) {
        // SAFETY: the handle is from `dlopen`, and is not used again.
        unsafe { libc::dlclose(self.0.as_ptr()) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: usize = 1 << 30;

    #[test]
    fn large_messages_are_kept_while_the_device_has_room() {
        let with_free = |free| move || Some(Memory { free, total: 16 * GIB });
        assert!(has_room(30, 3 * GIB, with_free(5 * GIB)));
        assert!(!has_room(30, 3 * GIB, with_free(3 * GIB)));
        assert!(!has_room(64, 3 * GIB, with_free(12 * GIB)));
    }

    #[test]
    fn a_device_of_unknown_size_keeps_two_messages_or_half_a_gibibyte() {
        let cases = [(1, 2 * GIB), (2, 3 * GIB), (4, GIB / 2), (5, GIB / 2 + 1)];
        assert_eq!(cases.map(|(messages, bytes)| has_room(messages, bytes, || None)), [true, false, true, false]);
    }
}
