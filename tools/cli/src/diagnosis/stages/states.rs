//! The rules that classify a sender, reader or client, and give each state a verdict. They are pure functions of the
//! numbers in [`Published`], [`Stages`] and [`Call`], and the first rule that applies wins. A service counts as a
//! reader of requests. The verdict answers `shoal why`: do the messages arrive? All times are in ns.

use crate::diagnosis::finding::Verdict;
use crate::diagnosis::timing::{DominantWork, Durations, Work};

/// A wait of this many ns delays a robot noticeably.
pub const LATE: u64 = 100_000_000;
/// Data that are older than this many ns exceed the usual tolerances of tf.
pub const LAG: u64 = 200_000_000;
/// A message that has waited for this many ns is out of date.
pub const STALE: u64 = 1_000_000_000;
/// The shortest wait that can count as stuck.
const MIN_STUCK_TIME: u64 = 2_000_000_000;
/// A reader may miss this share of the messages, as on a busy computer.
pub const MAX_MISSED_SHARE: f64 = 0.05;

/// Whether a wait is over `MIN_STUCK_TIME`, and over three times the longest earlier wait that did end.
pub fn is_stuck(waited: u64, longest_before: u64) -> bool {
    waited > MIN_STUCK_TIME.max(longest_before.saturating_mul(3))
}

/// Why an endpoint can do nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halt {
    /// A signal or a debugger has stopped its process.
    Stopped,
    ShutDown,
    /// It is on a computer to which the link is lost.
    CutOff,
}

/// What one publisher or client has sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct Published {
    pub halt: Option<Halt>,
    pub total: u64,
    /// It was sending periodically, and has now been silent for much longer than any recent gap.
    pub has_paused: bool,
    pub misses_deadline: bool,
    /// The work that has blocked its thread since before the next message was due.
    pub held_up_by: Option<DominantWork>,
    pub is_sensor: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SenderState {
    Halted(Halt),
    /// It may wait for an event, or bypass the middleware.
    NeverSent,
    /// It has broken its deadline, or its thread hangs.
    Overdue,
    /// Its stream of sensor data has ended, so its readers work without current data.
    SensorOff,
    /// Another stream has ended, perhaps on purpose.
    Quiet,
    Sends,
}

impl Published {
    pub fn state(&self) -> SenderState {
        if let Some(halt) = self.halt {
            SenderState::Halted(halt)
        } else if self.total == 0 {
            SenderState::NeverSent
        } else if self.misses_deadline || (self.has_paused && self.held_up_by.is_some()) {
            SenderState::Overdue
        } else if self.has_paused && self.is_sensor {
            SenderState::SensorOff
        } else if self.has_paused {
            SenderState::Quiet
        } else {
            SenderState::Sends
        }
    }
}

impl SenderState {
    pub fn verdict(self) -> Verdict {
        match self {
            SenderState::Halted(_) | SenderState::Overdue | SenderState::SensorOff => Verdict::No,
            SenderState::NeverSent | SenderState::Quiet => Verdict::CannotTell,
            SenderState::Sends => Verdict::Yes,
        }
    }
}

/// What has become of the messages for a reader.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub taken: u64,
    /// Newer messages have replaced them, as the depth asks.
    pub skipped: u64,
    /// QoS would have kept them.
    pub lost: u64,
    /// The content filter does not accept them.
    pub rejected: u64,
}

impl Counts {
    pub fn all(&self) -> u64 {
        [self.taken, self.skipped, self.lost, self.rejected].into_iter().fold(0, u64::saturating_add)
    }

    /// Whether `part` is more than the share of all messages that a reader may miss.
    fn is_many(&self, part: u64) -> bool {
        part as f64 > MAX_MISSED_SHARE * self.all() as f64
    }
}

