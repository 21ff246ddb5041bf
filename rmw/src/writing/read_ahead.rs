//! The publisher's part of [read-ahead](crate::domain::read_ahead), in which subscriptions copy a long array while the
//! publisher is still writing it. A subscription *asks* to take part. The publisher *invites* (wakes) idle
//! subscriptions that have asked, at most one for each context and spare CPU.

use std::ops::Range;

use shoal_message::cdr::Progress;
use shoal_registry::Registry;
use shoal_shm::read_ahead::OpenTransfer;
use shoal_shm::ring::ChunkRef;
use shoal_shm::wait::usable_cpus;

use crate::domain::wakeup::adaptive_spin::may_poll;
use crate::writing::readers::{Readers, WriterInfo};

/// Invites subscriptions when the serializer reaches a long array, and reports the array's progress to them.
pub(super) struct Inviter<'a, 'send> {
    pub(super) registry: &'a Registry,
    pub(super) info: &'send WriterInfo,
    pub(super) readers: &'send Readers,
    pub(super) chunk: ChunkRef,
    /// The send confirms the transfer after its commit.
    pub(super) transfer: &'send mut Option<OpenTransfer<'a>>,
}

impl Progress for Inviter<'_, '_> {
    fn begin(&mut self, array: Range<usize>) -> bool {
        let (registry, invitations) = (self.registry, self.registry.invitations());
        // A subscription with unread samples has other work first.
        let idle = self.readers.drained(registry, self.info.bit());
        let mut asking = idle.filter(|(subscription, _)| invitations.has_asked(*subscription)).peekable();
        if !may_poll() || asking.peek().is_none() {
            return false;
        }
        *self.transfer = invitations.transfers(self.info.slot).map(|transfers| transfers.open(self.chunk, array));
        // `may_poll` implies several CPUs. This thread needs one, and each context that copies needs another.
        let mut free_cpus = usable_cpus() - 1;
        let mut last_context = None;
        for (subscription, cell) in asking {
            let context = cell.owner().0;
            if last_context != Some(context) && invitations.invite(self.info.slot, subscription, context) {
                registry.waker().wake_mask(context, cell.doorbells());
                last_context = Some(context);
                free_cpus -= 1;
            }
            if free_cpus == 0 {
                break;
            }
        }
        true
    }

    fn advance(&mut self, written: usize) {
        if let Some(transfer) = self.transfer {
            transfer.advance(written);
        }
    }
}
