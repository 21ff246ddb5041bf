//! What the endpoints of other processes have sent, taken and lost.

use shoal_registry::{Detail, Registry};
use shoal_rmw::Context;
use shoal_shm::{ring, unread};

/// Whether a publisher of any process has sent a message. The answer means nothing once it has left the graph.
pub fn has_sent(registry: &Registry, publisher: &Detail) -> bool {
    registry.graph().hot(publisher.slot.index).is_some_and(|hot| ring::newest(hot.head()) > 0)
}

/// How many messages a publisher, or requests a client, has dropped because shared memory was short. Its readers may
/// have taken some of them before.
pub fn dropped_by(context: &Context, writer: &Detail) -> u64 {
    context.registry().graph().writer(writer.slot.index).map_or(0, |state| state.drops())
}

/// How many messages a subscription has lost although its QoS would have kept them. It counts them when it takes.
pub fn lost_by(context: &Context, subscription: &Detail) -> u64 {
    context.registry().graph().reader(subscription.slot.index).map_or(0, |state| state.losses().total())
}

/// How far a subscription has read.
#[derive(Clone, Copy, Debug)]
pub struct ReadProgress {
    /// When the newest message that it has taken was sent, in ns of CLOCK_MONOTONIC. 0 if it has taken none.
    pub newest_taken: u64,
    /// Whether a publisher has sent something that the subscription has not read to its end.
    pub has_unread: bool,
}

/// How far a subscription of any process has read. The answer means nothing once it has left the graph.
pub fn read_progress_of(context: &Context, subscription: &Detail) -> Option<ReadProgress> {
    let graph = context.registry().graph();
    let hot = graph.hot(subscription.slot.index)?;
    let has_unread = !unread::is_drained(hot.pending(), hot.draining(), u64::MAX);
    Some(ReadProgress { newest_taken: graph.reader(subscription.slot.index)?.newest(), has_unread })
}
