//! `rmw_wait_set_t`.

use std::sync::{Arc, Weak};

use shoal_rmw::{Context, Mutex, MutexGuard, Outcome};

use super::c_struct::{expose, handle, IDENTIFIER};
use super::python_thread::is_python_thread;
use crate::boundary::Failure;
use crate::sys;

/// The private part of a wait set.
pub struct WaitSetData {
    /// Weak, so that a wait set which outlives its context does not keep that context's memory.
    context: Mutex<Weak<Context>>,
    in_use: Mutex<()>,
    last: Mutex<Option<Outcome>>,
    /// Whether a wait that reports a guard condition returns only after the call that triggered it.
    ///
    /// rclpy needs that. Its signal thread triggers the guard conditions of a list, and reads on in the list after each
    /// call. The thread that it wakes frees the list. So the wait sets of Python threads get this, and no others: the
    /// delay depends on the priority of the thread that triggers.
    pub outlasts_triggers: bool,
}

handle!(sys::rmw_wait_set_t => WaitSetData, data, "wait set");

impl WaitSetData {
    /// Gives a new wait set to C as a handle.
    pub fn expose(context: &Arc<Context>) -> *mut sys::rmw_wait_set_t {
        let data = WaitSetData {
            context: Mutex::new(Arc::downgrade(context)),
            in_use: Mutex::new(()),
            last: Mutex::new(None),
            outlasts_triggers: is_python_thread(),
        };
        expose::<sys::rmw_wait_set_t>(data, |private, _| sys::rmw_wait_set_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            guard_conditions: std::ptr::null_mut(),
            data: private,
        })
    }

    /// The context in which to wait. An executor may keep its wait set after its context has ended. So once the context
    /// was shut down, the wait set moves to `next`, the context of what it waits for. `None`: that has ended, too.
    pub fn context(&self, next: impl FnOnce() -> Option<Arc<Context>>) -> Option<Arc<Context>> {
        let mut context = self.context.lock();
        let own = context.upgrade();
        if own.as_ref().is_some_and(|own| !own.is_shut_down()) {
            return own;
        }
        let next = next();
        next.iter().for_each(|next| *context = Arc::downgrade(next));
        next.or(own)
    }

    /// Marks the wait set as in use until the result is dropped. Fails when another thread is using it.
    pub fn begin(&self) -> Result<MutexGuard<'_, ()>, Failure> {
        let in_use = || Failure::error("another thread is waiting on wait_set; use one wait set for each thread");
        self.in_use.try_lock().ok_or_else(in_use)
    }

    /// Why the last wait ended; `None` before the first one.
    pub fn last(&self) -> Option<Outcome> {
        *self.last.lock()
    }

    /// Remembers why a wait ended.
    pub fn ended(&self, outcome: Outcome) {
        *self.last.lock() = Some(outcome);
    }
}
