//! A new publisher keeps its first samples until each follower, such as a recorder, has subscribed, even if the
//! publisher ends at once.
//!
//! A follower registers its interest with a dummy subscription under a [`follower_slot`] name: one for all topics, or
//! one for each topic that it wants. These slots stay in the state `Joining`, which the graph does not show. A
//! publisher enters the graph and then checks for these slots. The follower claims its slot and then reads the graph.
//! So the publisher finds the follower, or the publisher is already in the graph when the follower starts.
//!
//! A follower also holds one subscription slot named [`NEWCOMERS`], and uses its unread mask by the rules of
//! [`shoal_shm::unread`]. A new publisher marks its class there before its first sample. The follower takes the marks,
//! finds the new publishers, subscribes, and only then clears the marks. By then each new subscription has its own mark
//! for the unread samples. So a process that reads this mask first and the subscriptions' masks second always finds a
//! mark, and keeps the samples.
//!
//! If the publisher dies before its mark, it has no sample. If the follower dies, its slot no longer counts.

use crate::graph::entity::{Kind, SlotId};
use crate::graph::identity::TypeHash;
use crate::graph::lookup::{Found, Graph};
use crate::matching::hash::{TopicHash, match_key};
use shoal_shm::unread;

/// How the names of a follower's slots begin. It is not a valid ROS name, so no real topic has it.
pub const FOLLOWERS: &str = "*recorders";

/// The name of the slot at which new publishers announce themselves to a follower.
pub const NEWCOMERS: &str = "*recorders/new";

/// The name under which a follower asks for the first samples of one topic, or of all topics. It contains a hash of the
/// topic's name, because the name itself may be too long.
pub fn follower_slot(topic: Option<&str>) -> String {
    topic.map_or(FOLLOWERS.into(), |topic| format!("{FOLLOWERS}/{:016x}", match_key(topic, "", &TypeHash::NONE)))
}

/// The followers of a domain that wait for new publishers.
#[derive(Clone, Copy)]
pub struct Followers<'a> {
    graph: Graph<'a>,
}

impl<'a> Followers<'a> {
    #[inline]
    pub(crate) fn of(graph: Graph<'a>) -> Self {
        Self { graph }
    }

    /// Announces a new publisher of this context to the followers of its topic. Returns the ids of their contexts.
    pub fn announce(self, publisher: SlotId, topic: &str) -> Vec<u64> {
        let mut contexts = Vec::new();
        for name in [None, Some(topic)].map(follower_slot) {
            self.for_each_slot(&name, &mut |request| contexts.push(request.hot.ctx_id()));
        }
        if !contexts.is_empty() {
            self.for_each(&mut |follower| {
                if contexts.contains(&follower.hot.ctx_id()) {
                    unread::mark_after_commit(follower.hot.pending(), unread::class_of(publisher.index));
                }
            });
        }
        contexts
    }

    /// The classes of the publishers that some follower has yet to subscribe to.
    pub(crate) fn classes_of_newcomers(self) -> u64 {
        let mut classes = 0;
        self.for_each(&mut |follower| {
            for bit in (0..64).map(unread::class_of) {
                if !unread::is_drained(follower.hot.pending(), follower.hot.draining(), bit) {
                    classes |= bit;
                }
            }
        });
        classes
    }

    pub(crate) fn for_each(self, f: &mut dyn FnMut(&Found<'_>)) {
        self.for_each_slot(NEWCOMERS, f);
    }

    fn for_each_slot(self, name: &str, f: &mut dyn FnMut(&Found<'_>)) {
        self.graph.for_each_matching(Kind::Subscription, TopicHash::of(name), 0, &mut |found| {
            if self.graph.has_owner(&found) && !self.graph.has_shut_down(found.hot) {
                f(&found);
            }
        });
    }
}
