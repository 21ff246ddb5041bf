//! Claims: what readers ask a data writer to keep beyond their depth.
//!
//! A reader's depth says how many of the newest samples it wants. A reader that cannot know yet which samples it will
//! need also has a [`Claim`]: its filter has not seen them, they have not arrived on its computer, or it has yet to
//! subscribe. Claimed samples stay in the data writer's ring, up to a budget. The reader counts the others as lost.

use shoal_registry::KEEP_ALL_DEPTH;
use shoal_shm::ring::Writer;
use shoal_shm::segment::DomainDir;

use crate::values::clock::{FOLLOWER_TIMEOUT, mono_ns};

/// The samples from number `first` on, within a budget. Beyond the budget, the newest ones stay.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    first: u64,
    /// This many samples stay whatever their size.
    min_samples: u32,
    max_samples: u32,
    max_bytes: MaxBytes,
}

#[derive(Clone, Copy)]
struct MaxBytes {
    min: u64,
    /// The limit is 1/32 of the data writer's share of memory, clamped between `min` and `max`.
    max: u64,
}

impl Claim {
    /// The first samples of a publisher, for a reader that is about to subscribe.
    pub(super) const FIRST_SAMPLES: Claim =
        Claim { first: 1, min_samples: 0, max_samples: 4096, max_bytes: MaxBytes { min: 32 << 20, max: 32 << 20 } };

    /// The samples that a reader of this depth has not filtered yet. The byte limit keeps a stopped reader from using
    /// up the publisher's whole share.
    pub(super) fn unfiltered(depth: u32) -> Claim {
        let max_bytes = MaxBytes { min: 8 << 20, max: 256 << 20 };
        Claim { first: 1, min_samples: depth.saturating_add(3), max_samples: KEEP_ALL_DEPTH, max_bytes }
    }

    /// The samples that have not arrived on another computer. They can be sent again after a link was down.
    pub(super) fn in_transit(dir: &DomainDir) -> Claim {
        let bytes = dir.space().map_or(u64::MAX, |space| space.free / 16).min(64 << 20);
        Claim { first: 1, min_samples: 0, max_samples: KEEP_ALL_DEPTH, max_bytes: MaxBytes { min: bytes, max: bytes } }
    }

    /// The same claim, from a later sample on.
    pub(super) fn starting_at(self, first: u64) -> Claim {
        Claim { first, ..self }
    }

    /// A claim that includes both.
    pub(super) fn and(self, other: Claim) -> Claim {
        Claim {
            first: self.first.min(other.first),
            min_samples: self.min_samples.max(other.min_samples),
            max_samples: self.max_samples.max(other.max_samples),
            max_bytes: MaxBytes {
                min: self.max_bytes.min.max(other.max_bytes.min),
                max: self.max_bytes.max.max(other.max_bytes.max),
            },
        }
    }

    /// How many of the ring's newest samples have to stay, including the next one, which has `size` bytes. `share` is
    /// the data writer's share of memory.
    pub(super) fn samples(&self, ring: &Writer, size: usize, share: u64) -> u32 {
        // Using the mean size avoids a loop over the samples, and is exact if they all have the same size.
        let mean_size = (ring.kept_bytes() + size as u64) / (ring.kept() as u64 + 1);
        let mean_size = mean_size.max(size.min(ring.inline_capacity()) as u64);
        self.samples_after(ring.head(), mean_size, share)
    }

    fn samples_after(&self, head: u64, mean_size: u64, share: u64) -> u32 {
        let max_bytes = (share / 32).clamp(self.max_bytes.min, self.max_bytes.max);
        let affordable = (max_bytes / mean_size.max(1)).max(self.min_samples.into());
        // The claim runs from `first` to the next sample, which is `head + 1`.
        (head + 2).saturating_sub(self.first).min(affordable).min(self.max_samples.into()) as u32
    }
}

/// How long a data writer waits for a crashed bridge's remote reader to come back, in nanoseconds.
const SUCCESSOR_TIMEOUT: u64 = 60_000_000_000;

/// How a data writer recognizes a reader that it expects.
#[derive(Clone, Copy)]
pub(super) enum Identity {
    /// Any reader of the context with this id.
    Follower(u64),
    /// The remote reader with these registration flags, which stay the same when its process is replaced.
    Remote(u64),
}

struct Expected {
    identity: Identity,
    claim: Claim,
    /// When the data writer stops expecting the reader, in ns of CLOCK_MONOTONIC.
    until: u64,
}

/// Readers that are about to join. A data writer keeps their claims until they have joined or are overdue.
#[derive(Default)]
pub(super) struct ExpectedReaders(Vec<Expected>);

impl ExpectedReaders {
    pub(super) fn add(&mut self, identity: Identity, claim: Claim) {
        let timeout = match identity {
            Identity::Follower(_) => FOLLOWER_TIMEOUT,
            Identity::Remote(_) => SUCCESSOR_TIMEOUT,
        };
        self.0.push(Expected { identity, claim, until: mono_ns() + timeout });
    }

    /// Forgets the readers that are overdue, or have joined and so have their own claims.
    pub(super) fn review(&mut self, has_joined: impl Fn(Identity) -> bool) {
        self.0.retain(|reader| mono_ns() < reader.until && !has_joined(reader.identity));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How many [samples](Claim::samples) are claimed: by the followers, and by the remote readers.
    pub(super) fn samples(&self, ring: &Writer, size: usize, share: u64) -> (u32, u32) {
        let mut of_followers = 0;
        let mut of_remote = 0;
        for reader in &self.0 {
            let samples = reader.claim.samples(ring, size, share);
            match reader.identity {
                Identity::Follower(_) => of_followers = samples.max(of_followers),
                Identity::Remote(_) => of_remote = samples.max(of_remote),
            }
        }
        (of_followers, of_remote)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn a_claim_ends_at_its_first_sample_and_at_its_budget() {
        let from = |first| Claim::unfiltered(1).starting_at(first);
        assert_eq!([1, 10, 11, u64::MAX].map(|first| from(first).samples_after(10, 100, 0)), [11, 2, 1, 0]);
        assert_eq!([1, MIB, 100 * MIB].map(|size| from(1).samples_after(1 << 20, size, 0)), [KEEP_ALL_DEPTH, 8, 4]);
        assert_eq!([1024 * MIB, u64::MAX].map(|share| from(1).samples_after(1000, MIB, share)), [32, 256]);
        assert_eq!([1, MIB, 33 * MIB].map(|size| Claim::FIRST_SAMPLES.samples_after(9999, size, 0)), [4096, 32, 0]);
    }
}
