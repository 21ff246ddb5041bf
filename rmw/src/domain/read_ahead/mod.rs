//! Read-ahead: a thread that would sleep copies a long array out of shared memory while its publisher copies it in. The
//! take then moves that copy into the message. [`shoal_shm::read_ahead`] has the protocol.
//!
//! A subscription requests an *invitation*; a publisher that starts to copy a long array then invites it through the
//! registry and wakes it. The invited thread copies only while it is parked, and stops when its doorbell rings. The
//! copy thus replaces a sleep, whatever the thread is waiting for. No thread blocks on a copy, its lock or a publisher.

pub(crate) mod subscriber;

use std::sync::Arc;

use shoal_registry::Registry;
use shoal_shm::doorbell::{DoorbellId, Parked};
use shoal_shm::futex::Deadline;
use shoal_shm::sync::{AtomicBool, AtomicU64, Ordering};
use shoal_shm::wait::Scheduling;

use crate::domain::wakeup::adaptive_spin::may_poll;
use crate::values::clock::mono_ns;
use crate::values::lists::WeakList;
use subscriber::Subscriber;

/// The subscriptions of one context that read ahead.
pub(crate) struct ReadAhead {
    is_used: AtomicBool,
    subscribers: WeakList<Subscriber>,
    /// When a buffer may have become idle, in ns of CLOCK_MONOTONIC. `u64::MAX`: no subscriber has memory.
    next_expiry: AtomicU64,
}

impl Default for ReadAhead {
    fn default() -> Self {
        Self {
            is_used: AtomicBool::new(false),
            subscribers: WeakList::default(),
            next_expiry: AtomicU64::new(u64::MAX),
        }
    }
}

impl ReadAhead {
    pub(crate) fn add(&self, subscriber: &Arc<Subscriber>) {
        self.subscribers.add(Arc::downgrade(subscriber));
        self.is_used.store(true, Ordering::Relaxed);
    }

    /// Makes a sleeping thread free the memory of idle subscribers at this time.
    pub(crate) fn expire_at(&self, time: Option<u64>) {
        self.next_expiry.fetch_min(time.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Sleeps as [`Parked::sleep`] does, but first copies an array if a publisher has invited this thread.
    #[inline(always)]
    pub(crate) fn sleep(&self, registry: &Registry, parked: &Parked<'_>, doorbell: DoorbellId, end: Option<Deadline>) {
        if self.is_used.load(Ordering::Relaxed) {
            self.copy_and_sleep(registry, parked, doorbell, end);
        } else {
            parked.sleep(end);
        }
    }

    #[cold]
    fn copy_and_sleep(&self, registry: &Registry, parked: &Parked<'_>, doorbell: DoorbellId, end: Option<Deadline>) {
        if !may_poll() {
            parked.sleep(end);
            return;
        }
        self.copy(registry, doorbell, &|now| parked.has_rung() || end.is_some_and(|end| end.nanos() <= now));
        if !parked.has_rung() {
            let expiry = self.free_idle_memory().map(Deadline::at);
            parked.sleep(end.into_iter().chain(expiry).min());
        }
    }

    /// Follows the context's newest invitation, until the copy is over or `must_stop(now)` returns true.
    fn copy(&self, registry: &Registry, doorbell: DoorbellId, must_stop: &dyn Fn(u64) -> bool) {
        let (invitations, context) = (registry.invitations(), registry.context_index());
        let Some(invitation) = invitations.newest(context) else { return };
        // Copy only if this thread is waiting for the invited subscription, and is not a real-time thread.
        let doorbells = registry.graph().hot(invitation.subscription).map_or(0, |cell| cell.doorbells());
        if doorbells & doorbell.name() == 0 || Scheduling::checked() == Scheduling::RealTime {
            return;
        }
        if let Some(subscriber) = self.subscribers.find(|it| it.slot().index == invitation.subscription) {
            subscriber.copy(registry, invitation.publisher, must_stop);
            self.expire_at(subscriber.free_if_idle());
        }
        // If other work has interrupted the copy, keep the invitation, so that the next sleep resumes the copy.
        if !must_stop(mono_ns()) {
            invitations.dismiss(context, invitation);
        }
    }

    /// Frees the buffers that have become idle. Returns when to check again.
    fn free_idle_memory(&self) -> Option<u64> {
        let next_expiry = || Some(self.next_expiry.load(Ordering::Relaxed)).filter(|time| *time != u64::MAX);
        if next_expiry()? <= mono_ns() {
            if Scheduling::checked() == Scheduling::RealTime {
                return None;
            }
            self.next_expiry.store(u64::MAX, Ordering::Relaxed);
            self.subscribers.for_each(|subscriber| self.expire_at(subscriber.free_if_idle()));
        }
        next_expiry()
    }
}
