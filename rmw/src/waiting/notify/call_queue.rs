//! The calls that the callback thread has found due, in the order in which their messages were sent.
//!
//! An events executor takes in the order of the calls, and programs rely on it: rclcpp drops the feedback of an action
//! that it gets before the response to the goal.
//!
//! The thread fills the queue in *rounds*. A round checks the callbacks' endpoints one by one, so it may miss a
//! response and then find a message that was sent after it. To keep the order, messages that were sent after the round
//! began are left to the next round.

use crate::domain::callbacks::interface::CallbackKey;
use crate::values::clock::mono_ns;

/// A call that reports a callback's arrivals up to the running total `total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) key: CallbackKey,
    /// The serial number of the `set` call that installed the callback.
    pub(super) serial: u64,
    pub(super) total: u64,
}

/// The result of one round.
#[derive(Default)]
pub(super) struct CallQueue {
    /// When the round began, in ns of CLOCK_MONOTONIC.
    start: u64,
    /// How many calls senders had deferred to the callback thread when the round began. The round finds all of them.
    deferred: u64,
    /// The calls, with the send times of their messages. After [`sort`](Self::sort), the next call is the last one.
    calls: Vec<(u64, Call)>,
}

impl CallQueue {
    pub(super) fn begin_round(&mut self, deferred: u64, now: u64) {
        self.deferred = deferred;
        self.start = now;
        self.calls.clear();
    }

    /// Queues calls for one callback's arrivals from `reported + 1` to `last.total`. `times` has the send times of the
    /// newest arrivals. Arrivals that were overwritten or already taken have none. Returns false if some arrivals are
    /// left to the next round.
    pub(super) fn add(&mut self, reported: u64, last: Call, times: &mut [u64]) -> bool {
        times.sort_unstable();
        let unreported = usize::try_from(last.total - reported).unwrap_or(usize::MAX);
        let times = &times[times.len().saturating_sub(unreported)..];
        if times.is_empty() {
            // Events have no time.
            self.calls.push((self.start, last));
            return true;
        }
        let due = times.iter().take_while(|time| !self.is_during_round(**time)).count();
        if due == 0 && times.len() < unreported {
            // All remaining messages are too new, because a fast publisher has overwritten the older ones. That can
            // happen in every round, so report one arrival anyway, or the callback would starve.
            self.calls.push((self.start, Call { total: reported + 1, ..last }));
            return false;
        }
        for (index, time) in times[..due].iter().enumerate() {
            // Report the overwritten arrivals with the last call. Reported earlier, they would make the executor take
            // later messages out of order. At the end, the extra takes just find nothing.
            let total = if index + 1 == times.len() { last.total } else { reported + 1 + index as u64 };
            self.calls.push((*time, Call { total, ..last }));
        }
        due == times.len()
    }

    /// Whether `time` is after the start of the round. A time in the future is invalid, and must not delay a call.
    fn is_during_round(&self, time: u64) -> bool {
        time > self.start && time <= mono_ns()
    }

    /// Ends the round.
    pub(super) fn sort(&mut self) {
        self.calls.sort_unstable_by_key(|(time, call)| std::cmp::Reverse((*time, call.key, call.total)));
        // Merge consecutive calls of the same callback into the one with the highest total.
        self.calls.dedup_by_key(|(_, call)| call.key);
    }

    /// If the queue is empty, how many deferred calls have been handled.
    pub(super) fn caught_up(&self) -> Option<u64> {
        self.calls.is_empty().then_some(self.deferred)
    }

    pub(super) fn next(&mut self) -> Option<Call> {
        self.calls.pop().map(|(_, call)| call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys and totals of the calls for entries with this many unreported arrivals, and with these known times.
    fn calls(entries: &[(u64, &[u64])]) -> Vec<(CallbackKey, u64)> {
        let mut call_queue = CallQueue::default();
        call_queue.begin_round(0, 100);
        for (key, (total, times)) in (0..).zip(entries) {
            call_queue.add(0, Call { key, serial: 0, total: *total }, &mut times.to_vec());
        }
        call_queue.sort();
        std::iter::from_fn(|| call_queue.next()).map(|call| (call.key, call.total)).collect()
    }

    #[test]
    fn calls_follow_the_send_times_and_neighbours_are_one_call() {
        assert_eq!(calls(&[(3, &[4, 1, 2]), (2, &[3, 5])]), [(0, 2), (1, 1), (0, 3), (1, 2)]);
    }

    #[test]
    fn events_and_replaced_messages_come_last() {
        assert_eq!(calls(&[(1, &[]), (9, &[1, 3]), (1, &[2])]), [(1, 1), (2, 1), (1, 9), (0, 1)]);
    }

    #[test]
    fn a_message_that_was_sent_during_the_round_waits_and_one_from_the_future_does_not() {
        assert_eq!(calls(&[(2, &[1, 101]), (1, &[u64::MAX])]), [(0, 1), (1, 1)]);
    }

    #[test]
    fn a_queue_that_was_replaced_during_the_round_is_not_starved() {
        assert_eq!(calls(&[(5, &[101]), (1, &[101])]), [(0, 1)]);
    }
}
