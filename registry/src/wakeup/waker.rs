//! Waking peers after work was stored for them. One fence serves all wake-ups. A peer's threads sleep on
//! [`Doorbell`](shoal_shm::doorbell::Doorbell)s.

use crate::graph::lookup::Graph;
use crate::layout::HotCell;
use shoal_shm::sync::{Ordering, fence};

/// Wakes peers. The caller stores its work before it gets a `Waker`, and getting one executes a `fence(SeqCst)`. So a
/// peer that is going to sleep finds the work, or the caller finds the peer asleep and wakes it.
#[derive(Clone, Copy)]
pub struct Waker<'a>(Graph<'a>);

impl<'a> Waker<'a> {
    /// Executes the fence. Before this call, store everything that the peers are to see: unread marks, changes and
    /// requests.
    #[inline]
    pub(crate) fn after_fence(graph: Graph<'a>) -> Self {
        // ORDERING(park.ring): the work is stored before the masks of doorbells and PARKED are loaded. Pairs with the
        // fence of `park`.
        fence(Ordering::SeqCst);
        Self(graph)
    }

    /// Wakes a data writer that sleeps until a reader has made room. Call this when [`shoal_shm::credit`] has reported
    /// that the data writer is waiting. That module has already executed the fence.
    pub fn wake_blocked(graph: Graph<'a>, data_writer: &HotCell) {
        Self(graph).wake(data_writer.owner().0);
    }

    /// Wakes a data writer if it waits for the acknowledgement of `sequence`, which the caller has stored.
    pub fn wake_if_awaited(graph: Graph<'_>, data_writer: crate::SlotId, sequence: u64) {
        if let Some((state, cell)) = graph.writer(data_writer.index).zip(graph.hot(data_writer.index))
            && shoal_shm::credit::is_awaited(sequence, state.wake_at())
        {
            Waker::wake_blocked(graph, cell);
        }
    }

    /// Wakes every thread that sleeps in a context.
    #[inline]
    pub fn wake(self, context: u16) {
        self.wake_mask(context, u16::MAX);
    }

    /// Wakes the threads of a context that sleep at the doorbells in the mask `mask`. The caller must have read the
    /// mask with [`HotCell::doorbells`] after it got this waker.
    #[inline]
    pub fn wake_mask(self, context: u16, mask: u16) {
        if let Some(doorbells) = self.0.doorbell_of(context) {
            doorbells.wake_mask(mask);
        }
    }
}
