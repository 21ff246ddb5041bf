//! Counters that a subscription publishes for observers of the domain: how many samples it has taken, and how many it
//! has missed because it was too slow. No protocol depends on these counters.

/// Counts since the subscription joined. They wrap around, so only differences between them are meaningful.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Intake {
    /// How many samples the user has taken.
    pub taken: u32,
    /// How many samples the subscription lost unread, because newer samples had replaced them.
    pub missed: u32,
}

impl Intake {
    /// Unpacks a value of [`HotCell::intake`](crate::HotCell::intake).
    pub fn of(word: u64) -> Intake {
        Intake { taken: word as u32, missed: (word >> 32) as u32 }
    }

    /// Packs both counts into the word that is stored in shared memory.
    pub fn word(self) -> u64 {
        u64::from(self.taken) | u64::from(self.missed) << 32
    }

    /// The increase of both counts since the `earlier` reading.
    #[must_use]
    pub fn since(self, earlier: Intake) -> Intake {
        Intake { taken: self.taken.wrapping_sub(earlier.taken), missed: self.missed.wrapping_sub(earlier.missed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_right_although_counts_wrap_around() {
        let earlier = Intake { taken: u32::MAX, missed: 7 };
        let now = Intake { taken: 2, missed: 7 };
        assert_eq!(Intake::of(now.word()).since(Intake::of(earlier.word())), Intake { taken: 3, missed: 0 });
    }
}
