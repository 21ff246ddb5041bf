//! The quota of a queue in shared memory: its cached [share](shares) of the file system. A queue is a ring, the
//! responses to one client, or a key table.
//!
//! To avoid a `statfs` for each sample, a refresh *grants* the queue a little more than it needs, and a *denial* is
//! remembered for a while. If the share is too small, a refresh first tries to free the memory of other processes.
//! A sample's [`Rank`] says how firmly it is kept. *Expendable* samples have the lowest rank, and are evicted first.

use shoal_registry::{Rank, SlotId};
use shoal_shm::segment::Space;

use crate::domain::context::Context;
use crate::domain::memory::shares;
use crate::values::clock::mono_ns;

/// A queue that has reached its share refreshes it after this many nanoseconds, or after a shortage.
const RECHECK_PERIOD_NS: u64 = 100_000_000;

/// To enlarge its share, a queue frees only blocks that were unused for this long, so a steady publisher keeps its own.
const MIN_UNUSED_NS: u64 = 1_000_000_000;

/// A queue's request for more memory.
pub(crate) struct Growth<'a> {
    /// The bytes that the queue has now.
    pub(crate) owned: u64,
    /// The bytes that the queue needs with its next sample.
    pub(crate) needed: u64,
    /// Computes the queue's share from the free and total bytes of the file system, and from `owned`.
    pub(crate) rule: fn(Space, u64) -> u64,
    /// Computes how many bytes the [limit of pinned memory](shares::limit_of_pinned) allows the queue.
    pub(crate) ceiling: &'a dyn Fn(Space) -> u64,
    /// The rank of the unread sample that a larger share would save. Only then is the memory of others freed.
    pub(crate) at_risk: Option<Rank>,
    /// The data writer, if the queue is its ring. Only a ring has a [share for promises](Quota::share_for_promises).
    pub(crate) ring_of: Option<SlotId>,
}

/// How many bytes a queue may use, as of the last [`refresh`](Self::refresh).
#[derive(Default)]
pub(crate) struct Quota {
    share: u64,
    /// The share that the queue would have had without the expendable samples of others, when it last lacked memory.
    share_without_expendable: u64,
    ceiling: u64,
    /// The queue may use this many bytes without a refresh. This is at most `share`.
    granted: u64,
    /// The time of the last refresh in ns of CLOCK_MONOTONIC, if the share was too small.
    denied_at: Option<u64>,
    /// What was [at risk](Growth::at_risk) at the last refresh, which limited what that refresh could evict.
    at_risk: Option<Rank>,
    /// How many shortages the domain had reported then.
    shortages: u64,
    /// The size of the file system. `None`: it has no limit, or there was no refresh yet.
    file_system_bytes: Option<u64>,
}

impl Quota {
    /// How many bytes the queue may use before it drops unread samples.
    #[inline]
    pub(crate) fn share(&self) -> u64 {
        self.share
    }

    /// How many bytes the queue may use for samples that it must not drop. The expendable samples of others do not
    /// lessen this, because their publisher drops them, or a sender that finds no room evicts them.
    pub(crate) fn share_for_promises(&self) -> u64 {
        self.share.max(self.share_without_expendable)
    }

    pub(crate) fn file_system_bytes(&self) -> u64 {
        self.file_system_bytes.unwrap_or(u64::MAX)
    }

    /// The last result of [`Growth::ceiling`].
    pub(crate) fn ceiling(&self) -> u64 {
        self.ceiling
    }

    #[inline]
    pub(crate) fn covers(&self, needed: u64) -> bool {
        needed <= self.granted
    }

    /// Lowers the grant of a queue that has shrunk.
    pub(crate) fn limit_grant(&mut self, bytes: u64) {
        self.granted = self.granted.min(bytes);
    }

    /// Whether a shortage was reported since the last refresh.
    #[inline]
    pub(crate) fn is_outdated(&self, context: &Context) -> bool {
        context.registry().shortage().count() != self.shortages
    }

    /// Whether a recent refresh has shown that `needed` exceeds the share. A denial does not count if a sample of a
    /// higher rank is at risk now, because more memory of others may be freed for that sample.
    pub(crate) fn was_denied(&self, needed: u64, at_risk: Option<Rank>) -> bool {
        let is_recent = |time| mono_ns().saturating_sub(time) < RECHECK_PERIOD_NS;
        needed > self.share && self.at_risk >= at_risk && self.denied_at.is_some_and(is_recent)
    }

    /// The queue's share. Refreshes it first, unless a grant or a recent denial makes that needless.
    pub(crate) fn share_for(&mut self, context: &Context, growth: &Growth<'_>) -> u64 {
        let Growth { needed, at_risk, .. } = *growth;
        if !self.covers(needed) && (!self.was_denied(needed, at_risk) || self.is_outdated(context)) {
            self.refresh(context, growth);
        }
        self.share
    }

    /// Recomputes the share. If it is too small and a sample is at risk, frees unused memory, and then evicts samples.
    #[cold]
    pub(crate) fn refresh(&mut self, context: &Context, growth: &Growth<'_>) {
        let Growth { owned, needed, rule, at_risk, ring_of, .. } = *growth;
        let mut space = self.measure(context, growth);
        // Free nothing for a queue that would not fit even into an empty file system.
        let could_fit = |space: Space| needed <= rule(Space { free: space.total, ..space }, 0);
        if let Some(rank) = at_risk.filter(|_| needed > self.share && space.is_some_and(could_fit)) {
            // First free the unused blocks that no reader needs. `evictable` lists the blocks that are left.
            let evictable = context.reclaimer_for(0).free_unneeded(MIN_UNUSED_NS);
            space = self.measure(context, growth);
            let expendable = ring_of.map_or(0, |publisher| evictable.expendable_of_others(publisher));
            self.share_without_expendable =
                space.map_or(0, |space| rule(Space { free: space.free.saturating_add(expendable), ..space }, owned));
            // If that was not enough, evict samples of queues that are longer than `needed`.
            if needed > self.share && needed <= self.ceiling {
                let fits_with = |more: u64| {
                    let with_more = |space: Space| Space { free: space.free.saturating_add(more), ..space };
                    context.registry().dir().space().is_none_or(|space| needed <= rule(with_more(space), owned))
                };
                // A queue of small samples has a reduced share. If the ordinary share would suffice, it may evict only
                // expendable samples, and not the history of others.
                let has_ordinary_share = space.is_some_and(|space| needed <= shares::share(space, owned));
                evictable.shorten_queues(needed, if has_ordinary_share { Rank::Expendable } else { rank }, &fits_with);
                space = self.measure(context, growth);
            }
        }
        self.granted = self.share.min(shares::grant(space, needed.max(owned)));
        self.denied_at = (needed > self.share).then(mono_ns);
        if let Some(warning) = context.dir().capacity().take_warning() {
            context.loss_log().warn_later(warning);
        }
        self.at_risk = at_risk;
        self.shortages = context.registry().shortage().count();
    }

    /// Computes the ceiling and the share from the space of the file system, and returns that space.
    fn measure(&mut self, context: &Context, growth: &Growth<'_>) -> Option<Space> {
        let space = context.registry().dir().space();
        self.file_system_bytes = space.map(|space| space.total);
        self.ceiling = space.map_or(u64::MAX, growth.ceiling);
        self.share = space.map_or(u64::MAX, |space| (growth.rule)(space, growth.owned)).min(self.ceiling);
        space
    }
}
