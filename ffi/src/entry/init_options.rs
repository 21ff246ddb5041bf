//! rmw/init_options.h: options of contexts.

use std::ffi::c_char;

use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution;
use crate::handle::{IDENTIFIER, check_ours};
use crate::strings::check_allocator;
use crate::sys;

exports! {
    /// Initializes options with their defaults.
    fn rmw_init_options_init(
        init_options: *mut sys::rmw_init_options_t,
        allocator: sys::rcutils_allocator_t,
    ) -> sys::rmw_ret_t = init;
    /// Copies options, with everything that they own.
    fn rmw_init_options_copy(
        src: *const sys::rmw_init_options_t,
        dst: *mut sys::rmw_init_options_t,
    ) -> sys::rmw_ret_t = copy;
    /// Frees what the options own.
    fn rmw_init_options_fini(init_options: *mut sys::rmw_init_options_t) -> sys::rmw_ret_t = fini;
}

/// RMW_DEFAULT_DOMAIN_ID: the caller leaves the choice of the domain to the plugin.
pub(super) const DEFAULT_DOMAIN: usize = usize::MAX;

fn zero() -> sys::rmw_init_options_t {
    // SAFETY: the C function only returns a struct by value.
    unsafe { sys::rmw_get_zero_initialized_init_options() }
}

fn init(target: InOut<sys::rmw_init_options_t>, allocator: sys::rcutils_allocator_t) -> Result<(), Failure> {
    // Check the distribution before the options are read or written: on another distribution they have another layout.
    if let Some(mismatch) = distribution::mismatch() {
        return Err(Failure::error(mismatch));
    }
    check_unused(target)?;
    let mut allocator = check_allocator(allocator, "allocator")?;
    let mut options = zero();
    options.implementation_identifier = IDENTIFIER.as_ptr();
    options.domain_id = DEFAULT_DOMAIN;
    options.allocator = allocator;
    // SAFETY: the C function only returns a struct by value.
    options.security_options = unsafe { sys::rmw_get_default_security_options() };
    // SAFETY: a valid allocator.
    let code = unsafe { distribution::init_discovery(&mut options, &mut allocator) };
    if code != sys::RMW_RET_OK {
        return Err(Failure::of_library(code, "rmw_discovery_options_init"));
    }
    target.write(options)
}

fn check_unused(target: InOut<sys::rmw_init_options_t>) -> Result<(), Failure> {
    if target.shared().get()?.implementation_identifier.is_null() {
        return Ok(());
    }
    let name = target.shared().name();
    Err(Failure::invalid(format!("{name} is initialized already; finalize it before using it again")))
}

/// Checks that this implementation initialized the options.
pub(super) fn check<'call>(
    options: In<'call, sys::rmw_init_options_t>,
) -> Result<&'call sys::rmw_init_options_t, Failure> {
    let given = options.get()?;
    if given.implementation_identifier.is_null() {
        let name = options.name();
        return Err(Failure::invalid(format!("{name} is zero-initialized; call rmw_init_options_init on it first")));
    }
    // SAFETY: the identifier comes from a struct of the RMW API.
    unsafe { check_ours(given.implementation_identifier, options.name()) }?;
    Ok(given)
}

fn copy(source: In<sys::rmw_init_options_t>, target: InOut<sys::rmw_init_options_t>) -> Result<(), Failure> {
    source.get()?;
    target.pointer()?;
    let source = check(source)?;
    check_unused(target)?;
    target.write(duplicate(source)?)
}

/// Copies options. The copy owns all its parts, in memory of the original's allocator.
pub(super) fn duplicate(source: &sys::rmw_init_options_t) -> Result<sys::rmw_init_options_t, Failure> {
    let mut allocator = check_allocator(source.allocator, "the options' allocator")?;
    let mut copy = *source;
    // Clear what the copy shares with the source: if a step fails, the copy is released, and must not free parts of the
    // source.
    copy.enclave = std::ptr::null_mut();
    distribution::forget_discovery(&mut copy);
    // SAFETY: the C function only returns a struct by value.
    copy.security_options = unsafe { sys::rmw_get_zero_initialized_security_options() };
    // SAFETY: initialized options and zero-initialized targets; a valid allocator.
    let code = unsafe { copy_parts(source, &mut copy, &mut allocator) };
    if code == sys::RMW_RET_OK {
        return Ok(copy);
    }
    let failure = Failure::of_library(code, "copying the init options");
    // The result is ignored, so that the caller gets the first error.
    let _ = release(&mut copy);
    Err(failure)
}

/// # Safety
/// `source` is initialized, `copy` has zeros for discovery, security and enclave, and `allocator` is valid.
unsafe fn copy_parts(
    source: &sys::rmw_init_options_t,
    copy: &mut sys::rmw_init_options_t,
    allocator: &mut sys::rcutils_allocator_t,
) -> sys::rmw_ret_t {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe {
        let code = distribution::copy_discovery(source, copy, allocator);
        if code != sys::RMW_RET_OK {
            return code;
        }
        let code = sys::rmw_security_options_copy(&source.security_options, allocator, &mut copy.security_options);
        if code != sys::RMW_RET_OK || source.enclave.is_null() {
            return code;
        }
        copy.enclave = sys::rcutils_strdup(source.enclave, *allocator);
        if copy.enclave.is_null() {
            return sys::RMW_RET_BAD_ALLOC;
        }
    }
    sys::RMW_RET_OK
}

fn fini(target: InOut<sys::rmw_init_options_t>) -> Result<(), Failure> {
    check(target.shared())?;
    let mut options = target.read()?;
    check_allocator(options.allocator, "the options' allocator")?;
    target.write(zero())?;
    release(&mut options)
}

/// Frees everything that the options own. Tries all parts, and returns the first error.
pub(super) fn release(options: &mut sys::rmw_init_options_t) -> Result<(), Failure> {
    free_string(options.enclave, &options.allocator);
    // SAFETY: options that own their parts, which are not used afterwards; a valid allocator.
    let codes = unsafe {
        [
            sys::rmw_security_options_fini(&mut options.security_options, &options.allocator),
            distribution::free_discovery(options),
        ]
    };
    match codes.into_iter().find(|code| *code != sys::RMW_RET_OK) {
        None => Ok(()),
        Some(code) => Err(Failure::of_library(code, "freeing the init options")),
    }
}

fn free_string(text: *mut c_char, allocator: &sys::rcutils_allocator_t) {
    if text.is_null() {
        return;
    }
    if let Some(deallocate) = allocator.deallocate {
        // SAFETY: this allocator allocated the string, and the options that owned it no longer use it.
        unsafe { deallocate(text.cast(), allocator.state) };
    }
}
