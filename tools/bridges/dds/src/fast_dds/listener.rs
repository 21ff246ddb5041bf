//! Takes messages in the thread of Fast DDS that has received them, so that they wait for no thread of the bridge.
//!
//! Fast DDS holds the lock of a reader while it calls the listener, and a take needs the same lock. So a listener must
//! never wait for another thread that is taking. It adds to `pending` instead, and the other thread takes its messages.

use super::sys;
use super::watchdog::Watch;
use parking_lot::Mutex;
use std::ffi::c_void;

/// Takes and handles one message. Returns false if it got none.
type Take = Box<dyn FnMut() -> bool + Send>;

/// The listener of one DDS reader. It must not be dropped before the reader is destroyed.
pub(super) struct Listener {
    /// How many messages were reported and are not handled yet. The thread that raises it from zero handles them.
    pending: Mutex<usize>,
    /// `None`: the reader is about to be destroyed.
    take: Mutex<Option<Take>>,
}

unsafe extern "C" fn on_new_messages(listener: *const c_void, count: usize) {
    // SAFETY: `start` has registered this address, and the listener outlives its reader.
    unsafe { &*listener.cast::<Listener>() }.handle(count);
}

impl Listener {
    pub(super) fn new(mut take: impl FnMut() -> bool + Send + 'static) -> Box<Self> {
        let watch = Watch::new();
        let take = move || watch.during(&mut take);
        Box::new(Self { pending: Mutex::new(0), take: Mutex::new(Some(Box::new(take))) })
    }

    /// `register` passes the callback and its argument to the plugin.
    pub(super) fn start<R>(&self, register: impl FnOnce(sys::rmw_event_callback_t, *const c_void) -> R) -> R {
        let result = register(Some(on_new_messages), std::ptr::from_ref(self).cast());
        // The plugin does not report a message that arrives while it registers the callback.
        self.handle(1);
        result
    }

    /// Waits for a take that is in progress, and prevents all later ones.
    pub(super) fn stop(&self) {
        *self.take.lock() = None;
    }

    fn handle(&self, mut count: usize) {
        let mut pending = self.pending.lock();
        *pending += count;
        if *pending != count {
            return;
        }
        while count > 0 {
            drop(pending);
            if let Some(take) = &mut *self.take.lock() {
                // Try at least `count` times: a client's take also returns false if it drops another client's reply.
                let mut tries = 1;
                while take() || tries < count {
                    tries += 1;
                }
            }
            pending = self.pending.lock();
            *pending -= count;
            count = *pending;
        }
    }
}
