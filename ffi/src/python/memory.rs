//! A class of Python for an array in a publisher's memory. Its objects give their bytes to numpy and to `memoryview`,
//! which keep the object as long as they need the bytes.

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

/// An object of the class.
#[repr(C)]
struct Instance {
    /// Room for `PyObject`, whose size differs between builds of Python.
    _head: [usize; 8],
    memory: Memory,
}

struct Memory {
    class: Class,
    first: *const u8,
    bytes: isize,
    _arrays: Arc<Arrays>,
}

/// The class. It is never freed.
#[derive(Clone, Copy)]
pub struct Class {
    api: &'static Api,
    object: Object,
}

impl Class {
    /// `None`: Python has an exception.
    ///
    /// # Safety
    /// The thread holds the interpreter's lock.
    pub unsafe fn new(api: &'static Api) -> Option<Class> {
        let slots =
            [Slot(GET_BUFFER, get_buffer as *const ()), Slot(DEALLOCATE, deallocate as *const ()), Slot(0, null())];
        let (name, size) = (c"shoal.Memory".as_ptr(), size_of::<Instance>() as c_int);
        let spec = Spec { name, size, item_size: 0, flags: NO_CONSTRUCTOR, slots: slots.as_ptr() };
        // SAFETY: the caller's promise. The slots end with zeros, and the name stays.
        let object = unsafe { api.own((api.PyType_FromSpec)(&spec)) }?.give();
        Some(Class { api, object })
    }

    /// An object for some bytes of `arrays`.
    ///
    /// # Safety
    /// The thread holds the interpreter's lock as long as the result lives. `arrays` keeps the bytes readable.
    pub unsafe fn object(self, first: *const u8, bytes: isize, arrays: &Arc<Arrays>) -> Option<Owned<'static>> {
        // SAFETY: the caller's promise. The object has the size of an Instance, and nothing else refers to it yet.
        unsafe {
            let object = self.api.own((self.api.PyType_GenericAlloc)(self.object, 0))?;
            memory_of(object.get()).write(Memory { class: self, first, bytes, _arrays: arrays.clone() });
            Some(object)
        }
    }
}

fn memory_of(object: Object) -> *mut Memory {
    object.wrapping_byte_add(std::mem::offset_of!(Instance, memory)).cast()
}

/// Refuses a caller that wants to write.
unsafe extern "C" fn get_buffer(object: Object, view: *mut c_void, flags: c_int) -> c_int {
    const READ_ONLY: c_int = 1;
    // SAFETY: Python calls this with its lock, for an object that `Class::object` has filled. The view keeps the object.
    unsafe {
        let memory = &*memory_of(object);
        (memory.class.api.PyBuffer_FillInfo)(view, object, memory.first, memory.bytes, READ_ONLY, flags)
    }
}

unsafe extern "C" fn deallocate(object: Object) {
    // SAFETY: Python calls this once, with its lock, for such an object. Each object has a reference to its class.
    unsafe {
        let memory = memory_of(object).read();
        (memory.class.api.PyObject_Free)(object);
        (memory.class.api.Py_DecRef)(memory.class.object);
    }
}
