//! Makes room in the strings and sequences of a message.

use std::ffi::c_void;

use super::access::{RawSequence, Resize, SequenceAccess};

/// Sets the length of a C string, and writes its terminator. Returns where to write the units; NULL when there is not
/// enough memory.
///
/// # Safety
/// `raw` is a valid C string object of units of `width` bytes, whose data came from `malloc`.
pub(super) unsafe fn resize_raw_string(raw: *mut RawSequence, len: usize, width: usize) -> *mut u8 {
    // SAFETY: `realloc` gets an address that `malloc` returned, or NULL. `data` has `capacity` writable units, which is
    // more than `len`. New memory of a wide string is zeroed, because the caller may stop early: a string must never
    // show what the memory contained before. Bytes are written by one copy, which cannot fail.
    unsafe {
        if (*raw).data.is_null() || (*raw).capacity <= len {
            let data = libc::realloc((*raw).data, (len + 1) * width);
            if data.is_null() {
                return std::ptr::null_mut();
            }
            if width > 1 {
                std::ptr::write_bytes(data.cast::<u8>(), 0, (len + 1) * width);
            }
            (*raw).data = data;
            (*raw).capacity = len + 1;
        }
        (*raw).size = len;
        let data = (*raw).data.cast::<u8>();
        std::ptr::write_bytes(data.add(len * width), 0, width);
        data
    }
}

/// Like [`resize_sequence`] for `len` elements of `width` bytes, which may be uninitialised afterwards. Filling them
/// with zeros first would cost half as much as the copy.
///
/// # Safety
/// As for [`resize_sequence`]. Any bytes are a valid element, and the caller writes all of them.
#[inline]
pub(super) unsafe fn resize_to_overwrite(
    at: *mut u8,
    access: &SequenceAccess,
    len: usize,
    width: usize,
) -> Option<*mut u8> {
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    unsafe {
        match access {
            SequenceAccess::Functions { overwrite: Some(overwrite), .. } if len > 0 => {
                Some(overwrite(at.cast(), len * width).cast::<u8>()).filter(|data| !data.is_null())
            }
            _ => resize_sequence(at, access, len),
        }
    }
}

/// Gives a sequence `len` initialised elements, and returns where they are. `None` when there is not enough memory, or
/// `len` is 0.
///
/// # Safety
/// `at` is a valid sequence object of that kind.
#[inline]
pub(super) unsafe fn resize_sequence(at: *mut u8, access: &SequenceAccess, len: usize) -> Option<*mut u8> {
    let grow = |resize: &Resize| {
        // SAFETY: this is the resize function that the message's type support supplies for this container.
        unsafe { (resize.call)(resize.function, at.cast::<c_void>(), len) }
    };
    match access {
        SequenceAccess::Struct { resize } => {
            let raw = at.cast::<RawSequence>();
            // SAFETY: the caller promises that a sequence with this layout is here. All elements up to the capacity are
            // initialised.
            unsafe {
                if len <= (*raw).capacity {
                    (*raw).size = len;
                } else if !grow(resize) {
                    return None;
                }
                Some((*raw).data.cast::<u8>()).filter(|data| !data.is_null())
            }
        }
        // SAFETY: the caller promises that the object belongs to the class of these functions. `get` is called only if
        // element 0 exists.
        SequenceAccess::Functions { size, get, resize, .. } => unsafe {
            if size(at.cast()) != len && !grow(resize) {
                return None;
            }
            (len > 0).then(|| get(at.cast(), 0).cast::<u8>()).filter(|data| !data.is_null())
        },
        SequenceAccess::Buffer(functions) => {
            // SAFETY: the caller promises that the object belongs to the class of these functions.
            let data = unsafe { (functions.resize)(at.cast(), len) };
            Some(data.cast::<u8>()).filter(|data| !data.is_null())
        }
    }
}
