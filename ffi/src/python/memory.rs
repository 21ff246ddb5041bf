//! A Python class for an array in a publisher's shared memory. Its objects export their bytes to numpy and
//! `memoryview`, which keep the object alive as long as they use the bytes.

use std::ffi::{c_int, c_uint, c_void};
use std::ptr::null;
use std::sync::Arc;

use super::api::{Api, Object, Owned, Slot, Spec};
use crate::in_place::Arrays;

/// `Py_bf_getbuffer` and `Py_tp_dealloc`.
const GET_BUFFER: c_int = 1;
const DEALLOCATE: c_int = 52;

/// `Py_TPFLAGS_DISALLOW_INSTANTIATION`: only the plugin makes objects.
const NO_CONSTRUCTOR: c_uint = 1 << 7;

/// The memory layout of a Python object of this class.
#[repr(C)]
struct Instance {
    /// Room for `PyObject`, whose size differs between builds of Python.
    _head: [usize; 8],
    memory: ExportedBuffer,
}

struct ExportedBuffer {
    class: Class,
    first: *const u8,
    bytes: isize,
    _arrays: Arc<Arrays>,
}

/// The Python class, which is never freed.
#[derive(Clone, Copy)]
pub struct Class {
    api: &'static Api,
    object: Object,
}

impl Class {
    /// Creates the Python class. Returns `None` if a Python exception is set.
    ///
    /// # Safety
    /// The thread holds the GIL.
    pub unsafe fn new(api: &'static Api) -> Option<Class> {
        let slots =
            [Slot(GET_BUFFER, get_buffer as *const ()), Slot(DEALLOCATE, deallocate as *const ()), Slot(0, null())];
        let (name, size) = (c"shoal.Memory".as_ptr(), size_of::<Instance>() as c_int);
        let spec = Spec { name, size, item_size: 0, flags: NO_CONSTRUCTOR, slots: slots.as_ptr() };
        // SAFETY: the thread holds the GIL. The list of slots ends with zeros, and the name is static.
        let object = unsafe { api.own((api.PyType_FromSpec)(&spec)) }?.into_raw();
        Some(Class { api, object })
    }

    /// Creates a Python object that exports `bytes` bytes at `first`, and keeps `arrays` alive.
    ///
    /// # Safety
    /// The thread holds the GIL as long as the result lives. `arrays` keeps the bytes readable.
    pub unsafe fn object(self, first: *const u8, bytes: isize, arrays: &Arc<Arrays>) -> Option<Owned<'static>> {
        // SAFETY: the thread holds the GIL. The new object has the size of an `Instance`, and nothing else refers to it
        // yet.
        unsafe {
            let object = self.api.own((self.api.PyType_GenericAlloc)(self.object, 0))?;
            memory_of(object.get()).write(ExportedBuffer { class: self, first, bytes, _arrays: arrays.clone() });
            Some(object)
        }
    }
}

fn memory_of(object: Object) -> *mut ExportedBuffer {
    object.wrapping_byte_add(std::mem::offset_of!(Instance, memory)).cast()
}

/// Implements Python's buffer protocol. A request for a writable buffer fails.
unsafe extern "C" fn get_buffer(object: Object, view: *mut c_void, flags: c_int) -> c_int {
    const READ_ONLY: c_int = 1;
    // SAFETY: Python calls this with the GIL, for an object that `Class::object` has filled. The view keeps the object
    // alive.
    unsafe {
        let memory = &*memory_of(object);
        (memory.class.api.PyBuffer_FillInfo)(view, object, memory.first, memory.bytes, READ_ONLY, flags)
    }
}

unsafe extern "C" fn deallocate(object: Object) {
    // SAFETY: Python calls this once, with the GIL, for an object that `Class::object` has filled. Each object owns a
    // reference to its class.
    unsafe {
        let memory = memory_of(object).read();
        (memory.class.api.PyObject_Free)(object);
        (memory.class.api.Py_DecRef)(memory.class.object);
    }
}
