//! What a process needs to know of the contexts in order to evict their [offers](shoal_shm::offer).

use crate::bitmap;
use crate::layout::MAX_CONTEXTS;
use crate::liveness::LivenessProbe;
use crate::registry::Registry;
use shoal_shm::offer::EVICTOR_BITS;

impl Registry {
    /// The index and id of each context that may own memory, whether or not it is alive.
    pub fn owners(&self) -> impl Iterator<Item = (u16, u64)> + '_ {
        let taken = bitmap::members(self.map.header().taken());
        taken.filter_map(|index| Some((index, self.map.context(usize::from(index))?.id())))
    }

    /// The number by which this context claims offers.
    pub fn evictor(&self) -> u32 {
        evictor_of(self.index, self.id)
    }

    /// Whether the process of an [`evictor`](Self::evictor) may still store anything. Makes one system call.
    pub fn is_evictor_alive(&self, evictor: u32) -> bool {
        if evictor == self.evictor() {
            return true;
        }
        let index = evictor as usize % MAX_CONTEXTS;
        let is_in_entry = self.map.context(index).is_some_and(|entry| evictor_of(index as u16, entry.id()) == evictor);
        is_in_entry && LivenessProbe::new(&self.dir, &self.lock).is_alive(index)
    }
}

/// A context's index, and above it as many bits of its id as fit.
fn evictor_of(index: u16, id: u64) -> u32 {
    (id.wrapping_mul(MAX_CONTEXTS as u64) + u64::from(index)) as u32 % (1 << EVICTOR_BITS)
}
