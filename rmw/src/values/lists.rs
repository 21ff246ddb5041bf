//! Helpers for lists that a publish, take or wait must use without allocating.

use std::sync::{Arc, Weak};

use shoal_shm::sync::Mutex;

/// A list that does not keep its elements alive.
pub(crate) struct WeakList<T: ?Sized>(Mutex<Vec<Weak<T>>>);

impl<T: ?Sized> Default for WeakList<T> {
    fn default() -> Self {
        Self(Mutex::new(Vec::new()))
    }
}

impl<T: ?Sized> WeakList<T> {
    /// Adds an element. Dropped elements are pruned only when the list is full, and the capacity is then made twice the
    /// number of survivors. Pruning on every call would take quadratic time.
    pub(crate) fn add(&self, new: Weak<T>) {
        let mut list = self.0.lock();
        if list.len() == list.capacity() {
            list.retain(|known| known.strong_count() > 0);
            let alive = list.len();
            list.reserve(alive);
        }
        list.push(new);
    }

    pub(crate) fn find(&self, is_wanted: impl Fn(&T) -> bool) -> Option<Arc<T>> {
        self.0.lock().iter().filter_map(Weak::upgrade).find(|element| is_wanted(element))
    }

    /// Calls `visit` under the list's lock, and allocates nothing.
    pub(crate) fn for_each(&self, visit: impl Fn(&T)) {
        self.0.lock().iter().filter_map(Weak::upgrade).for_each(|element| visit(&element));
    }

    pub(crate) fn alive(&self) -> Vec<Arc<T>> {
        self.0.lock().iter().filter_map(Weak::upgrade).collect()
    }
}

/// How many peers may appear after a list was allocated, before the list has to grow again.
const MORE_PEERS: usize = 8;

/// Call this after filling a list, with the capacity that it had before. If the list has grown or is new, it gets room
/// for [`MORE_PEERS`] more entries.
pub(crate) fn reserve_spare<T>(list: &mut Vec<T>, earlier_capacity: usize) {
    if list.capacity() != earlier_capacity || earlier_capacity == 0 {
        list.reserve_exact(MORE_PEERS);
    }
}
