//! Callbacks that a sending thread calls itself. A thread that sends to an endpoint of its own context calls that
//! endpoint's callback, so no other thread has to be woken.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use shoal_registry::{HotCell, Registry, SlotId, Waker};
use shoal_shm::doorbell::DoorbellId;
use smallvec::SmallVec;

use crate::domain::callbacks::interface::wake_thread;
use crate::domain::context::Context;

thread_local! {
    /// The endpoints to which this thread has sent something, and whose callbacks it has not called yet.
    static SENT_TO: RefCell<SmallVec<SlotId, 8>> = RefCell::default();
}

/// Whether any thread has ever added to `SENT_TO`. Checked first, because in a shared library each access to a
/// thread-local costs a function call.
static IS_USED: AtomicBool = AtomicBool::new(false);

/// Records that this thread has sent something to an endpoint of its own context that has a callback. Returns false if
/// the thread is exiting and so cannot make the call.
fn record_sent(to: SlotId) -> bool {
    if !IS_USED.load(Ordering::Relaxed) {
        IS_USED.store(true, Ordering::Relaxed);
    }
    SENT_TO.try_with(|sent| sent.borrow_mut().push(to)).is_ok()
}

/// When dropped, calls the callbacks of the endpoints to which this thread has sent meanwhile. Create it before taking
/// any lock, so that it is dropped after they are released.
pub(crate) struct CallbackGuard<'a>(pub(crate) &'a Arc<Context>);

impl Drop for CallbackGuard<'_> {
    #[inline]
    fn drop(&mut self) {
        if IS_USED.load(Ordering::Relaxed) && SENT_TO.try_with(|sent| !sent.borrow().is_empty()).unwrap_or(false) {
            self.call();
        }
    }
}

impl CallbackGuard<'_> {
    #[inline(never)]
    fn call(&self) {
        let sent = SENT_TO.take();
        // Clone the context, because a callback may drop the last other reference to it. A callback may also fork and
        // return in the child, which must make no further calls.
        let context = self.0.clone();
        for to in sent {
            let called = context.callbacks().call_for(context.registry(), to);
            if context.registry().is_forked() {
                break;
            }
            if !called {
                wake_thread(context.registry());
            }
        }
    }
}

/// The mask of doorbells whose threads have to be woken after sending to the endpoint `to`. If the endpoint is in this
/// context, the mask leaves out the callback thread, and the caller's [`CallbackGuard`] makes the call instead.
#[inline(always)]
pub(crate) fn doorbells_to_ring(registry: &Registry, _after_fence: Waker<'_>, to: SlotId, hot: &HotCell) -> u16 {
    let doorbells = hot.doorbells();
    let callbacks = DoorbellId::CALLBACKS.name();
    if doorbells & callbacks == 0 || leave_to_thread(registry, to, hot) { doorbells } else { doorbells & !callbacks }
}

/// Arranges for the call of an endpoint's callback. Returns true if the callback thread has to be woken for it.
#[inline(never)]
fn leave_to_thread(registry: &Registry, to: SlotId, hot: &HotCell) -> bool {
    registry.graph().set_ready(to, hot);
    hot.ctx_id() != registry.context_id() || !record_sent(to)
}
