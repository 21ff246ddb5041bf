//! Accounts for the shared memory that each peer's proxy publishers hold, and enforces the memory quotas.
//!
//! Only the messages that a proxy publisher has to keep are counted: its last message, or its history if it is
//! latched. Messages that it keeps for slow subscriptions are not counted, because it drops them when memory is short.

use crate::rejections::{Excess, Rejections};
use parking_lot::Mutex;
use shoal_rmw::tools::kept;
use shoal_rmw::{Durability, Qos};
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
pub struct MemoryQuotas {
    held: Mutex<Held>,
    /// The quota of a single peer. `of_all` is the quota of all peers together.
    pub of_each: u64,
    of_all: u64,
    max_message: usize,
    rejections: Arc<Rejections>,
}

impl MemoryQuotas {
    /// `size` is the domain's memory limit, `quota` the user's limit for each peer, and `max_message` the limit for one
    /// message, all in bytes. By default one peer may use half of `size`, and all together three quarters.
    pub fn new(size: u64, quota: Option<u64>, max_message: usize, rejections: Arc<Rejections>) -> Arc<Self> {
        let of_each = quota.unwrap_or(size / 2);
        Arc::new(Self { held: Mutex::default(), of_each, of_all: of_each.max(size / 4 * 3), max_message, rejections })
    }

    /// How many more bytes the peer may hold.
    fn free(&self, peer: &str) -> u64 {
        let held = self.held.lock();
        let own = held.by_peer.get(peer).copied().unwrap_or(0);
        self.of_each.saturating_sub(own).min(self.of_all.saturating_sub(held.total))
    }

    /// Subtracts `released` bytes from the peer's total, and adds `added` bytes.
    fn adjust(&self, peer: &str, released: u64, added: u64) {
        let Held { by_peer, total } = &mut *self.held.lock();
        *total = *total - released + added;
        let own = by_peer.get(peer).map_or(0, |own| own - released) + added;
        match (own, by_peer.get_mut(peer)) {
            (0, _) => {
                by_peer.remove(peer);
            }
            (_, Some(known)) => *known = own,
            (_, None) => {
                by_peer.insert(peer.to_owned(), own);
            }
        }
    }
}

/// What a publisher can keep within the quotas after its next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Room {
    /// How many of the newest messages, including the next one.
    pub messages: usize,
    /// The quota allows fewer messages than the QoS profile would keep.
    pub is_short: bool,
}

/// The memory that one proxy publisher holds.
pub struct Account {
    memory: Arc<MemoryQuotas>,
    peer: String,
    /// The lengths of the messages that the publisher keeps, oldest first.
    kept: VecDeque<u64>,
    depth: usize,
}

impl Account {
    /// An empty account for a publisher of `peer`.
    pub fn new(memory: &Arc<MemoryQuotas>, peer: &str, qos: &Qos) -> Self {
        let depth = history(qos).max(1) as usize;
        Self { memory: memory.clone(), peer: peer.to_owned(), kept: VecDeque::new(), depth }
    }

    /// An empty account of the same peer.
    pub fn renewed(&self) -> Self {
        Self { memory: self.memory.clone(), peer: self.peer.clone(), kept: VecDeque::new(), depth: self.depth }
    }

    /// Checks the publisher's next message against the quotas. Its oldest messages make room if necessary.
    ///
    /// # Errors
    /// The quota that the message would exceed even alone.
    pub fn room_for(&self, length: usize) -> Result<Room, Excess> {
        if length > self.memory.max_message {
            return Err(Excess::Message);
        }
        let replaced = usize::from(self.kept.len() == self.depth);
        let mut free = self.memory.free(&self.peer);
        let mut dropped = 0;
        while dropped < replaced || free < length as u64 {
            free = free.saturating_add(*self.kept.get(dropped).ok_or(Excess::Memory)?);
            dropped += 1;
        }
        Ok(Room { messages: self.kept.len() - dropped + 1, is_short: dropped > replaced })
    }

    /// Reports that a message of `topic` with `length` bytes exceeds a quota.
    pub fn report(&self, excess: Excess, topic: &str, length: usize) {
        self.memory.rejections.exceed_with_message(&self.peer, excess, topic, length);
    }

    /// Counts a message that the publisher has sent, after which it keeps what [`room_for`](Self::room_for) has allowed.
    pub fn add(&mut self, length: usize, room: Room) {
        let dropped = (self.kept.len() + 1).saturating_sub(room.messages);
        self.memory.adjust(&self.peer, self.kept.drain(..dropped).sum(), length as u64);
        self.kept.push_back(length as u64);
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.memory.adjust(&self.peer, self.kept.iter().sum(), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds a message if it fits. Returns how many messages the publisher keeps then, or 0 if it does not fit.
    fn add(account: &mut Account, length: usize) -> usize {
        let Ok(room) = account.room_for(length) else { return 0 };
        account.add(length, room);
        room.messages
    }

    #[test]
    fn history_counts_until_it_is_replaced_or_its_publisher_goes() {
        let latched = Qos { durability: Durability::TransientLocal, depth: 2, ..Qos::DEFAULT };
        let memory = MemoryQuotas::new(200, None, 1000, Arc::default());
        let mut map = Account::new(&memory, "a", &latched);
        assert_eq!([50, 51, 101, 50, 50, 50].map(|length| add(&mut map, length)), [1, 1, 0, 1, 2, 2]);
        assert_eq!([50, 51].map(|length| map.room_for(length).map(|room| room.is_short)), [Ok(false), Ok(true)]);
        let mut other = Account::new(&memory, "b", &Qos::DEFAULT);
        assert_eq!([51, 50, 50].map(|length| add(&mut other, length)), [0, 1, 1], "all peers have three quarters");
        drop(map);
        assert_eq!(add(&mut other, 100), 1);
    }
}
