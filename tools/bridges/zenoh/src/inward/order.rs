//! Merges the history and the live messages of one remote publisher into their original order.

use std::collections::BTreeMap;

/// A message that can be delivered now.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Next<T> {
    pub(super) sequence: i64,
    /// The message is history, which only transient local subscriptions get.
    pub(super) is_history: bool,
    pub(super) message: T,
}

/// The delivery state of one publisher, with the messages that wait for earlier ones.
pub(super) struct ReorderBuffer<T> {
    /// How many messages the publisher keeps for late joiners; 0: none.
    latched: usize,
    /// The sequence number of the last delivered message.
    last: Option<i64>,
    held: BTreeMap<i64, Next<T>>,
    /// The publisher's history was requested, so live messages are held back until it arrives.
    waits: bool,
    /// How many messages were skipped because they had not arrived, since the last call of `take_missing`.
    missing: u64,
}

impl<T> ReorderBuffer<T> {
    pub(super) fn new(latched: usize) -> Self {
        Self { latched, last: None, held: BTreeMap::new(), waits: false, missing: 0 }
    }

    /// Whether no message was delivered yet.
    pub(super) fn is_new(&self) -> bool {
        self.last.is_none()
    }

    /// Whether the publisher may still have a message from before `sequence`, and was not asked for it.
    pub(super) fn needs_history(&self, sequence: i64) -> bool {
        self.latched > 0 && !self.waits && sequence > self.last.unwrap_or(0).saturating_add(1)
    }

    /// Holds messages back until [`release`](Self::release), because earlier ones are on their way.
    pub(super) fn wait(&mut self) {
        self.waits = self.latched > 0;
    }

    /// Adds a live message. Returns the messages that can be delivered now.
    pub(super) fn add_live(&mut self, sequence: i64, message: T) -> Vec<Next<T>> {
        if self.is_known(sequence) {
            return Vec::new();
        }
        self.held.insert(sequence, Next { sequence, is_history: false, message });
        // Keep waiting only while at most `latched` messages are held. Beyond that, the missing messages are no longer
        // in the publisher's history.
        if self.waits && self.held.len() <= self.latched {
            return Vec::new();
        }
        self.deliver()
    }

    /// Adds a message from the publisher's history.
    pub(super) fn add_history(&mut self, sequence: i64, message: T) {
        if !self.is_known(sequence) {
            let is_history = self.last.is_none();
            self.held.entry(sequence).or_insert(Next { sequence, is_history, message });
        }
    }

    /// Ends the wait for the history. Returns the messages that were held back.
    pub(super) fn release(&mut self) -> Vec<Next<T>> {
        self.waits = false;
        self.deliver()
    }

    /// How many messages never came, since the last call.
    pub(super) fn take_missing(&mut self) -> u64 {
        std::mem::take(&mut self.missing)
    }

    fn is_known(&self, sequence: i64) -> bool {
        self.last.is_some_and(|last| sequence <= last)
    }

    fn deliver(&mut self) -> Vec<Next<T>> {
        let next: Vec<_> = std::mem::take(&mut self.held).into_values().collect();
        for Next { sequence, .. } in &next {
            let gap = self.last.map_or(0, |last| sequence.saturating_sub(last) - 1);
            self.missing += u64::try_from(gap).unwrap_or(0);
            self.last = Some(*sequence);
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(next: Vec<Next<()>>) -> Vec<(i64, bool)> {
        next.into_iter().map(|next| (next.sequence, next.is_history)).collect()
    }

    #[test]
    fn live_messages_go_on_at_once_and_gaps_are_counted() {
        let mut order = ReorderBuffer::new(0);
        assert!(!order.needs_history(7), "nothing is kept");
        assert_eq!(numbers(order.add_live(7, ())), [(7, false)]);
        assert_eq!(numbers(order.add_live(7, ())), [], "twice");
        assert_eq!(numbers(order.add_live(10, ())), [(10, false)]);
        assert_eq!((order.take_missing(), order.take_missing()), (2, 0));
    }

    #[test]
    fn history_comes_before_live_messages() {
        let mut order = ReorderBuffer::new(3);
        assert!(order.needs_history(4));
        order.wait();
        assert!(!order.needs_history(4), "it is on its way");
        assert_eq!(numbers(order.add_live(4, ())), []);
        for sequence in 2..=4 {
            order.add_history(sequence, ());
        }
        assert_eq!(numbers(order.release()), [(2, true), (3, true), (4, false)]);
        assert!(!order.needs_history(5));
        assert_eq!(numbers(order.add_live(5, ())), [(5, false)]);
    }

    #[test]
    fn a_lost_latched_message_is_fetched() {
        let mut order = ReorderBuffer::new(5);
        order.add_live(1, ());
        assert!(order.needs_history(3));
        order.wait();
        order.add_live(3, ());
        for sequence in 1..=3 {
            order.add_history(sequence, ());
        }
        assert_eq!(numbers(order.release()), [(2, false), (3, false)]);
        assert_eq!(order.take_missing(), 0);
    }

    #[test]
    fn live_messages_do_not_wait_for_history_that_they_replace() {
        let mut order = ReorderBuffer::new(2);
        order.wait();
        assert_eq!(numbers(order.add_live(8, ())), []);
        assert_eq!(numbers(order.add_live(9, ())), []);
        assert_eq!(numbers(order.add_live(10, ())), [(8, false), (9, false), (10, false)]);
    }
}