/// What was measured at each stage of the way to one reader: publishing, waiting in the queue, and the callback.
#[derive(Clone, Debug, Default)]
pub struct Stages {
    /// The senders that match.
    pub published: Vec<Published>,
    pub unmatched: usize,
    pub halt: Option<Halt>,
    /// Since the reader was created, and during the measurement.
    pub total: Counts,
    pub recent: Counts,
    /// How long messages have waited without a take. `None` unless that is `LATE`, or both measurements saw a backlog.
    pub waited: Option<u64>,
    /// The time from publish to take.
    pub age: Option<u64>,
    /// How long the reader's callback takes.
    pub handled: Option<Durations>,
    /// The duration of the longest completed work on the reader's threads.
    pub longest_work: u64,
    /// The time since the reader has skipped messages, and the longest time between two skips.
    pub since_skip: u64,
    pub skip_period: u64,
    /// The work that explains most of the time for which messages wait.
    pub dominant_work: Option<DominantWork>,
    /// Its thread mostly waits for a CPU.
    pub is_starved: bool,
    /// Its depth is 1.
    pub wants_only_newest: bool,
    pub has_bursts: bool,
    /// A sender drops messages now, because shared memory is short.
    pub lacks_memory: bool,
    /// The lifespan of the newest message has ended before it was taken.
    pub has_expired: bool,
    /// The newest message is older than the reader, which does not ask for earlier ones.
    pub sent_too_early: bool,
    /// The reader is behind a bridge, where one message may take longer than a measurement.
    pub is_remote: bool,
    /// The reader is on another computer, and acknowledges nothing.
    pub is_unconfirmed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderState {
    Unmatched,
    Halted(Halt),
    /// Messages wait, and the reader has stopped taking them.
    Stuck,
    /// Messages wait, but the reader may fetch them on demand, be in a callback whose end cannot be seen, or be
    /// behind a slow link.
    Resting,
    /// The reader loses messages now that its QoS would have kept.
    Losing,
    /// The reader skips messages, or takes them when they are out of date.
    Slow,
    /// The reader skips messages, as its depth of 1 asks.
    TakesNewest,
    Expired,
    SentTooEarly,
    RejectsAll,
    Unconfirmed,
    NothingYet,
    /// The reader skipped many messages earlier, and no message has arrived during the measurement.
    SkippedEarlier,
    /// The reader gets all messages, but they wait for its thread.
    Late,
    TakesAll,
}

impl Stages {
    pub fn state(&self) -> ReaderState {
        if self.published.is_empty() {
            return ReaderState::Unmatched;
        }
        if let Some(halt) = self.halt {
            return ReaderState::Halted(halt);
        }
        // A measurement can be shorter than a callback or the gap between stalls or bursts, so the totals count too.
        let has_skipped = self.total.is_many(self.total.skipped);
        let stall_period = if has_skipped { self.skip_period } else { 0 };
        // The reader takes nothing, for much longer than its earlier callbacks or stalls would explain.
        if self.recent.taken == 0 && self.waited.is_some_and(|it| is_stuck(it, self.longest_work.max(stall_period))) {
            let is_in_callback = self.dominant_work.is_some_and(|it| it.has_exact_time && it.work != Work::Other);
            let may_rest = (self.wants_only_newest || self.is_remote) && self.total.taken > 0 && !is_in_callback;
            return if may_rest { ReaderState::Resting } else { ReaderState::Stuck };
        }
        if self.recent.is_many(self.recent.lost) || (self.lacks_memory && self.recent.skipped + self.recent.lost > 0) {
            return ReaderState::Losing;
        }
        // Earlier skips still count if the last one is recent, if messages wait and none is taken, or between bursts.
        let is_idle = self.recent.all() == 0;
        let skipped_recently = !is_stuck(self.since_skip, stall_period);
        let skips_again = skipped_recently || (is_idle && (self.waited.is_some() || self.has_bursts));
        let skips_now = self.recent.is_many(self.recent.skipped) || (has_skipped && skips_again);
        let falls_behind = self.waited.is_some() && self.age.is_some_and(|age| age >= STALE);
        if skips_now || falls_behind {
            return if self.wants_only_newest { ReaderState::TakesNewest } else { ReaderState::Slow };
        }
        self.state_without_backlog(has_skipped && is_idle)
    }

    fn state_without_backlog(&self, has_skipped: bool) -> ReaderState {
        // The cause of a wait is known: the thread mostly waits for a CPU, or its work was timed exactly.
        let is_explained = self.is_starved || self.dominant_work.is_some_and(|work| work.has_exact_time);
        if self.has_expired {
            ReaderState::Expired
        } else if self.total.taken == 0 && self.total.rejected > 0 {
            ReaderState::RejectsAll
        } else if self.total.taken == 0 && self.sent_too_early {
            ReaderState::SentTooEarly
        } else if self.is_unconfirmed {
            ReaderState::Unconfirmed
        } else if self.total.taken == 0 {
            ReaderState::NothingYet
        } else if !is_explained && self.recent.taken == 0 && self.waited.is_some_and(|waited| is_stuck(waited, 0)) {
            ReaderState::Resting
        } else if has_skipped {
            ReaderState::SkippedEarlier
        } else if is_explained && self.age.filter(|_| self.recent.taken > 0).max(self.waited) >= Some(LATE) {
            ReaderState::Late
        } else {
            ReaderState::TakesAll
        }
    }

    /// Whether messages of a sender that still sends were seen to arrive.
    pub fn has_evidence(&self) -> bool {
        let takes = matches!(self.state().verdict(), Verdict::Yes | Verdict::YesBut | Verdict::Partly);
        takes && self.total.taken > 0 && self.published.iter().any(|sender| sender.state() == SenderState::Sends)
    }
}

impl ReaderState {
    pub fn verdict(self) -> Verdict {
        use ReaderState::*;
        match self {
            Unmatched | Halted(_) | Stuck | Expired => Verdict::No,
            Losing | Slow => Verdict::Partly,
            SentTooEarly | RejectsAll | Unconfirmed | NothingYet | Resting => Verdict::CannotTell,
            TakesNewest | SkippedEarlier | Late => Verdict::YesBut,
            TakesAll => Verdict::Yes,
        }
    }
}

/// The stages of the calls of one client. A request that the service has not taken belongs to the [`Stages`] of the
/// service.
#[derive(Clone, Copy, Debug, Default)]
pub struct Call {
    pub halt: Option<Halt>,
    pub sent: u64,
    /// Whether a request waits at the service.
    pub is_untaken: bool,
    /// How many responses the service has sent.
    pub answered: u64,
    /// How many responses the client has taken. `None`: the client is remote.
    pub received: Option<u64>,
    /// The age of the oldest request after the newest response.
    pub unanswered_for: Option<u64>,
    /// The last request was sent before any of the current services existed.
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
    /// The last call is unanswered, and was made before the current server existed.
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
        let longest_answer = self.handled.filter(|it| it.has_exact_time).map_or(0, |it| it.longest);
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

