//! How a publisher finds the subscriptions that [read ahead](shoal_shm::read_ahead), and signals their contexts to
//! start copying a transfer.
//!
//! A subscription requests read-ahead by storing its own slot id in its detail. A publisher clears the request,
//! stores an *invitation* in the subscription's context entry, and wakes the threads that wait for the subscription.
//!
//! Both words are hints, and need no order: an invitation that is missed, overwritten or outdated only means that the
//! take copies the whole message.

use shoal_shm::read_ahead::Transfers;
use shoal_shm::sync::{AtomicU64, Ordering};

use crate::graph::entity::SlotId;
use crate::graph::lookup::Graph;

/// A publisher's signal to one subscription that a transfer has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The publisher, which has opened a transfer.
    pub publisher: SlotId,
    /// The index of the subscription's slot.
    pub subscription: u32,
}

impl Invitation {
    /// `{subscription's index:16 | publisher's index:16 | its incarnation:32}`. The indices differ, so it is never 0.
    pub(crate) fn word(self) -> u64 {
        let SlotId { index, incarnation } = self.publisher;
        u64::from(self.subscription) << 48 | u64::from(index) << 32 | u64::from(incarnation)
    }

    fn of_word(word: u64) -> Option<Invitation> {
        let publisher = SlotId { index: u32::from((word >> 32) as u16), incarnation: word as u32 };
        (word != 0).then_some(Invitation { publisher, subscription: (word >> 48) as u32 })
    }
}

/// The requests, invitations and transfers of a domain.
#[derive(Clone, Copy)]
pub struct Invitations<'a>(Graph<'a>);

impl<'a> Invitations<'a> {
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self(graph)
    }

    /// Called by a subscription: asks for one invitation, or takes that request back.
    pub fn set_request(self, subscription: SlotId, asks: bool) {
        if let Some(request) = self.request(subscription) {
            request.store(if asks { subscription.word() } else { 0 }, Ordering::Relaxed);
        }
    }

    /// Whether a subscription has asked, and no publisher has invited it since.
    pub fn has_asked(self, subscription: SlotId) -> bool {
        self.request(subscription).is_some_and(|request| request.load(Ordering::Relaxed) == subscription.word())
    }

    /// Called by a publisher: invites a subscription of the context with this index, if it has asked. The caller then
    /// wakes that context.
    pub fn invite(self, publisher: SlotId, subscription: SlotId, context: u16) -> bool {
        let Some((request, invitation)) = self.request(subscription).zip(self.word_of(context)) else { return false };
        let has_asked = request.compare_exchange(subscription.word(), 0, Ordering::Relaxed, Ordering::Relaxed).is_ok();
        if has_asked {
            invitation.store(Invitation { publisher, subscription: subscription.index }.word(), Ordering::Relaxed);
        }
        has_asked
    }

    /// The newest invitation for the context with this index.
    pub fn newest(self, context: u16) -> Option<Invitation> {
        Invitation::of_word(self.word_of(context)?.load(Ordering::Relaxed))
    }

    /// Called by the invited context: removes an invitation, unless a newer one has replaced it.
    pub fn dismiss(self, context: u16, invitation: Invitation) {
        if let Some(word) = self.word_of(context) {
            let _ = word.compare_exchange(invitation.word(), 0, Ordering::Relaxed, Ordering::Relaxed);
        }
    }

    /// The transfers of a publisher. `None` if its slot has another owner by now.
    pub fn transfers(self, publisher: SlotId) -> Option<Transfers<'a>> {
        self.0.slot_state(publisher)?;
        Some(Transfers::of(&self.0.map.writer(publisher.index)?.transfers))
    }

    fn request(self, subscription: SlotId) -> Option<&'a AtomicU64> {
        Some(&self.0.map.reader(subscription.index)?.read_ahead_request)
    }

    fn word_of(self, context: u16) -> Option<&'a AtomicU64> {
        Some(self.0.map.context(usize::from(context))?.invitation())
    }
}
