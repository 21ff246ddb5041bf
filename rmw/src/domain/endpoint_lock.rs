//! The lock of a data writer or data reader.
//!
//! An endpoint decides once what its sends or takes need: that is its *refresh*. The decisions hold until a peer
//! changes, which moves the topic's generation, or until the endpoint's own state changes. [`EndpointLock::lock`]
//! invalidates them, so the code of an extension cannot forget to.
//!
//! The same lock keeps a send or take apart from the shutdown, after which the endpoint's cell in the registry may
//! belong to another process. The call checks for a shutdown while it holds the lock. The shutdown sets its flag, and
//! then [passes](EndpointLocks::pass) through every lock before the context leaves. So the call has ended by then, or
//! it sees the flag.

use std::sync::{Arc, Weak};
use std::time::Duration;

use shoal_shm::sync::{Mutex, MutexGuard};

/// A state that contains the decisions of a refresh.
pub(crate) trait Invalidate {
    /// Makes the next send or take refresh. It must not touch shared memory, because the context may have left.
    fn invalidate(&mut self);
}

pub(crate) struct EndpointLock<T>(Mutex<T>);

impl<T: Invalidate> EndpointLock<T> {
    pub(crate) fn new(locks: &EndpointLocks, state: T) -> Arc<Self>
    where
        T: Send + 'static,
    {
        let lock = Arc::new(Self(Mutex::new(state)));
        push_weak(&mut locks.0.lock(), Arc::<Self>::downgrade(&lock));
        lock
    }

    /// Locks the state for any change.
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        let mut state = self.0.lock();
        state.invalidate();
        state
    }

    /// Locks the state for a step of a message's path, which changes nothing that a refresh depends on.
    #[inline(always)]
    pub(crate) fn lock_to_run(&self) -> MutexGuard<'_, T> {
        self.0.lock()
    }

    /// Like [`lock_to_run`](Self::lock_to_run), with a time limit.
    pub(crate) fn try_lock_to_run(&self, limit: Duration) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock_for(limit)
    }
}

trait AnyLock: Send + Sync {
    fn pass(&self);
    fn is_locked(&self) -> bool;
}

impl<T: Send> AnyLock for EndpointLock<T> {
    fn pass(&self) {
        drop(self.0.lock());
    }

    fn is_locked(&self) -> bool {
        self.0.is_locked()
    }
}

/// The locks of all endpoints of one context. The methods may drop the last reference to an endpoint's state.
#[derive(Default)]
pub(crate) struct EndpointLocks(Mutex<Vec<Weak<dyn AnyLock>>>);

impl EndpointLocks {
    /// Waits for the calls that hold a lock now, and forgets the locks. Call this only after the shutdown.
    pub(crate) fn pass(&self) {
        let locks = self.all();
        for lock in &locks {
            lock.pass();
        }
        *self.0.lock() = Vec::new();
    }

    /// Whether [`pass`](Self::pass) would wait now, possibly for the calling thread.
    pub(crate) fn is_any_held(&self) -> bool {
        self.all().iter().any(|lock| lock.is_locked())
    }

    fn all(&self) -> Vec<Arc<dyn AnyLock>> {
        self.0.lock().iter().filter_map(Weak::upgrade).collect()
    }
}

/// Adds a reference to a list. Removes the ended ones only when the list is full, and then doubles its room. Otherwise
/// adding many would take quadratic time.
pub(crate) fn push_weak<T: ?Sized>(list: &mut Vec<Weak<T>>, new: Weak<T>) {
    if list.len() == list.capacity() {
        list.retain(|known| known.strong_count() > 0);
        list.reserve(list.len());
    }
    list.push(new);
}
