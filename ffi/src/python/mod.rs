//! Messages in place for rclpy.
//!
//! rclpy takes a message through three C functions of its type: one makes a C message, one turns that into an object of
//! Python, and one destroys it. `python/shoal` derives a type whose functions are the ones here. The caches go cold
//! between two images, and then functions in Python would cost several times as much as the take.

mod api;
mod conversion;
mod memory;
mod recipe;

use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::OnceLock;

use shoal_rmw::cdr::Layout;

use crate::boundary::Failure;
use crate::in_place;
use crate::sys::shoal_python_functions_t as Functions;
use api::Api;
use conversion::Conversion;
use recipe::{Reader, Recipe};

/// What the functions of one type need.
struct Type {
    api: &'static Api,
    memory: memory::Class,
    recipe: Recipe,
    /// The functions of the ordinary type.
    create: unsafe extern "C" fn() -> *mut c_void,
    destroy: unsafe extern "C" fn(*mut c_void),
}

// SAFETY: it never changes, and its objects are used only by a thread that holds the interpreter's lock.
unsafe impl Send for Type {}
// SAFETY: as for Send.
unsafe impl Sync for Type {}

/// rclpy does not tell a function which type it is for. So each type gets a place here, and the functions of that place.
static TYPES: [OnceLock<Box<Type>>; 16 * 16] = [const { OnceLock::new() }; 16 * 16];

/// An array of what a function returns for the numbers 0 to 15 as its last parameter.
macro_rules! sixteen {
    ($function:ident $($first:ident)?) => { sixteen!(@ $function [$($first)?] 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15) };
    (@ $function:ident [] $($number:literal)*) => { [$($function::<$number>()),*] };
    (@ $function:ident [$first:ident] $($number:literal)*) => { [$($function::<$first, $number>()),*] };
}

static FUNCTIONS: [[Functions; 16]; 16] = sixteen!(row);

const fn row<const ROW: usize>() -> [Functions; 16] {
    sixteen!(functions ROW)
}

const fn functions<const ROW: usize, const COLUMN: usize>() -> Functions {
    unsafe extern "C" fn create_at<const ROW: usize, const COLUMN: usize>() -> *mut c_void {
        create(16 * ROW + COLUMN)
    }
    unsafe extern "C" fn convert_at<const ROW: usize, const COLUMN: usize>(message: *mut c_void) -> *mut c_void {
        // SAFETY: shoal.h demands it of the caller.
        unsafe { convert(16 * ROW + COLUMN, message) }
    }
    unsafe extern "C" fn destroy_at<const ROW: usize, const COLUMN: usize>(message: *mut c_void) {
        // SAFETY: as above.
        unsafe { destroy(16 * ROW + COLUMN, message) }
    }
    Functions {
        create: Some(create_at::<ROW, COLUMN>),
        convert: Some(convert_at::<ROW, COLUMN>),
        destroy: Some(destroy_at::<ROW, COLUMN>),
    }
}

/// Returns the functions that take messages of a type in place. They stay as long as the process.
///
/// # Safety
/// If the process has Python, the thread holds the interpreter's lock, and `description` is an object. `ordinary` are
/// the functions of rclpy for the type with this layout.
pub unsafe fn in_place(layout: &Layout, description: *mut c_void, ordinary: Functions) -> Result<Functions, Failure> {
    let (api, name) = (Api::get()?, &layout.name);
    let (create, destroy) =
        ordinary.create.zip(ordinary.destroy).ok_or_else(|| Failure::invalid("a function is NULL"))?;
    // SAFETY: the caller's promise. The description gets a reference below, which is never given back.
    let recipe = unsafe { Reader::read(api, description, layout) }.ok_or_else(|| {
        Failure::invalid(format!("the class of {name} has other fields than its type support: build its package again"))
    })?;
    // SAFETY: the caller's promise.
    let memory = unsafe { memory::Class::new(api) }.ok_or_else(|| Failure::bad_alloc("Python cannot make a class"))?;
    // The interpreter's lock keeps other threads from taking the same place.
    let place = TYPES.iter().position(|place| place.get().is_none()).ok_or_else(|| {
        let most = TYPES.len();
        Failure::error(format!("a process can take {most} types in place: use node.create_subscription() for {name}"))
    })?;
    // SAFETY: the caller's promise.
    unsafe { (api.Py_IncRef)(description) };
    TYPES[place].get_or_init(|| Box::new(Type { api, memory, recipe, create, destroy }));
    Ok(FUNCTIONS.as_flattened()[place])
}

#[inline(never)]
fn create(place: usize) -> *mut c_void {
    // SAFETY: the function of rclpy, which takes nothing.
    let message = TYPES[place].get().map_or(null_mut(), |ty| unsafe { (ty.create)() });
    if !message.is_null() {
        in_place::accept(message.cast());
    }
    message
}

/// Returns a new reference. NULL: Python has an exception.
///
/// # Safety
/// The thread holds the interpreter's lock. `message` is a C message of the type at this place.
#[inline(never)]
unsafe fn convert(place: usize, message: *mut c_void) -> *mut c_void {
    let Some(&Type { api, memory, ref recipe, .. }) = TYPES[place].get().map(Box::as_ref) else { return null_mut() };
    let conversion = Conversion { api, memory, arrays: in_place::arrays(message.cast()), met: 0.into() };
    // SAFETY: the caller's promise.
    unsafe { conversion.message(recipe, message.cast()) }.map_or(null_mut(), |converted| converted.give())
}

/// The objects of the message's arrays keep their memory.
///
/// # Safety
/// `message` is a result of [`create`] for this place, which nothing uses any more.
#[inline(never)]
unsafe fn destroy(place: usize, message: *mut c_void) {
    let Some(ty) = TYPES[place].get() else { return };
    // SAFETY: the caller's promise. Without its arrays it is an ordinary message.
    unsafe {
        drop(in_place::release(message.cast()));
        (ty.destroy)(message);
    }
}
