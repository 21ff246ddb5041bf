//! Access to messages in C++, whose strings and vectors are read and written through introspection and `bridge.cc`.
//!
//! The crate cxx does not fit here: it knows neither `std::u16string` nor `std::vector<bool>`, and the serializer needs
//! C function pointers.

use std::ffi::c_void;
use std::sync::OnceLock;

use shoal_message::cdr::{
    BoolVectorFunctions, ContainerLayout, Heap, Resize, SequenceAccess, StringAccess, StringFunctions,
};

use super::buffers;
use super::introspection::{Binding, InitFunction, Member};
use crate::log;
use crate::sys::{
    shoal_bools_len, shoal_bools_read, shoal_bools_write, shoal_init, shoal_resize, shoal_string_assign,
    shoal_string_resize, shoal_string_view, shoal_u16string_resize, shoal_u16string_view, shoal_vector_allocate,
    shoal_vector_free, shoal_vector_is_three_addresses, shoal_vector_overwrite,
};

pub(super) static BINDING: Binding = Binding {
    identifier: c"rosidl_typesupport_introspection_cpp",
    string: StringAccess::Functions(&STRING),
    wstring: StringAccess::Functions(&U16STRING),
    sequence,
    call_resize,
    call_init,
    container_layout,
    heap: Heap { allocate: shoal_vector_allocate, free: shoal_vector_free },
    bool_vector: Some(&BOOLS),
};

/// The size of `std::string` and of `std::u16string`. `bridge.cc` does not compile when it is different.
const STRING_SIZE: usize = 32;

static STRING: StringFunctions = StringFunctions {
    size_of: STRING_SIZE,
    view: shoal_string_view,
    resize: shoal_string_resize,
    assign: Some(shoal_string_assign),
};
static U16STRING: StringFunctions =
    StringFunctions { size_of: STRING_SIZE, view: shoal_u16string_view, resize: shoal_u16string_resize, assign: None };
static BOOLS: BoolVectorFunctions =
    BoolVectorFunctions { len: shoal_bools_len, read: shoal_bools_read, write: shoal_bools_write };

fn sequence(member: &Member, resize: Resize) -> Option<SequenceAccess> {
    if let Some(buffer) = buffers::in_cpp(member) {
        return Some(buffer);
    }
    let (size, get_const, get) = (member.size_function?, member.get_const_function?, member.get_function?);
    let overwrite = has_known_vector_layout().then_some(shoal_vector_overwrite as _);
    Some(SequenceAccess::Functions { size, get_const, get, resize, overwrite })
}

fn container_layout(member: &Member) -> Option<ContainerLayout> {
    has_known_vector_layout().then(|| buffers::layout_in_cpp(member))
}

/// Whether `std::vector` consists of three pointers, as in all known C++ libraries.
fn has_known_vector_layout() -> bool {
    static KNOWN: OnceLock<bool> = OnceLock::new();
    *KNOWN.get_or_init(|| {
        // SAFETY: the function has no arguments, and does not throw.
        let known = unsafe { shoal_vector_is_three_addresses() };
        if !known {
            log::warn(
                "this C++ library has another std::vector than rmw_shoal knows: no array can stay in shared memory, \
                       so all messages are copied",
            );
        }
        known
    })
}

/// Resizes a vector, and catches its exceptions before they reach Rust.
///
/// # Safety
/// `function` is the resize function of a C++ introspection member, and `container` its vector.
unsafe fn call_resize(function: *const (), container: *mut c_void, size: usize) -> bool {
    // SAFETY: the caller guarantees that `function` is a resize function, which has this type.
    let resize: unsafe extern "C" fn(*mut c_void, usize) = unsafe { std::mem::transmute(function) };
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { shoal_resize(Some(resize), container, size) }
}

/// Initializes a message, and catches the exceptions of its constructors before they reach Rust.
///
/// # Safety
/// `function` is the init function of a C++ introspection type, and `message` zeroed memory of the type's size.
unsafe fn call_init(function: InitFunction, message: *mut c_void) -> bool {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { shoal_init(Some(function), message) }
}

#[cfg(test)]
mod tests {
    use super::*;

    unsafe extern "C" {
        /// `std::__throw_bad_alloc()` of the C++ library.
        #[link_name = "_ZSt17__throw_bad_allocv"]
        fn throw_bad_alloc();
    }

    #[test]
    fn an_exception_of_a_container_is_a_failed_resize() {
        let throws = throw_bad_alloc as *const ();
        // SAFETY: a function without parameters ignores the arguments that it gets.
        assert!(!unsafe { call_resize(throws, std::ptr::null_mut(), 1) });
    }

    #[test]
    fn packed_booleans_go_in_and_out_and_refuse_what_no_memory_holds() {
        // In the C++ library, 40 zero bytes are an empty vector.
        let mut vector = [0usize; 5];
        let at = vector.as_mut_ptr().cast::<c_void>();
        let bits: Vec<u8> = (0..67).map(|i| u8::from(i % 3 == 0)).collect();
        let mut back = vec![9; 67];
        // SAFETY: `at` is a vector, and the lengths are those of the arrays.
        unsafe {
            assert!((BOOLS.write)(at, bits.as_ptr(), bits.len()));
            assert_eq!((BOOLS.len)(at), 67);
            (BOOLS.read)(at, back.as_mut_ptr(), 67);
            assert!(!(BOOLS.write)(at, bits.as_ptr(), usize::MAX), "throws std::length_error before reading");
            assert!((BOOLS.write)(at, bits.as_ptr(), 0));
        }
        assert_eq!(back, bits);
    }
}
