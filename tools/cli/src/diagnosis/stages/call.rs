//! The stages of the calls of one client. A request that the service has not taken belongs to the
//! [stages](super::Stages) of the service. All times are in ns.

use super::{is_stuck, Halt, LATE, STALE};
use crate::diagnosis::finding::Verdict;
use crate::diagnosis::timing::{DominantWork, Durations};

#[derive(Clone, Copy, Debug, Default)]
pub struct Call {
    pub halt: Option<Halt>,
    pub sent: u64,
    /// Whether a request waits at the service.
    pub is_untaken: bool,
    pub answered: u64,
    /// `None`: the client is remote or runs on an older release.
    pub received: Option<u64>,
    /// The age of the oldest request after the newest response.
    pub unanswered_for: Option<u64>,
    /// The last request is older than every service.
    pub was_too_early: bool,
    /// How long the service's callback takes.
    pub handled: Option<Durations>,
    /// For how long a response has waited for the client.
    pub response_waited: Option<u64>,
    /// The time from response to take: of the last response, and the mean of all.
    pub last_age: u64,
    pub mean_age: u64,
    /// The work that explains most of the time for which responses wait.
    pub dominant_work: Option<DominantWork>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallState {
    Halted(Halt),
    NoCall,
    /// An earlier server may have answered the last call.
    TooEarly,
    /// No server has answered the last call, and none knows of it.
    Orphaned,
    Unanswered,
    /// A response waits, and the client has stopped taking them.
    Stuck,
    /// Responses are out of date when the client takes them.
    AlwaysLate,
    /// The first response is on its way.
    Pending,
    /// The last response has waited for the client.
    Late,
    Completes,
}

impl Call {
    pub fn state(&self) -> CallState {
        let longest_answer = self.handled.filter(|it| it.is_exact).map_or(0, |it| it.longest);
        let is_overdue = !self.is_untaken && self.unanswered_for.is_some_and(|age| is_stuck(age, longest_answer));
        let is_first_response_unread = self.answered == 1 && self.response_waited.is_some();
        if let Some(halt) = self.halt {
            CallState::Halted(halt)
        } else if self.sent == 0 {
            CallState::NoCall
        } else if self.was_too_early && self.answered == 0 {
            if self.received.is_some_and(|received| received < self.sent) && self.response_waited.is_none() {
                CallState::Orphaned
            } else {
                CallState::TooEarly
            }
        } else if is_overdue {
            CallState::Unanswered
        } else if self.response_waited.is_some_and(|waited| is_stuck(waited, self.last_age)) {
            CallState::Stuck
        } else if self.received > Some(1) && self.mean_age.min(self.last_age) >= STALE {
            CallState::AlwaysLate
        } else if self.answered == 0 || self.received == Some(0) || is_first_response_unread {
            CallState::Pending
        } else if self.last_age.max(self.response_waited.unwrap_or(0)) >= LATE && self.dominant_work.is_some() {
            CallState::Late
        } else {
            CallState::Completes
        }
    }
}

impl CallState {
    pub fn verdict(self) -> Verdict {
        match self {
            CallState::Halted(_) | CallState::Orphaned | CallState::Unanswered | CallState::Stuck => Verdict::No,
            CallState::AlwaysLate => Verdict::Partly,
            CallState::NoCall | CallState::TooEarly | CallState::Pending => Verdict::CannotTell,
            CallState::Late => Verdict::YesBut,
            CallState::Completes => Verdict::Yes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn calls_that_time_out_before_the_client_takes_their_responses_get_one_verdict() {
        let ages = Call { last_age: 5 * SECOND, mean_age: 5 * SECOND, ..Call::default() };
        for response_waited in [None, Some(SECOND), Some(5 * SECOND)] {
            let call = Call { sent: 4, answered: 4, received: Some(3), response_waited, ..ages };
            assert_eq!(call.state(), CallState::AlwaysLate);
        }
    }

    #[test]
    fn a_service_that_always_takes_long_is_not_overdue() {
        let handled = Some(Durations { median: 5 * SECOND, longest: 5 * SECOND, is_exact: true });
        let call =
            Call { sent: 2, answered: 1, received: Some(1), unanswered_for: Some(4 * SECOND), ..Call::default() };
        assert_eq!([call.state(), Call { handled, ..call }.state()], [CallState::Unanswered, CallState::Completes]);
    }
}
