//! The parts of the registry that a context can use. Each part borrows the [`Registry`].

use crate::extensions::{Consumers, Counters, Turns};
use crate::graph::end_state::Endings;
use crate::graph::entity::SlotId;
use crate::graph::own_slot::OwnSlot;
use crate::graph::slots::Slots;
use crate::memory::closed_writers::Lingering;
use crate::memory::followers::Followers;
use crate::memory::hazards::HazardScan;
use crate::memory::shortage::Shortage;
use crate::registry::Registry;
use crate::removed_files::detection::FileCheck;
use crate::wakeup::announce::Announcer;
use crate::wakeup::invitations::Invitations;
use crate::wakeup::waker::Waker;

impl Registry {
    /// The slots of this context: claiming, publishing, closing and withdrawing them.
    #[inline]
    pub fn slots(&self) -> Slots<'_> {
        Slots::of(self)
    }

    /// A node or endpoint of this context.
    #[inline]
    pub fn own(&self, slot: SlotId) -> OwnSlot<'_> {
        OwnSlot::of(self, slot)
    }

    /// Announces changes that this context has made outside the registry.
    #[inline]
    pub fn announcer(&self) -> Announcer<'_> {
        Announcer::of(self.graph())
    }

    /// How streams, days and entities have ended.
    #[inline]
    pub fn endings(&self) -> Endings<'_> {
        Endings::of(self.graph())
    }

    /// Checks who still wants the samples of `count` data writers that were closed before this call. For
    /// many data writers, this scans the directory once.
    #[inline]
    pub fn lingering(&self, count: usize) -> Lingering<'_> {
        Lingering::of(self.graph(), count)
    }

    /// The followers that wait for new publishers.
    #[inline]
    pub fn followers(&self) -> Followers<'_> {
        Followers::of(self.graph())
    }

    /// The hazards of all contexts.
    #[inline]
    pub fn hazard_scan(&self) -> HazardScan<'_> {
        HazardScan::of(self.graph())
    }

    /// What concerns a shortage of shared memory.
    #[inline]
    pub fn shortage(&self) -> Shortage<'_> {
        Shortage::of(self)
    }

    /// Checks whether the domain's files were removed.
    #[inline]
    pub fn file_check(&self) -> FileCheck<'_> {
        FileCheck::of(self)
    }

    /// What a lock-step run keeps in the registry.
    #[inline]
    pub fn turns(&self) -> Turns<'_> {
        Turns::of(self)
    }

    /// The consumers of work queues.
    #[inline]
    pub fn consumers(&self) -> Consumers<'_> {
        Consumers::of(self)
    }

    /// The counters that the domain shares.
    #[inline]
    pub fn counters(&self) -> Counters<'_> {
        Counters::of(self)
    }

    /// The words by which subscriptions read ahead.
    #[inline]
    pub fn invitations(&self) -> Invitations<'_> {
        Invitations::of(self.graph())
    }

    /// Executes a fence and returns a `Waker`. Before this call, store everything that the peers are to see.
    #[inline]
    pub fn waker(&self) -> Waker<'_> {
        Waker::after_fence(self.graph())
    }
}
