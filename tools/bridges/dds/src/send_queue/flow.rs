//! The queued datagrams of one writer for one host.
//!
//! A writer waits only for its fastest host. So the flow to a slower host falls behind, until messages have been waiting
//! for [`STALE`] and one is no longer within the writer's depth. The flow is then *overloaded* until it is empty: each new
//! message takes the place of those that have not begun. A message that has begun is finished, and its repairs go first.

use super::receipt::Depth;
use super::rtps::{self, Part};
use shoal_bridge_core::time::Time;
use std::collections::{BTreeSet, HashSet, VecDeque};
use std::time::Duration;

/// A burst is sent completely, even beyond the publisher's depth, if its backlog lasts no longer than this. A longer
/// backlog is a stream that is too fast for its link, however briefly each message has waited so far.
pub(crate) const STALE: Duration = Duration::from_millis(500);

pub(super) struct Queued {
    pub(super) port: u16,
    pub(super) datagram: Vec<u8>,
    pub(super) since: Time,
    /// The number of the newest message that the datagram is about. Zero: none.
    pub(super) message: u64,
}

impl Queued {
    fn parts(&self) -> impl Iterator<Item = (u16, Part)> + '_ {
        rtps::parts(&self.datagram).into_iter().map(|part| (self.port, part))
    }
}

/// A message of which no datagram has left.
struct Waiting {
    message: u64,
    depth: Depth,
}

#[derive(Default)]
pub(super) struct Flow {
    /// How many bytes the flow has had of the link, on the scale that all flows of a path share.
    pub(super) turn: u64,
    pub(super) bytes: usize,
    queue: VecDeque<Queued>,
    parts: HashSet<(u16, Part)>,
    waiting: VecDeque<Waiting>,
    /// When `waiting` was last empty.
    waiting_since: Time,
    is_overloaded: bool,
    /// The messages within the writer's depth that the host does not get. A reliable reader asks for them.
    skipped: BTreeSet<u64>,
}

impl Flow {
    pub(super) fn new(turn: u64) -> Self {
        Self { turn, ..Self::default() }
    }

    pub(super) fn next(&self) -> Option<&Queued> {
        self.queue.front()
    }

    /// Call this before the first datagram of a new message. Returns the messages that the host now misses.
    pub(super) fn make_room(&mut self, message: u64, depth: Depth, now: Time) -> Vec<u64> {
        if let Some(oldest) = self.waiting.front() {
            self.is_overloaded |= message - oldest.message >= depth.of_writer && now - self.waiting_since > STALE;
        } else {
            self.waiting_since = now;
        }
        let mut skipped = Vec::new();
        if self.is_overloaded {
            let is_replaced = |it: &&Waiting| message - it.message >= depth.in_overload.max(it.depth.in_overload);
            let count = self.waiting.iter().take_while(is_replaced).count();
            skipped.extend(self.waiting.drain(..count).map(|it| it.message));
            self.skipped.retain(|number| message - number <= depth.of_writer);
            self.skipped.extend(&skipped);
            for queued in std::mem::take(&mut self.queue) {
                if skipped.binary_search(&queued.message).is_ok() {
                    self.forget(&queued);
                } else {
                    self.queue.push_back(queued);
                }
            }
        }
        self.waiting.push_back(Waiting { message, depth });
        skipped
    }

    /// The first message for which the readers should still wait when this one has arrived. `None`: no overload.
    pub(super) fn first_wanted(&self, message: u64, depth: Depth) -> Option<u64> {
        let oldest_waiting = self.waiting.front().map_or(message, |oldest| oldest.message);
        self.is_overloaded.then_some(oldest_waiting.min(message.saturating_sub(depth.in_overload) + 1))
    }

    pub(super) fn push(&mut self, queued: Queued) {
        // A heartbeat makes a reader ask for all that it lacks, which includes what is still queued here.
        let parts: Vec<_> = queued.parts().collect();
        let is_queued = |&(port, part): &(u16, Part)| {
            self.parts.contains(&(port, part)) || self.parts.contains(&(port, part.for_all_participants()))
        };
        if !parts.is_empty() && (parts.iter().all(is_queued) || self.skipped.contains(&queued.message)) {
            return;
        }
        let is_repair = !parts.is_empty() && self.waiting.front().is_some_and(|oldest| queued.message < oldest.message);
        self.parts.extend(parts);
        self.bytes += queued.datagram.len();
        if is_repair && self.is_overloaded {
            self.queue.push_front(queued);
        } else {
            self.queue.push_back(queued);
        }
    }

    pub(super) fn pop(&mut self) {
        let Some(sent) = self.queue.pop_front() else { return };
        self.forget(&sent);
        self.turn += sent.datagram.len() as u64;
        while self.waiting.front().is_some_and(|oldest| oldest.message <= sent.message) {
            self.waiting.pop_front();
        }
    }

    fn forget(&mut self, queued: &Queued) {
        self.bytes -= queued.datagram.len();
        for part in queued.parts() {
            self.parts.remove(&part);
        }
    }
}
