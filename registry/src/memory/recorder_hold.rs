//! New publishers that a recorder has not subscribed to yet. They keep their samples even if they end at once.
//!
//! A recorder holds one subscription slot named [`NEWCOMERS`], and uses its unread mask by the rules of
//! [`shoal_shm::unread`]. A new publisher marks its class there before its first sample. The recorder takes the marks,
//! reads the publishers, subscribes, and then finishes the marks. Its new subscriptions have the classes of their unread
//! samples by then. So a process that reads this mask first and the subscriptions second finds a mark in one of them.
//!
//! If the publisher dies before its mark, it has no sample. If the recorder dies, its slot no longer counts.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::lookup::{Found, Graph};
use crate::matching::hash::TopicHash;
use shoal_shm::sync::Ordering;
use shoal_shm::unread;

/// The name of the slot at which new publishers announce themselves to a recorder. It is no valid ROS name.
pub const NEWCOMERS: &str = "*recorders/new";

/// The recorders of a domain that wait for new publishers.
#[derive(Clone, Copy)]
pub struct Recorders<'a> {
    graph: Graph<'a>,
}

impl<'a> Recorders<'a> {
    #[inline]
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self { graph }
    }

    /// Announces a new publisher of this context to the recorders of these contexts.
    pub fn announce_to_recorders(self, publisher: SlotId, recorders: &[u64]) {
        self.for_each_recorder(&mut |recorder| {
            if recorders.contains(&recorder.hot.ctx_id()) {
                unread::mark_after_commit(recorder.hot.pending(), unread::class_of(publisher.index));
            }
        });
    }

    /// The classes of the publishers that some recorder has yet to subscribe to.
    pub(crate) fn classes_of_newcomers(self) -> u64 {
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

    pub(crate) fn for_each_recorder(self, f: &mut dyn FnMut(&Found<'_>)) {
        let name = TopicHash::of(NEWCOMERS);
        if self.graph.map.readers_gen(name).load(Ordering::Relaxed) == 0 {
            return;
        }
        self.graph.for_each_matching(&[Kind::Subscription], name, 0, &mut |found| {
            if self.graph.has_owner(&found) {
                f(&found);
            }
        });
    }
}
