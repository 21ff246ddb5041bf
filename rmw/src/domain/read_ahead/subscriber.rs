//! One subscription's copy of an array, from the first block to the take.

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

/// A thread sleeps until the commit if the publisher makes no progress for so many nanoseconds. The publisher may be
/// stopped, or may need this very CPU.
const PATIENCE: u64 = 60_000;

/// A buffer that was not used for so many nanoseconds is freed.
const IDLE: u64 = 1_000_000_000;

/// Without a free CPU an invitation only costs a wake-up. So after each one that was in vain, a subscription leaves out
/// twice as many messages before it asks again, up to this number.
const MAX_PAUSE: u32 = 15;

/// What a subscription reads ahead.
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
    has_asked: bool,
    /// How many messages the subscription still leaves out, and how many after the next invitation in vain.
    pause: u32,
    next_pause: u32,
}

impl Subscriber {
    pub(crate) fn new(slot: SlotId, peers: Arc<Peers>) -> Arc<Self> {
        Arc::new(Self { slot, peers, state: Mutex::default() })
    }

    pub(super) fn slot(&self) -> SlotId {
        self.slot
    }

    /// Copies from the open transfer of a publisher, until that makes no progress or `must_stop` at the given time.
    pub(super) fn copy(&self, registry: &Registry, publisher: SlotId, must_stop: &dyn Fn(u64) -> bool) {
        let Some(hazard) = registry.hazards().acquire_for_loan() else { return };
        let Some((held, context)) = hold(registry, publisher, &hazard) else { return };
        self.peers.read(context, |memory| {
            let Transfer { chunk, array, .. } = held.transfer();
            if let Some(array) = memory.bytes(chunk.segment(), chunk.body() + array.start as u64, array.len()) {
                self.copy_blocks(publisher, &held, array, must_stop);
            }
        });
    }

    /// The lock is free between two blocks, for a take in another thread.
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
        let mut now = mono_ns();
        let mut progress_at = now;
        let mut copied = 0;
        while !must_stop(now) && now - progress_at <= PATIENCE {
            let written = held.written().min(array.len());
            if written > copied {
                let Some(mut state) =
                    self.state.try_lock().filter(|state| state.has_origin(publisher, held.transfer()))
                else {
                    return;
                };
                copied = state.buffer.copy_block(array, written);
                drop(state);
                crash_point!("ahead.copied");
                progress_at = mono_ns();
            }
            now = mono_ns();
        }
    }

    /// Calls `decode` for a long sample, with the buffer unless another thread is using that. The buffer has a copy only
    /// of this very sample. `sample` is its publisher and its sequence number in the ring.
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
        let was_invited = state.has_asked && !invitations.has_asked(self.slot);
        state.note_take(used, was_invited);
        invitations.set_request(self.slot, state.has_asked);
        Ok(())
    }

    /// Frees the buffer if it is idle. Returns when to check again, if there may still be memory.
    pub(crate) fn free_if_idle(&self) -> Option<u64> {
        let now = mono_ns();
        let Some(mut state) = self.state.try_lock() else { return Some(now + IDLE) };
        if state.used_at + IDLE <= now {
            state.origin = None;
            state.buffer.free();
        }
        state.buffer.has_memory().then_some(state.used_at + IDLE)
    }
}

/// Protects the open transfer of a publisher, and returns the id of the publisher's context too.
fn hold<'a>(registry: &'a Registry, publisher: SlotId, hazard: &'a HazardSlot<'_>) -> Option<(HeldTransfer<'a>, u64)> {
    let transfers = registry.invitations().transfers(publisher)?;
    let cell = registry.graph().hot(publisher.index)?;
    let (index, id) = (cell.owner().0, cell.ctx_id());
    let held = transfers.hold(index, hazard)?;
    // The slot has had no other owner meanwhile.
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

    /// Decides whether to ask for an invitation to the next message.
    fn note_take(&mut self, used: BufferUse, was_invited: bool) {
        self.used_at = mono_ns();
        if used == BufferUse::Moved {
            self.next_pause = 0;
        } else if was_invited {
            self.pause = self.next_pause;
            self.next_pause = (2 * self.next_pause + 1).min(MAX_PAUSE);
        }
        self.has_asked = used != BufferUse::Useless && self.pause == 0;
        self.pause = self.pause.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of so many messages a subscription is invited to, if each invitation has this result.
    fn invitations(state: &mut State, messages: usize, result: BufferUse) -> usize {
        let take = |_: &usize| {
            let is_invited = state.has_asked;
            state.note_take(if is_invited { result } else { BufferUse::Empty }, is_invited);
            is_invited
        };
        (0..messages).filter(take).count()
    }

    #[test]
    fn invitations_in_vain_become_rare_and_one_success_ends_that() {
        let mut state = State::default();
        assert_eq!(invitations(&mut state, 101, BufferUse::Moved), 100);
        assert_eq!(invitations(&mut state, 15, BufferUse::Empty), 4);
        assert_eq!(invitations(&mut state, 160, BufferUse::Empty), 10);
        assert_eq!(invitations(&mut state, 100, BufferUse::Moved), 100);
    }
}
