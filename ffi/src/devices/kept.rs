//! Keeps the device buffers of a publisher's unread samples alive.
//!
//! Such a sample has only descriptors of its buffers, so their memory must not be reused before the subscriptions have
//! imported (mapped) it. ROS has no call that pins a buffer. The publisher therefore imports each buffer itself, as a
//! subscription would, and stores the import here.
//!
//! The attachment of sample n has a number k, from [`kept_for`]. The publisher releases the buffers of sample n:
//! - after it has committed sample n + k or a later one. A serialized or zero-copy publish releases no buffers;
//! - at a publish with buffers on a device, if the readers with descriptors have read everything or are gone;
//! - after the publisher's registry slot was freed. The process checks this when any of its publishers keeps a device
//!   buffer for the first time, and when any of its publishers of device buffers is destroyed. It cannot check a
//!   publisher whose context is gone;
//! - when the process exits. Subscriptions cannot detect this release, so no thread may fill new buffers during the
//!   exit.
//!
//! A back end may not notice that it has reused a buffer, so the subscription checks that the publisher still keeps the
//! buffer. The subscription imports, fences, and loads the head. The publisher stores the head, fences, and releases.
//! These are the fences of the ordering edge `ring.join`. So either the subscription finds the head at n + k or later
//! and drops the buffer, or the back end finds the subscription's import before it reuses the memory.
//!
//! It is safe to release a buffer that was read, or whose publisher's slot was freed, because a take imports before it
//! clears its bit in the unread mask. The ring's own memory relies on the same edges, `drain.cover` and `drain.finish`.
//! So buffers add no ordering edge.

use std::sync::Arc;

use shoal_rmw::{Audience, ForkSafe, Gid, Mutex, Publisher};

use super::backend::Imported;
use super::room;

/// The stores of all publishers. A store outlives its publisher if samples are unread.
static STORES: ForkSafe<Vec<Arc<Store>>> = ForkSafe::new(Vec::new());

/// The number of newer samples after which the buffers of a message are released. `depth` is the largest queue depth of
/// the readers. One extra sample lets such a reader finish an import while the next one is sent.
pub fn kept_for(depth: u32) -> u64 {
    u64::from(depth) + 1
}

/// The kept buffers of one sample.
pub struct Kept {
    pub _buffers: Vec<Imported>,
    /// The size of all buffers.
    pub bytes: usize,
    /// The subscriptions that were sent descriptors.
    pub readers: Vec<Gid>,
    /// The sequence number at which the buffers are released. Subscriptions reject the descriptors from then on.
    pub until: u64,
}

/// The kept buffers of one publisher.
pub struct Store {
    samples: Mutex<Vec<Kept>>,
    /// Whether the publisher is gone, and no reader can take its samples any more.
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
        // The destructor of a back end's static buffer pool may wait until all imports are released. The first import
        // has created that pool, and exit handlers run in reverse order, so `release_all` runs before the destructor.
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::atexit(release_all) };
        store
    }

    pub fn add(&self, kept: Kept) {
        self.samples.lock().push(kept);
    }

    /// Whether the device has room to keep one more message, whose buffers have this size.
    pub fn has_room(&self, bytes: usize) -> bool {
        let samples = self.samples.lock();
        let kept_bytes: usize = samples.iter().map(|kept| kept.bytes).sum();
        room::has_room(samples.len(), kept_bytes + bytes, room::cuda_memory)
    }

    /// Releases the buffers that no reader uses once sample `newest` is sent.
    pub fn release_expired(&self, newest: u64) {
        self.samples.lock().retain(|kept| kept.until > newest);
    }

    /// Releases the buffers whose readers have read everything or are gone. `audience` must have been read after the
    /// last kept sample was sent.
    pub fn release_read(&self, audience: &Audience) {
        let with_unread = || audience.members.iter().filter(|member| member.has_unread);
        self.samples.lock().retain(|kept| with_unread().any(|member| kept.readers.contains(&member.gid)));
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
    // Work on a copy of the list, so that no back end is called while `STORES` is locked.
    let stores = STORES.lock().clone();
    for store in stores.iter().filter(|store| store.pid == std::process::id() && is_due(store)) {
        store.samples.lock().clear();
        STORES.lock().retain(|known| !Arc::ptr_eq(known, store));
    }
}
