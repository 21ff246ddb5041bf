//! Converts a C message to an rclpy message. Each value is the same as with rclpy's own conversion, except for arrays
//! that the user wants as views of their memory, such as numpy arrays.

use std::cell::Cell;
use std::ffi::c_int;
use std::ptr::{null, null_mut};
use std::sync::Arc;

use shoal_rmw::cdr::RawSequence;

use super::api::{Api, Object, Owned};
use super::mapping::{Element, Field, Numbers, Shape, TypeMapping};
use super::memory::Class;
use crate::in_place::Arrays;

/// A new Python object, or `None` if a Python exception is set.
type NewObject = Option<Owned<'static>>;

/// The conversion of one message.
///
/// Each method requires that the thread holds the GIL as long as the result lives, and that its address argument points
/// to a valid part of the C message, as the [`TypeMapping`] (the offsets and types of the fields) describes it.
pub struct Conversion {
    pub api: &'static Api,
    /// The Python class that exposes shared memory as a buffer.
    pub memory: Class,
    /// The arrays of the message that are in shared memory.
    pub arrays: Option<Arc<Arrays>>,
    /// How many of these arrays the conversion has visited. The conversion visits the fields in the same order as the
    /// arrays are listed.
    pub visited: Cell<usize>,
}

impl Conversion {
    /// If the next zero-copy array is the one in the sequence at `container`, counts it as visited and returns the
    /// message's zero-copy arrays.
    fn next_zero_copy_array(&self, container: *const u8) -> Option<&Arc<Arrays>> {
        let arrays = self.arrays.as_ref()?;
        if arrays.borrowed().get(self.visited.get())?.container() != container {
            return None;
        }
        self.visited.set(self.visited.get() + 1);
        Some(arrays)
    }

    /// # Safety
    /// See [`Conversion`].
    pub unsafe fn message(&self, mapping: &TypeMapping, at: *const u8) -> NewObject {
        let api = self.api;
        // SAFETY: the thread holds the GIL, and `at` is a valid message. Each field is within its message.
        unsafe {
            let message = api.own((api.PyType_GenericAlloc)(mapping.class, 0))?;
            let set = |name, value| ((api.PyObject_GenericSetAttr)(message.get(), name, value) == 0).then_some(());
            for field in &mapping.fields {
                set(field.name, self.field(field, at.add(field.offset))?.get())?;
            }
            for [name, value] in &mapping.constants {
                set(*name, *value)?;
            }
            Some(message)
        }
    }

    /// # Safety
    /// See [`Conversion`].
    unsafe fn field(&self, field: &Field, at: *const u8) -> NewObject {
        let api = self.api;
        // SAFETY: the thread holds the GIL, and the container at `at` has the elements that it claims. `arrays` keeps
        // those in shared memory alive.
        unsafe {
            let ((first, count), in_place) = match field.shape {
                Shape::One => return self.element(&field.element, at),
                Shape::Array(count) => ((at, count), None),
                Shape::Sequence(access) => (access.elements(at), self.next_zero_copy_array(at)),
            };
            let bytes = (count * field.element.size()) as isize;
            // A Python function makes an array of numbers from a buffer object with their bytes.
            let (function, argument, in_place) = match field.numbers {
                None => return self.list(&field.element, first, count),
                Some(Numbers::View(view, argument)) => (view, argument, in_place),
                // The first NULL ends the argument list of the Python call below.
                Some(Numbers::Copy(copy)) => (copy, null_mut(), None),
            };
            let memory = match (&field.shape, in_place) {
                // An array of fixed length is writable, as in rclpy.
                (Shape::Array(_), _) => api.own((api.PyByteArray_FromStringAndSize)(first, bytes)),
                (_, Some(arrays)) => self.memory.object(first, bytes, arrays),
                (_, None) => api.own((api.PyBytes_FromStringAndSize)(first, bytes)),
            }?;
            api.own((api.PyObject_CallFunctionObjArgs)(function, memory.get(), argument, null_mut::<Object>()))
        }
    }

    /// # Safety
    /// See [`Conversion`]. There are `count` elements.
    unsafe fn list(&self, element: &Element, first: *const u8, count: usize) -> NewObject {
        // SAFETY: the thread holds the GIL, and `first` has `count` elements. The list has `count` slots, and takes
        // ownership of each item.
        unsafe {
            let list = self.api.own((self.api.PyList_New)(count as isize))?;
            for index in 0..count {
                let item = self.element(element, first.add(index * element.size()))?;
                (self.api.PyList_SetItem)(list.get(), index as isize, item.into_raw());
            }
            Some(list)
        }
    }

    /// # Safety
    /// See [`Conversion`].
    unsafe fn element(&self, element: &Element, at: *const u8) -> NewObject {
        let api = self.api;
        // SAFETY: the thread holds the GIL, and `at` is a valid element. A string has as many characters as its `size`.
        unsafe {
            api.own(match *element {
                Element::Signed(size) => {
                    // Sign-extend to 64 bits.
                    let unused_bits = 64 - 8 * size;
                    (api.PyLong_FromLongLong)(((bits(at, size) << unused_bits) as i64) >> unused_bits)
                }
                Element::Unsigned(size) => (api.PyLong_FromUnsignedLongLong)(bits(at, size)),
                Element::Float(4) => (api.PyFloat_FromDouble)(f32::from_bits(bits(at, 4) as u32).into()),
                Element::Float(_) => (api.PyFloat_FromDouble)(f64::from_bits(bits(at, 8))),
                Element::Character(size) => (api.PyUnicode_FromOrdinal)(bits(at, size) as c_int),
                Element::Byte => (api.PyBytes_FromStringAndSize)(at, 1),
                Element::Bool => (api.PyBool_FromLong)((bits(at, 1) != 0).into()),
                Element::String => {
                    let text = at.cast::<RawSequence>().read();
                    // As in rclpy, the text ends at its first zero.
                    let bytes = libc::strnlen(text.data.cast(), text.size) as isize;
                    (api.PyUnicode_DecodeUTF8)(text.data.cast(), bytes, c"replace".as_ptr())
                }
                Element::WideString => {
                    let text = at.cast::<RawSequence>().read();
                    (api.PyUnicode_DecodeUTF16)(text.data.cast(), 2 * text.size as isize, null(), null_mut())
                }
                Element::Message(ref mapping) => return self.message(mapping, at),
            })
        }
    }
}

/// Reads a number of `size` bytes, and extends it with zeros to 64 bits.
///
/// # Safety
/// `size` bytes can be read at the address, and are at most 8.
unsafe fn bits(at: *const u8, size: usize) -> u64 {
    let mut bytes = [0; 8];
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { at.copy_to_nonoverlapping(bytes.as_mut_ptr(), size) };
    u64::from_le_bytes(bytes)
}
