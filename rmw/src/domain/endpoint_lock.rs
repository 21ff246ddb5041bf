//! The lock of a data writer or data reader.
//!
//! An endpoint decides once what its sends or takes need: that is its *refresh*. The decisions hold until a peer
//! changes, which moves the topic's generation, or until the endpoint's own state changes. [`EndpointLock::lock`]
//! invalidates them, so the code of an extension cannot forget to.

use std::time::Duration;

use shoal_shm::sync::{Mutex, MutexGuard};

/// A state that contains the decisions of a refresh.
pub(crate) trait Invalidate {
    /// Makes the next send or take refresh.
    fn invalidate(&mut self);
}

pub(crate) struct EndpointLock<T>(Mutex<T>);

impl<T: Invalidate> EndpointLock<T> {
    pub(crate) fn new(state: T) -> Self {
        Self(Mutex::new(state))
    }

    /// Locks the state for any change.
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        let mut state = self.0.lock();
        state.invalidate();
        state
    }

    /// Locks the state for a step of a message's path, which changes nothing that a refresh depends on.
    #[inline]
    pub(crate) fn lock_to_run(&self) -> MutexGuard<'_, T> {
        self.0.lock()
    }

    /// Like [`lock_to_run`](Self::lock_to_run), with a time limit.
    pub(crate) fn try_lock_to_run(&self, limit: Duration) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock_for(limit)
    }
}
