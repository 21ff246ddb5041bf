//! The functions of shoal.h and shoal_captures.h, which go beyond the RMW API. Read the headers first: they describe
//! the functions for their users. `counters.rs` is the shortest example.
//!
//! # Adding an extension
//! 1. Build it in `rmw/src/entities/extensions`, as a method of the type that it belongs to, and test it in
//!    `rmw/tests`.
//! 2. Declare the function in `ffi/include/shoal.h`, with its meaning, units and errors.
//! 3. Write it in an `exports!` block in this folder, and call it in a C program of `tests/c`.
//! 4. By default, a function succeeds and does nothing after its context's shutdown. If that would mislead the caller
//!    about the data, add the function to `FAIL_AFTER_SHUTDOWN` in `ffi/src/boundary/mod.rs` and to the comment at the
//!    top of the header (*unchecked*).
//! 5. Add it to `ffi/include/shoal.hpp` and a C++ program of `tests/c`, and to a module of `python/shoal`, its
//!    `__all__` and a case in `tests/ros/cases` (*unchecked*).
//! 6. Add it to the module's type stub, if there is one, and to `docs/reference/python.md` and
//!    `docs/reference/extensions.md`.

pub(super) mod bounds;
pub(super) mod captures;
pub(super) mod counters;
pub(super) mod credit;
pub(super) mod in_place;
pub(super) mod progress;
pub(super) mod streams;
pub(super) mod wait;
pub(super) mod work;
