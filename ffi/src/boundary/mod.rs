//! The boundary between C and Rust. Start at the macro `exports!`, which defines every exported function.
//!
//! No panic unwinds into C. A function that fails returns an error code, NULL or false, depending on its return type.
//! It also sets the rcutils error state, once, with the name of the function, what was wrong, and what to do about it.

mod argument;
mod failure;
#[cfg(feature = "test-hooks")]
pub mod hooks;
mod returned;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use shoal_rmw::SelfDeadlock;

pub use argument::{Argument, Call, In, InOut};
pub use failure::Failure;
pub use returned::Returned;

/// The functions that return an error after their context was shut down. If they succeeded and did nothing, the user
/// would draw a wrong conclusion about the data. `shoal.h` lists them for its users.
const FAIL_AFTER_SHUTDOWN: [&str; 13] = [
    "shoal_context_end_of_day",
    "shoal_publisher_end_of_day",
    "shoal_publisher_finish",
    "shoal_publisher_flush",
    "shoal_publisher_lag",
    "shoal_stream_finish",
    "shoal_stream_get_state",
    "shoal_subscription_claim",
    "shoal_subscription_claim_serialized",
    "shoal_subscription_join_bound",
    "shoal_subscription_rejoin",
    "shoal_tick",
    "shoal_tock",
];

/// Runs the body of the exported function `name`, and converts its result or its panic to the C return value.
///
/// After its context was shut down, a function succeeds and does nothing, unless it is in `FAIL_AFTER_SHUTDOWN`. The
/// reason is Ctrl-C, which shuts the context down while callbacks run: rclcpp would throw the error, and the process
/// would abort. As such a call reports success, each body initializes its outputs before it uses the context.
///
/// A call that succeeds takes no lock here and allocates nothing. So a function is async-signal-safe when its body is.
pub fn run<R: Returned>(name: &'static str, body: impl FnOnce(&Call) -> Result<R::Success, Failure>) -> R {
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        #[cfg(feature = "test-hooks")]
        hooks::panic_if_requested(name);
        body(&Call::new())
    }));
    match outcome {
        Ok(Ok(value)) => R::success(value),
        Ok(Err(failure)) => fail(name, failure),
        Err(panic) => fail(name, failure_from_panic(panic)),
    }
}

#[cold]
#[inline(never)]
fn fail<R: Returned>(name: &str, failure: Failure) -> R {
    if failure.is_after_shutdown()
        && !FAIL_AFTER_SHUTDOWN.contains(&name)
        && let Some(success) = R::after_shutdown()
    {
        return success;
    }
    failure.record(name);
    R::failure(failure.code())
}

#[cold]
fn failure_from_panic(panic: Box<dyn Any + Send>) -> Failure {
    if panic.is::<SelfDeadlock>() {
        return Failure::error(
            "a signal handler has interrupted another call that this one would wait for; set a flag in the handler, \
             and make this call and `exit` after the handler has returned",
        );
    }
    let text = panic.downcast_ref::<&str>().copied();
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("no message");
    Failure::error(format!("internal error (panic): {text}; please report it"))
}

/// Defines exported functions: `fn rmw_name(argument: c_type, ..) -> c_type = body;`.
///
/// The body is a safe function. It gets each pointer wrapped in [`In`] or [`InOut`], and returns a `Result`. The
/// compiler compares the signature with that of the installed header.
macro_rules! exports {
    ($($(#[$meta:meta])* fn $name:ident($($arg:ident: $ty:ty),* $(,)?) -> $ret:ty = $body:expr;)*) => {
        $(
            $(#[$meta])*
            ///
            /// # Safety
            /// Every pointer argument is NULL, or as the function's C header requires.
            #[unsafe(no_mangle)]
            pub unsafe extern "C" fn $name($($arg: $ty),*) -> $ret {
                const _: unsafe extern "C" fn($($ty),*) -> $ret = $crate::sys::$name;
                $crate::boundary::run(stringify!($name), |_call| {
                    // SAFETY: the C caller guarantees that each pointer is NULL or valid during this call.
                    $(let $arg = unsafe { $crate::boundary::Argument::receive($arg, stringify!($arg), _call) };)*
                    $body($($arg),*)
                })
            }
        )*

        /// The functions above, for tests that call all of them.
        #[cfg(feature = "test-hooks")]
        pub(crate) const EXPORTS: &[$crate::boundary::hooks::Export] = &[$(
            $crate::boundary::hooks::Export {
                name: stringify!($name),
                // SAFETY: every argument may be NULL or zero.
                with_zeros: || unsafe {
                    $crate::boundary::Returned::answer(&$name($(<$ty as $crate::boundary::Argument>::zero()),*))
                },
                // SAFETY: every pointer points to zeroed memory that begins like a handle of another implementation.
                with_foreign: || unsafe {
                    $crate::boundary::Returned::answer(&$name($(<$ty as $crate::boundary::Argument>::foreign()),*))
                },
            },
        )*];
    };
}
pub(crate) use exports;
