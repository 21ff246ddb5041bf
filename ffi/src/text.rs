//! Converts C strings to Rust strings.

use std::ffi::{CStr, c_char};

/// The characters of an array up to its first NUL.
pub fn from_array(array: &[c_char]) -> String {
    let bytes: Vec<u8> = array.iter().map(|c| *c as u8).take_while(|b| *b != 0).collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The string at a pointer; "(null)" for NULL.
///
/// # Safety
/// `string` is NULL or points to a string that ends with NUL.
pub unsafe fn from_pointer(string: *const c_char) -> String {
    if string.is_null() {
        "(null)".to_owned()
    } else {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe { CStr::from_ptr(string) }.to_string_lossy().into_owned()
    }
}
