//! A bit set for the file descriptors below 4096.

use core::ffi::c_int;
use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

pub struct DescriptorSet([AtomicU64; 64]);

impl DescriptorSet {
    pub const fn new() -> Self {
        Self([const { AtomicU64::new(0) }; 64])
    }

    fn word_and_bit(&self, descriptor: c_int) -> Option<(&AtomicU64, u64)> {
        Some((self.0.get(descriptor as usize / 64)?, 1 << (descriptor % 64)))
    }

    /// Returns false if the descriptor is too high.
    pub fn insert(&self, descriptor: c_int) -> bool {
        self.word_and_bit(descriptor).map(|(word, bit)| word.fetch_or(bit, Relaxed)).is_some()
    }

    /// Returns whether the descriptor was in the set.
    pub fn remove(&self, descriptor: c_int) -> bool {
        self.word_and_bit(descriptor).is_some_and(|(word, bit)| word.fetch_and(!bit, Relaxed) & bit != 0)
    }

    pub fn members(&self) -> impl Iterator<Item = c_int> + '_ {
        let words = (0..).zip(self.0.iter().map(|word| word.load(Relaxed))).filter(|(_, bits)| *bits != 0);
        words.flat_map(|(index, bits)| (0..64).filter(move |bit| bits >> bit & 1 != 0).map(move |bit| index * 64 + bit))
    }
}
