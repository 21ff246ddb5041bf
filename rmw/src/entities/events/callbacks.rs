//! Callbacks for events: an endpoint registers one callback with its context for each kind of event.

use std::sync::Arc;

use shoal_registry::SlotId;
use shoal_shm::sync::Mutex;

use super::status::EventKind;
use crate::domain::callbacks::interface::CallbackKind;
use crate::domain::callbacks::user_callback::Watch;
use crate::domain::context::Context;

/// The callbacks that were ever set for the events of one endpoint. An endpoint drops this value before it releases its
/// slot in the registry.
#[derive(Default)]
pub(crate) struct EventCallbacks(Mutex<Vec<(EventKind, Arc<Watch>)>>);

impl EventCallbacks {
    /// Whether the callback for this kind has not been called yet for all events. `happened` returns the total number
    /// of events.
    pub(super) fn owe(&self, kind: EventKind, happened: impl FnOnce() -> u64) -> bool {
        let watch = self.0.lock().iter().find(|(known, _)| *known == kind).map(|(_, watch)| watch.clone());
        watch.is_some_and(|watch| watch.owes(happened()))
    }

    /// Whether another thread is running one of these callbacks.
    pub(crate) fn are_called(&self) -> bool {
        self.0.lock().iter().any(|(_, watch)| watch.is_called())
    }

    /// The registration of the callback for this kind of event. The first call creates it.
    pub(super) fn place(
        &self,
        context: &Arc<Context>,
        slot: SlotId,
        kind: EventKind,
        about: CallbackKind,
    ) -> Arc<Watch> {
        let mut places = self.0.lock();
        if let Some((_, watch)) = places.iter().find(|(known, _)| *known == kind) {
            return watch.clone();
        }
        let watch = Arc::new(Watch::new(context, slot, about));
        places.push((kind, watch.clone()));
        watch
    }
}
