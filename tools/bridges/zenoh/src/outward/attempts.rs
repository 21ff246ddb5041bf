//! Tracks the Zenoh query that carries each open call, and decides when the call's request has to be sent again.
//!
//! Zenoh usually ends a query when its link is lost. But it never ends a query that it routes while it closes the link.
//! So the bridge also repeats the queries that were sent around the loss of a link, or before their service returned.

use shoal_bridge_core::local::services::CallId;
use shoal_bridge_core::time::Time;
use std::collections::HashMap;
use std::time::Duration;

/// After a query has ended without a reply, the pause before the next one starts at zero and grows by this time.
const PAUSE_STEP: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Zenoh closes a link up to this long before or after the gateway does.
const CLOSING_BEFORE: Duration = Duration::from_secs(3);
const CLOSING_AFTER: Duration = Duration::from_secs(1);

pub(super) type QueryNumber = u64;

/// The last query of a call, while it has not ended.
struct Open {
    number: QueryNumber,
    sent: Time,
    /// The other side recognizes a repeated request, or the request changes nothing.
    may_repeat: bool,
}

/// What has gone wrong with the queries of a call.
#[derive(Default)]
struct Retry {
    /// How many queries have ended without a reply.
    failures: u32,
    /// When to send the request again. `None`: no retry is pending, or `take_due` has returned it.
    retry_at: Option<Time>,
    /// The request was repeated because a link was lost. That happens only once between two failed queries, because the
    /// lost link may lead to an unrelated computer, and may keep failing.
    was_repeated_for_link_loss: bool,
}

#[derive(Default)]
pub(super) struct Attempts {
    last_number: QueryNumber,
    open: HashMap<CallId, Open>,
    retries: HashMap<CallId, Retry>,
}

impl Attempts {
    pub(super) fn next_number(&self) -> QueryNumber {
        self.last_number + 1
    }

    /// Records that the next query was sent.
    pub(super) fn record_sent(&mut self, now: Time, call: CallId, may_repeat: bool) {
        self.last_number += 1;
        self.open.insert(call, Open { number: self.last_number, sent: now, may_repeat });
    }

    /// Records that a query has ended without a reply. Ignored if a later query has replaced it.
    pub(super) fn record_failure(&mut self, now: Time, call: CallId, number: QueryNumber) {
        if self.open.get(&call).is_none_or(|open| open.number != number) {
            return;
        }
        self.open.remove(&call);
        let retry = self.retries.entry(call).or_default();
        retry.retry_at = Some(now + LONGEST_PAUSE.min(PAUSE_STEP * retry.failures));
        retry.failures = retry.failures.saturating_add(1);
        retry.was_repeated_for_link_loss = false;
    }

    /// Gives up waiting for the query of a call, if its request may be sent again.
    pub(super) fn repeat(&mut self, now: Time, call: CallId) {
        if self.open.get(&call).is_some_and(|open| open.may_repeat) {
            self.open.remove(&call);
            self.retries.entry(call).or_default().retry_at = Some(now);
        }
    }

    /// Repeats the unanswered queries that may have gone to a link which was `lost` at that time.
    pub(super) fn repeat_near_link_loss(&mut self, now: Time, lost: Time) {
        let closing = lost - CLOSING_BEFORE..lost + CLOSING_AFTER;
        let open = self.open.iter().filter(|(_, open)| closing.contains(&open.sent) && now - open.sent > CLOSING_AFTER);
        for call in open.map(|(call, _)| *call).collect::<Vec<_>>() {
            let retry = self.retries.entry(call).or_default();
            if !retry.was_repeated_for_link_loss {
                retry.was_repeated_for_link_loss = true;
                self.repeat(now, call);
            }
        }
    }

    pub(super) fn is_open(&self, call: CallId) -> bool {
        self.open.contains_key(&call)
    }

    /// How many queries of a call have ended without a reply.
    pub(super) fn failures(&self, call: CallId) -> u32 {
        self.retries.get(&call).map_or(0, |retry| retry.failures)
    }

    /// The calls whose requests have to be sent again now.
    pub(super) fn take_due(&mut self, now: Time) -> impl Iterator<Item = CallId> + '_ {
        let retries = self.retries.iter_mut();
        retries.filter_map(move |(call, retry)| retry.retry_at.take_if(|at| *at <= now).map(|_| *call))
    }

    pub(super) fn due(&self) -> Option<Time> {
        self.retries.values().filter_map(|retry| retry.retry_at).min()
    }

    pub(super) fn forget(&mut self, call: CallId) {
        self.open.remove(&call);
        self.retries.remove(&call);
    }

    pub(super) fn retain(&mut self, is_needed: impl Fn(&CallId) -> bool) {
        self.open.retain(|call, _| is_needed(call));
        self.retries.retain(|call, _| is_needed(call));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::default() + Duration::from_secs(seconds)
    }

    fn call(sequence: i64) -> CallId {
        (shoal_rmw::Gid([1; 16]), sequence)
    }

    #[test]
    fn a_query_that_never_ends_is_repeated_if_it_was_sent_while_a_link_closed() {
        let mut attempts = Attempts::default();
        attempts.record_sent(at(90), call(1), true);
        attempts.record_sent(at(100), call(2), true);
        attempts.record_sent(at(100), call(3), false);
        attempts.record_sent(at(102), call(4), true);
        attempts.repeat_near_link_loss(at(104), at(100));
        assert_eq!(Vec::from_iter(attempts.take_due(at(104))), [call(2)]);
        attempts.record_sent(at(104), call(2), true);
        attempts.forget(call(4));
        attempts.repeat_near_link_loss(at(106), at(104));
        assert_eq!(attempts.due(), None, "a link that keeps failing causes one repetition");
    }

    #[test]
    fn the_end_of_a_query_that_was_repeated_is_no_failure() {
        let mut attempts = Attempts::default();
        let numbers = [0, 1].map(|now| {
            attempts.repeat(at(now), call(1));
            let number = attempts.next_number();
            attempts.record_sent(at(now), call(1), true);
            number
        });
        let failures = numbers.map(|number| {
            attempts.record_failure(at(2), call(1), number);
            attempts.failures(call(1))
        });
        assert_eq!(failures, [0, 1]);
    }
}
