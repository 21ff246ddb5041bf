//! Decides whether a publisher may keep the buffers of one more unread message on its device.

use std::ffi::{c_int, c_void};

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

/// The memory of the calling thread's GPU. ROS's back ends do not report it, so this asks CUDA, if it is loaded.
pub fn cuda_memory() -> Option<Memory> {
    type GetInfo = unsafe extern "C" fn(free: *mut usize, total: *mut usize) -> c_int;
    let mut memory = Memory { free: 0, total: 0 };
    // SAFETY: the names end with NUL. `dlopen` loads nothing, and the library stays loaded until the `dlclose`. `GetInfo`
    // is the function's type in `cuda.h`.
    let status = unsafe {
        let driver =
            std::ptr::NonNull::new(libc::dlopen(c"libcuda.so.1".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD))?;
        let found = libc::dlsym(driver.as_ptr(), c"cuMemGetInfo_v2".as_ptr());
        let get_info = std::mem::transmute::<*mut c_void, Option<GetInfo>>(found);
        let status = get_info.map(|get_info| get_info(&mut memory.free, &mut memory.total));
        libc::dlclose(driver.as_ptr());
        status
    };
    (status == Some(0)).then_some(memory)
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
