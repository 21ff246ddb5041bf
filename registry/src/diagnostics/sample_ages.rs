//! The ages of the samples that a data reader has taken: the times from publish to take. Only `shoal` reads them.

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

    /// The mean age in ns of the samples that were taken after the reading `earlier`. `None` if there were none, or if
    /// their approximate number `takes` shows that the count has wrapped around.
    pub fn mean_since(self, earlier: AgeSum, takes: u32) -> Option<u64> {
        let microseconds = self.0.wrapping_sub(earlier.0) >> COUNT_BITS;
        (microseconds * 1000).checked_div(self.takes_since(earlier).into()).filter(|_| takes < 1 << (COUNT_BITS - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mean_is_right_although_the_word_wraps_around() {
        let earlier = AgeSum(u64::MAX);
        assert_eq!(earlier.with(699_999_600).with(100_000_400).mean_since(earlier, 2), Some(400_000_000));
        assert_eq!([earlier.mean_since(earlier, 0), earlier.with(5000).mean_since(earlier, 1 << 24)], [None; 2]);
    }
}
