//! How much shared memory the publishers of each peer hold.
//!
//! Only the messages that a stand-in publisher has to keep are counted: its last message, or its history if it is
//! latched. Messages that it keeps for slow subscriptions are not counted, because it drops them when memory is short.

use crate::rejections::{Excess, Rejections};
use parking_lot::Mutex;
use shoal_rmw::{kept, Durability, Qos};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

/// How many messages a publisher keeps for late joiners.
pub fn history(qos: &Qos) -> u64 {
    match qos.durability {
        Durability::TransientLocal => kept(qos.history, qos.depth).max(1).into(),
        Durability::Volatile => 0,
    }
}

#[derive(Default)]
struct Held {
    by_peer: HashMap<String, u64>,
    total: u64,
}

/// The memory quotas, and how much each peer currently holds.
pub struct Memory {
    held: Mutex<Held>,
    /// The quota of a single peer. `of_all` is the quota of all peers together.
    of_each: u64,
    of_all: u64,
    longest: usize,
    rejections: Arc<Rejections>,
}

impl Memory {
    /// `size` is the size of the file system, `quota` the user's limit for each peer, and `longest` the limit for one
    /// message. All are in bytes.
    pub fn new(size: u64, quota: Option<u64>, longest: usize, rejections: Arc<Rejections>) -> Arc<Self> {
        let of_each = quota.unwrap_or(size / 2);
        Arc::new(Self { held: Mutex::default(), of_each, of_all: of_each.max(size / 4 * 3), longest, rejections })
    }

    /// How many bytes the peer would hold if `more` bytes replaced `less` bytes. `None`: that would exceed a quota.
    fn after(&self, held: &Held, peer: &str, less: u64, more: u64) -> Option<u64> {
        let own = held.by_peer.get(peer).map_or(0, |own| own - less) + more;
        (more <= less || own <= self.of_each && held.total - less + more <= self.of_all).then_some(own)
    }

    /// Replaces `less` bytes by `more` bytes in the peer's total. Returns false if that would exceed a quota.
    fn exchange(&self, peer: &str, less: u64, more: u64) -> bool {
        let held = &mut *self.held.lock();
        let Some(own) = self.after(held, peer, less, more) else { return false };
        let Held { by_peer, total } = held;
        *total = *total - less + more;
        match (own, by_peer.get_mut(peer)) {
            (0, _) => drop(by_peer.remove(peer)),
            (_, Some(known)) => *known = own,
            (_, None) => drop(by_peer.insert(peer.to_owned(), own)),
        }
        true
    }
}

/// The memory that one stand-in publisher holds.
pub struct Account {
    memory: Arc<Memory>,
    peer: String,
    /// The lengths of the messages that the publisher keeps, oldest first.
    kept: VecDeque<u64>,
    depth: usize,
}

impl Account {
    /// An empty account for a publisher of `peer`.
    pub fn new(memory: &Arc<Memory>, peer: &str, qos: &Qos) -> Self {
        let depth = history(qos).max(1) as usize;
        Self { memory: memory.clone(), peer: peer.to_owned(), kept: VecDeque::new(), depth }
    }

    /// An empty account of the same peer.
    pub fn renewed(&self) -> Self {
        Self { memory: self.memory.clone(), peer: self.peer.clone(), kept: VecDeque::new(), depth: self.depth }
    }

    /// Whether a message would be within the quotas if the publisher kept no other messages.
    pub fn fits_alone(&self, length: usize) -> bool {
        let Self { memory, peer, kept, .. } = self;
        length <= memory.longest && memory.after(&memory.held.lock(), peer, kept.iter().sum(), length as u64).is_some()
    }

    /// The length of the message that the next one replaces.
    fn replaced(&self) -> Option<u64> {
        self.kept.front().copied().filter(|_| self.kept.len() == self.depth)
    }

    /// Checks the publisher's next message against the quotas.
    ///
    /// # Errors
    /// The quota that the message would exceed.
    pub fn check(&self, length: usize) -> Result<(), Excess> {
        if length > self.memory.longest {
            return Err(Excess::Message);
        }
        let held = self.memory.held.lock();
        self.memory
            .after(&held, &self.peer, self.replaced().unwrap_or(0), length as u64)
            .map(drop)
            .ok_or(Excess::Memory)
    }

    /// Reports that a message of `topic` with `length` bytes exceeds a quota.
    pub fn report(&self, excess: Excess, topic: &str, length: usize) {
        self.memory.rejections.exceed_with_message(&self.peer, excess, topic, length);
    }

    /// Counts the publisher's next message. If the message exceeds a quota, reports that and returns false.
    pub fn add(&mut self, length: usize) -> bool {
        let replaced = self.replaced();
        let is_long = length > self.memory.longest;
        if is_long || !self.memory.exchange(&self.peer, replaced.unwrap_or(0), length as u64) {
            self.memory.rejections.exceed(&self.peer, if is_long { Excess::Message } else { Excess::Memory });
            return false;
        }
        self.kept.drain(..usize::from(replaced.is_some()));
        self.kept.push_back(length as u64);
        true
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.memory.exchange(&self.peer, self.kept.iter().sum(), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_counts_until_it_is_replaced_or_its_publisher_goes() {
        let (rejections, latched) =
            (Arc::<Rejections>::default(), Qos { durability: Durability::TransientLocal, depth: 2, ..Qos::DEFAULT });
        let memory = Memory::new(200, None, 1000, rejections.clone());
        let mut map = Account::new(&memory, "a", &latched);
        assert_eq!([50, 51, 50, 50].map(|length| map.add(length)), [true, false, true, true]);
        let mut other = Account::new(&memory, "b", &Qos::DEFAULT);
        assert_eq!([51, 50, 50].map(|length| other.add(length)), [false, true, true], "all peers have three quarters");
        drop(map);
        assert!(other.add(100));
        assert_eq!(rejections.all().iter().map(|it| (&*it.peer, it.count)).collect::<Vec<_>>(), [("a", 1), ("b", 1)]);
    }
}