    fn counts(taken: u64, skipped: u64) -> Counts {
        Counts { taken, skipped, ..Counts::default() }
    }

    fn flowing() -> Stages {
        let published = vec![Published { total: 100, ..Published::default() }];
        Stages {
            published,
            total: counts(100, 0),
            recent: counts(10, 0),
            since_skip: 100 * SECOND,
            ..Stages::default()
        }
    }

    #[test]
    fn a_callback_of_four_seconds_gets_one_verdict_whenever_it_is_measured() {
        for (wants_only_newest, expected) in [(false, ReaderState::Slow), (true, ReaderState::TakesNewest)] {
            for (recent, waited) in [(counts(1, 39), 1), (counts(0, 0), 1), (counts(0, 0), 4)] {
                let waited = Some(waited * SECOND);
                let slow = Stages { total: counts(4, 120), recent, waited, longest_work: 4 * SECOND, ..flowing() };
                assert_eq!(Stages { wants_only_newest, ..slow }.state(), expected);
            }
        }
    }

    #[test]
    fn a_reader_is_stuck_when_messages_wait_much_longer_than_its_thread_has_ever_worked() {
        let waiting = |waited: u64, longest_work: u64| {
            let (waited, longest_work) = (Some(waited * SECOND), longest_work * SECOND);
            Stages { recent: Counts::default(), waited, longest_work, ..flowing() }.state() == ReaderState::Stuck
        };
        let after_idling = Stages { recent: Counts::default(), waited: Some(9 * SECOND), ..flowing() };
        assert_eq!(Stages { longest_work: 60 * SECOND, ..after_idling.clone() }.state().verdict(), Verdict::CannotTell);
        assert_eq!(Stages { is_remote: true, ..after_idling }.state().verdict(), Verdict::CannotTell);
        assert_eq!([waiting(1, 0), waiting(3, 0), waiting(11, 4), waiting(13, 4)], [false, true, false, true]);
    }

    #[test]
    fn yes_needs_a_message_that_was_taken_from_a_sender_that_still_sends() {
        assert!(flowing().has_evidence());
        let quiet = vec![Published { total: 100, has_paused: true, ..Published::default() }];
        for stages in [
            Stages { total: Counts::default(), recent: Counts::default(), ..flowing() },
            Stages { published: vec![Published::default()], ..flowing() },
            Stages { published: quiet, ..flowing() },
            Stages { is_unconfirmed: true, ..flowing() },
            Stages { halt: Some(Halt::Stopped), ..flowing() },
        ] {
            assert!(!stages.has_evidence(), "{stages:?}");
        }
    }

    #[test]
    fn messages_that_were_skipped_at_the_start_do_not_count_against_a_running_stream() {
        let late_start = Stages { total: counts(50, 50), ..flowing() };
        assert_eq!(late_start.state(), ReaderState::TakesAll);
        let paused = Stages { recent: Counts::default(), ..late_start };
        assert_eq!(paused.state(), ReaderState::SkippedEarlier);
        assert_eq!(Stages { has_bursts: true, ..paused }.state(), ReaderState::Slow);
    }

    #[test]
    fn a_stall_that_comes_back_gets_one_verdict_during_it_and_between_two() {
        let periodic = Stages { total: counts(200, 160), skip_period: 6 * SECOND, since_skip: 8 * SECOND, ..flowing() };
        let during = Stages { recent: Counts::default(), waited: Some(3 * SECOND), ..periodic.clone() };
        assert_eq!([periodic.state(), during.state()], [ReaderState::Slow; 2]);
        assert_eq!(Stages { since_skip: 20 * SECOND, ..periodic }.state(), ReaderState::TakesAll, "it has ended");
    }

    #[test]
    fn messages_that_are_lost_on_the_way_do_not_make_the_reader_slow() {
        let recent = Counts { taken: 5, lost: 5, ..Counts::default() };
        assert_eq!(Stages { recent, ..flowing() }.state(), ReaderState::Losing);
    }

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
        let handled = Some(Durations { median: 5 * SECOND, longest: 5 * SECOND, has_exact_time: true });
        let call =
            Call { sent: 2, answered: 1, received: Some(1), unanswered_for: Some(4 * SECOND), ..Call::default() };
        assert_eq!([call.state(), Call { handled, ..call }.state()], [CallState::Unanswered, CallState::Completes]);
    }
}
