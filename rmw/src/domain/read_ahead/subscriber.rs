//! Read-ahead for one subscription. A waiting thread copies a long array into a private buffer, block by block, while
//! the publisher is still writing it. The take then moves that buffer into the message instead of copying.
//!
//! The thread starts to copy when a publisher sends it an *invitation*. A subscription has to request each invitation,
//! and decides after every take whether to request the next.

use std::sync::Arc;

use shoal_message::cdr::{ArrayBuffer, BufferUse};
use shoal_registry::{Registry, SlotId};
use shoal_shm::crash_point;
use shoal_shm::hazard::HazardSlot;
use shoal_shm::read_ahead::{HeldTransfer, Transfer};
use shoal_shm::ring::{Payload, Segments};
use shoal_shm::segment::has_lost_pages;
use shoal_shm::sync::Mutex;

use crate::domain::memory::peer_mappings::Peers;
use crate::values::clock::mono_ns;
use crate::values::error::Result;

/// The longest that a thread polls for the next block, in nanoseconds. The publisher may be stopped, or may need this
/// very CPU.
const MAX_WAIT_NS: u64 = 60_000;

/// A buffer that was not used for this many nanoseconds is freed.
const IDLE_TIMEOUT_NS: u64 = 1_000_000_000;

/// Without a free CPU, or with a slow publisher, an invitation only costs CPU time. So a subscription backs off
/// exponentially: after each useless invitation it skips read-ahead for twice as many messages, up to this number.
const MAX_BACKOFF: u32 = 15;

pub(crate) struct Subscriber {
    slot: SlotId,
    peers: Arc<Peers>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    buffer: ArrayBuffer,
    /// The publisher and the transfer of the copy in the buffer.
    origin: Option<(SlotId, Transfer)>,
    /// When the buffer was last used, in ns of CLOCK_MONOTONIC.
    used_at: u64,
    /// Whether the thread has stopped waiting for the publisher before it had copied half of the array.
    has_given_up: bool,
    /// Whether the last take requested an invitation.
    wants_invitation: bool,
    /// For how many more messages read-ahead is skipped, and for how many after the next useless invitation.
    backoff: u32,
    next_backoff: u32,
}

/// How many more nanoseconds a thread may poll for its publisher. Copying adds to the budget, so a thread waits at most
/// as long as it copies. With a slower publisher, read-ahead would cost more CPU time than it saves latency.
struct WaitBudget(u64);

impl WaitBudget {
    fn new() -> Self {
        Self(MAX_WAIT_NS)
    }

    fn add_copy(&mut self, nanos: u64) {
        self.0 = (self.0 + nanos).min(MAX_WAIT_NS);
    }

    fn add_wait(&mut self, nanos: u64) {
        self.0 = self.0.saturating_sub(nanos);
    }

    fn is_used_up(&self) -> bool {
        self.0 == 0
    }
}

impl Subscriber {
    pub(crate) fn new(slot: SlotId, peers: Arc<Peers>) -> Arc<Self> {
        Arc::new(Self { slot, peers, state: Mutex::default() })
    }

    pub(super) fn slot(&self) -> SlotId {
        self.slot
    }

    /// Copies from the open transfer of a publisher, until the publisher is too slow or `must_stop(now)` returns true.
    pub(super) fn copy(&self, registry: &Registry, publisher: SlotId, must_stop: &dyn Fn(u64) -> bool) {
        let Some(hazard) = registry.hazards().acquire_for_loan() else { return };
        let Some((held, context)) = protect_transfer(registry, publisher, &hazard) else { return };
        self.peers.read(context, |memory| {
            let Transfer { chunk, array, .. } = held.transfer();
            if let Some(array) = memory.bytes(chunk.segment(), chunk.body() + array.start as u64, array.len()) {
                self.copy_blocks(publisher, &held, array, must_stop);
            }
        });
    }

    /// Releases the lock between blocks, so that another thread can take meanwhile.
    fn copy_blocks(
        &self,
        publisher: SlotId,
        held: &HeldTransfer<'_>,
        array: Payload<'_>,
        must_stop: &dyn Fn(u64) -> bool,
    ) {
        if !self.state.try_lock().is_some_and(|mut state| state.begin(publisher, held.transfer())) {
            return;
        }
        let lock = || self.state.try_lock().filter(|state| state.has_origin(publisher, held.transfer()));
        let mut budget = WaitBudget::new();
        let mut now = mono_ns();
        let mut copied = 0;
        while !budget.is_used_up() {
            if must_stop(now) {
                return;
            }
            let start = now;
            let written = held.written().min(array.len());
            if written > copied {
                let Some(mut state) = lock() else { return };
                copied = state.buffer.copy_block(array, written);
                drop(state);
                crash_point!("ahead.copied");
                now = mono_ns();
                budget.add_copy(now - start);
            } else {
                now = mono_ns();
                budget.add_wait(now - start);
            }
        }
        if let Some(mut state) = lock() {
            state.has_given_up = copied < array.len() / 2;
        }
    }

