//! The Rust value behind a `rmw_wait_set_t`.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use shoal_rmw::{Context, Outcome};
use try_lock::{Locked, TryLock};

use super::c_struct::{IDENTIFIER, expose, handle};
use crate::boundary::Failure;
use crate::programs::rclcpp::GraphListener;
use crate::programs::rclpy::is_python_thread;
use crate::sys;

/// The Rust value that the `data` field of a `rmw_wait_set_t` points to.
pub struct WaitSetData {
    /// The waiting thread holds this lock, and a second thread fails instead of blocking. The reference is weak, so
    /// that a wait set which outlives its context does not keep the context's memory mapped.
    context: TryLock<Weak<Context>>,
    /// The [code](Outcome::code) of the last wait's outcome.
    last: AtomicU32,
    /// Whether a wait that reports a guard condition returns only after the triggering call has returned.
    ///
    /// rclpy needs that. Its signal thread triggers the guard conditions of a list, and reads the list again after each
    /// call, while the woken thread frees the list. Only the wait sets of Python threads do this, because the delay
    /// depends on the priority of the triggering thread.
    pub outlasts_triggers: bool,
    /// Detects rclcpp's graph listener, which aborts if an interrupted wait is reported as a time-out.
    pub listener: GraphListener,
}

handle!(sys::rmw_wait_set_t => WaitSetData, data, "wait set");

impl WaitSetData {
    pub fn expose(context: &Arc<Context>) -> *mut sys::rmw_wait_set_t {
        let data = WaitSetData {
            context: TryLock::new(Arc::downgrade(context)),
            last: AtomicU32::new(Outcome::Ready.code()),
            outlasts_triggers: is_python_thread(),
            listener: GraphListener::default(),
        };
        expose::<sys::rmw_wait_set_t>(data, |private, _| sys::rmw_wait_set_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            guard_conditions: std::ptr::null_mut(),
            data: private,
        })
    }

    /// Marks the wait set as in use until the result is dropped. Fails when another thread is using it.
    pub fn begin(&self) -> Result<Waiting<'_>, Failure> {
        let in_use = || Failure::error("another thread is waiting on wait_set; use one wait set for each thread");
        self.context.try_lock().map(Waiting).ok_or_else(in_use)
    }

    /// The code of the last wait's outcome, or that of [`Outcome::Ready`] before the first wait.
    pub fn last(&self) -> u32 {
        self.last.load(Ordering::Relaxed)
    }

    /// Stores why a wait ended, for `shoal_wait_outcome`.
    pub fn ended(&self, outcome: Outcome) {
        self.last.store(outcome.code(), Ordering::Relaxed);
    }
}

/// A wait set on which this thread waits.
pub struct Waiting<'a>(Locked<'a, Weak<Context>>);

impl Waiting<'_> {
    /// The context in which to wait. An executor may keep its wait set from one context to the next. If the wait set's
    /// context was shut down, it therefore switches to `next`, the running context of the entities that it waits for.
    /// Without such a context it keeps the old one, or returns `None` if that is gone.
    pub fn context(&mut self, next: impl FnOnce() -> Option<Arc<Context>>) -> Option<Arc<Context>> {
        let own = self.0.upgrade();
        if own.as_ref().is_some_and(|own| !own.is_shut_down()) {
            return own;
        }
        self.switch_context(own, next())
    }

    #[cold]
    fn switch_context(&mut self, own: Option<Arc<Context>>, next: Option<Arc<Context>>) -> Option<Arc<Context>> {
        let Some(next) = next else { return own };
        *self.0 = Arc::downgrade(&next);
        Some(next)
    }
}
