//! Strings and arrays of strings for C, in memory of the caller's allocator.

use std::ffi::c_char;

use crate::boundary::{Failure, InOut};
use crate::sys;

/// An allocator argument; `RMW_RET_INVALID_ARGUMENT` unless rcutils accepts it.
pub fn allocator(argument: InOut<'_, sys::rcutils_allocator_t>) -> Result<sys::rcutils_allocator_t, Failure> {
    check_allocator(argument.read()?, argument.shared().name())
}

/// Does the same as [`allocator`] for an allocator that is a field of another struct.
pub fn check_allocator(allocator: sys::rcutils_allocator_t, name: &str) -> Result<sys::rcutils_allocator_t, Failure> {
    // SAFETY: reads the function pointers of a struct.
    if unsafe { sys::rcutils_allocator_is_valid(&allocator) } {
        return Ok(allocator);
    }
    Err(Failure::invalid(format!(
        "{name} does not have all functions of an allocator; use rcutils_get_default_allocator() or set each of them"
    )))
}

pub fn default_allocator() -> sys::rcutils_allocator_t {
    // SAFETY: the C function only returns a struct by value.
    unsafe { sys::rcutils_get_default_allocator() }
}

/// Copies a string into memory of the allocator.
pub fn duplicate(text: &str, allocator: &sys::rcutils_allocator_t) -> Result<*mut c_char, Failure> {
    // SAFETY: the allocator is valid.
    let allocate = |allocate: unsafe extern "C" fn(_, _) -> _| unsafe { allocate(text.len() + 1, allocator.state) };
    let copy: *mut c_char = allocator.allocate.map_or(std::ptr::null_mut(), allocate).cast();
    if copy.is_null() {
        return Err(Failure::bad_alloc(format!("no memory for the string {text:?}")));
    }
    // SAFETY: the new memory has room for the text and a NUL. Humble's `rcutils_strndup` would read beyond the text.
    unsafe {
        copy.copy_from_nonoverlapping(text.as_ptr().cast(), text.len());
        copy.add(text.len()).write(0);
    }
    Ok(copy)
}

/// `RMW_RET_INVALID_ARGUMENT` unless the array is zero-initialized. Overwriting an array that is not empty would leak
/// its strings.
pub fn check_empty(array: InOut<'_, sys::rcutils_string_array_t>) -> Result<(), Failure> {
    let given = array.shared().get()?;
    if given.size == 0 && given.data.is_null() {
        return Ok(());
    }
    Err(not_empty(array.shared().name(), given.size))
}

/// As [`check_empty`], for a list of names and types.
pub fn check_no_names(array: InOut<'_, sys::rmw_names_and_types_t>) -> Result<(), Failure> {
    let given = array.shared().get()?;
    if given.names.size == 0 && given.names.data.is_null() && given.types.is_null() {
        return Ok(());
    }
    Err(not_empty(array.shared().name(), given.names.size))
}

/// The failure for an output array that is not empty.
pub fn not_empty(name: &str, size: usize) -> Failure {
    Failure::invalid(format!("{name} is not zero-initialized (size {size}); finalize it before using it again"))
}

/// A string array under construction. It is freed on drop, unless [`finish`](Self::finish) has returned it.
struct PartialStrings(sys::rcutils_string_array_t);

impl PartialStrings {
    fn new(size: usize, allocator: &sys::rcutils_allocator_t) -> Result<PartialStrings, Failure> {
        // SAFETY: the C function only returns a struct by value.
        let mut array = unsafe { sys::rcutils_get_zero_initialized_string_array() };
        // SAFETY: a zero-initialized array and a valid allocator.
        let code = unsafe { sys::rcutils_string_array_init(&mut array, size, allocator) };
        if code != sys::RMW_RET_OK {
            return Err(Failure::bad_alloc(format!("no memory for {size} strings")));
        }
        Ok(PartialStrings(array))
    }

    fn set(&mut self, index: usize, text: &str) -> Result<(), Failure> {
        let copy = duplicate(text, &self.0.allocator)?;
        assert!(index < self.0.size);
        // SAFETY: the initialization made room for `size` entries, all NULL.
        unsafe { *self.0.data.add(index) = copy };
        Ok(())
    }

    fn finish(mut self) -> sys::rcutils_string_array_t {
        // SAFETY: the C function only returns a struct by value.
        std::mem::replace(&mut self.0, unsafe { sys::rcutils_get_zero_initialized_string_array() })
    }
}

impl Drop for PartialStrings {
    fn drop(&mut self) {
        if !self.0.data.is_null() {
            // SAFETY: the array is initialized, and NULL entries are skipped. By its documentation this cannot fail.
            let _ = unsafe { sys::rcutils_string_array_fini(&mut self.0) };
        }
    }
}

/// Makes an array of these strings, which the caller frees.
pub fn string_array<S: AsRef<str>>(
    items: &[S],
    allocator: &sys::rcutils_allocator_t,
) -> Result<sys::rcutils_string_array_t, Failure> {
    let mut array = PartialStrings::new(items.len(), allocator)?;
    for (index, item) in items.iter().enumerate() {
        array.set(index, item.as_ref())?;
    }
    Ok(array.finish())
}

/// Makes a list of names with their types, which the caller frees.
pub fn names_and_types(
    list: &[(String, Vec<String>)],
    allocator: &sys::rcutils_allocator_t,
) -> Result<sys::rmw_names_and_types_t, Failure> {
    // SAFETY: the C function only returns a struct by value.
    let mut out = unsafe { sys::rmw_get_zero_initialized_names_and_types() };
    if list.is_empty() {
        return Ok(out);
    }
    let mut allocator = *allocator;
    // SAFETY: a zero-initialized struct and a valid allocator.
    let code = unsafe { sys::rmw_names_and_types_init(&mut out, list.len(), &mut allocator) };
    if code != sys::RMW_RET_OK {
        return Err(Failure::of_library(code, "rmw_names_and_types_init"));
    }
    let filled = fill_names(&mut out, list, &allocator);
    if filled.is_err() {
        // SAFETY: the struct was initialized above, and unfilled entries are NULL or zero-initialized. The result is
        // ignored, so that the caller gets the first error.
        let _ = unsafe { sys::rmw_names_and_types_fini(&mut out) };
    }
    filled.map(|()| out)
}

fn fill_names(
    out: &mut sys::rmw_names_and_types_t,
    list: &[(String, Vec<String>)],
    allocator: &sys::rcutils_allocator_t,
) -> Result<(), Failure> {
    for (index, (name, types)) in list.iter().enumerate() {
        let name = duplicate(name, allocator)?;
        // SAFETY: the initialization made both arrays as long as `list`.
        unsafe { *out.names.data.add(index) = name };
        let types = string_array(types, allocator)?;
        // SAFETY: the initialization made `types` as long as `list`.
        unsafe { *out.types.add(index) = types };
    }
    Ok(())
}