    /// Calls `decode` for a long sample, passing the buffer unless another thread is using it. The buffer's content is
    /// discarded first unless it is a copy of this sample. `sample` is the publisher and the sequence number.
    pub(crate) fn take(
        &self,
        registry: &Registry,
        sample: (SlotId, u64),
        decode: impl FnOnce(Option<&mut ArrayBuffer>) -> Result<()>,
    ) -> Result<()> {
        let Some(mut state) = self.state.try_lock() else { return decode(None) };
        let invitations = registry.invitations();
        let (publisher, sequence) = sample;
        let is_confirmed = |transfer: &Transfer| {
            invitations.transfers(publisher).is_some_and(|transfers| transfers.became_sample(transfer, sequence))
                && registry.graph().slot_state(publisher).is_some()
        };
        // A mapping that has lost pages reads as zeros.
        let origin = state.origin.take().filter(|_| !has_lost_pages());
        if !origin.is_some_and(|(owner, transfer)| owner == publisher && is_confirmed(&transfer)) {
            state.buffer.discard();
        }
        decode(Some(&mut state.buffer))?;
        let used = state.buffer.last_use();
        // A publisher clears the request when it sends the invitation.
        let was_invited = state.wants_invitation && !invitations.has_asked(self.slot);
        state.on_take(used, was_invited);
        invitations.set_request(self.slot, state.wants_invitation);
        Ok(())
    }

    /// Frees the buffer if it is idle. Returns when to check again, if there may still be memory.
    pub(crate) fn free_if_idle(&self) -> Option<u64> {
        let now = mono_ns();
        let Some(mut state) = self.state.try_lock() else { return Some(now + IDLE_TIMEOUT_NS) };
        if state.used_at + IDLE_TIMEOUT_NS <= now {
            state.origin = None;
            state.buffer.free();
        }
        state.buffer.has_memory().then_some(state.used_at + IDLE_TIMEOUT_NS)
    }
}

/// Protects the open transfer of a publisher with a hazard. Also returns the id of the publisher's context.
fn protect_transfer<'a>(
    registry: &'a Registry,
    publisher: SlotId,
    hazard: &'a HazardSlot<'_>,
) -> Option<(HeldTransfer<'a>, u64)> {
    let transfers = registry.invitations().transfers(publisher)?;
    let cell = registry.graph().hot(publisher.index)?;
    let (index, id) = (cell.owner().0, cell.ctx_id());
    let held = transfers.hold(index, hazard)?;
    // Check that the slot was not reused meanwhile.
    registry.graph().slot_state(publisher)?;
    Some((held, id))
}

impl State {
    fn has_origin(&self, publisher: SlotId, transfer: &Transfer) -> bool {
        self.origin.as_ref().is_some_and(|origin| origin.0 == publisher && origin.1 == *transfer)
    }

    /// Begins or continues the copy of a transfer. Returns false if there is no memory for it.
    fn begin(&mut self, publisher: SlotId, transfer: &Transfer) -> bool {
        self.used_at = mono_ns();
        if !self.has_origin(publisher, transfer) {
            self.origin = self.buffer.begin(transfer.array.clone()).then(|| (publisher, transfer.clone()));
        }
        self.origin.is_some()
    }

    /// Decides whether to request an invitation for the next message. `Moved`: the message has received the copy, so
    /// read-ahead paid off. `NotNeeded`: the message has no long array or already had room for it, so a copy cannot help.
    fn on_take(&mut self, used: BufferUse, was_invited: bool) {
        self.used_at = mono_ns();
        let has_given_up = std::mem::take(&mut self.has_given_up);
        if used == BufferUse::Moved && !has_given_up {
            self.next_backoff = 0;
        } else if was_invited {
            self.backoff = self.next_backoff;
            self.next_backoff = (2 * self.next_backoff + 1).min(MAX_BACKOFF);
        }
        self.wants_invitation = used != BufferUse::NotNeeded && self.backoff == 0;
        self.backoff = self.backoff.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of this many messages a subscription is invited to, if each invitation has this result.
    fn invitations(state: &mut State, messages: usize, result: BufferUse) -> usize {
        let take = |_: &usize| {
            let is_invited = state.wants_invitation;
            state.on_take(if is_invited { result } else { BufferUse::NoCopy }, is_invited);
            is_invited
        };
        (0..messages).filter(take).count()
    }

    #[test]
    fn invitations_in_vain_become_rare_and_one_success_ends_that() {
        let mut state = State::default();
        assert_eq!(invitations(&mut state, 101, BufferUse::Moved), 100);
        assert_eq!(invitations(&mut state, 15, BufferUse::NoCopy), 4);
        assert_eq!(invitations(&mut state, 160, BufferUse::NoCopy), 10);
        assert_eq!(invitations(&mut state, 100, BufferUse::Moved), 100);
    }

    #[test]
    fn invitations_of_a_slow_publisher_become_rare() {
        let mut state = State::default();
        let take = |_: &usize| {
            let is_invited = state.wants_invitation;
            state.has_given_up = is_invited;
            state.on_take(if is_invited { BufferUse::Moved } else { BufferUse::NoCopy }, is_invited);
            is_invited
        };
        assert_eq!((0..176).filter(take).count(), 14);
    }

    /// How many of 100 blocks a thread copies, if it waits and copies for this many nanoseconds for each.
    fn blocks_copied(wait: u64, copy: u64) -> usize {
        let mut budget = WaitBudget::new();
        let is_copied = |_: &usize| {
            budget.add_wait(wait);
            let may_copy = !budget.is_used_up();
            budget.add_copy(copy);
            may_copy
        };
        (0..100).take_while(is_copied).count()
    }

    #[test]
    fn a_thread_stops_when_it_waits_longer_than_it_copies() {
        assert_eq!(blocks_copied(15_000, 15_000), 100);
        assert_eq!(blocks_copied(38_000, 17_000), 2, "a publisher that copies at 1.2 GB/s");
        assert_eq!(blocks_copied(MAX_WAIT_NS, 1_000_000), 0, "slow copies allow no longer wait");
    }
}
