//! The readers that the registry does not show, but that are about to join. A data writer keeps their claims until they
//! have joined or are overdue.

use shoal_shm::ring::Writer;

use crate::values::clock::{mono_ns, FOLLOWER_PATIENCE};
use crate::writing::claim::Claim;

/// For how many nanoseconds a data writer expects a remote reader back whose process has ended.
const SUCCESSOR_PATIENCE: u64 = 60_000_000_000;

/// By what a data writer recognizes a reader that it expects.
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
    /// When the data writer gives the reader up, in ns of CLOCK_MONOTONIC.
    until: u64,
}

#[derive(Default)]
pub(super) struct ExpectedReaders(Vec<Expected>);

impl ExpectedReaders {
    pub(super) fn add(&mut self, identity: Identity, claim: Claim) {
        let patience = match identity {
            Identity::Follower(_) => FOLLOWER_PATIENCE,
            Identity::Remote(_) => SUCCESSOR_PATIENCE,
        };
        self.0.push(Expected { identity, claim, until: mono_ns() + patience });
    }

    /// Forgets the readers that are overdue, or have joined and so have their own claims.
    pub(super) fn review(&mut self, has_joined: impl Fn(Identity) -> bool) {
        self.0.retain(|reader| mono_ns() < reader.until && !has_joined(reader.identity));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How many [samples](Claim::samples) the followers claim, and how many the remote readers.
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
