//! How to read and write the strings and sequences of a message: C structs directly, all others through functions that
//! the language binding (the code for the message's language, C or C++) supplies.

use std::ffi::{c_char, c_void};

/// Changes the number of elements of a sequence. All elements are initialised afterwards, but old contents may be lost.
///
/// The binding supplies the function, and a wrapper that calls it. The wrapper is needed because the signatures of C
/// and C++ differ, and because a C++ exception must not reach Rust.
#[derive(Clone, Copy, Debug)]
pub struct Resize {
    /// Calls `function` on a container. False when there is not enough memory.
    pub call: unsafe fn(function: *const (), container: *mut c_void, size: usize) -> bool,
    /// The function that `call` calls. Only `call` knows its real signature.
    pub function: *const (),
}

// SAFETY: `function` is the address of code, or a plain number. Nobody writes through it, and code does not move.
unsafe impl Send for Resize {}
// SAFETY: as for Send.
unsafe impl Sync for Resize {}

/// How to access the elements of a sequence. The elements are always contiguous in memory.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub enum SequenceAccess {
    /// The C layout `{data, size, capacity}`, in which all elements up to `capacity` are initialised.
    Struct {
        /// Called only if more elements are needed than `capacity`.
        resize: Resize,
    },
    /// A contiguous container that is used only through functions (C++ `std::vector`).
    Functions {
        /// Returns the number of elements.
        size: unsafe extern "C" fn(*const c_void) -> usize,
        /// Returns the address of an element. It is called only for element 0, and only if the container is not empty.
        get_const: unsafe extern "C" fn(*const c_void, usize) -> *const c_void,
        /// Like `get_const`, for writing.
        get: unsafe extern "C" fn(*mut c_void, usize) -> *mut c_void,
        /// Changes the number of elements.
        resize: Resize,
        /// Used instead of `resize` if one copy writes all elements, which are then numbers or structures of numbers.
        /// Resizes the container to the given number of bytes, which is more than 0, without initialising them. Returns
        /// where to write the bytes, or NULL if there is not enough memory.
        overwrite: Option<unsafe extern "C" fn(*mut c_void, usize) -> *mut c_void>,
    },
    /// A sequence of bytes that may be in the memory of a device (`rosidl::Buffer`).
    Buffer(&'static BufferFunctions),
}

impl SequenceAccess {
    /// The address of the first element, and the number of elements. The address is unspecified when there are none.
    /// The address is NULL if the elements are in the memory of a device, such as a GPU.
    ///
    /// # Safety
    /// `at` is a sequence object of this kind.
    #[inline]
    pub unsafe fn elements(&self, at: *const u8) -> (*const u8, usize) {
        match self {
            // SAFETY: the caller promises that an object with this layout is here.
            SequenceAccess::Struct { .. } => unsafe {
                let raw = at.cast::<RawSequence>();
                ((*raw).data.cast_const().cast(), (*raw).size)
            },
            // SAFETY: the caller promises that the object belongs to the class of these functions. `get_const` is
            // called only if element 0 exists.
            SequenceAccess::Functions { size, get_const, .. } => unsafe {
                match size(at.cast()) {
                    0 => (std::ptr::null(), 0),
                    len => (get_const(at.cast(), 0).cast(), len),
                }
            },
            SequenceAccess::Buffer(functions) => {
                // SAFETY: the caller promises that the object belongs to the class of these functions.
                let Span { data, len } = unsafe { (functions.view)(at.cast()) };
                (data.cast(), len)
            }
        }
    }
}

/// Functions of a sequence of bytes that may be in the memory of a device. None of them may throw or unwind.
#[derive(Debug)]
pub struct BufferFunctions {
    /// Returns the bytes, with NULL as their address if the CPU cannot read them where they are.
    pub view: unsafe extern "C" fn(*const c_void) -> Span,
    /// Copies the bytes from the device to a buffer of exactly the given length. On failure, returns false and writes a
    /// NUL-terminated reason to the last argument, which has room for [`MAX_REASON_BYTES`] characters.
    pub fetch: unsafe extern "C" fn(*const c_void, *mut u8, usize, *mut c_char) -> bool,
    /// Moves the sequence to the CPU's memory, sets its length, and returns where to write the bytes. Old contents may
    /// be lost, and the bytes may be uninitialised. NULL when there is not enough memory.
    pub resize: unsafe extern "C" fn(*mut c_void, usize) -> *mut c_void,
}

/// The size of the buffer for the reason why `fetch` failed, including the NUL.
pub const MAX_REASON_BYTES: usize = 256;

/// How to access the characters of a string or wide string.
#[derive(Clone, Copy, Debug)]
pub enum StringAccess {
    /// The C layout `{data, size, capacity}` with a terminator. `data` comes from `malloc`, which the default allocator
    /// of the ROS C runtime uses.
    Struct,
    /// A string object that is used only through functions (C++ `std::string`, `std::u16string`).
    Functions(&'static StringFunctions),
}

impl StringAccess {
    /// How many bytes one string object takes in an array.
    pub fn size_of(self) -> usize {
        match self {
            Self::Struct => size_of::<RawSequence>(),
            Self::Functions(f) => f.size_of,
        }
    }
}

/// Functions of a string class. None of them may throw or unwind.
#[derive(Debug)]
pub struct StringFunctions {
    /// How many bytes a string object takes.
    pub size_of: usize,
    /// Returns the characters of a string.
    pub view: unsafe extern "C" fn(*const c_void) -> Span,
    /// Sets the length of the string in characters, and returns where to write them. NULL when there is not enough
    /// memory.
    pub resize: unsafe extern "C" fn(*mut c_void, usize) -> *mut c_void,
    /// Replaces the contents of a byte string with the given bytes. Unlike `resize` followed by a copy, this writes
    /// each byte only once. Returns false if there is not enough memory.
    pub assign: Option<unsafe extern "C" fn(*mut c_void, *const u8, usize) -> bool>,
}

/// Functions of a packed vector of booleans (`std::vector<bool>`). None of them may throw or unwind.
#[derive(Debug)]
pub struct BoolVectorFunctions {
    /// Returns the number of elements.
    pub len: unsafe extern "C" fn(*const c_void) -> usize,
    /// Writes the elements as exactly the given number of bytes, 0 or 1 each.
    pub read: unsafe extern "C" fn(*const c_void, *mut u8, usize),
    /// Replaces the elements by the given bytes: an element is true where its byte is not 0. False when there is not
    /// enough memory.
    pub write: unsafe extern "C" fn(*mut c_void, *const u8, usize) -> bool,
}

/// A view of the characters of a string, without the terminator.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct Span {
    /// The first character. May be NULL when `len` is 0.
    pub data: *const c_void,
    /// Number of characters.
    pub len: usize,
}

/// The C layout of every string and sequence of the ROS C runtime.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct RawSequence {
    /// The first element.
    pub data: *mut c_void,
    /// The number of elements in use. For a string: of characters without the terminator.
    pub size: usize,
    /// The number of allocated elements. For a string: of characters with the terminator.
    pub capacity: usize,
}
