//! The number of an endpoint's matched peers, and its cache.

use shoal_registry::{Kind, Qos, Registry, SlotState};
use shoal_shm::futex::coarse_monotonic_nanos;
use shoal_shm::sync::{AtomicU64, Mutex, Ordering};
use shoal_shm::wait::Scheduling;

use crate::domain::context::Context;
use crate::domain::matching::{Channel, offer_is_enough, requested_is_met};
use crate::values::error::Result;

/// A killed peer changes no generation, so a cached count also expires after this many nanoseconds (0.54 s).
const CACHE_PERIOD_NS: u64 = 1 << 29;

const COUNT_BITS: u32 = 17;
const PERIOD_BITS: u32 = 23;

/// The number of matched peers, which many nodes ask for before each publish. It caches the last count, with the
/// generation of the peers and the period in which it was made.
#[derive(Default)]
pub(super) struct MatchCount {
    /// From the low bit up: `count:17 | period:23 | generation:24`. All three are in one word, so threads need no lock
    /// and no memory order to read it.
    cached: AtomicU64,
    /// Held from the search to the store, so that an earlier search cannot undo [`invalidate`](Self::invalidate).
    counting: Mutex<()>,
}

impl MatchCount {
    /// The number of live endpoints of the kind `peers` that match an endpoint with this channel and QoS profile.
    /// Allocates nothing: the conformance suite requires that of the `rmw_*` functions that call this one.
    #[inline]
    pub(super) fn get(&self, context: &Context, peers: Kind, channel: Channel, own: &Qos) -> Result<usize> {
        context.check()?;
        let registry = context.registry();
        // The generation is read first, so that the next call sees a change that happens during the search.
        let generation = match peers {
            Kind::Publisher => registry.graph().writers_generation(channel.topic),
            _ => registry.graph().readers_generation(channel.topic),
        };
        let period = coarse_monotonic_nanos() as u64 / CACHE_PERIOD_NS % (1 << PERIOD_BITS);
        let key = generation << (PERIOD_BITS + COUNT_BITS) | period << COUNT_BITS;
        let cached = self.cached.load(Ordering::Relaxed);
        if cached >> COUNT_BITS == key >> COUNT_BITS {
            return Ok((cached - key) as usize);
        }
        Ok(self.renew(registry, cached, key).unwrap_or_else(|| self.count_again(registry, peers, channel, own, key)))
    }

    /// Keeps a count that has only expired, if no process has died. A reaper increments the generation before
    /// [`Registry::are_all_alive`] forgets the dead context, so the next call counts again after that.
    #[inline]
    fn renew(&self, registry: &Registry, cached: u64, key: u64) -> Option<usize> {
        let has_only_expired = cached != 0 && (cached ^ key) >> (PERIOD_BITS + COUNT_BITS) == 0;
        if !has_only_expired || !registry.are_all_alive() {
            return None;
        }
        let count = cached % (1 << COUNT_BITS);
        self.cached.compare_exchange(cached, key | count, Ordering::Relaxed, Ordering::Relaxed).ok()?;
        Some(count as usize)
    }

    /// Makes the next call count again. A peer changes its slot before it changes the generation, so a search may have
    /// seen a change that the generation does not show yet.
    pub(super) fn invalidate(&self) {
        let _counting = self.counting.lock();
        self.cached.store(0, Ordering::Relaxed);
    }

    #[cold]
    fn count_again(&self, registry: &Registry, peers: Kind, channel: Channel, own: &Qos, key: u64) -> usize {
        let counting = self.counting.lock();
        let is_real_time = || Scheduling::checked() == Scheduling::RealTime;
        let mut count = 0;
        let mut has_dead_peer = false;
        registry.for_each_peer(peers, channel.topic, channel.match_key, |found| {
            let is_match = || match peers {
                Kind::Publisher => offer_is_enough(registry, found.slot, found.hot, own),
                _ => requested_is_met(registry, own, found.slot, found.hot),
            };
            if found.state != SlotState::Live || !is_match() {
                return;
            }
            let (owner, id) = (found.hot.owner().0, found.hot.ctx_id());
            // A real-time thread takes the life word as proof of a death, and so makes no system call.
            if !(registry.context_is_ending(owner) && is_real_time()) && registry.context_alive(owner, id) {
                count += 1;
            } else {
                has_dead_peer = true;
            }
        });
        self.cached.store(key | count as u64, Ordering::Relaxed);
        drop(counting);
        // The clean-up after a killed process takes milliseconds, which a real-time thread does not have.
        if has_dead_peer && !is_real_time() {
            registry.sweep();
        }
        count
    }
}
