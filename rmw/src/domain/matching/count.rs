//! The number of matched peers of a publisher or subscription. Many nodes ask for it before each publish.

use shoal_registry::{Kind, Qos, Registry, SlotState};
use shoal_shm::background::is_real_time;
use shoal_shm::futex::coarse_monotonic_nanos;
use shoal_shm::sync::{AtomicU64, Mutex, Ordering};

use crate::domain::context::Context;
use crate::domain::matching::rules::{offer_is_enough, requested_is_met, Channel};
use crate::values::error::Result;

/// A killed peer changes no generation. So a count is valid only within one period of this many nanoseconds (0.54 s).
/// A sensor at 10 Hz then asks the kernel about its peers for one message in five.
const PERIOD: u64 = 1 << 29;

const COUNT_BITS: u32 = 17;
const PERIOD_BITS: u32 = 23;

/// The last count, with the generation of the peers and the period in which it was made.
#[derive(Default)]
pub(crate) struct MatchCount {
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
    pub(crate) fn get(&self, context: &Context, peers: Kind, channel: Channel, own: &Qos) -> Result<usize> {
        context.check()?;
        let registry = context.registry();
        // The generation is read first, so that the next call sees a change that happens during the search.
        let generation = match peers {
            Kind::Publisher => registry.graph().writers_generation(channel.topic),
            _ => registry.graph().readers_generation(channel.topic),
        };
        let period = coarse_monotonic_nanos() as u64 / PERIOD % (1 << PERIOD_BITS);
        let key = generation << (PERIOD_BITS + COUNT_BITS) | period << COUNT_BITS;
        let cached = self.cached.load(Ordering::Relaxed);
        if cached >> COUNT_BITS == key >> COUNT_BITS {
            return Ok((cached - key) as usize);
        }
        Ok(self.count_again(registry, peers, channel, own, key))
    }

    /// Makes the next call count again. A peer changes its slot before it changes the generation, so a search may have
    /// seen a change that the generation does not show yet.
    pub(crate) fn invalidate(&self) {
        let _counting = self.counting.lock();
        self.cached.store(0, Ordering::Relaxed);
    }

    /// Asks the kernel only about the processes of the matched peers, so the size of the domain does not matter.
    #[cold]
    fn count_again(&self, registry: &Registry, peers: Kind, channel: Channel, own: &Qos, key: u64) -> usize {
        let counting = self.counting.lock();
        let mut count = 0;
        let mut has_dead_peer = false;
        registry.graph().for_each_matching(peers, channel.topic, channel.match_key, &mut |found| {
            let is_match = || match peers {
                Kind::Publisher => offer_is_enough(registry, found.slot, found.hot, own),
                _ => requested_is_met(registry, own, found.slot, found.hot),
            };
            if found.state != SlotState::Live || !is_match() {
                return;
            }
            if registry.context_alive(found.hot.owner().0, found.hot.ctx_id()) {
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
