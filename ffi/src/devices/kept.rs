//! The buffers that a publisher keeps for unread samples. ROS has no call that keeps a buffer, so the publisher imports
//! a descriptor as a subscription would.

use std::sync::Arc;

use shoal_rmw::{Audience, ForkSafe, Gid, Mutex, Publisher};

use super::backend::Imported;

/// The most messages, and the most bytes of messages of equal size, whose buffers one publisher keeps.
const MAX_MESSAGES: u64 = 64;
const MAX_BYTES: u64 = 512 << 20;

/// The stores of all publishers. A store outlives its publisher if samples are unread.
static STORES: ForkSafe<Vec<Arc<Store>>> = ForkSafe::new(Vec::new());

/// After how many newer samples the buffers of a message are released, if the deepest reader has this depth. One more
/// than the depth lets that reader finish an import while the next sample is sent.
pub fn kept_for(depth: u32, bytes: usize) -> u64 {
    (u64::from(depth) + 1).min((MAX_BYTES / bytes.max(1) as u64).clamp(2, MAX_MESSAGES))
}

/// The buffers of one sample.
pub struct Kept {
    pub _buffers: Vec<Imported>,
    /// The subscriptions that have got descriptors.
    pub readers: Vec<Gid>,
    /// The sample after which these subscriptions no longer trust the descriptors.
    pub until: u64,
}

/// What one publisher keeps.
pub struct Store {
    samples: Mutex<Vec<Kept>>,
    has_ended: Box<dyn Fn() -> bool + Send + Sync>,
    /// A forked child must not release the buffers of its parent.
    pid: u32,
}

impl Store {
    /// Call this after the publisher's first import.
    pub fn new(publisher: &Publisher) -> Arc<Store> {
        release_ended();
        let store =
            Store { samples: Mutex::new(Vec::new()), has_ended: publisher.watch_end(), pid: std::process::id() };
        let store = Arc::new(store);
        STORES.lock().push(store.clone());
        // The destructor of a back end's static pool may wait for all imports. The pool exists by now, so this handler
        // runs before that destructor.
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::atexit(release_all) };
        store
    }

    pub fn add(&self, kept: Kept) {
        self.samples.lock().push(kept);
    }

    /// Releases the buffers that no reader uses once sample `newest` is sent.
    pub fn release_expired(&self, newest: u64) {
        self.samples.lock().retain(|kept| kept.until > newest);
    }

    /// Releases the buffers whose readers have read everything or are gone. `audience` is newer than each sample here.
    pub fn release_read(&self, audience: &Audience) {
        let behind = || audience.members.iter().filter(|member| member.has_unread);
        self.samples.lock().retain(|kept| behind().any(|member| kept.readers.contains(&member.gid)));
    }
}

/// Releases the buffers of the publishers whose samples no reader can take any more.
pub fn release_ended() {
    release_where(|store| (store.has_ended)());
}

extern "C" fn release_all() {
    release_where(|_| true);
}

fn release_where(is_due: impl Fn(&Store) -> bool) {
    // No back end is called under this lock.
    let stores = STORES.lock().clone();
    for store in stores.iter().filter(|store| store.pid == std::process::id() && is_due(store)) {
        store.samples.lock().clear();
        STORES.lock().retain(|known| !Arc::ptr_eq(known, store));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_depth_holds_up_to_a_number_of_messages_and_of_bytes() {
        assert_eq!([10, 1000].map(|depth| kept_for(depth, 1 << 20)), [11, 64]);
        assert_eq!([16 << 20, 1 << 30].map(|bytes| kept_for(1000, bytes)), [32, 2]);
    }
}
