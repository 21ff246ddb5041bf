//! The strings and sequences of test messages. They are C structures, which a plan uses directly or through functions.

use std::ffi::c_void;

use crate::cdr::{BoolVectorFunctions, RawSequence, Span, StringFunctions};

/// How many bytes a container takes.
pub const CONTAINER: usize = size_of::<RawSequence>();

/// Changes the number of elements. It keeps old elements and fills new ones with zeros, which is a valid empty value
/// for every type here.
///
/// # Safety
/// `container` is a sequence whose elements have `function` bytes each.
pub unsafe fn grow(function: *const (), container: *mut c_void, len: usize) -> bool {
    let (raw, stride) = (container.cast::<RawSequence>(), function.addr());
    REQUESTED.with(|most| most.set(most.get().max(len)));
    // SAFETY: the caller's promise; the data came from here.
    unsafe {
        if len > (*raw).capacity {
            let new = libc::calloc(len, stride);
            assert!(!new.is_null());
            if !(*raw).data.is_null() {
                std::ptr::copy_nonoverlapping((*raw).data.cast::<u8>(), new.cast::<u8>(), (*raw).capacity * stride);
                libc::free((*raw).data);
            }
            ((*raw).data, (*raw).capacity) = (new, len);
        }
        (*raw).size = len;
    }
    true
}

thread_local! {
    /// The largest number of elements that a decoding asked for.
    pub static REQUESTED: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// A copy of the container at `at`.
///
/// # Safety
/// There is a container at `at`.
pub unsafe fn raw(at: *const c_void) -> RawSequence {
    // SAFETY: the caller's promise.
    unsafe { at.cast::<RawSequence>().read() }
}

pub unsafe extern "C" fn len(at: *const c_void) -> usize {
    // SAFETY: the plan calls this only for containers.
    unsafe { raw(at).size }
}

pub unsafe extern "C" fn get_const(at: *const c_void, index: usize) -> *const c_void {
    // SAFETY: the plan calls this only for containers.
    let raw = unsafe { raw(at) };
    assert!(index == 0 && raw.size > 0, "only the first element may be asked for, where there is one");
    raw.data
}

pub unsafe extern "C" fn get(at: *mut c_void, index: usize) -> *mut c_void {
    // SAFETY: as for `get_const`.
    unsafe { get_const(at, index).cast_mut() }
}

pub static BYTES: StringFunctions =
    StringFunctions { size_of: CONTAINER, view, resize: resize_string::<1>, assign: None };
pub static UNITS: StringFunctions =
    StringFunctions { size_of: CONTAINER, view, resize: resize_string::<2>, assign: None };

unsafe extern "C" fn view(at: *const c_void) -> Span {
    // SAFETY: the plan calls this only for containers.
    let raw = unsafe { raw(at) };
    Span { data: raw.data, len: raw.size }
}

unsafe extern "C" fn resize_string<const WIDTH: usize>(at: *mut c_void, len: usize) -> *mut c_void {
    let units: Vec<u8> = vec![0; (len + 1) * WIDTH];
    // SAFETY: the plan calls this only for containers.
    unsafe {
        assign(at.cast(), &units, WIDTH, len);
        raw(at).data
    }
}

/// These functions store booleans as 0x10 or 0x11, so that the tests notice a plan that reads them directly.
pub static BOOLS: BoolVectorFunctions = BoolVectorFunctions { len, read: read_bools, write: write_bools };

unsafe extern "C" fn read_bools(at: *const c_void, to: *mut u8, len: usize) {
    // SAFETY: the plan passes a container, and room for `len` bytes.
    unsafe {
        let raw = raw(at);
        assert_eq!(raw.size, len);
        (0..len).for_each(|i| to.add(i).write(raw.data.cast::<u8>().add(i).read() & 1));
    }
}

unsafe extern "C" fn write_bools(at: *mut c_void, from: *const u8, len: usize) -> bool {
    // SAFETY: the plan passes a container, and `len` readable bytes.
    unsafe {
        let bytes: Vec<u8> = (0..len).map(|i| 0x10 | from.add(i).read()).collect();
        assign(at.cast(), &bytes, 1, len);
    }
    true
}

/// Replaces the contents by `bytes`, in newly allocated memory of exactly that length.
///
/// # Safety
/// `raw` is a container whose data came from `malloc`.
pub unsafe fn assign(raw: *mut RawSequence, bytes: &[u8], width: usize, size: usize) {
    // SAFETY: the caller's promise.
    unsafe {
        libc::free((*raw).data);
        let data = libc::malloc(bytes.len().max(1));
        std::ptr::copy_nonoverlapping(bytes.as_ptr(), data.cast::<u8>(), bytes.len());
        *raw = RawSequence { data, size, capacity: bytes.len() / width };
    }
}
