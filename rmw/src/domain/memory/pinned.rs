//! Measures the pinned memory of a domain, which no other process can evict, and limits the queues that add to it.
//!
//! Pinned memory is the size of the domain's files minus the offered blocks. This covers stopped processes too, and
//! needs no shared counter that a killed process could leave wrong.

use shoal_registry::Registry;
use shoal_shm::segment::Space;
use shoal_shm::sync::Mutex;

use crate::domain::memory::eviction::{Evictable, Room};
use crate::domain::memory::peer_mappings::Peers;
use crate::domain::memory::shares::Usage;
use crate::values::clock::mono_ns;

/// A measurement is reused for at most this many nanoseconds, and until free space changes by 1/128 of the total.
const MAX_AGE_NS: u64 = 100_000_000;

/// Computes how many pinned bytes a queue may have. The last argument is how many it has now.
pub(crate) type Limit = fn(Space, Usage, u64) -> u64;

#[derive(Clone, Copy)]
struct Measurement {
    usage: Usage,
    free: u64,
    taken_at: u64,
}

/// A context's last measurement. Measuring takes a system call for each file of the domain.
pub(crate) struct PinnedMemory(Mutex<Option<Measurement>>);

impl PinnedMemory {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(None))
    }

    /// By how many bytes a queue would exceed its limit, if its pinned bytes grew from `owned` to `needed`.
    pub(crate) fn excess(
        &self,
        registry: &Registry,
        peers: &Peers,
        limit: Limit,
        space: Space,
        owned: u64,
        needed: u64,
    ) -> u64 {
        // Skip the measurement if the queue fits even when all used memory is pinned.
        let worst = Usage { evictable: 0, pinned: space.total.saturating_sub(space.free) };
        if needed <= limit(space, worst, owned) {
            return 0;
        }
        needed.saturating_sub(limit(space, self.usage(registry, peers, space), owned))
    }

    fn usage(&self, registry: &Registry, peers: &Peers, space: Space) -> Usage {
        let is_current = |last: &Measurement| {
            mono_ns().saturating_sub(last.taken_at) < MAX_AGE_NS && last.free.abs_diff(space.free) <= space.total / 128
        };
        if let Some(last) = self.0.lock().filter(is_current) {
            return last.usage;
        }
        let usage = Evictable::find(registry, peers, Room::Anywhere, 0).usage(space);
        *self.0.lock() = Some(Measurement { usage, free: space.free, taken_at: mono_ns() });
        usage
    }
}
