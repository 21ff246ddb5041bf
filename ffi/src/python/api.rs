//! The functions of CPython that the plugin calls. They belong to its stable ABI.
//!
//! Most processes have no Python. So the plugin cannot link against these functions, as the crate pyo3 would, and finds
//! them with `dlsym`.

use std::ffi::{c_char, c_int, c_long, c_uint, c_void};
use std::ptr::NonNull;
use std::sync::OnceLock;

use crate::boundary::Failure;

/// `PyObject *`.
pub type Object = *mut c_void;

/// `PyType_Slot`: the number of a method, and its function.
#[repr(C)]
pub struct Slot(pub c_int, pub *const ());

/// `PyType_Spec`.
#[repr(C)]
pub struct Spec {
    pub name: *const c_char,
    pub size: c_int,
    pub item_size: c_int,
    pub flags: c_uint,
    pub slots: *const Slot,
}

macro_rules! api {
    ($($name:ident $arguments:tt $(-> $result:ty)?;)*) => {
        /// Pointers to the CPython functions. The caller of each must hold the GIL.
        #[allow(non_snake_case, reason = "the names of CPython")]
        pub struct Api {
            $(pub $name: unsafe extern "C" fn $arguments $(-> $result)?,)*
        }

        impl Api {
            fn look_up() -> Result<Api, Failure> {
                Ok(Api {
                    // SAFETY: the signature that CPython documents for this name.
                    $($name: unsafe {
                        let found = symbol(concat!(stringify!($name), "\0"))?;
                        std::mem::transmute::<NonNull<c_void>, unsafe extern "C" fn $arguments $(-> $result)?>(found)
                    },)*
                })
            }
        }
    };
}

api! {
    Py_IncRef(Object);
    Py_DecRef(Object);
    PyBool_FromLong(c_long) -> Object;
    PyBuffer_FillInfo(*mut c_void, Object, *const u8, isize, c_int, c_int) -> c_int;
    PyByteArray_FromStringAndSize(*const u8, isize) -> Object;
    PyBytes_FromStringAndSize(*const u8, isize) -> Object;
    PyDict_GetItemString(Object, *const c_char) -> Object;
    PyErr_Clear();
    PyErr_GetExcInfo(*mut Object, *mut Object, *mut Object);
    PyErr_GivenExceptionMatches(Object, Object) -> c_int;
    PyException_GetContext(Object) -> Object;
    PyFloat_FromDouble(f64) -> Object;
    PyImport_GetModuleDict() -> Object;
    PyList_New(isize) -> Object;
    PyList_SetItem(Object, isize, Object) -> c_int;
    PyLong_AsLong(Object) -> c_long;
    PyLong_FromLongLong(i64) -> Object;
    PyLong_FromUnsignedLongLong(u64) -> Object;
    PyModule_GetDict(Object) -> Object;
    PyObject_CallFunctionObjArgs(Object, ...) -> Object;
    PyObject_Free(Object);
    PyObject_GenericSetAttr(Object, Object, Object) -> c_int;
    PyTuple_GetItem(Object, isize) -> Object;
    PyTuple_Size(Object) -> isize;
    PyType_FromSpec(*const Spec) -> Object;
    PyType_GenericAlloc(Object, isize) -> Object;
    PyUnicode_DecodeUTF16(*const u8, isize, *const c_char, *mut c_int) -> Object;
    PyUnicode_DecodeUTF8(*const u8, isize, *const c_char) -> Object;
    PyUnicode_FromOrdinal(c_int) -> Object;
}

/// Finds a symbol of CPython. `name` ends with NUL.
pub fn symbol(name: &str) -> Result<NonNull<c_void>, Failure> {
    // SAFETY: RTLD_DEFAULT is always a valid handle, and the name ends with NUL.
    NonNull::new(unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr().cast()) }).ok_or_else(|| {
        let name = name.trim_end_matches('\0');
        Failure::unsupported(format!(
            "this process has no function {name}: only a program in CPython can make this call"
        ))
    })
}

impl Api {
    /// The CPython functions of this process. Fails if the process has no Python.
    pub fn get() -> Result<&'static Api, Failure> {
        static API: OnceLock<Api> = OnceLock::new();
        let found = Api::look_up()?;
        Ok(API.get_or_init(|| found))
    }

    /// Takes ownership of a new reference. Returns `None` for NULL, which means that a Python exception is set.
    ///
    /// # Safety
    /// The thread holds the GIL as long as the result lives.
    pub unsafe fn own(&self, object: Object) -> Option<Owned<'_>> {
        (!object.is_null()).then(|| Owned { api: self, object })
    }
}

/// An owned reference to a Python object. Dropping this decrements the reference count.
pub struct Owned<'a> {
    api: &'a Api,
    object: Object,
}

impl Owned<'_> {
    pub fn get(&self) -> Object {
        self.object
    }

    /// Passes ownership of the reference to the caller.
    pub fn into_raw(self) -> Object {
        std::mem::ManuallyDrop::new(self).object
    }
}

impl Drop for Owned<'_> {
    fn drop(&mut self) {
        // SAFETY: this value owns the reference, and the caller of `own` guarantees that the thread holds the GIL.
        unsafe { (self.api.Py_DecRef)(self.object) };
    }
}
