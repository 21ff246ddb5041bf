//! Takes messages in the thread of Fast DDS that has received them, so that they wait for no thread of the bridge.
//!
//! Fast DDS holds the lock of a reader while it calls the listener, and a take needs the same lock. So a listener must
//! never wait for another thread that is taking. It adds to `pending` instead, and the other thread takes its messages.

use super::sys;
use super::watchdog::Watch;
use parking_lot::Mutex;
use std::ffi::c_void;

/// What a listener does with the messages of its reader.
struct Taker {
    /// Takes and handles one message. Returns false if it got none.
    take: Box<dyn FnMut() -> bool + Send>,
    /// Whether the messages have to stay in the reader for now. The argument is `unread`.
    must_wait: Box<dyn Fn(usize) -> bool + Send>,
    /// How many messages were reported and are not taken.
    unread: usize,
}

impl Taker {
    fn take_all(&mut self, reported: usize) {
        self.unread += reported;
        while !(self.must_wait)(self.unread) {
            self.unread = self.unread.saturating_sub(1);
            // Try for each reported message: a client's take also returns false if it drops another client's reply.
            if !(self.take)() && self.unread == 0 {
                return;
            }
        }
    }
}

/// The listener of one DDS reader. It must not be dropped before the reader is destroyed.
pub(super) struct Listener {
    /// How many messages were reported and are not handled yet. The thread that raises it from zero handles them.
    pending: Mutex<usize>,
    /// `None`: the reader is about to be destroyed.
    taker: Mutex<Option<Taker>>,
}

unsafe extern "C" fn on_new_messages(listener: *const c_void, count: usize) {
    // SAFETY: `start` has registered this address, and the listener outlives its reader.
    unsafe { &*listener.cast::<Listener>() }.handle(count);
}

impl Listener {
    pub(super) fn new(take: impl FnMut() -> bool + Send + 'static) -> Box<Self> {
        Self::pausing(take, |_| false)
    }

    /// While `must_wait` returns true for the number of unread messages, the listener takes none. The caller has to
    /// [resume](Self::resume) it afterwards.
    pub(super) fn pausing(
        mut take: impl FnMut() -> bool + Send + 'static,
        must_wait: impl Fn(usize) -> bool + Send + 'static,
    ) -> Box<Self> {
        let watch = Watch::new();
        let taker =
            Taker { take: Box::new(move || watch.during(&mut take)), must_wait: Box::new(must_wait), unread: 0 };
        Box::new(Self { pending: Mutex::new(0), taker: Mutex::new(Some(taker)) })
    }

    /// `register` passes the callback and its argument to the plugin.
    pub(super) fn start<R>(&self, register: impl FnOnce(sys::rmw_event_callback_t, *const c_void) -> R) -> R {
        let result = register(Some(on_new_messages), std::ptr::from_ref(self).cast());
        // The plugin does not report a message that arrives while it registers the callback.
        self.resume();
        result
    }

    /// Takes the messages that wait in the reader.
    pub(super) fn resume(&self) {
        self.handle(1);
    }

    /// Waits for a take that is in progress, and prevents all later ones.
    pub(super) fn stop(&self) {
        *self.taker.lock() = None;
    }

    fn handle(&self, mut count: usize) {
        let mut pending = self.pending.lock();
        *pending += count;
        if *pending != count {
            return;
        }
        while count > 0 {
            drop(pending);
            if let Some(taker) = &mut *self.taker.lock() {
                taker.take_all(count);
            }
            pending = self.pending.lock();
            *pending -= count;
            count = *pending;
        }
    }
}
