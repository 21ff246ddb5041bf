//! The Rust value behind a `rmw_context_t`. A context is first *shut down*, after which its calls do nothing, and later
//! *ended*, which destroys its entities.

use std::ffi::c_void;
use std::sync::{Arc, Weak};

use shoal_rmw::{Context, Error};

use super::c_struct::{check_ours, handle};
use super::entity::Entities;
use crate::boundary::{Failure, In};
use crate::programs::signal_thread::Shutdown;
use crate::sys;

/// The Rust value that the `impl` field of a `rmw_context_t` points to.
pub struct ContextData {
    /// This process's membership in a domain. `entities` owns it.
    context: Weak<Context>,
    pub entities: Arc<Entities>,
    pub shutdown: Shutdown,
}

handle!(sys::rmw_context_t => ContextData, impl_, "context");

impl ContextData {
    pub fn new(context: Arc<Context>) -> Arc<ContextData> {
        let weak = Arc::downgrade(&context);
        Arc::new(ContextData { context: weak, entities: Entities::new(context), shutdown: Shutdown::default() })
    }

    /// The context, for the duration of a call.
    ///
    /// # Errors
    /// [`Error::ShutDown`]: the context has [ended](Self::end).
    pub fn context(&self) -> shoal_rmw::Result<Arc<Context>> {
        self.context.upgrade().ok_or(Error::ShutDown)
    }

    /// Whether the context was shut down, and may have ended too.
    pub fn is_shut_down(&self) -> bool {
        self.context.upgrade().is_none_or(|context| context.is_shut_down())
    }

    /// Ends the entities. The context leaves its domain when no call and no message on loan needs it any more. A forked
    /// child must not touch its parent's entities or their locks.
    pub fn end(&self) {
        if self.context().is_ok_and(|context| !context.is_forked()) {
            self.entities.end();
        }
    }

    /// Converts this value to the pointer `impl` of a C context. The caller owns the C struct itself.
    pub fn into_impl(self: Arc<Self>) -> *mut sys::rmw_context_impl_s {
        Arc::into_raw(self).cast_mut().cast()
    }

    /// Takes back ownership of a value that `into_impl` has given to C.
    ///
    /// # Safety
    /// `private` comes from [`ContextData::into_impl`] and is not used afterwards.
    pub unsafe fn from_impl(private: *mut c_void) -> Arc<ContextData> {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe { Arc::from_raw(private.cast()) }
    }
}

impl<'call> In<'call, sys::rmw_context_t> {
    /// The context, which must be initialized and may be shut down.
    pub fn initialized(&self) -> Result<&'call ContextData, Failure> {
        let outer = self.get()?;
        if outer.implementation_identifier.is_null() {
            let name = self.name();
            return Err(Failure::invalid(format!("{name} is zero-initialized; call rmw_init on it first")));
        }
        // SAFETY: the identifier comes from a struct of the RMW API.
        unsafe { check_ours(outer.implementation_identifier, self.name()) }?;
        self.handle()
    }

    /// The context, which must be initialized and not shut down.
    pub fn running(&self) -> Result<&'call ContextData, Failure> {
        let data = self.initialized()?;
        if data.is_shut_down() {
            return Err(Failure::invalid(format!("{} was shut down; initialize another one", self.name())));
        }
        Ok(data)
    }
}
