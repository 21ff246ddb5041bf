//! The channel from other threads to the main loop of a bridge.

use shoal_rmw::{Callback, GuardCondition};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};

/// Sends events to the main loop, from any thread.
pub struct Inbox<Event> {
    events: Sender<Event>,
    wake_up: Arc<GuardCondition>,
}

// A derived implementation would require `Event: Clone`.
impl<Event> Clone for Inbox<Event> {
    fn clone(&self) -> Self {
        Self { events: self.events.clone(), wake_up: self.wake_up.clone() }
    }
}

impl<Event: Send + 'static> Inbox<Event> {
    /// Returns the inbox, and the end from which the loop reads. The loop waits for `wake_up`.
    pub fn new(wake_up: Arc<GuardCondition>) -> (Self, Receiver<Event>) {
        let (events, received) = channel();
        (Self { events, wake_up }, received)
    }

    /// Queues an event and wakes the loop. After the loop has ended, the event is dropped.
    pub fn send(&self, event: Event) {
        if self.events.send(event).is_ok() {
            self.wake_up.trigger();
        }
    }

    /// A callback for a local endpoint, which sends an event each time that it is called.
    pub fn callback(&self, event: impl Fn() -> Event + Send + Sync + 'static) -> Option<Callback> {
        let inbox = self.clone();
        Some(Arc::new(move |_| inbox.send(event())))
    }
}
