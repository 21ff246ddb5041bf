//! New publishers that a recorder has not subscribed to yet. They keep their samples even if they end at once.
//!
//! A recorder holds one subscription slot named [`NEWCOMERS`], and uses its unread mask by the rules of
//! [`shoal_shm::unread`]. A new publisher marks its class there before its first sample. The recorder takes the marks,
//! reads the publishers, subscribes, and then finishes the marks. Its new subscriptions have the classes of their unread
//! samples by then. So a process that reads this mask first and the subscriptions second finds a mark in one of them.
//!
//! If the publisher dies before its mark, it has no sample. If the recorder dies, its slot no longer counts.

use crate::find::Found;
use crate::hash::TopicHash;
use crate::ident::{Kind, SlotId};
use crate::layout::SlotState;
use crate::registry::Registry;
use crate::snapshot::Detail;
use shoal_shm::sync::Ordering;
use shoal_shm::unread;

/// The name of the slot at which new publishers announce themselves to a recorder. It is no valid ROS name.
pub const NEWCOMERS: &str = "*recorders/new";

impl Registry {
    /// Announces a new publisher of this context to the recorders of these contexts.
    pub fn announce_to_recorders(&self, publisher: SlotId, recorders: &[u64]) {
        self.for_each_recorder(&mut |recorder| {
            if recorders.contains(&recorder.hot.ctx_id()) {
                unread::mark_after_commit(recorder.hot.pending(), unread::class_of(publisher.index));
            }
        });
    }

    /// The classes of the publishers that some recorder has yet to subscribe to.
    pub(crate) fn classes_of_newcomers(&self) -> u64 {
        let mut classes = 0;
        self.for_each_recorder(&mut |recorder| {
            for bit in (0..64).map(unread::class_of) {
                if !unread::is_drained(recorder.hot.pending(), recorder.hot.draining(), bit) {
                    classes |= bit;
                }
            }
        });
        classes
    }

    pub(crate) fn for_each_recorder(&self, f: &mut dyn FnMut(&Found<'_>)) {
        let name = TopicHash::of(NEWCOMERS);
        if self.map.readers_gen(name).load(Ordering::Relaxed) == 0 {
            return;
        }
        self.for_each_matching(&[Kind::Subscription], name, 0, &mut |found| {
            if self.has_owner(&found) {
                f(&found);
            }
        });
    }

    /// When the entity in a slot was created, in ns of CLOCK_MONOTONIC.
    pub fn creation_time(&self, index: u32) -> u64 {
        self.map.record(index).map_or(0, |record| record.since())
    }

    /// The publishers of the graph, and the ended ones that were created at `since` or later and still have their slots.
    pub fn publishers_with_ended(&self, since: u64) -> Vec<Detail> {
        let indices = 0..self.map.slots() as u32;
        let publishers = indices.filter(|index| self.word(*index).is_some_and(|it| it.kind() == Some(Kind::Publisher)));
        let is_listed = |publisher: &Detail| match publisher.state {
            SlotState::Joining => false,
            SlotState::Live if self.is_live_entry(publisher.ctx, publisher.ctx_id) => true,
            _ => self.creation_time(publisher.slot.index) >= since,
        };
        publishers.filter_map(|index| self.map.detail_of(index)).filter(is_listed).collect()
    }
}
