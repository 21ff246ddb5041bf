//! `--cost`: after it has taken a message or a request, a thread sleeps for as long as the callback would compute.

use crate::protocol::request;
use crate::supervisor::{ask, now, page, sleep_until};
use crate::system::{dlsym, hidden};
use core::ffi::{c_char, c_int, c_void, CStr};
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

extern "C" {
    fn dlopen(path: *const c_char, flags: c_int) -> *mut c_void;
}

/// The beginning of an `rmw_subscription_t` or an `rmw_service_t`.
#[repr(C)]
struct Endpoint {
    _implementation: usize,
    _data: usize,
    name: usize,
}

/// Finds a function of the RMW API. Python loads rcl without making the symbols of its dependencies global.
fn find(name: &CStr) -> usize {
    const LAZY_IF_LOADED: c_int = 5;
    let in_library = |library: &CStr| {
        // SAFETY: both names are C strings, and nothing is loaded.
        unsafe { dlopen(library.as_ptr(), LAZY_IF_LOADED).as_mut().map_or(0, |found| dlsym(found, name.as_ptr())) }
    };
    let local = [c"librcl.so", c"librmw_implementation.so", c"librmw_shoal.so"].into_iter().map(in_library);
    core::iter::once(hidden(name)).chain(local).find(|address| *address != 0).unwrap_or(0)
}

fn charge(endpoint: &Endpoint) {
    let cost = ask(request::TAKEN, [endpoint.name, 0, 0]);
    if cost > 0 {
        let until = now() + cost as u64;
        while !sleep_until(until) {}
    }
}

/// Calls the real function, whose argument number `flag` points to the flag `taken`.
///
/// # Safety
/// The arguments must be valid for that function, which has at most five, all of them pointers.
unsafe fn take(real: &AtomicUsize, name: &CStr, arguments: [usize; 5], flag: usize) -> c_int {
    type Take = unsafe extern "C" fn(usize, usize, usize, usize, usize) -> c_int;
    const RMW_RET_ERROR: c_int = 1;
    if real.load(Relaxed) == 0 {
        real.store(find(name), Relaxed);
    }
    let [endpoint, b, c, d, e] = arguments;
    // SAFETY: both architectures pass these arguments in registers, so a function ignores those that it does not have.
    // After a successful call, the flag and the endpoint are valid.
    unsafe {
        let Some(real) = core::mem::transmute::<usize, Option<Take>>(real.load(Relaxed)) else { return RMW_RET_ERROR };
        let result = real(endpoint, b, c, d, e);
        if result == 0 && page().has_costs.load(Relaxed) && *(arguments[flag] as *const bool) {
            charge(&*(endpoint as *const Endpoint));
        }
        result
    }
}

macro_rules! takes {
    ($($function:ident, $name:literal, $flag:literal;)*) => {$(
        #[no_mangle]
        unsafe extern "C" fn $function(a: usize, b: usize, c: usize, d: usize, e: usize) -> c_int {
            static REAL: AtomicUsize = AtomicUsize::new(0);
            // SAFETY: these are the caller's arguments.
            unsafe { take(&REAL, $name, [a, b, c, d, e], $flag) }
        }
    )*};
}

takes! {
    rmw_take, c"rmw_take", 2;
    rmw_take_with_info, c"rmw_take_with_info", 2;
    rmw_take_serialized_message, c"rmw_take_serialized_message", 2;
    rmw_take_serialized_message_with_info, c"rmw_take_serialized_message_with_info", 2;
    rmw_take_loaned_message, c"rmw_take_loaned_message", 2;
    rmw_take_loaned_message_with_info, c"rmw_take_loaned_message_with_info", 2;
    rmw_take_request, c"rmw_take_request", 3;
}
