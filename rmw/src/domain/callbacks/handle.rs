//! The handle through which an entity sets and clears one callback of the user.

use std::sync::Arc;

use shoal_registry::SlotId;

use crate::domain::callbacks::interface::{Callback, CallbackId, CallbackKind, Countable};
use crate::domain::context::Context;
use crate::values::error::Result;

/// Holds one callback of an entity. Dropping the `CallbackHandle` clears the callback.
pub(crate) struct CallbackHandle {
    context: Arc<Context>,
    id: CallbackId,
}

impl CallbackHandle {
    pub(crate) fn new(context: &Arc<Context>, slot: SlotId, kind: CallbackKind) -> Self {
        Self { id: context.callbacks().new_id(slot, kind), context: context.clone() }
    }

    /// Sets (`Some`) or clears (`None`) the callback. Blocks until a running call of the old callback has returned,
    /// unless the caller is inside that call.
    ///
    /// # Errors
    /// The context was shut down (clearing still works) or belongs to the parent of this forked process, or no thread
    /// could be started.
    pub(crate) fn set(&self, callback: Option<Callback>, source: impl FnOnce() -> Arc<dyn Countable>) -> Result<()> {
        if callback.is_some() {
            self.context.check()?;
        } else {
            self.context.check_not_forked()?;
        }
        let new = callback.map(|callback| (callback, source()));
        self.context.callbacks().clone().set(self.id, self.context.registry(), new)
    }

    /// Whether the callback has not yet been called for all `arrived` arrivals, or is being called now. If so, the
    /// context's waits are woken after the callback returns.
    pub(crate) fn has_pending_call(&self, arrived: u64) -> bool {
        self.context.callbacks().has_pending_call(self.id, self.context.registry(), arrived)
    }

    /// Whether another thread is in a call of the callback. After a shutdown no callback is called.
    pub(crate) fn is_called(&self) -> bool {
        self.context.callbacks().is_called(self.id)
    }

    /// Removes the callback permanently. After this call, no thread accesses the entity on behalf of this callback.
    pub(crate) fn close(&self) {
        if !self.context.registry().is_forked() {
            self.context.callbacks().forget(self.id, self.context.registry());
        }
    }
}

impl Drop for CallbackHandle {
    fn drop(&mut self) {
        self.close();
    }
}
