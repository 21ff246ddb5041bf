//! Zero-copy messages for rclpy.
//!
//! rclpy takes a message through three C functions of its type: one creates a C message, one converts it to a Python
//! object, and one destroys it. `python/shoal` derives a type that uses the functions of this module. They are written
//! in Rust because the CPU caches are cold when the next camera image arrives, and Python code would then cost several
//! times as much as the take. Start at [`in_place`](fn@in_place), which creates the functions of a type.

pub(crate) mod api;
mod conversion;
mod mapping;
mod memory;

use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::OnceLock;

use shoal_rmw::cdr::Layout;

use crate::boundary::Failure;
use crate::in_place;
use crate::sys::shoal_python_functions_t as Functions;
use api::Api;
use conversion::Conversion;
use mapping::{DescriptionParser, TypeMapping};

/// The data that the three functions need for one message type.
struct Type {
    api: &'static Api,
    memory: memory::Class,
    mapping: TypeMapping,
    /// rclpy's own functions for the message type.
    create: unsafe extern "C" fn() -> *mut c_void,
    destroy: unsafe extern "C" fn(*mut c_void),
}

// SAFETY: the value never changes, and only a thread that holds the GIL uses its Python objects.
unsafe impl Send for Type {}
// SAFETY: the value never changes, and only a thread that holds the GIL uses its Python objects.
unsafe impl Sync for Type {}

/// rclpy does not pass the type to its conversion functions. So each type gets an index in this table, and each index
/// has its own three functions.
static TYPES: [OnceLock<Box<Type>>; 16 * 16] = [const { OnceLock::new() }; 16 * 16];

/// Expands to an array of 16 calls of a function, with the numbers 0 to 15 as its last generic parameter.
macro_rules! sixteen {
    ($function:ident $($first:ident)?) => { sixteen!(@ $function [$($first)?] 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15) };
    (@ $function:ident [] $($number:literal)*) => { [$($function::<$number>()),*] };
    (@ $function:ident [$first:ident] $($number:literal)*) => { [$($function::<$first, $number>()),*] };
}

/// The functions for each index of [`TYPES`], instantiated with const generics. The table has two levels only so that
/// the macro need not list 256 numbers.
static FUNCTIONS: [[Functions; 16]; 16] = sixteen!(row);

const fn row<const ROW: usize>() -> [Functions; 16] {
    sixteen!(functions ROW)
}

const fn functions<const ROW: usize, const COLUMN: usize>() -> Functions {
    unsafe extern "C" fn create_at<const ROW: usize, const COLUMN: usize>() -> *mut c_void {
        create(16 * ROW + COLUMN)
    }
    unsafe extern "C" fn convert_at<const ROW: usize, const COLUMN: usize>(message: *mut c_void) -> *mut c_void {
        // SAFETY: rclpy calls this with the GIL, for a C message of the type at this index.
        unsafe { convert(16 * ROW + COLUMN, message) }
    }
    unsafe extern "C" fn destroy_at<const ROW: usize, const COLUMN: usize>(message: *mut c_void) {
        // SAFETY: rclpy calls this once, for a message that `create` has returned for this index.
        unsafe { destroy(16 * ROW + COLUMN, message) }
    }
    Functions {
        create: Some(create_at::<ROW, COLUMN>),
        convert: Some(convert_at::<ROW, COLUMN>),
        destroy: Some(destroy_at::<ROW, COLUMN>),
    }
}

/// Returns the functions that take messages of a type zero-copy. They stay valid until the process ends.
///
/// # Safety
/// If the process has Python, the thread holds the GIL, and `description` is an object. `ordinary` has rclpy's own
/// functions for the type with this layout.
pub unsafe fn in_place(layout: &Layout, description: *mut c_void, ordinary: Functions) -> Result<Functions, Failure> {
    let api = Api::get()?;
    let name = &layout.name;
    let (Some(create), Some(destroy)) = (ordinary.create, ordinary.destroy) else {
        return Err(Failure::invalid("a function is NULL"));
    };
    // SAFETY: the thread holds the GIL. `description` outlives the mapping, because `Py_IncRef` below adds a reference
    // that is never released.
    let mapping = unsafe { DescriptionParser::read(api, description, layout) }.ok_or_else(|| {
        Failure::invalid(format!("the class of {name} has other fields than its type support: build its package again"))
    })?;
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let memory = unsafe { memory::Class::new(api) }.ok_or_else(|| Failure::bad_alloc("Python cannot make a class"))?;
    // The GIL keeps other threads from choosing the same index.
    let index = TYPES.iter().position(|entry| entry.get().is_none()).ok_or_else(|| {
        let max_types = TYPES.len();
        Failure::error(format!(
            "a process can have {max_types} zero-copy types: use node.create_subscription() for {name}"
        ))
    })?;
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { (api.Py_IncRef)(description) };
    TYPES[index].get_or_init(|| Box::new(Type { api, memory, mapping, create, destroy }));
    Ok(FUNCTIONS.as_flattened()[index])
}

#[inline(never)]
fn create(index: usize) -> *mut c_void {
    // SAFETY: rclpy's function for creating a message has no arguments and no preconditions.
    let message = TYPES[index].get().map_or(null_mut(), |ty| unsafe { (ty.create)() });
    if !message.is_null() {
        in_place::accept(message.cast());
    }
    message
}

/// Converts a C message to an rclpy message. Returns a new reference, or NULL if a Python exception is set.
///
/// # Safety
/// The thread holds the GIL. `message` is a C message of the type at `index`.
#[inline(never)]
unsafe fn convert(index: usize, message: *mut c_void) -> *mut c_void {
    let Some(&Type { api, memory, ref mapping, .. }) = TYPES[index].get().map(Box::as_ref) else { return null_mut() };
    let conversion = Conversion { api, memory, arrays: in_place::arrays(message.cast()), visited: 0.into() };
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { conversion.message(mapping, message.cast()) }.map_or(null_mut(), |converted| converted.into_raw())
}

/// Destroys a C message. The Python objects of its zero-copy arrays keep their shared memory alive.
///
/// # Safety
/// `message` is a result of [`create`] for `index`, and nothing uses it any more.
#[inline(never)]
unsafe fn destroy(index: usize, message: *mut c_void) {
    let Some(ty) = TYPES[index].get() else { return };
    // SAFETY: the message is no longer used. After its zero-copy arrays are taken out, rclpy's function can destroy it.
    unsafe {
        drop(in_place::release(message.cast()));
        (ty.destroy)(message);
    }
}
