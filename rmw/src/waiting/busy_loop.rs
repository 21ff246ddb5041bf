//! Detects a busy loop: a thread whose waits keep returning at once for the same unread messages.
//!
//! In rclcpp's multi-threaded executor, the thread that is about to take a message first wakes the next thread. If that
//! thread preempts it, each wait returns at once with the same message, which is reserved for the first thread. Without
//! a yield, this loop lasts for a whole time slice.

use std::cell::Cell;

use shoal_registry::ReaderState;

use crate::waiting::waitable::{Item, Waitable};

/// Only every nth wait is examined.
const CHECK_EVERY: u32 = 4;

thread_local! {
    static WAITS: Cell<u32> = const { Cell::new(0) };
    static LAST_PROGRESS: Cell<Option<u64>> = const { Cell::new(None) };
}

/// A hash of the ready subscriptions and of how much each has taken. `None`: no subscription is ready.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress(Option<u64>);

impl Progress {
    #[inline]
    pub(super) fn add(&mut self, subscription: &ReaderState) {
        // The address identifies the subscription. Shifting it keeps it away from the low bits of the counts.
        let identity = (std::ptr::from_ref(subscription).addr() as u64) << 36;
        let take_counts = subscription.take_counts().word();
        self.0 = Some(self.0.unwrap_or(0).wrapping_add(take_counts).wrapping_add(identity));
    }
}

/// Call this after a wait that has found items ready at once. Returns whether to examine it with [`is_stuck`].
#[inline]
pub(super) fn is_examined() -> bool {
    WAITS.set((WAITS.get() + 1) % CHECK_EVERY);
    WAITS.get() == 0
}

/// Whether the same subscriptions are ready as at the last examined wait, with nothing taken since. The thread should
/// then yield. `progress` covers the ready subscriptions that are not in `items`.
pub(super) fn is_stuck(mut progress: Progress, items: &[impl Item], ready: &[bool]) -> bool {
    for (item, is_ready) in items.iter().zip(ready) {
        let (Waitable::Subscription(subscription), true) = (item.waitable(), is_ready) else { continue };
        if let Some(state) = subscription.registry().graph().reader(subscription.data_reader().slot().index) {
            progress.add(state);
        }
    }
    LAST_PROGRESS.replace(progress.0) == progress.0 && progress.0.is_some()
}
