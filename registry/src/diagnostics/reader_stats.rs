//! The statistics that a data reader records for observers: how many samples it has taken and missed, how old they were
//! (the time from publish to take), and when it has skipped samples. No protocol depends on them.

use shoal_shm::sync::{AtomicU64, Ordering};

/// Counts since the subscription joined. They wrap around, so only differences between them are meaningful.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct TakeCounts {
    /// How many samples the user has taken.
    pub taken: u32,
    /// How many samples the subscription lost unread, because newer samples had replaced them.
    pub missed: u32,
}

impl TakeCounts {
    /// Unpacks a [word](Self::word).
    pub(crate) fn of(word: u64) -> TakeCounts {
        TakeCounts { taken: word as u32, missed: (word >> 32) as u32 }
    }

    /// Packs both counts into the word that is stored in shared memory.
    pub fn word(self) -> u64 {
        u64::from(self.taken) | u64::from(self.missed) << 32
    }

    /// The increase of both counts since the `earlier` reading.
    #[must_use]
    pub fn since(self, earlier: TakeCounts) -> TakeCounts {
        TakeCounts { taken: self.taken.wrapping_sub(earlier.taken), missed: self.missed.wrapping_sub(earlier.missed) }
    }
}

/// The number of takes is stored in the low bits of the word, and the sum of their ages in µs above these bits.
const COUNT_BITS: u32 = 24;

/// The number of takes and the sum of their ages. Both share one word, so an observer never sees only one of the two
/// change. The word wraps around, so only the difference between two readings has a meaning.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct AgeSum(pub(crate) u64);

impl AgeSum {
    /// Adds one take of a sample that is `age` ns old.
    #[inline]
    pub(crate) fn with(self, age: u64) -> AgeSum {
        AgeSum(self.0.wrapping_add((age.wrapping_add(500) / 1000) << COUNT_BITS | 1))
    }

    /// How many samples were taken after the reading `earlier`. The count wraps around at 2^24.
    pub fn takes_since(self, earlier: AgeSum) -> u32 {
        (self.0.wrapping_sub(earlier.0) & ((1 << COUNT_BITS) - 1)) as u32
    }

    /// The mean age in ns of the samples that were taken after the reading `earlier`. `takes` is their approximate
    /// number from another counter. `None` if there were none, or so many that this count might have wrapped around.
    pub fn mean_since(self, earlier: AgeSum, takes: u32) -> Option<u64> {
        if takes >= 1 << (COUNT_BITS - 1) {
            return None;
        }
        let microseconds = self.0.wrapping_sub(earlier.0) >> COUNT_BITS;
        (microseconds * 1000).checked_div(self.takes_since(earlier).into())
    }
}

/// When a subscription has skipped samples, in ns. From these times, an observer that watches for only a second can
/// still tell whether the skipping has stopped or recurs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Skips {
    /// The time of its last take before it skipped, by CLOCK_MONOTONIC. 0: it has never skipped.
    pub last: u64,
    /// The longest time between two skips.
    pub longest_gap: u64,
}

impl Skips {
    pub(crate) fn load([last, longest_gap]: &[AtomicU64; 2]) -> Skips {
        Skips { last: last.load(Ordering::Relaxed), longest_gap: longest_gap.load(Ordering::Relaxed) }
    }

    /// Records a skip after the take at `last_take`. Skips before the first take (`last_take` is 0) are part of
    /// start-up, and do not count.
    pub(crate) fn add(words: &[AtomicU64; 2], last_take: u64) {
        let before = Skips::load(words);
        words[0].store(last_take, Ordering::Relaxed);
        if before.last > 0 {
            words[1].store(before.longest_gap.max(last_take.saturating_sub(before.last)), Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_right_although_counts_wrap_around() {
        let earlier = TakeCounts { taken: u32::MAX, missed: 7 };
        let now = TakeCounts { taken: 2, missed: 7 };
        assert_eq!(
            TakeCounts::of(now.word()).since(TakeCounts::of(earlier.word())),
            TakeCounts { taken: 3, missed: 0 }
        );
    }

    #[test]
    fn the_mean_is_right_although_the_word_wraps_around() {
        let earlier = AgeSum(u64::MAX);
        assert_eq!(earlier.with(699_999_600).with(100_000_400).mean_since(earlier, 2), Some(400_000_000));
        assert_eq!([earlier.mean_since(earlier, 0), earlier.with(5000).mean_since(earlier, 1 << 24)], [None; 2]);
    }
}
