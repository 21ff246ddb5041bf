//! The lock of a data writer or data reader.
//!
//! An endpoint caches what its sends or takes need (its refresh). The cache is stale once a peer changes, which
//! increments the topic's generation, or once the endpoint's own state changes. [`EndpointLock::lock`] always
//! invalidates the cache, so that code which changes the state cannot forget to.

use std::time::Duration;

use shoal_shm::sync::{Mutex, MutexGuard};

/// An endpoint's state, which caches the result of a refresh.
pub(crate) trait Invalidate {
    /// Makes the next send or take refresh.
    fn invalidate(&mut self);
}

pub(crate) struct EndpointLock<T>(Mutex<T>);

impl<T: Invalidate> EndpointLock<T> {
    pub(crate) fn new(state: T) -> Self {
        Self(Mutex::new(state))
    }

    /// Locks the state to change it, and invalidates the cache.
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        let mut state = self.0.lock();
        state.invalidate();
        state
    }

    /// Locks the state for a send or take, and keeps the cache. The caller must change nothing that the cache depends
    /// on.
    #[inline]
    pub(crate) fn lock_to_run(&self) -> MutexGuard<'_, T> {
        self.0.lock()
    }

    /// Like [`lock_to_run`](Self::lock_to_run), with a time limit.
    pub(crate) fn try_lock_to_run(&self, limit: Duration) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock_for(limit)
    }
}
